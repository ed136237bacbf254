package io.filereplication.undo;

import io.filereplication.disk.LocalDisk;
import io.filereplication.durability.Trace;
import io.filereplication.undo.RecordFiles.Position;
import java.time.Duration;
import java.util.List;
import java.util.UUID;

/** The scenario of {@code DurabilityTest} for the records of removals. */
public final class UndoSyncs {
    private UndoSyncs() {}

    public static void theRecordsAreDurableBeforeTheirNextFileBegins(Trace trace) throws Exception {
        try (LocalDisk disk = LocalDisk.open(trace.directory())) {
            RecordFiles files = new RecordFiles(disk, Duration.ofDays(1), 1 << 20);
            UUID history = new UUID(1, 1);
            files.reset(new Position(history, 0, 0, 0));
            files.append(List.of(new AppliedChange(1, 0, 0, List.of())), new Position(history, 1, 0, 0));

            trace.of(() -> files.expire(Duration.ofHours(2).toMillis())).is("""
                    fsync .filereplication/removals/1
                    fsync .filereplication/removals
                    fsync .filereplication
                    create .filereplication/removals/2
                    write .filereplication/removals/2
                    """);
        }
    }
}
