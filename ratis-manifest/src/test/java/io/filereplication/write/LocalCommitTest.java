package io.filereplication.write;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.Attributes;
import io.filereplication.DeletedFile;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileToHold;
import io.filereplication.HoldAnswer;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.NodeId;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.Sha256;
import io.filereplication.client.OneNodesFiles;
import io.filereplication.disk.Disk;
import io.filereplication.manifest.Change;
import io.filereplication.write.FakeLog.Fate;
import java.io.ByteArrayInputStream;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * A caller gives up in each state of its change, and gets the entry that its own change has made. No change expires for
 * ever.
 */
final class LocalCommitTest {
    private static final NodeId OTHER = NodeId.of("n2");
    private static final FilePath A = FilePath.of("a");
    private static final Attributes MINE = Attributes.of(Map.of("by", "me"));
    private static final Attributes THEIRS = Attributes.of(Map.of("by", "them"));

    /** Each entry that the leader's manifest has had. */
    private final List<FileEntry> written = new ArrayList<>();

    private OneNodesFiles node;

    @BeforeEach
    void open() throws Exception {
        node = new OneNodesFiles();
        node.startPulling();
        node.log.proposals.clear();
        node.log.leader.addListener(new ManifestListener() {
            @Override
            public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {
                written.addAll(puts);
            }

            @Override
            public void attributesChanged(FileEntry entry) {
                written.add(entry);
            }

            @Override
            public void replaced() {}
        });
    }

    @AfterEach
    void close() {
        node.close();
    }

    private FileChange change(String text, Attributes attributes) throws Exception {
        return node.files
                .change()
                .put(A, Channels.newChannel(new ByteArrayInputStream(text.getBytes(UTF_8))), attributes);
    }

    private <T> CompletableFuture<T> run(CompletableFuture<T> call) {
        node.time.runReady();
        return call;
    }

    private void putElsewhere(String text, Attributes attributes) {
        byte[] bytes = text.getBytes(UTF_8);
        Sha256 sha256 = Sha256.of(Sha256.newDigest().digest(bytes));
        Change.Put put = new Change.Put(A, sha256, bytes.length, Instant.EPOCH, attributes, null);
        node.log.write(OTHER, new Change(node.log.leader.round(), List.of(), List.of(put), ByteString.EMPTY));
    }

    private void assertNoEffect() throws Exception {
        node.time.advance(Duration.ofSeconds(10));
        assertThat(written).isEmpty();
        assertThat(node.kept()).isEmpty();
        assertThat(node.files.underWay()).isZero();
    }

    @Test
    void aPutIsNotProposedAfterAProgramHasModifiedItsBytesThroughAPublishedPath() throws Exception {
        node.voters = Set.of(OneNodesFiles.SELF, OTHER);
        node.others.put(OTHER, HoldAnswer.BUSY);
        CompletableFuture<?> waiting = run(change("1", MINE).commitAsync());
        // The same content is published from the file that the waiting put has kept.
        putElsewhere("1", THEIRS);
        node.time.advance(Duration.ofSeconds(1));
        assertThat(node.published(A)).asString().isEqualTo("1");
        try (Disk.Writer out = node.storage.writeAsRoot(A.value())) {
            out.write(ByteBuffer.wrap("2".getBytes(UTF_8)), 0);
        }

        node.others.put(OTHER, HoldAnswer.held(node.log.leader.round(), 1));
        node.time.advance(Duration.ofSeconds(10));

        assertThat(written).extracting(FileEntry::attributes).containsExactly(THEIRS);
        assertThat(waiting).isCompletedExceptionally();
        assertThatThrownBy(waiting::join).hasMessageContaining("Another program has changed a");
    }

    // Copies.

