package io.filereplication.departure;

import io.filereplication.client.AdminClient;
import io.filereplication.departure.Referrals.Reply;
import io.filereplication.ids.RaftIds;
import io.filereplication.membership.LogIdentity;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Collection;
import java.util.Deque;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.util.function.CheckedFunction;

/**
 * The replies of all other servers that this server knows, and of all servers that those refer to.
 *
 * @param silent the servers that did not reply, with the reasons
 */
public record Survey(Map<RaftPeer, Reply> replies, Map<RaftPeer, String> silent) {
    /** Further servers count as silent. */
    static final int MAX_SERVERS = 100;

    /** Sends {@code request} to one server after another, beginning with the {@code known} ones. Blocks. */
    public static Survey take(
            RaftPeerId self, Collection<RaftPeer> known, CheckedFunction<RaftPeer, Reply, IOException> request)
            throws InterruptedException {
        Map<RaftPeer, Reply> replies = new LinkedHashMap<>();
        Map<RaftPeer, String> silent = new LinkedHashMap<>();
        Set<RaftPeerId> seen = new HashSet<>(Set.of(self));
        Deque<RaftPeer> pending = new ArrayDeque<>(known);
        while (!pending.isEmpty()) {
            RaftPeer server = pending.remove();
            if (!seen.add(server.getId())) {
                continue;
            }
            if (replies.size() + silent.size() == MAX_SERVERS) {
                silent.put(server, "the search ends after " + MAX_SERVERS + " servers");
                break;
            }
            try {
                Reply reply = request.apply(server);
                replies.put(server, reply);
                pending.addAll(reply.known());
            } catch (IOException | RuntimeException e) {
                silent.put(server, AdminClient.rootCause(e));
            }
            if (Thread.interrupted()) {
                throw new InterruptedException();
            }
        }
        return new Survey(replies, silent);
    }

    /** The servers whose replies match. */
    public List<RaftPeer> servers(Predicate<Reply> wanted) {
        return replies.entrySet().stream()
                .filter(reply -> wanted.test(reply.getValue()))
                .map(Map.Entry::getKey)
                .toList();
    }

    public List<RaftPeer> serving(RaftGroupId group) {
        return servers(reply -> reply.groups().contains(group));
    }

    /** Returns true if every server has replied with a referral, so that the search has missed no server. */
    public boolean isComplete() {
        return silent.isEmpty() && replies.values().stream().allMatch(Reply::hasTrace);
    }

    /** A clause that says why {@code group} may still exist. Empty if all servers have replied that they lack it. */
    public Optional<String> signOf(RaftGroupId group) {
        List<RaftPeer> having = serving(group);
        if (!having.isEmpty()) {
            return Optional.of("that group is still on " + names(having));
        }
        return silent.entrySet().stream()
                .findFirst()
                .map(server -> server.getKey().getId() + " may still have that group, and does not reply ("
                        + server.getValue() + ")");
    }

    /** Joins the ids of at least one server for a sentence. */
    public static String names(List<RaftPeer> servers) {
        return LogIdentity.names(servers.stream().map(RaftIds::nodeId).sorted().toList());
    }
}
