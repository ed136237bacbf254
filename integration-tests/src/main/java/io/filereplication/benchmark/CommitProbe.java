package io.filereplication.benchmark;

import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import java.util.Arrays;
import java.util.Locale;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;

/**
 * Measures the latency of commits. Submits log entries that change nothing at fixed times, even if earlier ones are not
 * committed yet. Each latency counts from the planned time. Uses one thread until {@link #end}.
 */
final class CommitProbe {
    private static final int MAX_COMMITS = 1_000_000;
    private static final long REPLY_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(30);

    private final FileReplication files;
    private final long spacingNanos;
    private final long[] latencies = new long[MAX_COMMITS];
    private final AtomicInteger completed = new AtomicInteger();
    private final Thread thread = new Thread(this::submit, "commit-probe");
    private volatile boolean ended;
    private int submitted;

    /** Latencies in milliseconds. */
    record Latencies(double p50, double p99, double max, int count) {
        static Latencies parse(String text) {
            String[] numbers = text.split(" ", -1);
            return new Latencies(
                    Double.parseDouble(numbers[0]),
                    Double.parseDouble(numbers[1]),
                    Double.parseDouble(numbers[2]),
                    Integer.parseInt(numbers[3]));
        }

        @Override
        public String toString() {
            return String.format(Locale.ROOT, "%.4f %.4f %.4f %d", p50, p99, max, count);
        }
    }

    CommitProbe(FileReplication files, int perSecond) {
        this.files = files;
        this.spacingNanos = TimeUnit.SECONDS.toNanos(1) / perSecond;
        thread.start();
    }

    private void submit() {
        long begin = System.nanoTime();
        while (!ended && submitted < MAX_COMMITS) {
            int number = submitted++;
            long due = begin + number * spacingNanos;
            for (long left = due - System.nanoTime(); left > 0; left = due - System.nanoTime()) {
                LockSupport.parkNanos(left);
            }
            var _ = commit().whenComplete((result, failure) -> {
                // A failed commit counts as an infinite latency, so that the result shows it.
                latencies[number] = failure == null ? System.nanoTime() - due : Long.MAX_VALUE;
                completed.incrementAndGet();
            });
        }
    }

    /** Writes a log entry that changes nothing. */
    private CompletableFuture<?> commit() {
        try (FileChange change = files.change()) {
            return change.delete(FilePath.of("never-registered")).commitAsync();
        }
    }

    /** Stops submitting and waits for all replies. */
    Latencies end() throws InterruptedException {
        ended = true;
        thread.join();
        long until = System.nanoTime() + REPLY_TIMEOUT_NANOS;
        while (completed.get() < submitted && System.nanoTime() < until) {
            TimeUnit.MILLISECONDS.sleep(5);
        }
        if (completed.get() < submitted) {
            throw new IllegalStateException((submitted - completed.get()) + " commits got no answer");
        }
        long[] measured = Arrays.copyOf(latencies, submitted);
        return new Latencies(
                Result.quantile(measured, 0.5) / 1e6,
                Result.quantile(measured, 0.99) / 1e6,
                Result.quantile(measured, 1) / 1e6,
                submitted);
    }
}
