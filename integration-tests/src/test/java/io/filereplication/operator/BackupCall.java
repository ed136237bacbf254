package io.filereplication.operator;

import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ControlClient;
import io.filereplication.node.control.proto.ControlProtocol.BackupProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;

/** Sends the request of {@code fr backup} to a node in this JVM, through its control socket. */
final class BackupCall {
    private static final String NAME = "2027-01-01T00-00-00Z";

    private BackupCall() {}

    /** Makes a backup of a running machine, and writes it into the ledger. Returns the result, for people. */
    static String backUp(Machine machine, Ledger ledger, boolean isLocal) throws IOException {
        Path backup = machine.scratch().resolve("backups").resolve(NAME);
        try {
            long index = run(machine.socket(), backup, isLocal, Views.WAIT);
            machine.process().workload().views().add(ledger, "backup", index, backup);
            return "index " + index;
        } catch (CommandFailure e) {
            return e.getMessage();
        } finally {
            DiskImage.delete(backup.getParent());
        }
    }

    /** Writes the backup {@code target}, and returns its log index. */
    private static long run(Path socket, Path target, boolean isLocal, Duration wait)
            throws IOException, CommandFailure {
        BackupProto.Builder backup = BackupProto.newBuilder()
                .setDirectory(target.getParent().toString())
                .setName(target.getFileName().toString())
                .setLocal(isLocal)
                .setWaitMillis(wait.toMillis());
        try (ControlClient client = ControlClient.connect(socket)) {
            return client.run(RequestProto.newBuilder().setBackup(backup), reply -> {})
                    .getTotalsOrThrow("log_index");
        }
    }
}
