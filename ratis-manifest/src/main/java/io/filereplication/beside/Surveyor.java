package io.filereplication.beside;

import io.filereplication.rpc.AdminClient;
import io.filereplication.time.Backoff;
import io.filereplication.time.Scheduler;
import io.filereplication.time.SerialExecutor;
import java.io.IOException;
import java.time.Duration;
import java.util.Collections;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.jspecify.annotations.Nullable;

/**
 * Takes the surveys of one group, one at a time. It sends all requests at once, and follows each referral, so a silent
 * server costs only one timeout. Only the owner uses this class.
 */
final class Surveyor {
    /** Further servers count as silent. */
    static final int MAX_SERVERS = 100;

    private final RaftPeerId self;
    private final Scheduler workers;
    private final SerialExecutor owner;
    private final Runnable onNews;

    private @Nullable Attempt running;
    private @Nullable Attempt latest;
    private @Nullable Attempt earlier;
    private long begun;
    /** The pause before the next survey; zero before the first one. */
    private Duration pause = Duration.ZERO;
    /** The end of the last survey, or the start of the wait for the first one. */
    private long pauseStartNanos;

    /** {@code onNews} runs on the owner when a survey has ended. */
    Surveyor(RaftPeerId self, Scheduler workers, SerialExecutor owner, Runnable onNews) {
        this.self = self;
        this.workers = workers;
        this.owner = owner;
        this.onNews = onNews;
        this.pauseStartNanos = workers.nanoTime();
    }

    @Nullable
    Survey latest() {
        return latest == null ? null : latest.survey;
    }

    @Nullable
    Survey earlier() {
        return earlier == null ? null : earlier.survey;
    }

    /** The number that the next survey gets. Numbers grow. */
    long nextNumber() {
        return begun + 1;
    }

    /** The number of {@link #latest}, or zero. */
    long latestNumber() {
        return latest == null ? 0 : latest.number;
    }

    /** Drops all surveys, because they describe the other servers as they were before a change. */
    void reset() {
        running = null;
        latest = null;
        earlier = null;
        pause = Duration.ZERO;
        pauseStartNanos = workers.nanoTime();
    }

    /** Begins a survey if its time has come. Returns the time until then, or null if one is running or none is due. */
    @Nullable
    Duration proceed(Step.Pace pace, LocalGroup group, Facts facts) {
        if (pace == Step.Pace.NEVER) {
            reset();
            return null;
        }
        Duration due = pause.isZero() && pace.isImmediate ? pause : within(pace.pauses, pause);
        Duration left = due.minusNanos(workers.nanoTime() - pauseStartNanos);
        if (running == null && (left.isNegative() || left.isZero())) {
            pause = pace.pauses.after(due);
            begin(group, facts);
        }
        return running == null ? left : null;
    }

    private static Duration within(Backoff pauses, Duration pause) {
        return Collections.max(List.of(pauses.first(), Collections.min(List.of(pause, pauses.max()))));
    }

    /** Begins a survey now, unless one is running. */
    void begin(LocalGroup group, Facts facts) {
        if (running == null) {
            Attempt attempt = new Attempt(++begun, group);
            running = attempt;
            attempt.send(facts.contacts());
        }
    }

    private final class Attempt {
        final long number;
        final Survey survey = new Survey(new LinkedHashMap<>(), new LinkedHashMap<>());
        private final LocalGroup group;
        private final Set<RaftPeerId> seen = new HashSet<>(Set.of(self));
        private int open;

        Attempt(long number, LocalGroup group) {
            this.number = number;
            this.group = group;
        }

        void send(List<RaftPeer> servers) {
            for (RaftPeer server : servers) {
                if (!seen.add(server.getId())) {
                    continue;
                }
                if (seen.size() > MAX_SERVERS + 1) {
                    survey.silent()
                            .put(
                                    server,
                                    new Survey.Silence("the search ends after " + MAX_SERVERS + " servers", false));
                    break;
                }
                open++;
                workers.executeSoon(() -> request(server));
            }
            if (open == 0) {
                earlier = latest;
                latest = this;
                running = null;
                pauseStartNanos = workers.nanoTime();
                onNews.run();
            }
        }

        /** Runs on a worker. */
        private void request(RaftPeer server) {
            try {
                Referral reply = group.request(server);
                owner.execute(() -> ended(() -> {
                    survey.replies().put(server, reply);
                    return Stream.concat(reply.members().stream(), reply.record().trail().servers().stream())
                            .toList();
                }));
            } catch (IOException | RuntimeException e) {
                owner.execute(() -> ended(() -> {
                    boolean mayBeLost = !(e instanceof AdminClient.InconclusiveException);
                    survey.silent().put(server, new Survey.Silence(AdminClient.rootCause(e), mayBeLost));
                    return List.of();
                }));
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt(); // The owner is closed.
            }
        }

        /** {@code result} adds the outcome of a request to the survey, and returns the servers that it names. */
        private void ended(Supplier<List<RaftPeer>> result) {
            if (equals(running)) {
                open--;
                send(result.get());
            }
        }
    }
}
