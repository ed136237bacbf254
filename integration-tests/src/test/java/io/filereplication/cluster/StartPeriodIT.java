package io.filereplication.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.log.Closer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.SizeInBytes;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("long")
class StartPeriodIT {
    /** With so many groups, the start period could last longer than this test waits. */
    private static final int LOCAL_GROUPS = 50;

    @TempDir
    Path directory;

    @Test
    void aServerReplacesADeadConnectionOnceItsManyGroupsHaveStarted() throws Exception {
        try (Closer closer = new Closer("test")) {
            RaftProperties properties = TestCluster.properties();
            RaftServerConfigKeys.Log.Appender.setBufferByteLimit(properties, SizeInBytes.valueOf("512KB"));
            RaftServerConfigKeys.Log.setWriteBufferSize(properties, SizeInBytes.valueOf("520KB"));
            TestCluster cluster = closer.add(new TestCluster(directory, 2, properties, BuilderMember::new));
            BuilderMember leader = (BuilderMember) cluster.member(1);
            FaultyProxy firewall = closer.add(new FaultyProxy(cluster.peer(2).getAddress(), false));
            RaftGroup group = RaftGroup.valueOf(
                    cluster.id(),
                    RaftPeer.newBuilder(leader.peer()).setPriority(1).build(),
                    RaftPeer.newBuilder(cluster.peer(2))
                            .setAddress(firewall.address())
                            .build());
            for (Member member : cluster.members()) {
                member.start(group);
            }
            for (RaftGroupId id : addLocalGroups(leader)) {
                cluster.await(id + " is ready", () -> leader.built.group(id).fullyCaughtUp());
            }
            cluster.await("n1 leads", () -> leader.leads(leader.replicated.id()) && leader.replicated.fullyCaughtUp());

            // Only the connection for log entries carries the path.
            firewall.forget("after-the-start");
            Path source = Files.writeString(directory.resolve("source"), "content");
            cluster.await(
                    "a put succeeds",
                    () -> leader.replicated.files().put(FilePath.of("after-the-start"), source, Attributes.NONE)
                            != null);

            assertThat(firewall.touched()).isPositive();
        }
    }

    /** Adds groups that have no other member. */
    private static List<RaftGroupId> addLocalGroups(Member member) throws IOException {
        List<RaftGroupId> ids = new ArrayList<>();
        for (int i = 0; i < LOCAL_GROUPS; i++) {
            RaftGroup group = RaftGroup.valueOf(RaftGroupId.randomId(), member.peer());
            member.server()
                    .groupManagement(GroupManagementRequest.newAdd(
                            ClientId.randomId(), member.peer().getId(), i, group, true));
            ids.add(group.getGroupId());
        }
        return ids;
    }
}
