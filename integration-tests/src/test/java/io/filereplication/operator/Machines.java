package io.filereplication.operator;

import io.filereplication.cluster.FaultyProxy.Outage;
import io.filereplication.cluster.Member;
import io.filereplication.cluster.S3Connection;
import io.filereplication.cluster.TestCluster;
import io.filereplication.operator.Machine.Entry;
import io.filereplication.operator.ProxyNetwork.Link;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.status.NodeStatus;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.SizeInBytes;
import org.apache.ratis.util.TimeDuration;

/**
 * The shape with stand-alone nodes in this JVM: a {@link TestCluster} of six machines, and the network between them.
 *
 * <p>Each node is started with its own links as the addresses of the others. It reaches a member that is newer than its
 * list over the link that the group's configuration names, so a fault of one link can hit more than two nodes.
 */
final class Machines implements Cluster {
    static final int MIN_VOTERS = 3;
    static final int MAX_VOTERS = 5;
    /** Log entries between two snapshots. */
    static final int SNAPSHOT_ENTRIES = 20;
    /** The source of the links that a node names as its own addresses. */
    private static final int ANYWHERE = 0;

    final ProxyNetwork network = new ProxyNetwork();
    final Duration electionTimeout;
    final Workload.Shared clients;

    private final Consumer<String> diary;
    private final TestCluster cluster;
    private final Random seeds;
    private final Path s3Keys;
    private final List<Machine> machines = new ArrayList<>();
    /** The lists that nodes were started with, oldest first. Each gives the machine of an id. */
    private final List<Map<String, Integer>> lists = new ArrayList<>();

    private final Map<Machine, Map<String, Integer>> listOf = new HashMap<>();
    /** The number of voters that each repair restores. */
    private int size;

    Machines(Path directory, Duration electionTimeout, long seed, Workload.Shared clients, Consumer<String> diary)
            throws IOException {
        this.clients = clients;
        this.diary = diary;
        this.electionTimeout = electionTimeout;
        this.seeds = new Random(seed);
        this.s3Keys = S3Connection.writeKeys(directory.resolve("s3-keys"));
        cluster = new TestCluster(directory, 0);
        for (int i = 0; i <= MAX_VOTERS; i++) {
            Machine machine = cluster.add((peer, disk, shared) -> new Machine(machines.size() + 1, peer, disk, shared));
            Files.createDirectories(machine.storageRoot());
            Files.createDirectories(machine.raftDirectory());
            machines.add(machine);
        }
    }

    @Override
    public void bootstrap(Random random, Duration bound) throws IOException, InterruptedException {
        size = List.of(3, 3, 3, 4, 5, 5).get(random.nextInt(6));
        int filtered = random.nextInt(3) == 0 ? 0 : (size - 1) / 2;
        Entry entry = random.nextInt(3) == 0 ? Entry.LISTED_AND_JOINING : Entry.LISTED;
        for (Machine machine : spares().subList(0, size)) {
            machine.install(entry, machine.number <= filtered);
        }
        diary.accept("bootstrap of " + cluster.id() + " with " + size + " voters, " + filtered + " of them filtered, "
                + entry);
        repair(new Promise(size), bound);
    }

    void repair(Promise promise, Duration bound) throws IOException, InterruptedException {
        new Repair(this, promise, size, diary).run(bound);
        if (!promise.keepsLog()) {
            // The images may belong to a history or a branch of the log that was given up.
            installed().forEach(Machine::forgetImages);
        }
    }

    @Override
    public List<NodeProcess> processes() {
        return running().stream().<NodeProcess>map(Machine::process).toList();
    }

    @Override
    public Member machineOf(NodeProcess node) {
        return withId(node.toString()).orElseThrow();
    }

    @Override
    public List<Step> plan(int round, Random random) {
        return Plan.round(random);
    }

    @Override
    public Round begin(Promise promise, UUID history) {
        return new Operator(
                this,
                promise,
                new BootstrapCheck(history),
                running().stream().map(Machine::id).toList());
    }

    @Override
    public boolean hasItsDisk(String id, Promise promise) {
        return withId(id).filter(machine -> !promise.isDamaged(machine.number)).isPresent();
    }

    @Override
    public List<String> describe() {
        return installed().stream().map(Machine::describe).toList();
    }

    Ledger ledger() {
        return clients.ledger.get();
    }

    List<Machine> spares() {
        return machines.stream().filter(Machine::isSpare).toList();
    }

    List<Machine> installed() {
        return machines.stream().filter(machine -> !machine.isSpare()).toList();
    }

    List<Machine> running() {
        return machines.stream().filter(Machine::isRunning).toList();
    }

    Optional<Machine> withId(String id) {
        return installed().stream().filter(machine -> machine.id().equals(id)).findAny();
    }

    /** The node that claims to lead in the highest term. */
    Optional<Machine> leader() {
        return running().stream()
                .filter(machine -> machine.status().role() == NodeStatus.Role.LEADER)
                .max(Comparator.comparingLong(machine -> machine.status().term()));
    }

    static List<String> members(Machine asked) {
        return asked.status().members().stream()
                .map(member -> member.id().value())
                .sorted()
                .toList();
    }

