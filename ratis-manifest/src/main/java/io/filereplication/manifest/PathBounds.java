package io.filereplication.manifest;

import io.filereplication.FilePath;
import io.filereplication.InvalidFilePathException;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/**
 * Finds the path at which a search for any text begins. The keys of the manifest are valid paths, but a prefix or the
 * end of a page need not be one: {@code a/}, {@code a//b}, or a text with a control character.
 */
final class PathBounds {
    /**
     * The characters that follow a forbidden one, and the separator, which may follow a segment of the maximum length.
     */
    private static final int[] NEXT_ALLOWED = {' ', '/', '0', ']', 0xa0, 0xe000};

    private PathBounds() {}

    /** Returns the least path that is not before {@code text} in the order of UTF-8 bytes, or null if there is none. */
    static @Nullable FilePath atLeast(String text) {
        FilePath least = leastWith(text);
        return least != null ? least : beyond(text);
    }

    /** Returns the least path that comes after {@code prefix} and does not begin with it, or null if there is none. */
    static @Nullable FilePath beyond(String prefix) {
        int[] characters = prefix.codePoints().limit(FilePath.MAX_BYTES + 1).toArray();
        for (int at = lastToRaise(characters); at >= 0; at--) {
            int[] raised = Arrays.copyOf(characters, at + 1);
            for (raised[at]++; raised[at] <= Character.MAX_CODE_POINT; raised[at] = nextAllowed(raised[at])) {
                FilePath least = leastWith(new String(raised, 0, raised.length));
                if (least != null) {
                    return least;
                }
            }
        }
        return null;
    }

    private static int nextAllowed(int character) {
        return Arrays.stream(NEXT_ALLOWED)
                .filter(next -> next > character)
                .findFirst()
                .orElse(Character.MAX_CODE_POINT + 1);
    }

    /** Returns the last position such that a path can begin with the characters before it; -1 for no characters. */
    private static int lastToRaise(int[] characters) {
        int possible = Math.min(0, characters.length - 1);
        int impossible = characters.length;
        // The last position is the usual result.
        for (int at = impossible - 1; at > possible; at = (possible + impossible) / 2) {
            if (leastWith(new String(characters, 0, at)) != null) {
                possible = at;
            } else {
                impossible = at;
            }
        }
        return possible;
    }

    /** Returns the least path that begins with {@code prefix}, or null if none does. */
    private static @Nullable FilePath leastWith(String prefix) {
        FilePath itself = prefix.isEmpty() || prefix.endsWith("/") ? null : pathOrNull(prefix);
        return itself != null ? itself : pathOrNull(prefix + ' ');
    }

    private static @Nullable FilePath pathOrNull(String text) {
        try {
            return FilePath.of(text);
        } catch (InvalidFilePathException e) {
            return null;
        }
    }
}
