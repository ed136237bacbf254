package io.filereplication.manifest;

import static io.filereplication.manifest.ManifestFixture.put;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.storage.RaftStorage;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Ratis deletes log entries that a snapshot covers, so a snapshot must survive a power loss. */
class SnapshotPowerLossTest {
    @TempDir
    Path directory;

    private final ForgetfulDisk disk = new ForgetfulDisk();
    private final List<ManifestStateMachine> opened = new ArrayList<>();
    private RaftStorage storage;

    @BeforeEach
    void openStorage() throws IOException {
        storage = ManifestFixture.storage(directory);
        Files.createDirectories(stateMachineDirectory());
        disk.forceAll(directory);
    }

    @AfterEach
    void close() throws IOException {
        for (ManifestStateMachine machine : opened) {
            machine.close();
        }
        storage.close();
    }

    @Test
    void anInstalledSnapshotSurvivesAPowerLoss() throws Exception {
        ManifestStateMachine machine = start();
        Path received = receive(7);
        machine.pause();
        putInPlace(received);
        machine.reinitialize();

        assertThat(filesAfterPowerLoss()).isEqualTo(7);
    }

    /** Ratis renames the received directory and deletes the log before it calls the state machine again. */
    @Test
    void aReceivedSnapshotIsDurableBeforeItIsMovedIntoPlace() throws Exception {
        ManifestStateMachine machine = start();
        Path received = receive(7);
        machine.pause();
        putInPlace(received);
        // On a journaling file system, the deletes are never durable before the rename.
        disk.sync(directory);

        assertThat(filesAfterPowerLoss()).isEqualTo(7);
    }

    /**
     * The process is killed after the install and before its fsync. The next process uses the snapshot, then power is
     * lost.
     */
    @Test
    void aSnapshotThatAKilledProcessInstalledSurvivesAPowerLoss() throws Exception {
        putInPlace(receive(7));
        start();

        assertThat(filesAfterPowerLoss()).isEqualTo(7);
    }

    @Test
    void aLocalSnapshotSurvivesAPowerLoss() throws Exception {
        ManifestStateMachine machine = start();
        new ManifestFixture(machine.manifest()).apply(put("a", "one"));
        machine.notifyTermIndexUpdated(3, 1);
        assertThat(machine.takeSnapshot()).isEqualTo(1);

        assertThat(filesAfterPowerLoss()).isEqualTo(1);
    }

    @Test
    void theRenameOfADamagedSnapshotSurvivesAPowerLoss() throws Exception {
        putInPlace(receive(7));
        Files.write(stateMachineDirectory().resolve("snapshot.1_9"), SnapshotFormat.MAGIC);
        Files.write(storage.getStorageDir().getCurrentDir().toPath().resolve("log_inprogress_8"), new byte[] {1});
        start();

        disk.losePower(directory);
        assertThat(stateMachineDirectory().resolve("snapshot.1_9.damaged")).exists();
        assertThat(stateMachineDirectory().resolve("snapshot.1_9")).doesNotExist();
    }

    private ManifestStateMachine start() throws IOException {
        ManifestStateMachine machine =
                new ManifestStateMachine(new Manifest(ManifestFixture.GROUP), StateMachineObserver.NONE, disk);
        opened.add(machine);
        machine.initialize(FakeServer.idle(), RaftGroupId.valueOf(ManifestFixture.GROUP.value()), storage);
        return machine;
    }

    /** Simulates a power loss, starts a node, and returns the number of files in its manifest. */
    private long filesAfterPowerLoss() throws IOException {
        disk.losePower(directory);
        return start().manifest().count();
    }

    /** Writes a snapshot at {@code index} to the directory in which Ratis receives snapshots. */
    private Path receive(int index) throws IOException {
        Manifest manifest = new Manifest(ManifestFixture.GROUP);
        ManifestFixture log = new ManifestFixture(manifest);
        for (int i = 1; i <= index; i++) {
            log.apply(put("file-" + i, "x"));
        }
        Path received = Files.createDirectories(
                storage.getStorageDir().getTmpDir().toPath().resolve("snapshot-request"));
        try (ManifestSnapshot snapshot = manifest.beginSnapshot();
                OutputStream out = Files.newOutputStream(received.resolve("snapshot.1_" + index))) {
            snapshot.writeTo(out);
        }
        return received;
    }

    /** Replaces the state machine's directory, as Ratis does. */
    private void putInPlace(Path received) throws IOException {
        Files.move(stateMachineDirectory(), directory.resolve("old"));
        Files.move(received, stateMachineDirectory());
    }

    private Path stateMachineDirectory() {
        return storage.getStorageDir().getStateMachineDir().toPath();
    }
}
