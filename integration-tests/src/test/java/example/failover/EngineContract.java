package example.failover;

import static org.assertj.core.api.Assertions.assertThat;

import example.failover.Checkpoints.Checkpoint;
import example.failover.Outcome.Status;
import example.failover.Request.Behaviour;
import example.failover.Request.Way;
import io.filereplication.cluster.TestCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Queue;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * The promises of a writer, for each engine. Eight callers write, refuse and throw at once on three instances, through
 * callbacks and commands, across fail-overs and a restore. Then each published checkpoint is opened again, and compared
 * with the outcomes that the callers got.
 */
abstract class EngineContract {
    static final int CALLERS = 8;

    /** The instances that new requests go to. */
    final List<Instance> reachable = new CopyOnWriteArrayList<>();

    final Queue<Call> calls = new ConcurrentLinkedQueue<>();

    @TempDir
    Path directory;

    Checkpoints checkpoints;

    @AutoClose("shutdownNow")
    private final ExecutorService callers = Executors.newFixedThreadPool(CALLERS);

    private final Random random = new Random(1);
    private final AtomicInteger keys = new AtomicInteger();

    interface Instance {
        Outcome handle(Request request) throws InterruptedException;
    }

    /** {@code begin} and {@code end} are the log indexes of the newest checkpoint at these moments. */
    record Call(Request request, Outcome outcome, long begin, long end) {}

    /** Starts three instances, which keep their {@link #checkpoints}, and makes them {@link #reachable}. */
    abstract void start(Store.Engine engine) throws Exception;

    /** Each of these actions moves the writer, and leaves all instances reachable. */
    abstract List<Executable> failOvers();

    /** Checks the promises about {@link #calls} that depend on the kind of the faults. */
    abstract void assertAvailability();

    @BeforeEach
    void createCheckpoints() throws IOException {
        checkpoints = new Checkpoints(Files.createDirectory(directory.resolve("checkpoints")));
    }

    @ParameterizedTest
    @EnumSource
    void eachCheckpointAgreesWithTheOutcomesOfTheWrites(Store.Engine engine) throws Throwable {
        start(engine);
        awaitWriter();
        // Nothing throws yet, because that makes a writer separate the writes for a while.
        duringWrites(Behaviour.REFUSES, () -> {});
        Checkpoint backup = checkpoints.list().getLast();
        List<Executable> actions = new ArrayList<>(failOvers());
        actions.add(actions.size() / 2, () -> restore(backup));

        for (Executable action : actions) {
            duringWrites(Behaviour.THROWS, action);
        }

        awaitWriter();
        NavigableMap<Long, List<String>> states = openCheckpoints(engine);
        assertOnlyARestoreRemovesKeys(states, states.get(backup.logIndex()));
        assertOutcomesAreTrue(states);
        assertEachKindOfWriteHasReachedTheEngine();
        assertAvailability();
    }

    /** Runs {@code action} while the callers send valid and refusing requests, and one {@code worst} in each way. */
    private void duringWrites(Behaviour worst, Executable action) throws Throwable {
        List<Request> requests = new ArrayList<>();
        for (Way way : List.of(Way.CALLBACK, Way.SUBMIT)) {
            for (int i = 0; i < CALLERS; i++) {
                requests.add(append(way, Behaviour.VALID));
            }
            requests.add(append(way, Behaviour.REFUSES));
            requests.add(append(way, worst));
        }
        Collections.shuffle(requests, random);
        List<Future<Instance>> running = new ArrayList<>();
        for (Request request : requests) {
            running.add(callers.submit(() -> send(request)));
        }
        running.getFirst().get();
        action.execute();
        for (Future<Instance> call : running) {
            call.get();
        }
    }

    Request append(Way way, Behaviour behaviour) {
        return new Request(way, behaviour, "key-" + keys.incrementAndGet());
    }

    /** Tries the instances in a random order until one is the writer. Returns it if it has acknowledged, or null. */
    Instance send(Request request) throws IOException, InterruptedException {
        List<Instance> instances = new ArrayList<>(reachable);
        Collections.shuffle(instances, random);
        long begin = checkpoints.newestIndex();
        for (Instance instance : instances) {
            Outcome outcome = instance.handle(request);
            // A command must work on any instance.
            if (outcome.status() != Status.NOT_WRITER || request.way() == Way.SUBMIT) {
                calls.add(new Call(request, outcome, begin, checkpoints.newestIndex()));
                return outcome.isAcknowledged() ? instance : null;
            }
        }
        return null;
    }

    /** Returns the first reachable instance that acknowledges a callback. */
    Instance awaitWriter() {
        return Awaitility.await("a writer")
                .atMost(TestCluster.LONG_TIMEOUT)
                .until(() -> send(append(Way.CALLBACK, Behaviour.VALID)), writer -> writer != null);
    }

