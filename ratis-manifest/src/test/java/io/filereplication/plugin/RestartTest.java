package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.FileEntry;
import io.filereplication.FileEvents;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.disk.Trees;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.function.CheckedRunnable;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The state of a member without a snapshot, as after a crash, when its {@code start()} returns. */
@Timeout(value = 3, unit = TimeUnit.MINUTES)
@Tag("slow")
class RestartTest {
    private static final Duration BOUND = Duration.ofMinutes(2);
    private static final FilePath FILE = FilePath.of("file");

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(BOUND);

    private final EmbeddedMember n1 = cluster.member("n1");
    private final EmbeddedMember n2 = cluster.member("n2");
    private final CompletableFuture<Void> isApplying = new CompletableFuture<>();
    private final CompletableFuture<Void> mayApply = new CompletableFuture<>();

    /** Without log metadata, only an election shows which entries are committed. */
    private RaftProperties withoutMetadata() {
        RaftProperties properties = withoutSnapshots(n1);
        RaftServerConfigKeys.Log.setLogMetadataEnabled(properties, false);
        return properties;
    }

    private static RaftProperties withoutSnapshots(EmbeddedMember member) {
        RaftProperties properties = member.properties();
        RaftServerConfigKeys.Snapshot.setTriggerWhenStopEnabled(properties, false);
        return properties;
    }

    private FileReplicationNode.Builder node(RaftGroup group, RaftProperties properties) throws IOException {
        return n1.nodeBuilder(group).setProperties(properties);
    }

    @Test
    void anOnlyNodeShowsItsLastPut() throws Exception {
        RaftGroup group = cluster.group(n1);
        cluster.putNow(cluster.start(node(group, withoutMetadata())), FILE.value());
        cluster.stop(n1);

        assertThat(cluster.start(node(group, withoutMetadata())).files().get(FILE))
                .isNotNull();
    }

    @Test
    void anOnlyServerShowsItsLastPut() throws Exception {
        FileReplicationServer.Builder builder = n1.builder(cluster.group(n1)).setProperties(withoutMetadata());
        cluster.put(cluster.start(builder), FILE.value());
        cluster.stop(n1);

        assertThat(cluster.start(builder).files(cluster.id()).get(FILE)).isNotNull();
    }

    @Test
    void aServerWithoutAQuorumShowsTheCommitsOfItsLog() throws Exception {
        RaftGroup group = cluster.group(n1, n2);
        FileReplicationServer.Builder builder = n1.builder(group).setProperties(withoutSnapshots(n1));
        FileReplicationServer first = cluster.start(builder);
        assertThat(first.group(cluster.id()).parts().context.opened())
                .as("a new group needs the other server, and is not awaited")
                .isNull();
        cluster.start(n2.builder(group));
        cluster.put(first, "is applied slowly");
        cluster.put(first, FILE.value());
        cluster.put(first, "follows the record of that commit");
        cluster.stop(n1, n2);

        FileReplicationServer restarted = cluster.build(builder);
        blockApply(restarted.group(cluster.id()));
        // A start that does not wait returns first, and misses the file.
        var _ = isApplying.thenRun(() -> mayApply.completeOnTimeout(null, 1, TimeUnit.SECONDS));

        restarted.start();

        assertThat(restarted.files(cluster.id()).get(FILE)).isNotNull();
    }

    @Test
    void closeEndsTheWait() throws Exception {
        FileReplicationNode node = withBlockedReplay();
        FutureTask<Void> start = inBackground(node::start);
        try {
            isApplying.get(BOUND.toSeconds(), TimeUnit.SECONDS);

            var _ = inBackground(node::close);

            assertThat(start)
                    .failsWithin(BOUND)
                    .withThrowableOfType(ExecutionException.class)
                    .withMessageContaining("is closed");
        } finally {
            mayApply.complete(null);
        }
    }

    /** The listener may be waiting for the code that follows {@code start()}. */
    @Test
    @Tag("long")
    void aBlockedApplyEndsTheWait() throws Exception {
        FileReplicationNode node = withBlockedReplay();
        try {
            assertThat(inBackground(node::start)).succeedsWithin(BOUND);
            assertThat(isApplying).isDone();
        } finally {
            mayApply.complete(null);
        }
    }

    private FileReplicationNode withBlockedReplay() throws Exception {
        RaftGroup group = cluster.group(n1);
        cluster.putNow(cluster.start(node(group, withoutMetadata())), FILE.value());
        cluster.stop(n1);
        FileReplicationNode node = cluster.build(node(group, withoutMetadata()));
        blockApply(node.group());
        return node;
    }

    private void blockApply(ReplicatedGroup group) {
        group.parts().manifest.addListener(new ManifestListener() {
            @Override
            public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {
                isApplying.complete(null);
                mayApply.join();
            }

            @Override
            public void replaced() {}
        });
    }

    private static FutureTask<Void> inBackground(CheckedRunnable<IOException> call) {
        FutureTask<Void> task = new FutureTask<>(() -> {
            call.run();
            return null;
        });
        new Thread(task).start();
        return task;
    }

    @Test
    void onMissedFollowsAStartThatHasOnlyItsLog() throws Exception {
        List<Long> missed = new CopyOnWriteArrayList<>();
        CompletableFuture<Void> published = new CompletableFuture<>();
        FileEvents events = new FileEvents() {
            @Override
            public void onPublished(FileEntry entry) {
                published.complete(null);
            }

            @Override
            public void onMissed(long count) {
                missed.add(count);
            }
        };
        RaftGroup group = cluster.group(n1);
        FileReplicationNode first = cluster.start(n1.nodeBuilder(group).setEvents(events));
        cluster.put(first.group(), FILE.value());
        assertThat(published).succeedsWithin(BOUND);
        assertThat(missed).isEmpty();
        first.files().delete(FILE);
        cluster.stop(n1);
        Trees.delete(n1.files());

        cluster.start(n1.nodeBuilder(group).setEvents(events));

        await().atMost(BOUND).untilAsserted(() -> assertThat(missed).containsExactly(0L));
    }
}
