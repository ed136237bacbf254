package io.filereplication.membership;

import io.filereplication.Membership;
import io.filereplication.NodeId;
import io.filereplication.ids.MemberName;
import io.filereplication.ids.RaftIds;
import io.filereplication.status.JoinRequest;
import io.filereplication.stream.DataStreamAddresses;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.jspecify.annotations.Nullable;

/**
 * The group's voters and listeners, from the Raft configuration. While the configuration is changing, the members of
 * the previous one are included. Empty before the server exists. The addresses in the configuration date from its last
 * change, so the addresses in the settings take precedence.
 *
 * <p>Moved members cannot be handled by rewriting {@code raft-meta.conf}, as Ratis's shell does, because newer
 * configurations in the log replace that file.
 */
public final class RaftMembership implements Membership, DataStreamAddresses {
    private final Supplier<RaftServer.@Nullable Division> division;
    /** Addresses that take precedence over those in the configuration. */
    private final ListedMembers listed;
    /** Each member at the address from which it last replied. */
    private final Map<NodeId, RaftPeer> repliedAt = new ConcurrentHashMap<>();
    /**
     * The members at whose {@linkplain #atOwnAddress own address} a node that is no member has sent the latest reply.
     */
    private final Set<NodeId> displaced = ConcurrentHashMap.newKeySet();
    /**
     * Cache of the members, which are needed for every file. A configuration object never changes, so the cache is
     * valid for the same object.
     */
    private volatile @Nullable CachedMembers cache;
    /**
     * A node that has requested to join. Its address is needed to verify that it knows the secret; no files are
     * exchanged with it yet.
     */
    private volatile @Nullable RaftPeer joiningPeer;

    private record CachedMembers(@Nullable RaftConfiguration configuration, Set<NodeId> members, Set<NodeId> voters) {}

    /** {@code division} returns null while the server does not serve the group. */
    public RaftMembership(Supplier<RaftServer.@Nullable Division> division, ListedMembers listed) {
        this.division = division;
        this.listed = listed;
    }

    @Override
    public Set<NodeId> members() {
        return cachedMembers().members();
    }

    @Override
    public Set<NodeId> voters() {
        return cachedMembers().voters();
    }

    /** The members that {@link #withDisks} omits. */
    public Set<NodeId> displaced() {
        return Set.copyOf(displaced);
    }

    /**
     * The members that may have files. If a new node has the address of a member, that member's disk is gone, so a file
     * that all others lack is unavailable.
     */
    public Set<NodeId> withDisks() {
        Set<NodeId> members = members();
        return displaced.isEmpty()
                ? members
                : members.stream().filter(id -> !displaced.contains(id)).collect(Collectors.toUnmodifiableSet());
    }

    /**
     * Notes who has replied to a request for {@code asked}. Returns the replier if the list has its address under its
     * name, and otherwise null.
     *
     * @param replier null if nobody has replied, or a node of another history
     * @param hasLog true if the replier is known to have a log. A new machine has its name as its id at first
     */
    public @Nullable RaftPeer onReply(RaftPeer asked, @Nullable RaftPeerId replier, boolean hasLog) {
        Set<NodeId> members = members();
        NodeId id = RaftIds.nodeId(asked);
        if (hasLog && asked.getId().equals(replier)) {
            repliedAt.put(id, asked);
        }
        repliedAt.keySet().retainAll(members);
        if (replier != null
                && !members.contains(RaftIds.nodeId(replier))
                && asked.getAddress().equals(atOwnAddress(asked).getAddress())) {
            displaced.add(id);
        } else {
            displaced.remove(id);
        }
        displaced.retainAll(members);
        return replier == null ? null : listed.onReply(asked.getAddress(), replier, members);
    }

    /**
     * Returns {@code member} with the address from which it last replied, or else with its address in the
     * configuration. The list does not count, because it may already have the address of the machine that will replace
     * the member.
     */
    public RaftPeer atOwnAddress(RaftPeer member) {
        RaftConfiguration configuration = configuration();
        RaftPeer configured = configuration == null
                ? null
                : configuration.getPeer(member.getId(), RaftPeerRole.FOLLOWER, RaftPeerRole.LISTENER);
        return repliedAt.getOrDefault(RaftIds.nodeId(member), configured == null ? member : configured);
    }

    /**
     * Returns the member that has taken over the name and the listed address of the requester, which is now elsewhere.
     * A requester that has just generated its id has no successor, because it may be the next replacement.
     */
    public Optional<RaftPeer> successorInList(JoinRequest request) {
        RaftPeer former = request.peer();
        RaftPeer entry = listed.entryOf(former);
        boolean hasNewId = request.replaces() != null && !MemberName.of(former).equals(request.replaces());
        return entry == null || hasNewId || entry.getAddress().equals(former.getAddress())
                ? Optional.empty()
                : GroupMembers.atAddressOf(entry, named(MemberName.of(entry))).stream()
                        .filter(member -> !member.equals(former))
                        .findFirst();
    }

