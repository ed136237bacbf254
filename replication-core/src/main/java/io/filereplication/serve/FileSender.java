package io.filereplication.serve;

import io.filereplication.FilePath;
import io.filereplication.FileToHold;
import io.filereplication.NodeId;
import io.filereplication.OpenFile;
import io.filereplication.PrefixDigests;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Arrival;
import io.filereplication.log.NodeLog;
import io.filereplication.log.Reasons;
import io.filereplication.store.FileSource;
import io.filereplication.time.BandwidthLimits;
import io.filereplication.time.Deadline;
import io.filereplication.time.Scheduler;
import io.filereplication.wire.Protocol;
import io.filereplication.wire.RefusalCode;
import io.filereplication.wire.RequestedItem;
import io.filereplication.wire.WantedRange;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends or rejects each file of an admitted request. Thread-safe; blocks on the disk, the peer and the bandwidth limit.
 *
 * <p>An error is no denial: the reply is then {@code BUSY}. A peer takes {@code FILE_NOT_HERE} for proof that this node
 * has no copy, and a change of members may rely on that.
 *
 * <p>Files are read, not mapped. Mapping would save a copy, 0.3 s per GiB, but the JVM crashes if another program
 * truncates a mapped file.
 */
final class FileSender {
    private static final Logger LOG = LoggerFactory.getLogger(FileSender.class);
    private static final int MAX_REPORTED = 1_024;
    private static final long QUIET_NANOS = TimeUnit.MINUTES.toNanos(1);
    /** A relay gives up a request if its own fetch has shown no sign of life for this long. */
    private static final Duration RELAY_TIMEOUT = Duration.ofSeconds(10);
    /**
     * A relay also gives up after this time without a chunk. The peer would take it for unreachable after its progress
     * timeout, which is a minute by default.
     */
    private static final Duration CHUNK_TIMEOUT = Duration.ofSeconds(50);
    /** A request that is ahead of an upload's client ends after this time without a sign of life. */
    private static final Duration CLIENT_TIMEOUT = Duration.ofSeconds(1);
    /** A change of the chain's order causes no event. */
    private static final Duration ORDER_POLL = Duration.ofMillis(500);
    /** The end of a direct write causes no event. */
    private static final Duration WRITE_POLL = Duration.ofMillis(4);

    private final FileSource files;
    private final Predicate<WantedRange> isHashedSoon;
    private final NodeLog log;
    private final Scheduler scheduler;
    private final BandwidthLimits<NodeId> outgoing;
    private final ServeCounters counters;
    /** The copies that peers reported as bad during the last minute, with the time of the first report. */
    private final Map<Copy, Long> reported = new HashMap<>();
    /** See {@link FileServer#confirmRootBy}. */
    volatile BooleanSupplier isRootConfirmed = () -> true;

    /**
     * Creates a sender of {@code files}.
     *
     * @param isHashedSoon queues a file that must be hashed before it can be sent. Returns false if this node knows
     *     that it does not need the file
     */
    FileSender(
            FileSource files,
            Predicate<WantedRange> isHashedSoon,
            ServeCapacity capacity,
            ServeCounters counters,
            NodeLog log) {
        this.files = files;
        this.isHashedSoon = isHashedSoon;
        this.log = log;
        this.scheduler = capacity.scheduler;
        this.outgoing = capacity.outgoing;
        this.counters = counters;
    }

    private record Copy(FilePath path, Sha256 sha256) {}

    /** Sends or rejects the items in order, on the calling thread. */
    void send(NodeId peer, List<RequestedItem> items, ResponseWriter response) throws IOException {
        for (int i = 0; i < items.size(); i++) {
            RequestedItem item = items.get(i);
            RefusalCode refusal = item instanceof RequestedItem.Unacceptable unacceptable
                    ? unacceptable.code()
                    : sendItem(peer, i, (WantedRange) item, response);
            if (refusal == RefusalCode.FILE_NOT_HERE && !isRootConfirmed.getAsBoolean()) {
                refusal = RefusalCode.NOT_ON_UNCONFIRMED_ROOT;
            }
            if (refusal != null) {
                counters.rejected(peer, refusal);
                response.refusal(i, refusal);
            }
        }
        response.trailer();
    }

    /** Reads a small file for a hold request. Returns null if that fails; the peer's fetch then reports the reason. */
    @Nullable
    ByteBuffer read(NodeId peer, FileToHold small) {
        var whole = new WantedRange(small.path(), small.sha256(), small.sizeBytes(), 0, small.sizeBytes(), false);
        try {
            if (files.open(small.path(), small.sha256(), small.sizeBytes())
                    instanceof FileSource.Opening.Opened opened) {
                try (OpenFile file = opened.file()) {
                    ByteBuffer bytes = ByteBuffer.allocate((int) small.sizeBytes());
                    return readFully(peer, whole, file, bytes, 0) ? bytes.flip() : null;
                }
            }
        } catch (StorageException | InterruptedIOException e) {
            LOG.debug("{}: cannot read {} for a hold request", log, small.path(), e);
        }
        return null;
    }

