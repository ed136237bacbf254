package io.filereplication.view;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication.View;
import io.filereplication.NodeId;
import io.filereplication.ReplicationFilter;
import io.filereplication.Sha256;
import io.filereplication.client.OneNodesFiles;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.manifest.Change;
import io.filereplication.write.FakeLog;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The views of a real store and manifest after a kill, in a process that reaches no leader. */
class OfflineIndexTest {
    private static final ReplicationFilter FILTER = (path, _) -> !path.value().contains("cold");
    private static final NodeId OTHER = NodeId.of("n2");

    private OneNodesFiles node;
    /** The log as it was before the first file. */
    private FakeLog withoutFiles;

    private FileEntry file;

    @BeforeEach
    void start() throws Exception {
        node = new OneNodesFiles(FILTER);
        node.startPulling();
        withoutFiles = node.log.afterRestart();
        file = put("db/a", "a");
    }

    private FileEntry put(String path, String text) throws Exception {
        try (FileChange change = node.files.change()) {
            change.write(FilePath.of(path), Attributes.NONE, out -> out.write(text.getBytes(StandardCharsets.UTF_8)));
            return commit(change).getFirst();
        }
    }

    private void delete(String path) throws Exception {
        try (FileChange change = node.files.change()) {
            change.delete(FilePath.of(path));
            commit(change);
        }
    }

    private List<FileEntry> commit(FileChange change) {
        CompletableFuture<List<FileEntry>> done = change.commitAsync();
        node.time.runReady();
        return done.resultNow();
    }

    private static void putElsewhere(FakeLog log, String path) {
        var put = new Change.Put(FilePath.of(path), Sha256.of(new byte[32]), 1, Instant.EPOCH, Attributes.NONE, null);
        log.write(OTHER, new Change(log.leader.round(), List.of(), List.of(put), ByteString.EMPTY));
    }

    private void restart(FakeLog log) throws Exception {
        restart(node.storage.kill(), log);
    }

    private void restart(MemoryDisk disk, FakeLog log) throws Exception {
        log.hasLeader = false;
        log.otherwise = FakeLog.Fate.LOST;
        node = new OneNodesFiles(disk, log, FILTER);
        node.startPulling();
        node.isCutOff = true;
        assertThat(node.puller.isPulling()).isFalse();
    }

    private View view(String prefix) throws Exception {
        try (PendingView pending = node.files.beginView(prefix)) {
            return pending.poll(null);
        }
    }

    private void assertNoView(String obstacle) throws Exception {
        for (String prefix : List.of("", "db/", "unused/")) {
            try (PendingView pending = node.files.beginView(prefix)) {
                assertThat(pending.poll(null)).as("the view of '%s'", prefix).isNull();
                assertThat(pending.obstacle())
                        .contains("has not reached a leader")
                        .endsWith(obstacle);
            }
        }
    }

    @Test
    void filesThatEqualTheManifestGiveAViewWithItsIndex() throws Exception {
        put("other", "x");
        put(FilePath.HIDDEN_PREFIX + "part", "x");
        restart(node.log.afterRestart());

        assertThat(view("db/")).isEqualTo(new View(node.log.manifest.appliedIndex(), List.of(file), 0));
        assertThat(view("unused/").files()).isEmpty();
    }

    @Test
    void aFileThatTheFilterExcludesIsNotMissing() throws Exception {
        FakeLog log = node.log.afterRestart();
        putElsewhere(log, "db/cold");
        restart(log);

        assertThat(view("db/")).isEqualTo(new View(log.manifest.appliedIndex(), List.of(file), 1));
    }

    @Test
    void aNodeThatMayStillReachALeaderGivesNoView() throws Exception {
        restart(node.log.afterRestart());
        node.isCutOff = false;

        assertNoView("is still catching up with the log");
    }

    @Test
    void anEmptyManifestGivesNoViewOfAnyPrefix() throws Exception {
        restart(withoutFiles);

        assertNoView("differ from its log at db/a");
    }

    @Test
    void aManifestWithoutALogEntryGivesNoView() throws Exception {
        delete("db/a");
        restart(new FakeLog());

        assertNoView("belong to its log");
    }

    @Test
    void anEmptyRootGivesNoViewOfAnEmptyManifest() throws Exception {
        restart(new MemoryDisk(), withoutFiles);

        assertNoView("belong to its log");
    }

    @Test
    void aManifestOfAnotherHistoryGivesNoView() throws Exception {
        delete("db/a");
        FakeLog other = new FakeLog();
        other.open(OTHER);
        restart(other);

        assertNoView("belong to its log");
    }

    @Test
    void aDistrustedManifestGivesNoView() throws Exception {
        FakeLog old = node.log.afterRestart();
        for (int i = 0; i < 5; i++) {
            put("later", "x");
            delete("later");
        }
        node = new OneNodesFiles(node.storage.kill(), old, FILTER);
        node.startPulling();
        assertThat(node.local.distrust()).isNotNull();
        restart(old.afterRestart());

        assertNoView("belong to its log");
    }

    @Test
    void aMissingFileUnderAnyPrefixPreventsTheView() throws Exception {
        FakeLog log = node.log.afterRestart();
        putElsewhere(log, "other/missing");
        restart(log);

        assertNoView("differ from its log at other/missing");
    }

    @Test
    void aFileThatIsNewerThanTheManifestPreventsTheView() throws Exception {
        FakeLog old = node.log.afterRestart();
        put("db/a", "newer");
        restart(old);

        assertNoView("differ from its log at db/a");
    }

    @Test
    void aFileThatMayBeDamagedPreventsTheView() throws Exception {
        restart(node.log.afterRestart());
        assertThat(view("db/")).isNotNull();

        node.local.doubt(file.path(), file.sha256());

        assertNoView("differ from its log at db/a");
    }

    @Test
    void aLaterLogEntryIsComparedAgain() throws Exception {
        restart(node.log.afterRestart());
        assertThat(view("db/")).isNotNull();

        putElsewhere(node.log, "other/missing");

        assertNoView("differ from its log at other/missing");
    }
}