    /** Returns the members that have this name. */
    public List<RaftPeer> named(MemberName name) {
        return listed.named(name, all());
    }

    @SuppressWarnings("ReferenceEquality") // Ratis creates a new object for each configuration.
    private CachedMembers cachedMembers() {
        RaftConfiguration configuration = configuration();
        if (configuration == null) {
            return new CachedMembers(null, Set.of(), Set.of());
        }
        CachedMembers cached = cache;
        if (cached == null || cached.configuration() != configuration) {
            Set<NodeId> voters = configuration.getCurrentPeers(RaftPeerRole.FOLLOWER).stream()
                    .map(RaftIds::nodeId)
                    .collect(Collectors.toUnmodifiableSet());
            cached = new CachedMembers(configuration, membersOf(configuration), voters);
            cache = cached;
        }
        return cached;
    }

    /** Returns true if the log's committed entries make {@code id} a member. */
    public boolean isCommittedMember(RaftPeerId id) {
        RaftServer.Division served = division.get();
        return served != null
                && served.getRaftConf().getPeer(id, RaftPeerRole.FOLLOWER, RaftPeerRole.LISTENER) != null
                && served.getRaftLog().getLastCommittedIndex()
                        >= served.getRaftConf().getLogEntryIndex();
    }

    static Set<NodeId> membersOf(RaftConfiguration configuration) {
        Set<NodeId> members = new TreeSet<>();
        configuration.getAllPeers(RaftPeerRole.FOLLOWER).forEach(peer -> members.add(RaftIds.nodeId(peer)));
        configuration.getAllPeers(RaftPeerRole.LISTENER).forEach(peer -> members.add(RaftIds.nodeId(peer)));
        return Collections.unmodifiableSet(members);
    }

    /** Registers the addresses of a joining node, so that {@link #peer} finds it before it is a member. */
    public void expect(RaftPeer joining) {
        joiningPeer = joining;
    }

    @Override
    public @Nullable RaftPeer peer(NodeId id) {
        RaftConfiguration configuration = configuration();
        RaftPeer member = configuration == null
                ? null
                : configuration.getPeer(RaftIds.peerId(id), RaftPeerRole.FOLLOWER, RaftPeerRole.LISTENER);
        if (member != null) {
            return where(member);
        }
        RaftPeer expected = joiningPeer;
        return expected != null && RaftIds.nodeId(expected).equals(id) ? expected : null;
    }

    /** Voters and listeners of the current configuration. */
    public List<RaftPeer> all() {
        List<RaftPeer> all = new ArrayList<>(peers(RaftPeerRole.FOLLOWER));
        all.addAll(peers(RaftPeerRole.LISTENER));
        return all;
    }

    /**
     * Nodes that the settings list as members, but that the group never had. {@code hasWritten} tells if a node has
     * written to the group's log, as every member does. A removed member may stay listed, and a new member need not be
     * listed. Empty while {@code self} is not a member, because a joining node replays outdated configurations.
     */
    public Set<NodeId> listedButNeverMembers(NodeId self, Predicate<NodeId> hasWritten) {
        Set<NodeId> members = members();
        return !members.contains(self)
                ? Set.of()
                : listed.ids().stream()
                        .filter(id -> named(new MemberName(id.toString())).isEmpty())
                        .map(RaftIds::nodeId)
                        .filter(id -> !members.contains(id) && !hasWritten.test(id))
                        .collect(Collectors.toCollection(TreeSet::new));
    }

    /** Voters, listeners, and the other nodes whose addresses the settings list. */
    public List<RaftPeer> allAndListed() {
        Map<RaftPeerId, RaftPeer> all = listed.all(members());
        all().forEach(peer -> all.put(peer.getId(), peer));
        return List.copyOf(all.values());
    }

    /** The members with this role in the current configuration. */
    public List<RaftPeer> peers(RaftPeerRole role) {
        RaftConfiguration configuration = configuration();
        return configuration == null
                ? List.of()
                : configuration.getCurrentPeers(role).stream().map(this::where).toList();
    }

    /** Returns {@code member} with the addresses that this node uses for it. */
    public RaftPeer where(RaftPeer member) {
        RaftPeer moved = listed.get(member.getId());
        return moved == null
                ? member
                : RaftPeer.newBuilder(moved)
                        .setPriority(member.getPriority())
                        .setStartupRole(member.getStartupRole())
                        .build();
    }

    private @Nullable RaftConfiguration configuration() {
        RaftServer.Division served = division.get();
        RaftConfiguration configuration = served == null ? null : served.getRaftConf();
        // A listener that waits to be added lists only itself, and is not a member yet.
        return configuration == null || configuration.getCurrentPeers().isEmpty() ? null : configuration;
    }
}
