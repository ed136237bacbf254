package io.filereplication.serve;

import io.filereplication.wire.Protocol;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;

/**
 * A pool of direct buffers, each for one chunk with its headers. The pool keeps as many buffers as were ever used at
 * once. Thread-safe.
 *
 * <p>No buffer is left to the garbage collector, which may not run before the direct memory is exhausted. The buffers
 * of a closed pool, and those of failed sends, become spares for any pool of the process.
 */
final class TransferBuffers {
    /** Space for the frame of one chunk and many short messages. */
    static final int BYTES = Protocol.CHUNK_BYTES + 4_096;

    private static final Queue<ByteBuffer> SPARE = new ConcurrentLinkedQueue<>();

    private final ArrayDeque<ByteBuffer> free = new ArrayDeque<>();
    private int taken;
    private boolean isClosed;

    /** Returns a buffer for one transfer. The caller must give it back. */
    ByteBuffer take() {
        ByteBuffer buffer;
        synchronized (this) {
            buffer = free.isEmpty() ? SPARE.poll() : free.poll();
        }
        if (buffer == null) {
            buffer = ByteBuffer.allocateDirect(BYTES);
        }
        synchronized (this) {
            taken++;
        }
        return buffer.clear();
    }

    synchronized void giveBack(ByteBuffer buffer) {
        taken--;
        if (isClosed) {
            SPARE.add(buffer);
        } else {
            free.push(buffer);
        }
    }

    /** Gives back the buffer of a failed response. No transfer gets the buffer while {@code out} may still read it. */
    void giveBackLater(ByteBuffer buffer, WatchedChannel out) {
        synchronized (this) {
            taken--;
        }
        out.afterSends(() -> SPARE.add(buffer));
    }

    synchronized void close() {
        isClosed = true;
        SPARE.addAll(free);
        free.clear();
    }

    synchronized int taken() {
        return taken;
    }

    synchronized int idle() {
        return free.size();
    }
}
