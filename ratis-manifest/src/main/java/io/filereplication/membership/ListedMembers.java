package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.ids.MemberName;
import io.filereplication.ids.RaftIds;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.jspecify.annotations.Nullable;

/**
 * The members that the settings list, with their addresses. The list has {@linkplain MemberName names}, and the address
 * of a name applies to a generated id once that id has replied there.
 *
 * <p>The name alone cannot decide. If the list and the Raft configuration disagree about {@code n3-k4xwz}, either the
 * machine has moved and the list is right, or a new machine has replaced it and the list is outdated.
 *
 * <p>Thread-safe.
 */
public final class ListedMembers {
    /** The entries by id. This node's own entry has its present id. */
    private final Map<RaftPeerId, RaftPeer> byId;
    /** The entries by name. */
    private final List<RaftPeer> entries;
    /** The entries at whose addresses generated ids have replied, by those ids. */
    private final Map<RaftPeerId, RaftPeer> found = new ConcurrentHashMap<>();

    /** {@code enrollment} is null in an application's own server, whose members have no names. */
    public ListedMembers(Collection<RaftPeer> addresses, @Nullable Enrollment enrollment) {
        byId = addresses.stream().collect(Collectors.toMap(RaftPeer::getId, peer -> peer));
        entries = enrollment == null
                ? List.of()
                : addresses.stream()
                        .map(peer -> peer.equals(enrollment.self())
                                ? withId(
                                        peer,
                                        RaftPeerId.valueOf(enrollment.name().value()))
                                : peer)
                        .toList();
    }

    /** Returns the listed addresses of {@code id}, or null. */
    @Nullable
    RaftPeer get(RaftPeerId id) {
        RaftPeer exact = byId.get(id);
        RaftPeer entry = found.get(id);
        return exact != null || entry == null ? exact : withId(entry, id);
    }

    /** Returns the entry with the name of {@code node}, or null. */
    @Nullable
    RaftPeer entryOf(RaftPeer node) {
        return entries.stream()
                .filter(entry -> !named(MemberName.of(entry), List.of(node)).isEmpty())
                .findFirst()
                .orElse(null);
    }

    /** Returns the listed ids. */
    Set<RaftPeerId> ids() {
        return byId.keySet();
    }

    /** Returns the {@code members} that have this name. */
    List<RaftPeer> named(MemberName name, Collection<RaftPeer> members) {
        return entries.isEmpty() ? List.of() : name.among(members, entries);
    }

    /** Returns the entries and the ids that were found at them, but no name at whose address a member was found. */
    Map<RaftPeerId, RaftPeer> all(Set<NodeId> members) {
        Map<RaftPeerId, RaftPeer> all = new LinkedHashMap<>(byId);
        found.forEach((id, entry) -> {
            all.put(id, withId(entry, id));
            if (members.contains(RaftIds.nodeId(id))) {
                all.remove(entry.getId());
            }
        });
        return all;
    }

    /**
     * Notes that {@code replier} has replied at {@code address}. Returns it with its listed addresses if its id was
     * generated from the name that the list has there, and otherwise null.
     */
    @Nullable
    RaftPeer onReply(String address, RaftPeerId replier, Set<NodeId> members) {
        for (RaftPeer entry : entries) {
            RaftPeer candidate = withId(entry, replier);
            if (entry.getAddress().equals(address)
                    && !byId.containsKey(replier)
                    && !named(MemberName.of(entry), List.of(candidate)).isEmpty()) {
                found.put(replier, entry);
                found.entrySet()
                        .removeIf(earlier -> earlier.getValue().equals(entry)
                                && !earlier.getKey().equals(replier)
                                && !members.contains(RaftIds.nodeId(earlier.getKey())));
                return candidate;
            }
        }
        return null;
    }

    private static RaftPeer withId(RaftPeer entry, RaftPeerId id) {
        return RaftPeer.newBuilder(entry).setId(id).build();
    }
}
