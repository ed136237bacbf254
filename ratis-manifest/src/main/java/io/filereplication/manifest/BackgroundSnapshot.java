package io.filereplication.manifest;

import io.filereplication.log.NodeLog;
import io.filereplication.time.Backoff;
import io.filereplication.time.Ticker;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.channels.ClosedByInterruptException;
import java.time.Duration;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongConsumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes snapshots on its own thread, one at a time, so that log entries are applied meanwhile. Backs off exponentially
 * after failures.
 *
 * <p>The apply thread calls all methods, except {@link #abandon} and {@link #close}.
 */
final class BackgroundSnapshot implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(BackgroundSnapshot.class);
    private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(10);
    /** The thread ends after this time without work, so an idle group has none. */
    private static final long IDLE_SECONDS = 1;

    /**
     * Pause after the first failure. Each further one doubles it. Without a pause, each log entry would start a
     * snapshot that fills the disk of the Raft log.
     */
    static final Duration FIRST_PAUSE = Duration.ofSeconds(10);

    private static final Backoff BACKOFF = new Backoff(FIRST_PAUSE, FIRST_PAUSE.multipliedBy(64));

    /** A smaller log is replayed within seconds, so it is not worth a snapshot. */
    static final long MIN_LOG_BYTES = 64 << 20;

    /** A log with this many entries is also worth a snapshot, because each entry needs heap until it is purged. */
    static final int MIN_LOG_ENTRIES = 32_768;

    private final SnapshotFiles files;
    private final Supplier<NodeLog> log;
    private final LongConsumer written;
    private final ExecutorService writer;
    private final Ticker time;
    private final AtomicLong failures = new AtomicLong();
    private volatile long newest = -1;
    private volatile long older = -1;
    /** The size of all entries that this process has applied; see {@link #isOutgrownWith}. */
    private long loggedBytes;
    /** The next snapshot is due when {@link #loggedBytes} exceeds this value. */
    private volatile long dueBytes = MIN_LOG_BYTES;
    /** Number of failures since the last success, and when the last one was. */
    private volatile int failed;

    private volatile long failedAt;
    private volatile boolean hasEnded;
    private volatile @Nullable Future<?> running;
    private volatile @Nullable Writing current;

    /** {@code written} is called for each durable snapshot, on the writer's thread. */
    BackgroundSnapshot(
            String name, Supplier<NodeLog> log, LongConsumer written, SnapshotFiles.DiskSync disk, Ticker time) {
        this.time = time;
        this.log = log;
        this.files = new SnapshotFiles(this::later, log, disk);
        this.written = written;
        this.writer = new ThreadPoolExecutor(
                0,
                1,
                IDLE_SECONDS,
                TimeUnit.SECONDS,
                new LinkedBlockingQueue<>(),
                Thread.ofPlatform().daemon().name(name).factory());
    }

    /** The snapshot files. Old ones are also deleted on the writer's thread. */
    SnapshotFiles files() {
        return files;
    }

    /** Runs {@code task} on the writer's thread. */
    void later(Runnable task) {
        try {
            writer.execute(task);
        } catch (RejectedExecutionException e) {
            LOG.debug("The writer is closing, so the next process does this task", e);
        }
    }

    /**
     * Begins a snapshot if the manifest has applied at least {@code interval} entries since the newest one, and no
     * failure was recent. Never waits.
     */
    void beginIfDue(Manifest manifest, long term, long interval) {
        if (manifest.appliedIndex() - newest >= interval && !isPausing()) {
            begin(manifest, term);
        }
    }

    /**
     * Counts an applied entry. Returns true if the log since the newest snapshot is larger than both that snapshot and
     * {@link #MIN_LOG_BYTES}. A small entry counts as so large that {@link #MIN_LOG_ENTRIES} of them reach that size.
     */
    boolean isOutgrownWith(int entryBytes) {
        loggedBytes += Math.max(entryBytes, MIN_LOG_BYTES / MIN_LOG_ENTRIES);
        return loggedBytes > dueBytes;
    }

    private boolean isPausing() {
        return failed > 0
                && time.nanoTime() - failedAt < BACKOFF.pause(failed - 1).toNanos();
    }

    /** Begins a snapshot if none is being written and the manifest is ahead of the newest one. Never waits. */
    void begin(Manifest manifest, long term) {
        Future<?> before = running;
        if (!hasEnded && (before == null || before.isDone()) && manifest.appliedIndex() > newest) {
            Writing last = current;
            if (last != null) {
                // The last snapshot was abandoned, but its thread has not noticed yet. After the close it writes no
                // more blocks.
                last.snapshot.close();
            }
            Writing next = new Writing(manifest.beginSnapshot(), term);
            current = next;
            running = writer.submit(next);
        }
    }

    /** Waits until the current snapshot is written. Returns false after {@code timeout}. */
    boolean awaitWritten(Duration timeout) throws InterruptedException {
        Future<?> now = running;
        try {
            if (now != null) {
                now.get(timeout.toNanos(), TimeUnit.NANOSECONDS);
            }
            return true;
        } catch (TimeoutException e) {
            return false;
        } catch (ExecutionException | CancellationException e) {
            return true;
        }
    }

    /** Call this when a snapshot at {@code index} is in place that this object did not write. */
    synchronized void found(long index) {
        newest = index;
        older = -1;
        dueBytes = loggedBytes + Math.max(MIN_LOG_BYTES, files.newestBytes());
    }

    /** An abandoned snapshot may end after {@link #found}, and is then ignored. */
    private synchronized void wrote(long index, long nextDueBytes) {
        if (index > newest) {
            older = newest;
            newest = index;
            dueBytes = nextDueBytes;
        }
        failed = 0;
    }

    private synchronized void countFailure() {
        failures.incrementAndGet();
        failedAt = time.nanoTime();
        failed++;
    }

    /** A snapshot that is being written. When it is finished, nothing refers to this object or to its manifest. */
    private final class Writing implements Runnable {
        private final ManifestSnapshot snapshot;
        private final long term;
        private final long coveredBytes = loggedBytes;
        private final AtomicBoolean taken = new AtomicBoolean();

        Writing(ManifestSnapshot snapshot, long term) {
            this.snapshot = snapshot;
            this.term = term;
        }

        @Override
        public void run() {
            if (taken.compareAndSet(false, true)) {
                write(snapshot, term, coveredBytes);
                forget();
            }
        }

        void giveUp() {
            if (taken.compareAndSet(false, true)) {
                snapshot.close();
                forget();
            }
        }

        private void forget() {
            if (current == this) {
                current = null;
            }
        }
    }

    private void write(ManifestSnapshot snapshot, long term, long coveredBytes) {
        long began = System.nanoTime();
        try (snapshot) {
            files.write(snapshot, term);
            wrote(snapshot.index(), coveredBytes + Math.max(MIN_LOG_BYTES, files.newestBytes()));
            log.get()
                    .info(
                            LOG,
                            "the snapshot at log index {} was written in {} ms",
                            snapshot.index(),
                            TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - began));
            written.accept(snapshot.index());
        } catch (CancellationException e) {
            hasEnded = true;
            log.get().info(LOG, "writes no more snapshots, so the next start replays the latest log entries");
        } catch (InterruptedIOException | ClosedByInterruptException e) {
            log.get().info(LOG, "the snapshot at log index {} was cancelled", snapshot.index());
        } catch (IOException | RuntimeException e) {
            countFailure();
            log.get()
                    .error(
                            LOG,
                            "the snapshot at log index {} could not be written; the log keeps its entries",
                            snapshot.index(),
                            e);
        }
    }

    /** Index of the newest durable snapshot, or -1. */
    long newestIndex() {
        return newest;
    }

    /** Index of the durable snapshot before the newest one, or -1. */
    long olderIndex() {
        return older;
    }

    /** Returns true after the task of {@link Manifest#beforeSnapshots} has cancelled a snapshot. */
    boolean hasEnded() {
        return hasEnded;
    }

    long failures() {
        return failures.get();
    }

    /** Cancels the current snapshot without waiting for it. */
    void abandon() {
        Future<?> now = running;
        Writing begun = current;
        if (now != null) {
            now.cancel(true);
        }
        if (begun != null) {
            begun.giveUp();
        }
    }

    /** Waits up to 10 s for the current snapshot, and then abandons it. Idempotent. */
    @Override
    public void close() {
        writer.shutdown();
        try {
            if (!writer.awaitTermination(CLOSE_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)) {
                writer.shutdownNow();
            }
        } catch (InterruptedException e) {
            writer.shutdownNow();
            Thread.currentThread().interrupt();
        }
    }
}
