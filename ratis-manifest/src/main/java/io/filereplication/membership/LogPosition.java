package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.status.MemberLog.Commit;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.zip.CRC32C;
import java.util.zip.CheckedInputStream;
import java.util.zip.CheckedOutputStream;
import org.apache.ratis.server.protocol.TermIndex;
import org.jspecify.annotations.Nullable;

/**
 * The durable state of a node's Raft directory at one moment.
 *
 * <p><b>Format:</b> {@link #MAGIC}, the components in their order as {@link DataOutputStream} writes them, and a CRC32C
 * of all that. The history is text, and empty for null. The list begins with its size in one byte. Later bytes are
 * ignored.
 *
 * @param history null if no writer session was committed yet
 * @param term the term in {@code raft-meta}
 * @param hasVoted true if the node has voted in that term
 * @param lastEntry the last entry on the disk
 * @param configurationIndex the index of the last configuration from the log that {@code raft-meta.conf} has, or -1
 * @param hasOtherVoters true if that configuration has a voter besides this node
 * @param lostIndex an index that the log once reached according to another member, but no longer contains, or -1
 * @param commits see {@link Commits}
 */
record LogPosition(
        NodeId node,
        @Nullable UUID history,
        long term,
        boolean hasVoted,
        TermIndex lastEntry,
        long configurationIndex,
        boolean hasOtherVoters,
        long lostIndex,
        List<Commit> commits) {
    /** "FRLOGPO" and the version 1. */
    private static final long MAGIC = 0x46524c4f47504f01L;

    /** Upper bound on the size of a serialized position. */
    static final int MAX_BYTES = 4096;

    /** Returns true unless this position's history and {@code other} are both known and differ. */
    boolean mayBeOf(@Nullable UUID other) {
        return history == null || other == null || history.equals(other);
    }

    LogPosition withLostIndex(long index) {
        return new LogPosition(
                node, history, term, hasVoted, lastEntry, configurationIndex, hasOtherVoters, index, commits);
    }

    byte[] toBytes() {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        CRC32C crc = new CRC32C();
        try (DataOutputStream out = new DataOutputStream(new CheckedOutputStream(bytes, crc))) {
            out.writeLong(MAGIC);
            out.writeUTF(node.value());
            out.writeUTF(history == null ? "" : history.toString());
            out.writeLong(term);
            out.writeBoolean(hasVoted);
            out.writeLong(lastEntry.getTerm());
            out.writeLong(lastEntry.getIndex());
            out.writeLong(configurationIndex);
            out.writeBoolean(hasOtherVoters);
            out.writeLong(lostIndex);
            out.writeByte(commits.size());
            for (Commit commit : commits) {
                out.writeLong(commit.term());
                out.writeLong(commit.index());
                out.writeInt(commit.fingerprint());
            }
            out.writeInt((int) crc.getValue());
        } catch (IOException e) {
            throw new UncheckedIOException("An array cannot fail", e);
        }
        return bytes.toByteArray();
    }

    /** Returns null if {@code bytes} are torn, damaged, or of another version. */
    static @Nullable LogPosition parse(byte[] bytes) {
        CRC32C crc = new CRC32C();
        try (DataInputStream in = new DataInputStream(new CheckedInputStream(new ByteArrayInputStream(bytes), crc))) {
            if (in.readLong() != MAGIC) {
                return null;
            }
            LogPosition position = new LogPosition(
                    NodeId.of(in.readUTF()),
                    history(in.readUTF()),
                    in.readLong(),
                    in.readBoolean(),
                    entry(in),
                    in.readLong(),
                    in.readBoolean(),
                    in.readLong(),
                    entries(in));
            return (int) crc.getValue() == in.readInt() ? position : null;
        } catch (IOException | IllegalArgumentException e) {
            return null;
        }
    }

    private static @Nullable UUID history(String text) {
        return text.isEmpty() ? null : UUID.fromString(text);
    }

    private static TermIndex entry(DataInputStream in) throws IOException {
        return TermIndex.valueOf(in.readLong(), in.readLong());
    }

    private static List<Commit> entries(DataInputStream in) throws IOException {
        List<Commit> entries = new ArrayList<>();
        for (int left = in.readUnsignedByte(); left > 0; left--) {
            entries.add(new Commit(in.readLong(), in.readLong(), in.readInt()));
        }
        return List.copyOf(entries);
    }
}
