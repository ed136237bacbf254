package io.filereplication.stream;

import io.filereplication.ids.RaftIds;
import java.io.IOException;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.stream.Stream;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.jspecify.annotations.Nullable;

/**
 * The data stream addresses of the members, for all groups of a server. A group that is older than the plugin has none
 * in its Raft configuration, and Ratis ignores a {@code setConfiguration} that changes only addresses. An address that
 * the application has not named is requested from the member, and is valid until a connection fails.
 *
 * <p>{@link DataConnections} finds the book in the server's {@link Parameters}, beside its TLS settings. Thread-safe.
 */
public final class AddressBook {
    private static final String PARAMETER = "file.replication.address-book";

    private final Map<RaftPeerId, String> overrides = new HashMap<>();
    private final Map<RaftPeerId, String> defaults = new ConcurrentHashMap<>();
    private final Map<RaftPeerId, CompletableFuture<String>> learned = new ConcurrentHashMap<>();
    private final Function<RaftPeer, CompletableFuture<String>> request;

    /** A book that requests no addresses. */
    public AddressBook(Collection<RaftPeer> overrides) {
        this(
                overrides,
                member -> CompletableFuture.failedFuture(
                        new IOException("it has no data stream address, and this server requests none")));
    }

    /**
     * @param overrides their data stream addresses take precedence over those in a group's configuration
     * @param request requests the address from a member. Must not block
     */
    public AddressBook(Collection<RaftPeer> overrides, Function<RaftPeer, CompletableFuture<String>> request) {
        putAll(overrides, this.overrides);
        this.request = request;
    }

    /** Returns the book of a server; an empty one if it has none. */
    public static AddressBook in(@Nullable Parameters parameters) {
        AddressBook installed = parameters == null ? null : parameters.get(PARAMETER, AddressBook.class);
        return installed == null ? new AddressBook(List.of()) : installed;
    }

    /** Makes the transports that are created with {@code parameters} use this book. */
    public void installIn(Parameters parameters) {
        parameters.put(PARAMETER, this, AddressBook.class);
    }

    /** Adds addresses for members that have none in a group's configuration. */
    public void addDefaults(Collection<RaftPeer> peers) {
        putAll(peers, defaults);
    }

    /** Returns the data stream address that the application has named for a member of a group, or null. */
    public @Nullable String addressOf(RaftPeer member) {
        String override = overrides.get(member.getId());
        if (override != null) {
            return override;
        }
        return hasAddress(member) ? member.getDataStreamAddress() : defaults.get(member.getId());
    }

    /** Returns true if the member's Raft address, or the data stream address named for it, has this host. */
    public boolean isAt(RaftPeer member, String host) {
        return Stream.of(member.getAddress(), addressOf(member))
                .anyMatch(address -> address != null && RaftIds.host(address).equals(host));
    }

    /** Completes with the named or the learned address. Concurrent calls share one request. Never blocks. */
    public CompletableFuture<String> resolve(RaftPeer member) {
        String named = addressOf(member);
        return named != null
                ? CompletableFuture.completedFuture(named)
                : learned.compute(
                        member.getId(),
                        (id, known) ->
                                known == null || known.isCompletedExceptionally() ? request.apply(member) : known);
    }

    /** Call this when a connection has failed, because the member may have restarted with another port. */
    public void forget(RaftPeer member) {
        learned.computeIfPresent(member.getId(), (id, known) -> known.isDone() ? null : known);
    }

    private static void putAll(Collection<RaftPeer> peers, Map<RaftPeerId, String> addresses) {
        peers.stream()
                .filter(AddressBook::hasAddress)
                .forEach(peer -> addresses.put(peer.getId(), peer.getDataStreamAddress()));
    }

    public static boolean hasAddress(RaftPeer peer) {
        return peer.getDataStreamAddress() != null
                && !peer.getDataStreamAddress().isEmpty();
    }
}
