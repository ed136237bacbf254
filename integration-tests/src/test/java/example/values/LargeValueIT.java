package example.values;

import static io.filereplication.cluster.TestCluster.TIMEOUT;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.assertj.core.api.Assertions.fail;
import static org.assertj.core.api.Assumptions.assumeThat;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FileNotRegisteredException;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.OpenFile;
import io.filereplication.cluster.Member;
import io.filereplication.cluster.TestCluster;
import io.filereplication.plugin.FileReplicationServer;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.TransactionContext;
import org.apache.ratis.util.SizeInBytes;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/** The recipe for large values: a sweep deletes the files that no key needs, and never an acknowledged value. */
@Timeout(300)
@Tag("long")
class LargeValueIT {
    @TempDir
    Path directory;

    private final List<Replica> members = new ArrayList<>();
    private TestCluster cluster;
    private RaftClient client;
    private Replica n1;
    private Replica n2;

    private final class Replica extends Member {
        /** Each action runs once, before or after the store's next call of the method with that name. */
        private final Map<String, Executable> before = new HashMap<>();

        private final Map<String, Executable> after = new HashMap<>();
        private volatile CompletableFuture<Void> mayApply = CompletableFuture.completedFuture(null);
        private LargeValueStateMachine state;
        private FileReplicationServer running;

        Replica(RaftPeer peer, Path home, RaftProperties settings) {
            super(peer, home, settings);
            members.add(this);
        }

        @Override
        public void start(RaftGroup group) throws IOException {
            Path secret = Files.writeString(Files.createDirectories(directory()).resolve("secret"), "5a".repeat(32));
            Files.setPosixFilePermissions(secret, PosixFilePermissions.fromString("rw-------"));
            RaftProperties own = serverProperties();
            RaftServerConfigKeys.setStorageDir(own, List.of(raftDirectory().toFile()));
            state = new LargeValueStateMachine() {
                @Override
                public CompletableFuture<Message> applyTransaction(TransactionContext transaction) {
                    mayApply.join();
                    return super.applyTransaction(transaction);
                }
            };
            running = FileReplicationServer.newBuilder()
                    .setServerId(peer().getId())
                    .setGroup(group)
                    .setProperties(own)
                    .setStateMachine(state)
                    .setFiles(directory(), port(peer().getDataStreamAddress()))
                    .build();
            running.start();
            adopt(running.server(), running);
        }

        @Override
        public void stop() {
            mayApply.complete(null);
            if (isRunning()) {
                expectDeath();
                running.close();
            }
            super.stop();
        }

        FileReplication files() {
            return running.files(cluster.id());
        }

        LargeValueStore store() {
            return store(client);
        }

        LargeValueStore store(RaftClient through) {
            InvocationHandler handler = (self, method, arguments) -> {
                runOnce(before, method.getName());
                Object result;
                try {
                    result = method.invoke(files(), arguments);
                } catch (InvocationTargetException e) {
                    throw e.getCause();
                }
                runOnce(after, method.getName());
                return result;
            };
            Object files = Proxy.newProxyInstance(
                    FileReplication.class.getClassLoader(), new Class<?>[] {FileReplication.class}, handler);
            return new LargeValueStore((FileReplication) files, state, through);
        }

        void put(String key, String value) throws Exception {
            store().put(key, Files.writeString(directory.resolve(value), value));
        }

        String get(String key) throws Exception {
            try (OpenFile file = store().get(key, TIMEOUT)) {
                return file == null ? null : new String(file.newInputStream().readAllBytes(), UTF_8);
            }
        }

        List<FilePath> registered() throws Exception {
            files().awaitCurrent().get(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
            return files().list("", null, 100).stream().map(FileEntry::path).toList();
        }

        /** Sweeps with a current list of the files. */
        void sweep() throws Exception {
            assertThat(registered()).isNotEmpty();
            store().sweep(TIMEOUT);
        }
    }

    private static void runOnce(Map<String, Executable> actions, String method) throws Throwable {
        Executable action = actions.remove(method);
        if (action != null) {
            action.execute();
        }
    }

    @BeforeEach
    void startCluster() throws IOException {
        RaftProperties properties = TestCluster.properties();
        RaftServerConfigKeys.Log.setSegmentSizeMax(properties, SizeInBytes.valueOf("1KB"));
        RaftServerConfigKeys.Log.setPurgeUptoSnapshotIndex(properties, true);
        cluster = new TestCluster(directory, 3, properties, Replica::new);
        client = cluster.client();
        cluster.start();
        n1 = members.get(0);
        n2 = members.get(1);
        awaitFiles();
    }

