package io.filereplication.manifest;

import static io.filereplication.manifest.ManifestFixture.all;
import static io.filereplication.manifest.ManifestFixture.delete;
import static io.filereplication.manifest.ManifestFixture.loaded;
import static io.filereplication.manifest.ManifestFixture.put;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.NodeId;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.apache.ratis.proto.RaftProtos;
import org.apache.ratis.server.raftlog.RaftLog;
import org.junit.jupiter.api.Test;

/**
 * A damaged snapshot is refused, changes during the writing are not in it, and loading replaces the manifest in one
 * step.
 */
class ManifestSnapshotTest {
    private final ManifestFixture log = new ManifestFixture();

    private void fill() {
        log.apply(put("a/1", "one").put("a/2", "two"));
        log.apply(new ManifestFixture.Draft().put("b", "three", Map.of("tier", "cold", "db", "x"), null));
        log.endRound();
        log.apply(put("gone", "x"));
        log.apply(delete("gone"));
        log.open(NodeId.of("n2"), new UUID(1, 2));
        log.applyAll(put("a/1/x", "refused"), put("a/1", "one"));
        log.manifest.advanceTo(log.manifest.appliedIndex() + 3);
    }

    @Test
    void aSnapshotRestoresTheCompleteState() throws Exception {
        fill();
        Manifest loaded = loaded(log.snapshot());
        assertThat(all(loaded)).isEqualTo(all(log.manifest));
        assertThat(loaded.appliedIndex()).isEqualTo(log.manifest.appliedIndex());
        assertThat(loaded.count()).isEqualTo(3);
        assertThat(loaded.bytes()).isEqualTo(log.manifest.bytes());
        assertThat(loaded.sessions()).hasSize(2).hasSameElementsAs(log.manifest.sessions());
        assertThat(loaded.round()).isEqualTo(2);
        assertThat(loaded.history()).isEqualTo(log.manifest.history());
        assertThat(ManifestFixture.snapshotOf(loaded)).isEqualTo(log.snapshot());
    }

    @Test
    void anEmptyManifestHasASnapshotToo() throws Exception {
        assertThat(loaded(log.snapshot()).count()).isZero();
    }

    @Test
    void everyTruncationIsRejected() {
        fill();
        byte[] whole = log.snapshot();
        for (int length = 0; length < whole.length; length++) {
            byte[] torn = Arrays.copyOf(whole, length);
            assertThatThrownBy(() -> loaded(torn)).isInstanceOf(CorruptSnapshotException.class);
        }
        assertThatThrownBy(() -> loaded(Arrays.copyOf(whole, whole.length + 1)))
                .isInstanceOf(CorruptSnapshotException.class);
    }

    /** Damage must not look like a newer format: an older snapshot repairs damage, an upgrade does not. */
    @Test
    void everyFlippedBitIsRejectedAsDamage() {
        fill();
        byte[] whole = log.snapshot();
        for (int bit = 0; bit < whole.length * 8; bit++) {
            byte[] flipped = whole.clone();
            flipped[bit / 8] ^= (byte) (1 << (bit % 8));
            assertThatThrownBy(() -> loaded(flipped)).as("bit %s", bit).isInstanceOf(CorruptSnapshotException.class);
        }
    }

    @Test
    void aRejectedSnapshotLeavesTheManifestAsItWas() {
        fill();
        List<FileEntry> before = all(log.manifest);
        byte[] torn = Arrays.copyOf(log.snapshot(), 100);
        assertThatThrownBy(() -> log.manifest.loadSnapshot(new ByteArrayInputStream(torn)))
                .isInstanceOf(CorruptSnapshotException.class);
        assertThat(all(log.manifest)).isEqualTo(before);
        assertThat(log.manifest.isSettled()).isTrue();
    }

    /** A snapshot of another group is rejected. Otherwise the node would delete the files of its own group. */
    @Test
    void aSnapshotOfAnotherGroupIsRejected() {
        fill();
        Manifest other = new Manifest(GroupId.of("00000000-0000-0000-0000-000000000001"));
        assertThatThrownBy(() -> other.loadSnapshot(new ByteArrayInputStream(log.snapshot())))
                .isInstanceOf(CorruptSnapshotException.class)
                .hasMessageContaining("belongs to group");
    }

    /** Listeners compare their files with the new manifest. */
    @Test
    void listenersAreNotifiedWhenAManifestInUseIsReplaced() throws Exception {
        fill();
        ManifestFixture.RecordingListener listener = new ManifestFixture.RecordingListener();
        Manifest fresh = new Manifest(ManifestFixture.GROUP);
        fresh.addListener(listener);
        fresh.loadSnapshot(new ByteArrayInputStream(log.snapshot()));
        assertThat(listener.events).isEmpty();
        fresh.loadSnapshot(new ByteArrayInputStream(log.snapshot()));
        assertThat(listener.events).containsExactly("replaced");
    }

