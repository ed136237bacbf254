package io.filereplication.operator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.operator.Ledger.Call;
import io.filereplication.operator.Ledger.Change;
import io.filereplication.operator.Ledger.Commit;
import io.filereplication.operator.Ledger.Condition;
import io.filereplication.operator.Ledger.ObjectRead;
import io.filereplication.operator.Ledger.ObjectWrite;
import io.filereplication.operator.Ledger.Outcome;
import io.filereplication.operator.Ledger.Read;
import io.filereplication.operator.Ledger.Sample;
import io.filereplication.operator.Ledger.View;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;

/**
 * Each check of the campaign accepts a right ledger and rejects a wrong one. The log puts {@code ONE}, replaces it by
 * {@code TWO}, and deletes it.
 */
class ChecksTest {
    private static final UUID HISTORY = new UUID(1, 1);
    private static final FilePath PATH = FilePath.of("keep/a");
    private static final FileEntry ONE = entry("one", 10);
    private static final FileEntry TWO = entry("two", 20);
    private static final FileEntry NEVER = entry("never", 20);
    private static final Sample FIRST = new Sample("n1", HISTORY, 5, Map.of());
    private static final Commit DELETE = new Commit("n1", HISTORY, new Lsn(30, 0), List.of(), List.of(TWO));

    private final Timeline timeline = new Timeline(FIRST, List.of(commit(ONE), commit(TWO), commit(TWO), DELETE));

    @Test
    void concurrentCallsMayTakeEffectInAnyOrder() {
        assertThatCode(() -> check(
                        call(put(TWO, ONE), Outcome.DONE, 1, 5),
                        call(put(ONE), Outcome.DONE, 2, 8),
                        read(ONE, 3, 9),
                        call(put(NEVER, ONE), Outcome.CONFLICT, 4, 6),
                        call(put(NEVER), Outcome.UNKNOWN, 7, 10),
                        read(TWO, 11, 14),
                        call(delete(TWO), Outcome.DONE, 12, 13),
                        read(null, 15, 16)))
                .doesNotThrowAnyException();
    }

    @Test
    void aReadMustShowAnAcknowledgedChange() {
        rejects("No manifest", () -> check(call(put(TWO), Outcome.DONE, 1, 2), read(ONE, 3, 4)));
    }

    @Test
    void aReadMustNotGoBackBehindAnEarlierRead() {
        rejects("No manifest", () -> check(read(TWO, 1, 2), read(ONE, 3, 4)));
    }

    @Test
    void aReadMustNotShowALaterChange() {
        rejects("began after", () -> check(read(TWO, 1, 2), call(put(TWO), Outcome.UNKNOWN, 3, 4)));
    }

    @Test
    void anAcknowledgedChangeMustBeInTheLog() {
        rejects("not in the log", () -> check(call(put(NEVER), Outcome.DONE, 1, 2)));
    }

    @Test
    void onlyOneClientDeletesAVersion() {
        rejects(
                "not in the log",
                () -> check(call(delete(TWO), Outcome.DONE, 1, 3), call(delete(TWO), Outcome.DONE, 2, 4)));
    }

    @Test
    void aRejectedChangeMustNotBeInTheLog() {
        rejects("too often", () -> check(call(put(ONE), Outcome.REJECTED, 1, 2)));
    }

    @Test
    void aChangeTakesEffectOnce() {
        Timeline twice = new Timeline(FIRST, List.of(commit(ONE), commit(entry("one", 11))));
        rejects("too often", () -> LinearizabilityCheck.calls(twice, List.of(call(put(ONE), Outcome.UNKNOWN, 1, 2))));
    }

    @Test
    void aConditionMustHold() {
        rejects("against its condition", () -> check(call(put(TWO, NEVER), Outcome.DONE, 1, 2)));
    }

    @Test
    void aConflictNeedsAReason() {
        Timeline quiet = new Timeline(FIRST, List.of(commit(ONE)));
        List<Call> calls = List.of(read(ONE, 1, 2), call(put(NEVER, ONE), Outcome.CONFLICT, 3, 4));
        rejects("No manifest", () -> LinearizabilityCheck.calls(quiet, calls));
    }

    @Test
    void anS3WriteWithoutAReplyMayTakeEffectLateOrNever() {
        assertThatCode(() -> check(
                        call(putObject(ONE, null), Outcome.UNKNOWN, 1, 2),
                        call(putObject(NEVER, null), Outcome.UNKNOWN, 3, 4),
                        list(5, 6),
                        list(7, 8, ONE),
                        call(putObject(NEVER, null), Outcome.CONFLICT, 9, 10),
                        call(putObject(TWO, ONE), Outcome.DONE, 11, 12),
                        call(deleteObject(ONE), Outcome.CONFLICT, 13, 14),
                        call(deleteObject(TWO), Outcome.UNKNOWN, 15, 16),
                        call(deleteObject(TWO), Outcome.DONE, 17, 18),
                        list(19, 20)))
                .doesNotThrowAnyException();
    }