    @AfterEach
    void closeCluster() throws IOException {
        client.close();
        cluster.close();
    }

    private void awaitFiles() {
        cluster.await(
                "the files are ready",
                () -> members.stream()
                        .allMatch(member -> member.running.group(cluster.id()).fullyCaughtUp()));
    }

    private void assertEveryMemberReads(String key, String value) throws Exception {
        for (Replica member : members) {
            assertThat(member.registered()).isNotEmpty(); // Otherwise it could still read a deleted file.
            assertThat(member.get(key)).as("%s on %s", key, member).isEqualTo(value);
        }
    }

    @Test
    void aSweepDeletesReplacedValuesAndTheFileOfACrashedWriter() throws Exception {
        n1.put("a key", "replaced");
        n1.put("a key", "current");
        n1.put("b", "deleted");
        n1.store().delete("b");
        n1.after.put("put", () -> {
            n1.stop();
            throw new IOException("crashed");
        });
        assertThatIOException().isThrownBy(() -> n1.put("c", "unfinished")).withMessage("crashed");
        cluster.start();
        awaitFiles();
        assertThat(n2.registered()).hasSize(4);

        n2.sweep();

        assertThat(n2.registered()).hasSize(1);
        assertEveryMemberReads("a key", "current");
        assertEveryMemberReads("b", null);
        assertEveryMemberReads("c", null);
    }

    @Test
    void aSlowWriterPutsAgainIfASweepHasDeletedItsFile() throws Exception {
        n1.after.put("put", () -> {
            n2.sweep();
            assertThat(n2.registered()).isEmpty();
        });

        n1.put("a", "slow");

        assertThat(n1.registered()).as("the files of acknowledged values").hasSize(1);
        assertEveryMemberReads("a", "slow");
    }

    @Test
    void aSweepKeepsTheFilesOfTheNewEpochAndOfARepeatedEntry() throws Exception {
        n1.put("a", "old");
        FilePath first = n1.registered().get(0);
        n2.before.put("list", () -> n2.put("b", "new"));

        n2.sweep();

        assertThat(n1.store().assign("a", first)).isTrue();
        assertThat(n1.store().assign("b", first)).isFalse();
        assertEveryMemberReads("a", "old");
        assertEveryMemberReads("b", "new");
    }

    @Test
    void aReaderLooksTheKeyUpAgainAndFailsIfItNamesTheSameFile() throws Exception {
        n1.put("a", "first");
        n1.before.put("open", () -> {
            n1.put("a", "second");
            n1.sweep();
        });

        assertThat(n1.get("a")).isEqualTo("second");

        n1.files().delete(n1.registered().get(0));
        assertThatThrownBy(() -> n1.get("a")).isInstanceOf(FileNotRegisteredException.class);
    }

    @Test
    void aLaggingMemberDeletesNothingUntilItHasAppliedTheFence() throws Exception {
        // A listener, because a voter that does not apply could become the leader.
        List<Replica> voters = List.copyOf(members);
        Replica lagging = cluster.add((peer, home, settings) -> new Replica(
                RaftPeer.newBuilder(peer).setStartupRole(RaftPeerRole.LISTENER).build(), home, settings));
        lagging.start(RaftGroup.valueOf(cluster.id(), lagging.peer()));
        cluster.setMembers(voters, List.of(lagging));
        awaitFiles();
        lagging.mayApply = new CompletableFuture<>();
        n1.put("a", "replaced");
        n1.put("a", "current");
        assertThat(lagging.registered()).hasSize(2);

        Throwable failure = catchThrowable(() -> lagging.store().sweep(Duration.ZERO));

        assertThat(n1.registered()).hasSize(2);
        assertThat(failure).isInstanceOf(TimeoutException.class);

        lagging.mayApply.complete(null);
        lagging.sweep();

        assertThat(n1.registered()).hasSize(1);
        assertEveryMemberReads("a", "current");
    }

    @Test
    void aFourthMemberGetsTheKeysAndTheEpochFromASnapshot() throws Exception {
        n1.put("a", "early");
        n1.after.put("put", () -> {
            n2.sweep();
            purgeLogs();
            Replica fourth = cluster.add(Replica::new);
            fourth.start(RaftGroup.valueOf(cluster.id()));
            cluster.setMembers(members, List.of());
            awaitFiles();
            cluster.transferLeadership(fourth); // Its state now decides the reply to the slow writer.
        });

        n1.put("b", "slow");
        members.get(3).sweep();

        assertThat(n1.registered()).hasSize(2);
        assertEveryMemberReads("a", "early");
        assertEveryMemberReads("b", "slow");
    }

