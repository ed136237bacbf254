package io.filereplication.failover;

import io.filereplication.log.Reasons;
import io.filereplication.time.Deadline;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/** The calls that wait for the writer's thread, and those of its running batch. Thread-safe. */
final class CallQueue<E> {
    static final int MAX_COMMANDS = 1024;
    static final long MAX_BYTES_OF_COMMANDS = 32L * OneWriter.MAX_COMMAND_BYTES;

    private final Queue<Call<E>> waiting = new ArrayDeque<>();
    private final List<Call<E>> begun = new ArrayList<>();
    private boolean isClosed;

    /** Returns false after {@link #close}, and for a command beyond the limits. */
    synchronized boolean add(Call<E> call) {
        if (isClosed || (call instanceof Call.Command<E> command && !hasSpaceFor(command))) {
            return false;
        }
        waiting.add(call);
        notifyAll();
        return true;
    }

    private boolean hasSpaceFor(Call.Command<E> command) {
        int count = 1;
        long bytes = command.sizeBytes;
        for (Call<E> call : waiting) {
            if (call instanceof Call.Command<E> other) {
                count++;
                bytes += other.sizeBytes;
            }
        }
        return count <= MAX_COMMANDS && bytes <= MAX_BYTES_OF_COMMANDS;
    }

    /** Returns false if the call no longer waits, because it has begun or failed, or its caller has given up. */
    synchronized boolean withdraw(Call<E> call) {
        return waiting.remove(call);
    }

    /** Moves the call into the running batch. Returns false if it no longer waits. */
    synchronized boolean begin(Call<E> call) {
        return withdraw(call) && begun.add(call);
    }

    synchronized List<Call<E>> waiting() {
        return List.copyOf(waiting);
    }

    synchronized List<Call<E>> begun() {
        return List.copyOf(begun);
    }

    synchronized void endBatch() {
        begun.clear();
    }

    void fail(List<? extends Call<E>> calls, Supplier<IOException> failure) {
        for (Call<E> call : calls) {
            withdraw(call);
            call.fail(call.isCommitted() ? Call.unknown(Reasons.of(failure.get())) : failure.get());
        }
    }

    /** Never fails a call that has begun, because the writer may be committing it. */
    void failIfWaiting(Call<E> call, Supplier<IOException> failure) {
        if (withdraw(call)) {
            call.fail(failure.get());
        }
    }

    /** Waits for the next call, unless one waits already and the writer can take it. */
    @SuppressWarnings("WaitNotInLoop") // an early return is only an early poll
    synchronized void poll(boolean canWrite, long timeoutMillis) throws InterruptedException {
        if (!isClosed && (waiting.isEmpty() || !canWrite)) {
            wait(timeoutMillis);
        }
    }

    /** Returns when {@code count} calls wait, at the deadline, or when the queue is closed. */
    synchronized void gather(int count, Deadline deadline) throws InterruptedException {
        while (!isClosed && waiting.size() < count && !deadline.isOver()) {
            TimeUnit.NANOSECONDS.timedWait(this, deadline.left().toNanos());
        }
    }

    synchronized void close() {
        isClosed = true;
        notifyAll();
    }

    synchronized boolean isClosed() {
        return isClosed;
    }
}
