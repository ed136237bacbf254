package io.filereplication.manifest;

import java.nio.charset.StandardCharsets;

/**
 * The format of a snapshot. All numbers are big-endian.
 *
 * <pre>
 *   magic       8 bytes   "FRMANIF\n"
 *   format      4 bytes   the log format that was enabled; 1 and 2 have the same blocks
 *   blocks, in this order: one header, entries in path order, sessions by node
 *     kind      1 byte    'H' a SnapshotHeaderProto, 'E' EntryProtos, 'S' SessionProtos
 *     length    4 bytes   of the payload, 1 to {@value #MAX_BLOCK_BYTES}
 *     payload             messages, each after its length as a varint
 *   trailer
 *     kind      1 byte    'Z'
 *     entries   8 bytes   number of entries
 *     sum       8 bytes   total size of the files
 *     digest   32 bytes   SHA-256 of everything before it
 * </pre>
 *
 * <p>Nothing follows the trailer. A snapshot is loaded only if all of it was read and the digest is right.
 *
 * <p><b>Newer builds</b> may add kinds of blocks and fields of messages, and write them only when their log format is
 * enabled. They keep magic, blocks and trailer as they are. So each build can check the digest of a newer snapshot, and
 * tell it from a damaged one. Snapshots have no format number of their own, because the members would have to agree on
 * that number too.
 */
final class SnapshotFormat {
    static final byte[] MAGIC = "FRMANIF\n".getBytes(StandardCharsets.US_ASCII);
    static final byte HEADER = 'H';
    static final byte ENTRIES = 'E';
    static final byte SESSIONS = 'S';
    static final byte TRAILER = 'Z';
    /** The writer ends a block at this size. One message may make the block longer. */
    static final int BLOCK_BYTES = 64 * 1024;
    /** Maximum size of a block that is read. The largest message is a session with 10,000 outcomes. */
    static final int MAX_BLOCK_BYTES = 4 * 1024 * 1024;

    private SnapshotFormat() {}
}
