package io.filereplication.durability;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FilePath;
import io.filereplication.disk.Disk;
import io.filereplication.disk.DurableFiles;
import io.filereplication.disk.LocalDisk;
import io.filereplication.status.DiskProbe;
import io.filereplication.status.NodeHealth;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/** The scenarios of {@link DurabilityTest} for the two classes through which nearly all syncs go, and for the probe. */
final class DiskSyncs {
    private DiskSyncs() {}

    public static void theLocalDiskSyncsFilesAndDirectories(Trace trace) throws Exception {
        trace.write("directory/file", "bytes");
        try (LocalDisk disk = LocalDisk.open(trace.directory())) {
            trace.of(() -> {
                        disk.sync("directory/file");
                        disk.syncBytes("directory/file");
                        disk.sync("directory");
                    })
                    .is("""
                    fsync directory/file
                    fdatasync directory/file
                    fsync directory
                    """);
        }
    }

    public static void aWriterOfTheLocalDiskSyncsAfterItsLastWrite(Trace trace) throws Exception {
        try (LocalDisk disk = LocalDisk.open(trace.directory())) {
            // Large files take another way, and their chunks may be written in the background.
            for (int chunkBytes : List.of(1, 1 << 20)) {
                try (Disk.Writer out = disk.write("file-" + chunkBytes)) {
                    out.bypassCache();
                    trace.ofAllThreads(() -> {
                                out.append(ByteBuffer.allocateDirect(chunkBytes));
                                out.append(ByteBuffer.allocateDirect(chunkBytes));
                                var _ = out.sync();
                            })
                            .is("""
                            write file-*
                            fsync file-*
                            """);
                }
            }
        }
    }

    public static void aDirectoryThatIsCreatedAgainIsDurableBeforeItGetsAFile(Trace trace) throws Exception {
        try (LocalDisk disk = LocalDisk.open(trace.directory())) {
            trace.write("file", "bytes");
            trace.of(() -> disk.rename("file", ".filereplication/kept/file")).is("""
                    mkdir .filereplication/kept
                    fsync .filereplication
                    rename file .filereplication/kept/file
                    """);
        }
    }

    public static void aDirectoryWhoseCreationIsUnfinishedIsSyncedWithItsParent(Trace trace) throws Exception {
        try (LocalDisk disk = LocalDisk.open(trace.directory())) {
            Path own = trace.directory().resolve(".filereplication");
            Path away = Files.move(own, own.resolveSibling("away"));
            assertThatThrownBy(() -> disk.sync(".filereplication/kept")).hasMessageContaining("make the directory");
            Files.createDirectory(Files.move(away, own).resolve("kept"));
            trace.of(() -> disk.sync(".filereplication/kept")).is("""
                    fsync .filereplication/kept
                    fsync .filereplication
                    """);
        }
    }

    public static void aMoveSyncsTheNewDirectoryBeforeTheOldOne(Trace trace) throws Exception {
        Path file = trace.write("old/file", "bytes");
        trace.of(() -> DurableFiles.LOCAL.move(file, trace.directory().resolve("file")))
                .is("""
                rename old/file file
                fsync .
                fsync old
                """);
    }

    public static void theBytesOfAFileGetAFullSyncByDefault(Trace trace) throws Exception {
        Path file = trace.write("file", "bytes");
        DurableFiles files = path -> DurableFiles.LOCAL.sync(path); // has only the default methods
        trace.of(() -> files.syncBytes(file)).is("fsync file");
    }

    public static void theIdOfAStorageRootIsDurable(Trace trace) throws Exception {
        Files.createDirectory(trace.directory().resolve(FilePath.RESERVED_SEGMENT));
        NodeHealth health = new NodeHealth(() -> true, () -> Duration.ZERO, () -> 0);
        trace.of(new DiskProbe(trace.directory(), () -> null, health, hasWritten -> true)::probe)
                .is("""
                create .filereplication/root-id
                write .filereplication/root-id
                fdatasync .filereplication/root-id
                fsync .filereplication
                """);
    }
}
