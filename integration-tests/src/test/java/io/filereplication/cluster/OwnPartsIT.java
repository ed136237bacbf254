package io.filereplication.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FileEvents;
import io.filereplication.FilePath;
import io.filereplication.FollowedViews;
import io.filereplication.NodeId;
import io.filereplication.PeerResolver;
import io.filereplication.plugin.MemberChange;
import io.filereplication.pull.PullNumber;
import java.io.ByteArrayInputStream;
import java.nio.channels.Channels;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CopyOnWriteArrayList;
import org.apache.ratis.protocol.RaftPeerId;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** An application's own filter, resolver and listener. */
@Tag("long")
class OwnPartsIT {
    @TempDir
    Path directory;

    private final Random random = new Random(5);
    private TestCluster cluster;

    @AfterEach
    void closeCluster() {
        cluster.close();
    }

    @Test
    void onlyWantedFilesArePulledAndWhatANodePutItselfStays() throws Exception {
        cluster = new TestCluster(directory, 2)
                .customize(2, node -> node.setFilter((path, attributes) -> path.startsWith("hot/")))
                .start();
        cluster.awaitCaughtUp(2);

        cluster.put(1, "cold/others", bytes(10));
        cluster.put(2, "cold/own", bytes(20));
        cluster.put(1, "hot/others", bytes(30));

        awaitLocal(2, "hot/others");
        assertThat(cluster.node(2).group().pullStats().get(PullNumber.SKIPPED_UNWANTED))
                .isEqualTo(1);
        assertThat(cluster.filesOnDisk(2)).containsOnlyKeys("cold/own", "hot/others");
        assertThat(cluster.node(2).group().manifest().count()).isEqualTo(3);
        assertThat(cluster.node(2).group().fullyCaughtUp()).isTrue();

        try (FollowedViews views = cluster.node(2).files().follow("cold/", directory.resolve("views"))) {
            assertThat(excluded(views)).isOne();
            cluster.put(1, "cold/later", bytes(40));
            await().atMost(Duration.ofSeconds(30)).until(() -> excluded(views) == 2);
        }
    }

    private static long excluded(FollowedViews views) throws Exception {
        try (FollowedViews.Lease lease = views.acquire(Duration.ofSeconds(30))) {
            return lease.view().excluded();
        }
    }

    @Test
    void aChangeOfMembersNeedsTheCopiesOfFilteredFilesAndAQuorum() throws Exception {
        cluster = new TestCluster(directory, 3)
                .customize(2, node -> node.setFilter((path, attributes) -> path.startsWith("hot/")))
                .customize(3, node -> node.setFilter((path, attributes) -> path.startsWith("hot/")))
                .start();
        cluster.awaitCaughtUp(2);
        cluster.awaitCaughtUp(3);
        try (FileChange change = cluster.node(1).files().change()) {
            change.put(FilePath.of("cold/a"), Channels.newChannel(new ByteArrayInputStream(bytes(10))), Attributes.NONE)
                    .copies(1)
                    .commit();
        }
        MemberChange change = cluster.node(2).group().changeMembers();

        awaitRejection(change, "n1", "cold/a must be on 1 of the remaining voters, but is on 0");
        cluster.stop(3);
        awaitRejection(change.force(), "n1", "n1 works: did you mean n3?");

        assertThat(change.remove(RaftPeerId.valueOf("n3"), Duration.ofMinutes(2)))
                .hasSize(2);
    }

    /** On a busy machine the first reason can be another one, such as an election. */
    private static void awaitRejection(MemberChange change, String member, String reason) {
        Awaitility.await()
                .atMost(Duration.ofMinutes(2))
                .untilAsserted(() -> assertThatThrownBy(() -> change.remove(RaftPeerId.valueOf(member), Duration.ZERO))
                        .hasMessageContaining(reason));
    }

    @Test
    void whomTheResolverNamesFirstIsAskedFirst() throws Exception {
        cluster = new TestCluster(directory, 3)
                .customize(3, node -> node.setResolver(OwnPartsIT::originLast))
                .start();
        cluster.awaitCaughtUp(3);
        cluster.node(3).group().pausePulling();
        cluster.put(1, "file", bytes(3 << 20));
        awaitLocal(2, "file");

        cluster.node(3).group().resumePulling();

        awaitLocal(3, "file");
        assertThat(cluster.node(3)
                        .group()
                        .pullStats()
                        .peers()
                        .get(NodeId.of("n2"))
                        .files())
                .isEqualTo(1);
    }

    private static PeerResolver originLast(PeerResolver usual) {
        return (origin, path) -> {
            List<NodeId> peers = new ArrayList<>(usual.candidates(origin, path));
            Collections.reverse(peers);
            return peers;
        };
    }

    @Test
    void aListenerHearsWhatBecomesOfTheFilesHere() throws Exception {
        Heard heard = new Heard();
        cluster = new TestCluster(directory, 2)
                .customize(2, node -> node.setEvents(heard))
                .start();
        cluster.awaitCaughtUp(2);

        cluster.put(1, "file", bytes(10));
        heard.awaited("published file");
        cluster.put(1, "file", bytes(20));
        heard.awaited("replaced file");
        cluster.node(1).files().deleteAsync(FilePath.of("file")).join();
        heard.awaited("removed file");

        assertThat(heard.events)
                .filteredOn(event -> event.endsWith("file"))
                .containsExactly("published file", "replaced file", "removed file");
        assertThat(heard.events).contains("ready true");
    }

    private byte[] bytes(int count) {
        byte[] bytes = new byte[count];
        random.nextBytes(bytes);
        return bytes;
    }

    private void awaitLocal(int node, String path) {
        cluster.node(node)
                .files()
                .awaitLocal(FilePath.of(path), TestCluster.TIMEOUT)
                .join();
    }

    private static final class Heard implements FileEvents {
        private final List<String> events = new CopyOnWriteArrayList<>();

        void awaited(String event) {
            await(event).atMost(TestCluster.TIMEOUT).until(() -> events.contains(event));
        }

        @Override
        public void onPublished(FileEntry entry) {
            events.add("published " + entry.path());
        }

        @Override
        public void onReplaced(FileEntry before, FileEntry entry) {
            events.add("replaced " + entry.path());
        }

        @Override
        public void onRemoved(FileEntry entry) {
            events.add("removed " + entry.path());
        }

        @Override
        public void onReadinessChanged(boolean ready) {
            events.add("ready " + ready);
        }
    }
}
