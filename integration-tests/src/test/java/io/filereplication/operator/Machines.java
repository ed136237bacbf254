package io.filereplication.operator;

import io.filereplication.cluster.FaultyProxy.Outage;
import io.filereplication.cluster.Member;
import io.filereplication.cluster.S3Connection;
import io.filereplication.cluster.TestCluster;
import io.filereplication.config.NodeKeys;
import io.filereplication.membership.JoinHandler;
import io.filereplication.operator.Machine.Duty;
import io.filereplication.operator.Machine.Entry;
import io.filereplication.operator.ProxyNetwork.Address;
import io.filereplication.plugin.FileReplicationConfigKeys;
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
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServerConfigKeys;

/**
 * The shape with stand-alone nodes in this JVM: a {@link TestCluster} of seven machines, and the network between them.
 * Each node comes from {@code configure}, and starts with the same list of all machines.
 */
final class Machines implements Cluster {
    static final int MIN_VOTERS = 3;
    static final int MAX_VOTERS = 5;
    /** Log entries between two snapshots. */
    static final int SNAPSHOT_ENTRIES = 20;
    /** The voters, a listener and a spare. */
    private static final int MACHINES = MAX_VOTERS + 2;

    final ProxyNetwork network = new ProxyNetwork(MACHINES);
    final Duration electionTimeout;
    /** The time within which the group must do what it has promised. */
    final Duration bound;

    final Workload.Shared clients;

    private final Consumer<String> diary;
    private final TestCluster cluster;
    private final boolean hasPast;
    private final Random seeds;
    private final Path s3Keys;
    private final List<Machine> machines = new ArrayList<>();
    /** The lists since the last change of an address, oldest first. */
    private final List<Map<String, Address>> lists = new ArrayList<>();
    /** The list of each machine's last start. */
    private final Map<Machine, Map<String, Address>> listOf = new HashMap<>();
    /** The number of voters that each repair restores. */
    private int size;

    Machines(Path directory, Campaign.Settings settings, long seed, Workload.Shared clients, Consumer<String> diary)
            throws IOException {
        this.clients = clients;
        this.diary = diary;
        this.electionTimeout = settings.electionTimeout();
        this.bound = settings.bound();
        this.hasPast = seed % 2 != 0;
        this.seeds = new Random(seed);
        this.s3Keys = S3Connection.writeKeys(directory.resolve("s3-keys"));
        cluster = new TestCluster(directory, 0);
        for (int i = 0; i < MACHINES; i++) {
            Machine machine = cluster.add((peer, disk, shared) -> new Machine(machines.size() + 1, peer, disk, shared));
            Files.createDirectories(machine.directory());
            network.giveNewAddress(machine.number, machine.peer());
            machines.add(machine);
        }
    }

    @Override
    public void bootstrap(Random random, Duration bound) throws IOException, InterruptedException {
        size = List.of(3, 3, 3, 4, 5, 5).get(random.nextInt(6));
        int filtered = random.nextInt(3) == 0 ? 0 : (size - 1) / 2;
        Entry entry = hasPast
                ? Entry.JOINING
                : List.of(Entry.JOINING, Entry.FIXED_ID, Entry.LISTED).get(random.nextInt(3));
        for (Machine machine : spares().subList(0, size)) {
            machine.install(entry, machine.number <= filtered);
        }
        diary.accept("bootstrap of " + cluster.id() + " with " + size + " voters, " + filtered + " of them filtered, "
                + entry);
        repair(new Promise(size), bound);
        if (hasPast) {
            age(random);
        }
    }

    /** Replaces each disk once. Every other cluster is also recovered, before, between or after the replacements. */
    private void age(Random random) throws IOException, InterruptedException {
        int recovery = random.nextBoolean() ? random.nextInt(size + 1) : -1;
        for (int replaced = 0; replaced <= size; replaced++) {
            if (replaced == recovery) {
                Promise promise = new Promise(size);
                diary.accept("in the past, " + new Recovery(this, promise).recoverBest());
                repair(promise, bound);
            }
            if (replaced < size) {
                Machine machine = machines.get(replaced);
                diary.accept("in the past, " + machine + " loses its disk");
                Promise promise = new Promise(size);
                promise.damage(machine.number, Part.EVERYTHING, false);
                machine.stop();
                machine.lose(Part.EVERYTHING);
                repair(promise, bound);
            }
        }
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
        return runningVoters().stream().<NodeProcess>map(Machine::process).toList();
    }

