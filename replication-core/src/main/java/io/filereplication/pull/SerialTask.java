package io.filereplication.pull;

import io.filereplication.time.Scheduler;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * A task that runs on a worker on request, never concurrently with itself. Requests while it is queued or running are coalesced into at
 * most one more run, so it needs at most one worker and no queue. Thread-safe; a request never blocks.
 */
final class SerialTask {
    private enum State {
        IDLE,
        REQUESTED,
        RUNNING,
        RUNNING_AND_REQUESTED
    }

    private final Scheduler scheduler;
    private final ActiveThreads threads;
    private final ActiveThreads.Body body;
    private State state = State.IDLE;
    private Scheduler.@Nullable Cancellable timer;
    private boolean closed;

    SerialTask(Scheduler scheduler, ActiveThreads threads, ActiveThreads.Body body) {
        this.scheduler = scheduler;
        this.threads = threads;
        this.body = body;
    }

    /** Runs the task once more, after this call. */
    void request() {
        synchronized (this) {
            boolean idle = state == State.IDLE;
            state = idle || state == State.REQUESTED ? State.REQUESTED : State.RUNNING_AND_REQUESTED;
            if (!idle) {
                return;
            }
        }
        scheduler.executeSoon(this::run);
    }

    /** Requests the task after {@code pause}. Does nothing while an earlier pause lasts. */
    synchronized void requestIn(Duration pause) {
        if (timer == null && !closed) {
            timer = scheduler.schedule(pause, () -> {
                synchronized (this) {
                    timer = null;
                }
                request();
            });
        }
    }

    /** Returns true while a pause of {@link #requestIn} lasts. */
    synchronized boolean isPausing() {
        return timer != null;
    }

    /** Cancels the timer of {@link #requestIn}, and starts no other. */
    synchronized void close() {
        closed = true;
        if (timer != null) {
            timer.cancel();
        }
    }

    private void run() {
        synchronized (this) {
            state = State.RUNNING;
        }
        try {
            threads.run(body);
        } finally {
            boolean again;
            synchronized (this) {
                again = state == State.RUNNING_AND_REQUESTED;
                state = again ? State.REQUESTED : State.IDLE;
            }
            if (again) {
                scheduler.executeSoon(this::run);
            }
        }
    }
}
