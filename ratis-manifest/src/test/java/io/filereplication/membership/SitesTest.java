package io.filereplication.membership;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.fetch.Chain;
import io.filereplication.fetch.PeerHealth;
import io.filereplication.fetch.Routes;
import io.filereplication.status.MemberRequests;
import io.filereplication.status.MemberTransport;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Tests how voters order the relay chain by site. They probe each other in a random order in each round, and every step
 * asserts that there is no circular wait.
 */
final class SitesTest {
    /** Marks a node without a site, which reports and orders the chain as release 0.4.0 does. */
    private static final char NO_SITE = '-';

    private static final int SETTLING_ROUNDS = 8;

    private final Set<NodeId> voters = new TreeSet<>();
    private final Map<NodeId, Node> running = new TreeMap<>();
    private final Random random = new Random(1);
    /**
     * Records which member may be waiting for which relay. An entry is removed only when both nodes' chain orders rule
     * it out, because either node can keep a request pending.
     */
    private final Set<Wait> waits = new HashSet<>();

    private NodeId origin = id(1);

    private record Wait(Node member, Node relay) {}

    private final class Node implements MemberTransport {
        final NodeId self;
        final String site;
        final Reachability reachability;
        final Chain chain;

        Node(NodeId self, char site) {
            this.self = self;
            this.site = site == NO_SITE ? "" : String.valueOf(site);
            reachability = new Reachability(self, this, () -> voters, this::connect, () -> true, () -> true);
            chain = new Routes(self, () -> voters, new PeerHealth(() -> 0), (peer, file, at, n, end) -> false, () -> 0)
                    .chain();
            chain.arrange(Map.of(), any -> site == NO_SITE);
        }

        private CompletableFuture<Node> connect(NodeId voter) {
            return running.containsKey(voter)
                    ? CompletableFuture.completedFuture(running.get(voter))
                    : CompletableFuture.failedFuture(new IOException("refused"));
        }

        @Override
        public Set<NodeId> others() {
            return voters.stream().filter(voter -> !voter.equals(self)).collect(Collectors.toSet());
        }

        @Override
        public CompletableFuture<ByteString> send(NodeId member, ByteString request) {
            return connect(member).thenApply(node -> reply(node.reachability, request));
        }

        void poll() {
            reachability.probe(_ -> false, false);
            reachability.arrange(chain, site);
        }

        List<NodeId> relays() {
            Lsn lsn = new Lsn(1, 0);
            return chain.relays(new FileEntry(
                    FilePath.of("large"), Sha256.OF_EMPTY, 1 << 30, origin, Instant.EPOCH, Attributes.NONE, lsn, lsn));
        }
    }

    /** Replies to a probe as a real node does. */
    static ByteString reply(Reachability receiver, ByteString request) {
        return new MemberRequests(null, null, null, null, null, receiver::report, receiver.quiet(), null, _ -> 0, null)
                .handle(request)
                .orElseThrow();
    }

    @ParameterizedTest
    @CsvSource({
        "aba,    1, n2<n3 n3<n1",
        "aba,    2, n1<n3 n3<n2",
        "ababa,  1, n2<n5 n3<n1 n4<n2 n5<n3",
        "ababa,  3, n1<n5 n2<n4 n4<n1 n5<n3",
        "ababa,  4, n1<n5 n2<n4 n3<n1 n5<n2",
        "abcabc, 2, n1<n4 n3<n1 n4<n5 n5<n2 n6<n3",
        "aaaaa,  3, n1<n5 n2<n1 n4<n3 n5<n4",
    })
    void theRelayChainEntersEachSiteOnlyOnce(String sites, int from, String expected) {
        origin = id(from);
        start(sites);

        assertThat(sources()).isEqualTo(expected);
    }

    @Test
    void theRelayChainIsOrderedByNodeIdWhileAnyVoterHasNoSite() {
        start("aba-a");
        assertThat(sources()).isEqualTo("n2<n1 n3<n2 n4<n3 n5<n4");

        restart(4, 'b');
        assertThat(sources()).isEqualTo("n2<n5 n3<n1 n4<n2 n5<n3");

        add(6, NO_SITE);
        assertThat(sources()).isEqualTo("n2<n1 n3<n2 n4<n3 n5<n4 n6<n5");
    }

