package io.filereplication.membership;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.NodeId;
import io.filereplication.membership.Link.Assessment;
import io.filereplication.membership.Link.Probe;
import io.filereplication.membership.Link.State;
import io.filereplication.membership.Reachability.Backlog;
import io.filereplication.membership.Reachability.Heartbeat;
import io.filereplication.membership.Reachability.Sample;
import io.filereplication.status.ReachReport;
import java.io.IOException;
import java.net.ConnectException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletionException;
import java.util.stream.Stream;
import org.apache.ratis.protocol.exceptions.RaftException;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Tables of histories and their assessments. A history is a list of phases, such as {@code 3 RAFT DATA; 4 RAFT}. Each
 * phase has a number of rounds, and the {@link Fact}s of each of them.
 */
final class LinkTest {
    private static final NodeId SELF = NodeId.of("n1");
    private static final NodeId MEMBER = NodeId.of("n2");

    private final Link link = new Link(SELF, MEMBER);
    private final List<Integer> connectionTests = new ArrayList<>();
    private int round;
    private long confirmed;
    private long arrivedBytes;
    private boolean isProbePending;
    private boolean isLinkFull;

    private enum Fact {
        /** The Raft port replies to the poll. */
        RAFT,
        /** The data port accepts a connection. */
        DATA,
        /** The member's report says that it cannot connect to this node's Raft port. */
        INBOUND,
        /** The report says neither that, nor that the member reaches this node. */
        UNDECIDED,
        /** The follower replies to a heartbeat. */
        BEAT,
        /** Its last reply is older than the round, but within the minimum election timeout. */
        QUIET,
        /** Its last reply is within the maximum election timeout. */
        LATE,
        ENTRIES,
        COMMIT,
        PROPOSALS,
        ELECTION,
        CONFIRMS,
        /** The member replies to the request for its arrivals. */
        REPLIES,
        /** That reply shows new bytes. */
        RECEIVES,
        /** The end of a pending large probe. Without one of these four, it stays pending. */
        PASSES,
        REJECTED,
        REFUSED,
        FAILS,
        LISTENER,
        /** The node catches up, and is not yet in the configuration. */
        JOINING,
        STARTING,
        /** This process was paused before the round. */
        RESUMED,
        FULL,
        /** The entries to another member are blocked. */
        SUSPECT
    }

    private Assessment after(String history) {
        for (String phase : history.split("; ", -1)) {
            String[] words = phase.split(" ", -1);
            List<Fact> facts = Stream.of(words).skip(1).map(Fact::valueOf).toList();
            for (int left = Integer.parseInt(words[0]); left > 0; left--) {
                run(facts);
            }
        }
        return link.assessment(isLinkFull);
    }

    /** Runs one round in the order of {@link Reachability}. */
    private void run(List<Fact> facts) {
        round++;
        isLinkFull = facts.contains(Fact.FULL);
        confirmed += facts.contains(Fact.CONFIRMS) ? 1 : 0;
        link.observe(
                new Sample(backlog(facts), heartbeat(facts), confirmed, facts.contains(Fact.LISTENER)),
                facts.contains(Fact.STARTING));
        if (link.assessment(isLinkFull).needsConnectionTest()) {
            connectionTests.add(round);
        }
        Set<Probe> due =
                link.countEntriesRound(!facts.contains(Fact.JOINING), facts.contains(Fact.SUSPECT), isLinkFull);
        isProbePending |= due.contains(Probe.LARGE) && link.begin(Probe.LARGE);
        if (due.contains(Probe.ARRIVALS) && (facts.contains(Fact.REPLIES) || facts.contains(Fact.RECEIVES))) {
            arrivedBytes += facts.contains(Fact.RECEIVES) ? 1 : 0;
            link.onArrivals(arrivedBytes);
        }
        link.countPortRound(facts.contains(Fact.RESUMED));
        for (Fact fact : facts) {
            switch (fact) {
                case RAFT -> link.onReport(report(facts));
                case DATA -> link.onDataPortProbeEnd(null);
                case PASSES -> endProbe(null);
                case REJECTED -> endProbe(new RaftException("the server is starting"));
                case REFUSED -> endProbe(new IOException(new ConnectException()));
                case FAILS -> endProbe(new IOException("no reply"));
                default -> {}
            }
        }
    }

    private void endProbe(@Nullable Throwable failure) {
        if (isProbePending) {
            isProbePending = false;
            link.onLargeProbeEnd(failure);
            link.end(Probe.LARGE);
        }
    }

    private static ReachReport report(List<Fact> facts) {
        Set<NodeId> raftBlocked = facts.contains(Fact.INBOUND) ? Set.of(SELF) : Set.of();
        Set<NodeId> reached = raftBlocked.isEmpty() && !facts.contains(Fact.UNDECIDED) ? Set.of(SELF) : Set.of();
        return new ReachReport(MEMBER, true, true, 1, reached, raftBlocked, Set.of(), Set.of(), Map.of(), 0);
    }

