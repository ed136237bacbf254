package io.filereplication.write;

import io.filereplication.StorageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;

/**
 * The attributes of a put's source file before the first byte was read. If another program modifies the source during
 * the read, the copy may be inconsistent and must not be registered.
 *
 * @param path may be a symbolic link
 * @param identity device, inode, size and modification time, such as {@code (dev=801,ino=1835023) 5000000
 *     2026-11-22T08:15:30.123456789Z}; empty for a pipe or a device, which cannot be compared
 * @param sizeBytes 0 also for files that the kernel generates when they are read, such as those in /proc
 */
public record SourceFile(Path path, String identity, long sizeBytes) {
    /** Stats the file at {@code path}. To make sure that the open file is not an older one, open the file first. */
    public static SourceFile stat(Path path) throws IOException {
        BasicFileAttributes found = Files.readAttributes(path, BasicFileAttributes.class);
        return found.isRegularFile()
                ? new SourceFile(
                        path, found.fileKey() + " " + found.size() + " " + found.lastModifiedTime(), found.size())
                : new SourceFile(path, "", 0);
    }

    /**
     * Call this after the last byte was read. A deleted file is not an error: an open file keeps its bytes, and there
     * is nothing left that could be put again.
     *
     * @throws StorageException with {@link StorageException.Kind#CHANGED} if the {@link #identity} or the length
     *     differs
     */
    public void requireUnchanged(long bytesRead) throws IOException, StorageException {
        if (identity.isEmpty()) {
            return;
        }
        String now;
        try {
            now = stat(path).identity;
        } catch (NoSuchFileException e) {
            now = identity;
        }
        if (!now.equals(identity) || (sizeBytes > 0 && bytesRead != sizeBytes)) {
            throw changed(path.toString(), sizeBytes, bytesRead);
        }
    }

    static StorageException changed(String name, long sizeBytes, long bytesRead) {
        return new StorageException(
                StorageException.Kind.CHANGED,
                name + " changed while it was read"
                        + (bytesRead == sizeBytes
                                ? ""
                                : " (it had " + sizeBytes + " bytes, and " + bytesRead + " were read)")
                        + ". Nothing was registered: put it again when no other program writes to it");
    }
}
