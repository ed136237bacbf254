package io.filereplication.manifest;

import io.filereplication.NodeId;
import java.util.Objects;
import java.util.UUID;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/**
 * The writer session of a node: the numbered sequence of log entries that one of its processes writes (Raft
 * dissertation, section 6.3). Internal: not for applications. The session detects duplicate and late entries, and keeps
 * the result of an entry whose reply was lost.
 *
 * @param node the node
 * @param process the process that writes; random bits, new at each start
 * @param epoch log index of the entry that opened the session, plus 1
 * @param sequence number of the last applied entry; 0 before the first
 * @param outcomes one byte for each change of that entry, see {@link Outcome}
 * @param lastIndex log index of that entry
 * @param format newest log format that the node's build understands
 */
public record Session(
        NodeId node, UUID process, long epoch, long sequence, ByteString outcomes, long lastIndex, int format) {
    /** The {@link #epoch()} that stands for no session. */
    public static final long NONE = 0;

    public Session {
        Objects.requireNonNull(node, "node");
        Objects.requireNonNull(process, "process");
        Objects.requireNonNull(outcomes, "outcomes");
    }

    /** The outcome of the change at {@code place} in the last entry. */
    public Outcome outcome(int place) {
        return Outcome.ofCode(outcomes.byteAt(place));
    }
}
