package io.filereplication.fetch;

import io.filereplication.FileEntry;
import io.filereplication.PrefixDigests;
import io.filereplication.PrefixHasher;
import io.filereplication.StorageException;
import io.filereplication.disk.Arrival;
import io.filereplication.disk.FileHasher;
import io.filereplication.disk.PartialFile;
import java.nio.ByteBuffer;
import java.util.OptionalLong;
import java.util.function.BooleanSupplier;
import java.util.function.LongConsumer;

/**
 * A partial file with the running hash of its bytes, so that a fetch continues where an earlier attempt or another peer
 * stopped. Call {@link #resume} once, then fetch {@link #item} from one peer after another until {@link #isComplete}.
 *
 * <p>Used by one thread at a time. Blocks on the disk. After a {@link StorageException}, only close or discard the
 * partial file.
 */
public final class ResumableFile {
    private static final int READ_BYTES = 256 << 10;

    private final PartialFile partial;
    private PrefixHasher hasher = new PrefixHasher();

    /** The caller still closes {@code partial}. */
    public ResumableFile(PartialFile partial) {
        this.partial = partial;
    }

    /**
     * Returns a resumable file for {@code renamed}, which has the same bytes as this file, and reuses the running hash.
     * If the bytes do not fit the new entry, the hash starts empty, and the caller must call {@link #resume}.
     */
    public ResumableFile continuedIn(PartialFile renamed) {
        ResumableFile next = new ResumableFile(renamed);
        FileEntry entry = renamed.entry();
        if (position() == renamed.length()
                && (position() < entry.sizeBytes() || entry.hasContent(hasher.digestSoFar(), position()))) {
            next.hasher = hasher;
        }
        return next;
    }

    /** The number of hashed bytes. */
    public long position() {
        return hasher.position();
    }

    public PartialFile partial() {
        return partial;
    }

    /**
     * Hashes the complete chunks that earlier attempts have left, and drops the bytes after them. A file that has its
     * full size but the wrong content restarts from zero, because no prefix of it can be trusted.
     *
     * @param onProgress runs after each hashed piece, because a very large file takes minutes
     * @return the number of hashed bytes, or empty if {@code cancelled} returned true. The file cannot be fetched then
     */
    public OptionalLong resume(Runnable onProgress, BooleanSupplier cancelled)
            throws StorageException, InterruptedException {
        long size = partial.entry().sizeBytes();
        long length = partial.length();
        long useful = length > size ? 0 : length == size ? size : length - length % PrefixDigests.CHUNK_BYTES;
        if (useful < length) {
            partial.truncate(useful);
        }
        FileHasher.read(
                FileHasher.interruptible(
                        "a partial file", (target, at) -> cancelled.getAsBoolean() ? -1 : partial.read(target, at)),
                useful,
                ByteBuffer.allocate((int) Math.min(READ_BYTES, useful)),
                hasher::update,
                piece -> onProgress.run());
        if (hasher.position() < useful) {
            if (cancelled.getAsBoolean()) {
                return OptionalLong.empty();
            }
            restart();
            return OptionalLong.of(0);
        }
        if (useful == size && !isComplete()) {
            restart();
        }
        return OptionalLong.of(useful);
    }

    /** The request for the missing bytes; see {@link FetchItem#onAppended}. */
    public FetchItem item(LongConsumer onAppended, BooleanSupplier cancelled) {
        return new FetchItem(
                partial.entry(),
                partial,
                hasher,
                cancelled,
                null,
                partial.entry()::sizeBytes,
                onAppended,
                sign -> {},
                null);
    }

    /**
     * Prepares the next fetch after a failed one. A peer can only continue after a complete chunk that was both written
     * and hashed.
     */
    public void restartUnlessResumable() throws StorageException {
        long hashed = hasher.position();
        if (hashed != partial.length() || hashed % PrefixDigests.CHUNK_BYTES != 0) {
            restart();
        }
    }

    /** Drops all bytes. */
    public void restart() throws StorageException {
        partial.truncate(0);
        hasher = new PrefixHasher();
    }

    /** Returns true if the hashed bytes have the size and the digest of the entry. */
    public boolean isComplete() {
        FileEntry entry = partial.entry();
        return entry.hasContent(hasher.digestSoFar(), hasher.position());
    }

    /** Tells {@code arrival} that the hashed bytes are verified and appended. */
    public void announceTo(Arrival arrival) {
        arrival.verified(hasher);
    }

    /** The digests of the hashed bytes. */
    public PrefixDigests digests() {
        return hasher.digests();
    }
}
