package io.filereplication.manifest;

import static io.filereplication.manifest.ManifestFixture.delete;
import static io.filereplication.manifest.ManifestFixture.put;
import static io.filereplication.manifest.ManifestFixture.version;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.manifest.ManifestFixture.Draft;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * The effect of a change on the manifest, its outcome, and the calls to listeners. The first change is at log index 1.
 */
class ManifestCommandsTest {
    private final ManifestFixture log = new ManifestFixture();
    private final ManifestFixture.RecordingListener listener = new ManifestFixture.RecordingListener();

    @BeforeEach
    void listen() {
        log.manifest.addListener(listener);
    }

    private FileEntry entry(String path) {
        FileEntry entry = log.manifest.get(FilePath.of(path));
        assertThat(entry).isNotNull();
        return entry;
    }

    @Test
    void aPutRegistersANewPath() {
        assertThat(log.apply(put("db/a.parquet", "one"))).isEqualTo(Outcome.DONE);

        FileEntry entry = entry("db/a.parquet");
        assertThat(entry.sizeBytes()).isEqualTo(3);
        assertThat(entry.originNodeId()).isEqualTo(ManifestFixture.NODE);
        assertThat(entry.contentLsn()).isEqualTo(new Lsn(1, 0));
        assertThat(log.manifest.count()).isEqualTo(1);
        assertThat(log.manifest.bytes()).isEqualTo(3);
        assertThat(listener.events).containsExactly("1.0 puts [db/a.parquet@1.0] deletes []");
    }

    @Test
    void aRemovedListenerGetsNoFurtherChanges() {
        ManifestFixture.RecordingListener remaining = new ManifestFixture.RecordingListener();
        log.manifest.addListener(remaining);
        log.apply(put("a", "one"));

        log.manifest.removeListener(listener);
        log.apply(put("b", "two"));

        assertThat(listener.events).containsExactly("1.0 puts [a@1.0] deletes []");
        assertThat(remaining.events).hasSize(2);
    }

    @Test
    void toStringNamesTheGroupAndTheAppliedIndex() {
        log.apply(put("a", "one"));

        assertThat(log.manifest).hasToString("manifest of " + ManifestFixture.GROUP + " at 1");
    }

    @Test
    void newContentAtAPathHasANewVersion() {
        log.apply(put("a", "one"));
        assertThat(log.apply(put("a", "three"))).isEqualTo(Outcome.DONE);

        assertThat(entry("a").contentLsn()).isEqualTo(new Lsn(2, 0));
        assertThat(log.manifest.count()).isEqualTo(1);
        assertThat(log.manifest.bytes()).isEqualTo(5);
        assertThat(listener.events).containsExactly("1.0 puts [a@1.0] deletes []", "2.0 puts [a@2.0] deletes []");
    }

    /** Only new content changes the content's version. */
    @Test
    void newAttributesMoveTheLsnAndNotTheVersion() {
        log.apply(put("a", "one"));
        assertThat(log.apply(new Draft().put("a", "one", Map.of("tier", "cold"), null)))
                .isEqualTo(Outcome.DONE);

        assertThat(entry("a").contentLsn()).isEqualTo(new Lsn(1, 0));
        assertThat(entry("a").lsn()).isEqualTo(new Lsn(2, 0));
        assertThat(entry("a").attributes().asMap()).containsEntry("tier", "cold");
        assertThat(listener.events).hasSize(1);
    }

    /** Each operation in a log entry has its own version, even if the entry carries several changes. */
    @Test
    void operationsOfOneLogEntryHaveDifferentVersions() {
        log.applyAll(put("a", "1").put("b", "2"), delete("b"), put("b", "2"));

        assertThat(entry("a").contentLsn()).isEqualTo(new Lsn(1, 0));
        assertThat(entry("b").contentLsn()).isEqualTo(new Lsn(1, 3));
        assertThat(listener.events)
                .containsExactly(
                        "1.0 puts [a@1.0, b@1.1] deletes []",
                        "1.2 puts [] deletes [b@1.1]",
                        "1.3 puts [b@1.3] deletes []");
    }