    @Override
    public Member machineOf(NodeProcess node) {
        return owner(node.toString()).orElseThrow();
    }

    @Override
    public List<Step> plan(int round, Random random) {
        return Plan.round(random);
    }

    @Override
    public Round begin(Promise promise, UUID history) {
        return new Operator(this, promise, new BootstrapCheck(history), runningVoters());
    }

    @Override
    public boolean hasItsDisk(String id, Promise promise) {
        return owner(id).filter(machine -> !promise.isDamaged(machine.number)).isPresent();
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

    /** The running machines whose settings make them voters. */
    List<Machine> runningVoters() {
        return running().stream().filter(machine -> !machine.isListener()).toList();
    }

    /** The machines that the list has. */
    List<Machine> listed() {
        return installed().stream()
                .filter(machine -> machine.duty() != Duty.RETIRED)
                .toList();
    }

    /** The machine that has this id, or has had it before the loss of its log. */
    Optional<Machine> owner(String id) {
        return installed().stream().filter(machine -> machine.hasHad(id)).findAny();
    }

    /** The machine whose present id this is. */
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

    /** The present value of {@code node.peers}. A running node still has the list of its start. */
    Map<String, Address> list() {
        Map<String, Address> list = new TreeMap<>();
        listed().forEach(machine -> list.put(machine.name(), network.addressOf(machine.number)));
        return list;
    }

    boolean hasOutdatedList(Machine running) {
        return !list().equals(listOf.get(running));
    }

    /** Gives a stopped machine an address that nobody has had, and writes it into the list. */
    void move(Machine machine) throws IOException {
        network.giveNewAddress(machine.number, machine.peer());
        lists.clear();
    }

    /** Gives a stopped machine one of its former addresses, and writes it into the list. */
    void moveBack(Address address) {
        network.moveTo(address);
        lists.clear();
    }

    /** Starts a stopped machine with the present list. */
    void start(Machine machine) throws IOException {
        Map<String, Address> list = list();
        if (list.size() >= MIN_VOTERS && !lists.contains(list)) {
            lists.add(list);
        }
        start(machine, list);
    }

    /** Starts a stopped machine with a list of an earlier time. */
    void startStale(Machine machine, Random random) throws IOException {
        start(machine, lists.isEmpty() ? list() : lists.get(random.nextInt(lists.size())));
    }

    private void start(Machine machine, Map<String, Address> list) throws IOException {
        if (machine.isRunning()) {
            return;
        }
        listOf.put(machine, list);
        try {
            machine.started(
                    new InProcessNode(machine, builder(machine, list).build(), clients, s3Keys, seeds.nextLong()));
        } catch (IOException | IllegalArgumentException e) {
            machine.failedToStart(String.valueOf(e.getMessage()));
        }
    }

    /** Stops the machines together, and starts them with their present settings. */
    void restart(List<Machine> restarted) throws IOException, InterruptedException {
        stop(restarted);
        for (Machine machine : restarted) {
            start(machine);
        }
    }

    /** Restarts the running machines that have a filter without it. */
    void liftFilters() throws IOException, InterruptedException {
        for (Machine machine : running()) {
            if (machine.isFiltered()) {
                diary.accept("lift the filter of " + machine);
                machine.liftFilter();
                restart(List.of(machine));
            }
        }
    }

    /** The present settings of a machine. */
    FileReplicationNode.Builder builder(Machine machine) {
        return builder(machine, list());
    }

    private FileReplicationNode.Builder builder(Machine machine, Map<String, Address> list) {
        Entry entry = machine.entry();
        Map<String, Address> peers = new TreeMap<>(entry == Entry.OUTSIDE ? Map.of() : list);
        peers.values().removeIf(address -> address.machine() == machine.number);
        peers.put(machine.name(), network.addressOf(machine.number));

        Map<String, String> settings = raftSettings();
        settings.put(
                NodeKeys.PEERS, peers.entrySet().stream().map(String::valueOf).collect(Collectors.joining(", ")));
        settings.put(entry == Entry.JOINING || entry == Entry.LISTED ? NodeKeys.MACHINE : NodeKeys.ID, machine.name());
        settings.put(NodeKeys.JOIN, Boolean.toString(entry != Entry.LISTED));
        settings.put(NodeKeys.ROLE, machine.isListener() ? "listener" : "voter");
        settings.put(NodeKeys.GROUP, cluster.id().getUuid().toString());
        settings.put(FileReplicationConfigKeys.INSECURE_NETWORK_KEY, "true");
        settings.put(NodeKeys.SOCKET, machine.socket().toString());
        settings.put(
                NodeKeys.LISTEN,
                machine.peer().getAddress() + ":" + Member.port(machine.peer().getDataStreamAddress()));
        Parameters parameters = new Parameters();
        parameters.put(JoinHandler.GONE_PARAMETER, electionTimeout.multipliedBy(2), Duration.class);
        return FileReplicationNode.newBuilder()
                .configure(machine.directory(), settings)
                .setSecrets(TestCluster.secrets())
                .setParameters(parameters)
                .setFilter(machine.filter());
    }

    /** Short timeouts, and a log that is purged early. */
    private Map<String, String> raftSettings() {
        Map<String, String> settings = new HashMap<>();
        long timeoutMillis = electionTimeout.toMillis();
        settings.put(RaftServerConfigKeys.Rpc.TIMEOUT_MIN_KEY, timeoutMillis + "ms");
        settings.put(RaftServerConfigKeys.Rpc.TIMEOUT_MAX_KEY, 2 * timeoutMillis + "ms");
        // By default, a leader that has stepped down does not campaign for 10 s.
        settings.put(RaftServerConfigKeys.LeaderElection.LEADER_STEP_DOWN_WAIT_TIME_KEY, 2 * timeoutMillis + "ms");
        settings.put(RaftServerConfigKeys.Log.SEGMENT_SIZE_MAX_KEY, "2KB");
        settings.put(RaftServerConfigKeys.Log.PREALLOCATED_SIZE_KEY, "2KB");
        settings.put(RaftServerConfigKeys.Log.Appender.BUFFER_BYTE_LIMIT_KEY, "128KB");
        settings.put(RaftServerConfigKeys.Log.WRITE_BUFFER_SIZE_KEY, "256KB");
        settings.put(RaftServerConfigKeys.Log.PURGE_GAP_KEY, "1");
        settings.put(RaftServerConfigKeys.Log.PURGE_PRESERVATION_LOG_NUM_KEY, "0");
        settings.put(RaftServerConfigKeys.Snapshot.AUTO_TRIGGER_THRESHOLD_KEY, Integer.toString(SNAPSHOT_ENTRIES));
        return settings;
    }

    /** The peer for {@code member add}. */
    RaftPeer peer(Machine machine) {
        Address address = network.addressOf(machine.number);
        return RaftPeer.newBuilder()
                .setId(machine.id())
                .setAddress("127.0.0.1:" + address.raftPort())
                .setDataStreamAddress("127.0.0.1:" + address.dataPort())
                .setStartupRole(machine.isListener() ? RaftPeerRole.LISTENER : RaftPeerRole.FOLLOWER)
                .build();
    }

    void stop(List<Machine> stopped) throws IOException, InterruptedException {
        TestCluster.together(stopped, Machine::stop);
    }

    /**
     * Like {@code kill -9}: cuts every link of the nodes, and then leaves their disks as they are at that moment. A
     * sole voter commits without any link, so it must be stopped instead.
     */
    void kill(List<Machine> killed) throws IOException, InterruptedException {
        List<Machine> running = killed.stream().filter(Machine::isRunning).toList();
        running.forEach(machine -> machine.process().workload().end());
        List<Integer> numbers = running.stream().map(machine -> machine.number).toList();
        ProxyNetwork.Cut cut =
                network.inject(Outage.RESET, link -> numbers.contains(link.from()) || numbers.contains(link.to()));
        TestCluster.together(running, Machine::crash);
        network.mend(cut);
    }

    @Override
    public void close() {
        network.mend();
        try (network) {
            cluster.close();
        }
    }
}
