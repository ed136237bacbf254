package io.filereplication.node.config;

import io.filereplication.Utf8;
import io.filereplication.config.NodeKeys;
import io.filereplication.config.SettingText;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import java.io.IOException;
import java.io.InputStream;
import java.io.StringReader;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.apache.ratis.util.TimeDuration;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads raw settings: a file of Java properties in UTF-8, or a list of {@code KEY=VALUE}. Several lines of
 * {@link NodeKeys#PEERS} are concatenated. If any other key is repeated, the last value counts. The log names each line
 * that may not mean what its author meant.
 */
public final class NodeProperties {
    /** The default name of the file in a node's directory. */
    public static final String FILE_NAME = "node.properties";

    private static final Logger LOG = LoggerFactory.getLogger(NodeProperties.class);
    private static final Pattern COMMENT_LINE = Pattern.compile("^[ \t\f]*+[#!]");
    /** An odd number of backslashes at the end of a line. */
    private static final Pattern CONTINUED = Pattern.compile("(?<!\\\\)(?:\\\\\\\\)*+\\\\\\z");
    /** The beginning of a comment in other formats. {@code Disk #1} has none. */
    private static final Pattern COMMENT = Pattern.compile("(?:^|\\h)#(?!\\d)|#\\h|\\h//|\\h;");

    private static final int MAX_BYTES = 1 << 20;

    private NodeProperties() {}

    /** Reads the settings in {@code file}. Returns an empty map if there is no file. */
    public static Map<String, String> readIfThere(Path file) throws CommandFailure {
        return Files.exists(file) ? read(file) : new TreeMap<>();
    }

    public static Map<String, String> read(Path file) throws CommandFailure {
        return read(file, LOG::warn);
    }

    static Map<String, String> read(Path file, Consumer<String> warnings) throws CommandFailure {
        Map<String, String> values = new TreeMap<>();
        try (InputStream in = Files.newInputStream(file)) {
            byte[] bytes = in.readNBytes(MAX_BYTES + 1);
            if (bytes.length > MAX_BYTES) {
                throw ExitCode.USAGE.because("The settings file " + file
                        + " has more than 1 MiB, which is the limit: shorten it, or name another");
            }
            List<String> lines = text(bytes).lines().toList();
            for (int next = 0; next < lines.size(); ) {
                String where = "line " + (next + 1) + " of " + file;
                StringBuilder entry = new StringBuilder(lines.get(next++));
                boolean isComment = COMMENT_LINE.matcher(entry).find();
                while (!isComment
                        && next < lines.size()
                        && CONTINUED.matcher(lines.get(next - 1)).find()) {
                    entry.append('\n').append(lines.get(next++));
                }
                // Properties knows no line numbers, and would forget all lines of a key but the last.
                Properties one = new Properties();
                one.load(new StringReader(entry + "\n"));
                one.forEach((key, value) ->
                        add(values, key.toString(), value.toString().strip(), where, warnings));
            }
            return values;
        } catch (NoSuchFileException e) {
            throw ExitCode.USAGE.because("There is no settings file " + file + ": name another", e);
        } catch (CharacterCodingException e) {
            throw ExitCode.USAGE.because("The settings file " + file + " is not UTF-8 text: save it as UTF-8", e);
        } catch (IOException | IllegalArgumentException e) {
            throw ExitCode.USAGE.because("The settings file " + file + " cannot be read: " + e.getMessage(), e);
        }
    }

    /** Reads settings of the form {@code KEY=VALUE}. {@code option} is the option that they come from. */
    public static Map<String, String> of(String option, List<String> settings) throws CommandFailure {
        Map<String, String> values = new TreeMap<>();
        for (String setting : settings) {
            int sign = setting.indexOf('=');
            if (sign < 1) {
                throw ExitCode.USAGE.because(option + " is '" + setting + "': write KEY=VALUE");
            }
            add(values, setting.substring(0, sign), setting.substring(sign + 1), option, LOG::warn);
        }
        return values;
    }

    private static void add(
            Map<String, String> values, String typedKey, String value, String where, Consumer<String> warnings) {
        String trimmed = SettingText.trimmed(typedKey);
        // Clusters run with misspelt keys of Ratis, and the intended value could prevent their start.
        String key = ProcessSettings.KNOWN.isIgnored(trimmed) ? trimmed : ProcessSettings.KNOWN.canonical(trimmed);
        String plain = SettingText.plain(value);
        boolean hasComment = COMMENT.matcher(key.equals(NodeKeys.PEERS) ? value.replace(';', ',') : value)
                .find();
        // The warning shows no part of the value, because a comment may have a password.
        if (hasComment && ProcessSettings.KNOWN.has(key) && plain.equals(SettingText.trimmed(value))) {
            warnings.accept(key + " in " + where + " seems to end with a comment, which counts as a part of the value:"
                    + " move it to a line of its own. If a directory already has this name, stop the node and rename"
                    + " the directory too. The name of an existing group or cluster must stay as it is");
        }
        if (ProcessSettings.KNOWN.preset(key) instanceof TimeDuration preset && plain.matches("0*+\\d{1,18}")) {
            TimeDuration meant = TimeDuration.valueOf(plain, preset.getUnit());
            warnings.accept(key + " in " + where + " has no unit, so it means " + meant + ": add s, min or day");
            value = ProcessSettings.KNOWN.isOfReplication(key)
                    ? meant.toString()
                    : value; // the plugin would warn again
        }
        if (key.equals(NodeKeys.PEERS)) {
            values.merge(key, value, (before, more) -> before + "\n" + more);
        } else if (values.put(key, value) != null) {
            warnings.accept(key + " is set more than once: only the last value '" + value + "' in " + where
                    + " counts, so delete the others");
        }
    }

    /** Decodes UTF-8, or the UTF-16 of Windows editors, which begins with a byte order mark. */
    private static String text(byte[] bytes) throws CharacterCodingException {
        boolean isUtf16 = bytes.length >= 2
                && ((bytes[0] == (byte) 0xff && bytes[1] == (byte) 0xfe)
                        || (bytes[0] == (byte) 0xfe && bytes[1] == (byte) 0xff));
        Charset charset = isUtf16 ? StandardCharsets.UTF_16 : StandardCharsets.UTF_8;
        String text = charset.newDecoder().decode(ByteBuffer.wrap(bytes)).toString();
        return Utf8.withoutByteOrderMark(text);
    }
}
