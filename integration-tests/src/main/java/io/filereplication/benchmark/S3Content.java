package io.filereplication.benchmark;

import io.filereplication.cluster.S3Connection;
import io.filereplication.cluster.S3Connection.Head;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;

/**
 * The bytes of an object, which cost only a copy to send and to verify. They are noise in which each page of 4 KiB
 * begins with the object's number and the page's offset. So no store can compress them, or reuse a page that it has
 * seen.
 *
 * @param offset the offset of these bytes in the object; a multiple of the page size
 */
record S3Content(long number, long offset, long bytes) {
    static final int PAGE_BYTES = 4_096;

    private static final int PIECE_BYTES = 128 * 1024;
    private static final byte[] NOISE = new byte[16 << 20];
    private static final AtomicLong NUMBERS = new AtomicLong();
    private static final ThreadLocal<byte[]> EXPECTED = ThreadLocal.withInitial(() -> new byte[PIECE_BYTES]);
    private static final ThreadLocal<byte[]> RECEIVED = ThreadLocal.withInitial(() -> new byte[PIECE_BYTES]);

    static {
        new Random(1).nextBytes(NOISE);
    }

    static S3Content fresh(long bytes) {
        return new S3Content(NUMBERS.incrementAndGet(), 0, bytes);
    }

    /** Returns at most {@code max} bytes, from {@code start} on. */
    S3Content slice(long start, long max) {
        return new S3Content(number, offset + start, Math.min(max, bytes - start));
    }

    /**
     * Returns the ETag. Only that of a small object is verified, because an MD5 would take much of the servers'
     * processor time.
     */
    String put(S3Connection connection, String target) throws IOException {
        connection.begin("PUT", target, Map.of(), bytes);
        send(connection);
        String etag =
                connection.reply(connection.head()).requireSuccess().head().etag();
        if (bytes <= PAGE_BYTES && !etag.equals(S3Connection.etagOf(Arrays.copyOf(piece(0), (int) bytes)))) {
            throw new IOException("The put of " + target + " has the wrong ETag '" + etag + "'");
        }
        return etag;
    }

    private void send(S3Connection connection) throws IOException {
        for (long done = 0; done < bytes; done += PIECE_BYTES) {
            connection.write(piece(done), (int) Math.min(PIECE_BYTES, bytes - done));
        }
    }

    /** Throws unless the object is exactly these bytes. */
    void get(S3Connection connection, String target) throws IOException {
        get(connection, target, Map.of(), 200);
    }

    /** Throws unless the object has these bytes at their offset. */
    void getRange(S3Connection connection, String target) throws IOException {
        get(connection, target, Map.of("range", "bytes=" + offset + "-" + (offset + bytes - 1)), 206);
    }

    private void get(S3Connection connection, String target, Map<String, String> headers, int status)
            throws IOException {
        connection.begin("GET", target, headers, 0);
        Head head = connection.head();
        if (head.status() != status) {
            throw new IOException("The get of " + target + " has the reply " + connection.reply(head));
        }
        receive(connection);
        if (connection.read(RECEIVED.get(), 1) > 0) {
            throw new IOException("The get of " + target + " has more than " + bytes + " bytes");
        }
    }

    /** Throws unless the body continues with these bytes. */
    private void receive(S3Connection connection) throws IOException {
        byte[] received = RECEIVED.get();
        for (long done = 0; done < bytes; done += PIECE_BYTES) {
            int count = (int) Math.min(PIECE_BYTES, bytes - done);
            if (!Arrays.equals(received, 0, connection.read(received, count), piece(done), 0, count)) {
                throw new IOException("A reply has wrong or missing bytes after " + done + " of " + this);
            }
        }
    }

    private byte[] piece(long start) {
        ByteBuffer piece = ByteBuffer.wrap(EXPECTED.get());
        for (int at = 0; at < Math.min(PIECE_BYTES, bytes - start); at += PAGE_BYTES) {
            long page = offset + start + at;
            piece.put(at, NOISE, (int) ((page + number * PAGE_BYTES) % NOISE.length), PAGE_BYTES);
            piece.putLong(at, number).putLong(at + Long.BYTES, page);
        }
        return piece.array();
    }
}
