package io.filereplication.membership;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.OptionalLong;

/** Lets tests in other packages read the record of a {@link LogWitness}. */
public final class RecordedPosition {
    private RecordedPosition() {}

    /** Returns the last log index in the record, or nothing if the storage root has no valid one. */
    public static OptionalLong lastIndex(Path storageRoot) throws IOException {
        LogPosition position = LogWitness.hasPosition(storageRoot)
                ? LogPosition.parse(Files.readAllBytes(storageRoot.resolve(".filereplication/log-position")))
                : null;
        return position == null
                ? OptionalLong.empty()
                : OptionalLong.of(position.lastEntry().getIndex());
    }
}
