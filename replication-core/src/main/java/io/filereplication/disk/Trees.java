package io.filereplication.disk;

import java.io.IOException;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.attribute.BasicFileAttributes;
import org.jspecify.annotations.Nullable;

/** Walks and deletes directory trees. Follows no link, and keeps no list in memory. Each method blocks. */
public final class Trees {
    private Trees() {}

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
