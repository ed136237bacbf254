package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.manifest.Manifest;
import io.filereplication.status.NodeStatus;
import io.filereplication.time.Garbage;
import java.io.IOException;
import java.lang.ref.WeakReference;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A server during its start, and after it or one of its groups is closed. */
@Timeout(value = 3, unit = TimeUnit.MINUTES)
@Tag("slow")
class ServerLifeTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @TempDir
    Path directory;

    private final RaftGroupId id = RaftGroupId.randomId();

    /** Calls everything that a health check or a scrape may call. */
    private NodeStatus status(FileReplicationServer server) {
        ReplicatedGroup group = server.group(id);
        assertThat(List.of(
                        group.raftProblem(),
                        group.fullyCaughtUp(),
                        group.pullStats(),
                        group.serveStats(),
                        group.peers(RaftPeerRole.FOLLOWER),
                        group.members().here(FilePath.of("a")),
                        group.members().nodes(Duration.ofMillis(1)).join(),
                        server.plugin().prometheusMetrics(),
                        server.plugin().snapshotDownload(id)))
                .doesNotContainNull();
        return group.members().here();
    }

    @Test
    void theStatusOfAGroupThatRatisIsStartingHasNoRole() throws Exception {
        EmbeddedMember member = EmbeddedMember.of("n1", directory);
        CompletableFuture<FileReplicationServer> built = new CompletableFuture<>();
        List<NodeStatus> seen = new ArrayList<>();
        BaseStateMachine own = new BaseStateMachine() {
            @Override
            public void initialize(RaftServer server, RaftGroupId group, RaftStorage storage) throws IOException {
                super.initialize(server, group, storage);
                seen.add(status(built.join()));
            }
        };
        try (FileReplicationServer server = member.builder(RaftGroup.valueOf(id, member.peer()))
                .setStateMachine(own)
                .configureGroups(settings -> settings.withManifest(new Manifest(id)))
                .build()) {
            built.complete(server);
            seen.add(status(server));
            server.start();
        }

        assertThat(seen).hasSize(2).allMatch(status -> status.role() == NodeStatus.Role.UNKNOWN);
    }

    @Test
    void theStatusOfAFileGroupIsAvailableAtEachMomentOfItsStarts() throws Exception {
        EmbeddedMember member = EmbeddedMember.of("n1", directory);
        for (int start = 0; start < 2; start++) {
            try (FileReplicationServer server =
                    member.builder(RaftGroup.valueOf(id, member.peer())).build()) {
                CompletableFuture<Void> polled = CompletableFuture.runAsync(
                        () -> await().pollInSameThread()
                                .pollInterval(Duration.ofNanos(1))
                                .atMost(TIMEOUT)
                                .until(() -> status(server).fullyCaughtUp()),
                        poll -> new Thread(poll).start());
                server.start();
                polled.join();
            }
        }
    }

    @Test
    void aClosedServerLeavesTheHeap() throws Exception {
        awaitCollected(runAndClose());
    }

    @Test
    void aDeletedGroupLeavesTheHeapWhileItsServerRuns() throws Exception {
        EmbeddedMember member = EmbeddedMember.of("n1", directory);
        try (FileReplicationServer server = member.builder().build()) {
            server.start();
            LocalCluster.addGroup(server.asRaftServer(), RaftGroup.valueOf(id, member.peer()), true);
            Path source = Files.writeString(directory.resolve("source"), "a");
            server.files(id).put(FilePath.of("a"), source, Attributes.NONE);
            WeakReference<Object> manifest =
                    new WeakReference<>(server.group(id).manifest());

            LocalCluster.deleteGroup(server.asRaftServer(), id);
            server.deleteFiles(id, TIMEOUT);

            awaitCollected(List.of(manifest));
        }
    }

    private static void awaitCollected(List<WeakReference<Object>> parts) {
        await().atMost(TIMEOUT).pollInterval(Duration.ofSeconds(1)).untilAsserted(() -> {
            Garbage.collect();
            assertThat(parts).allMatch(part -> part.refersTo(null));
        });
    }

    private List<WeakReference<Object>> runAndClose() throws Exception {
        List<EmbeddedMember> members = List.of(EmbeddedMember.of("n1", directory), EmbeddedMember.of("n2", directory));
        RaftGroup group =
                RaftGroup.valueOf(id, members.stream().map(EmbeddedMember::peer).toList());
        List<FileReplicationServer> servers = new ArrayList<>();
        List<WeakReference<Object>> parts = new ArrayList<>();
        try {
            for (EmbeddedMember member : members) {
                FileReplicationServer server = member.builder(group)
                        .configurePlugin(plugin -> plugin.tlsFromSecret().shipSnapshots())
                        .build();
                servers.add(server);
                server.start();
                parts.add(new WeakReference<>(server.server()));
                parts.add(new WeakReference<>(server.group(id).manifest()));
            }
            Path source = Files.writeString(directory.resolve("source"), "a");
            servers.get(0).files(id).put(FilePath.of("a"), source, Attributes.NONE);
            servers.forEach(this::status);
        } finally {
            servers.forEach(FileReplicationServer::close);
        }
        return parts;
    }
}
