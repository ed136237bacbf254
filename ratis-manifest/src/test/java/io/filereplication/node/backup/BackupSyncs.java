package io.filereplication.node.backup;

import io.filereplication.FileEntry;
import io.filereplication.FileReplication.View;
import io.filereplication.OpenFile;
import io.filereplication.StorageException;
import io.filereplication.durability.Trace;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The scenarios of {@code DurabilityTest} for backups. */
public final class BackupSyncs {
    private static final Instant START = Instant.parse("2026-11-22T08:15:30Z");
    private static final String CONTENT = "bytes";

    private BackupSyncs() {}

    public static void allFilesAndNamesAreDurableBeforeABackupGetsItsName(Trace trace) throws Exception {
        trace.of(() -> write(trace, START)).is("""
                create .lock
                mkdir .linking
                delete .linking
                mkdir *30Z.unfinished
                mkdir *30Z.unfinished/d
                create *30Z.unfinished/d/a
                write *30Z.unfinished/d/a
                fsync *30Z.unfinished/d/a
                mkdir *30Z.unfinished/.filereplication
                create *30Z.unfinished/.filereplication/files
                write *30Z.unfinished/.filereplication/files
                fsync *30Z.unfinished/.filereplication/files
                create *30Z.unfinished/.filereplication/files.sha256
                write *30Z.unfinished/.filereplication/files.sha256
                fsync *30Z.unfinished/.filereplication/files.sha256
                fsync *30Z.unfinished/.filereplication & fsync *30Z.unfinished/d
                fsync *30Z.unfinished
                rename *30Z.unfinished *30Z
                fsync .
                """);
    }

    public static void theFilesOfAnInterruptedBackupAreSyncedAgain(Trace trace) throws Exception {
        Path interrupted = Backups.State.UNFINISHED.of(trace.directory().resolve(Backups.name(START, "")));
        trace.write(interrupted.resolve("d/a").toString(), CONTENT);
        trace.of(() -> write(trace, START.plusSeconds(1)))
                .containing("d/a|rename")
                .is("""
                rename *30Z.unfinished *31Z.unfinished
                fsync *31Z.unfinished/d/a
                rename *31Z.unfinished *31Z
                """);
    }

    public static void aBackupHasLostItsNameBeforeItIsDeleted(Trace trace) throws Exception {
        write(trace, START);
        write(trace, START.plusSeconds(1));
        Pruning pruning =
                new Pruning(trace.directory(), 1, null, new BackupCheck(bytes -> {}), backup -> {}, notice -> {});
        trace.of(() -> pruning.run(START.plusSeconds(2), null, false))
                .containing("rename|sync|d/a")
                .is("""
                rename *30Z *30Z.deleting
                fsync .
                delete *30Z.deleting/d/a
                """);
    }

    private static void write(Trace trace, Instant time) throws Exception {
        var _ = new BackupWriter(new OtherDisk(), trace.directory().resolve(Backups.name(time, "")), "", "history")
                .write();
    }

    /** A node with one file, which the backup must copy. */
    private static final class OtherDisk implements BackupWriter.Source {
        @Override
        public View await(@Nullable Path directory) throws StorageException {
            if (directory != null) {
                throw new StorageException(StorageException.Kind.NO_LINKS, "another disk");
            }
            return new View(7, List.of(BackupTest.entry("d/a", CONTENT)), 0);
        }

        @Override
        public OpenFile open(FileEntry entry) {
            return new BackupTest.Bytes(entry.path(), ByteBuffer.wrap(CONTENT.getBytes(StandardCharsets.UTF_8)));
        }

        @Override
        public void repair(FileEntry entry) {
            throw new AssertionError("The file is intact");
        }

        @Override
        public void progress(long doneBytes, long totalBytes) {}

        @Override
        public void notice(String sentence) {}
    }
}
