package io.filereplication.node.backup;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication.View;
import io.filereplication.OpenFile;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.DirectoryLock;
import io.filereplication.disk.DurableFiles;
import io.filereplication.disk.FileHasher;
import io.filereplication.disk.Trees;
import io.filereplication.disk.VerifiedFile;
import io.filereplication.node.backup.BackupCheck.Found;
import io.filereplication.node.backup.Backups.State;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.MessageDigest;
import java.time.Instant;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Writes a {@link Backup}. On the file system of the node's files, it consists of hard links. On another one, each file
 * comes from the first of these that has it: an interrupted backup, a hard link to an earlier backup, a copy from the
 * node. Every file is hashed, wherever it comes from, and a damaged one is replaced by a copy.
 *
 * <p>Used once, by one thread.
 */
public final class BackupWriter {
    private static final int COPY_BYTES = 1 << 20;
    /** A private directory for new links, because the directory of a view is at first readable by other users. */
    private static final String LINKING = ".linking";
    /** The files have the modes of published files, which only the storage root protects. */
    private static final Set<PosixFilePermission> PRIVATE = PosixFilePermissions.fromString("rwx------");
    /**
     * Only files of this size are found under another path in an earlier backup. Smaller ones are copied as fast as
     * they are checked.
     */
    private static final long MIN_MOVED_BYTES = 1 << 20;

    private static final int MAX_MOVED = 200_000;
    private static final int MAX_NOTICES = 20;
    /** The progress is reported after this much work. A file counts as {@link #FILE_WORK_BYTES} besides its size. */
    private static final long REPORT_BYTES = 4 << 20;

    private static final long FILE_WORK_BYTES = 16 << 10;

    /** Provides the files of a backup. Each method cancels the backup by throwing. */
    public interface Source {
        /**
         * Waits until the node has all files, and links them into {@code directory} unless that is null. They are in
         * path order.
         */
        View await(@Nullable Path directory) throws IOException, CommandFailure, StorageException, InterruptedException;

        /** Opens a file that {@link #await} has returned. Waits while the node moves or repairs the file. */
        OpenFile open(FileEntry entry) throws IOException, CommandFailure, StorageException, InterruptedException;

        /** Makes the node check its copy, and fetch the file again if the copy is damaged. */
        void repair(FileEntry entry) throws InterruptedException;

        void progress(long doneBytes, long totalBytes) throws IOException;

        void notice(String sentence) throws IOException;
    }

    private final Source source;
    private final Path backups;
    private final Path target;
    private final Path unfinished;
    private final String prefix;
    private final String history;
    private final BackupCheck check = new BackupCheck(this::advance);
    private final ByteBuffer buffer = ByteBuffer.allocate(COPY_BYTES);

    private List<FileEntry> files = List.of();
    private List<FilePath> paths = List.of();
    /** The indexes of the files that are in the new backup, and intact. */
    private final BitSet done = new BitSet();

    private long totalBytes;
    private long readBytes;
    private long unreportedBytes;
    private long copiedBytes;
    private int notices;

    /**
     * @param target the new backup, in the directory of all backups
     * @param history see {@link Backup#history}
     */
    public BackupWriter(Source source, Path target, String prefix, String history) {
        if (Backups.time(target) == null || Backups.isOfPrefix(target) == prefix.isEmpty()) {
            throw new IllegalArgumentException(target + " is not a valid name for a backup of '" + prefix + "'");
        }
        this.source = source;
        this.backups = Objects.requireNonNull(target.getParent(), "the directory of all backups");
        this.target = target;
        this.unfinished = State.UNFINISHED.of(target);
        this.prefix = prefix;
        this.history = history;
    }

    /** The size of the files that were copied from the node. */
    public long copiedBytes() {
        return copiedBytes;
    }

    /** Writes the backup. After a failure, the files that were copied stay for the next backup. */
    @SuppressWarnings("try")
    public Backup write() throws CommandFailure, InterruptedException, IOException, StorageException {
        Files.createDirectories(backups);
        try (DirectoryLock lock = Backups.lock(backups)) {
            if (Files.exists(target)) {
                throw ExitCode.FAILED.because("There is a backup " + target + " already: run the command again");
            }
            View linked = linkAll();
            if (linked == null) {
                return copyAll(source.await(null));
            }
            try {
                return checkLinks(linked);
            } finally {
                // Links are made again in a moment, and would keep the space of deleted files until then.
                Trees.delete(unfinished);
            }
        } catch (FileAlreadyExistsException e) {
            throw ExitCode.FAILED.because("No backup was made. " + Trees.twin(e.getFile()), e);
        }
    }