    /** Returns the reason why the item is rejected, or null if it was served. */
    private @Nullable RefusalCode sendItem(NodeId peer, int item, WantedRange wanted, ResponseWriter response)
            throws IOException {
        if (wanted.badCopy()) {
            if (isNewReport(wanted)) {
                doubt(wanted, "a peer received bytes that do not match the checksum");
            }
            response.acknowledgement(item, 0, 0, Sha256.OF_EMPTY);
            return null;
        }
        FileSource.Opening opening;
        try {
            opening = files.open(wanted.path(), wanted.sha256(), wanted.sizeBytes());
            if (!(opening instanceof FileSource.Opening.Opened)) {
                Arrival arrival = files.arrival(wanted.path(), wanted.sha256(), wanted.sizeBytes());
                if (arrival != null && arrival.isFor(peer)) {
                    try (Arrival.Reader reader = arrival.open()) {
                        if (reader != null) {
                            return isAllowed(wanted)
                                    ? relayRange(peer, item, wanted, reader, response)
                                    : RefusalCode.BAD_OFFSET;
                        }
                    }
                    await(arrival, 0, arrival::isClosed, RELAY_TIMEOUT);
                }
                // An arrival may have become a kept file meanwhile.
                opening = files.open(wanted.path(), wanted.sha256(), wanted.sizeBytes());
            }
        } catch (StorageException e) {
            if (e.kind() != StorageException.Kind.INTERRUPTED) {
                log.failure(LOG, "cannot open {} for a peer: {}", wanted.path(), Reasons.of(e));
            }
            return RefusalCode.BUSY;
        }
        if (opening instanceof FileSource.Opening.Opened opened) {
            try (OpenFile file = opened.file()) {
                return isAllowed(wanted) ? sendRange(peer, item, wanted, file, response) : RefusalCode.BAD_OFFSET;
            }
        }
        boolean willBeHashed = opening instanceof FileSource.Opening.NotReady && isHashedSoon.test(wanted);
        // After FILE_NOT_HERE, a peer waits for its relay to begin. After BUSY, it tries the next member at once.
        return willBeHashed || files.cannotRelay(wanted.path(), wanted.sha256())
                ? RefusalCode.BUSY
                : RefusalCode.FILE_NOT_HERE;
    }

    private @Nullable RefusalCode sendRange(
            NodeId peer, int item, WantedRange wanted, OpenFile file, ResponseWriter response) throws IOException {
        response.acknowledgement(
                item, wanted.offset(), wanted.length(), file.digests().upTo(wanted.offset()));
        for (long at = wanted.offset(); at < wanted.end(); ) {
            int length = (int) Math.min(Protocol.CHUNK_BYTES, wanted.end() - at);
            ByteBuffer data = response.frameData(length);
            if (!readFully(peer, wanted, file, data, at)) {
                return RefusalCode.BUSY;
            }
            awaitBandwidth(peer, length);
            response.frame(item, at, length, file.digests().upTo(at + length));
            counters.sent(peer, length);
            at += length;
        }
        counters.file(peer);
        return null;
    }

    /** Sends a range of a file that is still arriving, each chunk as soon as it is verified and written. */
    private @Nullable RefusalCode relayRange(
            NodeId peer, int item, WantedRange wanted, Arrival.Reader file, ResponseWriter response)
            throws IOException, StorageException {
        long lacking = wanted.offset() - file.verifiedBytes();
        if (lacking > (wanted.length() == 0 ? 0 : Protocol.MAX_RESPONSE_BYTES)) {
            // The peer is ahead of this node by more than its pipelined request explains.
            return RefusalCode.FILE_NOT_HERE;
        }
        Sha256 prefix = awaitVerified(peer, file, wanted.offset());
        if (prefix == null) {
            return RefusalCode.FILE_NOT_HERE;
        }
        response.acknowledgement(item, wanted.offset(), wanted.length(), prefix);
        for (long at = wanted.offset(); at < wanted.end(); ) {
            int length = (int) Math.min(Protocol.CHUNK_BYTES, wanted.end() - at);
            prefix = awaitVerified(peer, file, at + length);
            if (prefix == null || !awaitWritten(file, response.frameData(length), at)) {
                return RefusalCode.FILE_NOT_HERE;
            }
            awaitBandwidth(peer, length);
            if (file.verifiedBytes() == at + length) {
                response.nextIsRelayed();
            }
            response.frame(item, at, length, prefix);
            counters.sent(peer, length);
            at += length;
        }
        counters.file(peer);
        return null;
    }

    /**
     * Returns the digest of the bytes before {@code offset}, or null if they do not arrive. A peer that is now before
     * this node in the chain must not wait.
     */
    private @Nullable Sha256 awaitVerified(NodeId peer, Arrival.Reader file, long offset)
            throws IOException, StorageException {
        Arrival arrival = file.arrival();
        await(
                arrival,
                offset,
                () -> file.isBroken() || arrival.isClosed() || file.verifiedBytes() >= offset || !arrival.isFor(peer),
                ORDER_POLL);
        return file.digestUpTo(offset);
    }

