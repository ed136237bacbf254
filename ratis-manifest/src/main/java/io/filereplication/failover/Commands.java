package io.filereplication.failover;

import io.filereplication.ChangeRefusedException;
import io.filereplication.ChangeRefusedException.Reason;
import io.filereplication.CommandPort;
import io.filereplication.CommandPort.Attempt;
import io.filereplication.CommandPort.Command;
import io.filereplication.CommandPort.KeepAlive;
import io.filereplication.CommandPort.Outcome;
import io.filereplication.CommandPort.Reply;
import io.filereplication.failover.Call.Sharing;
import io.filereplication.time.Backoff;
import io.filereplication.time.Deadline;
import io.filereplication.time.Ticker;
import java.io.IOException;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/** Both ends of {@link OneWriter#submit}: repeats a command while it is not applied, and queues it. Thread-safe. */
final class Commands<E> implements CommandPort.Receiver {
    private static final Backoff REPEATS = new Backoff(Duration.ofMillis(2), Duration.ofMillis(100));
    private static final Duration KEEP_ALIVE = Duration.ofSeconds(1);
    private static final Duration MAX_CLOSING = Duration.ofMinutes(1);
    private static final String MOVED = "The leadership has moved";
    /** Each command of this instance takes one permit, and another one for each {@link #BYTES_PER_PERMIT}. */
    private static final int PERMITS = 128;

    private static final int BYTES_PER_PERMIT = 256 << 10;

    private final Instance instance;
    private final CallQueue<E> calls;
    private final OneWriter.Handler<E> handler;
    private final Ticker clock;
    private final Semaphore underWay = new Semaphore(PERMITS, true);

    Commands(Instance instance, CallQueue<E> calls, OneWriter.Handler<E> handler, Ticker clock) {
        this.instance = instance;
        this.calls = calls;
        this.handler = handler;
        this.clock = clock;
    }

    byte[] submit(byte[] command, Duration timeout) throws IOException, InterruptedException {
        var deadline = new Deadline(System::nanoTime, timeout);
        int permits = 1 + command.length / BYTES_PER_PERMIT;
        if (!underWay.tryAcquire(permits, deadline.left().toNanos(), TimeUnit.NANOSECONDS)) {
            throw timedOut(timeout, "Too many commands of this instance wait for the writer");
        }
        Reply reply;
        try {
            reply = deliver(command, deadline);
        } finally {
            underWay.release(permits);
        }
        return switch (reply.outcome()) {
            case APPLIED -> reply.bytes();
            case UNCHANGED -> throw new OneWriter.UnchangedException(reply.reason());
            case UNKNOWN_COMMAND -> throw new OneWriter.UnknownCommandException(reply.reason());
            case INVALID -> throw new ChangeRefusedException(Reason.INVALID, reply.reason(), Map.of());
            case FAILED -> throw new ChangeRefusedException(Reason.NOT_SENT, reply.reason(), Map.of());
            case NOT_APPLIED -> throw timedOut(timeout, reply.reason());
            case UNKNOWN -> throw Call.unknown(reply.reason());
        };
    }

    private Reply deliver(byte[] bytes, Deadline deadline) throws IOException, InterruptedException {
        for (int repeats = 0; !calls.isClosed(); repeats++) {
            Attempt attempt = repeats == 0 ? Attempt.FIRST : Attempt.REPEATED;
            var command = new Command(instance.prefix(), bytes, attempt, deadline.left());
            Reply reply = instance.isLeader()
                    ? receive(command, KeepAlive.NONE)
                    : instance.port().send(command);
            Duration pause = REPEATS.pause(repeats);
            // An attempt without time would only turn this certain outcome into an unknown one.
            if (reply.outcome() != Outcome.NOT_APPLIED || deadline.left().compareTo(pause.multipliedBy(2)) < 0) {
                return reply;
            }
            Thread.sleep(pause);
        }
        throw instance.closed();
    }

    /** Waits until the commands of this instance have their outcomes. Call this after the queue was closed. */
    void awaitReplies() throws InterruptedException {
        if (underWay.tryAcquire(PERMITS, MAX_CLOSING.toNanos(), TimeUnit.NANOSECONDS)) {
            underWay.release(PERMITS);
        }
    }

    private static ChangeRefusedException timedOut(Duration timeout, String reason) {
        return new ChangeRefusedException(
                Reason.NOT_SENT,
                "The command was not applied within " + timeout.toMillis() + " ms. " + reason,
                Map.of());
    }

    @Override
    public Reply receive(Command command, KeepAlive keepAlive) throws IOException, InterruptedException {
        if (!instance.isLeader()) {
            return Reply.of(Outcome.NOT_APPLIED, MOVED);
        }
        if (calls.isClosed()) {
            return Reply.of(Outcome.NOT_APPLIED, "The writer is closed");
        }
        if (command.attempt() == Attempt.PROBE) {
            return Reply.of(Outcome.APPLIED, "");
        }
        var call = new Call.Command<E>(
                engine -> apply(engine, command.bytes()),
                command.bytes().length,
                command.attempt() == Attempt.REPEATED ? Sharing.REPEATED : Sharing.NEW,
                clock.nanoTime());
        if (!calls.add(call)) {
            return Reply.of(Outcome.NOT_APPLIED, "The writer's queue is full");
        }
        var deadline = new Deadline(System::nanoTime, command.timeout());
        try {
            while (!call.awaitEnd(Collections.min(List.of(KEEP_ALIVE, deadline.left()))) && !deadline.isOver()) {
                keepAlive.send();
                if (!instance.isLeader()) {
                    // The writer's thread may be busy for longer than the timeout.
                    calls.failIfWaiting(call, () -> new IOException(MOVED));
                }
            }
        } finally {
            call.giveUp();
            calls.failIfWaiting(call, () -> new IOException("The writer is busy, or cannot open its engine"));
        }
        return call.reply();
    }

    private byte[] apply(E engine, byte[] command) throws Exception {
        // A repeat needs the same bytes, and the handler may reuse the array of its result.
        byte[] result = Objects.requireNonNull(handler.apply(engine, command.clone()), "The handler has returned null");
        if (result.length > OneWriter.MAX_RESULT_BYTES) {
            throw new IOException("The result has " + result.length + " bytes, but the limit is "
                    + OneWriter.MAX_RESULT_BYTES + ": read large data from the views");
        }
        return result.clone();
    }
}
