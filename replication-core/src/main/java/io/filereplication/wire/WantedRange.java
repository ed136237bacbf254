package io.filereplication.wire;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Sha256;
import java.util.Objects;

/**
 * A range of bytes of one file in a request.
 *
 * @param path the path where the file is or will be registered
 * @param sha256 digest of the whole file
 * @param sizeBytes size of the whole file
 * @param offset first byte, a multiple of the chunk size
 * @param length number of bytes; 0 only checks that the peer has the file
 * @param badCopy reports that the peer sent bytes of this content that did not match. The peer verifies its copy and
 *     sends nothing. Offset and length are 0.
 */
public record WantedRange(FilePath path, Sha256 sha256, long sizeBytes, long offset, long length, boolean badCopy)
        implements RequestedItem {
    public WantedRange {
        Objects.requireNonNull(path, "path");
        Objects.requireNonNull(sha256, "sha256");
        if (sizeBytes < 0 || length < 0 || length > Protocol.MAX_RESPONSE_BYTES) {
            throw new IllegalArgumentException(
                    "Cannot request " + length + " bytes of a file of " + sizeBytes + " bytes");
        }
        if (badCopy && (offset != 0 || length != 0)) {
            throw new IllegalArgumentException(
                    "A report of a bad copy must have offset 0 and length 0, not " + offset + " and " + length);
        }
    }

    /** Requests {@code length} bytes of {@code entry} from {@code offset}. */
    public static WantedRange of(FileEntry entry, long offset, long length) {
        return new WantedRange(entry.path(), entry.sha256(), entry.sizeBytes(), offset, length, false);
    }

    /** Reports that the peer sent bad bytes of {@code entry}. */
    public static WantedRange badCopy(FileEntry entry) {
        return new WantedRange(entry.path(), entry.sha256(), entry.sizeBytes(), 0, 0, true);
    }

    /** The offset after the last byte of the range. */
    public long end() {
        return offset + length;
    }
}