    @Test
    void anIdenticalPutChangesNothing() {
        log.apply(put("a", "one"));
        FileEntry before = entry("a");
        assertThat(log.apply(put("a", "one"))).isEqualTo(Outcome.DONE);
        assertThat(entry("a")).isSameAs(before);
        assertThat(listener.events).hasSize(1);
    }

    @Test
    void aDeleteOfAMissingPathChangesNothing() {
        log.apply(put("a", "one"));
        assertThat(log.apply(delete("a"))).isEqualTo(Outcome.DONE);
        assertThat(log.apply(delete("a"))).isEqualTo(Outcome.DONE);
        assertThat(log.manifest.count()).isZero();
        assertThat(log.manifest.bytes()).isZero();
        assertThat(listener.events).containsExactly("1.0 puts [a@1.0] deletes []", "2.0 puts [] deletes [a@1.0]");
    }

    @Test
    void aChangeThatExpectsAnotherVersionConflicts() {
        log.apply(put("a", "one"));
        log.apply(put("a", "two"));

        assertThat(log.applyAll(
                        new Draft().put("a", "x", Map.of(), Change.Expected.ABSENT),
                        new Draft().put("a", "x", Map.of(), version(1, 0)),
                        new Draft().put("b", "x", Map.of(), version(1, 0)),
                        new Draft().delete("a", Change.Expected.ABSENT),
                        new Draft().delete("a", version(1, 0)),
                        new Draft().delete("b", version(1, 0))))
                .containsOnly(Outcome.CONFLICT);
        assertThat(entry("a").contentLsn()).isEqualTo(new Lsn(2, 0));
        assertThat(log.applyAll(
                        new Draft().put("b", "x", Map.of(), Change.Expected.ABSENT),
                        new Draft().put("a", "x", Map.of(), version(2, 0)),
                        new Draft().delete("c", Change.Expected.ABSENT),
                        new Draft().delete("b", version(4, 0))))
                .containsOnly(Outcome.DONE);
    }

    /** Changed attributes are a write too. */
    @Test
    void aConditionNamesTheLastWriteAndNotTheLastContent() {
        log.apply(put("a", "one"));
        log.apply(new Draft().put("a", "one", Map.of("tier", "cold"), null));
        assertThat(log.apply(new Draft().delete("a", version(1, 0)))).isEqualTo(Outcome.CONFLICT);
        assertThat(log.apply(new Draft().delete("a", version(2, 0)))).isEqualTo(Outcome.DONE);
    }

    @Test
    void aChangeIsAllOrNothing() {
        log.apply(put("a", "one"));
        assertThat(log.apply(put("b", "two").put("a", "x", Map.of(), Change.Expected.ABSENT)))
                .isEqualTo(Outcome.CONFLICT);
        assertThat(log.apply(delete("a").delete("b", version(0, 0)))).isEqualTo(Outcome.CONFLICT);

        assertThat(log.manifest.count()).isEqualTo(1);
        assertThat(listener.events).hasSize(1);
    }

    @Test
    void aChangeRejectsDuplicatePaths() {
        assertThatThrownBy(() -> put("a", "1").delete("a").in(1))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("a twice");
    }

    @Test
    void aChangeHasAtMostTenThousandOperations() {
        Draft many = new Draft();
        for (int i = 0; i < Change.MAX_OPERATIONS; i++) {
            many.put("file-" + i, "x");
        }
        assertThat(log.apply(many)).isEqualTo(Outcome.DONE);
        assertThat(log.manifest.count()).isEqualTo(10_000);
        // The limit on operations applies to all changes of an entry together.
        assertThat(log.applyAll(many, put("late", "x"))).containsExactly(Outcome.DONE, Outcome.INVALID);
        assertThatThrownBy(() -> many.delete("one-more").in(1)).hasMessageContaining("at most 10000");
    }