    private static Backlog backlog(List<Fact> facts) {
        return first(
                facts,
                Map.of(
                        Fact.ENTRIES, Backlog.ENTRIES,
                        Fact.COMMIT, Backlog.HEARTBEAT,
                        Fact.PROPOSALS, Backlog.PROPOSALS,
                        Fact.ELECTION, Backlog.VOTES),
                Backlog.NONE);
    }

    private static Heartbeat heartbeat(List<Fact> facts) {
        return first(
                facts,
                Map.of(Fact.BEAT, Heartbeat.FRESH, Fact.QUIET, Heartbeat.TIMELY, Fact.LATE, Heartbeat.LATE),
                Heartbeat.NONE);
    }

    private static <T> T first(List<Fact> facts, Map<Fact, T> meanings, T otherwise) {
        return facts.stream()
                .filter(meanings::containsKey)
                .findFirst()
                .map(fact -> meanings.getOrDefault(fact, otherwise))
                .orElse(otherwise);
    }

    @ParameterizedTest(name = "{0}")
    @CsvSource(delimiter = '|', textBlock = """
            new                        | 3                              | DOUBTFUL | DOUBTFUL |
            healthy                    | 9 RAFT DATA                    | OPEN     | OPEN     |
            two lost probes            | 1 RAFT DATA; 2                 | OPEN     | OPEN     |
            three lost probes          | 1 RAFT DATA; 3                 | DOUBTFUL | DOUBTFUL |
            down                       | 1 RAFT DATA; 4                 | BLOCKED  | BLOCKED  |
            down for long              | 1 RAFT DATA; 99                | BLOCKED  | BLOCKED  |
            only heartbeats pass       | 1 RAFT DATA; 99 BEAT           | DOUBTFUL | BLOCKED  |
            data port, not yet stable  | 1 RAFT DATA; 5 RAFT            | OPEN     | BLOCKED  |
            data port                  | 1 RAFT DATA; 6 RAFT            | OPEN     | BLOCKED  | this node cannot connect to the data port of it
            repaired                   | 9 RAFT; 1 RAFT DATA            | OPEN     | OPEN     |
            inbound, not yet stable    | 1 RAFT DATA; 3 RAFT DATA INBOUND | OPEN   | OPEN     |
            inbound                    | 1 RAFT DATA; 4 RAFT DATA INBOUND | OPEN   | OPEN     | it cannot connect to the Raft port of this node
            slow start of this node    | 15 RAFT DATA INBOUND           | OPEN     | OPEN     |
            slow restart of the member | 1 RAFT DATA; 9; 3 RAFT DATA UNDECIDED; 15 RAFT DATA INBOUND | OPEN | OPEN |
            blocked after a slow start | 5 RAFT DATA INBOUND; 1 RAFT DATA; 4 RAFT DATA INBOUND | OPEN | OPEN | it cannot connect to the Raft port of this node
            data port, from the start  | 6 RAFT UNDECIDED               | OPEN     | BLOCKED  | this node cannot connect to the data port of it
            inbound, from the start    | 16 RAFT DATA INBOUND           | OPEN     | OPEN     | it cannot connect to the Raft port of this node
            after a pause              | 1 RAFT DATA; 1 RAFT DATA RESUMED; 14 RAFT DATA INBOUND | OPEN | OPEN |
            long after a pause         | 1 RAFT DATA; 1 RAFT DATA RESUMED; 15 RAFT DATA INBOUND | OPEN | OPEN | it cannot connect to the Raft port of this node
            a pause hides no report    | 9 RAFT; 1 RAFT RESUMED         | OPEN     | BLOCKED  | this node cannot connect to the data port of it
            full link                  | 60 RAFT DATA INBOUND FULL      | OPEN     | OPEN     |
            full link, after a minute  | 61 RAFT DATA INBOUND FULL      | OPEN     | OPEN     | it cannot connect to the Raft port of this node
            """)
    void ports(String name, String history, State raft, State data, @Nullable String obstacle) {
        Assessment assessment = after(history);

        assertThat(assessment.raft()).isEqualTo(raft);
        assertThat(assessment.data()).isEqualTo(data);
        assertThat(assessment.obstacle() == null ? null : assessment.obstacle().describe("it"))
                .isEqualTo(obstacle);
    }

    @Test
    void aBlockedDataPortIsReportedWithTheDialledAddresses() {
        String dialled = "192.0.2.1:6002 (Connect timed out) or 192.0.2.2:6002 (Connection refused)";
        link.onDataPortProbeEnd(
                new CompletionException(new ConnectException(dialled).initCause(new IOException("the last one"))));

        assertThat(after("7 RAFT").obstacle().describe("it"))
                .isEqualTo("this node cannot connect to the data port of it at " + dialled);
    }

