package io.filereplication.manifest;

import io.filereplication.FileEntry;
import io.filereplication.GroupId;
import io.filereplication.Sha256;
import io.filereplication.manifest.proto.ManifestProtocol.EntryProto;
import io.filereplication.manifest.proto.ManifestProtocol.SessionProto;
import io.filereplication.manifest.proto.ManifestProtocol.SnapshotHeaderProto;
import java.io.DataInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.Arrays;
import java.util.Iterator;
import java.util.UUID;
import org.apache.ratis.thirdparty.com.google.protobuf.CodedInputStream;
import org.apache.ratis.thirdparty.com.google.protobuf.InvalidProtocolBufferException;
import org.apache.ratis.thirdparty.com.google.protobuf.Message;
import org.apache.ratis.thirdparty.com.google.protobuf.Parser;
import org.jspecify.annotations.Nullable;

/**
 * Reads a snapshot into a new {@link ManifestState}, with one block in memory at a time. The state is returned only
 * after the digest and the totals in the trailer were verified.
 */
final class SnapshotReader {
    private final InputStream in;
    private final GroupId group;
    private final int supportedFormat;
    private final MessageDigest digest = Sha256.newDigest();
    private @Nullable ManifestState state;
    private final SortedEntries entries = new SortedEntries();
    /** Greater than the supported format if a newer build wrote the snapshot. Then only the digest is checked. */
    private int neededFormat;

    private final Iterator<FileEntry> present;
    private @Nullable FileEntry nextPresent;

    /** {@code present}: entries that are in the heap already, in the order of their paths. */
    SnapshotReader(InputStream in, GroupId group, int supportedFormat, Iterator<FileEntry> present) {
        this.present = present;
        this.in = in;
        this.group = group;
        this.supportedFormat = supportedFormat;
    }

    /** Reads only the header, which is the first block. Returns null if it is damaged or has no history. */
    static @Nullable UUID historyIn(Path file) throws IOException {
        try (DataInputStream in = new DataInputStream(Files.newInputStream(file))) {
            boolean isSnapshot = Arrays.equals(in.readNBytes(SnapshotFormat.MAGIC.length), SnapshotFormat.MAGIC);
            if (!isSnapshot || in.readInt() < 1 || in.readByte() != SnapshotFormat.HEADER) {
                return null;
            }
            in.skipNBytes(Integer.BYTES); // the length of the block
            SnapshotHeaderProto header = SnapshotHeaderProto.parseDelimitedFrom(in);
            UUID history =
                    header == null ? LogEntries.NO_HISTORY : new UUID(header.getHistoryHigh(), header.getHistoryLow());
            return history.equals(LogEntries.NO_HISTORY) ? null : history;
        } catch (EOFException | InvalidProtocolBufferException damaged) {
            return null;
        }
    }

    /** Reads to the end. Throws {@link CorruptSnapshotException} or {@link UnsupportedSnapshotException}. */
    ManifestState read() throws IOException {
        try {
            return readAll();
        } catch (InvalidProtocolBufferException | IllegalArgumentException e) {
            throw new CorruptSnapshotException("The snapshot is damaged: " + e.getMessage(), e);
        }
    }

    private ManifestState readAll() throws IOException {
        if (!Arrays.equals(take(SnapshotFormat.MAGIC.length), SnapshotFormat.MAGIC)) {
            throw new CorruptSnapshotException("This is not a snapshot of a manifest");
        }
        neededFormat = number(Integer.BYTES).getInt();
        if (neededFormat < 1) {
            throw new CorruptSnapshotException("The snapshot has the impossible format " + neededFormat);
        }
        while (true) {
            byte kind = take(1)[0];
            if (kind == SnapshotFormat.TRAILER) {
                return trailer();
            }
            int length = number(Integer.BYTES).getInt();
            if (length < 1 || length > SnapshotFormat.MAX_BLOCK_BYTES) {
                throw new CorruptSnapshotException("The snapshot has a block with the impossible length " + length);
            }
            block(kind, take(length));
        }
    }

