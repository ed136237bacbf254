package io.filereplication.view;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FollowedViews;
import io.filereplication.FollowedViews.Lease;
import io.filereplication.StorageException;
import io.filereplication.disk.Trees;
import java.nio.MappedByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Each reason why the last view stays on a full disk, with its report. {@link ReadersSearchTest} combines them. */
class SpaceRecoveryTest {
    @TempDir
    Path directory;

    private SmallNode node;
    private FollowedViews views;

    @BeforeEach
    void fillTheDisk() throws Exception {
        node = new SmallNode(directory);
        views = node.follow("db/");
        node.change(List.of(), Map.of("db/old/1", 9, "db/old/2", 9, "db/old/3", 9, "db/old/4", 9));
        node.time.advance(Duration.ofSeconds(1));
    }

    @AfterEach
    void close() {
        views.close();
        node.close();
    }

    private void putAndRetain(Map<String, Integer> blocks) {
        blocks.forEach((path, size) -> node.change(List.of(), Map.of(path, size)));
        node.change(node.registered("db/old/"), Map.of());
    }

    /** Lets this many seconds pass, and counts those in which a reader gets no lease. */
    private int secondsWithoutLease(int seconds) throws InterruptedException {
        int without = 0;
        for (int i = 0; i < seconds; i++) {
            node.time.advance(Duration.ofSeconds(1));
            try {
                views.acquire(Duration.ZERO).close();
            } catch (StorageException e) {
                without++;
            }
        }
        return without;
    }

    private void assertStalled(String cause) {
        assertThat(node.followers.problem().orElseThrow().toString()).contains("db/new", "disk is full", cause);
    }

    private void assertRecovers() throws Exception {
        assertThat(secondsWithoutLease(20)).isZero();
        try (Lease lease = views.acquire(Duration.ZERO)) {
            assertThat(lease.view().files()).isEqualTo(node.registered("db/"));
        }
        assertThat(node.followers.problem()).isEmpty();
    }

    @Test
    void aLeaseThatStaysStopsOtherReadersOnlyOnce() throws Exception {
        try (Lease forgotten = views.acquire(Duration.ZERO)) {
            putAndRetain(Map.of("db/new", 9));

            assertThat(secondsWithoutLease(60)).isEqualTo(10);
            assertStalled("An open lease");
            assertThat(forgotten.directory().getParent()).isDirectoryNotContaining("glob:**/spare-*");
        }
        assertRecovers();
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 500, 5_000})
    void readersGetTheViewThatFitsEvenIfIngestFillsTheDiskAgain(int fullMillis) throws Exception {
        Path last;
        try (Lease lease = views.acquire(Duration.ZERO)) {
            last = lease.directory();
        }
        node.change(List.of(), Map.of("db/new", 10));
        node.time.advance(Duration.ofMillis(fullMillis));
        putAndRetain(Map.of("db/new2", 10));
        List<FileEntry> fitting = node.registered("db/");
        for (int i = 0; i < 200 && Files.exists(last); i++) {
            node.time.advance(Duration.ofMillis(100));
        }
        node.change(List.of(), Map.of("db/newer", 20));
        node.time.advance(Duration.ofSeconds(15));

        try (Lease lease = views.acquire(Duration.ZERO)) {
            assertThat(lease.view().files()).isEqualTo(fitting);
        }
    }

    @Test
    void theNextViewDoesNotWaitForAFileThatIsPutDuringItsPulls() throws Exception {
        putAndRetain(Map.of("db/new", 20));
        List<FileEntry> fitting = node.registered("db/");
        node.duringFetch = () -> node.change(List.of(), Map.of("db/newer", 20));

        assertThat(secondsWithoutLease(15)).isZero();
        try (Lease lease = views.acquire(Duration.ZERO)) {
            assertThat(lease.view().files()).isEqualTo(fitting);
        }
    }

    @Test
    void aCompactionFitsOnlyWithoutItsInputs() throws Exception {
        node.change(node.registered("db/old/"), Map.of("db/new", 30));

        assertRecovers();
    }

    @Test
    void theLastViewStaysWithoutALeader() throws Exception {
        putAndRetain(Map.of("db/new", 9));
        node.hasLeader = false;
        assertThat(secondsWithoutLease(15)).isZero();
        assertStalled("reaches a leader");

        node.hasLeader = true;
        assertRecovers();
    }

    @Test
    void theLastViewStaysWhilePullingIsPaused() throws Exception {
        putAndRetain(Map.of("db/new", 9));
        node.time.advance(Duration.ofMillis(800));
        node.puller.pause();
        assertThat(secondsWithoutLease(15)).isZero();

        node.puller.resume();
        assertRecovers();
    }

    @Test
    void theLastViewStaysIfAnotherPrefixCouldTakeTheSpace() throws Exception {
        putAndRetain(Map.of("db/new", 20, "other", 20, "too-large", 50));
        assertThat(secondsWithoutLease(15)).isZero();
        assertStalled("would not fit");

        node.change(node.registered("other"), Map.of());
        assertRecovers();
    }

    @Test
    void theLastViewStaysIfABackupHasItsFiles() throws Exception {
        try (PendingView backup = node.beginView("")) {
            assertThat(backup.poll(directory.resolve("backup"))).isNotNull();
        }
        putAndRetain(Map.of("db/new", 9));
        assertThat(secondsWithoutLease(15)).isZero();
        assertStalled("backups");

        Trees.delete(directory.resolve("backup"));
        assertRecovers();
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    void theLastViewStaysWhileAReaderKeepsItsFilesWithoutALease() throws Exception {
        FileChannel open;
        MappedByteBuffer mapped;
        try (Lease lease = views.acquire(Duration.ZERO);
                FileChannel closed = FileChannel.open(lease.directory().resolve("db/old/1"))) {
            mapped = closed.map(FileChannel.MapMode.READ_ONLY, 0, 1);
            open = FileChannel.open(lease.directory().resolve("db/old/2"));
        }
        try (open) {
            putAndRetain(Map.of("db/new", 25));
            assertThat(secondsWithoutLease(15)).isZero();
            assertStalled("open or mapped files");
        }
        assertRecovers();
        assertThat(mapped.load().capacity()).as("still mapped").isOne();
    }

    @Test
    void theLastViewAlsoGivesWayForInodes() throws Exception {
        node.maxFiles = 4;
        putAndRetain(Map.of("db/new", 1));

        assertRecovers();
    }

    @Test
    void aClosedNodeWithholdsNoLeases() throws Exception {
        try (Lease open = views.acquire(Duration.ZERO)) {
            putAndRetain(Map.of("db/new", 9));
            assertThat(secondsWithoutLease(5)).isPositive();
            node.followers.nodeClosed();

            assertThat(secondsWithoutLease(5)).isZero();
            assertThat(open.directory()).exists();
        }
    }
}
