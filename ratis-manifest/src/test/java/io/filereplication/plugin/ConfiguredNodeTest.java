package io.filereplication.plugin;

import static io.filereplication.Attributes.NONE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.ChangeRefusedException;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FileEvents;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.FollowedViews;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.cli.Said;
import io.filereplication.config.NodeSettings;
import io.filereplication.disk.Trees;
import io.filereplication.membership.JoinHandler;
import io.filereplication.setup.CertificateBundle;
import io.filereplication.status.RaftHealth;
import io.filereplication.tls.SecretTls;
import io.filereplication.wire.ClusterSecrets;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.util.LifeCycle;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A node with the keys of {@code node.properties}, and how a node gets into a group that exists. */
@Tag("slow")
class ConfiguredNodeTest {
    private static final Duration BOUND = Duration.ofMinutes(2);
    private static final FilePath FILE = FilePath.of("file");

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(BOUND);

    private final Path directory = cluster.directory();
    private final EmbeddedMember n1 = cluster.member("n1");
    private final EmbeddedMember n2 = cluster.member("n2");
    private Path source;

    @BeforeEach
    void writeSource() throws IOException {
        source = cluster.source("content");
    }

    @Test
    void aDirectoryAndTheKeysAreEnoughForANodeThatFrOperates() throws Exception {
        FileReplicationNode node =
                cluster.start(n1.configured(List.of(n1), "node.tls", "secret ", "node.files", "other"));

        node.files().put(FILE, source, NONE);

        assertThat(n1.data().resolve("other/file")).hasContent("content");
        assertThat(SecretTls.in(node.group().parts().context.node().parameters)).isNotNull();
        assertThat(Said.run("", List.of("ls", "--dir", n1.data().toString())).out())
                .contains("file");
        node.close();
        assertThat(Said.run("", List.of("member", "recover", "--dir", n1.data().toString()))
                        .out())
                .contains("node        n1");
        assertThat(n1.configured(List.of(n1), "node.files", "other")
                        .previewRecovery()
                        .files())
                .isOne();
    }

    @Test
    void aGroupThatIsRecoveredWithoutItsLogRenewsFilesAtOnce() throws Exception {
        FileReplicationNode node = cluster.start(n1.configured(List.of(n1)));
        FileEntry first = node.files().put(FILE, source, NONE);
        node.close();
        Trees.delete(n1.data().resolve("raft"));
        Files.createDirectory(n1.data().resolve("raft"));
        assertThat(n1.configured(List.of(n1)).recover().files()).isOne();

        FileReplicationNode recovered = cluster.start(n1.configured(List.of(n1)));

        await().atMost(BOUND).until(() -> recovered.group().manifest().enabledFormat() == 2);
        assertThat(recovered.files().put(FILE, source, NONE).createdAt()).isAfter(first.createdAt());
    }

    @ParameterizedTest
    @CsvSource({
        "node.http, off, the library has no HTTP server",
        "node.s3, 127.0.0.1:9000, S3Endpoint.newBuilder",
        "node.s3.keys, keys, S3Endpoint.newBuilder",
        "node.per, x, There is no setting node.per",
        "node.machine, n9, set node.machine to one of [n1]",
        "node.peers.0, n2=127.0.0.1:1:2, is set both",
        "node.id, n9, add n9=HOST:RAFT_PORT:DATA_PORT to node.peers",
        "node.peers, '', set node.peers",
        "node.secrets, absent, There is no secrets file"
    })
    void aWrongKeyIsRejectedInTheWordsOfTheLibrary(String key, String value, String reason) {
        assertThatIllegalArgumentException()
                .isThrownBy(n1.configured(List.of(n1), key, value)::build)
                .withMessageContaining(reason)
                .withMessageNotContaining("--");
        assertThat(n1.data().resolve("raft")).doesNotExist();
    }

    @Test
    void nodesServeChainsWithDuplicatesOrInAnotherOrder() throws Exception {
        FileReplicationNode first = cluster.start(withChain(n1, "own own intermediate"));
        FileReplicationNode second = cluster.start(withChain(n2, "own root intermediate other-root"));
        await().atMost(BOUND).until(() -> first.group().fullyCaughtUp());

        first.files().put(FILE, source, NONE);

        assertThat(second.files().awaitLocal(FILE, BOUND)).succeedsWithin(BOUND);
    }

