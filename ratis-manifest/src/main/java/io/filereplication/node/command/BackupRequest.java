package io.filereplication.node.command;

import io.filereplication.FileEntry;
import io.filereplication.FileReplication.View;
import io.filereplication.FileVersion;
import io.filereplication.OpenFile;
import io.filereplication.StorageException;
import io.filereplication.client.PendingView;
import io.filereplication.node.backup.BackupWriter;
import io.filereplication.node.command.Conversation.DisconnectedException;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.proto.ControlProtocol.BackupProto;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.time.Deadline;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** Handles {@code backup}: chooses the files of a backup, waits for them, and passes them to a {@link BackupWriter}. */
final class BackupRequest {
    private final FileReplicationNode node;
    private final Path storageRoot;
    private final Conversation conversation;

    BackupRequest(FileReplicationNode node, Path storageRoot, Conversation conversation) {
        this.node = node;
        this.storageRoot = storageRoot;
        this.conversation = conversation;
    }

    DoneProto execute(BackupProto request)
            throws CommandFailure, DisconnectedException, InterruptedException, IOException, StorageException {
        Path backups = Path.of(request.getDirectory());
        requireOutsideStorageRoot(backups);
        Deadline deadline = conversation.deadline(Duration.ofMillis(request.getWaitMillis()));
        if (!request.getLocal()) {
            new Waiting(node, conversation).awaitCurrent();
            requireOwnHistory();
        }
        try (PendingView pending = ViewRequest.begin(node, "")) {
            if (request.getLocal()
                    && (!pending.canProceed() || ViewRequest.await(pending, null, deadline, conversation) == null)) {
                pending.choosePublished();
            }
            View unused = awaitFiles(pending, null, deadline);
            BackupWriter<DisconnectedException> writer = new BackupWriter<>(source(pending, deadline));
            View view = writer.write(backups, request.getName());
            return Conversation.done(
                    ExitCode.OK,
                    Map.of(
                            "files",
                            (long) view.files().size(),
                            "bytes",
                            view.files().stream()
                                    .mapToLong(FileEntry::sizeBytes)
                                    .sum(),
                            "copied_bytes",
                            writer.copiedBytes(),
                            "log_index",
                            view.logIndex(),
                            "excluded",
                            view.excluded()));
        }
    }

    private BackupWriter.Source<DisconnectedException> source(PendingView pending, Deadline deadline) {
        return new BackupWriter.Source<>() {
            @Override
            public View await(@Nullable Path directory)
                    throws DisconnectedException, CommandFailure, StorageException, InterruptedException {
                return awaitFiles(pending, directory, deadline);
            }

            @Override
            public OpenFile open(FileEntry entry) throws IOException, StorageException {
                return node.group().open(entry);
            }

            @Override
            public void copied(long doneBytes, long totalBytes) throws DisconnectedException {
                conversation.progress("copying", doneBytes, totalBytes, true);
            }
        };
    }

    private void requireOutsideStorageRoot(Path backups) throws CommandFailure, IOException {
        Path existing = backups;
        while (existing != null && !Files.exists(existing)) {
            existing = existing.getParent();
        }
        if (existing != null && existing.toRealPath().startsWith(storageRoot.toRealPath())) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "A backup cannot be inside the node's files, " + storageRoot + ": choose a directory outside");
        }
    }

    private void requireOwnHistory() throws CommandFailure, StorageException {
        if (node.group().surplus().files() > 0) {
            throw new CommandFailure(
                    ExitCode.NOT_WELL,
                    "This node has files of another history, so its files are no backup of the cluster: see 'status'");
        }
    }

    /** Waits until this node has every file of the backup, and links them into {@code directory} unless that is null. */
    private View awaitFiles(PendingView pending, @Nullable Path directory, Deadline deadline)
            throws CommandFailure, DisconnectedException, InterruptedException, StorageException {
        View view = ViewRequest.await(pending, directory, deadline, conversation);
        if (view == null) {
            List<FileVersion> lost = node.group().unavailable(1);
            throw new CommandFailure(
                    ExitCode.TIMED_OUT,
                    lost.isEmpty()
                            ? pending.obstacle() + ", and nothing was written: 'status' shows what is missing."
                                    + " Try again with a longer --wait, or on another node"
                            : "No member has " + lost.get(0).path()
                                    + ", and nothing was written: put such files again, or delete them. 'status' names them");
        }
        return view;
    }
}
