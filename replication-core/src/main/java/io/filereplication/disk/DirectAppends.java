package io.filereplication.disk;

import io.filereplication.PrefixDigests;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.AsynchronousFileChannel;
import java.nio.file.LinkOption;
import java.nio.file.OpenOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import org.jspecify.annotations.Nullable;

/**
 * Appends full chunks to a file with direct I/O, while the caller hashes the next chunk. Used by one thread at a time.
 *
 * <p>Direct I/O bypasses the page cache. That saves the receiver up to half of its CPU time, and a node that catches up
 * does not push the application's files out of the cache. The price is that the first reader reads the file from the
 * disk. So puts and relays do not use this class, because other members read their files at once. Neither does a node
 * with little direct memory.
 *
 * <p>One write is in flight at a time, and chunks that arrive meanwhile are batched into the next write. A write starts
 * only after the previous one has succeeded, so the file never has a hole.
 */
final class DirectAppends {
    /**
     * By default, the first bytes of a file go through the page cache, so that a new file of a few MiB can be read back
     * from memory.
     */
    static final long CACHED_BYTES = 4L << 20;
    /** Maximum number of files in this JVM that use direct I/O concurrently. Further files use the page cache. */
    static final int MAX_FILES = 4;

    private static final int CHUNK_BYTES = PrefixDigests.CHUNK_BYTES;
    private static final int BUFFER_BYTES = 4 * CHUNK_BYTES;
    /** At least the block size of any file system. */
    private static final int ALIGNMENT_BYTES = 1 << 16;

    private static final @Nullable OpenOption DIRECT = directOption();
    private static final Semaphore PERMITS = new Semaphore(MAX_FILES);
    /** Pooled direct memory, two buffers per element. Pooled because only a garbage collection would free it. */
    private static final Queue<ByteBuffer> SPARE = new ConcurrentLinkedQueue<>();

    private final AsynchronousFileChannel channel;
    private final ByteBuffer memory;
    private ByteBuffer filling;
    private ByteBuffer leaving;
    private Future<Integer> write = CompletableFuture.completedFuture(0);
    private long writtenLength;

    private DirectAppends(AsynchronousFileChannel channel, ByteBuffer memory, long length) {
        this.channel = channel;
        this.memory = memory;
        this.filling = memory.slice(0, BUFFER_BYTES);
        this.leaving = memory.slice(BUFFER_BYTES, BUFFER_BYTES).limit(0);
        this.writtenLength = length;
    }

    /** Uses reflection, because the module {@code jdk.unsupported} may be missing. */
    private static @Nullable OpenOption directOption() {
        try {
            return (OpenOption) Class.forName("com.sun.nio.file.ExtendedOpenOption")
                    .getField("DIRECT")
                    .get(null);
        } catch (ReflectiveOperationException e) {
            return null;
        }
    }

    /** Other file systems gain nothing, or compress and cache in their own way. */
    static boolean isUsefulOn(String fileSystemType) {
        return DIRECT != null && (fileSystemType.equals("ext4") || fileSystemType.equals("xfs"));
    }

    /**
     * Returns true if the write of {@code bytes} at {@code position} is a full chunk, which can bypass the page cache.
     */
    static boolean isFor(long position, long bytes) {
        return position % CHUNK_BYTES == 0 && bytes == CHUNK_BYTES;
    }

    /**
     * Opens a file of {@code length} bytes. Returns null if {@link #MAX_FILES} are open.
     *
     * @throws IOException if there is no direct I/O for this file, or no memory for it
     */
    static @Nullable DirectAppends open(Path file, long length) throws IOException {
        if (!PERMITS.tryAcquire()) {
            return null;
        }
        ByteBuffer memory = SPARE.poll();
        try {
            if (memory == null) {
                memory = ByteBuffer.allocateDirect(2 * BUFFER_BYTES + ALIGNMENT_BYTES)
                        .alignedSlice(ALIGNMENT_BYTES);
            }
            return new DirectAppends(
                    AsynchronousFileChannel.open(file, StandardOpenOption.WRITE, LinkOption.NOFOLLOW_LINKS, DIRECT),
                    memory,
                    length);
        } catch (IOException | RuntimeException | OutOfMemoryError e) {
            release(memory);
            throw new IOException("No direct I/O for " + file, e);
        }
    }

    private static void release(@Nullable ByteBuffer memory) {
        if (memory != null) {
            SPARE.add(memory);
        }
        PERMITS.release();
    }

    /** All bytes before this offset have been written to the file. */
    long writtenLength() {
        return writtenLength;
    }

    /**
     * Copies the parts of one chunk. They are written later.
     *
     * @throws IOException if an earlier chunk could not be written. Only {@link #finish} may follow
     */
    void append(ByteBuffer... chunk) throws IOException {
        for (ByteBuffer part : chunk) {
            filling.put(part);
        }
        if (write.isDone() || !filling.hasRemaining()) {
            beginWrite();
        }
    }

    private void beginWrite() throws IOException {
        awaitWrite();
        ByteBuffer full = filling.flip();
        filling = leaving.clear();
        leaving = full;
        write = send();
    }

    private Future<Integer> send() {
        try {
            return channel.write(leaving, writtenLength);
        } catch (RuntimeException | OutOfMemoryError e) { // for example, the process may start no more threads
            return CompletableFuture.failedFuture(e);
        }
    }

    /** Waits until {@link #leaving} is written. After a failure, each call throws again. */
    private void awaitWrite() throws IOException {
        boolean wasInterrupted = false;
        try {
            while (true) {
                try {
                    writtenLength += write.get();
                    write = CompletableFuture.completedFuture(0);
                    if (!leaving.hasRemaining()) {
                        return;
                    }
                    write = send();
                } catch (InterruptedException e) {
                    wasInterrupted = true; // the disk still reads the buffer, so nobody else may get it
                }
            }
        } catch (ExecutionException e) {
            throw new IOException(e.getCause() == null ? null : e.getCause().getMessage(), e.getCause());
        } finally {
            if (wasInterrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    /**
     * Writes the remaining chunks and closes the file. An interrupt does not abort the call. Must be called exactly
     * once.
     *
     * @throws IOException if any chunk could not be written; see {@link #writtenLength()}
     */
    void finish() throws IOException {
        try (channel) {
            beginWrite();
            awaitWrite();
        } finally {
            release(memory);
        }
    }
}
