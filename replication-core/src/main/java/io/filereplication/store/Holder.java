package io.filereplication.store;

import io.filereplication.FileEntry;
import io.filereplication.StorageException;
import io.filereplication.disk.Names;
import io.filereplication.store.Kept.Trust;
import io.filereplication.store.PromiseResult.Declined;
import io.filereplication.store.PromiseResult.Promised;
import io.filereplication.store.PullStore.Evidence;
import io.filereplication.store.PullStore.HashedCopy;
import io.filereplication.store.PullStore.Presence;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes all promises of this node. A promise says that a verified file is durable here, and stays until the current
 * round is over. A put is acknowledged only after a quorum holds its bytes.
 *
 * <pre>
 *   the request is for     the holder calls
 *   new bytes              hashAndPromise, which finds no copy. After the fetch: promise(VERIFIED_FOR_PUT)
 *   bytes that are here    hashAndPromise, and then promise(VERIFIED_FOR_PUT)
 *   a move or a copy       promise(REGISTERED_OR_PROMISED). If that is declined, one of the rows above applies
 * </pre>
 *
 * <p>A promise is a claim on a name in {@code kept/} ({@link Kept}), so the {@link Collector} spares the file. The
 * claim exists only in memory: after a restart, every kept file counts as promised. The name must be durable, though.
 * Only {@link #promise} fsyncs the directory, so no other method returns a round that could be sent to a member.
 *
 * <p>Thread-safe, without a lock of its own. {@link KeptFiles#promise} checks the file, reads the round and records the
 * claim under the lock of the name, which the collector also takes to delete the file.
 */
final class Holder {
    private static final Logger LOG = LoggerFactory.getLogger(Holder.class);

    private final StoreParts parts;
    private final Journal journal;
    private final KeptFiles kept;
    private final ContentInspector contents;
    private final Reuse reuse;

    Holder(StoreParts parts, ContentInspector contents, Reuse reuse) {
        this.parts = parts;
        this.journal = parts.journal();
        this.kept = parts.kept();
        this.contents = contents;
        this.reuse = reuse;
    }

    /** See {@link PullStore#promise}. */
    List<PromiseResult> promise(List<FileEntry> puts, Evidence evidence) {
        if (puts.isEmpty()) {
            return List.of();
        }
        try {
            List<PromiseResult> results = new ArrayList<>(puts.size());
            for (FileEntry put : puts) {
                PromiseResult result = switch (evidence) {
                    case VERIFIED_FOR_PUT -> promiseKeptOrPublished(put);
                    case REGISTERED_OR_PROMISED -> promiseTrusted(put);
                };
                if (result.isPromised()) {
                    reuse.held(put);
                }
                results.add(result);
            }
            kept.sync();
            return List.copyOf(results);
        } catch (StorageException e) {
            parts.log().failure(LOG, "cannot make files durable for another member; that member will ask again", e);
            return Collections.nCopies(puts.size(), Declined.DISK_FAILED);
        }
    }

    private PromiseResult promiseKeptOrPublished(FileEntry put) throws StorageException {
        PromiseResult result = kept.promise(put);
        return result.isPromised() ? result : promisePublished(put);
    }

    /**
     * Promises a copy that needs no new hash. Tries the kept or published file of the put's own path first, and then
     * links a file with the same content from another path.
     */
    private PromiseResult promiseTrusted(FileEntry put) throws StorageException {
        PromiseResult result = hasTrustedKeptFile(put) ? promiseKeptOrPublished(put) : promisePublished(put);
        return result.isPromised() ? result : promiseAndRelease(reuse.link(put), put);
    }

    /**
     * Returns true if the kept file is registered, or already promised to this put. A file that another put has left
     * behind does not count, because it may have been damaged since it was hashed.
     */
    private boolean hasTrustedKeptFile(FileEntry put) {
        Kept file = kept.get(Names.of(put));
        return file != null && (file.isPromisedTo(put) || reuse.isRegistered(file));
    }

    /** Links the published file into {@code kept/}, because a program may replace the file at its path. */
    private PromiseResult promisePublished(FileEntry put) {
        // The round is read before the lookup. If the file loses its path afterwards, the switch keeps the file at
        // least until this round is over.
        Promised promised = new Promised(parts.host().round().getAsLong());
        try {
            PublishedFile file = contents.lookUp(put) == Presence.HERE ? journal.get(put.path()) : null;
            if (file == null || !file.has(put)) {
                return Declined.NO_VERIFIED_COPY;
            }
            // Linking a published file also claims the new name for the current round.
            Kept secondName = kept.link(put.path().value(), Names.of(put), file.stamp(), put.path(), Trust.STALE);
            parts.collector().release(secondName);
            return promised;
        } catch (StorageException e) {
            // Without hard links, the promise relies on the path. Any other failure means that a switch has removed
            // the file, or that the disk cannot reach or link it now.
            return e.kind() == StorageException.Kind.NO_LINKS ? promised : Declined.NO_VERIFIED_COPY;
        }
    }

    /** The promise precedes the release, so that the collector never finds the file without a claim. */
    private PromiseResult promiseAndRelease(@Nullable Kept linked, FileEntry put) throws StorageException {
        try {
            return linked == null ? Declined.NO_VERIFIED_COPY : kept.promise(put);
        } finally {
            kept.release(linked);
        }
    }

    /** See {@link PullStore#hashAndPromise}. */
    HashedCopy hashAndPromise(FileEntry put, LongConsumer progress) throws StorageException {
        PublishedFile published = journal.get(put.path());
        if (published != null && contents.rehashPublished(put.path(), put.sha256(), progress)) {
            contents.checkOlderCopy(put.path(), put.sha256(), published.stamp());
            return HashedCopy.PUBLISHED;
        }
        return hashAndPromiseKept(put, progress).isPromised() ? HashedCopy.PROMISED : HashedCopy.NONE;
    }

    /** Tries the kept file of the put's path, then equal registered files, and then other kept files and the trash. */
    private PromiseResult hashAndPromiseKept(FileEntry put, LongConsumer progress) throws StorageException {
        // A damaged file becomes doubtful under all its names, so each attempt finds a different file.
        for (int attempt = 0; attempt <= Reuse.MAX_SOURCES; attempt++) {
            Kept existing = kept.use(Names.of(put));
            Kept file = existing == null ? reuse.link(put) : existing;
            if (file == null) {
                break;
            }
            try {
                if (contents.hash(file, put.path(), put.sha256(), Trust.VERIFIED, progress) != null) {
                    return kept.promise(put);
                }
            } catch (StorageException e) {
                kept.doubt(file.name());
                contents.doubt(put.sha256(), file.lastSeen());
                throw e;
            } finally {
                kept.release(file);
            }
        }
        return promiseAndRelease(reuse.linkUnregistered(put, progress), put);
    }

    /**
     * Promises a deleted file that this node has hashed for its own restore. The caller fsyncs {@code kept/}.
     *
     * @return false if the file is gone or is no longer verified
     */
    boolean promiseRestored(FileEntry deleted) throws StorageException {
        PromiseResult result = kept.promise(deleted);
        // The entry identifies the original put, which has ended. A later restore must not rely on this hash.
        kept.update(Names.of(deleted), file -> file.putEnded(deleted));
        return result.isPromised();
    }
}
