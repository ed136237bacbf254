package io.filereplication.manifest;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.Sha256;
import io.filereplication.cluster.ManifestMember;
import io.filereplication.cluster.Member;
import io.filereplication.cluster.TestCluster;
import io.filereplication.write.ChangeResult;
import io.filereplication.write.Writer;
import io.filereplication.write.WriterSettings;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The manifest in a real cluster: installed snapshots, new leaders, and new or restarted nodes. */
@Timeout(value = 120, unit = TimeUnit.SECONDS)
@Tag("slow")
class ManifestClusterIT extends ManifestClusterFixture {
    private static final long SNAPSHOT_EVERY = 20;
    /** The test fails if Ratis has not purged its log after this many entries. */
    private static final int MAX_UNTIL_PURGED = 5_000;

    private final Map<Manifest, AtomicInteger> replacedBy = new ConcurrentHashMap<>();
    private final Member.Kind<ManifestMember> kind = ManifestMember.kind(this::listenedStateMachine);

    @BeforeEach
    void startCluster() throws Exception {
        cluster = new TestCluster(directory, 3, TestCluster.propertiesWithSnapshots(SNAPSHOT_EVERY), kind);
        cluster.start();
    }

    private ManifestStateMachine listenedStateMachine(GroupId group) {
        ManifestStateMachine made = ManifestMember.plain(group);
        AtomicInteger count = new AtomicInteger();
        replacedBy.put(made.manifest(), count);
        made.manifest().addListener(new ManifestListener() {
            @Override
            public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {}

            @Override
            public void replaced() {
                count.incrementAndGet();
            }
        });
        return made;
    }

    private int replaced(Member node) {
        return replacedBy.get(manifest(node)).get();
    }

    static Change register(String path) {
        byte[] text = path.getBytes(StandardCharsets.UTF_8);
        Change.Put put = new Change.Put(
                FilePath.of(path),
                Sha256.of(Sha256.newDigest().digest(text)),
                text.length,
                Instant.ofEpochMilli(1),
                Attributes.NONE,
                null);
        return new Change(1, List.of(), List.of(put), ByteString.EMPTY);
    }

    static Change delete(String path) {
        return new Change(1, List.of(new Change.Delete(FilePath.of(path), null)), List.of(), ByteString.EMPTY);
    }

    /** Registers each file in its own log entry. */
    private static void registerEach(Writer writer, String prefix, int from, int to) throws InterruptedException {
        for (int i = from; i < to; i++) {
            assertThat(writer.submit(register(prefix + i), false, () -> false)
                            .response()
                            .join()
                            .outcome())
                    .isEqualTo(Outcome.DONE);
        }
    }

    /**
     * Registers files until all {@code holders} have purged the entries that they have now. A node that has not applied
     * later entries then needs a snapshot.
     *
     * @return number of registered files
     */
    private int registerUntilPurged(Writer writer, String prefix, List<Member> holders) throws Exception {
        long last = -1;
        for (Member holder : holders) {
            last = Math.max(last, holder.logEnd(cluster.id()));
        }
        int registered = 0;
        while (!haveOnlyNewer(last, holders)) {
            assertThat(registered).as("entries without a purge").isLessThan(MAX_UNTIL_PURGED);
            registerEach(writer, prefix, registered, registered + (int) SNAPSHOT_EVERY);
            registered += (int) SNAPSHOT_EVERY;
        }
        return registered;
    }

    private boolean haveOnlyNewer(long index, List<Member> holders) throws Exception {
        for (Member holder : holders) {
            // The first entry that the leader can still send. Earlier entries are only in the snapshot.
            if (holder.logStart(cluster.id()) <= index + 1) {
                return false;
            }
        }
        return true;
    }

    private void awaitSame(Member first, Member second) {
        await().atMost(TIMEOUT).untilAsserted(() -> assertThat(all(second)).isEqualTo(all(first)));
    }

    /**
     * Waits until {@code second} has installed the leader's snapshot, called its listeners, and has the same manifest.
     */
    private void awaitSameBySnapshot(Member first, Member second) {
        await().atMost(TIMEOUT).untilAsserted(() -> {
            assertThat(all(second)).isEqualTo(all(first));
            assertThat(stateMachine(second).installedSnapshotIndex()).isPositive();
            // Checked last, because the manifest becomes settled only after its listeners were called.
            assertThat(manifest(second).isSettled()).isTrue();
        });
    }

    private List<FileEntry> all(Member node) {
        return manifest(node).page(null, Manifest.MAX_PAGE);
    }

    private void assertNothingWasAppliedBelowTheInstalledSnapshot(Member node) {
        ManifestStatistics seen = manifest(node).statistics();
        assertThat(stateMachine(node).installedSnapshotIndex()).isPositive().isEqualTo(seen.loadedSnapshotIndex());
        if (seen.firstAppliedIndexAfterLoad() >= 0) {
            assertThat(seen.firstAppliedIndexAfterLoad()).isGreaterThan(seen.loadedSnapshotIndex());
        }
    }

