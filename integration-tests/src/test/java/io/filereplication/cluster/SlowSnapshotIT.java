package io.filereplication.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.log.Closer;
import io.filereplication.plugin.FileReplicationServer;
import io.filereplication.plugin.ReplicatedGroup;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.TimeDuration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** An application's server leaves the manifest's snapshots to Ratis's transfer, unlike a stand-alone node. */
@Tag("slow")
class SlowSnapshotIT {
    @TempDir
    Path directory;

    private static final class Host extends Member {
        @SuppressWarnings("NullAway.Init")
        ReplicatedGroup replicated;

        Host(RaftPeer peer, Path directory, RaftProperties properties) {
            super(peer, directory, properties);
        }

        @Override
        public void start(RaftGroup group) throws IOException {
            RaftProperties settings = serverProperties();
            RaftServerConfigKeys.setStorageDir(settings, List.of(raftDirectory().toFile()));
            FileReplicationServer built = FileReplicationServer.newBuilder()
                    .setServerId(peer().getId())
                    .setGroup(group)
                    .setProperties(settings)
                    .setStateMachine(new BaseStateMachine())
                    .setFiles(storageRoot(), port(peer().getDataStreamAddress()))
                    .configurePlugin(plugin -> plugin.setSecrets(TestCluster.secrets()))
                    .build();
            adopt(built.server(), built);
            built.start();
            replicated = built.group(group.getGroupId());
        }
    }

    @Test
    void aLeaderKeepsItsQuorumWhileTheOnlyOtherVoterGetsASnapshotOverASlowLink() throws Exception {
        try (Closer closer = new Closer("test")) {
            RaftProperties properties = TestCluster.propertiesWithSnapshots(10);
            RaftServerConfigKeys.Rpc.setTimeoutMin(properties, TimeDuration.valueOf(4, TimeUnit.SECONDS));
            RaftServerConfigKeys.Rpc.setTimeoutMax(properties, TimeDuration.valueOf(5, TimeUnit.SECONDS));
            TestCluster cluster = closer.add(new TestCluster(directory, 3, properties, Host::new));
            Host leader = (Host) cluster.member(1);
            Host behind = (Host) cluster.member(3);
            FaultyProxy link = closer.add(new FaultyProxy(behind.peer().getAddress(), false));
            RaftGroup group = RaftGroup.valueOf(
                    cluster.id(),
                    RaftPeer.newBuilder(leader.peer()).setPriority(1).build(),
                    cluster.peer(2),
                    RaftPeer.newBuilder(behind.peer())
                            .setAddress(link.address())
                            .build());
            for (Member member : cluster.members()) {
                member.start(group);
            }
            RaftGroupId files = leader.replicated.id();
            cluster.await("n1 leads, and n3 is ready", () -> leader.leads(files) && behind.replicated.fullyCaughtUp());
            behind.stop();
            for (int batch = 0; batch < 4; batch++) {
                addToManifest(leader, "batch-" + batch, 100);
            }
            long missed = leader.logEnd(files);
            cluster.await("n1 purges its log", () -> {
                addToManifest(leader, "filler", 1);
                return leader.logStart(files) > missed;
            });
            long term = leader.division(files).getInfo().getCurrentTerm();

            // The snapshot takes 13 s.
            link.limitRequests(32_000);
            behind.start(group);
            cluster.stop(2);
            cluster.await("n3 is ready", behind.replicated::fullyCaughtUp);

            assertThat(behind.replicated.files().get(FilePath.of("batch-3/99"))).isNotNull();
            assertThat(leader.division(files).getInfo().getCurrentTerm()).isEqualTo(term);
        }
    }

    /** Puts empty files with a kilobyte of attributes each. */
    private void addToManifest(Host host, String prefix, int count) throws Exception {
        Path empty = Files.write(directory.resolve("empty"), new byte[0]);
        try (FileChange change = host.replicated.files().change()) {
            for (int i = 0; i < count; i++) {
                String value = "x".repeat(230) + prefix + i;
                Attributes attributes = Attributes.of(Map.of("a", value, "b", value, "c", value, "d", value));
                change.put(FilePath.of(prefix + "/" + i), empty, attributes);
            }
            change.commit();
        }
    }
}
