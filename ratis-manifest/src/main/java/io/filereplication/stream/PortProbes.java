package io.filereplication.stream;

import io.filereplication.time.Scheduler;
import io.filereplication.workaround.HostNames;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;

/**
 * Tests if data ports accept TCP connections. The peer's kernel accepts them, so a busy peer passes, and so does every
 * build.
 *
 * <p>The groups of a server share the probes of an address. A success holds until the next even second of the clock,
 * and a failure until the next second. So an open port gets one connection in two seconds, however many groups probe it
 * and however often, and a {@linkplain #isCommonRound common round} never gets the result of an earlier round.
 *
 * <p>A port whose bytes arrive passes without a probe, which could time out on a full link.
 *
 * <p>A probe sends no bytes, so the peer neither counts nor logs it as a rejected request.
 *
 * <p>Thread-safe. Never blocks.
 */
public final class PortProbes {
    private static final long SECOND_NANOS = 1_000_000_000;
    private static final Duration RECENT_BYTES = Duration.ofSeconds(2);

    private final Scheduler scheduler;
    private final HostNames names;
    private final DataConnections connections;
    /** Guarded by this object. */
    private final Map<String, Probe> recent = new HashMap<>();

    private record Probe(long startSecond, CompletableFuture<Void> result) {
        boolean hasExpired(long second) {
            if (!result.isDone()) {
                return false;
            }
            int period = result.isCompletedExceptionally() ? 1 : 2;
            return Math.floorDiv(second, period) != Math.floorDiv(startSecond, period);
        }
    }

    /** The workers of {@code scheduler} connect. */
    public PortProbes(Scheduler scheduler, HostNames names, DataConnections connections) {
        this.names = names;
        this.scheduler = scheduler;
        this.connections = connections;
    }

    /** Returns true in the second of each period in which all groups should probe, even the healthy ones. */
    public boolean isCommonRound(int periodSeconds) {
        return second() % periodSeconds == 0;
    }

    /** Completes when {@code address} has accepted a connection, or at once if it has just sent bytes. */
    public CompletableFuture<Void> connect(String address) {
        return connections.hasReceivedFrom(address, RECENT_BYTES)
                ? CompletableFuture.completedFuture(null)
                : probe(address);
    }

    private synchronized CompletableFuture<Void> probe(String address) {
        long second = second();
        Probe last = recent.get(address);
        if (last != null && !last.hasExpired(second)) {
            return last.result();
        }
        recent.values().removeIf(each -> each.hasExpired(second));
        CompletableFuture<Void> begun =
                names.resolve(address).thenAcceptAsync(known -> open(address), scheduler::executeSoon);
        recent.put(address, new Probe(second, begun));
        return begun;
    }

    private void open(String address) {
        try {
            names.probe(address, HostNames.CONNECT_TIMEOUT);
        } catch (IOException e) {
            throw new CompletionException(e);
        }
    }

    private long second() {
        return Math.floorDiv(scheduler.nanoTime(), SECOND_NANOS);
    }
}