    @Test
    void aSweepDeletesInChangesAndSkipsForeignNames() throws Exception {
        List<FilePath> foreign = Stream.of("values/.keep", "values/0/notes.txt", "values/old/1")
                .map(FilePath::of)
                .toList();
        try (FileChange change = n1.files().change()) {
            for (FilePath path : foreign) {
                change.write(path, Attributes.NONE, out -> {});
            }
            for (int i = 0; i < 1_100; i++) {
                change.write(FilePath.of("values/0/" + new UUID(0, i)), Attributes.NONE, out -> {});
            }
            change.commit();
        }
        n1.before.put("delete", () -> fail("The sweep has deleted a single file"));

        n1.sweep();

        assertThat(n1.registered()).isEqualTo(foreign);
    }

    @Test
    void aLeaderThatIsCutOffDoesNotReturnAReplacedValue() throws Exception {
        n1.put("a", "replaced");
        cluster.transferLeadership(n1);
        assertEveryMemberReads("a", "replaced");
        cluster.cutOff(n1);

        // No read may succeed now, because n1 cannot know whether another leader has replaced the value.
        try (RaftClient ofN1 = RaftClient.newBuilder()
                .setRaftGroup(RaftGroup.valueOf(cluster.id(), n1.peer()))
                .setProperties(new RaftProperties())
                .setRetryPolicy(RetryPolicies.noRetry())
                .build()) {
            assertThatIOException().isThrownBy(() -> n1.store(ofN1).get("a", TIMEOUT));
        }

        cluster.reconnect();
        n2.put("a", "current");
        assertEveryMemberReads("a", "current");
    }

    @Test
    void aMemberDoesNotStartWithASnapshotThatWasCut() throws Exception {
        n1.put("a", "value");
        purgeLogs();
        n2.stop();
        Path snapshot = n2.state.getLatestSnapshot().getFiles().get(0).getPath();
        Files.write(
                snapshot,
                Files.readAllLines(snapshot).stream()
                        .filter(line -> !line.startsWith("key."))
                        .toList());

        assertThatThrownBy(() -> n2.start(cluster.group())).hasStackTraceContaining(snapshot + " did not match");
    }

    @Test
    void aMemberDoesNotStartWithoutItsStateIfAChecksumFileIsDamaged() throws Exception {
        n1.put("a", "value");
        purgeLogs();
        n2.stop();
        Path snapshot = n2.state.getLatestSnapshot().getFiles().get(0).getPath();
        Files.writeString(Path.of(snapshot + ".md5"), "");

        assertThatThrownBy(() -> n2.start(cluster.group())).hasStackTraceContaining("Cannot load the snapshots in");
    }

    @Test
    @Tag("root")
    @Tag("long")
    void aFullDiskLeavesNoPartOfASnapshot() throws Exception {
        for (int i = 0; i < 20; i++) {
            n1.put(i + "x".repeat(600), "value");
        }
        n2.sweep();
        Path snapshots = n2.raftDirectory().resolve(cluster.id().getUuid() + "/sm");
        assumeThat(run("mount", "-t", "tmpfs", "-o", "size=8k", "tmpfs", snapshots.toString()))
                .as("only root can mount a tmpfs")
                .isTrue();
        try {
            assertThatIOException().isThrownBy(n2.state::takeSnapshot);

            assertThat(snapshots).isDirectoryNotContaining("regex:.*/snapshot[.][0-9_]+([.]tmp)?");
        } finally {
            assertThat(run("umount", "--lazy", snapshots.toString())).isTrue();
        }
    }

    private static boolean run(String... command) throws Exception {
        Process process = new ProcessBuilder(command).start();
        return process.waitFor(TIMEOUT.toSeconds(), TimeUnit.SECONDS) && process.exitValue() == 0;
    }

    private void purgeLogs() throws IOException {
        long last = cluster.leader().logEnd(cluster.id());
        for (int i = 0; i < 3; i++) {
            n2.store().delete("x".repeat(600)); // fills segments, because Ratis purges only closed ones
        }
        for (Replica member : members) {
            cluster.await(member + " has purged its log", () -> {
                cluster.snapshot(member, true);
                return member.logStart(cluster.id()) > last;
            });
        }
    }
}
