package io.filereplication.operator;

import io.filereplication.FilePath;
import io.filereplication.operator.Ledger.Call;
import io.filereplication.operator.Ledger.Condition;
import io.filereplication.operator.Ledger.ObjectWrite;
import io.filereplication.operator.Ledger.Outcome;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;

/**
 * 32 S3 clients on all running nodes put one key at once, with the same condition. Their calls are in the ledger like
 * all others, so a race that a fault disturbs needs no check of its own.
 */
final class Race {
    private static final int WRITERS = 32;
    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    private final List<FutureTask<Call>> writers = new ArrayList<>();

    /** Begins the puts. */
    Race(List<NodeProcess> running, FilePath path, Condition condition) {
        CountDownLatch start = new CountDownLatch(1);
        for (int i = 0; i < WRITERS && !running.isEmpty(); i++) {
            S3Client client = running.get(i % running.size()).s3();
            FutureTask<Call> writer = new FutureTask<>(() -> {
                start.await();
                return client.put(path, Optional.of(condition), TIMEOUT);
            });
            writers.add(writer);
            new Thread(writer, "campaign-race-" + i).start();
        }
        start.countDown();
    }

    /** Waits until each writer has a reply, or has given up. */
    List<Call> calls() throws InterruptedException {
        List<Call> calls = new ArrayList<>();
        for (FutureTask<Call> writer : writers) {
            try {
                calls.add(writer.get());
            } catch (ExecutionException e) {
                throw new IllegalStateException("A racing writer got " + e.getCause(), e.getCause());
            }
        }
        return calls;
    }

    /**
     * Checks a race whose condition held at its start, and returns the winner's put. There is exactly one winner,
     * unless a writer that heard nothing has won.
     */
    static Optional<ObjectWrite> winner(List<Call> calls) {
        List<Call> winners =
                calls.stream().filter(call -> call.outcome() == Outcome.DONE).toList();
        boolean mayHaveNone = calls.stream().anyMatch(call -> call.outcome() == Outcome.UNKNOWN);
        if (winners.size() > 1 || (winners.isEmpty() && !mayHaveNone)) {
            throw new Violation("A race has " + winners.size() + " winners: " + (winners.isEmpty() ? calls : winners));
        }
        return winners.stream().map(call -> (ObjectWrite) call.request()).findAny();
    }
}