    @Test
    void nodesAcceptATraditionalKeyAndCertificatesWithoutALineBreakBetweenThem() throws Exception {
        Path chain = joined("own other-intermediate expired-intermediate intermediate");
        Path trust = joined("other-root root");
        String[] settings = {
            "node.tls.key", CertificateBundle.TRADITIONAL_KEY.toString(),
            "node.tls.certificate", chain.toString(),
            "node.tls.trust", trust.toString()
        };
        FileReplicationNode first = cluster.start(n1.configured(List.of(n1, n2), settings));
        FileReplicationNode second = cluster.start(n2.configured(List.of(n1, n2), settings));
        await().atMost(BOUND).until(() -> first.group().fullyCaughtUp());

        first.files().put(FILE, source, NONE);

        assertThat(second.files().awaitLocal(FILE, BOUND)).succeedsWithin(BOUND);
    }

    private Path joined(String names) throws IOException {
        Path bundle = CertificateBundle.write(directory, names);
        return Files.writeString(bundle, Files.readString(bundle).replace("-\n-", "--"));
    }

    private FileReplicationNode.Builder withChain(EmbeddedMember member, String names) throws IOException {
        return member.configured(
                List.of(n1, n2),
                "node.tls.key",
                CertificateBundle.KEY.toString(),
                "node.tls.certificate",
                CertificateBundle.write(directory, names).toString(),
                "node.tls.trust",
                CertificateBundle.ROOT.toString());
    }

    @Test
    void aKeyFromAnEnvironmentVariableReachesItsSetting() {
        assertThatIllegalArgumentException()
                .isThrownBy(n1.configured(List.of(n1), "file.replication.bandwidth.in.perpeer", "fast")::build)
                .withMessageContaining("file.replication.bandwidth.in.per-peer");
    }

    @Test
    void aMethodForWhichThereIsAKeyIsRejected() {
        assertThatIllegalArgumentException()
                .isThrownBy(n1.configured(List.of(n1)).setJoining(true)::build)
                .withMessageContainingAll("setJoining", "node.join");
        assertThatIllegalArgumentException()
                .isThrownBy(n1.configured(List.of(n1)).setPeer(n1.peer())::build)
                .withMessageContainingAll("setPeer", "node.machine");
    }

    @Test
    void theProgramsSecretsReplaceTheFile() throws Exception {
        ClusterSecrets secrets = ClusterSecrets.fromFile(n2.data().resolve("secret"));

        FileReplicationNode node = cluster.build(
                n1.configured(List.of(n1), "node.secrets", "absent").setSecrets(secrets));

        assertThat(node.secretIds()).isEqualTo(secrets.ids());
    }

    @Test
    void theStartFailsWithoutItsControlSocket() throws Exception {
        Files.setPosixFilePermissions(n1.data(), PosixFilePermissions.fromString("rwxrwxrwx"));
        FileReplicationNode node = cluster.build(n1.configured(List.of(n1)));

        assertThatThrownBy(node::start).isInstanceOf(IOException.class).hasMessageContaining("node.socket");
        assertThat(node.server().getLifeCycleState()).isEqualTo(LifeCycle.State.CLOSED);
    }

    @Test
    void aJoiningNodeWithAllPeersJoinsUnderItsId() throws Exception {
        startFirst();
        FileReplicationNode node = cluster.start(withPeer(n2));

        assertThat(node.files().awaitLocal(FILE, BOUND)).succeedsWithin(BOUND);

        assertThat(node.server().getId()).hasToString("n2");
        assertThat(node.refused()).isEmpty();
        node.files().put(FilePath.of("own"), source, NONE);
    }

