package io.filereplication.s3;

import io.filereplication.Utf8;
import java.io.IOException;
import java.nio.charset.CharacterCodingException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The access keys, in the format of {@code ~/.aws/credentials}. Thread-safe.
 *
 * <pre>
 * [reports]
 * aws_access_key_id = FRJ4T0A6Z1KQ9XW2M5CE
 * aws_secret_access_key = ...
 * access = read
 * buckets = sales, stock
 * </pre>
 *
 * <p>An unknown setting is an error, because a mistyped restriction would grant full access. Errors never quote the
 * file.
 */
final class KeysFile {
    private static final Logger LOG = LoggerFactory.getLogger(KeysFile.class);
    private static final int MAX_BYTES = 1 << 20;
    private static final int MIN_SECRET_CHARS = 16;
    private static final String ID = "aws_access_key_id";
    private static final String SECRET = "aws_secret_access_key";
    private static final String ACCESS = "access";
    private static final String BUCKETS = "buckets";
    /** The last three are for clients that read the same file. */
    private static final List<String> SETTINGS =
            List.of(ID, SECRET, ACCESS, BUCKETS, "region", "endpoint_url", "output");

    private static final Pattern ID_FORM = Pattern.compile("[\\w.@-]{1,128}");

    private static final Pattern PROFILE = Pattern.compile("\\[(.*]|[^]]*+]\\s*+[#;].*)");
    private static final Pattern QUOTED = Pattern.compile("(?:\"([^\"]*+)\"|'([^']*+)')(?:\\s*+[#;].*)?");
    private static final Pattern COMMENT = Pattern.compile("\\s[#;]");
    /**
     * Characters of patterns, comments and other syntaxes. A directory may have them, but a list with them is a
     * mistake.
     */
    private static final Pattern NO_BUCKET = Pattern.compile("[*?#;\"'\\[\\]]");
    /** No-break spaces and the like, which come with a copy from a web page. */
    private static final Pattern INVISIBLE = Pattern.compile("[\\p{Z}\\p{Cf}&&[^ \\ufeff]]");

    private final Path path;
    private volatile Map<String, AccessKey> keys;
    private String text;
    /** The text of the previous read, which may not be in use. */
    private String previous;

    private volatile @Nullable String problem;

    /** Reads the file for the first time. */
    KeysFile(Path path) throws IOException {
        this.path = path;
        this.text = read(path);
        this.previous = text;
        warnOfInvisible(text);
        this.keys = parse(text, path.toString());
    }

    @Nullable
    AccessKey get(String id) {
        return keys.get(id);
    }

    /**
     * Reads the file again. If it has become invalid, the old keys stay in use. A new text is used when two reads have
     * seen it, because a half-written profile can lack its restrictions. Blocks; only one thread may call this.
     */
    void reload() {
        try {
            String now = read(path);
            if (!now.equals(previous)) {
                previous = now;
                warnOfInvisible(now);
                return;
            }
            if (!now.equals(text)) {
                keys = parse(now, path.toString());
                text = now;
                LOG.info("The S3 keys in {} were read again: {}", path, new TreeSet<>(keys.keySet()));
            }
            problem = null;
        } catch (IOException e) {
            String why = e instanceof FileSystemException
                    ? path + " is missing, or this user may not read it"
                    : e.getMessage();
            String sentence = "The file of S3 keys is rejected, so the old keys stay in use. " + why;
            // The status page needs no key, so it gets no directory.
            String shown = sentence.replace(path.toString(), String.valueOf(path.getFileName()));
            if (!shown.equals(problem)) {
                LOG.warn("{}", sentence);
            }
            problem = shown;
        }
    }

    /** The characters stay, because a client may have the same ones in its secret. */
    private void warnOfInvisible(String content) {
        int number = 0;
        for (String line : content.lines().toList()) {
            number++;
            if (INVISIBLE.matcher(COMMENT.split(" " + line.strip(), 2)[0]).find()) {
                LOG.warn(
                        "Line {} of {} has a no-break space or another invisible character, which counts as a part of the"
                                + " name or the value: type the line again",
                        number,
                        path);
            }
        }
    }

    /** Says why the keys in use are not those of the file. */
    Optional<String> problem() {
        return Optional.ofNullable(problem);
    }

