package io.filereplication.disk;

import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.PrefixHasher;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The verified beginning of a partial file, which other members may fetch while the rest arrives. The bytes are not
 * durable, and only the last chunk is compared with the manifest, so an arrival is never shown to a reader and never
 * counts as a copy.
 *
 * <p>Serving threads read the partial file, so the receiving worker never waits for them. If chunks were handed over in
 * memory, a slow reader would hold them.
 *
 * <p>Thread-safe. The receiving worker writes, and serving threads read.
 */
public final class Arrival {
    /** The size of an upload, which is a file that a client still sends. An id stands for its digest. */
    public static final long UNKNOWN_SIZE = Long.MAX_VALUE;

    private final Disk disk;
    private final String place;
    private final long sizeBytes;
    private final Predicate<NodeId> isFor;

    /** The prefix digest at the end of each verified chunk. */
    private final List<Sha256> digests = new ArrayList<>();

    private volatile long verifiedBytes;
    /** The bytes of an upload that its origin is known to have. */
    private volatile long offeredBytes;
    /** Counts how often the file was truncated, because bytes that were read meanwhile may belong to either content. */
    private volatile int truncations;

    private volatile boolean isClosed;
    private volatile boolean isComplete;
    private volatile boolean isDoubted;
    private volatile boolean hadReader;
    private final AtomicReference<CompletableFuture<Void>> nextChange =
            new AtomicReference<>(new CompletableFuture<>());

    /** Offers the file {@code place}, without verified bytes so far. */
    public Arrival(Disk disk, String place, long sizeBytes, Predicate<NodeId> isFor) {
        this.disk = disk;
        this.place = place;
        this.sizeBytes = sizeBytes;
        this.isFor = isFor;
    }

    /**
     * Records that the bytes of {@code hasher} are appended, and match the prefix digest of their sender. This also
     * verifies the bytes that an earlier attempt has left.
     */
    public synchronized void verified(PrefixHasher hasher) {
        long position = hasher.position();
        if (digests.size() + 1 < PrefixDigests.chunks(position)) {
            PrefixDigests all = hasher.digests();
            while (digests.size() + 1 < PrefixDigests.chunks(position)) {
                digests.add(all.upTo((digests.size() + 1L) * PrefixDigests.CHUNK_BYTES));
            }
        }
        digests.add(hasher.digestSoFar());
        verifiedBytes = position;
        changed();
    }

    /**
     * Completes at the next change of this object. Get it before reading the state. Only for waiting, because callbacks
     * would run on the receiver.
     */
    public CompletableFuture<?> nextChange() {
        return Objects.requireNonNull(nextChange.get());
    }

    private void changed() {
        nextChange.getAndSet(new CompletableFuture<>()).complete(null);
    }

    /** Tells the waiting readers that the next chunk is on its way. */
    public void expectMore() {
        changed();
    }

    public long verifiedBytes() {
        return verifiedBytes;
    }

    /** Records that the origin of this upload has at least {@code bytes}. */
    public synchronized void offered(long bytes) {
        offeredBytes = Math.max(offeredBytes, bytes);
    }

    /** Returns true if the client of this upload may not have sent the bytes before {@code offset} yet. */
    public boolean dependsOnClient(long offset) {
        return sizeBytes == UNKNOWN_SIZE && offset > Math.max(verifiedBytes, offeredBytes);
    }

    /** Withdraws all bytes. Call this before the file is truncated. */
    public synchronized void withdraw() {
        truncations++;
        verifiedBytes = 0;
        digests.clear();
        changed();
    }

    /** Records that no more bytes will come. */
    public void close() {
        isClosed = true;
        changed();
    }

    /** Closes an upload whose file will not change any more, so that its readers may still read the verified bytes. */
    public void complete() {
        isComplete = true;
        close();
    }

    /** Returns true once the partial file is closed. It may be a kept file then. */
    public boolean isClosed() {
        return isClosed;
    }

    /** Stops the relaying, because a peer got bytes that differ from those that were written. */
    public void doubt() {
        isDoubted = true;
        changed();
    }

    public boolean isDoubted() {
        return isDoubted;
    }

    /** Returns true if {@code peer} may wait for this file. */
    public boolean isFor(NodeId peer) {
        return !isDoubted && isFor.test(peer);
    }

    /** Returns true once a member has fetched from this file. */
    boolean hadReader() {
        return hadReader;
    }

    /** Opens the file for reading. Returns null if it has left {@code partial/}. Blocks on the disk. */
    public @Nullable Reader open() throws StorageException {
        hadReader = true;
        int before = truncations;
        Disk.Reader in = disk.read(place);
        return in == null ? null : new Reader(in, before);
    }

    /** Reads the verified bytes, also after the complete file was renamed. Used by one thread. */
    public final class Reader implements AutoCloseable {
        private final Disk.Reader in;
        private final int truncationsBefore;

        private Reader(Disk.Reader in, int truncationsBefore) {
            this.in = in;
            this.truncationsBefore = truncationsBefore;
        }

        public long verifiedBytes() {
            return verifiedBytes;
        }

        public Arrival arrival() {
            return Arrival.this;
        }

        /** Returns true if the bytes were withdrawn, or if the file was closed before it was complete. */
        public boolean isBroken() {
            return isDoubted
                    || truncations != truncationsBefore
                    || (isClosed && !isComplete && verifiedBytes < sizeBytes);
        }

        /**
         * The digest of the bytes before the chunk boundary {@code offset}; null if they are not verified, or if
         * {@link #isBroken}.
         */
        public @Nullable Sha256 digestUpTo(long offset) {
            synchronized (Arrival.this) {
                if (offset > verifiedBytes || isBroken()) {
                    return null;
                }
                return offset == 0 ? Sha256.OF_EMPTY : digests.get((int) PrefixDigests.chunks(offset) - 1);
            }
        }

        /**
         * Like {@link Disk.Reader#read}. The write of a verified chunk may still be in flight, so the file can end
         * early for a moment.
         */
        public int read(ByteBuffer target, long position) throws StorageException {
            return in.read(target, position);
        }

        @Override
        public void close() {
            in.close();
        }
    }
}
