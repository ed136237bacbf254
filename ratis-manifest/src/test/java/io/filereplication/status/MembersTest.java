package io.filereplication.status;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.status.MemberAnswer.Answered;
import io.filereplication.status.MemberAnswer.Silent;
import io.filereplication.time.Callbacks;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.Test;

/** A request to all members gets a result for each of them, also for silent ones. */
class MembersTest {
    private static final NodeId N1 = NodeId.of("n1");
    private static final NodeId N2 = NodeId.of("n2");
    private static final FilePath PATH = FilePath.of("a");
    private static final FileStatus OWN = new FileStatus(N1, 3, new Lsn(1, 0), null);

    private final Map<NodeId, CompletableFuture<ByteString>> replies = new TreeMap<>();
    private final Members members = new Members(
            N1,
            () -> {
                throw new AssertionError("nobody asks for it here");
            },
            path -> OWN,
            new MemberTransport() {
                @Override
                public Set<NodeId> others() {
                    return replies.keySet();
                }

                @Override
                public CompletableFuture<ByteString> send(NodeId member, ByteString request) {
                    return replies.get(member);
                }
            },
            new Callbacks(Runnable::run),
            N2::equals);

    private Map<NodeId, MemberAnswer<FileStatus>> send(Duration timeout) throws Exception {
        return members.file(PATH, timeout).get(30, TimeUnit.SECONDS);
    }

    @Test
    void membersRepliesAreCollectedAndTheOwnReplyNeedsNoTransport() throws Exception {
        FileStatus other = new FileStatus(N2, 4, new Lsn(1, 0), new Lsn(1, 0));
        replies.put(N2, CompletableFuture.completedFuture(StatusMessages.encode(other)));

        assertThat(send(Duration.ofSeconds(30)))
                .containsOnly(Map.entry(N1, new Answered<>(OWN)), Map.entry(N2, new Answered<>(other)));
    }

    @Test
    void aMemberThatFailsIsSilentWithItsReason() throws Exception {
        replies.put(N2, CompletableFuture.failedFuture(new IOException("connection refused\nand more")));

        assertThat(send(Duration.ofSeconds(30))).containsEntry(N2, new Silent<>("connection refused"));
    }

    @Test
    void aMemberThatNeverRepliesKeepsNobodyWaiting() throws Exception {
        replies.put(N2, new CompletableFuture<>());

        assertThat(send(Duration.ofMillis(1)))
                .containsEntry(N1, new Answered<>(OWN))
                .containsEntry(N2, new Silent<>("no answer within 1 ms"));
    }

    @Test
    void aMemberWhoseReplyIsLateIsOnlySlowWhileItsBytesArrive() throws Exception {
        replies.put(N2, new CompletableFuture<>());
        replies.put(NodeId.of("unheard"), new CompletableFuture<>());
        send(Duration.ofMillis(1));
        assertThat(members.slow()).containsExactly(N2);

        replies.put(N2, CompletableFuture.failedFuture(new IOException("connection refused")));
        send(Duration.ofMillis(1));
        assertThat(members.slow()).isEmpty();
    }

    @Test
    void anInvalidReplyCountsAsSilence() throws Exception {
        replies.put(N2, CompletableFuture.completedFuture(ByteString.copyFromUtf8("garbage")));

        assertThat(send(Duration.ofSeconds(30)).get(N2)).isInstanceOf(Silent.class);
    }

    @Test
    void aMemberOfAnOlderBuildMaySayThatItDoesNotKnowTheRequest() throws Exception {
        replies.put(N2, CompletableFuture.completedFuture(StatusMessages.UNKNOWN_REQUEST));

        assertThat(send(Duration.ofSeconds(30)))
                .containsEntry(N2, new Silent<>("its release does not support this request"));
    }

    /** Ratis does not check to which member a stale read is addressed. */
    @Test
    void aLostMemberIsSilentAlthoughAnotherNodeRepliesAtItsAddress() throws Exception {
        FileStatus other = new FileStatus(NodeId.of("n2-new"), 4, new Lsn(1, 0), new Lsn(1, 0));
        replies.put(N2, CompletableFuture.completedFuture(StatusMessages.encode(other)));

        assertThat(send(Duration.ofSeconds(30))).containsEntry(N2, new Silent<>("n2-new has its address now"));
    }
}
