package io.filereplication.rpc;

import io.filereplication.log.Reasons;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Supplier;
import org.apache.ratis.protocol.exceptions.TimeoutIOException;
import org.jspecify.annotations.Nullable;

/**
 * Limits the requests that all groups of a server send to each other server, so that checks cannot take the processor
 * time that the elections need.
 *
 * <p>Each server has {@link #SLOTS} of its own, so a silent one delays no request to another. A request occupies a slot
 * until its reply, and for at least {@link #MIN_INTERVAL}. Equal requests occupy one slot at a time, and those that
 * wait are sent as one. A caller therefore never gets the reply to a request that was sent before its call.
 *
 * <p>Thread-safe. Never blocks. The callers block, which limits the number of waiting requests.
 */
final class RequestBudget {
    static final int SLOTS = 8;
    static final Duration MIN_INTERVAL = Duration.ofMillis(50);

    private final Executor afterInterval;
    /** Has only the servers with an occupied slot. Guarded by this object, like the fields of its values. */
    private final Map<Object, Server> servers = new HashMap<>();

    private static final class Server {
        final Set<Object> sent = new HashSet<>();
        final Map<Object, Request<?>> waiting = new LinkedHashMap<>();
        long replies;
    }

    private record Request<R>(Object content, Supplier<CompletableFuture<R>> sender, CompletableFuture<R> reply) {}

    /** {@code afterInterval} runs each task after {@link #MIN_INTERVAL}. */
    RequestBudget(Executor afterInterval) {
        this.afterInterval = afterInterval;
    }

    /**
     * Calls {@code sender} when a slot of {@code server} is free.
     *
     * @param content equal for requests that may share a reply
     * @param sender must not block. Its future must complete, with a {@link TimeoutIOException} if no reply comes
     */
    @SuppressWarnings("unchecked") // Equal requests have the same type of reply.
    <R> CompletableFuture<R> send(Object server, Object content, Supplier<CompletableFuture<R>> sender) {
        Request<?> request;
        synchronized (this) {
            request = servers.computeIfAbsent(server, first -> new Server())
                    .waiting
                    .computeIfAbsent(content, first -> new Request<>(content, sender, new CompletableFuture<>()));
        }
        sendWaiting(server);
        return (CompletableFuture<R>) request.reply().copy();
    }

    private void sendWaiting(Object address) {
        List<Runnable> due = new ArrayList<>();
        synchronized (this) {
            Server server = servers.get(address);
            if (server == null) {
                return;
            }
            long repliesBefore = server.replies;
            Iterator<Request<?>> waiting = server.waiting.values().iterator();
            while (server.sent.size() < SLOTS && waiting.hasNext()) {
                Request<?> request = waiting.next();
                if (server.sent.add(request.content())) {
                    waiting.remove();
                    due.add(() -> start(address, server, request, repliesBefore));
                }
            }
            if (server.sent.isEmpty()) {
                servers.remove(address);
            }
        }
        due.forEach(Runnable::run);
    }

    private <R> void start(Object address, Server server, Request<R> request, long repliesBefore) {
        CompletableFuture<?> ended = CompletableFuture.completedFuture(request)
                .thenCompose(same -> request.sender().get())
                .whenComplete((reply, failure) -> {
                    takeHopeless(server, failure, repliesBefore)
                            .forEach(unsent -> unsent.reply()
                                    .completeExceptionally(
                                            new AdminClient.InconclusiveException(Objects.requireNonNull(failure))));
                    if (failure == null) {
                        request.reply().complete(reply);
                    } else {
                        request.reply().completeExceptionally(failure);
                    }
                });
        afterInterval.execute(() -> {
            var _ = ended.whenComplete((reply, failure) -> {
                synchronized (this) {
                    server.sent.remove(request.content());
                }
                sendWaiting(address);
            });
        });
    }

    /**
     * Returns the waiting requests if the server has replied to nothing for a whole timeout. Otherwise each of them
     * would wait for the timeouts of those before it.
     */
    private synchronized List<Request<?>> takeHopeless(Server server, @Nullable Throwable failure, long repliesBefore) {
        if (failure == null || !(Reasons.root(failure) instanceof TimeoutIOException)) {
            server.replies++;
        }
        if (server.replies != repliesBefore) {
            return List.of();
        }
        List<Request<?>> hopeless = List.copyOf(server.waiting.values());
        server.waiting.clear();
        return hopeless;
    }
}