    @Test
    void loadingASnapshotNotifiesSessionWatchers() throws Exception {
        List<Long> seen = new ArrayList<>();
        Manifest behind = new Manifest(ManifestFixture.GROUP);
        behind.watchSession(ManifestFixture.NODE, () -> seen.add(behind.appliedIndex()));
        fill();
        behind.loadSnapshot(new ByteArrayInputStream(log.snapshot()));
        assertThat(seen).containsExactly(log.manifest.appliedIndex());
    }

    /** The snapshot shows the manifest as it was when the snapshot began, without a copy. */
    @Test
    void aSnapshotExcludesEntriesThatAreAppliedWhileItIsWritten() throws Exception {
        for (int i = 0; i < 3_000; i++) {
            log.apply(put("dir-%02d/file-%04d".formatted(i % 40, i), "x" + i));
        }
        byte[] expected = log.snapshot();
        ByteArrayOutputStream written = new ByteArrayOutputStream();
        try (ManifestSnapshot snapshot = log.manifest.beginSnapshot()) {
            snapshot.writeTo(new OutputStream() {
                private int round;

                @Override
                public void write(int b) {
                    written.write(b);
                }

                @Override
                public void write(byte[] bytes, int offset, int length) {
                    written.write(bytes, offset, length);
                    for (int i = round++ * 37; i < 3_000; i += 101) {
                        String path = "dir-%02d/file-%04d".formatted(i % 40, i);
                        log.apply(delete(path));
                        log.apply(put("dir-%02d/new-%04d".formatted(i % 40, i), "y" + i));
                        if (i % 2 == 0) {
                            log.apply(put(path, "z" + round));
                        }
                    }
                }
            });
        }
        assertThat(written.toByteArray()).isEqualTo(expected);
        assertThat(loaded(log.snapshot()).count()).isEqualTo(log.manifest.count());
    }

    @Test
    void onlyOneSnapshotIsWrittenAtATime() {
        ManifestSnapshot first = log.manifest.beginSnapshot();
        assertThatThrownBy(log.manifest::beginSnapshot).isInstanceOf(IllegalStateException.class);
        first.close();
        log.manifest.beginSnapshot().close();
    }

    @Test
    void aReaderNeverSeesAHalfLoadedManifest() throws Exception {
        fill();
        byte[] snapshot = log.snapshot();
        Manifest manifest = loaded(snapshot);
        manifest.loadSnapshot(new FilterInputStream(new ByteArrayInputStream(snapshot)) {
            @Override
            public int read(byte[] bytes, int offset, int length) throws IOException {
                assertThat(manifest.count()).isEqualTo(3);
                assertThat(manifest.isSettled()).isFalse();
                return super.read(bytes, offset, length);
            }
        });
        assertThat(manifest.isSettled()).isTrue();
        assertThat(manifest.get(FilePath.of("b"))).isNotNull();
    }

    /** Otherwise a member that was away needs the heap for two manifests. */
    @Test
    void loadingSharesTheEntriesThatHaveNotChanged() throws Exception {
        fill();
        Manifest away = loaded(log.snapshot());
        FileEntry unchanged = away.get(FilePath.of("b"));
        log.apply(delete("a/1"));
        log.apply(put("a/0", "new").put("a/2", "changed").put("c", "new"));

        away.loadSnapshot(new ByteArrayInputStream(log.snapshot()));

        assertThat(all(away)).isEqualTo(all(log.manifest));
        assertThat(away.get(FilePath.of("b"))).isNotNull().isSameAs(unchanged);
    }

    @Test
    void theFirstSnapshotSharesTheEntriesOfTheJournal() throws Exception {
        fill();
        Manifest started = new Manifest(log.manifest.group());
        started.shareWith(all(log.manifest));

        started.loadSnapshot(new ByteArrayInputStream(log.snapshot()));

        assertThat(started.get(FilePath.of("b"))).isNotNull().isSameAs(log.manifest.get(FilePath.of("b")));
    }

    /** Otherwise a new member refuses its leader while it loads a large snapshot. */
    @Test
    void theLogAfterASnapshotThatIsNotLoadedNamesNoHistory() {
        Manifest empty = new Manifest(log.manifest.group());
        UUID process = new UUID(1, 2);

        assertThat(LogHistory.upTo(0, empty, logThatOpensAt(0, process))).isEqualTo(process);
        assertThat(LogHistory.upTo(50, empty, logThatOpensAt(50, process))).isNull();
    }

    private static RaftLog logThatOpensAt(long start, UUID process) {
        RaftProtos.LogEntryProto open = RaftProtos.LogEntryProto.newBuilder()
                .setStateMachineLogEntry(RaftProtos.StateMachineLogEntryProto.newBuilder()
                        .setLogData(LogEntries.open(NodeId.of("n2"), process, 0)))
                .build();
        return (RaftLog) Proxy.newProxyInstance(
                RaftLog.class.getClassLoader(),
                new Class<?>[] {RaftLog.class},
                (proxy, method, arguments) -> method.getName().equals("getStartIndex") ? start : open);
    }
}
