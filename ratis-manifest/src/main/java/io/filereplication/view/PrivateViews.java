package io.filereplication.view;

import io.filereplication.FollowedViews;
import io.filereplication.StorageException;
import io.filereplication.disk.Trees;
import io.filereplication.log.Closer;
import io.filereplication.log.Reasons;
import io.filereplication.store.ViewStore;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.FileChannel;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The directory of one {@link FollowedViews}, whose readers are all in this process. Not thread-safe.
 *
 * <pre>
 *   followed-0b5c7e1e-6f0e-4c7a-9d53-0c1f6a2b8e11/
 *       lock      locked by the process that uses this directory
 *       view-7    replaced, but a reader still has it
 *       view-9    the newest view
 *       spare-8   no view: {@link IncrementalViews} modifies it
 * </pre>
 *
 * <p>A directory with such a name and an unlocked {@code lock} was left by a killed process. Its views are deleted and
 * never served, because their links were not fsynced.
 *
 * <p>A process loses its lock when it closes any channel of that file. So a thread opens {@code lock} only while it has
 * a lock of the directory itself, which the JVM grants once for all class loaders. That lock is shared, and means
 * nothing to other processes. On Windows, a directory cannot be opened, but this lock is not needed there: closing one
 * channel keeps the locks of the others.
 */
final class PrivateViews {
    static final String FOLLOWED = "followed-";
    private static final Pattern NAME = Pattern.compile(FOLLOWED + "[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}");
    private static final String VIEW = "view-";
    private static final String SPARE = "spare-";
    private static final Pattern VIEW_NAME = Pattern.compile(VIEW + "\\d+");
    private static final Pattern TREE_NAME = Pattern.compile("(" + VIEW + "|" + SPARE + ")\\d+");
    private static final String LOCK = "lock";

    private final Path directory;
    private final List<FileChannel> locks = new ArrayList<>();
    private final Consumer<String> warnings;
    private final Set<Path> undeletable = new HashSet<>();
    private long lastNumber;

    private PrivateViews(Path directory, Consumer<String> warnings) {
        this.directory = directory;
        this.warnings = warnings;
    }

    /**
     * Creates a new directory in {@code parent}, and deletes those of killed processes.
     *
     * @param files a new {@code parent} gets the access of this store's root; null for the fake, which has none
     */
    static PrivateViews create(
            Path parent, ViewFollowers.Creator creator, @Nullable ViewStore files, Consumer<String> warnings)
            throws StorageException {
        boolean isNew = !Files.isDirectory(parent);
        createWithParents(parent, creator);
        if (isNew && files != null) {
            files.copyRootAccess(parent);
        }
        deleteLeftovers(parent, warnings);
        Path directory = parent.resolve(FOLLOWED + UUID.randomUUID());
        creator.create(directory);
        PrivateViews views = new PrivateViews(directory, warnings);
        // The file is locked before it gets its name, so nobody takes this directory for a leftover.
        Path unnamed = directory.resolve(LOCK + ".new");
        try {
            if (!views.tryLock(Files.createFile(unnamed))) {
                throw new IOException("another process has locked " + unnamed);
            }
            Files.move(unnamed, directory.resolve(LOCK), StandardCopyOption.ATOMIC_MOVE);
            return views;
        } catch (IOException e) {
            views.unlock();
            try {
                Files.deleteIfExists(unnamed);
                Files.delete(directory);
            } catch (IOException stays) {
                e.addSuppressed(stays);
            }
            throw new StorageException(
                    "Cannot create a lock file in " + directory + " (" + Reasons.of(e)
                            + "): views need a local file system with free space",
                    e);
        }
    }

    private static void createWithParents(Path directory, ViewFollowers.Creator creator) throws StorageException {
        Path above = directory.getParent();
        if (above == null || Files.isDirectory(directory)) {
            return;
        }
        createWithParents(above, creator);
        createIfMissing(directory, creator);
    }

    static void createIfMissing(Path directory, ViewFollowers.Creator creator) throws StorageException {
        try {
            if (!Files.isDirectory(directory)) {
                creator.create(directory);
            }
        } catch (StorageException e) {
            // Another caller may have been faster.
            if (!Files.isDirectory(directory)) {
                throw e;
            }
        }
    }

