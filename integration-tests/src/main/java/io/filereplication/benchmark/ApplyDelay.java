package io.filereplication.benchmark;

import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.ManifestSnapshot;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/**
 * Measures the delay of apply while a snapshot is written.
 *
 * <p>The load is open-loop: log entries arrive at fixed times, even if earlier ones are not applied yet, and each delay
 * counts from the arrival. So a stall delays every entry that arrives during the stall. Only arrivals during a snapshot
 * are measured.
 */
final class ApplyDelay {
    private static final int PER_SECOND = 5_000;
    private static final long SPACING_NANOS = TimeUnit.SECONDS.toNanos(1) / PER_SECOND;
    /** Arrivals before the first snapshot and between two snapshots. */
    private static final int QUIET_ARRIVALS = PER_SECOND;
    /** The measurement fails if a snapshot takes longer. */
    private static final int MAX_ARRIVALS_OF_SNAPSHOT = 60 * PER_SECOND;
    /** Shorter waits spin, because a sleeping thread would wake up too late. */
    private static final long SPIN_NANOS = TimeUnit.MICROSECONDS.toNanos(60);

    private final Manifest manifest;
    private final ManifestEntries registrations;
    private final Path directory;
    private long next;

    /**
     * Measures with {@code manifest}, which contains the registrations up to {@code count}.
     *
     * @param registrations creates the log entries for the manifest
     * @param directory directory for the snapshots
     */
    ApplyDelay(Manifest manifest, ManifestEntries registrations, long count, Path directory) {
        this.manifest = manifest;
        this.registrations = registrations;
        this.directory = directory;
        this.next = count;
    }

    /** Apply delays during one snapshot, and the time to write the snapshot, in milliseconds. */
    record Delays(double p99, double max, double written) {}

    Delays aroundOneSnapshot() throws IOException {
        ByteString[] entries = new ByteString[QUIET_ARRIVALS + 2 * PER_SECOND];
        long first = next;
        for (int i = 0; i < entries.length; i++) {
            entries[i] = registrations.entry(first + i);
        }
        long[] delays = new long[MAX_ARRIVALS_OF_SNAPSHOT];
        long begin = System.nanoTime() + SPACING_NANOS;
        CompletableFuture<Long> written = null;
        int counted = 0;
        for (int i = 0; written == null || !written.isDone(); i++) {
            if (counted == delays.length) {
                throw new IllegalStateException("A snapshot took longer than " + counted / PER_SECOND + " s");
            }
            // Encodes later entries in the time between two arrivals.
            ByteString entry = i < entries.length ? entries[i] : registrations.entry(first + i);
            long due = begin + i * SPACING_NANOS;
            await(due);
            if (i == QUIET_ARRIVALS) {
                ManifestSnapshot snapshot = manifest.beginSnapshot();
                written = CompletableFuture.supplyAsync(
                        () -> write(snapshot), task -> new Thread(task, "snapshot").start());
            }
            manifest.apply(manifest.appliedIndex() + 1, entry);
            if (i >= QUIET_ARRIVALS) {
                delays[counted++] = System.nanoTime() - due;
            }
            next++;
        }
        long[] measured = Arrays.copyOf(delays, counted);
        return new Delays(
                Result.quantile(measured, 0.99) / 1e6, Result.quantile(measured, 1) / 1e6, written.join() / 1e6);
    }

    private static void await(long due) {
        for (long left = due - System.nanoTime(); left > 0; left = due - System.nanoTime()) {
            if (left > SPIN_NANOS) {
                LockSupport.parkNanos(left - SPIN_NANOS);
            } else {
                Thread.onSpinWait();
            }
        }
    }

    private long write(ManifestSnapshot snapshot) {
        long began = System.nanoTime();
        Path file = directory.resolve("snapshot");
        try (snapshot;
                FileChannel channel = FileChannel.open(
                        file,
                        StandardOpenOption.CREATE,
                        StandardOpenOption.TRUNCATE_EXISTING,
                        StandardOpenOption.WRITE);
                OutputStream out = Channels.newOutputStream(channel)) {
            snapshot.writeTo(out);
            channel.force(true);
        } catch (IOException e) {
            throw new CompletionException(e);
        }
        return System.nanoTime() - began;
    }
}
