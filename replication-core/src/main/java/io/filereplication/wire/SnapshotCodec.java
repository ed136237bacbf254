package io.filereplication.wire;

import io.filereplication.Sha256;
import io.filereplication.SnapshotId;
import io.filereplication.SnapshotOffer;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Encodes and decodes the snapshot list request and its response.
 *
 * <pre>
 * The request has the header of a range request, with kind 12 and 0 files. Then:
 *   0        has lease               1 byte: 1 if the client takes a lease, otherwise 0
 *   1        term                    8 bytes, of the lease; 0 if there is none
 *   9        index                   8 bytes, likewise
 *
 * The response is one message of kind 13 with the file number ffff. After the header:
 *   0        number of offers        1 byte, 0 to 16
 *            then for each offer:
 *   0        term                    8 bytes
 *   8        index                   8 bytes
 *  16        digest                 32 bytes, SHA-256 of the list of the snapshot's files
 *  48        size                    8 bytes, of the list
 *  56        total size              8 bytes, of the snapshot's files
 * </pre>
 */
final class SnapshotCodec {
    /** Length of the response's header and the number of offers. These bytes determine the length of the response. */
    static final int RESPONSE_START_BYTES = Protocol.RESPONSE_HEADER_BYTES + 1;

    private static final int REQUEST_BYTES = 1 + 8 + 8;
    private static final int OFFER_BYTES = 8 + 8 + Sha256.BYTES + 8 + 8;

    private SnapshotCodec() {}

    /** Writes the part of a request between header and tag. */
    static ByteBuffer write(@Nullable SnapshotId lease) {
        ByteBuffer out = ByteBuffer.allocate(REQUEST_BYTES);
        if (lease != null) {
            out.put((byte) 1).putLong(lease.term()).putLong(lease.index());
        }
        return out.clear();
    }

    /** Reads a verified request. {@code body} is the part between header and tag. */
    static @Nullable SnapshotId read(int count, ByteBuffer body) throws WireException {
        FieldReader fields = new FieldReader(body);
        int hasLease = fields.u8();
        SnapshotId id = snapshotId(fields);
        fields.end();
        boolean isKnown = hasLease == 1 || (hasLease == 0 && id.term() == 0 && id.index() == 0);
        if (count != 0 || !isKnown) {
            throw WireException.malformed("A question for snapshots has an invalid field");
        }
        return hasLease == 1 ? id : null;
    }

    private static SnapshotId snapshotId(FieldReader fields) throws WireException {
        long term = fields.i64();
        long index = fields.i64();
        if (term < 0 || index < 0) {
            throw WireException.malformed("A snapshot has the term " + term + " and the index " + index);
        }
        return new SnapshotId(term, index);
    }

    /** Length of the complete response with {@code offers} offers. */
    static int responseBytes(int offers) {
        return RESPONSE_START_BYTES + offers * OFFER_BYTES + Protocol.TAG_BYTES;
    }

    /** Length of the response that begins with {@code start}, which is not verified yet. */
    static int responseBytes(ByteBuffer start) throws WireException {
        int offers = start.get(Protocol.RESPONSE_HEADER_BYTES) & 0xff;
        if (offers > Protocol.MAX_OFFERS) {
            throw WireException.malformed(
                    "A response offers " + offers + " snapshots, but the maximum is " + Protocol.MAX_OFFERS);
        }
        return responseBytes(offers);
    }

    /** Writes the part of a response between header and tag. */
    static void write(List<SnapshotOffer> offers, ByteBuffer out) {
        out.put((byte) offers.size());
        for (SnapshotOffer offer : offers) {
            out.putLong(offer.id().term()).putLong(offer.id().index());
            offer.list().write(out);
            out.putLong(offer.listBytes()).putLong(offer.totalBytes());
        }
    }

    static List<SnapshotOffer> readOffers(FieldReader fields) throws WireException {
        int count = fields.u8();
        List<SnapshotOffer> offers = new ArrayList<>(count);
        for (int i = 0; i < count; i++) {
            SnapshotId id = snapshotId(fields);
            Sha256 list = fields.sha256();
            long listBytes = fields.i64();
            long totalBytes = fields.i64();
            if (listBytes < 0 || totalBytes < 0) {
                throw WireException.malformed("The offered snapshot " + id + " has a negative size");
            }
            offers.add(new SnapshotOffer(id, list, listBytes, totalBytes));
        }
        return offers;
    }
}
