package io.filereplication.manifest;

import io.filereplication.FileEntry;
import io.filereplication.GroupId;
import io.filereplication.Sha256;
import io.filereplication.manifest.proto.ManifestProtocol.SnapshotHeaderProto;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.security.DigestOutputStream;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.UUID;
import org.apache.ratis.thirdparty.com.google.protobuf.MessageLite;

/** Writes a {@link SnapshotCut} in the {@link SnapshotFormat}, in one pass and with one block in memory. */
final class SnapshotWriter {

    private final MessageDigest digest = Sha256.newDigest();
    private final OutputStream out;
    private final ByteArrayOutputStream block = new ByteArrayOutputStream(2 * SnapshotFormat.BLOCK_BYTES);
    private final EntryEncoder encoder = new EntryEncoder(block);
    private long entries;
    private long bytes;

    SnapshotWriter(OutputStream out) {
        this.out = new DigestOutputStream(out, digest);
    }

    void write(SnapshotCut cut, GroupId group) throws IOException {
        out.write(ByteBuffer.allocate(SnapshotFormat.MAGIC.length + Integer.BYTES)
                .put(SnapshotFormat.MAGIC)
                .putInt(cut.enabledFormat())
                .array());
        UUID history = cut.history() == null ? LogEntries.NO_HISTORY : cut.history();
        add(
                SnapshotFormat.HEADER,
                SnapshotHeaderProto.newBuilder()
                        .setGroupHigh(group.value().getMostSignificantBits())
                        .setGroupLow(group.value().getLeastSignificantBits())
                        .setAppliedIndex(cut.index() + 1)
                        .setEnabledFormat(cut.enabledFormat())
                        .setRound(cut.round())
                        .setHistoryHigh(history.getMostSignificantBits())
                        .setHistoryLow(history.getLeastSignificantBits())
                        .build());
        endBlock(SnapshotFormat.HEADER);
        ManifestCursor cursor = cut.entries();
        cursor.rewind();
        for (FileEntry entry = cursor.next(); entry != null; entry = cursor.next()) {
            entries++;
            bytes += entry.sizeBytes();
            encoder.writeDelimited(entry);
            endFullBlock(SnapshotFormat.ENTRIES);
        }
        endBlock(SnapshotFormat.ENTRIES);
        List<Session> sessions = new ArrayList<>(cut.sessions());
        sessions.sort(Comparator.comparing(Session::node));
        for (Session session : sessions) {
            add(SnapshotFormat.SESSIONS, ManifestCodec.message(session));
        }
        endBlock(SnapshotFormat.SESSIONS);
        if (entries != cut.count()) {
            throw new IllegalStateException("The snapshot at log index " + cut.index() + " must have " + cut.count()
                    + " entries, but " + entries + " were written");
        }
        out.write(ByteBuffer.allocate(1 + 2 * Long.BYTES)
                .put(SnapshotFormat.TRAILER)
                .putLong(entries)
                .putLong(bytes)
                .array());
        out.write(digest.digest());
    }

    private void add(byte kind, MessageLite message) throws IOException {
        message.writeDelimitedTo(block);
        endFullBlock(kind);
    }

    private void endFullBlock(byte kind) throws IOException {
        if (block.size() >= SnapshotFormat.BLOCK_BYTES) {
            endBlock(kind);
        }
    }

    private void endBlock(byte kind) throws IOException {
        if (block.size() == 0) {
            return;
        }
        if (Thread.currentThread().isInterrupted()) {
            throw new InterruptedIOException("The snapshot was cancelled");
        }
        out.write(ByteBuffer.allocate(1 + Integer.BYTES)
                .put(kind)
                .putInt(block.size())
                .array());
        block.writeTo(out);
        block.reset();
    }
}
