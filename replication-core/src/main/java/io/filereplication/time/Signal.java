package io.filereplication.time;

import java.util.Objects;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicReference;

/**
 * Replaces {@code wait} and {@code notifyAll}. On Java 21, a virtual thread that waits inside a monitor keeps its
 * carrier, so a few waiting callers would stop all virtual threads of the application.
 *
 * <p>A waiter takes the {@link #next} latch before it checks its condition, so that it misses no change. It then awaits
 * the latch outside of any monitor. Thread-safe.
 */
public final class Signal {
    private final AtomicReference<CountDownLatch> next = new AtomicReference<>(new CountDownLatch(1));

    /** Returns the latch that the next {@link #raise} opens. */
    public CountDownLatch next() {
        return Objects.requireNonNull(next.get());
    }

    /** Wakes all waiters. Never blocks and runs no callback, so the caller may hold a monitor. */
    public void raise() {
        next.getAndSet(new CountDownLatch(1)).countDown();
    }
}
