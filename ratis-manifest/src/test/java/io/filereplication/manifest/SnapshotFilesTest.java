package io.filereplication.manifest;

import static io.filereplication.manifest.ManifestFixture.put;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.NodeId;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.SnapshotRetentionPolicy;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.util.LifeCycle;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The state machine and its snapshots on a real disk, without a server: start, snapshot, install, damage. */
class SnapshotFilesTest {
    private static final GroupId GROUP = ManifestFixture.GROUP;
    private static final RaftServer SERVER = FakeServer.idle();

    @TempDir
    Path directory;

    private RaftStorage storage;
    private final List<String> told = new ArrayList<>();
    private final List<ManifestStateMachine> opened = new ArrayList<>();

    @BeforeEach
    void openStorage() throws IOException {
        storage = ManifestFixture.storage(directory);
    }

    @AfterEach
    void close() throws IOException {
        for (ManifestStateMachine machine : opened) {
            machine.close();
        }
        storage.close();
    }

    private ManifestStateMachine start() throws IOException {
        ManifestStateMachine machine = new ManifestStateMachine(GROUP, new StateMachineObserver() {
            @Override
            public void initialized(long appliedIndex) {
                told.add("initialized " + appliedIndex);
            }
        });
        opened.add(machine);
        machine.initialize(SERVER, RaftGroupId.valueOf(GROUP.value()), storage);
        return machine;
    }

    private Path stateMachineDirectory() {
        return storage.getStorageDir().getStateMachineDir().toPath();
    }

    private List<String> names() throws IOException {
        try (Stream<Path> files = Files.list(stateMachineDirectory())) {
            return files.map(file -> file.getFileName().toString()).sorted().toList();
        }
    }

    private void logBeginsAt(long index) throws IOException {
        Files.write(
                storage.getStorageDir().getCurrentDir().toPath().resolve("log_inprogress_" + index), new byte[] {1});
    }

    /** Writes a snapshot at {@code index}. The first entry opens the session, and each further entry puts one file. */
    private void writeSnapshot(long term, int index) throws IOException {
        writeSnapshot(term, index, new Manifest(GROUP));
    }

    private void writeSnapshot(long term, int index, Manifest manifest) throws IOException {
        ManifestFixture log = new ManifestFixture(manifest);
        for (int i = 1; i <= index; i++) {
            log.apply(put("file-" + i, "x"));
        }
        SnapshotFiles files = new SnapshotFiles(Runnable::run, manifest::log, SnapshotFiles.DiskSync.FSYNC);
        files.init(storage);
        try (ManifestSnapshot snapshot = manifest.beginSnapshot()) {
            files.write(snapshot, term);
        }
    }

    private void damage(String name) throws IOException {
        Path file = stateMachineDirectory().resolve(name);
        byte[] bytes = Files.readAllBytes(file);
        bytes[bytes.length / 2] ^= 1;
        Files.write(file, bytes);
    }

    @Test
    void startsEmptyWithoutASnapshot() throws Exception {
        ManifestStateMachine machine = start();
        assertThat(machine.manifest().appliedIndex()).isEqualTo(-1);
        assertThat(machine.manifest().isSettled()).isTrue();
        assertThat(machine.getLatestSnapshot()).isNull();
        assertThat(told).containsExactly("initialized -1");
    }

    @Test
    void startsFromTheNewestSnapshot() throws Exception {
        writeSnapshot(1, 3);
        writeSnapshot(2, 7);
        Files.write(stateMachineDirectory().resolve("snapshot.2_9.writing"), new byte[] {1});
        ManifestStateMachine machine = start();
        assertThat(machine.getLastAppliedTermIndex()).isEqualTo(TermIndex.valueOf(2, 7));
        assertThat(machine.manifest().count()).isEqualTo(7);
        assertThat(machine.snapshotIndex()).isEqualTo(7);
        assertThat(names()).containsExactly("snapshot.1_3", "snapshot.2_7");
    }

    @Test
    void usesTheOlderSnapshotWhenTheLogStillCoversTheGap() throws Exception {
        writeSnapshot(1, 3);
        writeSnapshot(1, 7);
        damage("snapshot.1_7");
        logBeginsAt(4);
        ManifestStateMachine machine = start();
        assertThat(machine.getLastAppliedTermIndex()).isEqualTo(TermIndex.valueOf(1, 3));
        assertThat(machine.getLatestSnapshot().getIndex()).isEqualTo(3);
        assertThat(machine.manifest().count()).isEqualTo(3);
    }

