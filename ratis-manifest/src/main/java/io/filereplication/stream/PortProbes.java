package io.filereplication.stream;

import io.filereplication.time.Deadline;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.nio.channels.SocketChannel;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.ratis.util.NetUtils;

/**
 * Tests if data ports accept TCP connections. The peer's kernel accepts them, so a busy peer passes, and so does every
 * build. The groups of a server share the probes of an address.
 *
 * <p>While the groups start after a restart, a port that has accepted a connection is not probed again. Otherwise the
 * connections of a restart would grow with its duration. The Raft port still shows if that server stops, and a failed
 * data connection ends that pause.
 *
 * <p>A port whose bytes arrive passes without a probe, which could time out on a full link.
 *
 * <p>Older builds would count and log a probe of the file protocol as a rejected request.
 *
 * <p>Thread-safe. Never blocks.
 */
public final class PortProbes {
    private static final int CONNECT_TIMEOUT_MILLIS = 1_500;
    /** Less than the interval of a group's probes. */
    private static final Duration SHARED_FOR = Duration.ofMillis(700);

    private static final Duration RECENT_BYTES = Duration.ofSeconds(2);

    /** A group without a quorum stops the probes of the others for at most this long after the server's start. */
    static final Duration MAX_START = Duration.ofMinutes(1);

    private final Scheduler scheduler;
    private final DataConnections connections;
    private final Deadline start;
    private final AtomicInteger startingGroups = new AtomicInteger();
    /** Guarded by this object. */
    private final Map<String, CompletableFuture<Void>> recent = new HashMap<>();

    /** The workers of {@code scheduler} resolve names and connect. */
    public PortProbes(Scheduler scheduler, DataConnections connections) {
        this.scheduler = scheduler;
        this.connections = connections;
        this.start = new Deadline(scheduler, MAX_START);
    }

    /** Notes a group that starts until {@code started} completes in any way. */
    public void onStarting(CompletableFuture<?> started) {
        startingGroups.incrementAndGet();
        var unused = started.whenComplete((done, failure) -> startingGroups.decrementAndGet());
    }

    /** Completes when {@code address} has accepted a connection, or at once if it has just sent bytes. */
    public CompletableFuture<Void> connect(String address) {
        return connections.hasReceivedFrom(address, RECENT_BYTES)
                ? CompletableFuture.completedFuture(null)
                : probe(address);
    }

    private synchronized CompletableFuture<Void> probe(String address) {
        CompletableFuture<Void> probe = recent.get(address);
        if (probe != null) {
            return probe;
        }
        CompletableFuture<Void> begun = new CompletableFuture<>();
        recent.put(address, begun);
        forgetLater(address, begun);
        scheduler.executeSoon(() -> {
            // An interrupt ends the connect of a channel, so a closing server does not wait for the timeout.
            try (SocketChannel channel = SocketChannel.open()) {
                channel.socket().connect(NetUtils.createSocketAddr(address), CONNECT_TIMEOUT_MILLIS);
                begun.complete(null);
            } catch (IOException | RuntimeException e) {
                begun.completeExceptionally(e);
            }
        });
        return begun;
    }

    /** Call this when a connection to {@code address} has failed, because an earlier success then proves nothing. */
    public synchronized void onFailure(String address) {
        recent.computeIfPresent(address, (same, probe) -> probe.isDone() ? null : probe);
    }

    private void forgetLater(String address, CompletableFuture<Void> probe) {
        scheduler.schedule(SHARED_FOR, () -> {
            var unused = probe.whenComplete((connected, failure) -> {
                if (failure == null && startingGroups.get() > 0 && !start.isOver()) {
                    forgetLater(address, probe);
                } else {
                    forget(address, probe);
                }
            });
        });
    }

    private synchronized void forget(String address, CompletableFuture<Void> probe) {
        recent.remove(address, probe);
    }
}
