package io.filereplication.config;

import io.filereplication.setup.EffectiveValue;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Parses the values of settings leniently.
 *
 * <pre>
 *   node.join  = yes              true
 *   node.http  = "0.0.0.0:8470"   0.0.0.0:8470
 *   node.files = ~/files          /home/ann/files
 * </pre>
 */
public final class SettingText {
    /** Quotes, also the typographic ones that word processors insert. */
    public static final String QUOTES = "\"'\u201c\u201d\u201e\u2018\u2019";
    /** White space and invisible characters, also those that are copied from web pages. */
    public static final String BLANKS = "\\s\\p{Z}\\p{Cf}";

    private static final Logger LOG = LoggerFactory.getLogger(SettingText.class);
    private static final Pattern OUTER_BLANKS =
            Pattern.compile("^[" + BLANKS + "]+|(?<![" + BLANKS + "])[" + BLANKS + "]++$");
    private static final Pattern QUOTED = Pattern.compile("[" + QUOTES + "](.*)[" + QUOTES + "]");
    private static final String SETTING = "node.";
    private static final String SOCKET = "socket";
    private static final List<String> YES = List.of("true", "yes", "on", "1");
    private static final List<String> NO = List.of("false", "no", "off", "0", "none");

    private SettingText() {}

    public static String trimmed(String text) {
        return OUTER_BLANKS.matcher(text).replaceAll("");
    }

    /** Returns the text without white space and quotes around it. */
    public static String plain(String text) {
        var quoted = QUOTED.matcher(trimmed(text));
        return quoted.matches() ? trimmed(quoted.group(1)) : trimmed(text);
    }

    /** Parses a boolean. Returns null if the text is neither yes nor no. */
    public static @Nullable Boolean flag(String text) {
        String word = plain(text).toLowerCase(Locale.ROOT);
        if (YES.contains(word)) {
            return true;
        }
        return NO.contains(word) ? false : null;
    }

    /** Returns a size in a form that Ratis reads. Any other text stays, for the error of its reader. */
    static String size(String text) {
        try {
            return EffectiveValue.parseSize(plain(text)).getInput();
        } catch (IllegalArgumentException notASize) {
            return plain(text);
        }
    }

    /**
     * Returns the path that {@code text} means, below {@code base} if it is relative. Earlier builds took quotes and
     * {@code ~} as parts of the name. If such a file or directory is in use, it stays in use, and the log has a
     * warning.
     *
     * @param key the setting or the option
     */
    public static Path path(Path base, String key, String text) {
        return path(base, key, text, LOG::warn);
    }

    public static Path path(Path base, String key, String text, Consumer<String> warnings) {
        String plain = plain(text);
        boolean isBelowHome = plain.equals("~") || plain.startsWith("~/");
        String home = System.getProperty("user.home", "");
        Path meant = base.resolve(isBelowHome ? home + plain.substring(1) : plain);
        Path literal = base.resolve(text);
        String doubt = doubt(key, plain, isBelowHome, home);
        if (doubt == null && meant.equals(literal)) {
            return literal;
        }
        if (isInUse(literal) || (key.endsWith(SOCKET) && isInOwnDirectory(literal, meant))) {
            warnings.accept(key + " is '" + text + "', and an earlier start has used " + literal
                    + ", so the node keeps using it. To change this, stop the node, give " + literal
                    + " a plain name, and set this name");
            return literal;
        }
        if (doubt != null) {
            throw new SettingException(key + " is '" + text + "': " + doubt);
        }
        return meant;
    }

    /** Returns an error message if the path is ambiguous, otherwise null. */
    private static @Nullable String doubt(String key, String plain, boolean isBelowHome, String home) {
        if (isBelowHome && !home.startsWith("/")) {
            return "this user has no home directory, so write the full path";
        }
        if (!isBelowHome && plain.startsWith("~")) {
            return "only ~/ stands for a home directory, so write the full path";
        }
        if (plain.startsWith("$") || plain.contains("${")) {
            return "variables are not replaced here, so write the full path";
        }
        return key.startsWith(SETTING) && plain.contains(" # ") ? "a comment needs a line of its own" : null;
    }

    /**
     * Returns true if there is such a file, or a directory with files. A start that failed leaves an empty directory.
     */
    private static boolean isInUse(Path literal) {
        if (!Files.isDirectory(literal)) {
            return Files.exists(literal);
        }
        try (Stream<Path> files = Files.list(literal)) {
            return files.findAny().isPresent();
        } catch (IOException | UncheckedIOException e) {
            return true;
        }
    }

    /**
     * Returns true if an earlier start has made a directory for the control socket. The socket itself is deleted when a
     * node stops.
     */
    private static boolean isInOwnDirectory(Path literal, Path meant) {
        Path directory = literal.getParent();
        return directory != null && !directory.equals(meant.getParent()) && Files.isDirectory(directory);
    }
}