    @Test
    void failsToStartWithAdviceIfTheLogDoesNotCoverTheGap() throws Exception {
        writeSnapshot(1, 3);
        writeSnapshot(1, 7);
        damage("snapshot.1_7");
        logBeginsAt(5);
        for (int attempt = 0; attempt < 2; attempt++) {
            assertThatThrownBy(this::start)
                    .isInstanceOf(IOException.class)
                    .hasMessageContaining("begins only at index 5")
                    .hasMessageContaining("new peer id");
        }
    }

    /** If the log has lost its beginning and there is no snapshot, the node does not start with an empty manifest. */
    @Test
    void failsToStartWithoutTheSnapshotThatTheLogNeeds() throws Exception {
        logBeginsAt(5);
        assertThatThrownBy(this::start).isInstanceOf(IOException.class).hasMessageContaining("there is no older one");
    }

    @Test
    void rejectsAnotherGroupsState() throws Exception {
        ManifestStateMachine machine = new ManifestStateMachine(new GroupId(new UUID(0, 1)), StateMachineObserver.NONE);
        opened.add(machine);
        assertThatThrownBy(() -> machine.initialize(SERVER, RaftGroupId.valueOf(GROUP.value()), storage))
                .isInstanceOf(IOException.class);
    }

    @Test
    void writesASnapshotThatTheNextStartFinds() throws Exception {
        ManifestStateMachine machine = start();
        ManifestFixture log = new ManifestFixture(machine.manifest());
        log.apply(put("a", "one"));
        // An entry of Ratis itself also moves the applied term and index.
        machine.notifyTermIndexUpdated(3, 2);
        long taken = -1;
        while (taken < 0) {
            taken = machine.takeSnapshot();
        }
        assertThat(taken).isEqualTo(2);
        assertThat(machine.getLatestSnapshot().getTermIndex()).isEqualTo(TermIndex.valueOf(3, 2));
        machine.close();
        assertThat(start().manifest().get(FilePath.of("a"))).isNotNull();
    }

    /** Ratis purges the log up to the answer. */
    @Test
    void reportsTheOlderOfTwoSnapshotsHoweverManyEntriesAreInBetween() throws Exception {
        ManifestStateMachine machine = start();
        new ManifestFixture(machine.manifest()).apply(put("file", "x"));
        long older = FakeServer.SNAPSHOT_ENTRIES / 2;
        long newest = 20 * FakeServer.SNAPSHOT_ENTRIES;
        applyUpTo(machine, older);
        assertThat(machine.snapshotIndex()).isEqualTo(older);
        applyUpTo(machine, newest);
        assertThat(machine.snapshotIndex()).isEqualTo(newest);

        assertThat(machine.takeSnapshot()).isEqualTo(older);
        assertThat(machine.takeSnapshot()).as("there is no other yet").isNegative();
        applyUpTo(machine, newest + FakeServer.SNAPSHOT_ENTRIES);
        assertThat(machine.takeSnapshot()).isEqualTo(newest);
    }

    private static void applyUpTo(ManifestStateMachine machine, long index) {
        machine.notifyTermIndexUpdated(1, index);
        await().atMost(30, TimeUnit.SECONDS).until(() -> machine.snapshotIndex() == index);
    }

    /** Ratis renames {@code sm} first, and then the received directory. */
    @Test
    void startsAfterAKillBetweenTheTwoRenamesOfAnInstall() throws Exception {
        writeSnapshot(1, 3);
        writeSnapshot(1, 5);
        logBeginsAt(4);
        Path root = storage.getStorageDir().getRoot().toPath();
        Files.move(stateMachineDirectory(), root.resolve("sm.tmp20261224_120000"));
        Path received = storage.getStorageDir().getTmpDir().toPath().resolve("snapshot-of-the-leader");
        Files.createDirectories(received);
        Files.write(received.resolve("snapshot.2_9"), new byte[] {1});

        assertThat(start().manifest().appliedIndex()).isEqualTo(5);

        assertThat(names()).containsExactly("snapshot.1_3", "snapshot.1_5");
        assertThat(root.resolve("sm.tmp20261224_120000")).doesNotExist();
        assertThat(received).doesNotExist();
    }

