package io.filereplication.snapshots;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.filereplication.cluster.TestCluster;
import io.filereplication.snapshots.SnapshotMember.Store;
import java.io.IOException;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.IOUtils;
import org.apache.ratis.util.SizeInBytes;
import org.apache.ratis.util.TimeDuration;
import org.junit.jupiter.api.condition.OS;

/**
 * A {@link TestCluster} of {@link SnapshotMember}s, with a writer of numbers for each group. The members take a
 * snapshot every 30 log entries and purge their log at once, so a member that was away for a moment needs a snapshot.
 */
final class SnapshotCluster extends TestCluster {
    static final int SNAPSHOT_EVERY = 30;
    static final int SLOW_BYTES = 3_000_000;

    /** With this limit, a download of {@link #SLOW_BYTES} takes several seconds. */
    static final OptionalLong SLOWLY = OptionalLong.of(600_000);

    /** {@code -Dsnapshots.store=SQLITE} runs the tests on that state machine. */
    static final Store DEFAULT_STORE = Store.valueOf(System.getProperty("snapshots.store", "NUMBERS"));

    private final Store store;
    private final Map<RaftGroupId, NumberWriter> writers = new LinkedHashMap<>();

    SnapshotCluster(Path directory) {
        this(directory, DEFAULT_STORE);
    }

    SnapshotCluster(Path directory, Store store) {
        super(directory, 0, settings(), SnapshotMember::new);
        assumeTrue(
                store != Store.ROCKS || (OS.LINUX.isCurrentOs() && "amd64".equals(System.getProperty("os.arch"))),
                "RocksDB's jar has the library for Linux on x86-64");
        this.store = store;
    }

    /** The source of a parameterized test that both ways to ship snapshots must pass. */
    static final String BOTH_WAYS = "io.filereplication.snapshots.SnapshotCluster#bothWays";

    static List<Store> bothWays() {
        return System.getProperty("snapshots.store") == null
                ? List.of(Store.NUMBERS, Store.SQLITE)
                : List.of(DEFAULT_STORE);
    }

    /** The settings of each member, except its addresses and its directory. */
    static RaftProperties settings() {
        RaftProperties properties = propertiesWithSnapshots(SNAPSHOT_EVERY);
        RaftServerConfigKeys.Rpc.setFirstElectionTimeoutMin(
                properties, TimeDuration.valueOf(200, TimeUnit.MILLISECONDS));
        RaftServerConfigKeys.Rpc.setFirstElectionTimeoutMax(
                properties, TimeDuration.valueOf(500, TimeUnit.MILLISECONDS));
        RaftServerConfigKeys.Log.setSegmentSizeMax(properties, SizeInBytes.valueOf("1KB"));
        RaftServerConfigKeys.Log.setPreallocatedSize(properties, SizeInBytes.valueOf("1KB"));
        // By default, a leader waits for 5 s between two attempts to reach a member that was away for some seconds.
        RaftServerConfigKeys.Log.Appender.setRetryPolicy(properties, "1ms,10, 200ms,1000");
        return properties;
    }

    /** Keeps the entries of a term in one log file, which Ratis purges only as a whole. */
    SnapshotCluster withLargeLogFiles() {
        RaftServerConfigKeys.Log.setSegmentSizeMax(properties, SizeInBytes.valueOf("8MB"));
        return this;
    }

    /** Creates members and starts them as one group. */
    SnapshotCluster startWith(int count, Consumer<SnapshotMember> settings) throws IOException {
        found(count, this::create);
        members().forEach(settings);
        connectWith(members().get(0).parameters);
        start();
        addWriter(group());
        return this;
    }

    SnapshotCluster startWith(int count) throws IOException {
        return startWith(count, member -> {});
    }

    /** Creates a member without starting it. */
    SnapshotMember newMember() {
        return add(this::create);
    }

    private SnapshotMember create(RaftPeer peer, Path directory, RaftProperties shared) {
        SnapshotMember member = new SnapshotMember(peer, directory, shared);
        member.store = store;
        return member;
    }

