package io.filereplication.disk;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Device and inode number of a file. The inode number lacks its highest bit, which some file systems use, because the
 * journal keeps a flag there.
 *
 * <p>Java reads both numbers with one lstat but offers them only as an opaque key. Reading them by name needs a second,
 * slow lstat. This class therefore parses the text of the key, and reads the numbers by name only if the text has an
 * unknown format.
 */
record FileIdentity(long device, long inode) {
    private static final String DEVICE = "(dev=";
    private static final String INODE = ",ino=";

    /**
     * Returns the identity of the file at {@code path}, whose attributes are {@code seen}. Does not follow a symbolic
     * link at the end.
     */
    static FileIdentity of(Path path, BasicFileAttributes seen) throws IOException {
        FileIdentity identity = parse(String.valueOf(seen.fileKey()));
        return identity != null ? identity : byName(path);
    }

    /** Parses {@code (dev=HEXADECIMAL,ino=DECIMAL)}. Returns null for any other text. */
    static @Nullable FileIdentity parse(String key) {
        int comma = key.indexOf(INODE);
        int end = key.length() - 1;
        if (!key.startsWith(DEVICE) || comma < 0 || key.charAt(end) != ')') {
            return null;
        }
        try {
            return new FileIdentity(
                    Long.parseUnsignedLong(key, DEVICE.length(), comma, 16),
                    Long.parseLong(key, comma + INODE.length(), end, 10) & Long.MAX_VALUE);
        } catch (NumberFormatException e) {
            return null;
        }
    }

    private static FileIdentity byName(Path path) throws IOException {
        Map<String, Object> numbers = Files.readAttributes(path, "unix:dev,ino", LinkOption.NOFOLLOW_LINKS);
        return new FileIdentity(number(numbers, "dev"), number(numbers, "ino") & Long.MAX_VALUE);
    }

    private static long number(Map<String, Object> numbers, String name) {
        if (numbers.get(name) instanceof Number number) {
            return number.longValue();
        }
        throw new IllegalStateException("The file system reports no " + name);
    }
}
