package io.filereplication.fetch;

import io.filereplication.FileEntry;
import io.filereplication.PrefixHasher;
import io.filereplication.disk.PartialFile;
import java.util.Objects;
import java.util.function.BooleanSupplier;

/**
 * One file to fetch.
 *
 * @param entry the file to fetch, with its expected digest
 * @param destination receives the bytes. The fetch resumes at its current length, which is 0 or a multiple of the chunk
 *     size
 * @param hasher has hashed exactly the bytes in {@code destination}, before and after the fetch. Do not use it any more after a checksum
 *     mismatch or a failure of this node's disk
 * @param cancelled polled at every frame and every 100 ms. When it returns true, the fetch ends with
 *     {@link FetchException.Kind#CANCELLED}
 */
public record FetchItem(FileEntry entry, PartialFile destination, PrefixHasher hasher, BooleanSupplier cancelled) {
    public FetchItem {
        Objects.requireNonNull(entry, "entry");
        Objects.requireNonNull(cancelled, "cancelled");
        if (hasher.position() != destination.length()) {
            throw new IllegalArgumentException("The hasher of " + entry.version() + " has taken " + hasher.position()
                    + " bytes but " + destination.length() + " are here");
        }
    }

    /** The offset, in bytes, at which the fetch resumes. */
    public long offset() {
        return hasher.position();
    }
}