    @ParameterizedTest(name = "{0}")
    @CsvSource(delimiter = '|', textBlock = """
            idle                          | 99 RAFT BEAT                                             | OPEN
            short wait                    | 3 RAFT BEAT ENTRIES                                      | OPEN
            longer wait                   | 4 RAFT BEAT ENTRIES                                      | DOUBTFUL
            wrong MTU, after 9 s          | 10 RAFT BEAT ENTRIES                                     | DOUBTFUL
            wrong MTU, after 10 s         | 11 RAFT BEAT ENTRIES                                     | BLOCKED
            the first probe times out     | 9 RAFT BEAT ENTRIES; 1 RAFT BEAT ENTRIES FAILS; 1 RAFT BEAT ENTRIES | BLOCKED
            full link, after 29 s         | 30 RAFT BEAT ENTRIES FULL                                | DOUBTFUL
            full link, after 30 s         | 31 RAFT BEAT ENTRIES FULL                                | BLOCKED
            proposals                     | 1 RAFT; 11 RAFT PROPOSALS                                | BLOCKED
            listener                      | 11 QUIET ENTRIES REPLIES                                 | BLOCKED
            an election hides no stall    | 5 RAFT BEAT ENTRIES; 6 RAFT ELECTION                     | BLOCKED
            another link is blocked       | 10 RAFT BEAT SUSPECT                                     | BLOCKED
            TLS handshakes hang           | 1 RAFT; 13 BEAT ENTRIES CONFIRMS                         | BLOCKED
            confirmations                 | 99 RAFT BEAT ENTRIES CONFIRMS                            | OPEN
            slow link                     | 99 RAFT BEAT ENTRIES RECEIVES                            | OPEN
            slow disk                     | 99 RAFT BEAT ENTRIES PASSES                              | OPEN
            starting server               | 99 RAFT BEAT ENTRIES REJECTED                            | OPEN
            killed                        | 1 RAFT BEAT; 99 QUIET ENTRIES REFUSED                    | OPEN
            paused or switched off        | 1 RAFT BEAT; 15 QUIET ENTRIES                            | DOUBTFUL
            paused during a probe         | 5 RAFT BEAT ENTRIES; 15 QUIET ENTRIES                    | DOUBTFUL
            resumed                       | 3 BEAT ENTRIES; 15 QUIET ENTRIES; 3 BEAT ENTRIES         | DOUBTFUL
            no probe is pending           | 99 RAFT BEAT ENTRIES FAILS                               | DOUBTFUL
            only earlier probes were late | 5 RAFT BEAT ENTRIES; 1 RAFT BEAT ENTRIES CONFIRMS FAILS; 99 RAFT BEAT ENTRIES FAILS | DOUBTFUL
            rare heartbeats               | 1 BEAT ENTRIES; 3 QUIET ENTRIES; 1 BEAT ENTRIES; 3 QUIET ENTRIES; 1 BEAT ENTRIES; 2 QUIET ENTRIES | BLOCKED
            slow join                     | 99 BEAT ENTRIES JOINING                                  | OPEN
            just added                    | 99 BEAT ENTRIES JOINING; 10 BEAT ENTRIES                 | DOUBTFUL
            silent                        | 99 ENTRIES                                               | OPEN
            blocked without a backlog     | 11 RAFT BEAT ENTRIES; 99 RAFT                            | BLOCKED
            blocked despite confirmations | 11 RAFT BEAT ENTRIES; 99 RAFT BEAT ENTRIES CONFIRMS      | BLOCKED
            repaired                      | 11 RAFT BEAT ENTRIES; 1 RAFT PASSES                      | OPEN
            blocked, and silent for 20 s  | 11 BEAT ENTRIES; 20 ENTRIES                              | BLOCKED
            blocked, and then down        | 11 BEAT ENTRIES; 21 QUIET ENTRIES                        | OPEN
            """)
    void entries(String name, String history, State entries) {
        Assessment assessment = after(history);

        assertThat(assessment.entries()).isEqualTo(entries);
        assertThat(assessment.dropsEntries()).isEqualTo(entries == State.BLOCKED);
    }

    @ParameterizedTest(name = "{0}")
    @CsvSource(delimiter = '|', textBlock = """
            idle                  | 40 RAFT BEAT                       | []
            stalled entries       | 40 BEAT ENTRIES                    | [2, 9, 17, 33]
            missing commit        | 5 BEAT COMMIT                      | [2]
            confirmations         | 40 BEAT ENTRIES CONFIRMS           | []
            slow link             | 40 BEAT ENTRIES RECEIVES           | [2]
            late, but replying    | 1 RAFT BEAT; 5 RAFT LATE COMMIT    | [3]
            late, and down        | 40 LATE COMMIT                     | []
            late listener         | 1 BEAT; 5 LATE COMMIT LISTENER     | [3]
            no leader             | 1 RAFT; 5 RAFT ELECTION            | [3]
            proposals             | 40 RAFT PROPOSALS                  | []
            starting server       | 20 BEAT ENTRIES STARTING; 5 BEAT ENTRIES | [22]
            """)
    void roundsWithATestOfTheConnection(String name, String history, String rounds) {
        var _ = after(history);

        assertThat(connectionTests).hasToString(rounds);
    }

    @Test
    void aFollowerThatFallsSilentHasNotAdvanced() {
        var unused = after("2 RAFT BEAT ENTRIES");
        long progress = link.connectionProgress();

        unused = after("3 RAFT LATE ENTRIES");
        assertThat(link.connectionProgress()).isEqualTo(progress);
        unused = after("1 RAFT BEAT ENTRIES");
        assertThat(link.connectionProgress()).isGreaterThan(progress);
    }
}
