package io.filereplication.disk;

import io.filereplication.log.Closer;
import java.io.Closeable;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.lang.ref.Cleaner;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.channels.AsynchronousFileChannel;
import java.nio.file.LinkOption;
import java.nio.file.OpenOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Set;
import java.util.concurrent.AbstractExecutorService;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.TimeUnit;

/**
 * A file that many threads may read. An interrupt fails only the reads of the interrupted thread.
 *
 * <p>An interrupt would close a {@link java.nio.channels.FileChannel} for all threads, and the file may have no name by
 * which to open it again. An asynchronous channel ignores interrupts. Here it reads on the calling thread, so a read
 * needs no thread switch. Unlike a {@code FileChannel}, it would stay open if a program dropped it, so a cleaner closes
 * it.
 */
final class SharedReads implements Closeable {
    private static final Set<OpenOption> READING = Set.of(StandardOpenOption.READ, LinkOption.NOFOLLOW_LINKS);
    private static final ExecutorService ON_CALLER = new OnCaller();
    private static final Cleaner CLEANER = Cleaner.create();

    private final AsynchronousFileChannel channel;
    private final Cleaner.Cleanable closing;

    SharedReads(Path file) throws IOException {
        AsynchronousFileChannel opened = AsynchronousFileChannel.open(file, READING, ON_CALLER);
        channel = opened;
        closing = CLEANER.register(this, () -> Closer.closeQuietly(opened)); // must not refer to this object
    }

    /** Returns -1 at the end. Throws {@link InterruptedIOException} on an interrupted thread, whose flag stays set. */
    int read(ByteBuffer target, long position) throws IOException {
        if (Thread.currentThread().isInterrupted()) {
            throw new InterruptedIOException();
        }
        try {
            return channel.read(target, position).get();
        } catch (ExecutionException e) {
            throw e.getCause() instanceof IOException failure ? failure : new IOException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException();
        } finally {
            Reference.reachabilityFence(this);
        }
    }

    @Override
    public void close() {
        closing.clean();
    }

    /** Runs each task at once. It has no threads, so it is never shut down. */
    private static final class OnCaller extends AbstractExecutorService {
        @Override
        public void execute(Runnable task) {
            task.run();
        }

        @Override
        public void shutdown() {}

        @Override
        public List<Runnable> shutdownNow() {
            return List.of();
        }

        @Override
        public boolean isShutdown() {
            return false;
        }

        @Override
        public boolean isTerminated() {
            return false;
        }

        @Override
        public boolean awaitTermination(long timeout, TimeUnit unit) {
            return false;
        }
    }
}
