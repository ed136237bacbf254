package io.filereplication.serve;

import io.filereplication.Sha256;
import io.filereplication.time.Scheduler;
import io.filereplication.wire.Protocol;
import io.filereplication.wire.RefusalCode;
import io.filereplication.wire.ResponseSealer;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;

/**
 * Batches the messages of one response in a direct buffer. Sends a {@code wait} keep-alive when nothing has been sent
 * for a while. File data is read from the disk directly into the send buffer.
 *
 * <p>The serving thread calls all methods except the timer's tasks. The lock belongs to this response alone and is held
 * during a send. The lock keeps sealing and sending in order between the serving thread and the worker that sends
 * {@code wait}. The worker never waits for the lock. The lock is not held while the disk is read.
 *
 * <pre>
 *   0 ... sent        already sent
 *   sent ... sealed   complete messages that wait to be sent together
 *   sealed ...        the frame being read from the disk: space for its header, then its data
 * </pre>
 */
final class ResponseWriter implements AutoCloseable {
    /** The buffer is sent once it has this many sealed bytes. */
    private static final int SEND_FROM_BYTES = 512 * 1024;

    private static final Duration SLOW_SEND = Duration.ofSeconds(3);

    private final WatchedChannel out;
    private final ResponseSealer sealer;
    private final ByteBuffer buffer;
    private final ServeCapacity capacity;
    private final Scheduler scheduler;
    private final ServeCounters counters;
    private final ReentrantLock order = new ReentrantLock();
    private int sent;
    private int sealed;
    private volatile long lastSentNanos;
    private volatile boolean closed;
    private volatile Scheduler.Cancellable tick;

    /** Starts the timer. The writer owns {@code buffer} until {@link #close()}. */
    ResponseWriter(
            WatchedChannel out,
            ResponseSealer sealer,
            ByteBuffer buffer,
            ServeCapacity capacity,
            ServeCounters counters) {
        this.out = out;
        this.sealer = sealer;
        this.buffer = buffer;
        this.capacity = capacity;
        this.scheduler = capacity.scheduler;
        this.counters = counters;
        this.lastSentNanos = scheduler.nanoTime();
        this.tick = scheduler.schedule(ServeConfig.WAIT_INTERVAL, this::tick);
    }

    void acknowledgement(int item, long offset, long length, Sha256 prefix) throws IOException {
        message(target -> sealer.acknowledgement(target, item, offset, length, prefix));
    }

    /** See {@link AnswerChannel#nextIsRelayed}. */
    void nextIsRelayed() {
        out.nextIsRelayed();
    }

    void refusal(int item, RefusalCode code) throws IOException {
        message(target -> sealer.refusal(target, item, code));
    }

    /** Sends all pending messages and the trailer. No {@code wait} follows. */
    void trailer() throws IOException {
        message(sealer::trailer);
        order.lock();
        try {
            sendSealed();
            closed = true;
        } finally {
            order.unlock();
        }
    }

    private void message(Consumer<ByteBuffer> write) throws IOException {
        ensureSpace(Protocol.MAX_RESPONSE_MESSAGE_BYTES);
        order.lock();
        try {
            ByteBuffer target = buffer.duplicate().position(sealed);
            write.accept(target);
            sealed = target.position();
        } finally {
            order.unlock();
        }
    }

    /** Returns the space for the next {@code length} data bytes. {@link #frame} seals them for sending. */
    ByteBuffer frameData(int length) throws IOException {
        ensureSpace(Protocol.FRAME_HEADER_BYTES + length);
        return buffer.slice(sealed + Protocol.FRAME_HEADER_BYTES, length);
    }

    /** Seals the frame whose data was written to {@link #frameData}. Sends the buffer if it is full enough. */
    void frame(int item, long offset, int length, Sha256 prefixAtEnd) throws IOException {
        order.lock();
        try {
            sealer.frameHeader(buffer.duplicate().position(sealed), item, offset, length, prefixAtEnd);
            sealed += Protocol.FRAME_HEADER_BYTES + length;
            if (sealed - sent >= SEND_FROM_BYTES) {
                sendSealed();
            }
        } finally {
            order.unlock();
        }
    }

    private void ensureSpace(int bytes) throws IOException {
        if (bytes > buffer.capacity() - sealed) {
            order.lock();
            try {
                sendSealed();
                sent = 0;
                sealed = 0;
            } finally {
                order.unlock();
            }
        }
    }

    /** Requires {@link #order}. */
    private void sendSealed() throws IOException {
        if (sent < sealed) {
            out.send(buffer.slice(sent, sealed - sent));
            sent = sealed;
            lastSentNanos = scheduler.nanoTime();
        }
    }

    /**
     * Runs on the timer thread. Aborts the response if its reader has stalled, or schedules a {@code wait} on a worker.
     */
    private void tick() {
        if (closed) {
            return;
        }
        if (out.giveUpIfStalled(ServeConfig.STALL_TIMEOUT)) {
            counters.stalledReaders.increment();
            return;
        }
        if (out.isSlow(SLOW_SEND)) {
            capacity.onSlowSend();
        }
        long idle = scheduler.nanoTime() - lastSentNanos;
        long left = ServeConfig.WAIT_INTERVAL.toNanos() - idle;
        boolean due = left <= 0;
        tick = scheduler.schedule(due ? ServeConfig.WAIT_INTERVAL : Duration.ofNanos(left), this::tick);
        if (due) {
            // If no worker is free, the next tick tries again.
            scheduler.tryExecute(this::sayWait);
        }
    }

    /** Runs on a worker. */
    private void sayWait() {
        // If the lock is held, a message is being sent, so no keep-alive is needed.
        if (!order.tryLock()) {
            return;
        }
        try {
            if (closed) {
                return;
            }
            if (sent < sealed) {
                sendSealed();
            } else {
                ByteBuffer message = ByteBuffer.allocate(Protocol.MAX_RESPONSE_MESSAGE_BYTES);
                sealer.waiting(message);
                out.send(message.flip());
                lastSentNanos = scheduler.nanoTime();
                counters.waits.increment();
            }
        } catch (IOException e) {
            // The serving thread reports the error at its next send.
            out.giveUp();
        } finally {
            order.unlock();
        }
    }

    /** Stops the timer, aborts a response without a trailer, and waits until no thread uses the buffer. */
    @Override
    public void close() {
        tick.cancel();
        if (!closed) {
            closed = true;
            out.giveUp();
        }
        order.lock();
        try {
            sent = sealed;
        } finally {
            order.unlock();
        }
    }
}
