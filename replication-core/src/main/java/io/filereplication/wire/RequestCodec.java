package io.filereplication.wire;

import io.filereplication.FilePath;
import io.filereplication.InvalidFilePathException;
import io.filereplication.Sha256;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

/**
 * Encodes and decodes the items of range requests. {@link ClientSession} writes the header and the tag,
 * {@link ServerSessions#open} reads them.
 *
 * <pre>
 *   0        magic "FREP"         4 bytes
 *   4        version              1 byte, the session's
 *   5        kind                 1 byte, 3
 *   6        number of files      2 bytes, 1 to 256
 *   8        session id          16 bytes
 *  24        counter              8 bytes, from 1
 *  32        files                one after another
 *            tag                 32 bytes, over all bytes before it, with the session's key for requests
 *
 * Each file:
 *   0        flags                1 byte: bit 0 reports bad bytes, the others are 0
 *   1        length of the path   2 bytes, p, 1 to 3,072
 *   3        path                 p bytes, UTF-8
 *   3 + p    digest              32 bytes, SHA-256 of the whole file
 *  35 + p    size                 8 bytes, of the file
 *  43 + p    offset               8 bytes; 0 in a report of bad bytes
 *  51 + p    length               8 bytes; 0 only checks that the file exists; 0 in a report of bad bytes
 * </pre>
 */
final class RequestCodec {
    private static final int ITEM_FIXED_BYTES = 1 + 2 + Sha256.BYTES + 8 + 8 + 8;
    private static final int BAD_COPY = 1;

    private RequestCodec() {}

    /** Writes the part of a request between header and tag. */
    static ByteBuffer write(List<WantedRange> items) {
        int bytes = 0;
        for (WantedRange item : items) {
            bytes += ITEM_FIXED_BYTES + item.path().utf8Length();
        }
        ByteBuffer out = ByteBuffer.allocate(bytes);
        items.forEach(item -> write(item, out));
        return out.flip();
    }

    private static void write(WantedRange item, ByteBuffer out) {
        byte[] path = item.path().toUtf8();
        out.put((byte) (item.badCopy() ? BAD_COPY : 0));
        out.putShort((short) path.length).put(path);
        item.sha256().write(out);
        out.putLong(item.sizeBytes()).putLong(item.offset()).putLong(item.length());
    }

    /** Reads the items of a verified request. {@code body} is the part between header and tag. */
    static List<RequestedItem> read(int count, ByteBuffer body) throws WireException {
        if (count < 1 || count > Protocol.MAX_ITEMS) {
            throw WireException.malformed(
                    "A request has " + count + " files, but must have between 1 and " + Protocol.MAX_ITEMS);
        }
        FieldReader fields = new FieldReader(body);
        List<RequestedItem> items = new ArrayList<>(count);
        long total = 0;
        for (int i = 0; i < count; i++) {
            RequestedItem item = read(fields);
            items.add(item);
            total += item instanceof WantedRange wanted ? wanted.length() : 0;
        }
        fields.end();
        if (total > Protocol.MAX_RESPONSE_BYTES) {
            throw WireException.malformed(
                    "A request is for " + total + " bytes, but the limit is " + Protocol.MAX_RESPONSE_BYTES);
        }
        return items;
    }

    private static RequestedItem read(FieldReader fields) throws WireException {
        int flags = fields.u8();
        byte[] path = fields.bytes(fields.u16());
        Sha256 sha256 = fields.sha256();
        long size = fields.i64();
        long offset = fields.i64();
        long length = fields.i64();
        if ((flags & ~BAD_COPY) != 0) {
            return new RequestedItem.Unacceptable(RefusalCode.VERSION);
        }
        boolean badCopy = flags == BAD_COPY;
        boolean isInRange = size >= 0 && length >= 0 && length <= Protocol.MAX_RESPONSE_BYTES;
        if (!isInRange || (badCopy && (offset != 0 || length != 0))) {
            return new RequestedItem.Unacceptable(RefusalCode.MALFORMED);
        }

        try {
            return new WantedRange(FilePath.ofUtf8(path), sha256, size, offset, length, badCopy);
        } catch (InvalidFilePathException e) {
            return new RequestedItem.Unacceptable(RefusalCode.INVALID_PATH);
        }
    }
}