    /**
     * Fills {@code data} with verified bytes from {@code at}. Returns false if they were withdrawn, or do not reach the
     * disk.
     */
    private boolean awaitWritten(Arrival.Reader file, ByteBuffer data, long at) throws IOException, StorageException {
        await(
                file.arrival(),
                at,
                () -> {
                    int read = 1;
                    while (data.hasRemaining() && read > 0) {
                        read = file.read(data, at + data.position());
                    }
                    return !data.hasRemaining() || file.isBroken();
                },
                WRITE_POLL);
        return !data.hasRemaining() && !file.isBroken();
    }

    @FunctionalInterface
    private interface Condition {
        boolean holds() throws StorageException;
    }

    /**
     * Checks {@code condition} after each change of the file and after {@code maxPause}, until it holds or the relay
     * times out. The timeout depends on the bytes before {@code offset}, which the caller needs.
     */
    private void await(Arrival file, long offset, Condition condition, Duration maxPause)
            throws IOException, StorageException {
        Deadline idle = new Deadline(scheduler, RELAY_TIMEOUT);
        Deadline client = new Deadline(scheduler, CLIENT_TIMEOUT);
        Deadline chunk = new Deadline(scheduler, CHUNK_TIMEOUT);
        for (var change = file.nextChange();
                !condition.holds() && !idle.isOver() && !chunk.isOver();
                change = file.nextChange()) {
            if (client.isOver() && file.dependsOnClient(offset)) {
                return;
            }
            long verifiedBefore = file.verifiedBytes();
            try {
                if (scheduler.await(change, maxPause)) {
                    idle = new Deadline(scheduler, RELAY_TIMEOUT);
                    client = new Deadline(scheduler, CLIENT_TIMEOUT);
                }
                if (file.verifiedBytes() > verifiedBefore) {
                    chunk = new Deadline(scheduler, CHUNK_TIMEOUT);
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw interrupted("waiting for a file that arrives", e);
            }
        }
    }

    /**
     * Fills {@code data} with the file's bytes from {@code at}. Returns false if the file is shorter than expected or
     * cannot be read.
     */
    private boolean readFully(NodeId peer, WantedRange wanted, OpenFile file, ByteBuffer data, long at)
            throws InterruptedIOException {
        try {
            long position = at;
            while (data.hasRemaining()) {
                int read = file.read(data, position);
                if (read <= 0) {
                    doubt(wanted, "the file ends early, at byte " + position);
                    return false;
                }
                position += read;
            }
            return true;
        } catch (StorageException e) {
            if (e.kind() == StorageException.Kind.INTERRUPTED) {
                // This thread is being stopped. The file itself may be fine.
                throw interrupted("reading " + wanted.path(), e);
            }
            doubt(wanted, "reading the file for " + peer + " failed: " + Reasons.of(e));
            return false;
        }
    }

    private void awaitBandwidth(NodeId peer, int length) throws IOException {
        try {
            for (long wait = outgoing.take(peer, length); wait > 0; wait = outgoing.take(peer, length)) {
                scheduler.sleep(Duration.ofNanos(wait));
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw interrupted("waiting for bandwidth", e);
        }
    }

    private static InterruptedIOException interrupted(String what, Exception cause) {
        InterruptedIOException interrupted = new InterruptedIOException("Interrupted while " + what);
        interrupted.initCause(cause);
        return interrupted;
    }

    /** Accepts one report per copy and minute, because one verification covers the reports of all peers. */
    private synchronized boolean isNewReport(WantedRange bad) {
        long now = scheduler.nanoTime();
        reported.values().removeIf(at -> now - at >= QUIET_NANOS);
        return reported.size() < MAX_REPORTED && reported.putIfAbsent(new Copy(bad.path(), bad.sha256()), now) == null;
    }

    /** A range must begin and end where a prefix digest exists: at a chunk boundary or at the end of the file. */
    private static boolean isAllowed(WantedRange wanted) {
        long size = wanted.sizeBytes();
        return wanted.offset() <= size
                && wanted.length() <= size - wanted.offset()
                && isBoundary(wanted.offset(), size)
                && isBoundary(wanted.end(), size);
    }

    private static boolean isBoundary(long offset, long size) {
        return offset >= 0 && (offset % PrefixDigests.CHUNK_BYTES == 0 || offset == size);
    }

    /** Stops serving this copy until it has been hashed again, and queues it for hashing. */
    private void doubt(WantedRange wanted, String why) {
        log.failure(LOG, "{} will be verified again: {}", wanted.path(), why);
        try {
            files.doubt(wanted.path(), wanted.sha256());
        } catch (StorageException e) {
            log.failure(LOG, "cannot mark {} for verification: {}", wanted.path(), Reasons.of(e));
        }
        var _ = isHashedSoon.test(wanted);
    }
}