    @Test
    void theHoldersOfARepeatedPutMustHashTheirCopies() throws Exception {
        String large = "1".repeat(2 << 20);
        assertThat(run(change(large, MINE).commitAsync())).isCompleted();
        node.voters = Set.of(OneNodesFiles.SELF, OTHER);
        node.others.put(OTHER, HoldAnswer.held(1, 1));

        assertThat(run(change(large, MINE).commitAsync())).isCompleted();

        assertThat(node.toHold).isNotEmpty().noneMatch(FileToHold::mayTrust);
    }

    /** The entry keeps the other origin, so this node's filter applies to the file. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aNodeDoesNotCountItsCopyOfAnotherOriginsFileThatItsFilterExcludes(boolean isOvertaken) throws Exception {
        NodeId third = NodeId.of("n3");
        node.close();
        node = new OneNodesFiles((path, attributes) -> false);
        node.startPulling();
        node.voters = Set.of(OneNodesFiles.SELF, OTHER, third);
        node.others.put(OTHER, HoldAnswer.held(1, 1));
        node.others.put(third, HoldAnswer.BUSY);
        if (isOvertaken) {
            node.log.meanwhile = () -> putElsewhere("1", THEIRS);
        } else {
            putElsewhere("1", THEIRS);
        }

        CompletableFuture<?> call = run(change("1", MINE).commitAsync());
        node.time.advance(Duration.ofSeconds(40));
        assertThat(call).isNotDone();

        node.others.put(third, HoldAnswer.held(node.log.manifest.round(), 1));
        node.time.advance(Duration.ofSeconds(2));
        assertThat(call).isCompleted();
    }

    /** The former origin has promised its copy regardless of its filter, which applies to the new entry. */
    @Test
    void aPutCountsItsHoldersAgainIfADeleteHasEndedTheEntryOfItsContent() throws Exception {
        NodeId third = NodeId.of("n3");
        node.voters = Set.of(OneNodesFiles.SELF, OTHER, third);
        node.others.put(OTHER, HoldAnswer.held(1, 1));
        node.others.put(third, HoldAnswer.BUSY);
        putElsewhere("1", MINE);
        node.log.meanwhile = () -> {
            List<Change.Delete> deletes = List.of(new Change.Delete(A, null));
            node.log.write(OTHER, new Change(node.log.leader.round(), deletes, List.of(), ByteString.EMPTY));
            node.others.put(OTHER, HoldAnswer.NOT_WANTED);
        };

        CompletableFuture<?> call = run(change("1", MINE).commitAsync());
        node.time.advance(Duration.ofSeconds(10));
        assertThat(written).extracting(FileEntry::originNodeId).containsExactly(OTHER, OneNodesFiles.SELF);
        assertThat(call).isNotDone();

        node.others.put(third, HoldAnswer.held(node.log.manifest.round(), 1));
        node.time.advance(Duration.ofSeconds(2));
        assertThat(call).isCompleted();
    }

    // Giving up.

    @Test
    void aPutThatIsCancelledWhileItWaitsForItsQuorumEndsAtOnce(@TempDir Path outside) throws Exception {
        node.voters = Set.of(OneNodesFiles.SELF, OTHER);
        Path source = Files.writeString(outside.resolve("source"), "1");

        run(node.files.putAsync(A, source, MINE)).cancel(false);

        node.time.runReady();
        assertThat(node.kept()).isEmpty();
        node.others.put(OTHER, HoldAnswer.held(1, 1));
        assertNoEffect();
        assertThat(node.requests).hasSize(1);
    }

    @Test
    void anInterruptedCommitHasNoEffect() throws Exception {
        node.voters = Set.of(OneNodesFiles.SELF, OTHER);
        node.others.put(OTHER, HoldAnswer.held(1, 1));
        FileChange change = change("1", MINE);

        Thread.currentThread().interrupt();
        assertThatThrownBy(change::commit).isInstanceOf(InterruptedException.class);

        assertNoEffect();
    }

    @Test
    void aChangeThatIsCancelledInTheWritersQueueIsNotSent() throws Exception {
        node.log.fates.add(Fate.LOST);
        var _ = run(node.writer.awaitCurrent());

        run(change("1", MINE).commitAsync()).cancel(false);

        assertNoEffect();
    }