    @Test
    void everythingOfTheProgramStaysValidWhileTheNodeTakesANewId() throws Exception {
        FileReplicationNode first = startFirst();
        loseSecondDisk(first);
        CompletableFuture<FileEntry> published = new CompletableFuture<>();
        FileReplicationNode node =
                cluster.build(joiningNode(n2, List.of(n1, n2)).setEvents(new FileEvents() {
                    @Override
                    public void onPublished(FileEntry entry) {
                        published.complete(entry);
                    }
                }));
        FileReplication files = node.files();
        ReplicatedGroup group = node.group();
        CompletableFuture<Lsn> applied = new CompletableFuture<>();
        group.manifest().addListener(new ManifestListener() {
            @Override
            public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {
                applied.complete(at);
            }

            @Override
            public void replaced() {}
        });
        SimpleMeterRegistry registry = new SimpleMeterRegistry();
        new FileReplicationMetrics(node).bindTo(registry);
        group.addProblemSource(() -> Optional.of("of the program"));
        Runnable endReports = files.reportProblems(() -> Optional.of(Problem.Code.UNKNOWN.problem("of an endpoint")));
        node.limitIncoming(OptionalLong.of(10_000_000), OptionalLong.empty());
        Path control = directory.resolve("control");
        group.openControlSocket(control);
        CompletableFuture<Void> viewed = new CompletableFuture<>();
        FollowedViews views = files.follow("file", directory.resolve("views"));
        views.onNewView(() -> viewed.complete(null));
        FutureTask<FollowedViews.Lease> lease = new FutureTask<>(() -> views.acquire(BOUND));
        new Thread(lease).start();
        CompletableFuture<FileEntry> arrival = files.awaitLocal(FILE, BOUND);
        FileChange open = files.change().put(FilePath.of("open"), source, NONE);

        node.start();
        await().atMost(BOUND).pollInterval(Duration.ofMillis(1)).until(() -> {
            assertThat(node.refused()).isEmpty();
            assertThat(group.raftProblem().filter(RaftHealth.Problem::needsRestart))
                    .isEmpty();
            return group.fullyCaughtUp();
        });

        String id = node.server().getId().toString();
        assertThat(id).matches("n2-\\w{5}");
        assertThat(List.of(published, applied, viewed, arrival, lease))
                .allSatisfy(each -> assertThat(each).succeedsWithin(BOUND));
        lease.get().close();
        views.close();
        assertThatThrownBy(open::commit)
                .isInstanceOfSatisfying(
                        ChangeRefusedException.class,
                        e -> assertThat(e.reason()).isEqualTo(ChangeRefusedException.Reason.NOT_SENT));
        assertThat(files.put(FilePath.of("own"), source, NONE).originNodeId().value())
                .isEqualTo(id);
        assertThat(registry.getMeters())
                .isNotEmpty()
                .allMatch(meter -> meter.getId().getTags().stream()
                        .anyMatch(tag -> tag.getValue().equals(id)));
        assertThat(node.prometheusMetrics()).contains(id);
        assertThat(group.members().here().problems()).contains("of the program", "of an endpoint");
        endReports.run();
        assertThat(group.members().here().problems()).doesNotContain("of an endpoint");
        var incoming = group.parts().context.node().incoming;
        incoming.charge(NodeId.of("n1"), Integer.MAX_VALUE);
        assertThat(incoming.take(NodeId.of("n1"), 1))
                .as("the wait at the limit")
                .isPositive();
        for (Path sockets : List.of(n2.data(), control)) {
            assertThat(Said.run("", List.of("ls", "--dir", sockets.toString())).out())
                    .contains("own");
        }

        node.close();
        assertThat(cluster.build(joiningNode(n2, List.of(n1, n2))).server().getId())
                .hasToString(id);
    }

    @Test
    void theSameSettingsBootstrapAGroupAndReplaceALostDisk() throws Exception {
        EmbeddedMember n3 = cluster.member("n3");
        List<EmbeddedMember> all = List.of(n1, n2, n3);
        FileReplicationNode first = cluster.start(joiningNode(n1, all).setParameters(quickReplacement()));
        cluster.start(joiningNode(n2, all).setParameters(quickReplacement()));
        try (FileReplicationNode lost = cluster.start(joiningNode(n3, all))) {
            await().atMost(BOUND).until(lost.group()::fullyCaughtUp);
            lost.files().put(FILE, source, NONE);
        }
        wipe(n3);

        FileReplicationNode node = cluster.start(joiningNode(n3, all));

        assertThat(node.files().awaitLocal(FILE, BOUND)).succeedsWithin(BOUND);
        await().atMost(BOUND)
                .untilAsserted(() -> assertThat(first.group().parts().members().members())
                        .map(NodeId::value)
                        .containsExactlyInAnyOrder(
                                "n1", "n2", node.server().getId().toString())
                        .doesNotContain("n3"));
    }