    /** Returns the linked files, or null if hard links into the directory of the backups are not possible. */
    private @Nullable View linkAll() throws IOException, StorageException, InterruptedException, CommandFailure {
        Path linking = backups.resolve(LINKING);
        Trees.delete(linking);
        Path links = Files.createDirectory(linking, PosixFilePermissions.asFileAttribute(PRIVATE))
                .resolve("links");
        try {
            View view = source.await(links);
            for (Path interrupted : interrupted()) {
                Trees.delete(interrupted);
            }
            Files.setPosixFilePermissions(links, PRIVATE);
            Files.move(links, unfinished);
            return view;
        } catch (StorageException e) {
            if (e.kind() == StorageException.Kind.NO_LINKS) {
                return null;
            }
            throw e;
        } finally {
            Trees.delete(linking);
        }
    }

    /** A frequent backup of a prefix must not undo the progress of an interrupted backup of all files. */
    private List<Path> interrupted() throws IOException, CommandFailure {
        return Backups.named(backups, State.UNFINISHED).stream()
                .filter(each -> Backups.isOfPrefix(each) == Backups.isOfPrefix(target))
                .toList();
    }

    private Backup checkLinks(View view) throws IOException, StorageException, InterruptedException, CommandFailure {
        begin(view);
        for (FileEntry entry : files) {
            if (!isIntact(entry)) {
                Files.deleteIfExists(file(entry));
                repair(entry);
                copy(entry);
            }
        }
        return finish(view);
    }

    private Backup copyAll(View view) throws IOException, StorageException, InterruptedException, CommandFailure {
        begin(view);
        resume();
        for (Backup earlier : earlier()) {
            takeOver(earlier);
        }
        for (int i = done.nextClearBit(0); i < files.size(); i = done.nextClearBit(i + 1)) {
            copy(files.get(i));
        }
        return finish(view);
    }

    private void begin(View view) {
        files = view.files();
        paths = files.stream().map(FileEntry::path).toList();
        totalBytes = files.stream().mapToLong(FileEntry::sizeBytes).sum();
    }

    /** Continues the newest interrupted backup, of which only the intact files of this backup stay. */
    private void resume() throws IOException, CommandFailure {
        List<Path> interrupted = interrupted();
        if (interrupted.isEmpty()) {
            Files.createDirectory(unfinished, PosixFilePermissions.asFileAttribute(PRIVATE));
            return;
        }
        for (Path older : interrupted.subList(0, interrupted.size() - 1)) {
            Trees.delete(older);
        }
        Path newest = interrupted.get(interrupted.size() - 1);
        source.notice("Continuing the interrupted backup " + newest);
        Files.move(newest, unfinished);
        Trees.walk(unfinished, this::keepOrDelete, this::deleteIfEmpty);
    }

    private void keepOrDelete(Path file) throws IOException {
        int index;
        try {
            index = indexOf(FilePath.of(unfinished.relativize(file).toString()));
        } catch (IllegalArgumentException e) {
            index = -1; // for example the list
        }
        if (index >= 0 && isIntact(files.get(index))) {
            DurableFiles.LOCAL.sync(file);
            done.set(index);
        } else {
            Files.delete(file);
        }
    }

    private void deleteIfEmpty(Path directory) throws IOException {
        try {
            if (!directory.equals(unfinished)) {
                Files.delete(directory);
            }
        } catch (DirectoryNotEmptyException e) {
            // It has files of this backup.
        }
    }

    /**
     * Returns the backups that probably have the most files of this one: the newest, and the newest of this prefix and
     * of all files.
     */
    private List<Backup> earlier() throws IOException, CommandFailure {
        Instant now = Objects.requireNonNull(Backups.time(target));
        List<Backup> all = new ArrayList<>(Backups.all(backups, (directory, failure) -> {}));
        all.removeIf(backup -> backup.files() == 0);
        Collections.reverse(all);
        all.sort(Comparator.comparing(backup -> backup.isFromFuture(now)));
        return Stream.of(
                        all.stream().filter(backup -> backup.prefix().equals(prefix)),
                        all.stream(),
                        all.stream().filter(backup -> backup.prefix().isEmpty()))
                .flatMap(candidates -> candidates.limit(1))
                .distinct()
                .toList();
    }

    /**
     * Links the files that {@code earlier} has under the same path, then the large ones that it has under another path.
     */
    private void takeOver(Backup earlier) throws IOException {
        try {
            try (BackupList list = earlier.entries()) {
                for (FileEntry entry = list.next(); entry != null; entry = list.next()) {
                    link(earlier, entry, indexOf(entry.path()));
                }
            }
            Map<Sha256, Integer> moved = new HashMap<>();
            for (int i = done.nextClearBit(0);
                    i < files.size() && moved.size() < MAX_MOVED;
                    i = done.nextClearBit(i + 1)) {
                if (files.get(i).sizeBytes() >= MIN_MOVED_BYTES) {
                    moved.put(files.get(i).sha256(), i);
                }
            }
            try (BackupList list = earlier.entries()) {
                for (FileEntry entry = list.next(); entry != null && !moved.isEmpty(); entry = list.next()) {
                    Integer index = moved.remove(entry.sha256());
                    if (index != null && !files.get(index).path().equals(entry.path())) {
                        link(earlier, entry, index);
                    }
                }
            }
        } catch (CommandFailure e) {
            notice(e.getMessage() + ". The new backup does not depend on it");
        }
    }