    @Test
    void theRelayChainSkipsAStoppedVoterAndStaysOrderedBySite() {
        start("ababa");

        stop(5);

        assertThat(sources()).isEqualTo("n2<n3 n3<n1 n4<n2");
    }

    /** The restarted n3 cannot learn the site of n6, which the others remember. */
    @Test
    void votersThatDisagreeOnTheChainOrderRelayOnlyWithinTheirOwnSite() {
        start("ababab");
        stop(6);

        restart(3, 'a');

        assertThat(sources()).isEqualTo("n2<n1 n3<n1 n4<n2 n5<n3");
    }

    @Test
    void aNodeThatHasNotProbedItsPeersOrdersTheRelayChainByNodeId() {
        start("aba");
        Node unprobed = new Node(id(3), 'a');

        unprobed.reachability.arrange(unprobed.chain, "a");

        assertThat(unprobed.relays()).containsExactly(id(2));
    }

    @Test
    void relayingNeverDeadlocksWhileVotersJoinLeaveOrChangeTheirSite() {
        start("ababa");
        for (int step = 0; step < 60; step++) {
            int number = 2 + random.nextInt(5);
            char site = "aaabbbc-".charAt(random.nextInt(8));
            if (!voters.contains(id(number))) {
                add(number, site);
            } else if (random.nextInt(3) > 0) {
                restart(number, site);
            } else {
                stop(number);
                if (random.nextBoolean()) {
                    voters.remove(id(number));
                    runRounds(SETTLING_ROUNDS);
                }
            }
        }
    }

    private void start(String sites) {
        for (int i = 0; i < sites.length(); i++) {
            voters.add(id(i + 1));
            running.put(id(i + 1), new Node(id(i + 1), sites.charAt(i)));
        }
        runRounds(SETTLING_ROUNDS);
    }

    private void add(int number, char site) {
        voters.add(id(number));
        running.put(id(number), new Node(id(number), site));
        runRounds(SETTLING_ROUNDS);
    }

    private void stop(int number) {
        Node stopped = running.remove(id(number));
        waits.removeIf(wait -> wait.member() == stopped || wait.relay() == stopped);
        runRounds(SETTLING_ROUNDS);
    }

    private void restart(int number, char site) {
        stop(number);
        add(number, site);
    }

    private void runRounds(int rounds) {
        for (int round = 0; round < rounds; round++) {
            List<Node> order = new ArrayList<>(running.values());
            Collections.shuffle(order, random);
            for (Node node : order) {
                node.poll();
                assertNoCircularWait();
            }
        }
    }

    /**
     * Asserts that there is no circular wait. All relays of a member are considered, because a filter or a failure can
     * make it wait for any of them.
     */
    private void assertNoCircularWait() {
        waits.removeIf(wait -> wait.member().chain.feeds(wait.relay().self, origin)
                && !wait.relay().chain.feeds(wait.member().self, origin));
        for (Node node : running.values()) {
            node.relays().stream()
                    .filter(running::containsKey)
                    .forEach(relay -> waits.add(new Wait(node, running.get(relay))));
        }
        Set<Wait> stuck = new HashSet<>(waits);
        for (int i = 0; i < running.size(); i++) {
            Set<Node> waiting = stuck.stream().map(Wait::member).collect(Collectors.toSet());
            stuck.removeIf(wait -> !waiting.contains(wait.relay()));
        }
        assertThat(stuck.stream().map(wait -> wait.member().self + "<" + wait.relay().self))
                .isEmpty();
    }

    /** Each member with its first source: {@code n2<n3} means that n2 fetches from n3. */
    private String sources() {
        return running.values().stream()
                .filter(node -> !node.self.equals(origin))
                .map(node ->
                        node.self + "<" + node.relays().stream().findFirst().orElse(origin))
                .collect(Collectors.joining(" "));
    }

    private static NodeId id(int number) {
        return NodeId.of("n" + number);
    }
}