    /** Only one of {@code a} and {@code a/b} can exist on a disk. */
    @Test
    void aFileAndADirectoryOfTheSameNameConflict() {
        log.applyAll(put("a/b/c", "one"), put("x", "one"), put("a/b-c", "one"));

        for (String path : List.of("a/b", "a", "x/y", "x/y/z", "a/b/c/d")) {
            assertThat(log.apply(put(path, "two"))).as(path).isEqualTo(Outcome.CONFLICT);
        }
        assertThat(log.applyAll(put("x-y", "two"), put("a/b.c", "two"))).containsOnly(Outcome.DONE);
    }

    /** Conflicts between a file and a directory of the same name, within one change. */
    @Test
    void aChangeCanTurnAFileIntoADirectoryAndBack() {
        assertThat(log.apply(put("a", "1").put("a/b", "2"))).isEqualTo(Outcome.CONFLICT);
        assertThat(log.apply(put("a/b", "1").put("a", "2"))).isEqualTo(Outcome.CONFLICT);
        log.apply(put("a", "1"));
        assertThat(log.apply(put("a/b", "2").put("a/c", "3").delete("a"))).isEqualTo(Outcome.DONE);
        assertThat(log.apply(put("a", "2").delete("a/b"))).isEqualTo(Outcome.CONFLICT);
        assertThat(log.apply(put("a", "2").delete("a/b").delete("a/c"))).isEqualTo(Outcome.DONE);

        assertThat(ManifestFixture.all(log.manifest))
                .extracting(FileEntry::path)
                .containsExactly(FilePath.of("a"));
        assertThat(listener.events)
                .containsExactly(
                        "3.0 puts [a@3.0] deletes []",
                        "4.0 puts [a/b@4.1, a/c@4.2] deletes [a@3.0]",
                        "6.0 puts [a@6.2] deletes [a/b@4.1, a/c@4.2]");
    }

    @Test
    void aChangeCannotPutAFileBelowADirectoryThatItTurnsIntoAFile() {
        log.apply(put("a/b", "1"));

        assertThat(log.apply(delete("a/b").put("a", "2").put("a/c", "3"))).isEqualTo(Outcome.CONFLICT);
    }

    /** Otherwise a scan could take a part of a change for a change of its own. */
    @Test
    void isMidChangeIsTrueWhileListenersReceiveAMultiFileChange() {
        List<Boolean> seen = new ArrayList<>();
        log.manifest.addListener(new ManifestListener() {
            @Override
            public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {
                seen.add(log.manifest.isMidChange());
            }

            @Override
            public void replaced() {}
        });
        log.apply(put("a", "1"));
        log.apply(put("b", "1").delete("a"));
        assertThat(seen).as("one path, then two").containsExactly(false, true);
        assertThat(log.manifest.isMidChange()).isFalse();
    }

    @Test
    void listenersAreNotifiedBeforeTheAppliedIndexAdvances() {
        log.apply(put("a", "1"));
        List<Long> seen = new ArrayList<>();
        log.manifest.addListener(new ManifestListener() {
            @Override
            public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {
                seen.add(log.manifest.appliedIndex());
            }

            @Override
            public void replaced() {}
        });

        log.apply(put("b", "1"));

        assertThat(seen).containsExactly(1L);
        assertThat(log.manifest.appliedIndex()).isEqualTo(2);
    }

    @Test
    void aFailingListenerIsCountedAndAffectsNeitherApplyNorOtherListeners() {
        log.manifest.addListener(new ManifestListener() {
            @Override
            public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {
                throw new IllegalStateException("on purpose");
            }

            @Override
            public void replaced() {}
        });
        ManifestFixture.RecordingListener later = new ManifestFixture.RecordingListener();
        log.manifest.addListener(later);
        List<Long> watched = new ArrayList<>();
        log.manifest.watchSession(ManifestFixture.NODE, () -> {
            watched.add(log.manifest.appliedIndex());
            throw new IllegalStateException("on purpose");
        });

        assertThat(log.apply(put("a", "one"))).isEqualTo(Outcome.DONE);
        assertThat(log.apply(delete("a"))).isEqualTo(Outcome.DONE);
        assertThat(later.events).hasSize(2);
        assertThat(watched).containsExactly(1L, 2L);
        assertThat(log.manifest.statistics().listenerFailures()).isEqualTo(4);
    }
}