    private void restore(Checkpoint backup) {
        awaitWriter(); // so that the restore removes a key
        var request =
                new Request(Way.RESTORE, Behaviour.VALID, backup.directory().toString());
        Awaitility.await("the restore").atMost(TestCluster.TIMEOUT).until(() -> send(request) != null);
    }

    /** Returns the keys of each checkpoint by its log index. The readers of all instances must see the last one. */
    NavigableMap<Long, List<String>> openCheckpoints(Store.Engine engine) throws Exception {
        List<Outcome> reads = new ArrayList<>();
        for (Instance instance : reachable) {
            reads.add(instance.handle(new Request(Way.READ, Behaviour.VALID, "all")));
        }
        NavigableMap<Long, List<String>> states = new TreeMap<>();
        for (Checkpoint checkpoint : checkpoints.list()) {
            states.put(checkpoint.logIndex(), Checkpoints.open(checkpoint, engine, directory.resolve("reopened")));
        }
        assertThat(reads)
                .as("the reads of the instances")
                .hasSize(3)
                .containsOnly(new Outcome(
                        Status.ACKNOWLEDGED, states.lastEntry().getValue().toString()));
        return states;
    }

    private void assertOnlyARestoreRemovesKeys(NavigableMap<Long, List<String>> states, List<String> backup) {
        List<Call> restores = calls(
                call -> call.request().way() == Way.RESTORE && call.outcome().mayBeApplied());
        List<Long> removals = removals(states);

        assertThat(removals)
                .as("the checkpoints that lack a key of their predecessor")
                .hasSizeBetween(1, restores.size())
                .allSatisfy(index -> {
                    assertThat(states.get(index)).isEqualTo(backup);
                    assertThat(index)
                            .isBetween(
                                    restores.getFirst().begin() + 1,
                                    restores.getLast().end());
                });
    }

    /** Returns the log indexes of the checkpoints that do not begin with the keys of their predecessor. */
    static List<Long> removals(NavigableMap<Long, List<String>> states) {
        return states.tailMap(states.firstKey(), false).keySet().stream()
                .filter(index -> {
                    List<String> previous = states.lowerEntry(index).getValue();
                    return Collections.indexOfSubList(states.get(index), previous) != 0;
                })
                .toList();
    }

    void assertOutcomesAreTrue(NavigableMap<Long, List<String>> states) {
        Set<String> added = new HashSet<>();
        List<String> previous = List.of();
        for (List<String> state : states.values()) {
            for (String key : state.subList(Math.min(previous.size(), state.size()), state.size())) {
                assertThat(added.add(key)).as("%s is added only once", key).isTrue();
            }
            previous = state;
        }
        assertThat(added)
                .as("the published keys, whose writes must be valid, and acknowledged or of unknown outcome")
                .isSubsetOf(calls(call -> isValid(call) && call.outcome().mayBeApplied()).stream()
                        .map(call -> call.request().argument())
                        .collect(Collectors.toSet()));
        for (Call call : calls) {
            if (call.outcome().isAcknowledged() && call.request().way() != Way.RESTORE) {
                assertWasPublished(call, states.subMap(call.begin(), false, call.end(), true));
            }
        }
        assertThat(calls).noneMatch(call -> call.outcome().status() == Status.UNEXPECTED);
        assertThat(calls(EngineContract::isValid))
                .as("the valid writes, which must not get the failures of others")
                .noneMatch(EngineContract::hasFailedAsPlanned);
    }

    private static void assertWasPublished(Call call, Map<Long, List<String>> duringCall) {
        assertThat(duringCall.values().stream()
                        .map(state -> state.indexOf(call.request().argument())))
                .as("the index of the key in the checkpoints that were published during %s", call)
                .contains(Integer.parseInt(call.outcome().text()));
    }

    private void assertEachKindOfWriteHasReachedTheEngine() {
        for (Way way : List.of(Way.CALLBACK, Way.SUBMIT)) {
            assertThat(calls(call -> call.request().way() == way))
                    .filteredOn(call -> call.outcome().isAcknowledged() || hasFailedAsPlanned(call))
                    .extracting(call -> call.request().behaviour())
                    .as("the writes by %s", way)
                    .contains(Behaviour.values());
        }
    }

    List<Call> calls(Predicate<Call> filter) {
        return calls.stream().filter(filter).toList();
    }

    static boolean isValid(Call call) {
        return call.request().behaviour() == Behaviour.VALID;
    }

    static boolean hasFailedAsPlanned(Call call) {
        return call.outcome().text().contains(Request.PLANNED);
    }
}
