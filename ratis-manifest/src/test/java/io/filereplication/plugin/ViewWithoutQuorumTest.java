package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FollowedViews;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.StorageException;
import io.filereplication.disk.Names;
import io.filereplication.disk.Trees;
import io.filereplication.manifest.RaftDirectory;
import io.filereplication.status.DiskProbe;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.EnumSource.Mode;

/**
 * A member that has all its files restarts while the other voter is down. Each case has its own group, and all groups
 * wait for their leaders at the same time. {@code OfflineIndexTest} covers the differences between files and manifest.
 */
@Timeout(value = 5, unit = TimeUnit.MINUTES)
@Tag("slow")
class ViewWithoutQuorumTest {
    private static final Duration BOUND = Duration.ofMinutes(2);
    private static final Duration LEADERLESS = Duration.ofSeconds(10);
    private static final FilePath FILE = FilePath.of("db/a");

    enum Case {
        NODE,
        APPLICATION_SERVER,
        REPLAY_UNFINISHED,
        FIRST_REPLAY,
        JOINING,
        ROOT_REPLACED,
        FILE_DELETED_BY_HAND,
        REMOVAL_IN_OWN_LOG,
        REMOVAL_REPORTED
    }

    private static final Map<Case, Restart> RESTARTS = new EnumMap<>(Case.class);

    /** A group of two voters, of which {@link #reader} restarts. */
    private static final class Restart implements AutoCloseable {
        final LocalCluster cluster = new LocalCluster(BOUND);
        final EmbeddedMember reader = cluster.member("n1");
        final EmbeddedMember other = cluster.member("n2");
        final RaftGroup members = cluster.group(reader, other);
        final CompletableFuture<Void> mayApply = new CompletableFuture<>();
        /** Completes with the time from the restart to the first view. */
        final CompletableFuture<Duration> firstView = new CompletableFuture<>();

        ReplicatedGroup group;
        Path raftDirectory;
        FollowedViews views;

        /** Takes no snapshot when it stops, so it replays its log as after a crash. */
        FileReplicationNode.Builder readerNode() throws IOException {
            RaftProperties properties = EmbeddedMember.withoutTls();
            RaftServerConfigKeys.Snapshot.setTriggerWhenStopEnabled(properties, false);
            return reader.nodeBuilder(members).setProperties(properties);
        }

        void run(Case which) throws Exception {
            ReplicatedGroup writer;
            if (which == Case.APPLICATION_SERVER) {
                cluster.start(reader.builder(members));
                cluster.put(cluster.start(other.builder(members)), FILE.value());
                writer = cluster.server(other).group(cluster.id());
                group = cluster.server(reader).group(cluster.id());
            } else {
                group = cluster.start(readerNode()).group();
                writer = cluster.start(other.nodeBuilder(members)).group();
                cluster.put(writer, FILE.value());
            }
            cluster.put(writer, "deleted");
            cluster.awaitFile(reader, "deleted"); // Its absence below then shows its removal.
            writer.files().delete(FilePath.of("deleted"));
            // This entry follows the record of that commit in the reader's log.
            group.parts().raft.writer.awaitCurrent().get(BOUND.toSeconds(), TimeUnit.SECONDS);
            awaitRest();
            stop(which, writer);
            damage(which);
            restart(which);
        }

        private void awaitRest() {
            GroupParts parts = group.parts();
            raftDirectory = parts.context
                    .division()
                    .getRaftStorage()
                    .getStorageDir()
                    .getRoot()
                    .toPath();
            await().atMost(BOUND)
                    .until(() -> parts.files.puller.isLocal(parts.manifest.get(FILE))
                            && reader.files().toFile().list().length == 2 // db and the node's own directory
                            && !parts.participation().isReplaying()
                            && DiskProbe.haveSameRootId(reader.files(), raftDirectory));
        }

        private void stop(Case which, ReplicatedGroup writer) throws Exception {
            switch (which) {
                case REMOVAL_IN_OWN_LOG -> {
                    writer.changeMembers().force().remove(reader.id(), BOUND);
                    cluster.stop(reader, other);
                }
                case REMOVAL_REPORTED -> {
                    EmbeddedMember third = cluster.member("n3");
                    cluster.start(third.nodeBuilder(cluster.group()));
                    writer.changeMembers().force().add(third.peer(), BOUND);
                    cluster.stop(reader);
                    writer.changeMembers().force().remove(reader.id(), BOUND);
                }
                default -> cluster.stop(reader, other);
            }
        }

