package io.filereplication;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * The stream of {@link FileChange#write}. It remembers a failure of the disk, because a writer may wrap the exception,
 * or ignore it as a {@code PrintStream} does. Not thread-safe.
 */
final class NewFileStream extends OutputStream {
    private static final int BUFFER_BYTES = 64 * 1024;

    private final FilePath path;
    private final FileChange.NewFile file;
    private final ByteBuffer buffer = ByteBuffer.allocate(BUFFER_BYTES);

    private @Nullable StorageException failure;
    private boolean isClosed;

    NewFileStream(FilePath path, FileChange.NewFile file) {
        this.path = path;
        this.file = file;
    }

    /** Runs {@code writer}, and returns normally only if the file has all its bytes. */
    void fill(FileChange.StreamWriter writer) throws IOException, StorageException {
        try {
            writer.writeTo(this);
        } catch (IOException | RuntimeException e) {
            if (failure == null) {
                throw e;
            }
        } finally {
            close();
        }
        if (failure != null) {
            throw failure;
        }
        file.write(buffer.flip());
    }

    @Override
    public void write(int value) throws IOException {
        makeSpace();
        buffer.put((byte) value);
    }

    @Override
    public void write(byte[] bytes, int offset, int length) throws IOException {
        Objects.checkFromIndexSize(offset, length, bytes.length);
        int copied = 0;
        while (copied < length) {
            makeSpace();
            int count = Math.min(length - copied, buffer.remaining());
            buffer.put(bytes, offset + copied, count);
            copied += count;
        }
    }

    private void makeSpace() throws IOException {
        if (isClosed) {
            throw new IOException("The stream of " + path + " is closed", failure);
        }
        if (!buffer.hasRemaining()) {
            try {
                file.write(buffer.flip());
                buffer.clear();
            } catch (StorageException e) {
                failure = e;
                close();
                throw new IOException(e.getMessage(), e);
            }
        }
    }

    /** Does not finish the file, because a writer that has failed closes its stream too. */
    @Override
    public void close() {
        isClosed = true;
    }
}
