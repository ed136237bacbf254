package io.filereplication.s3;

import io.filereplication.ChangeRefusedException;
import io.filereplication.StorageException;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/**
 * The threads for everything that blocks. No task waits for a client or for Raft, and a connection has at most one
 * task, so the limit of connections also bounds the queues. Thread-safe.
 */
final class Workers implements AutoCloseable {
    private static final int IDLE_SECONDS = 30;
    private static final int CLOSE_SECONDS = 5;

    /** Reads the manifest and the files. Separate, so that a read never waits for an fsync. */
    final ThreadPoolExecutor reading;
    /** Writes and commits. Large, because concurrent commits share fsyncs and log entries. */
    final ThreadPoolExecutor writing;
    /** Copies and concatenates objects, which can take minutes. */
    final ThreadPoolExecutor copying;
    /** Computes an MD5 while the caller computes the SHA-256. The caller runs the task if all threads are busy. */
    final ThreadPoolExecutor hashing;

    Workers(String name) {
        reading = pool(name + "-read", 16, new LinkedBlockingQueue<>());
        writing = pool(name + "-write", 48, new LinkedBlockingQueue<>());
        copying = pool(name + "-copy", 8, new LinkedBlockingQueue<>());
        hashing = pool(name + "-hash", Runtime.getRuntime().availableProcessors(), new SynchronousQueue<>());
        hashing.setRejectedExecutionHandler((task, pool) -> task.run());
    }

    private static ThreadPoolExecutor pool(String name, int threads, BlockingQueue<Runnable> queue) {
        ThreadPoolExecutor pool = new ThreadPoolExecutor(
                threads,
                threads,
                IDLE_SECONDS,
                TimeUnit.SECONDS,
                queue,
                Thread.ofPlatform().daemon().name(name + "-", 1).factory());
        pool.allowCoreThreadTimeOut(true);
        return pool;
    }

    /** Work that blocks for a while, and may then continue without a thread. */
    @FunctionalInterface
    interface Step<T> {
        CompletableFuture<T> run() throws S3Exception, IOException, StorageException, InterruptedException;
    }

    /** Runs {@code step} on a thread of {@code pool}. Every failure is reported by the future. */
    static <T> CompletableFuture<T> on(Executor pool, Step<T> step) {
        try {
            return CompletableFuture.completedFuture(step).thenComposeAsync(Workers::now, pool);
        } catch (RejectedExecutionException e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    /** Runs {@code step} on this thread. Every failure is reported by the future. */
    static <T> CompletableFuture<T> now(Step<T> step) {
        try {
            return step.run();
        } catch (S3Exception | IOException | StorageException | RuntimeException e) {
            return CompletableFuture.failedFuture(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return CompletableFuture.failedFuture(e);
        }
    }

    static Throwable cause(Throwable failure) {
        Throwable cause = failure;
        while (cause instanceof CompletionException && cause.getCause() != null) {
            cause = cause.getCause();
        }
        return cause;
    }

    static boolean isConflict(Throwable failure) {
        return cause(failure) instanceof ChangeRefusedException refused
                && refused.reason() == ChangeRefusedException.Reason.CONFLICT;
    }

    /**
     * Waits a few seconds for running tasks. Does not interrupt them, because an interrupt closes the file that a
     * thread uses.
     */
    @Override
    public void close() {
        List<ThreadPoolExecutor> pools = List.of(reading, writing, copying, hashing);
        pools.forEach(ThreadPoolExecutor::shutdown);
        try {
            for (ThreadPoolExecutor pool : pools) {
                pool.awaitTermination(CLOSE_SECONDS, TimeUnit.SECONDS);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
