package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.SnapshotManagementRequest;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.SizeInBytes;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The log is purged by its size and by the number of its entries, and always reaches back to the older snapshot. */
@Timeout(value = 5, unit = TimeUnit.MINUTES)
@Tag("long")
class LongLogTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    /** Their deletes make a log entry of about 3 MB. */
    private static final List<FilePath> LONG_PATHS = IntStream.range(0, 1_000)
            .mapToObj(i -> FilePath.of(i + ("/" + "x".repeat(250)).repeat(12)))
            .toList();

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final RaftGroupId id = cluster.id();
    private final EmbeddedMember member = cluster.member("n1");

    @Test
    void aFewLargeChangesCauseSnapshotsAndAPurge() throws Exception {
        try (FileReplicationNode node = node(EmbeddedMember.withoutTls())) {
            RaftServer.Division division = node.server().getDivision(id);

            writeSnapshots(node.files(), division, 2);

            awaitPurge(node.files(), division);
        }
    }

    @Test
    void besideAnApplicationOnlyTheFileGroupGetsSnapshotsAndIsPurgedDespiteTheGap() throws Exception {
        RaftProperties properties = member.properties();
        RaftServerConfigKeys.Log.setPurgeGap(properties, 1_000_000);
        BaseStateMachine application = new BaseStateMachine() {
            @Override
            public long takeSnapshot() {
                throw new IllegalStateException("Ratis closes the application's group now");
            }
        };
        try (FileReplicationServer server = cluster.start(
                member.builder(cluster.group(member)).setProperties(properties).setStateMachine(application))) {
            server.files(id).awaitCurrent().get();
            RaftServer.Division division = server.server().getDivision(GroupBeside.idOf(id));

            writeSnapshots(server.files(id), division, 3);

            awaitPurge(server.files(id), division);
            assertThat(server.server().getDivision(id).getInfo().isAlive()).isTrue();
            assertThat(RaftServerConfigKeys.Snapshot.autoTriggerEnabled(
                            server.server().getProperties()))
                    .isFalse();
        }
    }

    @ParameterizedTest
    @CsvSource({"raft.server.log.appender.install.snapshot.enabled, false", "raft.grpc.message.size.max, 16MB"})
    void settingsThatPreventTheTransferOfRatisPreventNoSnapshot(String key, String value) throws Exception {
        RaftProperties properties = member.properties();
        properties.set(key, value);
        RaftServer.Division division;
        try (FileReplicationServer server =
                cluster.start(member.builder(cluster.group(member)).setProperties(properties))) {
            server.files(id).awaitCurrent().get();
            division = server.server().getDivision(GroupBeside.idOf(id));
            for (int i = 0; i < 24; i++) {
                delete(server.files(id), LONG_PATHS);
            }
        }

        // The close has waited for a snapshot that was being written.
        assertThat(snapshots(division)).hasSize(1);
    }

    /** The log between two snapshots is small here, but the complete log is not. */
    @Test
    void frequentSnapshotsPurgeALargeLogDespiteTheGap() throws Exception {
        RaftProperties properties = EmbeddedMember.withoutTls();
        RaftServerConfigKeys.Snapshot.setAutoTriggerThreshold(properties, 8);
        RaftServerConfigKeys.Log.setPurgeGap(properties, 1_000_000);
        try (FileReplicationNode node = node(properties)) {
            RaftServer.Division division = node.server().getDivision(id);
            for (int i = 0; i < 15; i++) {
                delete(node.files(), LONG_PATHS);
            }
            assertThat(division.getRaftLog().getStartIndex())
                    .as("the gap applies to a small log")
                    .isZero();

            for (int i = 0; i < 9; i++) {
                delete(node.files(), LONG_PATHS);
            }

            await().atMost(TIMEOUT).until(() -> {
                append(node, 1);
                return division.getRaftLog().getStartIndex() > 0;
            });
        }
    }

    /** The log has far less than 64 MiB, and would fit into one of the application's segments. */
    @Test
    @Timeout(value = 20, unit = TimeUnit.MINUTES) // more than 32,000 commits, one after another
    void manySmallChangesArePurgedDespiteTheGap() throws Exception {
        RaftProperties properties = member.properties();
        RaftServerConfigKeys.Log.setPurgeGap(properties, 1_000_000);
        try (FileReplicationServer server =
                cluster.start(member.builder(cluster.group(member)).setProperties(properties))) {
            server.files(id).awaitCurrent().get();
            RaftLog log = server.server().getDivision(GroupBeside.idOf(id)).getRaftLog();

            while (log.getStartIndex() <= 0) {
                assertThat(log.getNextIndex()).as("entries without a purge").isLessThan(110_000);
                delete(server.files(id), List.of(FilePath.of("x".repeat(100))));
            }
        }
    }

    @Test
    void neitherAnOperatorNorAStopPurgesBeyondTheOlderSnapshot() throws Exception {
        RaftProperties properties = EmbeddedMember.withoutTls();
        RaftServerConfigKeys.Log.setSegmentSizeMax(properties, SizeInBytes.valueOf("1KB"));
        long older;
        try (FileReplicationNode node = node(properties)) {
            RaftServer.Division division = node.server().getDivision(id);
            append(node, 20);
            requestSnapshot(node);
            append(node, RaftServerConfigKeys.Log.PURGE_GAP_DEFAULT);
            long first = requestSnapshot(node);
            assertThat(division.getRaftLog().getStartIndex())
                    .as("a short log stays")
                    .isZero();
            append(node, 100);

            older = requestSnapshot(node);

            assertThat(older).isGreaterThan(first);
            await().atMost(TIMEOUT).until(() -> division.getRaftLog().getStartIndex() > 0);
            assertThat(division.getRaftLog().getStartIndex()).isLessThanOrEqualTo(first + 1);
            append(node, 100);
        }
        try (FileReplicationNode node = node(properties)) {
            assertThat(node.server().getDivision(id).getRaftLog().getStartIndex())
                    .isLessThanOrEqualTo(older + 1);
        }
    }

    /**
     * Ratis's own trigger stays due until the next snapshot is written. Here, directories have taken the names of the
     * next ones.
     */
    @Test
    void anOperatorGetsTheNewestSnapshotWhileAPurgeIsDue() throws Exception {
        RaftProperties properties = EmbeddedMember.withoutTls();
        RaftServerConfigKeys.Snapshot.setAutoTriggerThreshold(properties, 4);
        try (FileReplicationNode node = node(properties)) {
            RaftServer.Division division = node.server().getDivision(id);
            Path names = division.getRaftStorage()
                    .getStorageDir()
                    .getStateMachineDir()
                    .toPath();
            long term = division.getInfo().getCurrentTerm();
            long applied = node.group().manifest().appliedIndex();
            for (long index = applied + 6; index < applied + 30; index++) {
                Files.createDirectories(names.resolve("snapshot." + term + "_" + index + ".writing/taken"));
            }

            append(node, 12);

            await().atMost(TIMEOUT)
                    .untilAsserted(() -> assertThat(snapshots(division)).endsWith(repliedIndex(node)));
        }
    }

    private FileReplicationNode node(RaftProperties properties) throws Exception {
        FileReplicationNode node =
                cluster.start(member.nodeBuilder(cluster.group(member)).setProperties(properties));
        await().atMost(TIMEOUT).until(node.group()::fullyCaughtUp);
        return node;
    }

    private void append(FileReplicationNode node, int entries) throws Exception {
        long end = node.group().manifest().appliedIndex() + entries;
        while (node.group().manifest().appliedIndex() < end) {
            delete(node.files(), List.of(FilePath.of("absent")));
        }
    }

    /** Returns the index in the reply, which must be that of a snapshot with all entries before the request. */
    private long requestSnapshot(FileReplicationNode node) throws IOException {
        long applied = node.group().manifest().appliedIndex();
        long index = repliedIndex(node);
        assertThat(index).isGreaterThanOrEqualTo(applied);
        assertThat(snapshots(node.server().getDivision(id))).contains(index);
        return index;
    }

    private long repliedIndex(FileReplicationNode node) throws IOException {
        return node.server()
                .snapshotManagement(SnapshotManagementRequest.newCreate(
                        ClientId.randomId(), member.id(), id, 0, TIMEOUT.toMillis()))
                .getLogIndex();
    }

    private static void delete(FileReplication files, List<FilePath> paths) throws Exception {
        try (FileChange change = files.change()) {
            paths.forEach(change::delete);
            change.commit();
        }
    }

    /** Logs 69 MB for each snapshot. */
    private static void writeSnapshots(FileReplication files, RaftServer.Division division, int count)
            throws Exception {
        for (int snapshot = 0; snapshot < count; snapshot++) {
            List<Long> before = snapshots(division);
            for (int i = 0; i < 23; i++) {
                assertThat(before).containsAll(snapshots(division));
                delete(files, LONG_PATHS);
            }
            await().atMost(TIMEOUT).until(() -> !before.containsAll(snapshots(division)));
        }
    }

    /** The purge is requested with a later entry. */
    private static void awaitPurge(FileReplication files, RaftServer.Division division) {
        await().atMost(TIMEOUT).untilAsserted(() -> {
            delete(files, List.of(FilePath.of("absent")));
            List<Long> snapshots = snapshots(division);
            assertThat(snapshots).hasSize(2);
            long older = snapshots.get(0);
            // A segment from before SegmentSizeFix has up to ten large changes, and a metadata entry for each.
            assertThat(division.getRaftLog().getStartIndex())
                    .isBetween(older - 25, older + 1)
                    .isPositive();
        });
    }

    private static List<Long> snapshots(RaftServer.Division division) {
        File snapshots = division.getRaftStorage().getStorageDir().getStateMachineDir();
        return Stream.of(snapshots.list())
                .filter(name -> name.matches("snapshot\\.\\d+_\\d+"))
                .map(name -> Long.valueOf(name.substring(name.indexOf('_') + 1)))
                .sorted()
                .toList();
    }
}
