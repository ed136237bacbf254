package io.filereplication.manifest;

import static io.filereplication.manifest.ManifestFixture.NODE;
import static io.filereplication.manifest.ManifestFixture.PROCESS;
import static io.filereplication.manifest.ManifestFixture.delete;
import static io.filereplication.manifest.ManifestFixture.put;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FilePath;
import io.filereplication.NodeId;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.Test;

/** Writer sessions and rounds: an entry takes effect once and in order, or never. */
class ManifestSessionsTest {
    private static final UUID NEXT_PROCESS = new UUID(1, 2);

    private final ManifestFixture log = new ManifestFixture();

    private ByteString putInRound(String path, String text, long round) {
        return log.next(List.of(put(path, text).in(round)), 0);
    }

    /**
     * Guards against: a late repetition of a registration revives a deleted file. Also checks a node that has loaded a
     * snapshot.
     */
    @Test
    void aLateRepetitionDoesNotReviveADeletedFile() throws Exception {
        ByteString first = putInRound("a", "one", 1);
        log.applied(first);
        log.applied(first);
        assertThat(log.session().sequence()).isEqualTo(1);
        log.apply(delete("a"));
        ManifestFixture other = new ManifestFixture(ManifestFixture.loaded(log.snapshot()));

        log.applied(first);
        other.applied(first);

        assertThat(log.manifest.get(FilePath.of("a"))).isNull();
        assertThat(other.manifest.get(FilePath.of("a"))).isNull();
        assertThat(log.manifest.statistics().entriesWithoutEffect()).isEqualTo(2);
        assertThat(other.snapshot()).isEqualTo(log.snapshot());
    }

    @Test
    void anEntryThatIsNotTheNextOneHasNoEffect() {
        ByteString second = LogEntries.changes(
                NODE,
                log.session().epoch(),
                2,
                List.of(LogEntries.encode(put("b", "x").in(1))),
                0,
                0);
        log.applied(second);
        assertThat(log.manifest.count()).isZero();
        log.apply(put("a", "x"));
        log.applied(second);
        assertThat(log.manifest.count()).isEqualTo(2);
    }

    @Test
    void aReplacedProcessChangesNothing() {
        ByteString late = putInRound("a", "late", 1);
        ByteString lateOpening = LogEntries.open(NODE, PROCESS, Session.NONE);
        log.open(NODE, NEXT_PROCESS);

        log.applied(lateOpening);
        LogEntries.Reply reply = LogEntries.decodeReply(log.applied(late).reply());

        assertThat(log.manifest.count()).isZero();
        assertThat(reply)
                .isEqualTo(new LogEntries.Reply(NEXT_PROCESS, log.session().epoch()));
    }

    @Test
    void aDuplicateOpeningDoesNotResetTheSession() {
        log.apply(put("a", "x"));
        log.applied(LogEntries.open(NODE, PROCESS, Session.NONE));
        log.applied(LogEntries.open(NODE, PROCESS, log.session().epoch()));
        assertThat(log.session().sequence()).isEqualTo(1);
    }

    @Test
    void theFirstProcessOfTheLogNamesItsHistory() throws Exception {
        assertThat(new Manifest(ManifestFixture.GROUP).history()).isNull();
        log.open(NODE, NEXT_PROCESS);
        assertThat(log.manifest.history()).isEqualTo(PROCESS);
        assertThat(ManifestFixture.loaded(log.snapshot()).history()).isEqualTo(PROCESS);
    }

    /** In a snapshot, zero means that there is no history. */
    @Test
    void aProcessIdOfZeroOpensNoSession() {
        Manifest manifest = new Manifest(ManifestFixture.GROUP);
        manifest.apply(0, LogEntries.open(NODE, new UUID(0, 0), Session.NONE));
        assertThat(manifest.session(NODE)).isNull();
        assertThat(manifest.history()).isNull();
    }

