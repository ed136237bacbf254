package io.filereplication.benchmark;

import java.lang.management.ManagementFactory;
import java.util.concurrent.TimeUnit;

/**
 * Measures the growth of the live heap. Forces a collection several times a second, so no duration may be measured
 * meanwhile.
 */
final class LiveHeap implements AutoCloseable {
    private static final long INTERVAL_MILLIS = 200;

    private final Thread sampler = new Thread(this::sample, "live-heap");
    private volatile long before = -1;
    private volatile long peak;

    private void sample() {
        try {
            while (true) {
                peak = Math.max(peak, used());
                TimeUnit.MILLISECONDS.sleep(INTERVAL_MILLIS);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** The heap in use now. */
    static long used() {
        System.gc();
        return ManagementFactory.getMemoryMXBean().getHeapMemoryUsage().getUsed();
    }

    /** Begins to measure. */
    String measure() {
        before = used();
        sampler.setDaemon(true);
        sampler.start();
        return "ok";
    }

    /** Bytes between the heap at the beginning and its peak. */
    long grown() {
        return peak - before;
    }

    @Override
    public void close() {
        sampler.interrupt();
    }
}