    @Test
    void anS3ReadMustShowEachAcknowledgedWrite() {
        rejects("No manifest", () -> check(call(putObject(TWO, ONE), Outcome.DONE, 1, 2), list(3, 4, ONE)));
        rejects("No manifest", () -> check(call(deleteObject(TWO), Outcome.DONE, 1, 2), list(3, 4, TWO)));
        rejects("No manifest", () -> check(list(1, 2, ONE), list(3, 4), list(5, 6, TWO)));
    }

    @Test
    void aListingMustBeOfOneMoment() {
        FileEntry other = entry(FilePath.of("keep/b"), "other", 25);
        Timeline two = new Timeline(FIRST, List.of(commit(ONE), commit(TWO), commit(other)));
        LinearizabilityCheck.calls(two, List.of(list(1, 2, TWO, other)));
        rejects("No manifest", () -> LinearizabilityCheck.calls(two, List.of(list(1, 2, ONE, other))));
    }

    @Test
    void theReplyToAnS3WriteMustBeTrue() {
        rejects("against its condition", () -> check(call(putObject(TWO, null), Outcome.DONE, 1, 2)));
        rejects("against its condition", () -> check(call(putObject(TWO, NEVER), Outcome.UNKNOWN, 1, 2)));
        rejects("too often", () -> check(call(putObject(TWO, ONE), Outcome.CONFLICT, 1, 2)));
        rejects("not in the log", () -> check(call(putObject(NEVER, ONE), Outcome.DONE, 1, 2)));
        rejects("not in the log", () -> check(call(deleteObject(ONE), Outcome.DONE, 1, 2)));
        rejects(
                "No manifest",
                () -> check(
                        call(deleteObject(TWO), Outcome.DONE, 1, 2),
                        call(putObject(NEVER, null), Outcome.CONFLICT, 3, 4)));
    }

    @Test
    void aRaceHasOneWinnerUnlessAWriterHeardNothing() {
        Call won = call(putObject(ONE, null), Outcome.DONE, 1, 2);
        Call lost = call(putObject(NEVER, null), Outcome.CONFLICT, 1, 2);
        Call unknown = call(putObject(TWO, null), Outcome.UNKNOWN, 1, 2);

        assertThat(Race.winner(List.of(lost, won, unknown))).contains(putObject(ONE, null));
        assertThat(Race.winner(List.of(lost, unknown))).isEmpty();
        rejects("0 winners", () -> Race.winner(List.of(lost, lost)));
        rejects("2 winners", () -> Race.winner(List.of(won, unknown, call(putObject(TWO, null), Outcome.DONE, 1, 2))));
    }

    @Test
    void nodesMustApplyTheSameChangesOfOneHistory() {
        rejects("logs differ", () -> new Timeline(FIRST, List.of(commit(TWO), commit(NEVER))));
        Commit foreign = new Commit("n2", new UUID(2, 2), ONE.lsn(), List.of(ONE), List.of());
        rejects("second history", () -> new Timeline(FIRST, List.of(foreign)));
    }

    @Test
    void aManifestMustBeThatOfItsIndex() {
        ManifestCheck.samples(timeline, List.of(new Sample("n2", HISTORY, 19, Map.of(PATH, ONE))));
        rejects(
                "manifest of n2 at index 20",
                () -> ManifestCheck.samples(timeline, List.of(new Sample("n2", HISTORY, 20, Map.of(PATH, ONE)))));
    }

    @Test
    void aViewMustHaveTheWantedFilesOfItsIndex() {
        ManifestCheck.views(
                timeline,
                List.of(
                        new View("view", HISTORY, 20, Map.of(PATH, TWO.sha256()), file -> true),
                        new View("view", HISTORY, 20, Map.of(), file -> false)));
        rejects(
                "keep/a is absent",
                () -> ManifestCheck.views(timeline, List.of(new View("view", HISTORY, 20, Map.of(), file -> true))));
    }

    @Test
    void onlyAnAcknowledgedPutCountsAsLost() {
        Call acknowledged = call(put(ONE), Outcome.DONE, 1, 2);
        List<Call> calls = List.of(acknowledged, call(put(TWO), Outcome.UNKNOWN, 3, 4));

        assertThat(ManifestCheck.lost(calls, Map.of())).containsExactly(acknowledged);
        assertThat(ManifestCheck.lost(calls, Map.of(PATH, ONE))).isEmpty();
    }

    @Test
    void theGuaranteesEndWithHalfOfTheDisks() {
        Promise promise = new Promise(4);
        promise.damage(1, Part.EVERYTHING, false);
        promise.votersAre(2);
        assertThat(promise.keepsFiles()).isTrue();

        promise.votersAre(4);
        promise.forceOut(2);
        assertThat(promise.keepsFiles()).isFalse();
        assertThat(promise.keepsLog()).isTrue();

        promise.damage(3, Part.JOURNAL, false);
        assertThat(promise.keepsLog()).isFalse();
    }