    @Test
    void aDeleteThatIsCancelledInTheWritersQueueIsNotSent() throws Exception {
        var _ = run(change("1", MINE).commitAsync());
        node.log.fates.add(Fate.LOST);
        var unusedToo = run(node.writer.awaitCurrent());

        run(node.files.deleteAsync(A)).cancel(false);

        node.time.advance(Duration.ofSeconds(10));
        assertThat(node.files.get(A)).isNotNull();
    }

    @Test
    void aChangeThatIsCancelledAfterItWasSentKeepsItsBytes() throws Exception {
        node.log.fates.add(Fate.LOST);

        run(change("1", MINE).commitAsync()).cancel(false);

        node.time.advance(Duration.ofSeconds(10));
        assertThat(node.published(A)).asString().isEqualTo("1");
        assertThat(node.kept()).isEmpty();
    }

    @Test
    void aCancelledChangeThatExpiresIsNotRepeated() throws Exception {
        node.log.fates.add(Fate.LOST);

        run(change("1", MINE).commitAsync()).cancel(false);
        node.log.endRound(OTHER);

        assertNoEffect();
    }

    // Rounds.

    /** The collector of this node ends a round each second. */
    @ParameterizedTest
    @CsvSource({"3, 1", "9, 2", "19, 3", "35, 4"})
    void aSlowChangeExpiresABoundedNumberOfTimes(int attemptSeconds, int expiries) throws Exception {
        node.voters = Set.of(OneNodesFiles.SELF, OTHER);
        node.others.put(OTHER, HoldAnswer.BUSY);
        CompletableFuture<?> call = run(change("1", MINE).commitAsync());

        for (int attempt = 0; attempt <= expiries; attempt++) {
            for (int second = 1; second < attemptSeconds; second++) {
                var _ = node.writer.endRound(node.log.manifest.round());
                node.time.advance(Duration.ofSeconds(1));
            }
            node.others.put(OTHER, HoldAnswer.held(node.log.manifest.round(), 1));
            node.log.meanwhile = () -> node.others.put(OTHER, HoldAnswer.BUSY);
            node.time.advance(Duration.ofSeconds(1));
        }

        assertThat(call).isCompleted();
        assertThat(node.log.manifest.statistics().changesExpired()).isEqualTo(expiries);
        long round = node.log.manifest.round();
        assertThat(run(node.writer.endRound(round).response()))
                .as("no longer waits")
                .isCompleted();
    }

    @Test
    void theRoundWaitsOnlyBrieflyForAChangeThatIsNotRepeatedAndDelaysNoOtherChange() throws Exception {
        node.log.endRound(OTHER);
        Change.Put put = new Change.Put(FilePath.of("b"), Sha256.OF_EMPTY, 0, Instant.EPOCH, THEIRS, null);
        node.log.write(OTHER, new Change(1, List.of(), List.of(put), ByteString.EMPTY));

        CompletableFuture<?> end = run(node.writer.endRound(2).response());

        assertThat(run(change("1", MINE).commitAsync())).isCompleted();
        node.time.advance(Duration.ofMillis(4_900));
        assertThat(end).isNotDone();
        node.time.advance(Duration.ofMillis(200));
        assertThat(end).isCompleted();
    }

    @Test
    void anExpiryThatIsReplayedAtAStartDelaysNoRound() {
        node.log.endRound(OTHER);
        Change.Put put = new Change.Put(FilePath.of("b"), Sha256.OF_EMPTY, 0, Instant.EPOCH, THEIRS, null);
        node.log.write(OTHER, new Change(1, List.of(), List.of(put), ByteString.EMPTY));

        node.log.open(NodeId.of("third"));
        assertThat(node.log.manifest.isRoundAwaited())
                .as("another node has started")
                .isTrue();
        node.log.open(OneNodesFiles.SELF);
        assertThat(node.log.manifest.isRoundAwaited()).isFalse();
    }

