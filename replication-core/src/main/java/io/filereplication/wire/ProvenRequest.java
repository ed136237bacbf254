package io.filereplication.wire;

import io.filereplication.FileToHold;
import io.filereplication.NodeId;
import io.filereplication.SnapshotId;
import java.nio.ByteBuffer;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * An authenticated request: its sender has proven that it knows the cluster secret.
 *
 * <p>Not thread-safe.
 */
public final class ProvenRequest {
    private final NodeId client;
    private final boolean sessionsVersion;
    private final MessageKind kind;
    private final int count;
    private final ByteBuffer body;
    private final ResponseSealer response;

    ProvenRequest(
            NodeId client,
            boolean sessionsVersion,
            MessageKind kind,
            int count,
            ByteBuffer body,
            ResponseSealer response) {
        this.client = client;
        this.sessionsVersion = sessionsVersion;
        this.kind = kind;
        this.count = count;
        this.body = body;
        this.response = response;
    }

    /** The node that sent the request. */
    public NodeId client() {
        return client;
    }

    /** Returns true if the request has its session's version. Otherwise reject it with {@link RefusalCode#VERSION}. */
    public boolean hasSessionsVersion() {
        return sessionsVersion;
    }

    /**
     * The kind of request: {@link MessageKind#REQUEST} has {@link #items}, {@link MessageKind#HOLD} has {@link #filesToHold}, and
     * {@link MessageKind#SNAPSHOTS} has {@link #lease}.
     */
    public MessageKind kind() {
        return kind;
    }

    /** The files to hold, 1 to {@link Protocol#MAX_HELD_FILES}. */
    public List<FileToHold> filesToHold() throws WireException {
        return HoldCodec.read(count, body);
    }

    /** The lease that the client takes, or null if it only wants the offers. */
    public @Nullable SnapshotId lease() throws WireException {
        return SnapshotCodec.read(count, body);
    }

    /** The requested items, 1 to {@link Protocol#MAX_ITEMS}. An invalid item does not affect the others. */
    public List<RequestedItem> items() throws WireException {
        return RequestCodec.read(count, body);
    }

    /** Returns the sealer for the messages of the response. */
    public ResponseSealer response() {
        return response;
    }
}