    @Test
    void theGuaranteesEndIfNothingOnAMachineRemembersItsLog() {
        Promise promise = new Promise(5);
        promise.damage(1, Part.SEGMENTS, true);

        assertThat(promise.objection(1, Part.JOURNAL, false)).isEmpty();
        assertThat(promise.objection(1, Part.STORAGE_ROOT, false)).isPresent();
        assertThat(promise.objection(2, Part.EVERYTHING, true)).isPresent();
    }

    @Test
    void aRecoveryLeavesEachHistoryIntactUnlessADiskIsDamaged() {
        Promise promise = new Promise(5);
        promise.recovered("n1");
        assertThat(promise.keepsLog()).isFalse();
        assertThat(promise.keepsEachHistory()).isTrue();

        promise.damage(2, Part.JOURNAL, false);
        assertThat(promise.keepsEachHistory()).isFalse();
    }

    @Test
    void nodesThatWaitForTheGroupBootstrapNoOtherOne() {
        UUID second = new UUID(2, 2);
        BootstrapCheck check = new BootstrapCheck(HISTORY);
        check.saw("n1", HISTORY, false);
        check.saw("n2", null, false);
        check.saw("n3", null, true);
        rejects("second history", () -> check.saw("n2", second, false));

        check.saw("n4", null, false);
        assertThatCode(() -> check.saw("n2", second, false)).doesNotThrowAnyException();
    }

    @Test
    void theSeedFixesTheSteps() {
        assertThat(Plan.round(new Random(7)))
                .isEqualTo(Plan.round(new Random(7)))
                .isNotEqualTo(Plan.round(new Random(8)));
    }

    @Test
    void aKilledProcessLeavesItsCompleteMessagesUnchanged() throws IOException {
        List<Object> sent = List.of(
                commit(ONE), new Sample("n1", HISTORY, 10, Map.of(PATH, ONE)), Optional.of(TWO), Optional.empty());
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        Pipe pipe = new Pipe(bytes);
        for (Object message : sent) {
            pipe.send(message);
        }
        pipe.send(commit(TWO));
        List<Object> received = new ArrayList<>();

        Exception end = Pipe.receive(new ByteArrayInputStream(bytes.toByteArray(), 0, bytes.size() - 1), received::add);

        assertThat(received).isEqualTo(sent);
        assertThat(end).isInstanceOf(EOFException.class);
    }

    private void check(Call... calls) {
        LinearizabilityCheck.calls(timeline, List.of(calls));
    }

    private static void rejects(String words, ThrowingCallable check) {
        assertThatThrownBy(check).isInstanceOf(Violation.class).hasMessageContaining(words);
    }

    private static FileEntry entry(String content, long index) {
        return entry(PATH, content, index);
    }

    private static FileEntry entry(FilePath path, String content, long index) {
        byte[] bytes = content.getBytes(StandardCharsets.UTF_8);
        Lsn at = new Lsn(index, 0);
        return new FileEntry(
                path, Views.digest(bytes), bytes.length, NodeId.of("n1"), Instant.EPOCH, Attributes.NONE, at, at);
    }

    private static Commit commit(FileEntry put) {
        return new Commit("n1", HISTORY, put.lsn(), List.of(put), List.of());
    }

    private static Change put(FileEntry entry) {
        return new Change(Map.of(PATH, entry.sha256()), List.of(), Map.of());
    }

    private static Change put(FileEntry entry, FileEntry expected) {
        return new Change(Map.of(PATH, entry.sha256()), List.of(), Map.of(PATH, Optional.of(expected)));
    }

    private static Change delete(FileEntry expected) {
        return new Change(Map.of(), List.of(PATH), Map.of(PATH, Optional.of(expected)));
    }

    /** @param expected null for {@code If-None-Match} */
    private static ObjectWrite putObject(FileEntry entry, FileEntry expected) {
        Condition condition = new Condition(Optional.ofNullable(expected).map(FileEntry::sha256));
        return new ObjectWrite(PATH, Optional.of(entry.sha256()), Optional.of(condition));
    }

    private static ObjectWrite deleteObject(FileEntry expected) {
        return new ObjectWrite(PATH, Optional.empty(), Optional.of(new Condition(Optional.of(expected.sha256()))));
    }

    private static Call list(long begin, long end, FileEntry... found) {
        Map<FilePath, Sha256> contents = Stream.of(found).collect(Collectors.toMap(FileEntry::path, FileEntry::sha256));
        return new Call("n1", HISTORY, new ObjectRead("keep/", contents), Outcome.DONE, begin, end);
    }

    private static Call call(Ledger.Write change, Outcome outcome, long begin, long end) {
        return new Call("n1", HISTORY, change, outcome, begin, end);
    }

    private static Call read(FileEntry found, long begin, long end) {
        return new Call("n1", HISTORY, new Read(PATH, Optional.ofNullable(found)), Outcome.DONE, begin, end);
    }
}
