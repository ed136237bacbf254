package io.filereplication.operator;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.cluster.Member;
import io.filereplication.log.Closer;
import io.filereplication.operator.Ledger.Outcome;
import io.filereplication.operator.Workload.Pace;
import io.filereplication.status.GroupOverview;
import io.filereplication.status.NodeStatus;
import io.filereplication.status.WriteOutlook;
import io.filereplication.time.Deadline;
import java.io.ByteArrayInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.Serializable;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import java.util.function.Predicate;

/**
 * One fault of a healthy group under which every member still replies. A member that is stuck must say so within its
 * bound while the others write, and a group that is only slow must keep its leader and its readiness.
 */
final class Stalls {
    private static final Duration WRITES_AFTER_DISK_FAULT = Duration.ofSeconds(20);
    private static final Duration WRITES_AFTER_FORGETTING = Duration.ofSeconds(10);
    private static final Duration UNREADY = Duration.ofSeconds(30);
    private static final Duration FIREWALL_TIMEOUT = Duration.ofSeconds(20);
    /** Longer than each bound, so that a false alarm has its time. */
    private static final Duration SLOW_TIME = Duration.ofSeconds(45);
    /** A shorter election timeout expires on a busy machine by itself. */
    private static final Duration STABLE_ELECTION_TIMEOUT = Duration.ofSeconds(2);

    private static final String HOT_FILE = "often-replaced";
    private static final int HOT_VERSIONS = 3;
    /** A put to a node in this JVM blocks its caller while the disk hangs. */
    private static final Executor NEW_THREAD = task -> new Thread(task, "campaign-put").start();

    private final Map<NodeProcess, Member> members;
    private final Workload.Shared clients;
    private final Campaign.Settings settings;
    private final Random random;
    private final Consumer<String> diary;
    private long beginNanos;

    enum Kind {
        LEADER_HANGS,
        FOLLOWER_HANGS,
        LEADER_READ_ONLY,
        FOLLOWER_READ_ONLY,
        /** The only work in the group is a put on the member whose disk hangs. */
        PUT_HANGS,
        SLOW_DISKS,
        /** Each member has a quarter of a processor. */
        STARVED,
        IDLE_CONNECTIONS_FORGOTTEN,
        ALL_CONNECTIONS_FORGOTTEN,
        /** A file is replaced faster than a member with a slow disk can fetch it. */
        HOT_FILE
    }

    /** @param faults the sentences of the problems with the member's own disks */
    private record State(boolean leads, long term, boolean isReady, List<String> faults) implements Serializable {}

    Stalls(
            Map<NodeProcess, Member> members,
            Workload.Shared clients,
            Campaign.Settings settings,
            Random random,
            Consumer<String> diary) {
        this.members = members;
        this.clients = clients;
        this.settings = settings;
        this.random = random;
        this.diary = diary;
    }

    /**
     * Ends the fault before it returns. The seeds of a JVM take turns, because {@link Kind#STARVED} can hit them all.
     */
    void run(Kind kind) throws IOException, InterruptedException {
        synchronized (Stalls.class) {
            NodeProcess leader = Polling.await(
                    settings.bound(),
                    "a leader",
                    () -> members.keySet().stream()
                            .filter(node -> state(node).leads())
                            .findAny());
            NodeProcess follower = anyOf(allBut(leader));
            clients.pace = Pace.CALM;
            try (FaultLibrary disks = new FaultLibrary()) {
                switch (kind) {
                    case LEADER_HANGS -> breakDisk(disks, leader, true, true);
                    case FOLLOWER_HANGS -> breakDisk(disks, follower, true, false);
                    case LEADER_READ_ONLY -> breakDisk(disks, leader, false, false);
                    case FOLLOWER_READ_ONLY -> breakDisk(disks, follower, false, false);
                    case PUT_HANGS -> hangPut(disks, anyOf(List.of(leader, follower)));
                    case SLOW_DISKS -> slowDown(disks, leader);
                    case STARVED -> starve(leader);
                    case IDLE_CONNECTIONS_FORGOTTEN -> forget(FIREWALL_TIMEOUT, stretched(WRITES_AFTER_FORGETTING));
                    case ALL_CONNECTIONS_FORGOTTEN -> forget(Duration.ZERO, settings.bound());
                    case HOT_FILE -> replaceOften(disks, leader, follower);
                }
            }
        }
    }

    // A member that is stuck.

    private void breakDisk(FaultLibrary disks, NodeProcess sick, boolean hangs, boolean needsLog)
            throws IOException, InterruptedException {
        Path files = members.get(sick).storageRoot();
        Path log = members.get(sick).raftDirectory();
        List<Path> directories =
                anyOf(List.of(List.of(files, log), List.of(log), List.of(files)).subList(0, needsLog ? 2 : 3));
        for (Path directory : directories) {
            if (hangs) {
                disks.hang(directory);
            } else {
                disks.makeReadOnly(directory);
            }
        }
        begin(sick + " has the fault in "
                + directories.stream().map(Path::getFileName).toList());
        requirePuts(allBut(sick), stretched(WRITES_AFTER_DISK_FAULT));
        requireReport(sick, hangs ? "hangs" : "Read-only file system");
    }

