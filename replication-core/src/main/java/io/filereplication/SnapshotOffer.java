package io.filereplication;

import java.util.Objects;

/**
 * A snapshot that a member can send. The snapshot's list names each file of the snapshot with its digest, and is
 * fetched like a file.
 *
 * @param list digest of the list
 * @param listBytes size of the list
 * @param totalBytes size of all files of the snapshot
 */
@Internal
public record SnapshotOffer(SnapshotId id, Sha256 list, long listBytes, long totalBytes) {
    public SnapshotOffer {
        Objects.requireNonNull(id, "id");
        Objects.requireNonNull(list, "list");
        if (listBytes < 0 || totalBytes < 0) {
            throw new IllegalArgumentException("Snapshot " + id + " has a negative size");
        }
    }
}