    @Test
    void keepsTheFilesOfAnInterruptedInstallUntilTheManifestIsLoaded() throws Exception {
        writeSnapshot(1, 5);
        damage("snapshot.1_5");
        logBeginsAt(6);
        Path received = storage.getStorageDir().getTmpDir().toPath().resolve("snapshot-of-the-leader");
        Files.createDirectories(received);

        assertThatThrownBy(this::start).isInstanceOf(IOException.class);
        assertThat(received).exists();
    }

    @Test
    void anInstallDeletesEarlierTransfersButNotALaterOne() throws Exception {
        ManifestStateMachine machine = start();
        Path received = storage.getStorageDir().getTmpDir().toPath();
        Path earlier = Files.createDirectories(received.resolve("snapshot-earlier"));

        machine.pause();
        Path later = Files.createDirectories(received.resolve("snapshot-later"));
        machine.reinitialize();

        assertThat(earlier).doesNotExist();
        assertThat(later).exists();
    }

    /** Ratis calls {@code takeSnapshot} once for a request and sends the result to the operator. */
    @Test
    void anOperatorsRequestReturnsTheIndexOfADurableSnapshot() throws Exception {
        ManifestStateMachine machine = start();
        new ManifestFixture(machine.manifest()).apply(put("file", "x"));
        for (int index = 1; index <= 2; index++) {
            machine.notifyTermIndexUpdated(1, index);
            assertThat(machine.takeSnapshot()).isEqualTo(index);
            assertThat(machine.getLatestSnapshot().getIndex()).isEqualTo(index);
            assertThat(machine.takeSnapshot()).isEqualTo(index);
        }
    }

    @Test
    void followsTheRetentionPolicy() throws Exception {
        writeSnapshot(1, 3);
        writeSnapshot(1, 5);
        writeSnapshot(1, 7);
        ManifestStateMachine machine = start();
        Files.write(stateMachineDirectory().resolve("snapshot.1_2.md5"), new byte[] {1});
        machine.getStateMachineStorage().cleanupOldSnapshots(new SnapshotRetentionPolicy() {
            @Override
            public int getNumSnapshotsRetained() {
                return 2;
            }
        });
        machine.close();
        assertThat(names()).containsExactly("snapshot.1_5", "snapshot.1_7");
    }

    /** The manifest is replaced in one step, its listeners are called, and it is unsettled until then. */
    @Test
    void anInstalledSnapshotReplacesTheManifest() throws Exception {
        ManifestStateMachine machine = start();
        ManifestFixture log = new ManifestFixture(machine.manifest());
        log.apply(put("old", "x"));
        machine.notifyTermIndexUpdated(1, 2);
        ManifestFixture.RecordingListener listener = new ManifestFixture.RecordingListener();
        machine.manifest().addListener(listener);

        machine.pause();
        assertThat(machine.manifest().isSettled()).isFalse();
        assertThat(machine.getLifeCycleState()).isEqualTo(LifeCycle.State.PAUSED);
        assertThat(machine.takeSnapshot()).isEqualTo(-1);
        assertThat(machine.manifest().get(FilePath.of("old"))).isNotNull();
        writeSnapshot(2, 7);
        machine.reinitialize();

        assertThat(machine.getLifeCycleState()).isEqualTo(LifeCycle.State.RUNNING);
        assertThat(machine.manifest().isSettled()).isTrue();
        assertThat(machine.manifest().get(FilePath.of("old"))).isNull();
        assertThat(machine.getLastAppliedTermIndex()).isEqualTo(TermIndex.valueOf(2, 7));
        assertThat(machine.getLatestSnapshot().getIndex()).isEqualTo(7);
        assertThat(machine.installedSnapshotIndex()).isEqualTo(7);
        assertThat(listener.events).containsExactly("replaced");
    }

    /** Ratis also pauses and resumes without an install. The manifest in memory is then newer than any snapshot. */
    @Test
    void resumesWithItsCurrentStateIfNothingWasInstalled() throws Exception {
        writeSnapshot(1, 3);
        ManifestStateMachine machine = start();
        new ManifestFixture(machine.manifest()).apply(put("newer", "x"));
        machine.pause();
        machine.reinitialize();
        assertThat(machine.manifest().get(FilePath.of("newer"))).isNotNull();
        assertThat(machine.manifest().isSettled()).isTrue();
        assertThat(told).containsExactly("initialized 3");
    }

