package io.filereplication.pull;

import io.filereplication.log.NodeLog;
import io.filereplication.time.Scheduler;
import io.filereplication.time.SerialExecutor;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The event loop of one puller: a serial executor that owns the control state, and hands I/O to worker threads.
 *
 * <p>An event only changes state. After each event, the owner runs one routine that starts all work that is now
 * possible, so the parts of the puller need not notify each other. An event never blocks: it may run on the thread that
 * posts it, which may be the apply thread.
 */
final class Owner {
    private static final Logger LOG = LoggerFactory.getLogger(Owner.class);
    private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(30);
    private static final Duration WAKE_DELAY = Duration.ofMillis(1);

    private final Scheduler scheduler;
    private final NodeLog log;
    private final Runnable afterEachEvent;
    private final SerialExecutor executor;
    private final ActiveThreads workers;
    private final Set<Timer> timers = new LinkedHashSet<>();
    private boolean isWakeScheduled;
    private volatile boolean isClosed;

    Owner(Scheduler scheduler, NodeLog log, Runnable afterEachEvent) {
        this.scheduler = scheduler;
        this.log = log;
        this.afterEachEvent = afterEachEvent;
        this.executor = new SerialExecutor(scheduler);
        this.workers = new ActiveThreads(log + ": puller", scheduler);
    }

    // The following methods may be called on any thread.

    /** Runs the event after those that were posted before. Ignored after {@link #close}. */
    void post(Runnable event) {
        if (!isClosed) {
            executor.executeHereIfIdle(() -> {
                try {
                    if (!isClosed) {
                        event.run();
                    }
                } catch (RuntimeException e) {
                    log.error(LOG, "the puller failed unexpectedly; the next scan repairs this", e);
                }
                proceed();
            });
        }
    }

    /** Like {@link #post}, but waits for the result. The wait is short, because no event blocks. */
    <T extends @Nullable Object> T call(Supplier<T> event) {
        return executor.call(() -> {
            try {
                return event.get();
            } finally {
                proceed();
            }
        });
    }

    /** Reads the state between two events. */
    <T> T read(Supplier<T> query) {
        return executor.read(query);
    }

    private void proceed() {
        if (!isClosed) {
            afterEachEvent.run();
        }
    }

    /** Runs I/O on a worker. */
    void work(ActiveThreads.Body job) {
        scheduler.executeSoon(() -> workers.run(job));
    }

    /** Runs I/O on this thread, which {@link #close} interrupts like a worker. */
    void workHere(ActiveThreads.Body job) {
        workers.run(job);
    }

    boolean isClosed() {
        return isClosed;
    }

    /** Runs {@code last} as the last event, cancels the timers, interrupts the workers and waits for them. */
    void close(Runnable last) {
        var _ = call(() -> {
            last.run();
            List.copyOf(timers).forEach(Timer::cancel);
            isClosed = true;
            return true;
        });
        workers.close(CLOSE_TIMEOUT);
    }

    // The following methods may be called only from an event.

    /** Posts the event after {@code delay}. An event that is cancelled never runs, even if it is already due. */
    Scheduler.Cancellable after(Duration delay, Runnable event) {
        return isClosed ? () -> {} : new Timer(delay, event);
    }

    /** Makes sure that another event follows soon, for work that waits for something brief that posts no event. */
    void wakeSoon() {
        if (!isWakeScheduled) {
            isWakeScheduled = true;
            after(WAKE_DELAY, () -> isWakeScheduled = false);
        }
    }

    private final class Timer implements Scheduler.Cancellable {
        private final Scheduler.Cancellable scheduled;

        Timer(Duration delay, Runnable event) {
            timers.add(this);
            scheduled = scheduler.schedule(
                    delay,
                    () -> post(() -> {
                        if (timers.remove(this)) {
                            event.run();
                        }
                    }));
        }

        @Override
        public void cancel() {
            timers.remove(this);
            scheduled.cancel();
        }
    }

    Slot newSlot() {
        return new Slot();
    }

    /** Runs at most one job at a time on a worker, for example the steps of a scan. */
    final class Slot {
        private boolean isBusy;
        private long jobs;

        /**
         * Starts the job, or does nothing if the previous job is still running. The end of a job is an event, after
         * which the caller can try again.
         */
        void start(ActiveThreads.Body job) {
            if (!isBusy) {
                isBusy = true;
                jobs++;
                work(() -> {
                    try {
                        job.run();
                    } finally {
                        post(() -> isBusy = false);
                    }
                });
            }
        }

        boolean isBusy() {
            return isBusy;
        }

        /** The number of the running job, from 1, or 0 if none runs. */
        long job() {
            return isBusy ? jobs : 0;
        }
    }
}
