package io.filereplication.s3;

import io.filereplication.Utf8;
import io.filereplication.log.Hints;
import java.io.IOException;
import java.nio.charset.CharacterCodingException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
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
import java.util.TreeMap;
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
 * <p>A profile with any mistake has no key, because a mistyped restriction would grant full access. Errors never quote
 * the file.
 */
final class KeysFile {
    private static final Logger LOG = LoggerFactory.getLogger(KeysFile.class);
    private static final int MAX_BYTES = 1 << 20;
    /** A file may be missing for five seconds, for example while an editor replaces it. */
    private static final int MAX_MISSING_READS = 5_000 / S3Endpoint.RELOAD_MILLIS;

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
    private volatile Parsed parsed;
    private String text;
    /** The text of the previous read, which may not be in use. */
    private String previous;

    private long missingReads;
    private volatile @Nullable String problem;

    /** Reads the file for the first time. Throws at any mistake. */
    KeysFile(Path path) throws IOException {
        this.path = path;
        this.text = read(path);
        this.previous = text;
        warnOfInvisible(text);
        this.parsed = parse(text, path.toString());
        if (!parsed.mistakes().isEmpty()) {
            throw new IOException(parsed.mistakes().get(0));
        }
    }

    @Nullable
    AccessKey get(String id) {
        return parsed.keys().get(id);
    }

    /**
     * Reads the file again. A new text is used when two reads have seen it, because a half-written profile can lack its
     * restrictions. If the file cannot be read, the old keys stay in use, unless it stays missing. Blocks; only one
     * thread may call this.
     */
    void reload() {
        try {
            String now = read(path);
            missingReads = 0;
            if (!now.equals(previous)) {
                previous = now;
                warnOfInvisible(now);
                return;
            }
            if (!now.equals(text)) {
                use(now);
            }
            if (parsed.mistakes().isEmpty()) {
                problem = null;
            } else {
                report("Each profile with a mistake has lost its S3 key. "
                        + parsed.mistakes().get(0));
            }
        } catch (IOException e) {
            readFailed(e);
        }
    }

    private void readFailed(IOException failure) {
        missingReads = failure instanceof NoSuchFileException ? missingReads + 1 : 0;
        if (missingReads > MAX_MISSING_READS) {
            if (!text.isEmpty()) {
                use("");
            }
            report("All S3 keys are revoked, because " + path + " is missing");
        } else {
            String why = failure instanceof FileSystemException
                    ? path + " is missing, or this user may not read it"
                    : failure.getMessage();
            report("The file of S3 keys is rejected, so the old keys stay in use. " + why);
        }
    }

    private void use(String now) {
        parsed = parse(now, path.toString());
        text = now;
        previous = now;
        LOG.info(
                "The S3 keys of {} are now {}",
                path,
                new TreeSet<>(parsed.keys().keySet()));
    }

    private void report(String sentence) {
        // The status page needs no key, so it gets no directory.
        String shown = sentence.replace(path.toString(), String.valueOf(path.getFileName()));
        if (!shown.equals(problem)) {
            LOG.warn("{}", sentence);
        }
        problem = shown;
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
            throw new IOException(
                    path + " has the permissions " + permissions + ": only its owner and group may have access, so run "
                            + Hints.command("chmod", "o-rwx", path.toString()));
        }
        try {
            return Files.readString(path);
        } catch (CharacterCodingException e) {
            throw new IOException(path + " is not UTF-8 text: convert it", e);
        }
    }

    /** A value without its quotes and its comment. */
    private record Setting(String value, int line) {}

    /** The keys by their ids, and the first mistake of each profile that has no key. */
    record Parsed(Map<String, AccessKey> keys, List<String> mistakes) {}

    /** A file without profiles locks everybody out. */
    static Parsed parse(String text, String file) {
        // Both maps have the first line of a profile as their key.
        Map<Integer, Map<String, Setting>> profiles = new LinkedHashMap<>();
        Map<Integer, String> mistakes = new TreeMap<>();
        int start = 0;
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
            Map<String, Setting> profile = profiles.get(start);
            if (PROFILE.matcher(line).matches()) {
                start = number;
                profiles.put(start, new HashMap<>());
            } else if (profile == null || (line.startsWith("[") && equals < 0)) {
                start = number; // a mistyped heading is no mistake of the profile above it
                profiles.put(start, new HashMap<>());
                mistakes.put(start, at(number, file, "begin with a profile, such as [default]"));
            } else if (!SETTINGS.contains(name)) {
                mistakes.putIfAbsent(start, at(number, file, "write NAME = VALUE, with one of " + SETTINGS));
            } else if (profile.put(name, new Setting(plain(value), number)) != null) {
                mistakes.putIfAbsent(start, at(number, file, "the profile has " + name + " twice, so remove one"));
            }
        }
        Map<String, AccessKey> keys = new HashMap<>();
        Set<String> ids = new HashSet<>();
        profiles.forEach((line, profile) -> {
            Setting id = profile.getOrDefault(ID, new Setting("", line));
            boolean isUnique = ids.add(id.value());
            try {
                keys.put(id.value(), key(id, profile, line, file));
            } catch (IOException e) {
                mistakes.putIfAbsent(line, e.getMessage());
            }
            if (!isUnique) {
                mistakes.putIfAbsent(line, at(id.line(), file, "give each profile its own " + ID));
            }
            if (mistakes.containsKey(line)) {
                keys.remove(id.value()); // also that of an earlier profile, whose restrictions may differ
            }
        });
        return new Parsed(Map.copyOf(keys), List.copyOf(mistakes.values()));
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
        return new IOException(at(line, file, advice));
    }

    private static String at(int line, String file, String advice) {
        return "Line " + line + " of " + file + ": " + advice;
    }
}
