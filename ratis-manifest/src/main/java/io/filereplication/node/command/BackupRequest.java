package io.filereplication.node.command;

import io.filereplication.FileEntry;
import io.filereplication.FileNotLocalException;
import io.filereplication.FileReplication.View;
import io.filereplication.FileVersion;
import io.filereplication.OpenFile;
import io.filereplication.StorageException;
import io.filereplication.log.Hints;
import io.filereplication.log.Reasons;
import io.filereplication.node.backup.Backup;
import io.filereplication.node.backup.BackupWriter;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.proto.ControlProtocol.BackupProto;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.time.Deadline;
import io.filereplication.view.PendingView;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** Handles {@code backup}: chooses the files of a backup, waits for them, and passes them to a {@link BackupWriter}. */
record BackupRequest(ReplicatedGroup group, Path storageRoot, Conversation conversation) {
    private static final Duration MIN_OPEN_WAIT = Duration.ofSeconds(2);
    /**
     * A file that still cannot be opened was changed or deleted by another program, which the node may not know yet.
     */
    private static final int ATTEMPTS_BEFORE_REPAIR = 2;

    DoneProto execute(BackupProto request) throws CommandFailure, IOException, InterruptedException, StorageException {
        Path backups = Path.of(request.getDirectory());
        requireOutsideStorageRoot(backups);
        Duration wait = Duration.ofMillis(request.getWaitMillis());
        Deadline deadline = conversation.deadline(wait);
        if (!request.getLocal()) {
            new ClusterWait(group, conversation).awaitCurrent();
            requireOwnHistory();
        }
        try (PendingView pending = group.localFiles().beginView(request.getPrefix())) {
            pending.skipLinkChecks(); // the writer hashes each link, and has a damaged file repaired
            pending.skipRootAccess();
            if (request.getLocal()
                    && (!pending.canProceed() || ViewRequest.await(pending, null, deadline, conversation) == null)) {
                pending.choosePublished();
            }
            List<FileEntry> files = awaitFiles(pending, null, deadline).files();
            if (files.isEmpty() && !request.getPrefix().isEmpty()) {
                throw ExitCode.NOT_FOUND.because("This node has no file whose path begins with '" + request.getPrefix()
                        + "', so no backup was made: 'fr ls' lists the registered files");
            }
            warnIfAmbiguous(request.getPrefix(), files);
            BackupWriter writer = new BackupWriter(
                    new NodeFiles(pending, deadline, wait),
                    backups.resolve(request.getName()),
                    request.getPrefix(),
                    Objects.toString(group.manifest().history(), ""));
            Backup backup = write(writer, backups, request.getPrefix());
            return Conversation.done(
                    ExitCode.OK,
                    Map.of(
                            "files", backup.files(),
                            "bytes", backup.bytes(),
                            "copied_bytes", writer.copiedBytes(),
                            "log_index", backup.logIndex(),
                            "excluded", backup.excluded()));
        }
    }

    private void warnIfAmbiguous(String prefix, List<FileEntry> files) throws IOException {
        FileEntry beside = files.stream()
                .filter(file -> Backup.isBeside(prefix, file.path().value()))
                .findFirst()
                .orElse(null);
        if (beside != null && files.stream().anyMatch(file -> file.path().startsWith(prefix + "/"))) {
            conversation.notice("The prefix '" + prefix + "' also matches " + beside.path() + ": write '" + prefix
                    + "/' for the directory alone");
        }
    }

    private static Backup write(BackupWriter writer, Path backups, String prefix)
            throws CommandFailure, InterruptedException, IOException, StorageException {
        try {
            return writer.write();
        } catch (AccessDeniedException | FileAlreadyExistsException e) {
            throw e;
        } catch (IOException e) {
            throw ExitCode.FAILED.because(
                    "No backup was made in " + backups + ": " + Reasons.of(e)
                            + (Files.isWritable(backups)
                                    ? ". The next backup continues this one. If the disk is full, first free space, for example with: fr backup "
                                            + Hints.forShell(
                                                    backups.toString(), "--prune", "--prefix", prefix, "--keep", "N")
                                    : ". Make that directory writable for the node, or name another"),
                    e);
        }
    }

    /** The files of this node. A lost connection cancels the backup. */
    private final class NodeFiles implements BackupWriter.Source {
        private final PendingView pending;
        private final Deadline deadline;
        private final Duration wait;

        NodeFiles(PendingView pending, Deadline deadline, Duration wait) {
            this.pending = pending;
            this.deadline = deadline;
            this.wait = wait;
        }

        @Override
        public View await(@Nullable Path directory)
                throws IOException, CommandFailure, StorageException, InterruptedException {
            return awaitFiles(pending, directory, deadline);
        }

        /** A file that is being replaced is neither published nor kept for a moment. */
        @Override
        public OpenFile open(FileEntry entry)
                throws IOException, CommandFailure, StorageException, InterruptedException {
            Deadline limit = conversation.deadline(wait.compareTo(MIN_OPEN_WAIT) < 0 ? MIN_OPEN_WAIT : wait);
            for (int attempt = 1; ; attempt++) {
                try {
                    return group.open(entry);
                } catch (FileNotLocalException e) {
                    if (limit.isOver()) {
                        throw ExitCode.NOT_WELL.because(
                                entry.path()
                                        + " is damaged or lost on this node, and no member has sent it in time, so no backup was"
                                        + " made: see 'fr status', then try again, or use another node",
                                e);
                    }
                }
                if (attempt == ATTEMPTS_BEFORE_REPAIR) {
                    repair(entry);
                }
                conversation.progress("waiting for " + entry.path(), 0, 0, true);
                conversation.pause();
            }
        }

        @Override
        public void repair(FileEntry entry) throws InterruptedException {
            var _ = group.files().verify(entry, 0);
        }

        @Override
        public void progress(long doneBytes, long totalBytes) throws IOException {
            conversation.progress("backing up", doneBytes, totalBytes, true);
        }

        @Override
        public void notice(String sentence) throws IOException {
            conversation.notice(sentence);
        }
    }

    private void requireOutsideStorageRoot(Path backups) throws CommandFailure, IOException {
        Path existing = backups;
        while (existing != null && !Files.exists(existing)) {
            existing = existing.getParent();
        }
        if (existing != null && existing.toRealPath().startsWith(storageRoot.toRealPath())) {
            throw ExitCode.USAGE.because(
                    "A backup cannot be inside the node's files, " + storageRoot + ": choose a directory outside");
        }
    }

    private void requireOwnHistory() throws CommandFailure, StorageException {
        if (group.surplus().files() > 0) {
            throw ExitCode.NOT_WELL.because(
                    "This node has files of another history, so its files cannot serve as a backup of the cluster: see 'fr status'");
        }
    }

    /**
     * Waits until this node has every file of the backup, and links them into {@code directory} unless that is null.
     */
    private View awaitFiles(PendingView pending, @Nullable Path directory, Deadline deadline)
            throws CommandFailure, IOException, InterruptedException, StorageException {
        View view = ViewRequest.await(pending, directory, deadline, conversation);
        if (view == null) {
            List<FileVersion> lost = group.unavailable(1);
            throw ExitCode.TIMED_OUT.because(
                    lost.isEmpty()
                            ? pending.obstacle() + ", and nothing was written: 'fr status' shows what is missing."
                                    + " Try again with a longer --wait, or on another node"
                            : "No member has " + lost.get(0).path()
                                    + ", and nothing was written: put such files again, or delete them. 'fr status' names them");
        }
        return view;
    }
}
