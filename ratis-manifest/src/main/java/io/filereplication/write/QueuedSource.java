package io.filereplication.write;

import io.filereplication.StorageException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.channels.ReadableByteChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.Objects;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * The source of an asynchronous put as it was at the call, so that a worker does not store a later file of that name.
 * Keeps no file open, because thousands of puts may wait.
 *
 * <p>The identity of a {@link SourceFile} is not enough. A new file often gets the inode number of the one before, a
 * program can set its modification time, and all writes within one tick of the kernel's clock get the same times.
 *
 * @param status null if it tells nothing
 * @param checksum the CRC32C of a file that was written so recently that the next one may have the same times
 */
record QueuedSource(
        SourceFile file, @Nullable Status status, @Nullable Long checksum) {
    /** The coarsest times of a file system. */
    private static final Duration RECENT = Duration.ofSeconds(2);
    /** Writing a larger file takes longer than a tick of the kernel's clock. */
    private static final long MAX_CHECKSUM_BYTES = 32L << 20;

    private static final int READ_BYTES = 64 << 10;

    /** The time of the inode's last change, which no program can set, and the inode's mode. */
    record Status(FileTime time, int mode) {
        private static final int WRITE_BITS = 0222;

        /** A scrub changes the time of a published file when it makes the file read-only. */
        boolean isStill(Status now) {
            return now.time.equals(time) || ((mode & WRITE_BITS) != 0 && now.mode == (mode & ~WRITE_BITS));
        }
    }

    /** Stats the source, and reads a recent one, which is still in the page cache. */
    static QueuedSource of(Path path, Instant now) throws IOException {
        SourceFile file = SourceFile.stat(path);
        if (file.sizeBytes() == 0) { // a pipe or a file in /proc may have other bytes for each reader
            return new QueuedSource(file, null, null);
        }
        Status status = status(path);
        FileTime changed = status != null ? status.time() : Files.getLastModifiedTime(path);
        return changed.toInstant().isAfter(now.minus(RECENT)) && file.sizeBytes() <= MAX_CHECKSUM_BYTES
                ? new QueuedSource(file, null, checksum(file))
                : new QueuedSource(file, status, null);
    }

    /** Returns null for a file with several names, because each new link changes the time, such as that of a view. */
    private static @Nullable Status status(Path path) throws IOException {
        if (!path.getFileSystem().supportedFileAttributeViews().contains("unix")) {
            return null;
        }
        Map<String, Object> found = Files.readAttributes(path, "unix:nlink,ctime,mode");
        return Objects.equals(found.get("nlink"), 1)
                ? new Status(
                        (FileTime) Objects.requireNonNull(found.get("ctime")), (Integer) found.getOrDefault("mode", 0))
                : null;
    }

    private static long checksum(SourceFile file) throws IOException {
        CRC32C crc = new CRC32C();
        byte[] buffer = new byte[(int) Math.min(file.sizeBytes(), READ_BYTES)];
        // Unlike a channel, this stream also works on an interrupted thread.
        try (InputStream in = Files.newInputStream(file.path())) {
            int read;
            for (long left = file.sizeBytes(); left > 0 && (read = in.read(buffer)) >= 0; left -= read) {
                crc.update(buffer, 0, read);
            }
        }
        return crc.getValue();
    }

    /** Opens the source. The caller closes the channel. */
    ReadableByteChannel open() throws IOException, StorageException {
        try {
            return PutSource.open(file.path());
        } catch (NoSuchFileException e) {
            throw changed();
        }
    }

    /** Like {@link PutSource#of(Path, ReadableByteChannel)}, but rejects a later file, now or after its last byte. */
    PutSource read(ReadableByteChannel opened) throws IOException, StorageException {
        try {
            Status now = status == null ? null : status(file.path());
            if (!SourceFile.stat(file.path()).equals(file) || (status != null && now != null && !status.isStill(now))) {
                throw changed();
            }
        } catch (NoSuchFileException e) {
            throw changed();
        }
        if (checksum == null) {
            return new PutSource(opened, file.sizeBytes(), file::requireUnchanged);
        }
        CRC32C crc = new CRC32C();
        return new PutSource(new Summing(opened, crc), file.sizeBytes(), copied -> {
            if (!Objects.equals(checksum, crc.getValue())) {
                throw changed();
            }
        });
    }

    private StorageException changed() {
        return new StorageException(
                StorageException.Kind.CHANGED,
                file.path() + " was replaced, changed or deleted after the call of putAsync. Nothing was registered:"
                        + " keep the source until the future completes, or call FileChange.put and commitAsync,"
                        + " which copy it at once");
    }

    /** Adds the bytes that it reads to {@code crc}. */
    private record Summing(ReadableByteChannel source, CRC32C crc) implements ReadableByteChannel {
        @Override
        public int read(ByteBuffer target) throws IOException {
            int from = target.position();
            int read = source.read(target);
            crc.update(target.slice(from, target.position() - from));
            return read;
        }

        @Override
        public boolean isOpen() {
            return source.isOpen();
        }

        @Override
        public void close() throws IOException {
            source.close();
        }
    }
}
