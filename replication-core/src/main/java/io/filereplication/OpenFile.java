package io.filereplication;

import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.channels.SeekableByteChannel;

/**
 * A complete file opened for reading. It shows the same content while it is open, even if its path is replaced or
 * removed. Reads are positional and thread-safe. An interrupt fails only the reads of the interrupted thread, with
 * {@link StorageException.Kind#INTERRUPTED}. {@link #close} releases the descriptor and the disk space. If a program
 * drops the file without closing it, only a later garbage collection releases them.
 *
 * <p>A node verifies the bytes that each read returns. If the disk has damaged them, the read fails with
 * {@link StorageException.Kind#FAILED}, and the node fetches the file again. This open file stays damaged, so repeat
 * the read with {@link FileReplication#openCurrent}, which waits for the repair.
 *
 * <p>The node reads and verifies complete blocks of 64 KiB, so a small read at a random position costs as much as a
 * read of 64 KiB. Each stream and channel keeps its last block, and calls of {@link #read} share one. To read several
 * ranges in turn in small pieces, use a stream or a channel for each.
 */
public interface OpenFile extends AutoCloseable {
    FilePath path();

    /**
     * The version that this file shows, for example for an ETag and a content type. Every file from
     * {@link FileReplication#openCurrent} has one, and so has every file that a node or the fake has opened.
     *
     * @throws UnsupportedOperationException if a program's own implementation has none
     */
    default FileEntry entry() {
        throw new UnsupportedOperationException(path() + " was opened without its entry: use openCurrent");
    }

    /** The prefix digests, which authenticate the chunks. The last one is the digest of the whole file. */
    PrefixDigests digests();

    default long sizeBytes() {
        return digests().sizeBytes();
    }

    /**
     * Reads up to {@code target.remaining()} bytes at {@code position}. Returns -1 at the end. An end before
     * {@link #sizeBytes()} means that another program has truncated the file.
     *
     * @throws StorageException if the disk fails or the bytes are damaged; {@code target} then has no valid new bytes
     */
    int read(ByteBuffer target, long position) throws StorageException;

    /** Like {@link #newInputStream(long, long)}, for the whole file. */
    default InputStream newInputStream() {
        return newInputStream(0, sizeBytes());
    }

    /**
     * Returns a stream of exactly {@code length} bytes from {@code position}, for one thread at a time. If another
     * program has truncated the file, a read throws an {@link java.io.EOFException}, so the stream never ends early.
     *
     * <p><b>Closing the stream closes this file,</b> so you can pass the stream to a framework that closes it. The
     * stream needs no closing of its own: to read several ranges, close only the file. A framework may drop the stream
     * if it replies 304, so compare the ETag first.
     *
     * @throws IllegalArgumentException if the range does not lie within {@link #sizeBytes()}
     */
    default InputStream newInputStream(long position, long length) {
        return new OpenFileStream(this, position, length);
    }

    /**
     * Returns a read-only channel at position 0, for one thread at a time. It fails as {@link #newInputStream(long,
     * long)} does, and <b>closing the channel closes this file.</b> Unlike with a
     * {@link java.nio.channels.FileChannel}, an interrupt closes nothing.
     */
    default SeekableByteChannel newChannel() {
        return new OpenFileChannel(this);
    }

    /** Closes the file. Idempotent. */
    @Override
    void close();

    /** Returns {@code content} with {@code entry} as its {@link #entry()}. */
    @Internal
    static OpenFile of(FileEntry entry, OpenFile content) {
        record Version(FileEntry entry, OpenFile content) implements OpenFile {
            @Override
            public FilePath path() {
                return content.path();
            }

            @Override
            public PrefixDigests digests() {
                return content.digests();
            }

            @Override
            public int read(ByteBuffer target, long position) throws StorageException {
                return content.read(target, position);
            }

            @Override
            public InputStream newInputStream(long position, long length) {
                return content.newInputStream(position, length);
            }

            @Override
            public SeekableByteChannel newChannel() {
                return content.newChannel();
            }

            @Override
            public void close() {
                content.close();
            }
        }
        return new Version(entry, content);
    }
}
