package io.filereplication.node.command;

import io.filereplication.FileEntry;
import io.filereplication.FileReplication.View;
import io.filereplication.FileVersion;
import io.filereplication.OpenFile;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.client.PendingView;
import io.filereplication.node.backup.Backup;
import io.filereplication.node.command.Conversation.HungUpException;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.proto.ControlProtocol.BackupProto;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.time.Deadline;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes a {@link Backup}. On the file system of the node's files, it consists of hard links. On another one, the node copies the files
 * that the last backup does not have, and links the others to that one.
 */
final class BackupRequest {
    private static final Logger LOG = LoggerFactory.getLogger(BackupRequest.class);
    private static final int COPY_BYTES = 1 << 20;
    private static final String LOCK = ".lock";
    /** A private directory. Links are made below it, because their own directory is open to other users at first. */
    private static final String LINKING = ".linking";
    /** The files have the modes of published files, which only the storage root protects. */
    private static final Set<PosixFilePermission> PRIVATE = PosixFilePermissions.fromString("rwx------");

    private final FileReplicationNode node;
    private final Path storageRoot;
    private final Conversation conversation;
    private long copiedBytes;

    BackupRequest(FileReplicationNode node, Path storageRoot, Conversation conversation) {
        this.node = node;
        this.storageRoot = storageRoot;
        this.conversation = conversation;
    }

