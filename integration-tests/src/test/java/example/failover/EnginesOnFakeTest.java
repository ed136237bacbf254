package example.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import example.failover.Outcome.Status;
import example.failover.Request.Behaviour;
import example.failover.Request.Way;
import io.filereplication.FileReplication;
import io.filereplication.client.InMemoryFileReplication;
import io.filereplication.cluster.TestCluster;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableMap;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** The first tier of the contract, whose instances share one fake. */
@EnabledOnOs(OS.LINUX)
@Tag("slow")
@Timeout(300)
class EnginesOnFakeTest extends EngineContract {
    private static final Set<Thread.State> WAITING = Set.of(Thread.State.WAITING, Thread.State.TIMED_WAITING);

    private final InMemoryFileReplication files = new InMemoryFileReplication();
    private final List<Store> stores = new ArrayList<>();
    private final AtomicBoolean holdsNextCommit = new AtomicBoolean();
    private final CompletableFuture<Void> release = new CompletableFuture<>();

    @Override
    void start(Store.Engine engine) throws Exception {
        FileReplication held = Commits.observe(files, _ -> {
            if (holdsNextCommit.getAndSet(false)) {
                release.get();
            }
        });
        for (String name : List.of("a", "b", "c")) {
            Store store = engine.start(checkpoints.keepFrom(held), name, directory.resolve(name));
            stores.add(store);
            reachable.add(store::handle);
        }
    }

    @AfterEach
    void closeStores() {
        release.complete(null);
        stores.forEach(Store::close);
    }

    @Override
    List<Executable> failOvers() {
        return List.of(() -> files.setLeader("b"), () -> files.setLeader("c"));
    }

    /** The fake loses no reply. */
    @Override
    void assertAvailability() {
        assertThat(calls).noneMatch(call -> call.outcome().status() == Status.UNKNOWN);
        assertThat(calls(call -> call.request().way() == Way.SUBMIT && isValid(call)))
                .as("the valid commands")
                .allMatch(call -> call.outcome().isAcknowledged());
    }

    @ParameterizedTest
    @EnumSource
    void oneBadClientAmongNineFailsNoValidCommand(Store.Engine engine) throws Exception {
        start(engine);
        awaitWriter();
        // While the writer waits here, the first commands of all clients queue up for one checkpoint, the bad one last.
        holdsNextCommit.set(true);
        List<FutureTask<Void>> clients = new ArrayList<>(List.of(startClient(Behaviour.VALID, 1)));
        await().atMost(TestCluster.TIMEOUT).untilFalse(holdsNextCommit);
        for (int i = 0; i < CALLERS; i++) {
            clients.add(startClient(Behaviour.VALID, 3));
        }
        clients.add(startClient(Behaviour.THROWS, 3));

        release.complete(null);
        for (FutureTask<Void> client : clients) {
            client.get();
        }

        assertAvailability();
        assertThat(calls(call -> !isValid(call))).hasSize(3).allMatch(EngineContract::hasFailedAsPlanned);
        NavigableMap<Long, List<String>> states = openCheckpoints(engine);
        assertThat(removals(states)).isEmpty();
        assertOutcomesAreTrue(states);
    }

    /** Returns when the client waits for its first result. */
    private FutureTask<Void> startClient(Behaviour behaviour, int commands) {
        var client = new FutureTask<Void>(() -> {
            for (int i = 0; i < commands; i++) {
                send(append(Way.SUBMIT, behaviour));
            }
            return null;
        });
        Thread thread = Thread.ofPlatform().daemon().start(client);
        await().atMost(TestCluster.TIMEOUT)
                .pollInterval(Duration.ofMillis(1))
                .until(() -> client.isDone() || WAITING.contains(thread.getState()));
        return client;
    }
}
