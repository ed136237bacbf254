package io.filereplication.serve;

import io.filereplication.wire.Protocol;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;

/**
 * A pool of direct buffers, each for one chunk with its headers. The pool keeps as many buffers as were ever used at once.
 * Thread-safe.
 *
 * <p>A buffer returns to the pool when no thread reads it any more. After a failed or aborted send, the channel may still read
 * the buffer. Such a buffer is dropped and freed later, and the next transfer gets a new one.
 */
final class TransferBuffers {
    /** Space for the frame of one chunk and many short messages. */
    static final int BYTES = Protocol.CHUNK_BYTES + 4_096;

    private final ArrayDeque<ByteBuffer> free = new ArrayDeque<>();
    private int taken;

    /** Returns a buffer for one transfer. The caller must give it back or drop it with {@link #discard}. */
    ByteBuffer take() {
        ByteBuffer buffer;
        synchronized (this) {
            buffer = free.poll();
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
        free.push(buffer);
    }

    /** Drops a taken buffer that a channel may still read. */
    synchronized void discard() {
        taken--;
    }

    synchronized int taken() {
        return taken;
    }

    synchronized int idle() {
        return free.size();
    }
}