    private void hangPut(FaultLibrary disks, NodeProcess sick) throws IOException, InterruptedException {
        idle(Duration.ofSeconds(15));
        disks.hang(members.get(sick).storageRoot());
        begin("a put hangs on " + sick);
        var _ = put(sick);
        requireReport(sick, "hangs");
    }

    private void requireReport(NodeProcess sick, String words) throws InterruptedException {
        State reported = Polling.await(
                stretched(UNREADY).minus(elapsed()),
                sick + " to say '" + words + "', and not to be ready",
                () -> Optional.of(state(sick))
                        .filter(state ->
                                !state.isReady() && state.faults().stream().anyMatch(fault -> fault.contains(words))));
        note(sick + " says " + reported.faults());
        int healthy = members.size() - 1;
        NodeProcess asked = anyOf(allBut(sick));
        Polling.await(
                settings.bound(),
                asked + " to get a reply from each voter, and to count " + healthy,
                () -> Optional.of(asked.call(group -> group.members()
                                        .nodes(Duration.ofSeconds(5))
                                        .thenApply(replies ->
                                                WriteOutlook.of(new GroupOverview(replies, Set.of(), Set.of(), -1)))
                                        .thenApply(writes ->
                                                writes.answering() == healthy + 1 && writes.working() == healthy))
                                .join())
                        .filter(isRight -> isRight));
        requireAll(allBut(sick), state -> state.faults().isEmpty(), "blames its healthy disk");
    }

    // A group that is only slow.

    private void slowDown(FaultLibrary disks, NodeProcess leader) throws IOException, InterruptedException {
        Duration delay = Duration.ofMillis(100 + random.nextInt(400));
        for (Member member : members.values()) {
            disks.slowDown(member.storageRoot(), delay);
            disks.slowDown(member.raftDirectory(), delay);
        }
        begin("each write and fsync takes " + delay.toMillis() + " ms");
        requireCalm(leader);
    }

    private void starve(NodeProcess leader) throws IOException, InterruptedException {
        Map<Long, Integer> percents = new HashMap<>();
        members.keySet()
                .forEach(node ->
                        percents.merge(node.get(group -> ProcessHandle.current().pid()), 25, Integer::sum));
        String script;
        try (InputStream in = Stalls.class.getResourceAsStream("throttle.bash")) {
            script = new String(in.readAllBytes(), StandardCharsets.UTF_8);
        }
        try (Closer throttles = new Closer("throttles")) {
            for (Map.Entry<Long, Integer> process : percents.entrySet()) {
                throttles.add(new ProcessBuilder(
                                "bash", "-c", script, "throttle", "" + process.getKey(), "" + process.getValue())
                        .start()
                        .getOutputStream());
            }
            begin("each member has a quarter of a processor");
            requireCalm(leader);
        }
    }

    private void requireCalm(NodeProcess leader) throws InterruptedException {
        long term = state(leader).term();
        boolean keepsTerm = settings.electionTimeout().compareTo(STABLE_ELECTION_TIMEOUT) >= 0;
        int before = clients.acknowledged.get();
        for (Deadline end = Polling.deadline(SLOW_TIME); !end.isOver(); Polling.pause(Duration.ofMillis(500))) {
            requireAll(
                    List.copyOf(members.keySet()),
                    state -> state.isReady() && state.faults().isEmpty() && (!keepsTerm || state.term() == term),
                    "is only slow, and was ready in term " + term);
        }
        note(clients.acknowledged.get() - before + " acknowledged");
        clients.pace = Pace.PAUSED;
        requirePuts(List.of(leader), SLOW_TIME.plus(settings.bound()));
    }

    // Connections.

    private void forget(Duration idleTime, Duration bound) throws InterruptedException {
        idle(idleTime.multipliedBy(5).dividedBy(4));
        int idleMillis = (int) idleTime.toMillis();
        int[] ports = members.values().stream()
                .flatMap(member ->
                        List.of(member.peer().getAddress(), member.peer().getDataStreamAddress()).stream())
                .mapToInt(Member::port)
                .toArray();
        int sockets = 0;
        for (NodeProcess node : members.keySet()) {
            sockets = Math.max(
                    sockets,
                    node.get(group -> Arrays.stream(ports)
                            .map(port -> FaultLibrary.forget(port, idleMillis))
                            .sum()));
        }
        if (sockets == 0) {
            throw new Violation("No connection was idle for " + idleTime.toSeconds() + " s");
        }
        begin("up to " + sockets + " sockets of a process are forgotten");
        requirePuts(List.copyOf(members.keySet()), bound);
        // Nobody replaces the connections that only the application's group uses.
        for (NodeProcess node : members.keySet()) {
            var _ = node.get(
                    group -> Arrays.stream(ports).map(FaultLibrary::remember).sum());
        }
    }

