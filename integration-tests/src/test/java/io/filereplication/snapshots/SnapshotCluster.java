package io.filereplication.snapshots;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.StorageException;
import io.filereplication.snapshots.SnapshotMember.Store;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.client.RaftClientConfigKeys;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.util.SizeInBytes;
import org.apache.ratis.util.TimeDuration;
import org.awaitility.Awaitility;
import org.awaitility.core.ConditionTimeoutException;

/**
 * Servers in this JVM that take a snapshot every 30 log entries and purge their log at once, so a member that was away for a moment needs a
 * snapshot. Not thread-safe.
 */
final class SnapshotCluster implements AutoCloseable {
    static final Duration TIMEOUT = Duration.ofSeconds(60);
    static final int SNAPSHOT_EVERY = 30;
    static final int SLOW_BYTES = 3_000_000;

    /** With this limit, a download of {@link #SLOW_BYTES} takes several seconds. */
    static final OptionalLong SLOWLY = OptionalLong.of(600_000);

    /** {@code -Dsnapshots.store=SQLITE} runs the tests on that state machine. */
    static final Store DEFAULT_STORE = Store.valueOf(System.getProperty("snapshots.store", "NUMBERS"));

    final RaftProperties properties = properties();
    private final Store store;
    private final Path directory;
    private final List<SnapshotMember> members = new ArrayList<>();
    private final Map<RaftGroupId, NumberWriter> writers = new LinkedHashMap<>();
    private RaftGroup group = RaftGroup.valueOf(RaftGroupId.randomId());

    SnapshotCluster(Path directory) {
        this(directory, DEFAULT_STORE);
    }