    DoneProto carryOut(BackupProto request)
            throws CommandFailure, HungUpException, InterruptedException, IOException, StorageException {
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
            View view = write(backups, request.getName(), pending, deadline);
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
                            copiedBytes,
                            "log_index",
                            view.logIndex(),
                            "excluded",
                            view.excluded()));
        }
    }

    private View write(Path backups, String name, PendingView pending, Deadline deadline)
            throws CommandFailure, HungUpException, InterruptedException, IOException, StorageException {
        Files.createDirectories(backups);
        try (FileChannel file =
                        FileChannel.open(backups.resolve(LOCK), StandardOpenOption.CREATE, StandardOpenOption.WRITE);
                FileLock lock = lock(file)) {
            if (lock == null) {
                throw new CommandFailure(
                        ExitCode.FAILED, "Another backup is being written to " + backups + ": wait until it has ended");
            }
            for (Path interrupted : Backup.unfinished(backups)) {
                delete(interrupted);
            }
            return writeLocked(backups, name, pending, deadline);
        }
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

    private static @Nullable FileLock lock(FileChannel file) throws IOException {
        try {
            return file.tryLock();
        } catch (OverlappingFileLockException e) {
            return null;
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
            throws CommandFailure, HungUpException, InterruptedException, StorageException {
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

    private View writeLocked(Path backups, String name, PendingView pending, Deadline deadline)
            throws CommandFailure, HungUpException, InterruptedException, IOException, StorageException {
        if (Files.exists(backups.resolve(name))) {
            throw new CommandFailure(
                    ExitCode.FAILED, "There is a backup " + backups.resolve(name) + " already: run the command again");
        }
        Path unfinished = Backup.unfinished(backups, name);
        boolean isWhole = false;
        try {
            View view = linkAll(unfinished, backups.resolve(LINKING), pending, deadline);
            if (view == null) {
                view = awaitFiles(pending, null, deadline);
                copyAll(view.files(), unfinished, last(backups));
            }
            for (FileEntry entry : view.files()) {
                long size = Files.size(unfinished.resolve(entry.path().value()));
                if (size != entry.sizeBytes()) {
                    throw new CommandFailure(
                            ExitCode.NOT_WELL,
                            entry.path() + " has " + size + " bytes on this node, not " + entry.sizeBytes()
                                    + ", and nothing was written: run 'verify' first");
                }
            }
            Path unused = Backup.finish(unfinished, view);
            isWhole = true;
            return view;
        } finally {
            if (!isWhole) {
                delete(unfinished);
            }
        }
    }

    private static Map<Sha256, Path> last(Path backups) throws IOException {
        Map<Sha256, Path> files = new HashMap<>();
        try {
            Backup last = Backup.newest(backups);
            if (last == null) {
                return files;
            }
            for (FileEntry file : last.files()) {
                Path copy = last.directory().resolve(file.path().value());
                if (isUnchanged(copy, file)) {
                    files.put(file.sha256(), copy);
                }
            }
        } catch (CommandFailure e) {
            LOG.warn("a backup copies all files, because the last one cannot be used: {}", e.getMessage());
        }
        return files;
    }

    /** Looks at the size and the time, which {@link #copy} has set. File systems keep at least the seconds. */
    private static boolean isUnchanged(Path copy, FileEntry file) {
        try {
            return Files.size(copy) == file.sizeBytes()
                    && Files.getLastModifiedTime(copy).to(TimeUnit.SECONDS)
                            == file.createdAt().getEpochSecond();
        } catch (IOException e) {
            return false;
        }
    }

    /** Returns the linked files. Null if {@code unfinished} cannot have links to them. */
    private @Nullable View linkAll(Path unfinished, Path linking, PendingView pending, Deadline deadline)
            throws IOException, StorageException, HungUpException, InterruptedException, CommandFailure {
        delete(linking);
        Path links = Files.createDirectory(linking, PosixFilePermissions.asFileAttribute(PRIVATE))
                .resolve("links");
        try {
            View view = awaitFiles(pending, links, deadline);
            Files.setPosixFilePermissions(links, PRIVATE);
            Files.move(links, unfinished);
            return view;
        } catch (StorageException e) {
            if (e.kind() == StorageException.Kind.NO_LINKS) {
                return null;
            }
            throw e;
        } finally {
            delete(linking);
        }
    }

    /** @param known files of the last backup, which need no copy */
    private void copyAll(List<FileEntry> entries, Path unfinished, Map<Sha256, Path> known)
            throws IOException, StorageException, HungUpException, CommandFailure {
        Files.createDirectory(unfinished, PosixFilePermissions.asFileAttribute(PRIVATE));
        long total = entries.stream().mapToLong(FileEntry::sizeBytes).sum();
        long done = 0;
        for (FileEntry entry : entries) {
            Path target = unfinished.resolve(entry.path().value());
            Files.createDirectories(target.resolveSibling("."));
            if (!link(known.get(entry.sha256()), target)) {
                copy(entry, target, done, total);
                copiedBytes += entry.sizeBytes();
            }
            done += entry.sizeBytes();
        }
    }

    private static boolean link(@Nullable Path file, Path target) {
        if (file == null) {
            return false;
        }
        try {
            Files.createLink(target, file);
            return true;
        } catch (IOException | UnsupportedOperationException e) {
            return false; // the file system has no hard links, or too many to this file
        }
    }

    private void copy(FileEntry entry, Path target, long done, long total)
            throws IOException, StorageException, HungUpException, CommandFailure {
        MessageDigest digest = Sha256.newDigest();
        ByteBuffer buffer = ByteBuffer.allocateDirect((int) Math.max(1, Math.min(COPY_BYTES, entry.sizeBytes())));
        try (OpenFile in = node.group().open(entry);
                FileChannel out = FileChannel.open(target, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
            long position = 0;
            while (position < entry.sizeBytes() && in.read(buffer.clear(), position) > 0) {
                position += buffer.flip().remaining();
                digest.update(buffer.duplicate());
                while (buffer.hasRemaining()) {
                    int unused = out.write(buffer);
                }
                conversation.progress("copying", done + position, total, true);
            }
            if (!Sha256.of(digest.digest()).equals(entry.sha256())) {
                throw new CommandFailure(
                        ExitCode.NOT_WELL,
                        entry.path() + " is damaged on this node, and nothing was written: run 'verify' first");
            }
            out.force(true);
        }
        Files.setLastModifiedTime(target, FileTime.from(entry.createdAt()));
    }

    private static void delete(Path tree) throws IOException {
        if (Files.exists(tree)) {
            try (Stream<Path> all = Files.walk(tree)) {
                for (Path each : all.sorted(Comparator.reverseOrder()).toList()) {
                    Files.delete(each);
                }
            }
        }
    }
}
