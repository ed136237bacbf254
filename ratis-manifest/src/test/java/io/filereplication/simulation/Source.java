package io.filereplication.simulation;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.NonWritableChannelException;
import java.nio.channels.ReadableByteChannel;
import java.nio.channels.SeekableByteChannel;
import java.util.function.IntPredicate;

/** The bytes of a put. */
class Source implements ReadableByteChannel {
    private static final int PIECE_BYTES = 300_000;

    private final byte[] content;
    private final IntPredicate client;
    private int arrived;
    private int position;

    private Source(byte[] content, IntPredicate client) {
        this.content = content;
        this.client = client;
    }

    /** A source whose size is known. */
    static ReadableByteChannel file(byte[] content) {
        return new Sized(content);
    }

    /**
     * A source of unknown size, whose pieces do not end with the chunks.
     *
     * @param client gets the number of bytes after the next piece, and waits for them. Returns false if the client has
     *     vanished
     */
    static ReadableByteChannel stream(byte[] content, IntPredicate client) {
        return new Source(content, client);
    }

    @Override
    public int read(ByteBuffer target) throws IOException {
        if (position == content.length) {
            return -1;
        }
        if (position == arrived) {
            arrived = Math.min(content.length, arrived + PIECE_BYTES);
            if (!client.test(arrived)) {
                throw new IOException("The client has vanished");
            }
        }
        int count = Math.min(target.remaining(), arrived - position);
        target.put(content, position, count);
        position += count;
        return count;
    }

    @Override
    public boolean isOpen() {
        return true;
    }

    @Override
    public void close() {}

    private static final class Sized extends Source implements SeekableByteChannel {
        Sized(byte[] content) {
            super(content, sent -> true);
        }

        @Override
        public long size() {
            return super.content.length;
        }

        @Override
        public long position() {
            return super.position;
        }

        @Override
        public SeekableByteChannel position(long position) {
            throw new UnsupportedOperationException("A put reads its source once");
        }

        @Override
        public int write(ByteBuffer bytes) {
            throw new NonWritableChannelException();
        }

        @Override
        public SeekableByteChannel truncate(long size) {
            throw new NonWritableChannelException();
        }
    }
}
