package io.filereplication.workaround;

import static io.filereplication.workaround.PlayedPeers.TIMEOUT;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto.AppendResult;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotResult;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.util.CodeInjectionForTesting;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class EarlySnapshotFixTest {
    private static final String LOG_WRITER = "SegmentedRaftLogWorker.runWorker";

    private final PlayedPeers played = new PlayedPeers();
    private final CompletableFuture<Boolean> loading = new CompletableFuture<>();
    private final CompletableFuture<Boolean> released = new CompletableFuture<>();

    @AfterEach
    void stop() throws IOException {
        released.complete(true);
        CodeInjectionForTesting.remove(LOG_WRITER);
        played.close();
    }

    /** Without the fix, the member would apply nothing more, and its server would never close. */
    @Test
    void aSnapshotWaitsUntilThePreviousOneIsLoaded() throws Exception {
        LogEntryProto endOfSecond = played.entry(1, 9);
        played.startApplicationGroup(new LoadingMachine(this::awaitRelease), played.peers);
        played.installSnapshot(played.entry(1, 5));
        assertThat(loading).succeedsWithin(TIMEOUT);

        assertThatThrownBy(() -> played.installSnapshot(endOfSecond)).hasMessageContaining("still loading");
        released.complete(true);

        await().atMost(TIMEOUT)
                .ignoreExceptions()
                .until(() -> played.installSnapshot(endOfSecond) == InstallSnapshotResult.SUCCESS);
        assertThat(played.append(1, 10, endOfSecond, played.entry(1, 10))).isEqualTo(AppendResult.SUCCESS);
        await().atMost(TIMEOUT).until(() -> played.division().getInfo().getLastAppliedIndex() == 10);
    }

    /** Ratis would drop the task that closes the old segment, and then close the group at the next entry. */
    @Test
    void aSnapshotWaitsUntilThePreviousOneHasRemovedTheOldLog() throws Exception {
        LogEntryProto endOfSecond = played.entry(2, 9);
        restartWithTwoSegmentsAndAStalledWorker(new LoadingMachine());
        assertThat(played.installSnapshot(played.entry(2, 5))).isEqualTo(InstallSnapshotResult.SUCCESS);

        await().atMost(TIMEOUT)
                .untilAsserted(() -> assertThatThrownBy(() -> played.installSnapshot(endOfSecond))
                        .hasMessageContaining("old log"));
        released.complete(true);

        await().atMost(TIMEOUT)
                .ignoreExceptions()
                .until(() -> played.installSnapshot(endOfSecond) == InstallSnapshotResult.SUCCESS);
        assertContinuesAcrossARestart(endOfSecond);
    }

    /** Ratis would drop the purge. Its segment would stay, and the server would not start because of the gap. */
    @Test
    void aPurgeThatBeginsDuringAnInstallationDeletesItsSegment() throws Exception {
        LogEntryProto last = played.entry(2, 5);
        RaftServerConfigKeys.Log.setPurgeGap(played.properties, 1);
        restartWithTwoSegmentsAndAStalledWorker(new LoadingMachine() {
            @Override
            public void pause() {
                // The apply thread purges after a snapshot of its own, for which this method waits.
                assertThatCode(() -> assertThat(played.log().purge(0)).isNotDone())
                        .doesNotThrowAnyException();
                super.pause();
            }
        });

        assertThat(played.installSnapshot(last)).isEqualTo(InstallSnapshotResult.SUCCESS);
        released.complete(true);

        assertContinuesAcrossARestart(last);
    }

    private void restartWithTwoSegmentsAndAStalledWorker(LoadingMachine machine) throws Exception {
        played.startApplicationGroup(new LoadingMachine(), played.peers);
        assertThat(played.append(2, -1, null, played.entry(1, 0), played.entry(2, 1)))
                .isEqualTo(AppendResult.SUCCESS);
        CompletableFuture<Boolean> stalled = new CompletableFuture<>();
        CodeInjectionForTesting.put(LOG_WRITER, (_, _, _) -> stalled.complete(true) && released.join());
        played.restartApplicationGroup(machine);
        assertThat(stalled).succeedsWithin(TIMEOUT);
    }

    private void assertContinuesAcrossARestart(LogEntryProto endOfSnapshot) throws Exception {
        long term = endOfSnapshot.getTerm();
        LogEntryProto first = played.entry(term, endOfSnapshot.getIndex() + 1);
        LogEntryProto second = played.entry(term, first.getIndex() + 1);
        await().atMost(TIMEOUT).until(() -> played.append(term, -1, endOfSnapshot, first) == AppendResult.SUCCESS);
        played.restartApplicationGroup(new LoadingMachine());
        assertThat(played.append(term, -1, first, second)).isEqualTo(AppendResult.SUCCESS);
    }

    @Test
    void theMembersOfASnapshotOutlastThoseThatAreAppliedDuringItsInstallation() throws Exception {
        LogEntryProto applied = played.entry(1, 0);
        LogEntryProto last = played.entry(1, 5);
        played.startApplicationGroup(
                new LoadingMachine() {
                    @Override
                    public void pause() {
                        assertThatCode(() -> Files.write(membersFile(), applied.toByteArray()))
                                .doesNotThrowAnyException();
                        setLastAppliedTermIndex(TermIndex.valueOf(last)); // as after a very quick load
                        super.pause();
                    }
                },
                played.peers);

        assertThat(played.installSnapshot(last)).isEqualTo(InstallSnapshotResult.SUCCESS);

        RaftServer.Division division = played.division();
        synchronized (division) { // The request holds this lock until its end.
            assertThat(ConfigurationFileFix.isStored(division, 5)).isTrue();
        }
    }

    private Path membersFile() throws IOException {
        return ConfigurationFileFix.fileOf(played.division());
    }

    private void awaitRelease() {
        loading.complete(true);
        released.copy()
                .completeOnTimeout(false, 2 * TIMEOUT.toSeconds(), TimeUnit.SECONDS)
                .join();
    }
}
