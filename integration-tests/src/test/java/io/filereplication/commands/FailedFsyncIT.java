package io.filereplication.commands;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.StorageException;
import io.filereplication.cluster.Commands;
import io.filereplication.disk.LocalDisk;
import io.filereplication.store.Store;
import io.filereplication.store.StoreHost;
import io.filereplication.testing.MapManifest;
import io.filereplication.time.ThreadScheduler;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.assertj.core.api.InstanceOfAssertFactories;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/**
 * The medium is full for a moment, so one fsync fails. Afterwards the bytes can still be read, and the next fsync
 * succeeds, but after a remount the file contains zeros. The node must therefore write the bytes again. Needs root and
 * a loop device.
 */
@EnabledOnOs(value = OS.LINUX, disabledReason = "needs a loop device")
@Tag("root")
class FailedFsyncIT {
    /**
     * Only the fsync of a file of this size fails. A node writes further bytes with direct I/O, which fails earlier.
     */
    private static final int FILE_BYTES = 4 << 20;

    @TempDir
    Path home;

    @Test
    void whatIsPublishedAfterAFailedFsyncIsOnTheDisk() throws Exception {
        try (OvercommittedDisk disk = OvercommittedDisk.mount(home.resolve("medium"), home.resolve("n2/files"));
                Commands commands = new Commands(home)) {
            commands.startAll("n1", "n2");
            Path pulled = bytes("pulled", 1);
            Path put = bytes("put", 2);
            Path large = bytes("large", 4, 2 * FILE_BYTES);

            disk.fill();
            commands.on("n1", "put", pulled.toString(), "pulled", "--copies", "1")
                    .succeeds();
            commands.await(
                    "a pull that fails",
                    () -> Files.readString(commands.directory("n2").resolve("log"))
                            .contains("cannot publish"));
            commands.on("n1", "put", large.toString(), "large", "--copies", "1").succeeds();
            commands.await(
                    "a direct write that fails",
                    () -> commands.on("n2", "status", "--local").out().contains("fit on this disk"));
            assertThat(commands.on("n2", "put", put.toString(), "put").code()).isNotZero();
            disk.makeRoom();
            commands.on("n2", "put", put.toString(), "put").succeeds();
            commands.await("pulled on n2", () -> Files.exists(commands.published("n2", "pulled")));
            commands.await("large on n2", () -> Files.exists(commands.published("n2", "large")));
            commands.stop("n2");
            disk.remount();

            assertThat(commands.published("n2", "pulled")).hasSameBinaryContentAs(pulled);
            assertThat(commands.published("n2", "large")).hasSameBinaryContentAs(large);
            assertThat(commands.published("n2", "put")).hasSameBinaryContentAs(put);
        }
    }

    /** A user placed this file for registration. The node must not delete it, so it writes a copy. */
    @Test
    void aPlacedFileIsCopied() throws Exception {
        Path root = home.resolve("root");
        FilePath path = FilePath.of("placed");
        Path source = bytes("source", 3);
        try (OvercommittedDisk disk = OvercommittedDisk.mount(home.resolve("medium"), root)) {
            try (ThreadScheduler scheduler = new ThreadScheduler("test", 2);
                    Store store = Store.open(LocalDisk.open(root), host(scheduler), 1)) {
                disk.fill();
                Files.copy(source, root.resolve("placed"));
                assertThatThrownBy(() -> store.keepPlaced(path)).isInstanceOf(StorageException.class);
                disk.makeRoom();
                store.keepPlaced(path).close();
            }
            disk.remount();

            try (Stream<Path> kept = Files.list(root.resolve(".filereplication/kept"))) {
                assertThat(kept).singleElement(InstanceOfAssertFactories.PATH).hasSameBinaryContentAs(source);
            }
        }
    }

    private static StoreHost host(ThreadScheduler scheduler) {
        return new StoreHost(
                GroupId.of("02511d47-d67c-49a3-9011-abb3109a44c1"),
                NodeId.of("n1"),
                new MapManifest(),
                entry -> true,
                round -> CompletableFuture.completedFuture(null),
                scheduler,
                InstantSource.system());
    }

    private Path bytes(String name, int seed) throws IOException {
        return bytes(name, seed, FILE_BYTES);
    }

    private Path bytes(String name, int seed, int size) throws IOException {
        byte[] bytes = new byte[size];
        new Random(seed).nextBytes(bytes);
        return Files.write(home.resolve(name), bytes);
    }

    /**
     * An ext4 of 64 MiB in a tmpfs of 32 MiB. The ext4 has no journal, because a failed write to its journal would make
     * the file system read-only.
     */
    private static final class OvercommittedDisk implements AutoCloseable {
        private static final long LEFT_BYTES = 2 << 20;

        private final Path medium;
        private final Path target;

        private OvercommittedDisk(Path medium, Path target) {
            this.medium = medium;
            this.target = target;
        }

        static OvercommittedDisk mount(Path medium, Path target) throws IOException, InterruptedException {
            OvercommittedDisk disk =
                    new OvercommittedDisk(Files.createDirectories(medium), Files.createDirectories(target));
            boolean mounted = false;
            try {
                mounted = run("mount", "-t", "tmpfs", "-o", "size=32m", "tmpfs", medium.toString()) && disk.format();
            } finally {
                if (!mounted) {
                    disk.close();
                }
            }
            Assumptions.assumeTrue(mounted, "Skipped: a loop device with ext4 can be mounted by root only");
            return disk;
        }

        private boolean format() throws IOException, InterruptedException {
            try (RandomAccessFile image = new RandomAccessFile(image().toFile(), "rw")) {
                image.setLength(64 << 20);
            }
            return run("mkfs.ext4", "-q", "-F", "-O", "^has_journal", image().toString()) && mountImage();
        }

        private boolean mountImage() throws IOException, InterruptedException {
            return run("mount", "-o", "loop", image().toString(), target.toString());
        }

        private Path image() {
            return medium.resolve("image");
        }

        private Path filler() {
            return medium.resolve("filler");
        }

        void fill() throws IOException {
            long free = Files.getFileStore(medium).getUsableSpace();
            Files.write(filler(), new byte[Math.toIntExact(free - LEFT_BYTES)]);
        }

        void makeRoom() throws IOException {
            Files.delete(filler());
        }

        void remount() throws IOException, InterruptedException {
            assertThat(run("umount", target.toString()) && mountImage())
                    .as("%s is mounted again", target)
                    .isTrue();
        }

        @Override
        public void close() throws IOException, InterruptedException {
            for (Path mounted : List.of(target, medium)) {
                if (Files.exists(mounted) && run("mountpoint", "-q", mounted.toString())) {
                    // Another test may have made a mount namespace meanwhile. Its copy of the ext4 keeps the medium
                    // busy.
                    run("umount", "--lazy", mounted.toString());
                }
            }
        }

        /** True if the command exists and succeeds. */
        private static boolean run(String... command) throws InterruptedException {
            try {
                Process process = new ProcessBuilder(command).inheritIO().start();
                return process.waitFor(60, TimeUnit.SECONDS) && process.exitValue() == 0;
            } catch (IOException e) {
                return false;
            }
        }
    }
}