    @Test
    void theLeastRecentlyUsedSessionIsEvictedAtTheLimit() throws Exception {
        for (int i = 2; i <= ManifestState.MAX_SESSIONS; i++) {
            log.open(NodeId.of("node-" + i), new UUID(2, i));
        }
        assertThat(log.manifest.sessions()).hasSize(1_000);
        log.apply(put("a", "x"));
        ManifestFixture other = new ManifestFixture(ManifestFixture.loaded(log.snapshot()));
        for (ManifestFixture each : List.of(log, other)) {
            each.open(NodeId.of("one-more"), new UUID(3, 1));

            assertThat(each.manifest.sessions()).hasSize(1_000);
            assertThat(each.manifest.session(NODE)).isNotNull();
            assertThat(each.manifest.session(NodeId.of("node-2"))).isNull();
            assertThat(each.manifest.session(NodeId.of("node-3"))).isNotNull();
        }
        assertThat(other.snapshot()).isEqualTo(log.snapshot());
    }

    /** Otherwise its writer would send the same entry for ever. */
    @Test
    void aNodeIsNotifiedOfItsEvictedSessionWithItsNextEntry() {
        ByteString late = putInRound("a", "x", 1);
        List<Session> seen = new ArrayList<>();
        log.manifest.watchSession(NODE, () -> seen.add(log.manifest.session(NODE)));
        for (int i = 0; i < ManifestState.MAX_SESSIONS; i++) {
            log.open(NodeId.of("node-" + i), new UUID(2, i));
        }
        assertThat(seen).isEmpty();

        log.applied(late);

        assertThat(seen).hasSize(1).containsOnlyNulls();
        assertThat(log.manifest.count()).isZero();
        log.open(NODE, PROCESS);
        assertThat(log.apply(put("a", "x"))).isEqualTo(Outcome.DONE);
    }

    @Test
    void newContentWhoseRoundIsOverIsRejected() {
        log.endRound();
        assertThat(log.manifest.round()).isEqualTo(2);
        assertThat(log.applyAll(List.of(
                        put("a", "x").in(1),
                        put("a", "x").in(3),
                        put("a", "x").in(0),
                        put("a", "x").in(2))))
                .containsExactly(Outcome.EXPIRED, Outcome.EXPIRED, Outcome.EXPIRED, Outcome.DONE);
        assertThat(log.manifest.statistics().changesExpired()).isEqualTo(3);
    }

    @Test
    void deletesAndPutsOfUnchangedContentNeverExpire() {
        log.applyAll(put("a", "x"), put("b", "x"));
        log.endRound();
        assertThat(log.applyAll(List.of(
                        put("a", "x").in(0),
                        delete("b").in(1),
                        put("a", "x").put("c", "x").in(1),
                        put("a", "x").delete("b").in(1))))
                .containsExactly(Outcome.DONE, Outcome.DONE, Outcome.EXPIRED, Outcome.DONE);
        assertThat(log.manifest.count()).isEqualTo(1);
    }

    /** The changes are applied before the round ends, so the holders still have the bytes. */
    @Test
    void theChangesOfAnEntryThatEndsARoundStillBelongToIt() {
        log.applied(log.next(List.of(put("a", "x").in(1)), 1));
        assertThat(log.outcomes()).containsExactly(Outcome.DONE);
        assertThat(log.manifest.round()).isEqualTo(2);
    }

    @Test
    void aRoundEndsOnce() throws Exception {
        log.applied(log.next(List.of(), 1));
        log.applied(log.next(List.of(), 1));
        log.applied(log.next(List.of(), 7));
        assertThat(log.manifest.round()).isEqualTo(2);
        assertThat(ManifestFixture.loaded(log.snapshot()).round()).isEqualTo(2);
    }

    @Test
    void anEntryBeforeTheAppliedIndexChangesNothing() {
        ManifestFixture.RecordingListener listener = new ManifestFixture.RecordingListener();
        log.apply(put("a", "one"));
        ByteString next = log.next(List.of(delete("a").in(1)), 0);
        log.manifest.addListener(listener);
        log.manifest.apply(1, next);
        assertThat(log.manifest.appliedIndex()).isEqualTo(1);
        assertThat(listener.events).isEmpty();
        assertThat(log.manifest.count()).isEqualTo(1);
    }
}
