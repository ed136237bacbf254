package io.filereplication;

import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.util.Objects;

/** The stream of {@link OpenFile#newInputStream(long, long)}. Used by one thread at a time. */
final class OpenFileStream extends InputStream {
    private final OpenFile file;
    private final long end;
    private long position;

    OpenFileStream(OpenFile file, long position, long length) {
        if (position < 0 || length < 0 || length > file.sizeBytes() - position) {
            throw new IllegalArgumentException("The range of " + length + " bytes at position " + position
                    + " must lie within the " + file.sizeBytes() + " bytes of " + file.path());
        }
        this.file = file;
        this.position = position;
        this.end = position + length;
    }

    @Override
    public int read() throws IOException {
        byte[] one = new byte[1];
        return read(one, 0, 1) < 0 ? -1 : Byte.toUnsignedInt(one[0]);
    }

    @Override
    public int read(byte[] bytes, int offset, int length) throws IOException {
        Objects.checkFromIndexSize(offset, length, bytes.length);
        if (length == 0) {
            return 0;
        }
        if (position == end) {
            return -1;
        }
        ByteBuffer target = ByteBuffer.wrap(bytes, offset, Math.min(length, available()));
        int count = OpenFileChannel.read(file, target, position);
        position += count;
        return count;
    }

    @Override
    public long skip(long count) {
        long skipped = Math.max(0, Math.min(count, end - position));
        position += skipped;
        return skipped;
    }

    @Override
    public int available() {
        return (int) Math.min(end - position, Integer.MAX_VALUE);
    }

    @Override
    public void close() {
        file.close();
    }
}
