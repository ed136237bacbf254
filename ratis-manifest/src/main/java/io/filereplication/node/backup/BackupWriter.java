package io.filereplication.node.backup;

import io.filereplication.FileEntry;
import io.filereplication.FileReplication.View;
import io.filereplication.OpenFile;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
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
 * Writes a {@link Backup}. On the file system of the node's files, it consists of hard links. On another one, the node
 * copies the files that the last backup does not have, and hard-links the others from the last backup.
 *
 * <p>Used once, by one thread.
 *
 * @param <E> the exception with which the caller cancels the backup
 */
public final class BackupWriter<E extends Exception> {
    private static final Logger LOG = LoggerFactory.getLogger(BackupWriter.class);
    private static final int COPY_BYTES = 1 << 20;
    private static final String LOCK = ".lock";
    /** A private directory for new links, because the directory of a view is at first readable by other users. */
    private static final String LINKING = ".linking";
    /** The files have the modes of published files, which only the storage root protects. */
    private static final Set<PosixFilePermission> PRIVATE = PosixFilePermissions.fromString("rwx------");

    /** Provides the files of a backup. */
    public interface Source<E extends Exception> {
        /** Waits until the node has all files, and links them into {@code directory} unless that is null. */
        View await(@Nullable Path directory) throws E, CommandFailure, StorageException, InterruptedException;

        /** Opens a file that {@link #await} has returned. */
        OpenFile open(FileEntry entry) throws IOException, StorageException;

        /** Receives the progress of a copy. */
        void copied(long doneBytes, long totalBytes) throws E;
    }

    private final Source<E> source;
    private long copiedBytes;

    public BackupWriter(Source<E> source) {
        this.source = source;
    }

    /** The size of the files that could not be linked. */
    public long copiedBytes() {
        return copiedBytes;
    }

    /** Writes the backup {@code name} into the directory {@code backups}, and deletes interrupted backups there. */
    public View write(Path backups, String name)
            throws CommandFailure, E, InterruptedException, IOException, StorageException {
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
            return writeLocked(backups, name);
        }
    }

    private static @Nullable FileLock lock(FileChannel file) throws IOException {
        try {
            return file.tryLock();
        } catch (OverlappingFileLockException e) {
            return null;
        }
    }

    private View writeLocked(Path backups, String name)
            throws CommandFailure, E, InterruptedException, IOException, StorageException {
        if (Files.exists(backups.resolve(name))) {
            throw new CommandFailure(
                    ExitCode.FAILED, "There is a backup " + backups.resolve(name) + " already: run the command again");
        }
        Path unfinished = Backup.unfinished(backups, name);
        boolean isComplete = false;
        try {
            View view = linkAll(unfinished, backups.resolve(LINKING));
            if (view == null) {
                view = source.await(null);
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
            isComplete = true;
            return view;
        } finally {
            if (!isComplete) {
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

    /**
     * Compares the size and the modification time, which {@link #copy} has set. Not every file system keeps fractions
     * of a second.
     */
    private static boolean isUnchanged(Path copy, FileEntry file) {
        try {
            return Files.size(copy) == file.sizeBytes()
                    && Files.getLastModifiedTime(copy).to(TimeUnit.SECONDS)
                            == file.createdAt().getEpochSecond();
        } catch (IOException e) {
            return false;
        }
    }

    /** Returns the linked files, or null if hard links into {@code unfinished} are not possible. */
    private @Nullable View linkAll(Path unfinished, Path linking)
            throws IOException, StorageException, E, InterruptedException, CommandFailure {
        delete(linking);
        Path links = Files.createDirectory(linking, PosixFilePermissions.asFileAttribute(PRIVATE))
                .resolve("links");
        try {
            View view = source.await(links);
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
            throws IOException, StorageException, E, CommandFailure {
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
            throws IOException, StorageException, E, CommandFailure {
        MessageDigest digest = Sha256.newDigest();
        ByteBuffer buffer = ByteBuffer.allocateDirect((int) Math.max(1, Math.min(COPY_BYTES, entry.sizeBytes())));
        try (OpenFile in = source.open(entry);
                FileChannel out = FileChannel.open(target, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
            long position = 0;
            while (position < entry.sizeBytes() && in.read(buffer.clear(), position) > 0) {
                position += buffer.flip().remaining();
                digest.update(buffer.duplicate());
                while (buffer.hasRemaining()) {
                    int unused = out.write(buffer);
                }
                source.copied(done + position, total);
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
