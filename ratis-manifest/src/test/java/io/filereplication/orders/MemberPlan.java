package io.filereplication.orders;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import org.apache.ratis.proto.RaftProtos.RaftConfigurationProto;
import org.apache.ratis.proto.RaftProtos.RaftPeerProto;

/**
 * The members that the operator of an application's group wants. As the manual demands, a removed server never returns.
 * At least three voters stay, because Ratis cannot always complete a change between one and two.
 *
 * <p>Only the nemesis of the application's group changes the plan. The file group follows that group.
 */
final class MemberPlan {
    private static final int MIN_VOTERS = 3;

    record Members(Set<Node> voters, Set<Node> listeners) {
        static Members of(RaftConfigurationProto configuration) {
            return new Members(nodes(configuration.getPeersList()), nodes(configuration.getListenersList()));
        }

        private static Set<Node> nodes(List<RaftPeerProto> peers) {
            return peers.stream().map(peer -> Node.of(peer.getId())).collect(Collectors.toCollection(TreeSet::new));
        }

        Set<Node> all() {
            Set<Node> all = new TreeSet<>(voters);
            all.addAll(listeners);
            return all;
        }
    }

    private final Set<Node> founders;
    /** The servers that have not been added yet. */
    private final List<Node> spares;
    /** A server must know at its start that it will be a listener. */
    private final Set<Node> futureListeners = new TreeSet<>();

    private final Set<Node> removed = ConcurrentHashMap.newKeySet();
    private Members wanted;

    MemberPlan(Random random) {
        List<Node> servers = new ArrayList<>(Node.SERVERS);
        Collections.shuffle(servers, random);
        founders = new TreeSet<>(servers.subList(0, MIN_VOTERS));
        spares = new ArrayList<>(servers.subList(MIN_VOTERS, servers.size()));
        spares.stream().filter(_ -> random.nextInt(3) == 0).forEach(futureListeners::add);
        wanted = new Members(founders, Set.of());
    }

    Set<Node> founders() {
        return founders;
    }

    boolean isListener(Node node) {
        return futureListeners.contains(node);
    }

    /** Returns true if the operator has ever tried to remove this server. */
    boolean isRemoved(Node node) {
        return removed.contains(node);
    }

    Members wanted() {
        return wanted;
    }

    /** Removes a member, adds one, or does both at once. */
    void advance(Random random) {
        Set<Node> voters = new TreeSet<>(wanted.voters());
        Set<Node> listeners = new TreeSet<>(wanted.listeners());
        boolean isLarge = wanted.all().size() > MIN_VOTERS;
        boolean adds = !spares.isEmpty() && (!isLarge || random.nextBoolean());
        if (adds) {
            Node added = spares.removeLast();
            (isListener(added) ? listeners : voters).add(added);
        }
        List<Node> removable = new ArrayList<>(wanted.listeners());
        if (voters.size() > MIN_VOTERS) {
            removable.addAll(wanted.voters());
        }
        if (!removable.isEmpty() && (!adds || random.nextBoolean())) {
            Node leaving = removable.get(random.nextInt(removable.size()));
            removed.add(leaving);
            voters.remove(leaving);
            listeners.remove(leaving);
        }
        wanted = new Members(voters, listeners);
    }
}
