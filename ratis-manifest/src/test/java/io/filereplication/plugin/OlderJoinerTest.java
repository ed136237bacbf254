package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.manifest.LogEntries;
import io.filereplication.plugin.MemberChangeException.Kind;
import io.filereplication.status.proto.StatusProtocol.PollReplyProto;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.thirdparty.io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.ServerCallHandler;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** A group of one has enabled the newest log format, and gets a second server, which names the format of the test. */
@Tag("slow")
class OlderJoinerTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(1);
    private static final String REJECTION =
            "understands only log format 1, but the group has enabled format " + LogEntries.FORMAT;
    /** Release 2.0.0 leaves the field out. */
    private static final int UNNAMED = 0;

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final EmbeddedMember n1 = cluster.member("n1");
    private final EmbeddedMember n2 = cluster.member("n2");

    private volatile int namedFormat = 1;
    /** The number of the next polls that get no reply. */
    private final AtomicInteger silentPolls = new AtomicInteger();

    /** Changes the replies of {@link #n2} to polls. */
    private final class OtherRelease implements ServerInterceptor {
        @Override
        public <Q, R> ServerCall.Listener<Q> interceptCall(
                ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
            if (call.getMethodDescriptor().getFullMethodName().endsWith("/poll") && silentPolls.getAndDecrement() > 0) {
                return new ServerCall.Listener<>() {};
            }
            return next.startCall(
                    new SimpleForwardingServerCall<>(call) {
                        @Override
                        @SuppressWarnings("unchecked")
                        public void sendMessage(R message) {
                            super.sendMessage(
                                    message instanceof PollReplyProto reply
                                            ? (R) reply.toBuilder()
                                                    .setNewestFormat(namedFormat)
                                                    .build()
                                            : message);
                        }
                    },
                    headers);
        }
    }

    private Parameters ofOtherRelease() {
        Parameters parameters = new Parameters();
        GrpcConfigKeys.Server.setServicesCustomizer(parameters, (builder, _) -> builder.intercept(new OtherRelease()));
        return parameters;
    }

    private static void awaitNewestFormat(ReplicatedGroup group) {
        await().atMost(TIMEOUT).until(() -> group.parts().manifest.enabledFormat() == LogEntries.FORMAT);
    }

    private ReplicatedGroup startNodes(EmbeddedMember joining) throws IOException {
        ReplicatedGroup group = cluster.start(n1.nodeBuilder(cluster.group(n1))).group();
        RaftGroup waiting = joining.equals(n2) ? cluster.group() : cluster.group(joining);
        cluster.start(joining.nodeBuilder(waiting).setParameters(ofOtherRelease()));
        awaitNewestFormat(group);
        return group;
    }

    private void assertRejected(ReplicatedGroup group, MemberChange change, RaftPeer joining) throws Exception {
        assertThatThrownBy(() -> change.add(joining, TIMEOUT))
                .isInstanceOfSatisfying(
                        MemberChangeException.class, e -> assertThat(e.kind()).isEqualTo(Kind.NOT_READY))
                .hasMessageContainingAll("n2", REJECTION, "upgrade");
        assertThat(group.parts().members().all()).containsExactly(n1.peer());
        cluster.put(group, "a");
    }

    @Test
    void anOlderVoterIsRejectedEvenByForceAndAfterSilence() throws Exception {
        ReplicatedGroup group = startNodes(n2);
        assertRejected(group, group.changeMembers(), n2.peer());

        silentPolls.set(1);
        assertRejected(group, group.changeMembers().force(), n2.peer());
    }

    @Test
    void anOlderListenerIsRejected() throws Exception {
        ReplicatedGroup group = startNodes(n2.asListener());

        assertRejected(group, group.changeMembers(), n2.asListener().peer());
    }

    @Test
    void aNodeThatNamesNoFormatJoinsIfItsHandshakeIsThatOfFormat2() throws Exception {
        namedFormat = UNNAMED;
        ReplicatedGroup group = startNodes(n2);

        assertThat(group.changeMembers().add(n2.peer(), TIMEOUT)).containsExactlyInAnyOrder(n1.peer(), n2.peer());
    }

    @Test
    void aNodeThatJoinsByItselfReportsTheRejectionAndIsAddedAfterItsUpgrade() throws Exception {
        ReplicatedGroup group = cluster.start(n1.configured(List.of(n1))).group();
        awaitNewestFormat(group);

        FileReplicationNode joining = cluster.start(
                n2.configured(List.of(n1, n2), "node.join", "true").setParameters(ofOtherRelease()));

        cluster.awaitProblem(joining, REJECTION);
        assertThat(group.parts().members().all()).hasSize(1);
        namedFormat = LogEntries.FORMAT;
        await().atMost(TIMEOUT).until(() -> group.parts().members().all().size() == 2);
    }

    @Test
    void theFilesDoNotFollowTheApplicationToAnOlderServer() throws Exception {
        FileReplicationServer first = cluster.start(n1.builder(cluster.group(n1)));
        cluster.put(first, "a");
        ReplicatedGroup group = first.group(cluster.id());
        awaitNewestFormat(group);
        cluster.start(n2.builder(cluster.group()).setParameters(ofOtherRelease()));

        cluster.setVoters(List.of(first), List.of(n1.peer(), n2.peer()));

        await().atMost(TIMEOUT)
                .untilAsserted(() -> assertThat(group.parts().status.local.problems())
                        .anyMatch(problem -> problem.sentence().contains(REJECTION)));
        assertThat(group.parts().members().all()).hasSize(1);
        cluster.put(first, "b");
    }
}