    // A hot file.

    private void replaceOften(FaultLibrary disks, NodeProcess writer, NodeProcess slow)
            throws IOException, InterruptedException {
        clients.pace = Pace.PAUSED;
        Path root = members.get(slow).storageRoot();
        disks.slowDown(root, Duration.ofMillis(700));
        begin(slow + " has a slow disk");
        int bytes = anyOf(List.of(100_000, 1_500_000));
        // A member that starves still gets a version whenever the writer falters, so only the outdated ones count.
        List<Integer> outdated = new ArrayList<>();
        int shown = 0;
        int version = 0;
        for (Deadline end = Polling.deadline(settings.bound());
                outdated.size() < HOT_VERSIONS;
                Polling.pause(Duration.ofMillis(200))) {
            if (end.isOver()) {
                throw new Violation(slow + " has shown only the outdated versions " + outdated + " of " + version);
            }
            var _ = Repair.succeeds(putVersion(writer, ++version, bytes));
            int now = versionIn(root);
            if (now < shown) {
                throw new Violation(slow + " has gone back from version " + shown + " to " + now);
            } else if (now > shown && now < version - 1) {
                outdated.add(now);
            }
            shown = now;
        }
        note(slow + " has shown the versions " + outdated + " of " + version + ", with " + bytes + " bytes each");
    }

    private static int versionIn(Path root) throws IOException {
        try (DataInputStream in = new DataInputStream(Files.newInputStream(root.resolve(HOT_FILE)))) {
            return in.readInt();
        } catch (NoSuchFileException e) {
            return 0;
        }
    }

    private static CompletableFuture<?> putVersion(NodeProcess writer, int version, int bytes) {
        return writer.call(group -> {
            byte[] content = new byte[bytes];
            new Random(version).nextBytes(content);
            ByteBuffer.wrap(content).putInt(version);
            try (FileChange change = group.files().change()) {
                change.put(
                        FilePath.of(HOT_FILE), Channels.newChannel(new ByteArrayInputStream(content)), Attributes.NONE);
                return change.commitAsync().thenApply(entries -> true);
            }
        });
    }

    // The parts of all checks.

    /**
     * A put through each of the nodes must succeed within {@code bound} of the fault's beginning. One that fails is
     * repeated.
     */
    private void requirePuts(List<NodeProcess> nodes, Duration bound) throws InterruptedException {
        Map<NodeProcess, CompletableFuture<Outcome>> open = new HashMap<>();
        nodes.forEach(node -> open.put(node, put(node)));
        Polling.await(bound.minus(elapsed()), "a put through each of " + nodes, () -> {
            open.values().removeIf(put -> put.getNow(null) == Outcome.DONE);
            open.replaceAll((node, put) -> put.isDone() && put.join() != Outcome.DONE ? put(node) : put);
            return Optional.of(true).filter(_ -> open.isEmpty());
        });
        note("puts through " + nodes + " have succeeded");
    }

    private static CompletableFuture<Outcome> put(NodeProcess node) {
        return CompletableFuture.completedFuture(node.workload())
                .thenComposeAsync(client -> client.put(Workload.KEEP), NEW_THREAD);
    }

    private static void requireAll(List<NodeProcess> nodes, Predicate<State> isRight, String otherwise) {
        for (NodeProcess node : nodes) {
            State state = state(node);
            if (!isRight.test(state)) {
                throw new Violation(node + " " + otherwise + ": " + state);
            }
        }
    }

    private static State state(NodeProcess node) {
        return node.get(group -> {
            NodeStatus status = group.members().here();
            return new State(
                    status.role() == NodeStatus.Role.LEADER,
                    status.term(),
                    group.fullyCaughtUp(),
                    status.problemDetails().stream()
                            .filter(problem ->
                                    problem.code() == Code.DISK_FAILS || problem.code() == Code.LOG_UNWRITABLE)
                            .map(Problem::sentence)
                            .toList());
        });
    }

    private void idle(Duration time) throws InterruptedException {
        clients.pace = Pace.PAUSED;
        Polling.pause(time);
    }

    private Duration stretched(Duration bound) {
        return bound.multipliedBy(settings.stallBoundsPercent()).dividedBy(100);
    }

    private void begin(String fault) {
        beginNanos = System.nanoTime();
        diary.accept("    " + fault);
    }

    private Duration elapsed() {
        return Duration.ofNanos(System.nanoTime() - beginNanos);
    }

    private void note(String result) {
        diary.accept("    after %.1f s, %s".formatted(elapsed().toMillis() / 1000.0, result));
    }

    private List<NodeProcess> allBut(NodeProcess one) {
        return members.keySet().stream().filter(node -> !node.equals(one)).toList();
    }

    private <T> T anyOf(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }
}
