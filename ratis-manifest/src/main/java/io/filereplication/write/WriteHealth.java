package io.filereplication.write;

import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.StorageException;
import io.filereplication.status.LocalStatus;
import io.filereplication.time.Ticker;
import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Reports that this node's writes fail, from what its writers experience. A linearizable read that fails falls back to a log entry, so it
 * counts too. Mistakes of a caller, such as conflicts, do not count. Not for programs. Thread-safe. Never blocks.
 *
 * <p>There is no periodic test write, which would grow the log of every idle group.
 */
public final class WriteHealth {
    /** Shorter outages are elections and restarts. */
    private static final Duration MIN_OUTAGE = Duration.ofSeconds(10);
    /** Without another attempt, failed puts are reported for this long, because nothing shows a repair. */
    private static final Duration MEMORY = Duration.ofSeconds(30);

    private static final String WRITES_FAIL = "Writes fail: ";

    private final Writer writer;
    private final Ticker time;

    // Guarded by this object.
    /** The last failure since the last successful put, or null. */
    private @Nullable Problem cause;

    private long firstNanos;
    private long lastNanos;

    public WriteHealth(Writer writer, Ticker time) {
        this.writer = writer;
        this.time = time;
    }

    /** Records that a put has failed, or makes no progress. */
    public void putFailed(String why) {
        putFailed(Code.WRITES_FAIL.problem(WRITES_FAIL + why));
    }

    private synchronized void putFailed(Problem why) {
        long now = time.nanoTime();
        if (cause == null || now - lastNanos >= MEMORY.toNanos()) {
            firstNanos = now;
        }
        lastNanos = now;
        cause = why;
    }

    /** Records a failure of this node's disk, and returns it. */
    StorageException diskFailed(StorageException failure) {
        if (failure.kind() == StorageException.Kind.NO_ROOM) {
            putFailed(LocalStatus.diskFull(WRITES_FAIL + "the files"));
        } else if (failure.kind() == StorageException.Kind.FAILED) {
            putFailed("this disk fails: " + failure.getMessage());
        }
        return failure;
    }

    synchronized void putSucceeded() {
        cause = null;
    }

    /** The cause, while writes fail. */
    public Optional<Problem> problem() {
        Duration waited = writer.stalledFor();
        if (waited.compareTo(MIN_OUTAGE) >= 0) {
            return Optional.of(Code.WRITES_FAIL.problem(WRITES_FAIL + "the log has taken no entry of this node for "
                    + waited.toSeconds() + " s. Check that there is a leader, and that this node can connect to it"));
        }
        synchronized (this) {
            boolean isFailing = cause != null
                    && lastNanos - firstNanos >= MIN_OUTAGE.toNanos()
                    && time.nanoTime() - lastNanos < MEMORY.toNanos();
            return isFailing ? Optional.ofNullable(cause) : Optional.empty();
        }
    }
}
