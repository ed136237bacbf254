package io.filereplication.benchmark;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.concurrent.TimeUnit;

/**
 * The time and processor time of one measurement.
 *
 * @param seconds the duration, or NaN if nothing was measured
 * @param cpuSeconds processor time of this process and its child processes
 */
record Taken(double seconds, double cpuSeconds) {
    /** Nothing was measured. */
    static final Taken NOTHING = new Taken(Double.NaN, Double.NaN);

    private static final int PIECE_BYTES = 1 << 20;

    /** Runs a measured task and returns its duration in seconds. */
    @FunctionalInterface
    interface Timed {
        double seconds() throws IOException, InterruptedException;
    }

    /** @param bytes the amount of data that the task writes */
    static Taken of(long bytes, Timed timed) throws IOException, InterruptedException {
        // Earlier writes would otherwise reach the disk during the measured task.
        var _ = new ProcessBuilder("sync").start().waitFor();
        awaitIdle();
        takeMemory(bytes);
        CpuUse before = CpuUse.now();
        double seconds = timed.seconds();
        return new Taken(seconds, CpuUse.now().ownSecondsSince(before));
    }

    /**
     * Waits up to ten seconds until the nodes have finished earlier work, which would slow down whichever tool comes
     * next.
     */
    private static void awaitIdle() throws InterruptedException {
        for (int i = 0; i < 50; i++) {
            CpuUse before = CpuUse.now();
            TimeUnit.MILLISECONDS.sleep(200);
            if (CpuUse.now().ownSecondsSince(before) < 0.1) {
                return;
            }
        }
    }

    /**
     * Touches {@code bytes} of memory and frees them again, so that the measured task gets them at once. A virtual
     * machine returns free memory to its host after about two seconds. Faulting it in again can take longer than the
     * transfer itself, and would hit a random run.
     */
    static void takeMemory(long bytes) throws IOException {
        if (!Files.isWritable(Workspace.TMPFS)) {
            return;
        }
        Path file = Files.createTempFile(Workspace.TMPFS, "file-replication-benchmark-", ".tmp");
        byte[] piece = new byte[PIECE_BYTES];
        // Java deletes the name as soon as the file is open.
        try (OutputStream out = Files.newOutputStream(file, StandardOpenOption.DELETE_ON_CLOSE)) {
            for (long left = Math.min(bytes, Files.getFileStore(Workspace.TMPFS).getUsableSpace() / 2);
                    left > 0;
                    left -= piece.length) {
                out.write(piece);
            }
        }
    }

    /** This duration divided by that of {@code other}. */
    double over(Taken other) {
        return seconds / other.seconds;
    }
}
