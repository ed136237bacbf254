package io.filereplication.node.http;

import static io.filereplication.node.http.StatusPageTest.N1;
import static io.filereplication.node.http.StatusPageTest.N2;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.NodeId;
import io.filereplication.status.MemberTransport;
import io.filereplication.status.Members;
import io.filereplication.status.NodeStatus;
import io.filereplication.status.StatusMessages;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.Test;

/** Viewers of the status page share the questions to the members, and two answers make a rate. */
class GroupWatchTest {
    private final AtomicLong nanos = new AtomicLong();
    private CompletableFuture<ByteString> answer = new CompletableFuture<>();
    private int questions;
    private boolean isStarting;

    private final GroupWatch watch = new GroupWatch(
            new Members(
                    N1,
                    () -> {
                        if (isStarting) {
                            throw new IllegalStateException("log is uninitialized");
                        }
                        return status(N1, 0, 0);
                    },
                    path -> {
                        throw new AssertionError("nobody asks for a file");
                    },
                    new MemberTransport() {
                        @Override
                        public Set<NodeId> others() {
                            return Set.of(N2);
                        }

                        @Override
                        public CompletableFuture<ByteString> ask(NodeId member, ByteString question) {
                            questions++;
                            return answer;
                        }
                    },
                    Runnable::run),
            id -> false,
            id -> Optional.of(Duration.ofSeconds(7)),
            nanos::get);

    private static NodeStatus status(NodeId id, long uptimeSeconds, long received) {
        return new NodeStatus(
                id,
                NodeStatus.Role.FOLLOWER,
                null,
                1,
                9,
                9,
                0,
                0,
                true,
                true,
                9,
                List.of(),
                List.of(),
                List.of(),
                Map.of(),
                new NodeStatus.ProcessStatus("", Duration.ofSeconds(uptimeSeconds), 0, 0, Map.of(N1, received)));
    }

    private GroupWatch.Look look(NodeStatus said) throws Exception {
        answer = CompletableFuture.completedFuture(StatusMessages.encode(said));
        return watch.look().get(30, TimeUnit.SECONDS);
    }

    private void pass(long seconds) {
        nanos.addAndGet(TimeUnit.SECONDS.toNanos(seconds));
    }

    @Test
    void viewersShareAQuestionWhileItIsOpenAndForASecondAfterwards() {
        CompletableFuture<GroupWatch.Look> first = watch.look();
        pass(5);
        assertThat(watch.look()).isSameAs(first).isNotDone();
        pass(-5);
        answer.complete(StatusMessages.encode(status(N2, 0, 0)));
        assertThat(watch.look()).isSameAs(first).isCompleted();
        assertThat(questions).isOne();

        pass(2);
        assertThat(watch.look()).isNotSameAs(first);
        assertThat(questions).isEqualTo(2);
    }

    @Test
    void theRateComesFromTwoAnswersOfOneProcess() throws Exception {
        assertThat(look(status(N2, 100, 1_000)).rates()).isNull();
        pass(4);
        assertThat(look(status(N2, 104, 9_000)).rates()).containsEntry(N2, Map.of(N1, 2_000L));
        pass(4);
        assertThat(look(status(N2, 1, 10_000)).rates()).as("a new process").isEmpty();
        pass(60);
        assertThat(look(status(N2, 61, 20_000)).rates())
                .as("the last answer is too old")
                .isNull();
    }

    @Test
    void aSilentMemberHasTheTimeOfItsLastAnswer() throws Exception {
        answer = CompletableFuture.failedFuture(new IllegalStateException("refused"));

        GroupWatch.Look look = watch.look().get(30, TimeUnit.SECONDS);

        assertThat(look.group().silent()).containsEntry(N2, "refused");
        assertThat(look.sinceAnswer()).containsEntry(N2, Duration.ofSeconds(7));
    }

    /** Ratis throws while it creates the log. */
    @Test
    void aNodeThatHasNoStatusYetIsAskedAgainLater() throws Exception {
        isStarting = true;
        assertThat(watch.look()).isCompletedExceptionally();
        isStarting = false;
        pass(2);

        assertThat(look(status(N2, 0, 0)).group().nodes()).containsKeys(N1, N2);
    }
}