    /** Adds one more group to all members. */
    RaftGroupId addGroup() throws IOException {
        RaftGroup added = RaftGroup.valueOf(RaftGroupId.randomId(), group().getPeers());
        for (SnapshotMember member : members()) {
            addGroup(member, added);
        }
        addWriter(added);
        return added.getGroupId();
    }

    @Override
    public List<SnapshotMember> members() {
        return super.members().stream().map(SnapshotMember.class::cast).toList();
    }

    @Override
    public SnapshotMember leader() {
        return (SnapshotMember) super.leader();
    }

    @Override
    public List<SnapshotMember> followers() {
        return super.followers().stream().map(SnapshotMember.class::cast).toList();
    }

    /** Takes a snapshot on a member now. Returns its index. */
    long takeSnapshot(SnapshotMember member) throws IOException {
        snapshot(member, true);
        return member.stateMachine(id()).getLatestSnapshot().getIndex();
    }

    private void addWriter(RaftGroup to) {
        writers.put(
                to.getGroupId(),
                new NumberWriter(to, properties, members().get(0).parameters.get()));
    }

    NumberWriter writer() {
        return writer(id());
    }

    NumberWriter writer(RaftGroupId of) {
        return writers.get(of);
    }

    void restart(SnapshotMember member) throws IOException {
        member.stop();
        member.start(group());
    }

    /** Writes until none of these members has the log entry after {@code index} any more. */
    void writeUntilPurged(long index, SnapshotMember... whose) {
        writeUntilPurged(id(), index, whose);
    }

    void writeUntilPurged(RaftGroupId in, long index, SnapshotMember... whose) {
        await("the log after " + index + " is purged", () -> {
            for (SnapshotMember member : whose) {
                if (member.logStart(in) <= index + 1) {
                    // If the entries are enough, a lease delays the purge. Ratis looks again with each entry.
                    boolean isLeased = member.logEnd(in) > index + 3 * SNAPSHOT_EVERY;
                    writer(in).write(isLeased ? 1 : 5);
                    TimeUnit.MILLISECONDS.sleep(isLeased ? 200 : 0);
                    return false;
                }
            }
            return true;
        });
    }

    /** Stops a follower, and writes until it needs a snapshot. Returns it. */
    SnapshotMember followerThatNeedsASnapshot() {
        SnapshotMember leader = leader();
        SnapshotMember follower = followers().get(0);
        long end = follower.logEnd(id());
        follower.stop();
        writeUntilPurged(end + SNAPSHOT_EVERY, leader);
        return follower;
    }

    /**
     * Waits until all running members have the same state in each group, which has every acknowledged number and no
     * other one.
     */
    void assertNothingLost() {
        writers.forEach(this::assertNothingLost);
    }

    private void assertNothingLost(RaftGroupId in, NumberWriter writer) {
        await("all members have all writes and no others", () -> {
            SnapshotMember leader = (SnapshotMember) leader(in);
            NumbersStateMachine.State expected = leader.state(in);
            long applied = leader.applied(in);
            return expected.last() == writer.acknowledged()
                    && members().stream()
                            .filter(SnapshotMember::isRunning)
                            .allMatch(member -> member.state(in).equals(expected) && member.applied(in) == applied);
        });
        assertThat(((SnapshotMember) leader(in)).state(in).gaps())
                .as("missing numbers")
                .isZero();
    }

    @Override
    public String describe() {
        return writers.entrySet().stream()
                .map(writer -> writer.getKey() + ", acknowledged up to "
                        + writer.getValue().acknowledged() + "\n"
                        + members().stream()
                                .map(member -> "  " + member.describe(writer.getKey()))
                                .collect(Collectors.joining("\n")))
                .collect(Collectors.joining("\n"));
    }

    @Override
    public void close() {
        IOUtils.cleanup(null, writers.values().toArray(NumberWriter[]::new));
        super.close();
    }
}