    private void block(byte kind, byte[] payload) throws IOException {
        if (neededFormat > supportedFormat) {
            return;
        }
        CodedInputStream messages = CodedInputStream.newInstance(payload);
        switch (kind) {
            case SnapshotFormat.HEADER -> header(next(messages, SnapshotHeaderProto.parser()));
            case SnapshotFormat.ENTRIES -> {
                while (!messages.isAtEnd()) {
                    entry(next(messages, EntryProto.parser()));
                }
            }
            case SnapshotFormat.SESSIONS -> {
                while (!messages.isAtEnd()) {
                    SessionProto session = next(messages, SessionProto.parser());
                    state().restore(ManifestCodec.session(session, state().origins));
                }
            }
            default -> neededFormat = supportedFormat + 1;
        }
    }

    private <M extends Message> M next(CodedInputStream messages, Parser<M> parser) throws IOException {
        int limit = messages.pushLimit(messages.readRawVarint32());
        M message = parser.parseFrom(messages);
        messages.checkLastTagWas(0);
        messages.popLimit(limit);
        rejectUnknown(message);
        return message;
    }

    private void header(SnapshotHeaderProto header) throws IOException {
        if (state != null) {
            throw new CorruptSnapshotException("The snapshot has two headers");
        }
        GroupId written = new GroupId(new UUID(header.getGroupHigh(), header.getGroupLow()));
        if (!written.equals(group)) {
            throw new CorruptSnapshotException("The snapshot belongs to group " + written + ", not to " + group);
        }
        neededFormat = Math.max(neededFormat, header.getEnabledFormat());
        UUID history = new UUID(header.getHistoryHigh(), header.getHistoryLow());
        state = new ManifestState(
                header.getAppliedIndex() - 1,
                header.getEnabledFormat(),
                header.getRound(),
                history.equals(LogEntries.NO_HISTORY) ? null : history);
    }

    /**
     * Rejects the snapshot if it has a field that this build does not know. Ignoring the field would make this manifest
     * diverge from the others.
     */
    private void rejectUnknown(Message message) {
        if (LogEntries.unknown(message)) {
            neededFormat = Math.max(neededFormat, supportedFormat + 1);
        }
    }

    private void entry(EntryProto message) throws IOException {
        message.getAttributesList().forEach(this::rejectUnknown);
        rejectUnknown(message.getContentLsn());
        rejectUnknown(message.getLsn());
        ManifestState target = state();
        FileEntry entry = ManifestCodec.entry(message, target.origins);
        if (!entries.add(shared(entry))) {
            throw new CorruptSnapshotException("The snapshot has an entry out of order: " + entry.path());
        }
    }

    /** Returns the existing object for an unchanged entry. Otherwise a node would need the heap for two manifests. */
    private FileEntry shared(FileEntry entry) {
        while (present.hasNext() && (nextPresent == null || nextPresent.path().compareTo(entry.path()) < 0)) {
            nextPresent = present.next();
        }
        return nextPresent != null && nextPresent.equals(entry) ? nextPresent : entry;
    }

    private ManifestState trailer() throws IOException {
        ByteBuffer sums = number(2 * Long.BYTES);
        byte[] expected = digest.digest();
        byte[] written = in.readNBytes(Sha256.BYTES);
        if (!Arrays.equals(expected, written)) {
            throw new CorruptSnapshotException("The snapshot's SHA-256 does not match its bytes");
        }
        if (neededFormat > supportedFormat) {
            throw new UnsupportedSnapshotException(neededFormat, supportedFormat);
        }
        ManifestState target = state().with(entries);
        if (sums.getLong() != target.count() || sums.getLong() != target.bytes()) {
            throw new CorruptSnapshotException(
                    "The snapshot has " + target.count() + " entries, which does not match its trailer");
        }
        if (in.read() >= 0) {
            throw new CorruptSnapshotException("The file continues after the end of the snapshot");
        }
        return target;
    }

    private ManifestState state() throws IOException {
        ManifestState target = state;
        if (target == null) {
            throw new CorruptSnapshotException("The snapshot does not begin with a header");
        }
        return target;
    }

    private ByteBuffer number(int bytes) throws IOException {
        return ByteBuffer.wrap(take(bytes));
    }

    private byte[] take(int length) throws IOException {
        byte[] bytes = in.readNBytes(length);
        if (bytes.length < length) {
            throw new CorruptSnapshotException("The snapshot is truncated");
        }
        digest.update(bytes);
        return bytes;
    }
}
