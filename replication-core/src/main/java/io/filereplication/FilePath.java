package io.filereplication;

import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.NavigableMap;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * The path of a file in the cluster. Each node stores the file at this path below its storage root.
 *
 * <p>Rules:
 *
 * <ul>
 *   <li>relative, {@code /}-separated, well-formed Unicode
 *   <li>1 to {@value #MAX_BYTES} UTF-8 bytes, and 1 to {@value #MAX_SEGMENT_BYTES} in each segment
 *   <li>no {@code .} or {@code ..} segment, no backslash, no control character
 *   <li>the first segment is not {@value #RESERVED_SEGMENT}
 * </ul>
 *
 * <p>A path that breaks a rule is rejected with {@link InvalidFilePathException}. Paths are never rewritten.
 *
 * <p>Paths are stored as UTF-8, which needs half the memory of strings, and are ordered by unsigned bytes. All files of
 * a directory are adjacent in this order.
 */
public final class FilePath implements Comparable<FilePath> {
    /** Maximum length of a path in UTF-8 bytes. */
    public static final int MAX_BYTES = 3_072;
    /** Maximum length of a segment in UTF-8 bytes. Common file systems have the same limit. */
    public static final int MAX_SEGMENT_BYTES = 255;
    /** The directory below the storage root where the replication keeps its own files. */
    public static final String RESERVED_SEGMENT = ".filereplication";
    /**
     * Begins the paths of a program's internal files, such as the parts of an upload. They are registered and
     * replicated like other files, to every member whatever its filter. Listings, views and backups have them only if
     * the requested prefix begins with this one, and they cause no {@link FileEvents}.
     */
    public static final String HIDDEN_PREFIX = ".filereplication-hidden/";

    private static final byte[] HIDDEN = HIDDEN_PREFIX.getBytes(StandardCharsets.US_ASCII);
    private static final byte[] RESERVED = RESERVED_SEGMENT.getBytes(StandardCharsets.US_ASCII);

    private final byte[] utf8;

    private FilePath(byte[] utf8) {
        this.utf8 = utf8;
    }

    /** Parses {@code path}. Throws {@link InvalidFilePathException} if it breaks a rule. */
    public static FilePath of(String path) {
        Objects.requireNonNull(path, "path");
        byte[] utf8;
        try {
            utf8 = Utf8.encode(path);
        } catch (CharacterCodingException e) {
            throw new InvalidFilePathException(path, "it is not well-formed Unicode");
        }
        String broken = brokenRule(utf8);
        if (broken != null) {
            throw new InvalidFilePathException(path, broken);
        }
        return new FilePath(utf8);
    }

    /** Parses a copy of these UTF-8 bytes. Throws {@link InvalidFilePathException} if they break a rule. */
    public static FilePath ofUtf8(byte[] utf8) {
        byte[] copy = utf8.clone();
        String broken = brokenRule(copy);
        if (broken == null && !isAscii(copy)) {
            try {
                Utf8.decode(copy);
            } catch (CharacterCodingException e) {
                broken = "it is not well-formed UTF-8";
            }
        }
        if (broken != null) {
            throw new InvalidFilePathException(new String(copy, StandardCharsets.UTF_8), broken);
        }
        return new FilePath(copy);
    }

    private static boolean isAscii(byte[] bytes) {
        int all = 0;
        for (byte b : bytes) {
            all |= b;
        }
        return all >= 0;
    }

    private static @Nullable String brokenRule(byte[] utf8) {
        if (utf8.length == 0) {
            return "it is empty";
        }
        if (utf8.length > MAX_BYTES) {
            return "it has " + utf8.length + " UTF-8 bytes, the limit is " + MAX_BYTES;
        }
        for (int start = 0; start <= utf8.length; ) {
            int end = start;
            while (end < utf8.length && utf8[end] != '/') {
                String broken = brokenByte(utf8, end);
                if (broken != null) {
                    return broken;
                }
                end++;
            }
            String broken = brokenSegment(utf8, start, end);
            if (broken != null) {
                return broken;
            }
            start = end + 1;
        }
        return null;
    }

    private static @Nullable String brokenByte(byte[] utf8, int at) {
        int b = utf8[at] & 0xff;
        if (b == '\\') {
            return "it has a backslash; separate segments with '/'";
        }
        // U+0080 to U+009F are the C1 control characters: 0xC2 followed by 0x80 to 0x9F.
        boolean c1 = b == 0xc2 && at + 1 < utf8.length && (utf8[at + 1] & 0xff) < 0xa0;
        return b < 0x20 || b == 0x7f || c1 ? "it has a control character" : null;
    }

    private static @Nullable String brokenSegment(byte[] utf8, int start, int end) {
        int length = end - start;
        if (length == 0) {
            return "it has an empty segment, or begins or ends with '/'";
        }
        if (length > MAX_SEGMENT_BYTES) {
            return "a segment has " + length + " UTF-8 bytes, the limit is " + MAX_SEGMENT_BYTES;
        }
        if (utf8[start] == '.' && (length == 1 || (length == 2 && utf8[start + 1] == '.'))) {
            return "it has a '.' or '..' segment";
        }
        if (start == 0 && Arrays.equals(utf8, 0, end, RESERVED, 0, RESERVED.length)) {
            return "its first segment '" + RESERVED_SEGMENT + "' is reserved";
        }
        return null;
    }

    /** The path as text, unchanged. */
    public String value() {
        return new String(utf8, StandardCharsets.UTF_8);
    }

    /** Returns a copy of the UTF-8 bytes. Log entries, snapshots and MACs contain these bytes. */
    public byte[] toUtf8() {
        return utf8.clone();
    }

    /**
     * Copies the UTF-8 bytes to the beginning of {@code target} and returns their number. Saves an array per path when
     * millions are written.
     */
    public int copyUtf8To(byte[] target) {
        System.arraycopy(utf8, 0, target, 0, utf8.length);
        return utf8.length;
    }

    /** Length in UTF-8 bytes, 1 to {@value #MAX_BYTES}. */
    public int utf8Length() {
        return utf8.length;
    }

    /** The directory that contains this file, or null for a file at the top. */
    public @Nullable FilePath parent() {
        for (int i = utf8.length - 1; i > 0; i--) {
            if (utf8[i] == '/') {
                return new FilePath(Arrays.copyOf(utf8, i));
            }
        }
        return null;
    }

    /** Returns true if {@code other} lies below this path: {@code a} is above {@code a/b}. */
    public boolean isAbove(FilePath other) {
        return other.utf8.length > utf8.length
                && other.utf8[utf8.length] == '/'
                && Arrays.equals(utf8, 0, utf8.length, other.utf8, 0, utf8.length);
    }

    /**
     * Returns the smallest possible path below this one, where a search for files in this directory begins. The path
     * need not be registered. Returns null if every path below this one would be too long.
     */
    public @Nullable FilePath leastBelow() {
        if (utf8.length + 2 > MAX_BYTES) {
            return null;
        }
        byte[] child = Arrays.copyOf(utf8, utf8.length + 2);
        child[utf8.length] = '/';
        child[utf8.length + 1] = ' ';
        return new FilePath(child);
    }

    /** Returns a view of the part of {@code map} whose paths lie below this one. */
    @Internal
    public <T> NavigableMap<FilePath, T> subtreeOf(NavigableMap<FilePath, T> map) {
        return map.subMap(bound('/'), false, bound('/' + 1), false);
    }

    /** Appends one byte. The result is only compared, so it need not be a valid path. */
    private FilePath bound(int last) {
        byte[] longer = Arrays.copyOf(utf8, utf8.length + 1);
        longer[utf8.length] = (byte) last;
        return new FilePath(longer);
    }

    /** Returns true if the path begins with {@code prefix}. The prefix may end within a segment. */
    public boolean startsWith(String prefix) {
        return startsWith(prefix.getBytes(StandardCharsets.UTF_8));
    }

    /** Returns true if the path begins with {@link #HIDDEN_PREFIX}. */
    public boolean isHidden() {
        return startsWith(HIDDEN);
    }

    /** Returns true if a listing of {@code prefix} has this path; see {@link #HIDDEN_PREFIX}. */
    public boolean isListedWith(String prefix) {
        return startsWith(prefix) && (!isHidden() || prefix.startsWith(HIDDEN_PREFIX));
    }

    private boolean startsWith(byte[] begin) {
        return utf8.length >= begin.length && Arrays.equals(utf8, 0, begin.length, begin, 0, begin.length);
    }

    @Override
    public int compareTo(FilePath other) {
        return Arrays.compareUnsigned(utf8, other.utf8);
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof FilePath that && Arrays.equals(utf8, that.utf8);
    }

    @Override
    public int hashCode() {
        return Arrays.hashCode(utf8);
    }

    /**
     * Returns the whole path for people. Unlike {@link #value}, escapes the characters that hide, reorder or break a
     * line of text.
     */
    @Override
    public String toString() {
        return Utf8.listed(value());
    }
}
