package io.filereplication.failover;

import io.filereplication.Problem;
import io.filereplication.failover.WatchedEngine.Running;
import io.filereplication.time.Ticker;
import java.time.Duration;
import java.util.Arrays;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Reports the problem of a writer, and gives up a call of the program's code that hangs. It needs a thread of its own,
 * because the writer's thread is then stuck, and no caller may be left.
 */
final class Watchdog<E> {
    /** A problem is part of each status. */
    private static final int MAX_FRAMES = 40;
    /** Opening or closing has no caller who could give up. A large database would take as long on the next leader. */
    private static final Duration MAX_WITHOUT_CALLER = Duration.ofMinutes(10);

    private final Instance instance;
    private final CallQueue<E> calls;
    private final Commands<E> commands;
    private final WatchedEngine<E> engine;
    private final FailureStreak streak;
    private final Thread writer;
    private final Ticker clock;

    Watchdog(
            Instance instance,
            CallQueue<E> calls,
            Commands<E> commands,
            WatchedEngine<E> engine,
            FailureStreak streak,
            Thread writer,
            Ticker clock) {
        this.instance = instance;
        this.calls = calls;
        this.commands = commands;
        this.engine = engine;
        this.streak = streak;
        this.writer = writer;
        this.clock = clock;
    }

    /** Returns when the writer's thread has ended, or when it hangs after the queue was closed. */
    void run() {
        try {
            while (!awaitWriter()) {
                instance.announce(commands);
                if (engine.isRunning()) {
                    instance.files().leadership().noteWork();
                }
                boolean wasClosed = calls.isClosed();
                Running hanging = engine.ifHanging(this::releaseCallers);
                if (hanging != null && wasClosed) {
                    return;
                }
                if (hanging == null || isUnlimited(hanging)) {
                    report(describeFailures());
                    continue;
                }
                report(describe(hanging));
                if (mustHandOver(hanging)) {
                    instance.files().leadership().stepAside();
                }
            }
        } finally {
            calls.close();
            calls.waiting().forEach(call -> calls.failIfWaiting(call, instance::closed));
            report(null);
            instance.withdraw(commands);
        }
    }

    private boolean awaitWriter() {
        try {
            return writer.join(Duration.ofMillis(WriterLoop.POLL_MILLIS));
        } catch (InterruptedException _) {
            return false; // only close ends this thread
        }
    }

    /** The writer's thread commits no batch with a failed call, so these calls have no effect even if it continues. */
    private void releaseCallers(Running hanging) {
        if (calls.isClosed()) {
            calls.fail(calls.begun(), instance::closed);
        } else if (!isAwaited(hanging) || !instance.isLeader()) {
            calls.fail(calls.begun(), instance::notWriter);
            calls.fail(calls.waiting(), instance::notWriter);
        }
    }

    private boolean mustHandOver(Running hanging) {
        return !isAwaited(hanging) && instance.isLeader() && streak.hangsSince(hanging.beginNanos());
    }

    private static boolean isUnlimited(Running hanging) {
        return hanging.callers().stream().anyMatch(call -> call.isUnlimited() && !call.hasEnded());
    }

    private boolean isAwaited(Running hanging) {
        if (isUnlimited(hanging)) {
            return true;
        }
        if (hanging.callers().isEmpty()) {
            return clock.nanoTime() - hanging.beginNanos() < MAX_WITHOUT_CALLER.toNanos();
        }
        return hanging.callers().stream().anyMatch(Call::isAwaited);
    }

    private @Nullable String describeFailures() {
        String reason = streak.lastingReason();
        return reason == null ? null : "keeps failing, so writes are not applied: " + reason;
    }

    private String describe(Running hanging) {
        String stack = Arrays.stream(writer.getStackTrace())
                .takeWhile(frame -> !frame.getClassName().equals(WatchedEngine.class.getName()))
                .limit(MAX_FRAMES)
                .map(frame -> " at " + frame)
                .collect(Collectors.joining(","));
        return "hangs, so writes are not applied: " + hanging.name() + " has run for over a minute," + stack;
    }

    private void report(@Nullable String trouble) {
        Problem problem = trouble == null
                ? null
                : Problem.Code.WRITER_FAILS
                        .problem("The writer of " + instance.prefix() + " " + trouble)
                        .with("prefix", instance.prefix());
        instance.files().leadership().report(instance.token(), problem);
    }
}
