package io.filereplication.snapshot;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.InvalidFilePathException;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

/**
 * One file of a snapshot.
 *
 * @param name relative to the state machine's snapshot directory, with {@code /} between the segments
 * @param md5 the digest that the state machine gave to Ratis, 32 hexadecimal digits; null if there is none. The
 *     receiver writes it into {@code <name>.md5}, as Ratis does
 */
public record SnapshotFile(
        String name,
        Sha256 sha256,
        long sizeBytes,
        @Nullable String md5) {
    private static final NodeId NOBODY = NodeId.of("snapshot");
    private static final Lsn NOWHERE = new Lsn(0, 0);

    /**
     * The entry for a request to a member. Members find the file by its digest and size; everything else is a label for
     * the log.
     */
    public FileEntry entry() {
        FilePath label;
        try {
            label = FilePath.of(name);
        } catch (InvalidFilePathException e) {
            label = FilePath.of(sha256.hex()); // snapshots may use names that are invalid for registered files
        }
        return new FileEntry(label, sha256, sizeBytes, NOBODY, Instant.EPOCH, Attributes.NONE, NOWHERE, NOWHERE);
    }
}
