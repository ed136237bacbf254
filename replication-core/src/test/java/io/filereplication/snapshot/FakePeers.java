package io.filereplication.snapshot;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.OpenFile;
import io.filereplication.PrefixDigests;
import io.filereplication.SnapshotId;
import io.filereplication.SnapshotOffer;
import io.filereplication.StorageException;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.FetchItem;
import io.filereplication.fetch.FetchOutcome;
import io.filereplication.fetch.Fetcher;
import io.filereplication.fetch.SnapshotPeers;
import io.filereplication.store.FileSource.Opening;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/** Members whose snapshots are on this disk. They answer at once, unless the test says otherwise. */
final class FakePeers implements Fetcher, SnapshotPeers {
    private static final NodeId SELF = NodeId.of("self");

    final Map<NodeId, SnapshotStore> stores = new TreeMap<>();
    final Set<NodeId> down = new HashSet<>();
    /** Members that do not answer the next question for snapshots: each entry runs instead of an answer. */
    final Map<NodeId, Runnable> silent = new HashMap<>();
    /** Number of bytes that a member sends in an exchange before the connection breaks. */
    final Map<NodeId, Integer> breaksAfter = new HashMap<>();

    final List<SnapshotId> needed = new ArrayList<>();
    /** The members that were asked for files, one for each exchange. */
    final List<NodeId> asked = new ArrayList<>();

    final List<NodeId> reported = new ArrayList<>();
    /** Flips a bit in the next file that this member sends. */
    @Nullable
    NodeId liar;

    long sentBytes;
    /** Runs before each exchange. */
    Runnable hook = () -> {};
    /** Runs after each chunk. */
    Runnable onChunk = () -> {};

    @Override
    public List<SnapshotOffer> snapshots(NodeId peer, @Nullable SnapshotId wanted) throws FetchException {
        if (down.contains(peer)) {
            throw new FetchException(FetchException.Kind.UNREACHABLE, peer + " is down");
        }
        if (wanted != null) {
            needed.add(wanted);
        }
        Runnable instead = silent.remove(peer);
        if (instead != null) {
            instead.run();
        }
        return stores.get(peer).offered(SELF, wanted);
    }

    @Override
    public List<FetchOutcome> fetch(NodeId peer, List<FetchItem> items) {
        asked.add(peer);
        hook.run();
        int left = breaksAfter.getOrDefault(peer, Integer.MAX_VALUE);
        List<FetchOutcome> outcomes = new ArrayList<>();
        for (FetchItem item : items) {
            long before = sentBytes;
            outcomes.add(send(peer, item, left));
            left -= (int) (sentBytes - before);
        }
        return outcomes;
    }

    private FetchOutcome send(NodeId peer, FetchItem item, int limit) {
        if (item.cancelled().getAsBoolean()) {
            return failed(FetchException.Kind.CANCELLED, 0);
        }
        if (down.contains(peer)) {
            return failed(FetchException.Kind.UNREACHABLE, 0);
        }
        FileEntry entry = item.entry();
        try {
            Opening found = stores.get(peer).open(entry.path(), entry.sha256(), entry.sizeBytes());
            if (!(found instanceof Opening.Opened opened)) {
                return failed(FetchException.Kind.FILE_NOT_ON_PEER, 0);
            }
            try (OpenFile file = opened.file()) {
                return send(peer, item, file, limit);
            }
        } catch (StorageException e) {
            return new FetchOutcome.NotStored(e, 0);
        }
    }

    private FetchOutcome send(NodeId peer, FetchItem item, OpenFile file, int limit) throws StorageException {
        long received = 0;
        while (item.offset() < file.sizeBytes()) {
            int length = (int) Math.min(PrefixDigests.CHUNK_BYTES, file.sizeBytes() - item.offset());
            if (received + length > limit) {
                return failed(FetchException.Kind.UNREACHABLE, received);
            }
            ByteBuffer chunk = ByteBuffer.allocate(length);
            while (chunk.hasRemaining() && file.read(chunk, item.offset() + chunk.position()) >= 0) {}
            if (peer.equals(liar)) {
                liar = null;
                return failed(FetchException.Kind.CHECKSUM_MISMATCH, received);
            }
            item.append(chunk.flip().duplicate());
            item.hasher().update(chunk);
            received += length;
            sentBytes += length;
            onChunk.run();
        }
        return new FetchOutcome.Received(received);
    }

    private static FetchOutcome failed(FetchException.Kind kind, long received) {
        return new FetchOutcome.Failed(new FetchException(kind, "expected by the test"), received);
    }

    @Override
    public void reportMismatch(NodeId peer, FileEntry entry) {
        reported.add(peer);
    }

    @Override
    public void close() {}
}
