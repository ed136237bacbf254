package io.filereplication.write;

import io.filereplication.FilePath;
import io.filereplication.StorageException;
import java.io.IOException;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.channels.ReadableByteChannel;
import java.nio.channels.SeekableByteChannel;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * The bytes of a put, and the check that their source's metadata stayed the same while they were read.
 *
 * @param sizeHint 0 if the size is unknown
 */
public record PutSource(ReadableByteChannel channel, long sizeHint, Check check) {
    /** Throws if the source's metadata has changed since the first of the {@code copied} bytes was read. */
    @FunctionalInterface
    public interface Check {
        void requireUnchanged(long copied) throws IOException, StorageException;
    }

    /**
     * Opens a file on any file system. Only the default one gets a file channel: for a channel, a zip's file system
     * copies the whole entry into the heap or into a file beside the archive.
     */
    public static ReadableByteChannel open(Path source) throws IOException {
        return source.getFileSystem().equals(FileSystems.getDefault())
                ? FileChannel.open(source)
                : Channels.newChannel(Files.newInputStream(source));
    }

    /** The file at {@code source}, with the result of {@link #open}. */
    public static PutSource of(Path source, ReadableByteChannel opened) throws IOException {
        SourceFile file = SourceFile.stat(source);
        long sizeHint = opened instanceof SeekableByteChannel sized ? sized.size() : file.sizeBytes();
        return new PutSource(opened, sizeHint, file::requireUnchanged);
    }

    /** The rest of {@code channel}, as the content of {@code path}. */
    public static PutSource of(FilePath path, ReadableByteChannel channel) throws IOException {
        if (!(channel instanceof SeekableByteChannel file) || file.size() == 0) {
            return new PutSource(channel, 0, copied -> {});
        }
        long size = file.size();
        long rest = Math.max(0, size - file.position());
        return new PutSource(channel, rest, copied -> {
            if (copied != rest || file.size() != size) {
                throw SourceFile.changed("The source of " + path, rest, copied);
            }
        });
    }
}
