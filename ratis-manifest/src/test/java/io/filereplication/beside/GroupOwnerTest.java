package io.filereplication.beside;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.membership.GroupMembers;
import io.filereplication.time.ThreadScheduler;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The owner on real threads, with calls that block. {@link GroupSimulation} has its decisions. */
class GroupOwnerTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(1);
    private static final RaftPeer SELF = RaftPeer.newBuilder().setId("n1").build();
    private static final RaftPeer OTHER = RaftPeer.newBuilder().setId("n2").build();

    private final GroupOwner owner = new GroupOwner(SELF.getId(), new ThreadScheduler("owner", 100));
    private final CompletableFuture<Void> isBlocked = new CompletableFuture<>();
    private final CompletableFuture<Void> isAbandoned = new CompletableFuture<>();

    @AfterEach
    void close() {
        owner.close();
    }

    /** A group with a log, of which one method blocks until the owner is closed. */
    @SuppressWarnings("ReferenceEquality") // Implements equals for the proxy.
    private LocalGroup group(RaftGroupId id, String blockingMethod) {
        GroupRecord record = RecordFormat.ofEarlierRelease(List.of(OTHER), true, new UUID(1, 1));
        GroupMembers members = new GroupMembers(List.of(SELF, OTHER), List.of());
        var application = new Replica(Replica.Phase.RUNNING, members, 0, RaftPeerRole.FOLLOWER, false);
        Replica files = blockingMethod.equals("start") ? null : application;
        InvocationHandler calls = (proxy, method, arguments) -> {
            if (method.getName().equals(blockingMethod)) {
                isBlocked.complete(null);
                block();
            }
            return switch (method.getName()) {
                case "id" -> id;
                case "kind" -> LocalGroup.Kind.MANAGED;
                case "equals" -> proxy == arguments[0];
                case "isNew", "followsMembers" -> false;
                case "abandonParts" -> isAbandoned.complete(null);
                case "load" -> record;
                case "inspect" ->
                    new LocalGroup.Inspection(
                            application, true, null, LocalGroup.Parts.OPEN, LocalGroup.Stored.LOG, files, null, false);
                case "request" -> throw new IOException("no reply");
                default -> null;
            };
        };
        return (LocalGroup)
                Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {LocalGroup.class}, calls);
    }

    private static void block() throws InterruptedIOException {
        try {
            new CountDownLatch(1).await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException();
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"load", "store", "open", "inspect", "start", "request"})
    void aCallThatBlocksDelaysNoOtherGroupAndEndsWithTheOwner(String method) {
        LocalGroup stuck = group(RaftGroupId.randomId(), method);
        LocalGroup healthy = group(RaftGroupId.randomId(), "none");
        CompletableFuture<?> ofStuck = owner.arrive(stuck).thenCompose(opened -> owner.wantedMembers(stuck));
        assertThat(isBlocked).succeedsWithin(TIMEOUT);

        assertThat(owner.arrive(healthy).thenCompose(opened -> owner.wantedMembers(healthy)))
                .succeedsWithin(TIMEOUT);

        assertThat(ofStuck).isNotDone();
        owner.close();
        assertThat(ofStuck).isCompletedExceptionally();
    }

    /** These calls wait for the thread of Ratis that is adding the application's group. */
    @ParameterizedTest
    @ValueSource(strings = {"inspect", "start"})
    void theApplicationCanAddItsGroupAgainWhileACallOfThatGroupBlocks(String method) {
        RaftGroupId id = RaftGroupId.randomId();
        assertThat(owner.arrive(group(id, method))).succeedsWithin(TIMEOUT);
        assertThat(isBlocked).succeedsWithin(TIMEOUT);

        assertThat(owner.arrive(group(id, "none"))).succeedsWithin(TIMEOUT);
        assertThat(isAbandoned.isDone())
                .as("the earlier parts stay open, but reject puts")
                .isEqualTo(method.equals("start"));
    }
}
