package io.filereplication.failover;

import io.filereplication.ChangeRefusedException;
import io.filereplication.ChangeRefusedException.Reason;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.failover.Call.NotAppliedException;
import io.filereplication.failover.Call.Sharing;
import io.filereplication.time.Backoff;
import io.filereplication.time.Deadline;
import io.filereplication.time.Ticker;
import java.io.IOException;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;

/**
 * Takes each command of {@link OneWriter#submit} to the writer, and repeats it while it is not applied. Thread-safe.
 */
final class Commands<E> {
    private static final Backoff REPEATS = new Backoff(Duration.ofMillis(2), Duration.ofMillis(100));

    private final Instance instance;
    private final CallQueue<E> calls;
    private final OneWriter.Handler<E> handler;
    private final Ticker clock;

    Commands(Instance instance, CallQueue<E> calls, OneWriter.Handler<E> handler, Ticker clock) {
        this.instance = instance;
        this.calls = calls;
        this.handler = handler;
        this.clock = clock;
    }

    byte[] submit(byte[] command, Duration timeout) throws IOException, InterruptedException {
        var deadline = new Deadline(System::nanoTime, timeout);
        for (int repeats = 0; ; repeats++) {
            if (calls.isClosed()) {
                throw instance.closed();
            }
            try {
                return applyHere(command, repeats == 0 ? Sharing.NEW : Sharing.REPEATED, deadline);
            } catch (NotAppliedException e) {
                Thread.sleep(Collections.min(List.of(REPEATS.pause(repeats), deadline.left())));
                if (deadline.isOver()) {
                    throw new ChangeRefusedException(
                            Reason.NOT_SENT,
                            "The command was not applied within " + timeout.toMillis() + " ms: " + e.getMessage(),
                            Map.of());
                }
            }
        }
    }

    private byte[] applyHere(byte[] command, Sharing sharing, Deadline deadline)
            throws IOException, InterruptedException {
        Call.Command<E> call = enqueue(command, sharing);
        try {
            call.await(deadline.left());
        } catch (TimeoutException _) {
            giveUp(call);
        } catch (InterruptedException e) {
            calls.withdraw(call);
            throw e;
        }
        return call.result();
    }

    private Call.Command<E> enqueue(byte[] command, Sharing sharing) {
        var call = new Call.Command<E>(engine -> apply(engine, command), command.length, sharing, clock.nanoTime());
        if (!instance.isLeader()) {
            call.fail(instance.notWriter());
        } else if (!calls.add(call)) {
            call.fail(calls.isClosed() ? instance.closed() : new IOException("Too many commands wait for the writer"));
        }
        return call;
    }

    private byte[] apply(E engine, byte[] command) throws Exception {
        byte[] result = handler.apply(engine, command.clone()); // a repeat needs the same bytes
        if (result.length > OneWriter.MAX_RESULT_BYTES) {
            throw new IOException("The result has " + result.length + " bytes, but the limit is "
                    + OneWriter.MAX_RESULT_BYTES + ": read large data from the views");
        }
        return result;
    }

    private void giveUp(Call.Command<E> call) throws IOException {
        if (calls.withdraw(call)) {
            throw new NotAppliedException("The writer was busy");
        }
        throw unknown("The writer has not committed the command in time");
    }

    static OutcomeUnknownException unknown(String why) {
        var lost = new IOException("Read the data to find out whether the write has taken effect");
        return new OutcomeUnknownException(why, CompletableFuture.failedFuture(lost));
    }
}
