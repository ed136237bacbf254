package io.filereplication.time;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;
import java.util.function.IntUnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * The {@link Scheduler} of unit tests: a simulated clock, and tasks that run one at a time on the thread that advances
 * the clock. {@link #sleep} runs the tasks that become due meanwhile, nested on the same stack.
 *
 * <p>Other threads may submit tasks and read the clock.
 */
public class ManualScheduler implements FakeScheduler {
    private static final int ENDLESS = 1_000_000;

    private final List<Runnable> ready = new ArrayList<>();
    private final TreeSet<Timer> timers = new TreeSet<>(
            Comparator.comparingLong((Timer timer) -> timer.at).thenComparingLong(timer -> timer.sequence));
    private IntUnaryOperator chooser = waiting -> 0;
    private volatile Executor workers = this::enqueue;
    private volatile Consumer<Duration> sleeper = this::advance;
    private long now;
    private long sequence;
    private Duration lastDelay = Duration.ZERO;
    private boolean closed;
    private boolean full;
    private volatile boolean mayRunOnCaller = true;
    /** Number of tasks that are accepted before one is refused. Negative if none is refused. */
    private int acceptedBeforeRefusal = -1;

    /** Sets the function that chooses the next of {@code n} waiting tasks. The default is the first task. */
    public synchronized void chooseWith(IntUnaryOperator next) {
        chooser = next;
    }

    /** Passes new tasks to {@code executor} instead of keeping them. With {@code Runnable::run}, they run at once. */
    public void executeWith(Executor executor) {
        workers = executor;
    }

    /** Runs {@code action} in place of each sleep. The default is {@link #advance}. */
    public void whileAsleep(Consumer<Duration> action) {
        sleeper = action;
    }

    /** Accepts {@code accepted} more tasks and refuses the next one, like a scheduler whose queue is full. */
    public synchronized void refuseAfter(int accepted) {
        acceptedBeforeRefusal = accepted;
    }

    /** A full scheduler refuses all tasks. */
    public synchronized void setFull(boolean isFull) {
        full = isFull;
    }

    /** From now on, a {@link SerialExecutor} queues every task, as if it were always busy. */
    public void neverRunOnCaller() {
        mayRunOnCaller = false;
    }

    @Override
    public boolean mayRunOnCaller() {
        return mayRunOnCaller;
    }

    @Override
    public synchronized long nanoTime() {
        return now;
    }

    @Override
    public void execute(Runnable task) {
        Objects.requireNonNull(task, "task");
        if (refuses()) {
            throw new RejectedExecutionException("expected by the test");
        }
        workers.execute(task);
    }

    private synchronized boolean refuses() {
        return full || (acceptedBeforeRefusal >= 0 && acceptedBeforeRefusal-- == 0);
    }

    private synchronized void enqueue(Runnable task) {
        if (!closed) {
            ready.add(task);
        }
    }

    @Override
    public synchronized Cancellable schedule(Duration delay, Runnable task) {
        Objects.requireNonNull(task, "task");
        if (closed) {
            return () -> {};
        }
        lastDelay = delay;
        Timer timer = new Timer(now + Math.max(0, delay.toNanos()), sequence++, task);
        timers.add(timer);
        return () -> remove(timer);
    }

    private synchronized boolean remove(Timer timer) {
        return timers.remove(timer);
    }

    @Override
    public void sleep(Duration duration) throws InterruptedException {
        if (isClosed() || Thread.interrupted()) {
            throw new InterruptedException("The scheduler is closed");
        }
        sleeper.accept(duration);
        if (isClosed()) {
            throw new InterruptedException("The scheduler was closed");
        }
    }

    /** Sleeps in steps of a millisecond, because only a nested task can complete the event. */
    @Override
    public boolean await(CompletableFuture<?> event, Duration timeout) throws InterruptedException {
        Deadline deadline = new Deadline(this, timeout);
        while (!event.isDone() && !deadline.isOver()) {
            sleep(Duration.ofMillis(1));
        }
        return event.isDone();
    }

    /** Returns a lock that fails if its thread already holds it, because no task can wait on a single thread. */
    @Override
    public Lock newLock() {
        return new OneThreadLock();
    }

    @Override
    public synchronized void close() {
        closed = true;
        ready.clear();
        timers.clear();
    }

    /** Runs one waiting task. Returns false if there is none. */
    public boolean runOne() {
        Runnable task = takeReady();
        if (task != null) {
            task.run();
        }
        return task != null;
    }

    private synchronized @Nullable Runnable takeReady() {
        return ready.isEmpty() ? null : ready.remove(chooser.applyAsInt(ready.size()));
    }

    /** Runs all tasks and timers that are due now. */
    public void runAll() {
        advance(Duration.ZERO);
    }

    /** Runs tasks until none is waiting, but no timer. */
    public void runReady() {
        for (int steps = 0; runOne(); steps++) {
            requireEnd(steps);
        }
    }

    /** Advances the clock by {@code duration} and runs everything that becomes due. */
    public void advance(Duration duration) {
        runUntil(nanoTime() + duration.toNanos());
    }

    /** Advances the clock to the next timer and runs everything that is due. Returns false if there is no timer. */
    public boolean advanceToNextTimer() {
        List<Timer> all = allTimers();
        if (!all.isEmpty()) {
            runUntil(all.get(0).at);
        }
        return !all.isEmpty();
    }

    /** Advances the clock by {@code duration} and runs nothing. */
    public synchronized void skip(Duration duration) {
        now += duration.toNanos();
    }

    /** Runs the present timers, due or not. The clock stands still. */
    public void fireTimers() {
        for (Timer timer : allTimers()) {
            if (remove(timer)) {
                timer.task.run();
            }
        }
    }

    public synchronized void dropTimers() {
        timers.clear();
    }

    private synchronized List<Timer> allTimers() {
        return List.copyOf(timers);
    }

    private void runUntil(long target) {
        runReady();
        int steps = 0;
        for (Timer due = takeDue(target); due != null; due = takeDue(target)) {
            due.task.run();
            runReady();
            requireEnd(steps++);
        }
    }

    /**
     * Advances the clock to the first timer and removes it. If there is none up to {@code target}, advances to there.
     */
    private synchronized @Nullable Timer takeDue(long target) {
        Timer due = timers.isEmpty() || timers.first().at > target ? null : timers.pollFirst();
        now = Math.max(now, due == null ? target : due.at);
        return due;
    }

    private static void requireEnd(int steps) {
        if (steps == ENDLESS) {
            throw new AssertionError("Still busy after " + ENDLESS + " tasks: something schedules itself for ever");
        }
    }

    /** Returns the number of waiting tasks. */
    public synchronized int waiting() {
        return ready.size();
    }

    /** Returns the number of timers. */
    public synchronized int timers() {
        return timers.size();
    }

    /** Returns the number of tasks and timers that have not run yet. */
    public synchronized int pending() {
        return ready.size() + timers.size();
    }

    /** Returns the delay of the timer that was set last. */
    public synchronized Duration lastDelay() {
        return lastDelay;
    }

    public synchronized boolean isClosed() {
        return closed;
    }

    private static final class OneThreadLock extends ReentrantLock {
        private static final long serialVersionUID = 1L;

        @Override
        public void lock() {
            requireFree();
            super.lock();
        }

        @Override
        public void lockInterruptibly() throws InterruptedException {
            requireFree();
            super.lockInterruptibly();
        }

        private void requireFree() {
            if (isHeldByCurrentThread()) {
                throw new AssertionError("The lock is held already");
            }
        }
    }

    private record Timer(long at, long sequence, Runnable task) {}
}