    /** The entries in a snapshot are not applied one by one, so listeners get one call for the whole manifest. */
    @Test
    void aNodeThatWasDownInstallsASnapshotAndNotifiesItsListeners() throws Exception {
        Member away = cluster.followers().get(0);
        Member present = next(away);
        Writer writer = writer(present);
        registerEach(writer, "before-", 0, 5);
        away.stop();
        writer.submit(delete("before-0"), false, () -> false).response().join();
        registerUntilPurged(writer, "during-", cluster.running());

        cluster.start();
        awaitSameBySnapshot(present, away);
        assertNothingWasAppliedBelowTheInstalledSnapshot(away);
        assertThat(replaced(away)).isEqualTo(1);

        registerEach(writer, "after-", 0, 5);
        awaitSame(present, away);
    }

    /** Listeners also get one call for the whole manifest if a running node installs the snapshot. */
    @Test
    void aRunningFollowerThatFellBehindGetsASnapshot() throws Exception {
        Member behind = cluster.followers().get(0);
        Member ahead = next(behind);
        Writer writer = writer(ahead);
        registerEach(writer, "before-", 0, 5);
        awaitSame(ahead, behind);
        cluster.cutOff(behind);
        registerUntilPurged(writer, "during-", List.of(ahead, next(ahead)));
        cluster.reconnect();
        awaitSameBySnapshot(ahead, behind);
        assertNothingWasAppliedBelowTheInstalledSnapshot(behind);
        assertThat(replaced(behind)).isEqualTo(1);
    }

    @Test
    void aWipedNodeRejoinsUnderANewId() throws Exception {
        Member lost = cluster.followers().get(0);
        Member kept = next(lost);
        registerUntilPurged(writer(kept), "file-", cluster.running());
        lost.stop();
        TestCluster.wipe(lost.directory());

        Member fresh = cluster.add(kind);
        fresh.start(RaftGroup.valueOf(cluster.id()));
        cluster.setMembers(cluster.running(), List.of());
        awaitSameBySnapshot(kept, fresh);
        assertNothingWasAppliedBelowTheInstalledSnapshot(fresh);
        assertThat(replaced(fresh)).isEqualTo(1);
    }

    /** Without a leader, the writer repeats an entry until its outcome is known. The entry takes effect once. */
    @Test
    void registrationsSurviveChangesOfTheLeader() throws Exception {
        Member own = cluster.followers().get(0);
        Writer writer = ((ManifestMember) own)
                .writer(
                        cluster.group(),
                        scheduler,
                        new WriterSettings(
                                100_000, 64L << 20, WriterSettings.MAX_ENTRY_BYTES, TIMEOUT.multipliedBy(3)));
        List<CompletableFuture<ChangeResult>> answers = new ArrayList<>();
        List<FilePath> paths = new ArrayList<>();
        for (int round = 0; round < 3; round++) {
            for (int i = 0; i < 200; i++) {
                paths.add(FilePath.of("path-" + (i % 10) + "/v" + round + "-" + i));
                answers.add(writer.submit(register(paths.get(paths.size() - 1).toString()), false, () -> false)
                        .response());
            }
            if (cluster.leader().equals(own)) {
                cluster.transferLeadership(next(own)); // so that the test can stop the leader
            }
            cluster.leader().stop();
            paths.add(FilePath.of("while-leaderless-" + round));
            answers.add(writer.submit(register("while-leaderless-" + round), false, () -> false)
                    .response());
            cluster.start();
        }
        Lsn last = new Lsn(0, 0);
        for (int i = 0; i < answers.size(); i++) {
            ChangeResult result = answers.get(i).get(90, TimeUnit.SECONDS);
            assertThat(result.outcome()).isEqualTo(Outcome.DONE);
            // The versions would show a registration that took effect twice or out of order.
            Lsn version = result.present().get(paths.get(i)).lsn();
            assertThat(version).isGreaterThan(last);
            last = version;
        }
        for (Member node : cluster.members()) {
            await().atMost(TIMEOUT)
                    .untilAsserted(() -> assertThat(manifest(node).count()).isEqualTo(answers.size()));
        }
    }

    @Test
    void aFollowerThatAwaitsTheCurrentStateReadsWhatOthersHaveCommitted() throws Exception {
        Member writing = cluster.followers().get(0);
        Member reading = next(writing);
        Writer one = writer(writing);
        Writer other = writer(reading);
        for (int i = 0; i < 20; i++) {
            one.submit(register("file-" + i), false, () -> false).response().join();
            other.awaitCurrent().get(30, TimeUnit.SECONDS);
            assertThat(manifest(reading).get(FilePath.of("file-" + i))).isNotNull();
        }
    }

    @Test
    void aRestartedNodeReplaysFromItsSnapshot() throws Exception {
        Member again = cluster.followers().get(0);
        Member other = next(again);
        Writer writer = writer(other);
        registerEach(writer, "file-", 0, 50);
        awaitSame(other, again);
        await().atMost(TIMEOUT).until(() -> stateMachine(again).snapshotIndex() > 0);
        again.stop();
        cluster.start();
        awaitSame(other, again);

        ManifestStatistics seen = manifest(again).statistics();
        assertThat(seen.loadedSnapshotIndex()).isPositive();
        if (seen.firstAppliedIndex() >= 0) {
            assertThat(seen.firstAppliedIndex()).isGreaterThan(seen.loadedSnapshotIndex());
        }
        assertThat(replaced(again)).isZero();
        assertThat(stateMachine(again).installedSnapshotIndex()).isEqualTo(-1);
    }
}
