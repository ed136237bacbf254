package io.filereplication.simulation;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.Lock;
import org.jspecify.annotations.Nullable;

/**
 * A lock of one process in the simulation, which may be held across steps. Whoever waits may get it next, in any order.
 */
final class VirtualLock implements Lock {
    private final Kernel kernel;
    private final Signal free = new Signal();
    private @Nullable Task holder;
    private int holds;
    private long since;
    private Runnable whenFree = () -> {};

    VirtualLock(Kernel kernel) {
        this.kernel = kernel;
    }

    /** {@code observer} is called whenever nobody holds it any more. */
    void whenFree(Runnable observer) {
        whenFree = observer;
    }

    /** Whether the task that runs now holds it. */
    boolean isMine() {
        return holder == kernel.current();
    }

    boolean isHeld() {
        return holder != null;
    }

    /** The step at which the holder got it. */
    long since() {
        return since;
    }

    @Override
    public void lock() {
        if (!isMine()) {
            kernel.step("lock", 0);
            while (holder != null) {
                kernel.await(free, -1);
            }
        }
        take();
    }

    @Override
    public void lockInterruptibly() throws InterruptedException {
        kernel.throwIfInterrupted();
        if (!isMine()) {
            kernel.step("lock", 0);
            while (holder != null) {
                kernel.awaitInterruptibly(free, -1);
            }
        }
        take();
    }

    @Override
    public boolean tryLock() {
        boolean mayTake = holder == null || isMine();
        if (mayTake) {
            take();
        }
        return mayTake;
    }

    private void take() {
        if (holds++ == 0) {
            holder = kernel.current();
            since = kernel.steps();
        }
    }

    @Override
    public void unlock() {
        if (!isMine()) {
            throw new IllegalMonitorStateException(kernel.current() + " does not hold the lock, but " + holder);
        }
        if (--holds == 0) {
            holder = null;
            whenFree.run();
            kernel.signal(free);
        }
    }

    @Override
    public boolean tryLock(long time, TimeUnit unit) {
        throw new UnsupportedOperationException("Nobody waits for a lock for some time only");
    }

    @Override
    public Condition newCondition() {
        throw new UnsupportedOperationException("Nobody waits for a condition");
    }
}