        private void damage(Case which) throws IOException {
            Path current = raftDirectory.resolve("current");
            switch (which) {
                case FIRST_REPLAY -> Files.writeString(current.resolve(RaftDirectory.REPLAY_MARKER), "1000");
                case JOINING -> Files.createFile(reader.raft().resolve("joining"));
                case ROOT_REPLACED ->
                    Files.writeString(
                            reader.files().resolve(FilePath.RESERVED_SEGMENT).resolve("root-id"),
                            UUID.randomUUID().toString());
                case FILE_DELETED_BY_HAND -> {
                    Files.delete(reader.files().resolve(FILE.value()));
                    Trees.delete(reader.files().resolve(Names.KEPT)); // the start would restore the file from there
                }
                default -> {}
            }
        }

        private void restart(Case which) throws Exception {
            long beginNanos = System.nanoTime();
            if (which == Case.APPLICATION_SERVER) {
                group = cluster.start(reader.builder(members)).group(cluster.id());
            } else {
                FileReplicationNode node = cluster.build(readerNode().setJoining(which == Case.JOINING));
                group = node.group();
                if (which == Case.REPLAY_UNFINISHED) {
                    startWithBlockedReplay(node);
                } else {
                    node.start();
                }
            }
            views = cluster.closeLater(group.files().follow("db/", reader.data().resolve("views")));
            views.onNewView(() -> firstView.complete(Duration.ofNanos(System.nanoTime() - beginNanos)));
        }

        /** The replay stops at an entry after which the manifest equals the files. */
        private void startWithBlockedReplay(FileReplicationNode node) {
            group.parts().manifest.addListener(new ManifestListener() {
                @Override
                public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {
                    if (!deletes.isEmpty()) {
                        mayApply.join();
                    }
                }

                @Override
                public void replaced() {}
            });
            Thread.ofPlatform().start(() -> {
                try {
                    node.start();
                } catch (IOException e) {
                    firstView.completeExceptionally(e);
                }
            });
        }

        @Override
        public void close() throws IOException {
            mayApply.complete(null);
            cluster.close();
        }
    }

    @BeforeAll
    static void restartAll() throws Exception {
        List<Future<?>> runs = new ArrayList<>();
        try (ExecutorService threads = Executors.newFixedThreadPool(3)) {
            for (Case which : Case.values()) {
                Restart restart = new Restart();
                RESTARTS.put(which, restart);
                runs.add(threads.submit(() -> {
                    restart.run(which);
                    return null;
                }));
            }
        }
        for (Future<?> run : runs) {
            run.get();
        }
    }

    @AfterAll
    static void stopAll() throws IOException {
        for (Restart restart : RESTARTS.values()) {
            restart.close();
        }
    }

    @ParameterizedTest
    @EnumSource(names = {"NODE", "APPLICATION_SERVER"})
    void aMemberWithAllItsFilesMakesAViewAfterTenSeconds(Case which) throws Exception {
        Restart restart = RESTARTS.get(which);

        try (FollowedViews.Lease lease = restart.views.acquire(BOUND)) {
            assertThat(lease.view().files()).extracting(FileEntry::path).containsExactly(FILE);
            assertThat(lease.directory().resolve(FILE.value())).hasContent(FILE.value());
        }

        assertThat(restart.firstView.get(BOUND.toSeconds(), TimeUnit.SECONDS)).isGreaterThanOrEqualTo(LEADERLESS);
        assertThat(restart.group
                        .files()
                        .view("", restart.reader.data().resolve("single"), BOUND)
                        .files())
                .hasSize(1);
        assertThatThrownBy(() -> restart.views.acquireCurrent(Duration.ofMillis(200)))
                .isInstanceOf(StorageException.class)
                .hasMessageContaining("has not reached a quorum");
        if (which == Case.NODE) {
            assertFollowsTheReturnOfTheQuorum(restart);
        }
    }

    private static void assertFollowsTheReturnOfTheQuorum(Restart restart) throws Exception {
        restart.cluster.put(
                restart.cluster
                        .start(restart.other.nodeBuilder(restart.members))
                        .group(),
                "db/b");

        try (FollowedViews.Lease lease = restart.views.acquireCurrent(BOUND)) {
            assertThat(lease.view().files()).hasSize(2);
        }
    }

    @ParameterizedTest
    @EnumSource(
            mode = Mode.EXCLUDE,
            names = {"NODE", "APPLICATION_SERVER"})
    void aMemberInDoubtMakesNoView(Case which) {
        Restart restart = RESTARTS.get(which);
        GroupRaft raft = restart.group.parts().raft;
        await().atMost(BOUND).until(() -> raft.ratis.silence().compareTo(LEADERLESS) > 0);
        if (which == Case.REMOVAL_REPORTED) {
            await().atMost(BOUND).until(raft.participation::isRemoved);
        }

        assertThatThrownBy(() ->
                        restart.group.files().view("db/", restart.reader.data().resolve("single"), Duration.ZERO))
                .isInstanceOf(StorageException.class)
                .hasMessageNotContaining("differ");
        assertThat(restart.firstView).isNotDone();
    }
}