    /** The other put may have needed fewer copies. */
    @Test
    void anExpiredPromiseDoesNotCountIfAnotherPutHasRegisteredTheContentSince() throws Exception {
        node.voters = Set.of(OneNodesFiles.SELF, OTHER);
        node.others.put(OTHER, HoldAnswer.held(1, 1));
        node.log.fates.add(Fate.LOST);
        CompletableFuture<?> call = run(change("1", MINE).commitAsync());
        node.log.endRound(OTHER);
        putElsewhere("1", THEIRS);
        node.others.put(OTHER, HoldAnswer.BUSY);

        node.time.advance(Duration.ofSeconds(10));
        assertThat(node.files.get(A).attributes()).isEqualTo(MINE);
        assertThat(call).isNotDone();

        node.others.put(OTHER, HoldAnswer.held(node.log.manifest.round(), 1));
        node.time.advance(Duration.ofSeconds(2));
        assertThat(call).isCompleted();
    }

    // The caller's entry.

    @Test
    void eachCallerGetsItsOwnEntryIfOneLogEntryWritesAPathSeveralTimes() throws Exception {
        List<CompletableFuture<List<FileEntry>>> calls = Stream.of(
                        change("1", MINE),
                        change("1", THEIRS),
                        change("1", THEIRS),
                        change("2", MINE),
                        change("1", MINE))
                .map(change -> WriteOrder.asBlocking(change).commitAsync())
                .toList();
        node.time.runReady();

        assertThat(node.log.proposals).hasSize(1);
        assertThat(calls)
                .map(call -> call.getNow(List.of()).get(0))
                .containsExactly(written.get(0), written.get(1), written.get(1), written.get(2), written.get(3));
    }

    /** Commits the change and runs {@code afterwards}. This node sees both only in a snapshot. */
    private CompletableFuture<List<FileEntry>> skipWithSnapshot(FileChange change, Runnable afterwards)
            throws Exception {
        node.log.isBehind = true;
        CompletableFuture<List<FileEntry>> call = run(change.commitAsync());
        afterwards.run();
        node.log.installSnapshot();
        node.log.isBehind = false;
        node.time.advance(Duration.ofSeconds(31));
        return call;
    }

    @Test
    void aSnapshotWithLaterAttributesLeavesTheCallerItsOwn() throws Exception {
        assertThat(skipWithSnapshot(change("1", MINE), () -> putElsewhere("1", THEIRS)))
                .isCompletedWithValue(written.subList(0, 1));
    }

    @Test
    void aSnapshotWithLaterContentLeavesTheCallerItsEntryIfThePathWasAbsent() throws Exception {
        assertThat(skipWithSnapshot(change("1", MINE).expect(A, null), () -> putElsewhere("2", THEIRS)))
                .isCompletedWithValue(written.subList(0, 1));
    }

    @Test
    void aFileWhoseRegistrationAndReplacementAreSkippedByASnapshotCanBeRestored() throws Exception {
        assertThat(skipWithSnapshot(change("1", MINE).expect(A, null), () -> putElsewhere("2", THEIRS)))
                .isCompleted();

        node.collect();

        assertThat(node.local.deleted("")).extracting(DeletedFile::entry).containsExactly(written.get(0));
    }

    /** The put has changed nothing here, but the snapshot would be the same if it had made a version. */
    @Test
    void theOutcomeIsUnknownIfTheEntryCannotBeDerivedFromTheSnapshot() throws Exception {
        node.log.isBehind = true;
        putElsewhere("1", MINE);

        assertThat(skipWithSnapshot(change("1", MINE), () -> putElsewhere("2", THEIRS)))
                .failsWithin(Duration.ZERO)
                .withThrowableThat()
                .havingCause()
                .isInstanceOfSatisfying(
                        OutcomeUnknownException.class,
                        e -> assertThat(e.later()).isCompletedWithValue(true));
    }
}
