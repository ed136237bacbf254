package io.filereplication.store;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.PrefixDigests;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.DigestStore;
import io.filereplication.disk.Disk;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Hashes a file again whose digests or checksums are lost. Each hash has a thread of its own, so it delays only the
 * readers of its file. They share it, and it continues if they give up. Thread-safe.
 */
final class DigestRebuilder {
    /** Only the length of one wait, which is repeated until the hash ends. */
    private static final Duration WAIT = Duration.ofMinutes(1);

    /** A content of a path. */
    record Content(FilePath path, Sha256 sha256, long sizeBytes) {
        Content(FileEntry entry) {
            this(entry.path(), entry.sha256(), entry.sizeBytes());
        }
    }

    /** Opens the copy that a reader would get, or returns null if there is none. */
    @FunctionalInterface
    interface Copies {
        Disk.@Nullable Reader read(Content content) throws StorageException;
    }

    private final StoreParts parts;
    private final ContentInspector contents;
    private final Copies copies;

    /** Guarded by this, like the next field. */
    private final Map<Content, CompletableFuture<Optional<PrefixDigests>>> running = new LinkedHashMap<>();

    private boolean isClosed;

    DigestRebuilder(StoreParts parts, ContentInspector contents, Copies copies) {
        this.parts = parts;
        this.contents = contents;
        this.copies = copies;
    }

    /** Starts the hash, or joins the running one. The result is empty if the file is damaged or gone. */
    CompletableFuture<Optional<PrefixDigests>> start(Content content) {
        CompletableFuture<Optional<PrefixDigests>> result = new CompletableFuture<>();
        synchronized (this) {
            if (isClosed) {
                return CompletableFuture.failedFuture(closed(content));
            }
            CompletableFuture<Optional<PrefixDigests>> earlier = running.putIfAbsent(content, result);
            if (earlier != null) {
                return earlier.copy();
            }
        }
        parts.host().hashing().execute(() -> run(content, result));
        return result.copy();
    }

    /** Like {@link #start}, but waits for the result. */
    @Nullable
    PrefixDigests await(Content content) throws StorageException {
        CompletableFuture<Optional<PrefixDigests>> result = start(content);
        try {
            while (!result.isDone()) {
                var _ = parts.host().scheduler().await(result, WAIT);
            }
        } catch (InterruptedException e) {
            throw ContentInspector.interrupted("The wait for the checksums of " + content.path(), e);
        }
        if (result.isCompletedExceptionally()) {
            Throwable failure = result.exceptionNow();
            throw new StorageException(
                    "Cannot rebuild the checksums of " + content.path() + ": " + failure.getMessage(), failure);
        }
        return result.resultNow().orElse(null);
    }

    private void run(Content content, CompletableFuture<Optional<PrefixDigests>> result) {
        try {
            PrefixDigests found = rebuild(content);
            forget(content); // first, so that no reader of a repaired file gets the result for the damaged one
            result.complete(Optional.ofNullable(found));
        } catch (Throwable e) {
            forget(content);
            result.completeExceptionally(e);
            if (e instanceof Error error) {
                throw error;
            }
        }
    }

    private synchronized void forget(Content content) {
        running.remove(content);
    }

    private @Nullable PrefixDigests rebuild(Content content) throws StorageException, InterruptedException {
        PrefixDigests known = parts.digests().find(content.sha256(), content.sizeBytes());
        if (DigestStore.isComplete(known)) {
            return known; // another hash has ended meanwhile
        }
        try (Disk.Reader in = copies.read(content)) {
            PrefixDigests found = in == null ? null : contents.rebuildDigests(in, content.path(), content.sha256(), 0);
            if (found != null) {
                parts.digests().remember(found); // the stored ones may be unreadable
            }
            return found;
        }
    }

    private static StorageException closed(Content content) {
        return new StorageException("Cannot hash " + content.path() + ", because the node has closed its disk");
    }

    /** Fails the waiting readers, because a closed scheduler drops its tasks. */
    void close() {
        Map<Content, CompletableFuture<?>> results;
        synchronized (this) {
            isClosed = true;
            results = new LinkedHashMap<>(running);
        }
        results.forEach((content, result) -> result.completeExceptionally(closed(content)));
    }
}
