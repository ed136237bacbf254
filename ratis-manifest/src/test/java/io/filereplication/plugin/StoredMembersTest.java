package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assumptions.assumeThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A server starts and continues after a full disk has damaged the files in which Ratis stores a group's members. */
@Tag("slow")
class StoredMembersTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(1);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final EmbeddedMember n1 = cluster.member("n1");
    private final RaftGroupId id = cluster.id();
    private final RaftGroup alone = cluster.group(n1);

    private Path current(RaftGroupId group) {
        return n1.raft().resolve(group.getUuid() + "/current");
    }

    private Path members(RaftGroupId group) {
        return current(group).resolve("raft-meta.conf");
    }

    private void awaitStoredMembers(RaftServer server, RaftGroupId group) throws IOException {
        RaftServer.Division division = server.getDivision(group);
        await().atMost(TIMEOUT).until(division.getInfo()::isLeaderReady);
        await().atMost(TIMEOUT).ignoreExceptionsInstanceOf(IOException.class).untilAsserted(() -> {
            LogEntryProto stored = LogEntryProto.parseFrom(Files.readAllBytes(members(group)));
            assertThat(stored.getConfigurationEntry().getPeersList()).hasSize(1);
            assertThat(stored.getIndex()).isEqualTo(division.getRaftConf().getLogEntryIndex());
        });
    }

    /** Puts a directory in the place of each temporary file, so that every write of the members fails. */
    private List<Path> obstructWrites(RaftGroupId group) throws IOException {
        List<Path> obstacles = Stream.of(".tmp", ".applied", ".restored")
                .map(suffix -> current(group).resolve("raft-meta.conf" + suffix))
                .toList();
        for (Path obstacle : obstacles) {
            Files.createDirectory(obstacle);
        }
        return obstacles;
    }

    private static void delete(List<Path> obstacles) throws IOException {
        for (Path obstacle : obstacles) {
            Files.delete(obstacle);
        }
    }

    private void runNodeOnce() throws Exception {
        cluster.putNow(cluster.start(n1.nodeBuilder(alone)), "a");
        cluster.stop(n1);
    }

    private void runServerOnce() throws Exception {
        FileReplicationServer server = cluster.start(n1.builder(alone));
        cluster.put(server, "a");
        awaitStoredMembers(server.server(), id);
        cluster.stop(n1);
    }

    /** The status of a first start advises this if a listed member never comes. */
    @Test
    void aNodeStartsWithAShorterListOfPeers() throws Exception {
        cluster.start(n1.configured(List.of(n1, cluster.member("n2")))).close();

        cluster.putNow(cluster.start(n1.configured(List.of(n1))), "a");
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 10})
    void aNodeStartsWithAListOfMembersThatWasCutShort(int bytes) throws Exception {
        runNodeOnce();
        Files.write(members(id), Arrays.copyOf(Files.readAllBytes(members(id)), bytes));

        FileReplicationNode node = cluster.start(n1.nodeBuilder(alone));

        cluster.putNow(node, "b");
        awaitStoredMembers(node.server(), id);
    }

    /** Each new leader appends the members to the log. */
    @Test
    void aNodeThatCannotStoreItsMembersContinuesAndStoresThemLater() throws Exception {
        runNodeOnce();
        byte[] before = Files.readAllBytes(members(id));
        List<Path> obstacles = obstructWrites(id);

        FileReplicationNode node = cluster.start(n1.nodeBuilder(alone));
        cluster.putNow(node, "b");
        assertThat(members(id)).hasBinaryContent(before);

        delete(obstacles);
        awaitStoredMembers(node.server(), id);
    }

    @Test
    void aServerStartsWithEmptiedListsOfMembers() throws Exception {
        runServerOnce();
        Files.write(members(id), new byte[0]);
        Files.write(members(GroupBeside.idOf(id)), new byte[0]);

        FileReplicationServer server = cluster.start(n1.builder(alone));

        cluster.put(server, "b");
        awaitStoredMembers(server.server(), id);
        awaitStoredMembers(server.server(), GroupBeside.idOf(id));
    }

    /** The plugin's registry never sees such a group. */
    @ParameterizedTest
    @ValueSource(strings = {"raft-meta.conf", "raft-meta.bootstrap"})
    void aGroupWithItsOwnRegistryStartsWithAnEmptiedFile(String name) throws Exception {
        runServerOnce();
        Files.delete(members(id));
        Files.write(current(id).resolve(name), new byte[0]);
        RaftProperties properties = n1.prepareForPlugin(n1.properties());
        Parameters parameters = new Parameters();
        cluster.closeLater(n1.pluginBuilder(properties, parameters).build());

        RaftServer server = cluster.start(RaftServer.newBuilder()
                .setServerId(n1.id())
                .setGroup(alone)
                .setProperties(properties)
                .setParameters(parameters)
                .setOption(RaftStorage.StartupOption.RECOVER)
                .setStateMachineRegistry(_ -> new BaseStateMachine()));

        awaitStoredMembers(server, id);
    }

    /** No election follows, so Ratis itself would not write the file again before a purge. */
    @Test
    void aMissingListOfTheApplicationsMembersIsRestored() throws Exception {
        FileReplicationServer server = cluster.start(n1.builder(alone));
        awaitStoredMembers(server.server(), id);

        Files.delete(members(id));

        awaitStoredMembers(server.server(), id);
    }

    @Test
    void theStatusReportsThatRatisHasClosedTheApplicationsGroupAndARestartHelps() throws Exception {
        assumeThat(RaftServer.class.getPackage().getImplementationVersion())
                .as("Ratis 3.3.0 only logs the failure")
                .isNotEqualTo("3.3.0");
        runServerOnce();
        List<Path> obstacles = obstructWrites(id);

        FileReplicationServer server = cluster.start(n1.builder(alone));
        await().atMost(TIMEOUT)
                .untilAsserted(
                        () -> assertThat(server.group(id).parts().status.local.problems())
                                .extracting(Problem::code)
                                .contains(Code.APPLICATION_GROUP_CLOSED));
        cluster.put(server, "b");
        cluster.stop(n1);
        delete(obstacles);

        awaitStoredMembers(cluster.start(n1.builder(alone)).server(), id);
    }
}
