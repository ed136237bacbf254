package io.filereplication.membership;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.fetch.FetchException;
import io.filereplication.status.MemberLog;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

final class OldMembersTest {
    private static final NodeId N2 = NodeId.of("n2");
    private static final MemberLog WITH_VERSION = MemberLog.newBuilder(N2).build();
    private static final MemberLog WITHOUT_VERSION =
            MemberLog.newBuilder(N2).mayBeTooOld(true).build();

    private final Set<NodeId> members = new HashSet<>(Set.of(NodeId.of("n1"), N2));
    private final List<Runnable> queued = new ArrayList<>();
    private final OldMembers old = new OldMembers(() -> members, this::handshake, queued::add);
    private FetchException.@Nullable Kind failure = FetchException.Kind.UNSUPPORTED_VERSION;
    private int handshakes;

    private void handshake(NodeId member) throws FetchException {
        handshakes++;
        if (failure != null) {
            throw new FetchException(failure, member + " has failed");
        }
    }

    private void poll(@Nullable MemberLog reply) {
        old.onResult(N2, reply);
        queued.forEach(Runnable::run);
        queued.clear();
    }

    @Test
    void aMemberWithoutACommonVersionIsReportedUntilItNamesOne() {
        poll(WITHOUT_VERSION);
        Problem problem = old.problem().orElseThrow();
        assertThat(problem.code()).isEqualTo(Problem.Code.MEMBER_TOO_OLD);
        assertThat(problem.facts()).containsEntry("members", "n2");
        assertThat(problem.sentence()).endsWith("upgrade n2");

        poll(null);
        assertThat(old.contains(N2)).isTrue();

        poll(WITH_VERSION);
        assertThat(old.problem()).isEmpty();
        assertThat(handshakes).isOne();
    }

    @Test
    void aSupportedMemberWithoutAVersionGetsOneHandshakeUntilItRestarts() {
        poll(WITHOUT_VERSION);
        failure = null;
        poll(WITHOUT_VERSION);
        poll(WITHOUT_VERSION);
        assertThat(old.problem()).isEmpty();
        assertThat(handshakes).isEqualTo(2);

        poll(null);
        failure = FetchException.Kind.UNSUPPORTED_VERSION;
        poll(WITHOUT_VERSION);
        assertThat(old.contains(N2)).isTrue();
    }

    @Test
    void anUnreachableDataPortChangesNoVerdict() {
        failure = FetchException.Kind.UNREACHABLE;
        poll(WITHOUT_VERSION);
        assertThat(old.contains(N2)).isFalse();

        failure = FetchException.Kind.UNSUPPORTED_VERSION;
        poll(WITHOUT_VERSION);
        failure = FetchException.Kind.UNREACHABLE;
        poll(WITHOUT_VERSION);
        assertThat(old.contains(N2)).isTrue();
    }

    @Test
    void aSlowHandshakeIsNotQueuedAgain() {
        old.onResult(N2, WITHOUT_VERSION);
        poll(WITHOUT_VERSION);

        assertThat(handshakes).isOne();
    }

    @Test
    void aRemovedMemberIsNeitherReportedNorTested() {
        poll(WITHOUT_VERSION);
        members.remove(N2);
        assertThat(old.problem()).isEmpty();

        poll(WITHOUT_VERSION);
        assertThat(handshakes).isOne();
    }
}