    private static String read(Path path) throws IOException {
        PosixFileAttributes attributes;
        try {
            attributes = Files.readAttributes(path, PosixFileAttributes.class);
        } catch (UnsupportedOperationException e) {
            throw new IOException(path + " is on a file system without POSIX permissions: move it", e);
        }
        String permissions = PosixFilePermissions.toString(attributes.permissions());
        if (!attributes.isRegularFile() || attributes.size() > MAX_BYTES) {
            throw new IOException(path + " is not a file of at most " + MAX_BYTES + " bytes: name the file of keys");
        }
        if (!permissions.endsWith("---")) {
            throw new IOException(path + " has the permissions " + permissions
                    + ": only its owner and group may have access, so run 'chmod o-rwx " + path + "'");
        }
        try {
            return Files.readString(path);
        } catch (CharacterCodingException e) {
            throw new IOException(path + " is not UTF-8 text: convert it", e);
        }
    }

    /** A value without its quotes and its comment. */
    private record Setting(String value, int line) {}

    /** Returns the keys by their ids. A file without profiles locks everybody out. */
    static Map<String, AccessKey> parse(String text, String file) throws IOException {
        Map<Integer, Map<String, Setting>> profilesByLine = new LinkedHashMap<>();
        Map<String, Setting> profile = null;
        int number = 0;
        // A file that was put together from other files can have a byte order mark anywhere.
        for (String line : text.replace(Utf8.BYTE_ORDER_MARK, "")
                .lines()
                .map(String::strip)
                .toList()) {
            number++;
            if (line.isEmpty() || line.startsWith("#") || line.startsWith(";")) {
                continue;
            }
            int equals = line.indexOf('=');
            String name = line.substring(0, Math.max(0, equals)).strip().toLowerCase(Locale.ROOT);
            String value = line.substring(equals + 1).strip();
            if (PROFILE.matcher(line).matches()) {
                profile = new HashMap<>();
                profilesByLine.put(number, profile);
            } else if (profile == null) {
                throw wrong(number, file, "begin with a profile, such as [default]");
            } else if (!SETTINGS.contains(name)) {
                throw wrong(number, file, "write NAME = VALUE, with one of " + SETTINGS);
            } else if (profile.put(name, new Setting(plain(value), number)) != null) {
                throw wrong(number, file, "the profile has " + name + " twice, so remove one");
            }
        }
        Map<String, AccessKey> keys = new HashMap<>();
        for (Map.Entry<Integer, Map<String, Setting>> each : profilesByLine.entrySet()) {
            Setting id = each.getValue().getOrDefault(ID, new Setting("", each.getKey()));
            if (keys.put(id.value(), key(id, each.getValue(), each.getKey(), file)) != null) {
                throw wrong(id.line(), file, "give each profile its own " + ID);
            }
        }
        return Map.copyOf(keys);
    }

    private static String plain(String value) {
        Matcher quoted = QUOTED.matcher(value);
        return quoted.matches() ? quoted.group(quoted.group(1) == null ? 2 : 1) : COMMENT.split(value, 2)[0].strip();
    }

    private static AccessKey key(Setting id, Map<String, Setting> profile, int line, String file) throws IOException {
        Setting secret = profile.getOrDefault(SECRET, new Setting("", line));
        Setting access = profile.getOrDefault(ACCESS, new Setting("write", line));
        if (!ID_FORM.matcher(id.value()).matches()) {
            throw wrong(id.line(), file, "give the profile an " + ID + " of 1 to 128 letters and digits");
        }
        if (secret.value().length() < MIN_SECRET_CHARS) {
            throw wrong(
                    secret.line(),
                    file,
                    "give the profile an " + SECRET + " of at least " + MIN_SECRET_CHARS + " characters");
        }
        if (!access.value().equals("read") && !access.value().equals("write")) {
            throw wrong(access.line(), file, "write 'access = read' or 'access = write' in the profile");
        }
        Setting buckets = profile.getOrDefault(BUCKETS, new Setting("*", line));
        return new AccessKey(
                id.value(),
                secret.value(),
                access.value().equals("write"),
                buckets.value().equals("*") ? null : buckets(buckets, file));
    }

    private static Set<String> buckets(Setting list, String file) throws IOException {
        Set<String> buckets = new HashSet<>();
        for (String each : list.value().split("[\\s,]+", -1)) {
            String name = plain(each);
            if (!ObjectName.isBucket(name) || NO_BUCKET.matcher(name).find()) {
                throw wrong(list.line(), file, "write complete names as 'buckets = a, b', or 'buckets = *' for all");
            }
            buckets.add(name);
        }
        return buckets;
    }

    private static IOException wrong(int line, String file, String advice) {
        return new IOException("Line " + line + " of " + file + ": " + advice);
    }
}
