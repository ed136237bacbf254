package io.filereplication;

import java.io.EOFException;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.NonWritableChannelException;
import java.nio.channels.SeekableByteChannel;

/** The channel of {@link OpenFile#newChannel}. Used by one thread at a time. */
final class OpenFileChannel implements SeekableByteChannel {
    private final OpenFile file;
    private long position;
    private volatile boolean isOpen = true;

    OpenFileChannel(OpenFile file) {
        this.file = file;
    }

    @Override
    public int read(ByteBuffer target) throws IOException {
        if (position >= size()) {
            return -1;
        }
        int count = read(file, target, position);
        position += count;
        return count;
    }

    /** Reads at a position before the end of {@code file}, and fails with the exceptions of the JDK's own readers. */
    static int read(OpenFile file, ByteBuffer target, long position) throws IOException {
        int count;
        try {
            count = file.read(target, position);
        } catch (StorageException e) {
            IOException failure = e.kind() == StorageException.Kind.INTERRUPTED
                    ? new InterruptedIOException(e.getMessage())
                    : new IOException(e.getMessage());
            failure.initCause(e);
            throw failure;
        }
        if (count < 0) {
            throw new EOFException(file.path() + " has no byte at position " + position + " of " + file.sizeBytes()
                    + ", because another program has truncated it: verify the file, or read it on another member");
        }
        return count;
    }

    @Override
    public long position() throws IOException {
        requireOpen();
        return position;
    }

    @Override
    public SeekableByteChannel position(long next) throws IOException {
        requireOpen();
        if (next < 0) {
            throw new IllegalArgumentException("The position " + next + " in " + file.path() + " is negative");
        }
        position = next;
        return this;
    }

    @Override
    public long size() throws IOException {
        requireOpen();
        return file.sizeBytes();
    }

    @Override
    public int write(ByteBuffer source) {
        throw new NonWritableChannelException();
    }

    @Override
    public SeekableByteChannel truncate(long size) {
        throw new NonWritableChannelException();
    }

    private void requireOpen() throws ClosedChannelException {
        if (!isOpen) {
            throw new ClosedChannelException();
        }
    }

    @Override
    public boolean isOpen() {
        return isOpen;
    }

    @Override
    public void close() {
        isOpen = false;
        file.close();
    }
}
