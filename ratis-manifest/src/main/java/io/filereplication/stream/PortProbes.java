package io.filereplication.stream;

import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.nio.channels.SocketChannel;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.util.NetUtils;

/**
 * Tests if data ports accept TCP connections. The peer's kernel accepts them, so a busy peer passes, and so does every
 * build. The groups of a server share the probes of an address.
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

    private final Scheduler scheduler;
    private final DataConnections connections;
    /** Guarded by this object. */
    private final Map<String, CompletableFuture<Void>> recent = new HashMap<>();

    /** The workers of {@code scheduler} resolve names and connect. */
    public PortProbes(Scheduler scheduler, DataConnections connections) {
        this.scheduler = scheduler;
        this.connections = connections;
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
        scheduler.schedule(SHARED_FOR, () -> {
            var unused = begun.whenComplete((connected, failure) -> forget(address));
        });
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

    private synchronized void forget(String address) {
        recent.remove(address);
    }
}
