package io.filereplication.benchmark;

import java.lang.management.BufferPoolMXBean;
import java.lang.management.ManagementFactory;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.ratis.thirdparty.io.netty.buffer.PooledByteBufAllocator;
import org.apache.ratis.thirdparty.io.netty.util.internal.PlatformDependent;

/**
 * Records the peak memory of this process: direct memory of the JDK and of Netty, and used heap. The peaks include
 * memory that is held but not in use, because Netty keeps allocated chunks, and the heap contains garbage.
 */
final class MemoryPeaks implements AutoCloseable {
    private static final long INTERVAL_MILLIS = 50;

    private static final BufferPoolMXBean DIRECT_POOL =
            ManagementFactory.getPlatformMXBeans(BufferPoolMXBean.class).stream()
                    .filter(pool -> pool.getName().equals("direct"))
                    .findFirst()
                    .orElseThrow();

    private final AtomicLong direct = new AtomicLong();
    private final AtomicLong heap = new AtomicLong();
    private final Thread sampler = new Thread(this::sample, "memory-peaks");
    private volatile boolean closed;

    /** Peaks in bytes. */
    record Peaks(long direct, long heap) {
        static Peaks parse(String text) {
            String[] numbers = text.split(" ", -1);
            return new Peaks(Long.parseLong(numbers[0]), Long.parseLong(numbers[1]));
        }

        @Override
        public String toString() {
            return direct + " " + heap;
        }
    }

    MemoryPeaks() {
        sampler.setDaemon(true);
        sampler.start();
    }

    private void sample() {
        while (!closed) {
            direct.accumulateAndGet(heldDirect(), Math::max);
            heap.accumulateAndGet(heldHeap(), Math::max);
            try {
                TimeUnit.MILLISECONDS.sleep(INTERVAL_MILLIS);
            } catch (InterruptedException e) {
                return;
            }
        }
    }

    private static long heldHeap() {
        return Runtime.getRuntime().totalMemory() - Runtime.getRuntime().freeMemory();
    }

    /** The direct memory that this process holds now. */
    static long heldDirect() {
        long jdk = DIRECT_POOL.getMemoryUsed();
        // Otherwise Netty allocates through the JDK, whose count then includes Netty's memory.
        long netty = PlatformDependent.useDirectBufferNoCleaner()
                ? Math.max(
                        PlatformDependent.usedDirectMemory(),
                        PooledByteBufAllocator.DEFAULT.metric().usedDirectMemory())
                : 0;
        return jdk + netty;
    }

    /** Returns the peaks since the last call. */
    Peaks take() {
        return new Peaks(direct.getAndSet(heldDirect()), heap.getAndSet(heldHeap()));
    }

    @Override
    public void close() {
        closed = true;
        sampler.interrupt();
    }
}