    /** Starts a stopped machine with a list of all installed ones. */
    void start(Machine machine) throws IOException {
        Map<String, Integer> list = new TreeMap<>();
        installed().forEach(each -> list.put(each.id(), each.number));
        if (list.size() >= MIN_VOTERS && !lists.contains(list)) {
            lists.add(list);
        }
        start(machine, list);
    }

    /** Starts a stopped machine with a list of an earlier time. */
    void startStale(Machine machine, Random random) throws IOException {
        Map<String, Integer> list = new TreeMap<>(lists.get(random.nextInt(lists.size())));
        list.values().remove(machine.number);
        list.put(machine.id(), machine.number);
        start(machine, list);
    }

    private void start(Machine machine, Map<String, Integer> list) throws IOException {
        if (machine.isRunning()) {
            return;
        }
        listOf.put(machine, list);
        try {
            machine.started(
                    new InProcessNode(machine, builder(machine, list).build(), clients, s3Keys, seeds.nextLong()));
        } catch (IOException e) {
            machine.failedToStart(String.valueOf(e.getMessage()));
        }
    }

    void restart(Machine machine) throws IOException, InterruptedException {
        machine.stop();
        start(machine);
    }

    /** The settings of a machine without other members. */
    FileReplicationNode.Builder builder(Machine machine) {
        return builder(machine, Map.of(machine.id(), machine.number));
    }

    private FileReplicationNode.Builder builder(Machine machine, Map<String, Integer> list) {
        List<RaftPeer> peers = new ArrayList<>();
        list.forEach((id, number) -> peers.add(peer(machine.number, id, number)));
        Entry entry = machine.entry();
        boolean isListed = entry == Entry.LISTED || entry == Entry.LISTED_AND_JOINING;
        return machine.nodeBuilder(RaftGroup.valueOf(cluster.id(), isListed ? peers : List.of()))
                .setPeer(peer(ANYWHERE, machine.id(), machine.number))
                .setAddresses(peers)
                .setJoining(entry == Entry.JOINING || entry == Entry.LISTED_AND_JOINING)
                .setFilter(machine.filter())
                .setProperties(properties(machine));
    }

    /** The addresses for {@code member add}. */
    RaftPeer peer(Machine machine) {
        return peer(ANYWHERE, machine.id(), machine.number);
    }

    private RaftPeer peer(int from, String id, int to) {
        return RaftPeer.newBuilder()
                .setId(id)
                .setAddress(network.address(
                        new Link(from, to, false), cluster.peer(to).getAddress()))
                .setDataStreamAddress(network.address(
                        new Link(from, to, true), cluster.peer(to).getDataStreamAddress()))
                .build();
    }

    private RaftProperties properties(Machine machine) {
        RaftProperties properties = TestCluster.properties();
        GrpcConfigKeys.Server.setPort(properties, Member.port(machine.peer().getAddress()));
        NettyConfigKeys.DataStream.setPort(
                properties, Member.port(machine.peer().getDataStreamAddress()));
        TimeDuration timeout = TimeDuration.valueOf(electionTimeout.toMillis(), TimeUnit.MILLISECONDS);
        RaftServerConfigKeys.Rpc.setTimeoutMin(properties, timeout);
        RaftServerConfigKeys.Rpc.setTimeoutMax(properties, timeout.multiply(2));
        // By default, a leader that has stepped down does not campaign for 10 s.
        RaftServerConfigKeys.LeaderElection.setLeaderStepDownWaitTime(properties, timeout.multiply(2));
        RaftServerConfigKeys.Log.setSegmentSizeMax(properties, SizeInBytes.valueOf("2KB"));
        RaftServerConfigKeys.Log.setPreallocatedSize(properties, SizeInBytes.valueOf("2KB"));
        RaftServerConfigKeys.Log.Appender.setBufferByteLimit(properties, SizeInBytes.valueOf("128KB"));
        RaftServerConfigKeys.Log.setWriteBufferSize(properties, SizeInBytes.valueOf("256KB"));
        RaftServerConfigKeys.Snapshot.setAutoTriggerThreshold(properties, SNAPSHOT_ENTRIES);
        return properties;
    }

    void stop(List<Machine> stopped) throws IOException, InterruptedException {
        TestCluster.together(stopped, Machine::stop);
    }

    /**
     * Like {@code kill -9}: cuts every link that the nodes may use, and then leaves their disks as they are at that
     * moment. A sole voter commits without any link, so it must be stopped instead.
     */
    void kill(List<Machine> killed) throws IOException, InterruptedException {
        List<Machine> running = killed.stream().filter(Machine::isRunning).toList();
        running.forEach(machine -> machine.process().workload().end());
        ProxyNetwork.Cut cut =
                network.inject(Outage.RESET, running.stream().map(this::linksOf).reduce(link -> false, Predicate::or));
        TestCluster.together(running, Machine::crash);
        network.mend(cut);
    }

    private Predicate<Link> linksOf(Machine machine) {
        List<Integer> unlisted = installed().stream()
                .filter(other -> !listOf.get(machine).containsKey(other.id()))
                .map(other -> other.number)
                .toList();
        return link -> link.from() == machine.number || link.to() == machine.number || unlisted.contains(link.to());
    }

    @Override
    public void close() {
        network.mend();
        try (network) {
            cluster.close();
        }
    }
}
