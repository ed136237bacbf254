package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assumptions.assumeThat;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.config.NodeKeys;
import io.filereplication.manifest.RaftDirectory;
import io.filereplication.node.RunningNode;
import io.filereplication.node.config.ProcessSettings;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/** A start on a full disk names the directories, their free space and the way out. */
@Tag("slow")
@Timeout(180)
@EnabledOnOs(OS.LINUX)
class FullDiskStartTest {
    private static final String WAY_OUT = "delete .filereplication/trash in the storage root";

    @TempDir
    Path directory;

    private EmbeddedMember member;
    private RaftGroup group;

    @BeforeEach
    void createMember() throws IOException {
        member = EmbeddedMember.of("n1", directory);
        group = RaftGroup.valueOf(RaftGroupId.randomId(), member.peer());
    }

    /** The first write of Ratis goes to its lock file. */
    private static void failWrites(Path raft, RaftGroupId id) throws IOException {
        Path log = Files.createDirectories(raft.resolve(id.getUuid().toString()));
        Files.createSymbolicLink(log.resolve("in_use.lock"), Path.of("/dev/full"));
    }

    @Test
    void aNodeExplainsTheFailure() throws Exception {
        failWrites(member.raft(), group.getGroupId());
        try (FileReplicationNode node = member.nodeBuilder(group).build()) {
            assertThatThrownBy(node::start)
                    .isInstanceOf(IOException.class)
                    .hasMessageContainingAll(member.raft() + " has ", " bytes free", WAY_OUT);
        }
    }

    @Test
    void aServerExplainsTheFailure() throws Exception {
        failWrites(member.raft(), group.getGroupId());
        try (FileReplicationServer server = member.builder(group).build()) {
            assertThatThrownBy(server::start)
                    .isInstanceOf(IOException.class)
                    .hasMessageContainingAll(member.raft() + " has ", " bytes free", WAY_OUT);
        }
    }

    @Test
    void theCommandExplainsTheFailureAndMayBeRestarted() throws Exception {
        RaftPeer peer = member.peer();
        String peers = "n1=" + peer.getAddress() + ":" + member.dataPort();
        ProcessSettings settings = ProcessSettings.of(
                member.data(), Map.of(NodeKeys.ID, "n1", NodeKeys.PEERS, peers, NodeKeys.HTTP, ProcessSettings.OFF));
        failWrites(settings.node().raft(), settings.node().group().getGroupId());

        assertThatThrownBy(() -> RunningNode.start(settings).close())
                .hasMessageContainingAll(settings.node().raft() + " has ", " bytes free", WAY_OUT)
                .isInstanceOfSatisfying(
                        CommandFailure.class,
                        failure -> assertThat(failure.code()).isEqualTo(ExitCode.FAILED));
    }

    @Test
    @Tag("root")
    void aServerOnARealFullDiskStartsWithItsFilesOnceThereIsSpace() throws Exception {
        Path disk = Files.createDirectory(directory.resolve("disk"));
        assumeThat(run("mount", "-t", "tmpfs", "-o", "size=40m,mode=700", "tmpfs", disk.toString()))
                .as("only root can mount a tmpfs")
                .isTrue();
        try {
            EmbeddedMember small = EmbeddedMember.of("n1", disk);
            RaftGroup own = RaftGroup.valueOf(group.getGroupId(), small.peer());
            try (FileReplicationServer server = small.builder(own).build()) {
                server.start();
                server.files(own.getGroupId())
                        .put(FilePath.of("a"), Files.writeString(directory.resolve("a"), "a"), Attributes.NONE);
            }
            // The end of a process deletes Ratis's lock files, so the next one needs space for them.
            for (Path log : RaftDirectory.list(small.raft(), "????????-????-????-????-????????????")) {
                Files.deleteIfExists(log.resolve("in_use.lock"));
            }
            try (OutputStream filler = Files.newOutputStream(disk.resolve("filler"))) {
                assertThatThrownBy(() -> filler.write(new byte[40 << 20])).isInstanceOf(IOException.class);
            }

            assertThatThrownBy(() -> {
                        try (FileReplicationServer server = small.builder(own).build()) {
                            server.start();
                        }
                    })
                    .hasMessageContainingAll(small.raft() + " has 0 bytes free", WAY_OUT);

            Files.delete(disk.resolve("filler"));
            try (FileReplicationServer server = small.builder(own).build()) {
                server.start();
                assertThat(server.files(own.getGroupId()).awaitCurrent()).succeedsWithin(60, TimeUnit.SECONDS);
                assertThat(server.files(own.getGroupId()).get(FilePath.of("a"))).isNotNull();
            }
        } finally {
            assertThat(run("umount", "--lazy", disk.toString())).isTrue();
        }
    }

    static boolean run(String... command) throws IOException, InterruptedException {
        Process process = new ProcessBuilder(command).start();
        return process.waitFor(60, TimeUnit.SECONDS) && process.exitValue() == 0;
    }
}
