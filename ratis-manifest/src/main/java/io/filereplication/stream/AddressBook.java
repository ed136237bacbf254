package io.filereplication.stream;

import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.jspecify.annotations.Nullable;

/**
 * The data stream addresses that the application has named, for all groups of a server. A group that is older than the plugin has none
 * in its Raft configuration, and Ratis ignores a {@code setConfiguration} that changes only addresses.
 *
 * <p>Each {@link DataStreamTransport} finds the book in the server's {@link Parameters}, beside its TLS settings. Thread-safe.
 */
public final class AddressBook {
    private static final String PARAMETER = "file.replication.address-book";

    private final Map<RaftPeerId, String> overrides = new HashMap<>();
    private final Map<RaftPeerId, String> defaults = new ConcurrentHashMap<>();

    /** The data stream addresses of {@code overrides} take precedence over those in a group's configuration. */
    public AddressBook(Collection<RaftPeer> overrides) {
        putAll(overrides, this.overrides);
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

    /** Returns the data stream address of a member of a group; null if none is known. */
    public @Nullable String addressOf(RaftPeer member) {
        String override = overrides.get(member.getId());
        if (override != null) {
            return override;
        }
        return hasAddress(member) ? member.getDataStreamAddress() : defaults.get(member.getId());
    }

    private static void putAll(Collection<RaftPeer> peers, Map<RaftPeerId, String> addresses) {
        peers.stream()
                .filter(AddressBook::hasAddress)
                .forEach(peer -> addresses.put(peer.getId(), peer.getDataStreamAddress()));
    }

    private static boolean hasAddress(RaftPeer peer) {
        return peer.getDataStreamAddress() != null
                && !peer.getDataStreamAddress().isEmpty();
    }
}
