package io.filereplication.orders;

import static org.awaitility.Awaitility.await;

import io.filereplication.orders.Options.Fault;
import io.filereplication.orders.SearchedGroup.Kind;
import io.filereplication.plugin.EmbeddedMember;
import io.filereplication.setup.FileGroupDirectories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.LifeCycle;

/**
 * The life of one cluster: its groups start, each runs episodes on a thread of its own, and servers restart meanwhile.
 * A round is short, because a group soon has no new server left to add.
 */
final class Round {
    private static final Duration MEAN_TIME_BETWEEN_RESTARTS = Duration.ofSeconds(15);
    private static final Duration CLOSE_TIMEOUT = Duration.ofMinutes(2);

    private final Options options;
    private final Tally tally;
    private final Executor threads;
    private final Random random;
    private final Path directory;
    private final Cluster cluster;

    private final List<SearchedGroup> groups = new ArrayList<>();
    private final List<Thread> nemeses = new ArrayList<>();
    private final Set<SearchedGroup> overdue = ConcurrentHashMap.newKeySet();
    private volatile boolean isEnding;

    Round(
            Map<Node, EmbeddedMember> machines,
            Path directory,
            Cluster.Transfer transfer,
            Options options,
            Tally tally,
            Executor threads,
            Random random) {
        this.options = options;
        this.tally = tally;
        this.threads = threads;
        this.random = random;
        this.directory = directory;
        this.cluster = new Cluster(machines, options, transfer, tally, threads);
    }

    void runUntil(BooleanSupplier isEnough) throws IOException, InterruptedException {
        for (Node node : Node.SERVERS) {
            cluster.start(node);
        }
        for (int i = 0; i < options.groups() && !isEnough.getAsBoolean(); i++) {
            addGroup(i < options.files());
        }
        while (!isEnough.getAsBoolean() && !groups.stream().allMatch(SearchedGroup::isOver)) {
            LockSupport.parkNanos(Options.TIMEOUT.toNanos());
            boolean isDue = random.nextLong(MEAN_TIME_BETWEEN_RESTARTS.dividedBy(Options.TIMEOUT)) == 0;
            if (options.has(Fault.RESTARTS) && isDue && overdue.isEmpty()) {
                restart(Node.SERVERS.get(random.nextInt(Node.SERVERS.size())));
            }
        }
        isEnding = true;
        for (Thread nemesis : nemeses) {
            nemesis.join();
        }
        stopAll();
    }

    private void addGroup(boolean hasFiles) throws IOException {
        RaftGroupId id = RaftGroupId.valueOf(new UUID(random.nextLong(), random.nextLong()));
        MemberPlan plan = new MemberPlan(random);
        SearchedGroup own = register(id, Kind.APPLICATION, plan);
        SearchedGroup files = hasFiles ? register(FileGroupDirectories.idBeside(id), Kind.FILES, plan) : null;
        cluster.add(id, plan);
        if (files != null) {
            Path sources = Files.createDirectories(directory.resolve("sources of " + id));
            startNemesis(files, new Puts(files, node -> cluster.files(node, id), sources, tally));
        }
        startNemesis(own, new Writes(own, tally, threads));
    }

    private SearchedGroup register(RaftGroupId id, Kind kind, MemberPlan plan) {
        SearchedGroup group = new SearchedGroup(id, kind, plan, tally);
        groups.add(group);
        Probes.add(group);
        return group;
    }

    /** Waits for the group's first entry. If all groups start at once, a cold JVM is too slow for their elections. */
    private void startNemesis(SearchedGroup group, Clients clients) {
        Watch watch = new Watch(group, clients, overdue);
        Operator operator = new Operator(group, cluster, options, tally, threads);
        Nemesis nemesis = new Nemesis(group, watch, operator, options, tally, new Random(random.nextLong()));
        watch.awaitProgress();
        nemeses.add(Search.start("nemesis", () -> {
            while (!isEnding && !group.isOver()) {
                nemesis.runEpisodes();
                watch.awaitProgress();
            }
            watch.awaitCompletion();
            return null;
        }));
    }

    private void restart(Node node) throws IOException {
        tally.count(Tally.Event.RESTARTS);
        List<RaftServer.Division> closing = groups.stream()
                .map(group -> group.onServerStop(node))
                .filter(Objects::nonNull)
                .toList();
        cluster.stop(node);
        // The server does not wait for a group that was closing already, and whose directory is still locked.
        await("the groups of " + node + " close")
                .atMost(CLOSE_TIMEOUT)
                .pollDelay(Duration.ZERO)
                .until(() -> closing.stream()
                        .allMatch(member -> member.getInfo().getLifeCycleState() == LifeCycle.State.CLOSED));
        cluster.start(node);
    }

    private void stopAll() throws IOException, InterruptedException {
        groups.forEach(SearchedGroup::end);
        List<Thread> stops = Node.SERVERS.stream()
                .map(node -> Thread.ofPlatform().start(() -> cluster.stop(node)))
                .toList();
        for (Thread stop : stops) {
            stop.join();
        }
        for (SearchedGroup group : groups) {
            group.inspectStoredLogs();
        }
        Probes.clear();
    }
}