    private static void deleteLeftovers(Path parent, Consumer<String> warnings) throws StorageException {
        List<Path> others;
        try {
            others = list(parent, NAME);
        } catch (IOException e) {
            throw new StorageException("Cannot list " + parent + ": " + Reasons.of(e), e);
        }
        for (Path other : others) {
            PrivateViews left = new PrivateViews(other, warnings);
            try {
                if (Files.exists(other.resolve(LOCK)) && left.tryLock(other.resolve(LOCK))) {
                    left.delete();
                }
            } catch (NoSuchFileException e) {
                // Somebody else has deleted the directory.
            } catch (IOException e) {
                warnings.accept("Cannot tell if the views in " + other + " are still in use: " + Reasons.of(e));
            } finally {
                left.unlock();
            }
        }
    }

    /** Returns false if the directory is in use. Call {@link #unlock} in any case. */
    private boolean tryLock(Path file) throws IOException {
        try {
            boolean isWindows = !directory.getFileSystem().getSeparator().equals("/");
            return (isWindows || open(directory, StandardOpenOption.READ).tryLock(0, Long.MAX_VALUE, true) != null)
                    && open(file, StandardOpenOption.WRITE).tryLock() != null;
        } catch (OverlappingFileLockException e) {
            return false;
        }
    }

    private FileChannel open(Path path, StandardOpenOption mode) throws IOException {
        FileChannel channel = FileChannel.open(path, mode, LinkOption.NOFOLLOW_LINKS);
        locks.add(0, channel); // the directory is closed last
        return channel;
    }

    private void unlock() {
        locks.forEach(Closer::closeQuietly);
        locks.clear();
    }

    private static String nameOf(Path path) {
        return String.valueOf(path.getFileName());
    }

    /** Returns the subdirectories with such a name, but no links to directories. */
    private static List<Path> list(Path parent, Pattern name) throws IOException {
        try (Stream<Path> all = Files.list(parent)) {
            return all.filter(each -> name.matcher(nameOf(each)).matches())
                    .filter(each -> Files.isDirectory(each, LinkOption.NOFOLLOW_LINKS))
                    .toList();
        } catch (UncheckedIOException e) {
            throw e.getCause();
        }
    }

    /** Returns the free name for the next view. */
    Path next() {
        return directory.resolve(VIEW + ++lastNumber);
    }

    void requireBelowLimit() throws IOException {
        if (list(directory, VIEW_NAME).size() >= FollowedViews.MAX_VIEWS) {
            throw new IOException(
                    FollowedViews.MAX_VIEWS + " views are in use or cannot be deleted: close each lease after reading");
        }
    }

    static boolean isSpare(Path tree) {
        return nameOf(tree).startsWith(SPARE);
    }

    static Path spareOf(Path view) {
        return view.resolveSibling(nameOf(view).replace(VIEW, SPARE));
    }

    /** Passes each view and spare to {@code choice}, and deletes the directory that it returns, if any. */
    void deleteViews(Function<Path, @Nullable Path> choice) throws IOException {
        for (Path tree : list(directory, TREE_NAME)) {
            Path chosen = choice.apply(tree);
            if (chosen != null) {
                Trees.deleteOldView(chosen, undeletable, warnings);
            }
        }
    }

    /**
     * Deletes all views and this directory. If a view stays, so does the lock file, and the next {@link #create} tries
     * again.
     */
    void delete() {
        try {
            deleteViews(tree -> tree);
            if (list(directory, TREE_NAME).isEmpty()) {
                Files.deleteIfExists(directory.resolve(LOCK));
                unlock(); // Windows may keep the name of a deleted file until the file is closed
                Files.deleteIfExists(directory);
            }
        } catch (NoSuchFileException e) {
            // Somebody else has deleted the directory.
        } catch (IOException e) {
            warnings.accept(directory + " cannot be deleted (" + Reasons.of(e) + "): delete it yourself");
        } finally {
            unlock();
        }
    }

    @Override
    public String toString() {
        return directory.toString();
    }
}
