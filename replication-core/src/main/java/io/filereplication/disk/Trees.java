package io.filereplication.disk;

import io.filereplication.StorageException;
import io.filereplication.log.Reasons;
import java.io.IOException;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Collections;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Fills, walks and deletes directory trees. A walk follows no link, and keeps no list in memory. Each method blocks.
 */
public final class Trees {
    static final FileAttribute<?> OWNER_ONLY =
            PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------"));
    private static final Set<PosixFilePermission> WRITING = PosixFilePermissions.fromString("-w--w--w-");

    private Trees() {}

    /** Like {@link Files#exists}, but throws every error except "no such file", instead of returning false. */
    public static boolean exists(Path path) throws IOException {
        return attributes(path) != null;
    }

    /** Like {@link Files#isDirectory}, but throws as {@link #exists} does. */
    public static boolean isDirectory(Path path) throws IOException {
        BasicFileAttributes seen = attributes(path);
        return seen != null && seen.isDirectory();
    }

    private static @Nullable BasicFileAttributes attributes(Path path) throws IOException {
        try {
            return Files.readAttributes(path, BasicFileAttributes.class);
        } catch (NoSuchFileException e) {
            return null;
        } catch (IOException e) {
            Path above = path.getParent();
            if (above == null || isDirectory(above)) {
                throw e;
            }
            return null; // ENOTDIR has no exception type
        }
    }

    /** A step of {@link #walk}. */
    @FunctionalInterface
    public interface Visitor {
        void visit(Path path) throws IOException;
    }

    /** Visits each directory after its content. Everything that is no directory counts as a file. */
    public static void walk(Path tree, Visitor files, Visitor directories) throws IOException {
        Files.walkFileTree(tree, new SimpleFileVisitor<>() {
            @Override
            public FileVisitResult visitFile(Path file, BasicFileAttributes attributes) throws IOException {
                files.visit(file);
                return FileVisitResult.CONTINUE;
            }

            @Override
            public FileVisitResult postVisitDirectory(Path directory, @Nullable IOException failure)
                    throws IOException {
                if (failure != null) {
                    throw failure;
                }
                directories.visit(directory);
                return FileVisitResult.CONTINUE;
            }
        });
    }

    /**
     * Creates the directories above {@code name} in a new tree, except those in {@code created}, and returns the place
     * of the file. Fails if one exists, because it is then the {@linkplain Disk#folding twin} of another.
     */
    public static Path createParents(Path tree, String name, Set<String> created) throws IOException {
        String directory = Names.directoryOf(name);
        if (!directory.isEmpty() && created.add(directory)) {
            Files.createDirectory(createParents(tree, directory, created));
        }
        return tree.getFileSystem().getPath(tree.toString(), name); // on Windows, resolve would obey a drive letter
    }

    /**
     * Creates a directory with the mode 0700, unless it exists. New directories above it get the umask's mode, so that
     * one {@code chmod} admits other users.
     */
    public static void createPrivate(Path directory) throws IOException {
        Path above = directory.toAbsolutePath().getParent();
        if (above != null) {
            Files.createDirectories(above);
        }
        Files.createDirectories(directory, OWNER_ONLY);
    }

    /**
     * Removes the write permissions of a regular file, and so of all its hard links. Leaves the ctime of a read-only
     * file alone. Ignores a failure, because the file is usable anyway.
     */
    public static void makeReadOnly(Path file) {
        try {
            PosixFileAttributes seen = Files.readAttributes(file, PosixFileAttributes.class, LinkOption.NOFOLLOW_LINKS);
            if (seen.isRegularFile() && !Collections.disjoint(seen.permissions(), WRITING)) {
                // Follows a symbolic link that has just taken the name, but can only remove permissions there.
                var _ = file.toFile().setReadOnly();
            }
        } catch (IOException | UnsupportedOperationException e) {
            // The file is gone, or its file system has no permissions.
        }
    }

    /** Explains why {@code place} cannot be created although nothing has exactly this name. */
    public static String twin(Object place) {
        return place
                + " exists under another spelling, which its disk treats as the same name: rename or delete one of the two";
    }

    /** Like {@link #delete}, with a failure for users. */
    public static void deleteUnfinishedView(Path view) throws StorageException {
        try {
            delete(view);
        } catch (IOException e) {
            throw new StorageException("Cannot delete the unfinished view " + view + ": delete it yourself", e);
        }
    }

    /**
     * Deletes an old view. A failure must not stop newer views, so it is only a warning, unless {@code reported} has
     * the view already.
     */
    public static void deleteOldView(Path view, Set<Path> reported, Consumer<String> warnings) {
        try {
            delete(view);
            reported.remove(view);
        } catch (IOException e) {
            if (reported.add(view)) {
                warnings.accept(
                        "The old view " + view + " cannot be deleted (" + Reasons.of(e) + "): delete it yourself");
            }
        }
    }

    /** Deletes as much of the tree as possible, and then throws the first failure. A missing tree is no failure. */
    public static void delete(Path tree) throws IOException {
        var visitor = new SimpleFileVisitor<Path>() {
            @Nullable
            IOException first;

            @Override
            public FileVisitResult visitFile(Path file, BasicFileAttributes attributes) {
                return postVisitDirectory(file, null);
            }

            @Override
            public FileVisitResult postVisitDirectory(Path path, @Nullable IOException unread) {
                try {
                    Files.deleteIfExists(path);
                    return FileVisitResult.CONTINUE;
                } catch (IOException e) {
                    return visitFileFailed(path, e);
                }
            }

            @Override
            public FileVisitResult visitFileFailed(Path path, IOException failure) {
                if (first == null && !(failure instanceof NoSuchFileException)) {
                    first = failure;
                }
                return FileVisitResult.CONTINUE;
            }
        };
        Files.walkFileTree(tree, visitor);
        if (visitor.first != null) {
            throw visitor.first;
        }
    }
}
