package io.filereplication.operator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.io.OutputStream;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/** A mounted file system that is quickly filled. Skips the test unless this process may mount it. */
final class SmallDisk implements AutoCloseable {
    private final Path directory;
    private final ScheduledExecutorService otherProgram = Executors.newSingleThreadScheduledExecutor();
    /** Guarded by this. */
    private boolean isFilled;

    private SmallDisk(Path directory) {
        this.directory = directory;
        var _ = otherProgram.scheduleWithFixedDelay(this::takeFreeSpace, 0, 50, TimeUnit.MILLISECONDS);
    }

    static SmallDisk tmpfs(Path directory) throws IOException, InterruptedException {
        return mount(directory, "tmpfs", "tmpfs", "size=16m,mode=755");
    }

    /** The image lies beside the directory. Unmounting detaches its loop device. */
    static SmallDisk ext4(Path directory, int inodes) throws IOException, InterruptedException {
        String image = directory + ".image";
        try (RandomAccessFile file = new RandomAccessFile(image, "rw")) {
            file.setLength(128 << 20);
        }
        assumeTrue(
                run("env", "mkfs.ext4", "-q", "-F", "-b", "4096", "-N", Integer.toString(inodes), image),
                "needs mkfs.ext4");
        return mount(directory, "ext4", image, "loop");
    }

    private static SmallDisk mount(Path directory, String type, String source, String options)
            throws IOException, InterruptedException {
        Files.createDirectories(directory);
        assumeTrue(
                run("mount", "-t", type, "-o", options, source, directory.toString()), "only root can mount " + type);
        return new SmallDisk(directory);
    }

    /** Takes all free bytes, and keeps taking those that become free, as a program does that writes a log. */
    synchronized void fill() {
        isFilled = true;
        takeFreeSpace();
    }

    private synchronized void takeFreeSpace() {
        if (!isFilled || directory.toFile().getUsableSpace() == 0) {
            return;
        }
        try (OutputStream out = Files.newOutputStream(filler(), StandardOpenOption.CREATE, StandardOpenOption.APPEND)) {
            byte[] zeros = new byte[256 << 10];
            while (true) {
                out.write(zeros);
            }
        } catch (IOException expected) {
            // The disk is full.
        }
    }

    synchronized void free() throws IOException {
        isFilled = false;
        Files.deleteIfExists(filler());
    }

    private Path filler() {
        return directory.resolve("filler");
    }

    long freeInodes() throws IOException {
        Process stat = new ProcessBuilder("stat", "--file-system", "--format=%d", directory.toString()).start();
        try (var lines = stat.inputReader()) {
            return Long.parseLong(lines.readLine());
        }
    }

    @Override
    public void close() throws IOException {
        otherProgram.shutdown();
        try {
            // Another test may have made a mount namespace meanwhile, whose copy keeps the disk busy.
            assertThat(run("umount", "--lazy", directory.toString())).isTrue();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException(directory + " may still be mounted", e);
        }
    }

    static boolean run(String... command) throws IOException, InterruptedException {
        Process process = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                .start();
        return process.waitFor(1, TimeUnit.MINUTES) && process.exitValue() == 0;
    }
}