    @Test
    void aNodeWithAGivenIdKeepsItAfterALostDisk() throws Exception {
        loseSecondDisk(startFirst());

        for (var builder :
                List.of(n2.configured(List.of(n1, n2), "node.join", "true", "node.id", "n2"), withPeer(n2))) {
            try (FileReplicationNode node = cluster.start(builder)) {
                await().atMost(BOUND).until(() -> node.refused().isPresent());

                assertThat(node.refused().orElseThrow().details().code()).isEqualTo(Problem.Code.LOG_LOST);
                assertThat(node.server().getId()).hasToString("n2");
            }
        }
    }

    @Test
    void aNodeThatCannotBuildItsNextServerNeedsARestart() throws Exception {
        startFirst();
        FileReplicationNode node = cluster.build(withPeer(n2).setResolver(resolver -> {
            if (cluster.nodes().size() > 1) {
                throw new IllegalStateException("no second resolver");
            }
            return resolver;
        }));
        CompletableFuture<FileEntry> arrival = node.files().awaitLocal(FILE, BOUND.multipliedBy(10));

        node.start();

        assertThat(arrival.handle((entry, failure) -> failure))
                .succeedsWithin(BOUND)
                .asString()
                .contains("closed");
        assertThat(node.group().raftProblem().filter(RaftHealth.Problem::needsRestart))
                .hasValueSatisfying(problem -> assertThat(problem.sentence()).contains("no second resolver"));
    }

    @Test
    void closingANodeWhileItBuildsItsNextServerLeavesNothingOpen() throws Exception {
        startFirst();
        CompletableFuture<Void> building = new CompletableFuture<>();
        CompletableFuture<Void> proceed = new CompletableFuture<>();
        FileReplicationNode node = cluster.start(withPeer(n2).setResolver(resolver -> {
            if (cluster.nodes().size() > 1) {
                building.complete(null);
                proceed.join();
            }
            return resolver;
        }));
        Thread closer = new Thread(node::close);
        try {
            assertThat(building).succeedsWithin(BOUND);
            assertThatThrownBy(() -> node.files().view("", directory.resolve("view"), Duration.ZERO))
                    .hasMessageContaining("joining");
            closer.start();
            await().atMost(BOUND).until(() -> closer.getState() == Thread.State.WAITING);
        } finally {
            proceed.complete(null);
        }
        closer.join(BOUND.toMillis());

        assertThatThrownBy(() -> node.files().put(FILE, source, NONE)).hasMessageContaining("closed");
        cluster.build(withPeer(n2)); // needs the ports and the lock of the storage root
    }

    private FileReplicationNode startFirst() throws Exception {
        FileReplicationNode first = cluster.start(n1.configured(List.of(n1)));
        first.files().put(FILE, source, NONE);
        return first;
    }

    /** Removes n2 first, so that its successor need not wait for that. */
    private void loseSecondDisk(FileReplicationNode first) throws Exception {
        try (FileReplicationNode lost = cluster.start(joiningNode(n2, List.of(n1, n2)))) {
            await().atMost(BOUND).until(lost.group()::fullyCaughtUp);
            first.group().changeMembers().remove(RaftPeerId.valueOf("n2"), BOUND);
        }
        wipe(n2);
    }

    /** The members give an old id 3 s to return, instead of 30 s. */
    private static Parameters quickReplacement() {
        Parameters parameters = new Parameters();
        parameters.put(JoinHandler.GONE_PARAMETER, Duration.ofSeconds(3), Duration.class);
        return parameters;
    }

    private static void wipe(EmbeddedMember member) throws IOException {
        for (String name : List.of("raft", "files")) {
            Files.move(member.data().resolve(name), member.data().resolveSibling("lost-" + name));
        }
    }

    private FileReplicationNode.Builder withPeer(EmbeddedMember member) throws IOException {
        return member.nodeBuilder(RaftGroup.valueOf(NodeSettings.groupId("files"), n1.peer(), n2.peer()))
                .setJoining(true)
                .setRaftDirectory(member.data().resolve("raft"));
    }

    private static FileReplicationNode.Builder joiningNode(EmbeddedMember self, List<EmbeddedMember> all) {
        return self.configured(all, "node.join", "true");
    }
}
