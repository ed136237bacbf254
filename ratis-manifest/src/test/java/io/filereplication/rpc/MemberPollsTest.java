package io.filereplication.rpc;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.NodeId;
import io.filereplication.status.ReachReport;
import io.filereplication.status.RemovalNotice;
import io.filereplication.status.proto.StatusProtocol.PollReplyProto;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class MemberPollsTest {
    private static final RaftPeer PEER =
            RaftPeer.newBuilder().setId("n2").setAddress("127.0.0.1:2").build();

    private final List<RaftGroupId> groups =
            Stream.generate(RaftGroupId::randomId).limit(40).toList();
    private final RaftGroupId first = groups.get(0);
    private final List<PollReplyProto> replies = new ArrayList<>();
    private long nanos;
    private final MemberPolls far =
            new MemberPolls(NodeId.of("n2"), (peer, poll) -> new CompletableFuture<>(), () -> nanos);
    private final MemberPolls near = new MemberPolls(
            NodeId.of("n1"),
            (peer, poll) -> {
                replies.add(far.reply(poll));
                return CompletableFuture.completedFuture(replies.get(replies.size() - 1));
            },
            () -> nanos);

    @BeforeEach
    void addGroups() {
        for (RaftGroupId group : groups) {
            near.add(group, (requester, request) -> Optional.empty());
            far.add(group, (requester, request) -> text(group + " for " + requester));
        }
    }

    @Test
    void allGroupsShareOnePollAndGetTheirOwnReplies() {
        assertThat(groups).allSatisfy(group -> assertThat(poll(group)).isEqualTo(text(group + " for n1")));

        assertThat(replies).hasSize(1);
    }

    @Test
    void repliesAreSentAgainOnlyAfterAChange() {
        assertThat(poll(first)).isPresent();
        nextRound();
        assertThat(poll(first)).isEqualTo(text(first + " for n1"));
        assertThat(replies.get(1).getGroupsList()).isEmpty();

        far.add(first, (requester, request) -> text("changed"));
        nextRound();

        assertThat(poll(first)).isEqualTo(text("changed"));
    }

    @Test
    void aGroupThatHasLeftTheMemberHasNoReply() throws Exception {
        AutoCloseable served = far.add(first, (requester, request) -> text("here"));
        assertThat(poll(first)).isPresent();

        served.close();
        nextRound();

        assertThat(poll(first)).isEmpty();
        assertThat(poll(groups.get(1))).isPresent();
    }

    @Test
    void aNewGroupDoesNotGetTheReplyOfAnEarlierOneWithItsId() {
        assertThat(poll(first)).isPresent();
        nanos++;

        near.add(first, (requester, request) -> Optional.empty());

        assertThat(poll(first)).isEmpty();
    }

    @Test
    void aServerDoesNotReplyForTheFormerOwnerOfItsAddress() {
        RaftPeer former = RaftPeer.newBuilder(PEER).setId("n3").build();

        assertThat(near.poll(first, former, ReachReport.REQUEST).join()).isEmpty();
    }

    @Test
    void aRequestWithAnEffectReachesNoGroup() {
        assertThat(near.poll(first, PEER, RemovalNotice.REQUEST).join()).isEmpty();
    }

    @Test
    void aLargeRequestReachesNoGroup() {
        // A field that occurs again is valid in protobuf.
        ByteString large = ByteString.copyFrom(Collections.nCopies(1024, ReachReport.REQUEST));

        assertThat(near.poll(first, PEER, large).join()).isEmpty();
    }

    @Test
    void aReplyDoesNotRevealTheIdOfAGroup() {
        assertThat(poll(first)).isPresent();

        assertThat(replies.get(0).getGroupsList())
                .hasSameSizeAs(groups)
                .noneMatch(each -> each.getGroup().equals(first.toByteString()));
    }

    @Test
    void aGroupThatFailsDoesNotAffectTheOthers() {
        far.add(first, (requester, request) -> {
            throw new IllegalStateException("closed");
        });

        assertThat(poll(first)).isEmpty();
        assertThat(poll(groups.get(1))).isPresent();
    }

    @Test
    void aGroupThatHangsIsLeftOutOfLaterPolls() {
        AtomicReference<List<Optional<ByteString>>> meanwhile = new AtomicReference<>();
        MemberPolls third = new MemberPolls(
                NodeId.of("n3"), (peer, poll) -> CompletableFuture.completedFuture(far.reply(poll)), () -> nanos);
        groups.forEach(group -> third.add(group, (requester, request) -> Optional.empty()));
        far.add(first, (requester, request) -> {
            if (requester.value().equals("n1")) {
                nextRound();
                meanwhile.set(Stream.of(first, groups.get(1))
                        .map(group ->
                                third.poll(group, PEER, ReachReport.REQUEST).join())
                        .toList());
            }
            return text("late");
        });

        assertThat(poll(first)).isEqualTo(text("late"));

        assertThat(meanwhile.get()).containsExactly(Optional.empty(), text(groups.get(1) + " for n3"));
    }

    private void nextRound() {
        nanos += Duration.ofSeconds(1).toNanos();
    }

    private Optional<ByteString> poll(RaftGroupId group) {
        return near.poll(group, PEER, ReachReport.REQUEST).join();
    }

    private static Optional<ByteString> text(String text) {
        return Optional.of(ByteString.copyFromUtf8(text));
    }
}