    private void link(Backup earlier, FileEntry entry, int index) throws IOException {
        advance(0);
        if (index < 0 || done.get(index) || !files.get(index).hasContentOf(entry)) {
            return;
        }
        Path link = file(files.get(index));
        Files.createDirectories(Objects.requireNonNull(link.getParent()));
        try {
            Files.createLink(link, earlier.file(entry));
        } catch (IOException | UnsupportedOperationException e) {
            return; // the file is gone, the file system has no hard links, or too many to this file
        }
        if (isIntact(files.get(index))) {
            done.set(index);
        } else {
            Files.delete(link);
            notice(entry.path() + " is damaged in " + earlier.directory()
                    + ", so the new backup does not share it: run 'fr backup --check'");
        }
    }

    /** Returns a negative number if the backup has no such file. */
    private int indexOf(FilePath path) {
        return Collections.binarySearch(paths, path);
    }

    private Path file(FileEntry entry) {
        return unfinished.resolve(entry.path().value());
    }

    private boolean isIntact(FileEntry entry) throws IOException {
        return Files.isRegularFile(file(entry), LinkOption.NOFOLLOW_LINKS)
                && check.check(file(entry), entry) == Found.INTACT;
    }

    private void repair(FileEntry entry) throws IOException, InterruptedException {
        notice(entry.path() + " is damaged on this node, which fetches it again");
        source.repair(entry);
    }

    private void copy(FileEntry entry) throws IOException, StorageException, InterruptedException, CommandFailure {
        if (!tryCopy(entry)) {
            repair(entry);
            if (!tryCopy(entry)) {
                throw ExitCode.NOT_WELL.because(
                        entry.path() + " is damaged on this node, and no backup was made: run 'fr verify' first");
            }
        }
        copiedBytes += entry.sizeBytes();
    }

    /** Returns false, and leaves no file, if the node's bytes are damaged. */
    private boolean tryCopy(FileEntry entry)
            throws IOException, StorageException, InterruptedException, CommandFailure {
        Path file = file(entry);
        Files.createDirectories(Objects.requireNonNull(file.getParent()));
        MessageDigest digest = Sha256.newDigest();
        boolean isIntact;
        // CREATE_NEW, because a disk that ignores the case of letters has one name for two paths.
        try (OpenFile in = source.open(entry);
                FileChannel out = FileChannel.open(file, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
            FileHasher.read(in::read, entry.sizeBytes() + 1, buffer, digest::update, piece -> {
                advance(piece.remaining());
                while (piece.hasRemaining()) {
                    var _ = out.write(piece);
                }
            });
            isIntact = Sha256.of(digest.digest()).equals(entry.sha256());
            out.force(true);
        } catch (StorageException e) {
            if (!VerifiedFile.isDamage(e)) {
                throw e;
            }
            isIntact = false;
        }
        if (isIntact) {
            Files.setLastModifiedTime(file, FileTime.from(entry.createdAt()));
        } else {
            Files.delete(file);
        }
        return isIntact;
    }

    /** Writes the list, makes all names durable, and then gives the directory its name. */
    private Backup finish(View view) throws IOException {
        files.forEach(entry -> Trees.makeReadOnly(file(entry))); // later backups share the copied files
        BackupList.write(describe(unfinished, view), files);
        Trees.walk(unfinished, file -> {}, DurableFiles.LOCAL::sync);
        DurableFiles.LOCAL.move(unfinished, target);
        return describe(target, view);
    }

    private Backup describe(Path directory, View view) {
        return new Backup(directory, prefix, files.size(), totalBytes, view.logIndex(), view.excluded(), history);
    }

    private void advance(long bytes) throws IOException {
        readBytes += bytes;
        unreportedBytes += bytes + FILE_WORK_BYTES;
        if (unreportedBytes >= REPORT_BYTES) {
            unreportedBytes = 0;
            source.progress(Math.min(readBytes, totalBytes), totalBytes);
        }
    }

    private void notice(String sentence) throws IOException {
        notices++;
        if (notices <= MAX_NOTICES) {
            source.notice(sentence + (notices == MAX_NOTICES ? ". Further damaged files are not listed" : ""));
        }
    }
}
