package io.filereplication.node.backup;

import io.filereplication.FileEntry;
import io.filereplication.Sha256;
import io.filereplication.disk.FileHasher;
import io.filereplication.node.control.CommandFailure;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BiConsumer;

/**
 * Compares files of backups with their entries, by hashing. Sizes and times prove nothing, because a disk changes bytes
 * without them. A large file that several backups share is hashed once. Not thread-safe.
 */
public final class BackupCheck {
    private static final int BUFFER_BYTES = 256 << 10;
    private static final long MIN_REMEMBERED_BYTES = 1 << 20;
    private static final int MAX_REMEMBERED = 200_000;

    /** The state of a file in a backup. */
    public enum Found {
        INTACT,
        MISSING,
        DAMAGED,
        UNREADABLE;

        @Override
        public String toString() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    /** Receives the number of bytes after each read. May cancel the check. */
    @FunctionalInterface
    public interface Listener {
        void read(long bytes) throws IOException;
    }

    private record Inode(Object key, Sha256 sha256) {}

    private final byte[] buffer = new byte[BUFFER_BYTES];
    private final Map<Inode, Found> remembered = new HashMap<>();
    private final Listener listener;

    public BackupCheck(Listener listener) {
        this.listener = listener;
    }

    /**
     * Checks the list and each file, and passes the files that are not intact to {@code faults}. Returns their number.
     */
    public long check(Backup backup, BiConsumer<FileEntry, Found> faults) throws IOException, CommandFailure {
        long count = 0;
        try (BackupList list = backup.entries()) {
            for (FileEntry entry = list.next(); entry != null; entry = list.next()) {
                Found found = checkShared(backup.file(entry), entry);
                if (found != Found.INTACT) {
                    count++;
                    faults.accept(entry, found);
                }
            }
        }
        return count;
    }

    private Found checkShared(Path file, FileEntry entry) throws IOException {
        Object key = entry.sizeBytes() >= MIN_REMEMBERED_BYTES && stat(file, entry) == Found.INTACT
                ? Files.readAttributes(file, BasicFileAttributes.class).fileKey()
                : null;
        if (key == null) {
            return check(file, entry);
        }
        Inode inode = new Inode(key, entry.sha256());
        Found found = remembered.get(inode);
        if (found != null) {
            listener.read(entry.sizeBytes());
            return found;
        }
        found = check(file, entry);
        if (remembered.size() < MAX_REMEMBERED) {
            remembered.put(inode, found);
        }
        return found;
    }

    /** Finds the faults that show without reading the file. */
    public static Found stat(Path file, FileEntry entry) {
        try {
            BasicFileAttributes found = Files.readAttributes(file, BasicFileAttributes.class);
            if (!found.isRegularFile()) {
                return Found.MISSING;
            }
            return found.size() == entry.sizeBytes() ? Found.INTACT : Found.DAMAGED;
        } catch (NoSuchFileException e) {
            return Found.MISSING;
        } catch (IOException e) {
            return Found.UNREADABLE;
        }
    }

    /** Hashes one file. Throws only if the listener does, or the thread is interrupted. */
    public Found check(Path file, FileEntry entry) throws IOException {
        Found found = stat(file, entry);
        if (found != Found.INTACT) {
            return found;
        }
        AtomicBoolean isListening = new AtomicBoolean();
        try (InputStream in = Files.newInputStream(file)) {
            Sha256 sha256 = FileHasher.sha256(in, buffer, read -> {
                isListening.set(true);
                listener.read(read);
                isListening.set(false);
            });
            return sha256.equals(entry.sha256()) ? Found.INTACT : Found.DAMAGED;
        } catch (IOException e) {
            if (isListening.get()) {
                throw e;
            }
            if (Thread.currentThread().isInterrupted()) {
                throw new InterruptedIOException("Hashing " + file + " was interrupted");
            }
            return Found.UNREADABLE;
        }
    }
}