    SnapshotCluster(Path directory, Store store) {
        this.directory = directory;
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
    static RaftProperties properties() {
        RaftProperties properties = new RaftProperties();
        RaftServerConfigKeys.Rpc.setTimeoutMin(properties, TimeDuration.valueOf(1, TimeUnit.SECONDS));
        RaftServerConfigKeys.Rpc.setTimeoutMax(properties, TimeDuration.valueOf(2, TimeUnit.SECONDS));
        RaftServerConfigKeys.Rpc.setSlownessTimeout(properties, TimeDuration.ONE_SECOND);
        RaftServerConfigKeys.Rpc.setFirstElectionTimeoutMin(
                properties, TimeDuration.valueOf(200, TimeUnit.MILLISECONDS));
        RaftServerConfigKeys.Rpc.setFirstElectionTimeoutMax(
                properties, TimeDuration.valueOf(500, TimeUnit.MILLISECONDS));
        RaftServerConfigKeys.Snapshot.setAutoTriggerEnabled(properties, true);
        RaftServerConfigKeys.Snapshot.setAutoTriggerThreshold(properties, SNAPSHOT_EVERY);
        RaftServerConfigKeys.Snapshot.setTriggerWhenStopEnabled(properties, false); // as if the process was killed
        RaftServerConfigKeys.Log.setPurgeUptoSnapshotIndex(properties, true);
        RaftServerConfigKeys.Log.setPurgeGap(properties, 1);
        RaftServerConfigKeys.Log.setSegmentSizeMax(properties, SizeInBytes.valueOf("1KB"));
        RaftServerConfigKeys.Log.setPreallocatedSize(properties, SizeInBytes.valueOf("1KB"));
        // By default, a leader waits for 5 s between two attempts to reach a member that was away for some seconds.
        RaftServerConfigKeys.Log.Appender.setRetryPolicy(properties, "1ms,10, 200ms,1000");
        RaftServerConfigKeys.Log.setAppendEntriesComposeEnabled(properties, false); // as the plugin asks
        RaftClientConfigKeys.Rpc.setRequestTimeout(properties, TimeDuration.valueOf(3, TimeUnit.SECONDS));
        return properties;
    }

    /** Keeps the entries of a term in one log file, which Ratis purges only as a whole. */
    SnapshotCluster withLargeLogFiles() {
        RaftServerConfigKeys.Log.setSegmentSizeMax(properties, SizeInBytes.valueOf("8MB"));
        return this;
    }

    /** Creates members and starts them as one group. */
    SnapshotCluster start(int count, Consumer<SnapshotMember> settings) throws IOException, StorageException {
        for (int i = 0; i < count; i++) {
            settings.accept(newMember());
        }
        group = RaftGroup.valueOf(
                group.getGroupId(), members.stream().map(SnapshotMember::peer).toList());
        for (SnapshotMember member : members) {
            member.start(group);
        }
        addWriter(group);
        return this;
    }

    SnapshotCluster start(int count) throws IOException, StorageException {
        return start(count, member -> {});
    }

    private void addWriter(RaftGroup to) {
        writers.put(
                to.getGroupId(),
                new NumberWriter(to, properties, members.get(0).parameters.get()));
    }

    /** Creates a member without starting it. */
    SnapshotMember newMember() {
        RaftPeer peer = SnapshotMember.newPeer("n" + (members.size() + 1));
        SnapshotMember member =
                new SnapshotMember(peer, directory.resolve(peer.getId().toString()), properties);
        member.store = store;
        members.add(member);
        return member;
    }

    /** Adds one more group to all members. */
    RaftGroupId addGroup() throws IOException {
        RaftGroup added = RaftGroup.valueOf(RaftGroupId.randomId(), group.getPeers());
        for (SnapshotMember member : members) {
            RaftClientReply reply = writer().client()
                    .getGroupManagementApi(member.peer().getId())
                    .add(added);
            assertThat(reply.isSuccess()).as("%s", reply.getException()).isTrue();
        }
        addWriter(added);
        return added.getGroupId();
    }

    RaftGroup group() {
        return group;
    }

    RaftGroupId id() {
        return group.getGroupId();
    }

    List<SnapshotMember> members() {
        return List.copyOf(members);
    }

    NumberWriter writer() {
        return writer(id());
    }

    NumberWriter writer(RaftGroupId of) {
        return writers.get(of);
    }

    void restart(SnapshotMember member) throws IOException, StorageException {
        member.stop();
        member.start(group);
    }

    SnapshotMember leader() {
        return leader(id());
    }

    private SnapshotMember leader(RaftGroupId of) {
        SnapshotMember[] found = new SnapshotMember[1];
        await("a leader", () -> {
            found[0] = members.stream()
                    .filter(member -> member.leads(of))
                    .findFirst()
                    .orElse(null);
            return found[0] != null;
        });
        return found[0];
    }

    /** Running members that do not lead, in the order of their names. */
    List<SnapshotMember> followers() {
        SnapshotMember leader = leader();
        return members.stream()
                .filter(member -> member != leader && member.isRunning())
                .toList();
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

    /** Takes a snapshot on a member now. Returns its index. */
    long takeSnapshot(SnapshotMember member) throws IOException {
        RaftClientReply reply = writer().client()
                .getSnapshotManagementApi(member.peer().getId())
                .create(true, TIMEOUT.toMillis());
        assertThat(reply.isSuccess()).as("%s", reply.getException()).isTrue();
        SnapshotInfo taken = member.stateMachine(id()).getLatestSnapshot();
        return taken.getIndex();
    }

    void transferLeadership(SnapshotMember to) {
        await(to.peer().getId() + " leads", () -> {
            if (!to.leads(id())) {
                // A client that tries again would wait for the first answer, although a new request is needed.
                try (RaftClient once = RaftClient.newBuilder()
                        .setRaftGroup(group)
                        .setProperties(properties)
                        .setParameters(to.parameters.get())
                        .setLeaderId(leader().peer().getId())
                        .setRetryPolicy(RetryPolicies.noRetry())
                        .build()) {
                    once.admin().transferLeadership(to.peer().getId(), 2_000);
                }
            }
            return to.leads(id());
        });
    }

    void setMembers(Collection<SnapshotMember> voters, Collection<SnapshotMember> listeners) throws IOException {
        RaftClientReply reply = writer().client()
                .admin()
                .setConfiguration(
                        voters.stream().map(SnapshotMember::peer).toList(),
                        listeners.stream().map(SnapshotMember::peer).toList());
        assertThat(reply.isSuccess()).as("%s", reply.getException()).isTrue();
    }

    /** Waits until all running members have the same state in each group, which has every acknowledged number and no other one. */
    void assertNothingLost() {
        writers.forEach(this::assertNothingLost);
    }

    private void assertNothingLost(RaftGroupId in, NumberWriter writer) {
        await("all members have all writes and no others", () -> {
            SnapshotMember leader = leader(in);
            NumbersStateMachine.State expected = leader.state(in);
            long applied = leader.applied(in);
            return expected.last() == writer.acknowledged()
                    && members.stream()
                            .filter(SnapshotMember::isRunning)
                            .allMatch(member -> member.state(in).equals(expected) && member.applied(in) == applied);
        });
        assertThat(leader(in).state(in).gaps()).as("missing numbers").isZero();
    }

    /** Waits until a condition is true. While a server starts or ends, the condition may throw exceptions. */
    void await(String what, Callable<Boolean> condition) {
        try {
            Awaitility.await(what)
                    .atMost(TIMEOUT)
                    .pollInterval(Duration.ofMillis(20))
                    .pollInSameThread()
                    .ignoreExceptionsMatching(e -> e instanceof IllegalStateException || e instanceof IOException)
                    .until(condition);
        } catch (ConditionTimeoutException e) {
            throw new AssertionError("Not in " + TIMEOUT.toSeconds() + " s: " + what + "\n" + describe(), e);
        }
    }

    String describe() {
        return writers.entrySet().stream()
                .map(writer -> writer.getKey() + ", acknowledged up to "
                        + writer.getValue().acknowledged() + "\n"
                        + members.stream()
                                .map(member -> "  " + member.describe(writer.getKey()))
                                .collect(Collectors.joining("\n")))
                .collect(Collectors.joining("\n"));
    }

    @Override
    public void close() throws IOException {
        for (NumberWriter writer : writers.values()) {
            writer.close();
        }
        // A server mostly waits while it closes. Each member limits that time.
        members.stream()
                .map(member -> CompletableFuture.runAsync(member::close, task -> new Thread(task).start()))
                .toList()
                .forEach(CompletableFuture::join);
    }
}
