package io.filereplication.example;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import io.filereplication.FilePath;
import io.filereplication.cluster.Member;
import io.filereplication.cluster.TestCluster;
import io.filereplication.plugin.FileReplicationPlugin;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.LifeCycle;
import org.apache.ratis.util.SizeInBytes;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * The recipe for a log entry that names a file: every member loads the same data, however far its files are behind or
 * ahead.
 */
@Timeout(300)
@Tag("long")
class BulkLoadIT {
    @TempDir
    Path directory;

    private final List<Store> members = new ArrayList<>();
    private TestCluster cluster;

    private final class Store extends Member {
        private BulkLoadServer running;

        Store(RaftPeer peer, Path home, RaftProperties settings) {
            super(peer, home, settings);
            members.add(this);
        }

        @Override
        public void start(RaftGroup group) throws IOException {
            Path secret = Files.writeString(Files.createDirectories(directory()).resolve("secret"), "5a".repeat(32));
            Files.setPosixFilePermissions(secret, PosixFilePermissions.fromString("rw-------"));
            RaftProperties own = serverProperties();
            RaftServerConfigKeys.setStorageDir(own, List.of(raftDirectory().toFile()));
            running = new BulkLoadServer(peer().getId(), group, own, directory(), port(peer().getDataStreamAddress()));
            Parameters tls = FileReplicationPlugin.tlsParameters(ClusterSecrets.fromFile(secret), "");
            cluster.connectWith(() -> tls);
            adopt(running.server().server(), running);
        }

        @Override
        public void stop() {
            if (isRunning()) {
                expectDeath();
                running.close();
            }
            super.stop();
        }

        Map<String, String> values() {
            return running.stateMachine().values();
        }
    }

    @BeforeEach
    void startCluster() throws IOException {
        RaftProperties properties = TestCluster.properties();
        RaftServerConfigKeys.Log.setSegmentSizeMax(properties, SizeInBytes.valueOf("1KB"));
        RaftServerConfigKeys.Log.setPurgeUptoSnapshotIndex(properties, true);
        RaftServerConfigKeys.Snapshot.setAutoTriggerEnabled(properties, true); // also at each stop
        cluster = new TestCluster(directory, 3, properties, Store::new);
        cluster.start();
        cluster.await(
                "the files are ready",
                () -> members.stream()
                        .allMatch(member ->
                                member.running.server().group(cluster.id()).fullyCaughtUp()));
    }

    @AfterEach
    void closeCluster() {
        cluster.close();
    }

    private BulkLoadServer leader() {
        return ((Store) cluster.leader()).running;
    }

    private FilePath load(String content) throws Exception {
        FilePath path = leader().upload(Files.writeString(directory.resolve("source"), content));
        leader().load(path);
        return path;
    }

    private void awaitValues(Map<String, String> expected) {
        cluster.await(
                expected + " on every member",
                () -> members.stream().allMatch(member -> member.values().equals(expected)));
    }

    @Test
    void aMemberWaitsForAFileAndReplaysItsEntryAfterAStop() throws Exception {
        load("a=1\nb=1");
        awaitValues(Map.of("a", "1", "b", "1"));
        Store slow = (Store) cluster.followers().get(0);
        slow.running.server().group(cluster.id()).pausePulling();

        load("b=2\nc=2");
        load("c=3");
        long last = cluster.leader().logEnd(cluster.id());
        cluster.await(
                "the commit", () -> slow.division(cluster.id()).getRaftLog().getLastCommittedIndex() >= last);
        assertThat(slow.values()).isEqualTo(Map.of("a", "1", "b", "1"));
        assertThat(leader().deleteLoadedFiles()).isZero();
        slow.stop();
        assertThat(slow.running.server().server().getLifeCycleState()).isEqualTo(LifeCycle.State.CLOSED);
        assertThatIOException().isThrownBy(leader()::deleteLoadedFiles);
        cluster.start();

        awaitValues(Map.of("a", "1", "b", "2", "c", "3"));
    }

    @Test
    void aFileIsDeletedWhenNoLogHasItsEntryAndSnapshotsReplaceIt() throws Exception {
        FilePath first = load("a=1\nb=1");
        FilePath second = load("b=2");
        for (int i = 0; i < 20; i++) {
            leader().load(first); // fills a segment, because Ratis purges only closed ones
        }
        awaitValues(Map.of("a", "1", "b", "2"));
        for (Store member : members) {
            assertThat(leader().deleteLoadedFiles())
                    .as("before the snapshot of %s", member)
                    .isZero();
            cluster.await(member + " has purged its log", () -> {
                cluster.snapshot(member, true);
                return member.logStart(cluster.id()) > 5;
            });
        }

        assertThat(leader().deleteLoadedFiles()).isEqualTo(2);

        Store restarted = (Store) cluster.followers().get(0);
        cluster.await(
                "the delete", () -> Files.notExists(restarted.storageRoot().resolve(second.value())));
        restarted.stop();
        cluster.start();
        cluster.add(Store::new).start(RaftGroup.valueOf(cluster.id()));
        cluster.setMembers(members, List.of());
        leader().load(first); // a late repetition
        load("c=3");
        awaitValues(Map.of("a", "1", "b", "2", "c", "3"));
    }
}
