package io.filereplication.beside;

import io.filereplication.ids.RaftIds;
import io.filereplication.membership.GroupMembers;
import io.filereplication.membership.LogIdentity;
import java.util.ArrayDeque;
import java.util.Collection;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.jspecify.annotations.Nullable;

/**
 * The replies of all other servers that this server knows, and of all servers that those refer to.
 *
 * @param silent the servers that did not reply, with the reasons
 */
record Survey(Map<RaftPeer, Referral> replies, Map<RaftPeer, Silence> silent) {
    /** {@code mayBeLost} is false if the server has replied in part, or if no request was sent to it. */
    record Silence(String reason, boolean mayBeLost) {}

    /** The servers whose replies match. */
    List<RaftPeer> servers(Predicate<Referral> wanted) {
        return replies.entrySet().stream()
                .filter(reply -> wanted.test(reply.getValue()))
                .map(Map.Entry::getKey)
                .toList();
    }

    Stream<Referral> stream() {
        return replies.values().stream();
    }

    /** The committed members of one of the two groups, according to a leader whose reply matches. */
    Optional<GroupMembers> committed(Function<Referral, Referral.@Nullable View> group, Predicate<Referral> wanted) {
        return stream()
                .filter(wanted)
                .flatMap(reply -> Stream.ofNullable(group.apply(reply)))
                .filter(Referral.View::isCommitted)
                .map(Referral.View::members)
                .findFirst();
    }

    /**
     * The part of this survey to which {@code first} lead without a detour through an earlier group with this id.
     *
     * @param members those of the application's group. One that lacks that group may not have got it yet
     */
    Survey around(Collection<RaftPeerId> first, Set<RaftPeerId> members) {
        return only(reachedFrom(first, members));
    }

    /** The part of this survey that is about {@code servers}. */
    Survey only(Set<RaftPeerId> servers) {
        Survey part = new Survey(new LinkedHashMap<>(replies), new LinkedHashMap<>(silent));
        part.replies.keySet().removeIf(server -> !servers.contains(server.getId()));
        part.silent.keySet().removeIf(server -> !servers.contains(server.getId()));
        return part;
    }

    /** The ids of {@link #around}, and that of this server if a referral leads to it. */
    Set<RaftPeerId> reachedFrom(Collection<RaftPeerId> first, Set<RaftPeerId> members) {
        Map<RaftPeerId, Referral> byId = new HashMap<>();
        replies.forEach((server, reply) -> byId.put(server.getId(), reply));
        Set<RaftPeerId> reached = new HashSet<>();
        for (Deque<RaftPeerId> pending = new ArrayDeque<>(first); !pending.isEmpty(); ) {
            RaftPeerId server = pending.remove();
            Referral reply = byId.get(server);
            if (reached.add(server) && reply != null && (reply.runsApplication() || !members.contains(server))) {
                pending.addAll(Trail.ids(reply.members()));
                if (!reply.record().origin().mayBeOutdated()) {
                    pending.addAll(reply.record().trail().current());
                } else if (reply.record().origin().returns()) {
                    pending.addAll(reply.record().origin().founders());
                }
            }
        }
        return reached;
    }

    /** Returns {@code holders}, and each server whose {@link Witnesses} lead to them. */
    Set<RaftPeerId> leadingTo(Set<RaftPeerId> holders) {
        Set<RaftPeerId> leading = new HashSet<>(holders);
        Predicate<Referral> leads = reply -> !reply.record().origin().mayBeOutdated()
                && reply.record().trail().witnesses().includeOneOf(leading);
        boolean hasGrown = true;
        while (hasGrown) {
            hasGrown = leading.addAll(Trail.ids(servers(leads)));
        }
        return leading;
    }

    /** Joins the ids of at least one server for a sentence. */
    static String names(List<RaftPeer> servers) {
        return LogIdentity.names(servers.stream().map(RaftIds::nodeId).sorted().toList());
    }
}
