package io.filereplication.fetch;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.time.ManualScheduler;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

class OriginFirstResolverTest {
    private static final NodeId SELF = NodeId.of("n1");
    private static final NodeId ORIGIN = NodeId.of("n2");
    private static final FilePath PATH = FilePath.of("a/b");

    private final ManualScheduler scheduler = new ManualScheduler();
    private final PeerHealth health = new PeerHealth(scheduler);
    private final Set<NodeId> members =
            new HashSet<>(Set.of(SELF, ORIGIN, NodeId.of("n3"), NodeId.of("n4"), NodeId.of("n5")));
    private final OriginFirstResolver resolver = new OriginFirstResolver(SELF, () -> members, health);

    private List<NodeId> candidates() {
        return resolver.candidates(ORIGIN, PATH);
    }

    @Test
    void asksTheOriginFirstThenEveryOtherMemberButNotThisNode() {
        assertThat(candidates()).hasSize(4).startsWith(ORIGIN).doesNotContain(SELF);
        assertThat(resolver.candidates(SELF, PATH)).hasSize(4).doesNotContain(SELF);
    }

    @Test
    void onlyCurrentMembersAreCandidates() {
        members.remove(ORIGIN);
        assertThat(candidates()).hasSize(3).doesNotContain(ORIGIN);
        members.clear();
        assertThat(candidates()).isEmpty();
    }

    /** A busy origin is asked last, and files are spread over the other members. */
    @Test
    void spreadsFilesOverTheOtherMembersWhenTheOriginIsBusy() {
        health.wasBusy(ORIGIN);
        Set<NodeId> first = new HashSet<>();
        for (int i = 0; i < 100; i++) {
            List<NodeId> order = resolver.candidates(ORIGIN, FilePath.of("dir/file-" + i));
            assertThat(order).endsWith(ORIGIN);
            first.add(order.get(0));
        }
        assertThat(first).hasSize(3);
        scheduler.advance(Duration.ofSeconds(3));
        assertThat(candidates()).startsWith(ORIGIN);
    }

    /** An origin that sent a corrupt copy is asked last for this file. */
    @Test
    void anOriginThatSentACorruptCopyIsTriedLastForThatFile() {
        health.sentBadBytes(ORIGIN, PATH);
        assertThat(candidates()).endsWith(ORIGIN);
        assertThat(resolver.candidates(ORIGIN, FilePath.of("another"))).startsWith(ORIGIN);
        scheduler.advance(Duration.ofHours(1));
        assertThat(candidates()).startsWith(ORIGIN);
    }

    @Test
    void anUnreachablePeerIsTriedLastUntilItResponds() {
        health.failed(ORIGIN);
        assertThat(candidates()).endsWith(ORIGIN);
        health.responded(ORIGIN);
        assertThat(candidates()).startsWith(ORIGIN);
        health.failed(ORIGIN);
        scheduler.advance(Duration.ofSeconds(30));
        assertThat(candidates()).startsWith(ORIGIN);
    }

    @Test
    void aPeerIsSkippedForAMinuteAfterAnAuthenticationFailure() {
        health.failedAuthentication(ORIGIN);
        health.failed(ORIGIN);
        scheduler.advance(Duration.ofSeconds(59));
        assertThat(candidates()).hasSize(3).doesNotContain(ORIGIN);
        scheduler.advance(Duration.ofSeconds(1));
        assertThat(candidates()).startsWith(ORIGIN);
    }

    @Test
    void aMoveEndsTheRestOfAPeerButNotItsBadCopies() {
        health.sentBadBytes(ORIGIN, PATH);
        health.failedAuthentication(ORIGIN);

        health.moved(ORIGIN);

        assertThat(resolver.candidates(ORIGIN, FilePath.of("another"))).startsWith(ORIGIN);
        assertThat(candidates()).endsWith(ORIGIN);
    }

    @Test
    void aLateRejectionFromTheFormerAddressStartsNoRest() {
        health.moved(ORIGIN);
        health.failedAuthentication(ORIGIN);
        assertThat(candidates()).endsWith(ORIGIN);

        scheduler.advance(Duration.ofNanos(PeerHealth.MOVING_NANOS));
        health.failedAuthentication(ORIGIN);
        assertThat(candidates()).doesNotContain(ORIGIN);
    }

    @Test
    void theNumberOfRememberedPeerFailuresIsBounded() {
        for (int i = 0; i < 5_000; i++) {
            health.failed(NodeId.of("m" + i));
            health.sentBadBytes(ORIGIN, FilePath.of("p" + i));
        }
        assertThat(health.condition(NodeId.of("m0"))).isEqualTo(PeerHealth.Condition.WELL);
        assertThat(health.condition(NodeId.of("m4999"))).isEqualTo(PeerHealth.Condition.UNREACHABLE);
        assertThat(health.hasBadCopy(ORIGIN, FilePath.of("p0"))).isFalse();
        assertThat(health.hasBadCopy(ORIGIN, FilePath.of("p4999"))).isTrue();
    }
}
