package io.filereplication.disk;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.Objects;

/**
 * Creates, replaces and renames files so that the change survives a power loss. For files that no {@link Disk} owns,
 * such as those in Ratis's directories. Tests replace {@link #sync} to simulate a power loss.
 *
 * <p>Thread-safe for different files. Each method blocks, and an interrupt aborts it with an {@link IOException}. If a
 * method throws, its change may be visible without being durable.
 */
@FunctionalInterface
public interface DurableFiles {
    /** Uses the operating system's fsync. */
    DurableFiles LOCAL = new DurableFiles() {
        @Override
        public void sync(Path path) throws IOException {
            force(path, true);
        }

        @Override
        public void syncBytes(Path file) throws IOException {
            force(file, false);
        }

        private void force(Path path, boolean withTimes) throws IOException {
            try (FileChannel channel = FileChannel.open(path, StandardOpenOption.READ)) {
                channel.force(withTimes);
            }
        }
    };

    /** Makes the bytes of a file, or the names in a directory, durable. */
    void sync(Path path) throws IOException;

    /** Like {@link #sync}, but the modification time need not become durable ({@code fdatasync}). */
    default void syncBytes(Path file) throws IOException {
        sync(file);
    }

    /** Syncs files or directories, in this order. */
    default void syncAll(Path... paths) throws IOException {
        for (Path path : paths) {
            sync(path);
        }
    }

    /** Creates an empty file, unless the file exists. */
    default void create(Path file) throws IOException {
        FileChannel.open(file, StandardOpenOption.CREATE, StandardOpenOption.WRITE)
                .close();
        syncAll(file, directoryOf(file));
    }

    /**
     * Creates or replaces a file atomically: writes a temporary file, syncs it, renames it, and syncs the directory.
     * After a crash, the file has its old or its new content, and the temporary file may remain.
     *
     * @param suffix the temporary file has the name of {@code file} with this suffix
     */
    default void replace(Path file, String suffix, Content content) throws IOException {
        Path temporary = file.resolveSibling(file.getFileName() + suffix);
        FileChannel channel = FileChannel.open(
                temporary, StandardOpenOption.CREATE, StandardOpenOption.TRUNCATE_EXISTING, StandardOpenOption.WRITE);
        try {
            try (OutputStream out = Channels.newOutputStream(channel)) {
                content.writeTo(out);
                // Before the close: Linux may forget the write error of a file that nobody has open.
                sync(temporary);
            }
            move(temporary, file);
        } finally {
            Files.deleteIfExists(temporary);
        }
    }

    /**
     * Renames a durable file or directory atomically, and replaces a file at {@code to}. Syncs the new directory, then
     * the old one.
     */
    default void move(Path from, Path to) throws IOException {
        Files.move(from, to, StandardCopyOption.ATOMIC_MOVE);
        sync(directoryOf(to));
        if (!directoryOf(from).equals(directoryOf(to))) {
            sync(directoryOf(from));
        }
    }

    private static Path directoryOf(Path file) {
        return Objects.requireNonNull(file.toAbsolutePath().getParent(), "the root has no directory");
    }

    /** Writes the bytes of a file. */
    @FunctionalInterface
    interface Content {
        /** {@code out} has no buffer. */
        void writeTo(OutputStream out) throws IOException;
    }
}