    @ParameterizedTest
    @CsvSource({
        "sm/snapshot.1_5, 42",
        "sm/snapshot.1_5, ''",
        "sm/snapshot.1_5/CURRENT, MANIFEST-1",
        "sm/checkpoint-5/CURRENT, MANIFEST-1",
        "sm/snapshot.1_5.damaged, 42",
        "sm/state.writing, 42",
        "sm.tmp20260101/snapshot.1_5, 42",
        ".filereplication/directories, /snapshots"
    })
    void theSnapshotOfAnotherStateMachineFailsTheStartAndStays(String name, String content) throws Exception {
        Path file = stateMachineDirectory().resolveSibling(name);
        Files.createDirectories(file.getParent());
        Files.writeString(file, content);

        assertThatThrownBy(this::start)
                .hasMessageContainingAll("another state machine", "addGroupBeside", "withManifest")
                .hasMessageNotContaining("move it away");
        assertThat(file).hasContent(content);
    }

    /** The state machine of an application may have had a manifest inside, or may have used this directory later. */
    @Test
    void anotherSnapshotBesideOursFailsTheStartToo() throws Exception {
        writeSnapshot(1, 3);
        Files.writeString(stateMachineDirectory().resolve("snapshot.1_5"), "42");

        assertThatThrownBy(this::start).hasMessageContainingAll("sm/snapshot.1_5", "move it away");
        assertThat(names()).containsExactly("snapshot.1_3", "snapshot.1_5");
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "FRM", "FRMAN_F\n", "\0\0\0\0\0\0\0\0\0"})
    void aSnapshotOfOursIsRecognizedWithADamagedBeginning(String content) throws Exception {
        writeSnapshot(1, 3);
        logBeginsAt(0);
        Files.writeString(stateMachineDirectory().resolve("snapshot.1_5"), content);
        Files.writeString(stateMachineDirectory().resolve("notes.txt"), "an operator's");

        assertThat(start().manifest().appliedIndex()).isEqualTo(3);
        assertThat(names()).containsExactly("notes.txt", "snapshot.1_3", "snapshot.1_5.damaged");
    }

    @Test
    void aSnapshotThatAnOlderBuildHasWronglyMarkedAsDamagedIsNeverDeleted() throws Exception {
        writeSnapshot(1, 3);
        Files.writeString(stateMachineDirectory().resolve("snapshot.1_1.damaged"), "42");
        Files.writeString(stateMachineDirectory().resolve("snapshot.1_2.damaged"), "FRMANIF\n");
        SnapshotFiles files = new SnapshotFiles(Runnable::run, new Manifest(GROUP)::log, SnapshotFiles.DiskSync.FSYNC);
        files.init(storage);

        files.cleanupOldSnapshots(new SnapshotRetentionPolicy() {
            @Override
            public int getNumSnapshotsRetained() {
                return 2;
            }
        });

        assertThat(names()).containsExactly("snapshot.1_1.damaged", "snapshot.1_3");
    }

    @Test
    void anInstalledSnapshotOfAnotherStateMachineIsNotMarkedAsDamaged() throws Exception {
        ManifestStateMachine machine = start();
        machine.pause();
        Files.writeString(stateMachineDirectory().resolve("snapshot.1_5"), "42");

        assertThatThrownBy(machine::reinitialize)
                .hasMessageContainingAll("another state machine", "addGroupBeside")
                .hasMessageNotContaining("remove");
        assertThat(names()).containsExactly("snapshot.1_5");
    }

    @Test
    void aDamagedInstallIsRejectedAndTheManifestStaysUnsettled() throws Exception {
        ManifestStateMachine machine = start();
        machine.pause();
        writeSnapshot(2, 7);
        damage("snapshot.2_7");
        assertThatThrownBy(machine::reinitialize)
                .isInstanceOf(IOException.class)
                .hasMessageContaining("is damaged");
        assertThat(machine.manifest().isSettled()).isFalse();
    }

    /** With a snapshot of a newer format, the node keeps its old manifest, and a newer build can load the snapshot. */
    @Test
    void anInstalledSnapshotOfANewerFormatStopsTheManifestWhereItIs() throws Exception {
        ManifestStateMachine machine = start();
        new ManifestFixture(machine.manifest()).apply(put("old", "x"));
        machine.pause();
        int next = LogEntries.FORMAT + 1;
        Manifest newer = new Manifest(GROUP, next);
        ManifestFixture log = new ManifestFixture(newer);
        log.applied(LogEntries.changes(ManifestFixture.NODE, log.session().epoch(), 1, List.of(), 0, next));
        writeSnapshot(2, 7, newer);
        long index = newer.appliedIndex();
        machine.reinitialize();

        StoppedBefore reason = machine.manifest().stopped();
        assertThat(reason.index()).isEqualTo(index);
        assertThat(reason.neededFormat()).isEqualTo(next);
        assertThat(machine.manifest().get(FilePath.of("old"))).isNotNull();
        assertThat(machine.manifest().isSettled()).isTrue();
        assertThat(machine.getLastAppliedTermIndex()).isEqualTo(TermIndex.valueOf(2, index));
        machine.notifyTermIndexUpdated(2, index + 1);
        assertThat(machine.takeSnapshot()).isEqualTo(-1);
        assertThat(machine.manifest().appliedIndex()).isEqualTo(1);
        machine.close();

        told.clear();
        assertThat(start().manifest().stopped()).isEqualTo(reason);
        assertThat(told).containsExactly("initialized -1");
    }

    @Test
    void letsOnlyEntriesOfTheManifestIntoTheLog() throws Exception {
        ManifestStateMachine machine = start();
        ByteString opening = LogEntries.open(ManifestFixture.NODE, ManifestFixture.PROCESS, Session.NONE);

        assertThat(machine.startTransaction(request(opening)).getException()).isNull();
        assertThat(machine.startTransaction(request(ByteString.copyFromUtf8("x")))
                        .getException())
                .isInstanceOf(InvalidProposalException.class)
                .hasMessageContaining("not a log entry of a manifest");
        machine.manifest().stopBefore(new StoppedBefore(1, 2, "an upgrade is needed"));
        assertThat(machine.startTransaction(request(opening)).getException())
                .isInstanceOf(ManifestStoppedException.class)
                .hasMessageContaining("an upgrade is needed");
    }

    /** A member of 0.4.0 proposes the end of a round whenever it needs space. */
    @Test
    void theLeaderDropsTheEndOfARoundWhileAnExpiredChangeIsRepeated() throws Exception {
        ManifestStateMachine machine = start();
        Manifest manifest = machine.manifest();
        NodeId node = ManifestFixture.NODE;
        var unused = manifest.apply(0, LogEntries.open(node, ManifestFixture.PROCESS, Session.NONE));
        ManifestFixture.Draft slow = ManifestFixture.put("slow", "1");
        List<LogEntries.Encoded> other =
                List.of(LogEntries.encode(ManifestFixture.put("other", "2").in(2)));
        List<ByteString> proposals = List.of(
                LogEntries.changes(node, 1, 1, List.of(), 1, 0),
                LogEntries.changes(node, 1, 2, List.of(LogEntries.encode(slow.in(1))), 0, 0),
                LogEntries.changes(node, 1, 3, other, 2, 0),
                LogEntries.changes(node, 1, 4, List.of(LogEntries.encode(slow.in(2))), 0, 0),
                LogEntries.changes(node, 1, 5, List.of(), 2, 0));

        List<Long> rounds = new ArrayList<>();
        for (ByteString proposal : proposals) {
            ByteString logged = machine.startTransaction(request(proposal))
                    .initLogEntry(1, rounds.size() + 1)
                    .getStateMachineLogEntry()
                    .getLogData();
            unused = manifest.apply(rounds.size() + 1, logged);
            rounds.add(manifest.round());
        }

        assertThat(rounds).containsExactly(2L, 2L, 2L, 2L, 3L);
        assertThat(manifest.count()).isEqualTo(2);
    }

    private static RaftClientRequest request(ByteString entry) {
        return RaftClientRequest.newBuilder()
                .setClientId(ClientId.randomId())
                .setServerId(RaftPeerId.valueOf("n1"))
                .setGroupId(RaftGroupId.valueOf(GROUP.value()))
                .setCallId(1)
                .setMessage(Message.valueOf(entry))
                .setType(RaftClientRequest.writeRequestType())
                .build();
    }

    @Test
    void repliesToMemberRequestsAndRejectsOtherQueries() throws Exception {
        ManifestStateMachine machine = start();
        Message question = Message.valueOf("how many?");
        assertThat(machine.queryStale(question, 0)).isCompletedExceptionally();
        machine.answerMembers(asked ->
                asked.equals(question.getContent()) ? Optional.of(ByteString.copyFromUtf8("seven")) : Optional.empty());

        assertThat(machine.queryStale(question, 99).join().getContent()).isEqualTo(ByteString.copyFromUtf8("seven"));
        assertThat(machine.queryStale(Message.valueOf("?"), 0)).isCompletedExceptionally();
        assertThat(machine.query(question)).isCompletedExceptionally();
    }
}
