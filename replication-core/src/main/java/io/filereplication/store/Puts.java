package io.filereplication.store;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.OpenFile;
import io.filereplication.PrefixDigests;
import io.filereplication.PrefixHasher;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Arrival;
import io.filereplication.disk.Disk;
import io.filereplication.disk.Disk.Seen;
import io.filereplication.disk.FileHasher;
import io.filereplication.disk.FileHasher.Hashed;
import io.filereplication.disk.FileStamp;
import io.filereplication.disk.Names;
import io.filereplication.disk.OpenBytes;
import io.filereplication.disk.SpaceReservations;
import io.filereplication.disk.VerifiedFile;
import io.filereplication.log.NodeLog;
import io.filereplication.store.PutStore.Placed;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.Lock;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Keeps the bytes of this node's puts until the outcome of their registration is known. Thread-safe. */
final class Puts {
    /** Prefix of a put's file in {@code partial/}. */
    static final String PUT = "put-";

    private static final Logger LOG = LoggerFactory.getLogger(Puts.class);

    private final StoreParts parts;
    private final int maxPuts;
    private final Disk disk;
    private final KeptFiles kept;
    private final ForeignFiles foreign;
    private final FileHasher hasher;
    private final NodeLog log;
    private final ContentInspector contents;
    private final Reuse reuse;
    private final Holder holder;
    private final AtomicInteger puts = new AtomicInteger();
    private final AtomicLong nextPut = new AtomicLong();
    /** Complete files that are not durable yet, by the name that they will have in {@code kept/}. */
    private final Map<String, Written> unsynced = new ConcurrentHashMap<>();
    /** The chunks of running puts that peers may prefetch, keyed by upload id. */
    private final Map<Sha256, Arrival> uploads = new ConcurrentHashMap<>();

    /** @param maxPuts maximum number of concurrent puts */
    Puts(StoreParts parts, ContentInspector contents, Reuse reuse, Holder holder, int maxPuts) {
        this.parts = parts;
        this.maxPuts = maxPuts;
        this.disk = parts.disk();
        this.kept = parts.kept();
        this.foreign = parts.foreign();
        this.hasher = parts.hasher();
        this.log = parts.log();
        this.contents = contents;
        this.reuse = reuse;
        this.holder = holder;
    }

    /** See {@link PutStore#beginPut}. */
    PutFile beginPut(FilePath path, long sizeHint) throws StorageException {
        beginPut(maxPuts);
        try {
            return new Putting(path, sizeHint);
        } catch (Throwable e) {
            puts.decrementAndGet();
            throw e;
        }
    }

    /** See {@link PutStore#concatenate}. */
    PendingFile concatenate(FilePath path, List<FileEntry> list, PutStore.Sources sources)
            throws IOException, StorageException, InterruptedException {
        beginPut(maxPuts);
        long sizeBytes = list.stream().mapToLong(FileEntry::sizeBytes).sum();
        try (Concatenation concatenation = parts.concatenations()
                        .begin(list.stream().map(Recipe.Part::of).toList(), null);
                SpaceReservations.Reservation space = parts.space().reserve(sizeBytes - concatenation.sizeBytes())) {
            for (FileEntry part : list.subList(concatenation.count(), list.size())) {
                try (OpenFile in = sources.open(part)) {
                    if (!concatenation.appendChecked(part, in::read, space)) {
                        contents.damageWasRead(part, in);
                        throw VerifiedFile.damaged(part);
                    }
                }
            }
            Written written = new Written(path, concatenation.name, concatenation.digests(), concatenation.open(space));
            concatenation.detach();
            unsynced.put(Names.of(path, written.sha256()), written);
            return written;
        } catch (Throwable e) {
            puts.decrementAndGet();
            throw e;
        }
    }

    boolean isPutting() {
        return puts.get() > 0;
    }

    private void beginPut(int max) throws StorageException {
        if (puts.incrementAndGet() > max) {
            puts.decrementAndGet();
            throw new StorageException(
                    StorageException.Kind.BUSY,
                    max + " puts are under way on this node, which is the limit: try again when one of them has"
                            + " ended");
        }
    }

    /** Opens the bytes of a put that is not durable yet. After a null, the caller finds the file if it was kept. */
    @Nullable
    OpenFile open(FilePath path, Sha256 sha256, long sizeBytes) throws StorageException {
        Written put = unsynced.isEmpty() ? null : unsynced.get(Names.of(path, sha256));
        if (put == null || put.sizeBytes() != sizeBytes) {
            return null;
        }
        Disk.Reader in = disk.read(Names.inPartial(put.name));
        if (in == null) {
            put.awaitRecord();
            return null;
        }
        return new OpenBytes(path, put.content, in);
    }

    /** The bytes of the running put with this upload id, or null. */
    @Nullable
    Arrival upload(Sha256 id) {
        return uploads.get(id);
    }

    private final class Putting implements PutFile {
        private final FilePath path;
        private final String name = PUT + nextPut.incrementAndGet();
        private final PrefixHasher hasher = new PrefixHasher();
        private final SpaceReservations.Reservation reserved;
        private final Disk.Writer out;
        private @Nullable BiConsumer<Sha256, Arrival> onChunk;
        /** The id under which peers prefetch this put. Null until the first chunk is offered to them. */
        private @Nullable Sha256 uploadId;

        /** The published files that may have the same content: the one at this path, and a few of the same size. */
        private final List<FilePath> possibleDuplicates = new ArrayList<>();

        private boolean ended;

        Putting(FilePath path, long sizeHint) throws StorageException {
            possibleDuplicates.add(path);
            if (ContentIndex.covers(sizeHint)) {
                parts.journal().pathsWithSize(sizeHint).limit(Reuse.MAX_SOURCES).forEach(possibleDuplicates::add);
            }
            this.path = path;
            this.reserved = parts.space().reserve(sizeHint);
            parts.partials().begin(name);
            try {
                this.out = reserved.create(() -> parts.writeback().write(Names.inPartial(name)));
            } catch (Throwable e) {
                reserved.close();
                parts.partials().end(name);
                throw e;
            }
        }

        @Override
        public void write(ByteBuffer bytes) throws StorageException {
            if (ended) {
                throw new IllegalStateException("The put of " + path + " has ended");
            }
            reserved.use(bytes.remaining());
            ByteBuffer toHash = bytes.duplicate();
            out.write(bytes, out.length());
            while (toHash.hasRemaining()) {
                int toBoundary = PrefixDigests.CHUNK_BYTES - (int) (hasher.position() % PrefixDigests.CHUNK_BYTES);
                int count = Math.min(toBoundary, toHash.remaining());
                hasher.update(toHash.slice(toHash.position(), count));
                toHash.position(toHash.position() + count);
                if (count == toBoundary && onChunk != null && !beginsLikePublished()) {
                    offerChunk(onChunk);
                }
            }
        }

        @Override
        public void offer(BiConsumer<Sha256, Arrival> listener) {
            onChunk = listener;
        }

        private boolean beginsLikePublished() {
            while (!possibleDuplicates.isEmpty() && !beginsLike(possibleDuplicates.get(0))) {
                possibleDuplicates.remove(0);
            }
            return !possibleDuplicates.isEmpty();
        }

        private boolean beginsLike(FilePath published) {
            PublishedFile file = parts.journal().get(published);
            if (file == null || file.entry().sizeBytes() < hasher.position()) {
                return false;
            }
            try {
                PrefixDigests known =
                        parts.digests().find(file.entry().sha256(), file.entry().sizeBytes());
                return known != null && known.upTo(hasher.position()).equals(hasher.digestSoFar());
            } catch (StorageException e) {
                LOG.debug("Cannot compare the put of {} with the published file", path, e);
                return false;
            }
        }

        private void offerChunk(BiConsumer<Sha256, Arrival> listener) {
            if (uploadId == null) {
                String unique = parts.host().self() + " " + parts.now() + " " + name;
                uploadId = Sha256.of(Sha256.newDigest().digest(unique.getBytes(StandardCharsets.UTF_8)));
            }
            Arrival upload = uploads.computeIfAbsent(
                    uploadId, id -> new Arrival(disk, Names.inPartial(name), Arrival.UNKNOWN_SIZE, peer -> true));
            upload.verified(hasher);
            listener.accept(uploadId, upload);
        }

        private void end(boolean isAbandoned) {
            ended = true;
            reserved.close();
            Arrival upload = uploadId == null ? null : uploads.remove(uploadId);
            if (upload != null && isAbandoned) {
                upload.close();
                upload.withdraw();
            } else if (upload != null) {
                upload.complete();
            }
        }

        @Override
        public PendingFile finish() {
            if (ended || out.length() != hasher.position()) {
                throw new IllegalStateException("The put of " + path + " has ended or failed");
            }
            end(false);
            Written written = new Written(path, name, hasher.digests(), out);
            unsynced.put(Names.of(path, written.sha256()), written);
            return written;
        }

        @Override
        public void close() {
            if (!ended) {
                end(true);
                drop(name, out);
            }
        }
    }

    /** Deletes the bytes of a put. */
    private void drop(String name, Disk.Writer out) {
        out.close();
        try {
            disk.delete(Names.inPartial(name));
        } catch (StorageException e) {
            log.failure(LOG, "cannot delete the bytes of an abandoned put; the next start deletes them", e);
        } finally {
            parts.partials().end(name);
            puts.decrementAndGet();
        }
    }

    /** Base class for the completely written file of a put, in either {@code partial/} or {@code kept/}. */
    private abstract class Complete implements PendingFile {
        final FilePath path;
        final Sha256 sha256;
        private final long sizeBytes;

        Complete(FilePath path, Sha256 sha256, long sizeBytes) {
            this.path = path;
            this.sha256 = sha256;
            this.sizeBytes = sizeBytes;
        }

        @Override
        public FilePath path() {
            return path;
        }

        @Override
        public Sha256 sha256() {
            return sha256;
        }

        @Override
        public long sizeBytes() {
            return sizeBytes;
        }

        @Override
        public void registered(FileEntry entry) {
            parts.trashClaims().registered(entry);
        }
    }

    /** A complete file in {@code partial/}, until {@link #sync} has made it durable and moved it to {@code kept/}. */
    private final class Written extends Complete {
        private final String name;
        private final PrefixDigests content;
        private final Disk.Writer out;
        /** The durable file in {@code kept/}; null until {@link #syncBytes} has succeeded. */
        private volatile @Nullable PendingFile synced;

        /** Held while the bytes are synced or the file is closed, because a worker may do the former. */
        private final Lock lock = parts.host().scheduler().newLock();
        /** The value of {@link KeptFiles#lastChange} after the file was renamed into {@code kept/}. */
        private long nameChange;

        private @Nullable StorageException failure;
        private boolean isOver;

        Written(FilePath path, String name, PrefixDigests content, Disk.Writer out) {
            super(path, content.whole(), content.sizeBytes());
            this.name = name;
            this.content = content;
            this.out = out;
        }

        @Override
        public boolean syncBytes() {
            lock.lock();
            try {
                return isOver ? synced != null : syncAndKeep();
            } finally {
                lock.unlock();
            }
        }

        /** Waits for a running {@link #syncBytes}, which records the kept file only after it has renamed it. */
        @SuppressWarnings("LockNotBeforeTry") // nothing runs under the lock
        void awaitRecord() {
            lock.lock();
            lock.unlock();
        }

        private boolean syncAndKeep() {
            String keptName = Names.of(path, content.whole());
            try {
                FileStamp stamp = out.sync();
                out.close();
                // If the same content is already published, verify that file, so that the new bytes replace it if it is
                // corrupt.
                var _ = contents.rehashPublished(path, sha256(), ContentInspector.NO_PROGRESS);
                parts.saveDigests(content);
                Kept file = reuse.keepVerified(name, keptName, path, stamp);
                synced = new Durable(file, path, sha256(), sizeBytes());
                nameChange = kept.lastChange();
            } catch (StorageException e) {
                fail(e);
                return false;
            }
            isOver = true;
            unsynced.remove(keptName, this);
            parts.partials().end(name);
            return true;
        }

        @Override
        public void sync() throws StorageException {
            if (!syncBytes()) {
                throw failure == null ? new StorageException("The put of " + path + " was closed") : failure;
            }
            try {
                kept.sync(nameChange);
            } catch (StorageException e) {
                fail(e);
                throw e;
            }
        }

        @Override
        public void requireIntact() throws StorageException {
            PendingFile file = synced;
            if (file != null) {
                file.requireIntact();
            }
        }

        /**
         * Fails the put and deletes its bytes. Retrying is unsafe, because a second fsync can succeed even though the
         * first one lost data.
         */
        private void fail(StorageException cause) {
            release();
            synced = null;
            failure = cause;
        }

        @Override
        public void close() {
            lock.lock();
            try {
                release();
            } finally {
                lock.unlock();
            }
        }

        private void release() {
            PendingFile file = synced;
            if (file != null) {
                file.close();
            } else if (!isOver) {
                isOver = true;
                unsynced.remove(Names.of(path, content.whole()), this);
                drop(name, out);
            }
        }
    }

    /** The file of a put once it is in {@code kept/}. */
    private class Durable extends Complete {
        private final Kept file;
        private boolean closed;

        Durable(Kept file, FilePath path, Sha256 sha256, long sizeBytes) {
            super(path, sha256, sizeBytes);
            this.file = file;
        }

        @Override
        public boolean syncBytes() {
            return true;
        }

        @Override
        public void sync() throws StorageException {}

        @Override
        public void requireIntact() throws StorageException {
            Kept current = kept.get(file.name());
            // On a disk without hard links, a switch may have renamed the kept file to its path, so check the published
            // file instead.
            PublishedFile published = current == null ? parts.journal().get(path) : null;
            boolean isIntact = current == null
                    ? published != null
                            && published.entry().sha256().equals(sha256)
                            && contents.lookUp(published.entry()) == PullStore.Presence.HERE
                    : (current.isLinked() ? kept.stat(current.name()) : current.stamp()) != null
                            || contents.digestsOf(current, path, sha256) != null;
            if (!isIntact) {
                throw new StorageException(
                        StorageException.Kind.CHANGED,
                        "Another program has changed " + path
                                + " on this node before the change was committed: put the file again");
            }
        }

        @Override
        public void close() {
            synchronized (this) {
                if (closed) {
                    return;
                }
                closed = true;
            }
            release();
        }

        /** Releases the kept file and the put's slot. Called only by the first {@link #close}. */
        void release() {
            puts.decrementAndGet();
            parts.collector().release(file);
        }
    }

    /** A file that is being registered in place. Repairs leave its path alone until this object is closed. */
    private final class InPlace extends Durable {
        InPlace(Kept file, FilePath path, Sha256 sha256, long sizeBytes) {
            super(file, path, sha256, sizeBytes);
        }

        @Override
        void release() {
            foreign.registrationEnded(path);
            super.release();
        }
    }

    /** See {@link PutStore#keepPlaced(List)}. */
    List<Placed> keepPlaced(List<FilePath> paths) {
        // A batch may use only half of the limit, so that other puts can still begin.
        int max = paths.size() == 1 ? maxPuts : Math.max(1, maxPuts / 2);
        List<Placing> files = paths.stream().map(Placing::new).toList();
        try {
            Map<String, Boolean> reachable = new ConcurrentHashMap<>();
            Set<String> writable = ConcurrentHashMap.newKeySet();
            Map<String, String> listed = new ConcurrentHashMap<>();
            var scheduler = parts.host().scheduler();
            scheduler.forEach(files, file -> file.attempt(() -> file.read(max, reachable, listed, writable)));
            Map<String, Optional<StorageException>> synced = new HashMap<>();
            files.forEach(file -> file.attempt(() -> file.keep(synced)));
            syncNames(files);
            return files.stream().map(Placing::result).toList();
        } catch (Throwable e) {
            files.forEach(Placing::release);
            throw e;
        }
    }

    private void syncNames(List<Placing> files) {
        try {
            kept.sync();
        } catch (StorageException e) {
            files.forEach(file -> file.fail(e));
        }
    }

    /** One step in preparing a file for in-place registration. */
    @FunctionalInterface
    private interface Step {
        void run() throws StorageException, InterruptedException;
    }

    /** Prepares one file for in-place registration: hashes it, fsyncs it, and links or copies it into {@code kept/}. */
    private final class Placing {
        private final FilePath path;
        private @Nullable Hashed found;
        private boolean hasFailedSync;
        /** True if the file counts against the limit of concurrent puts. */
        private boolean isCounted;

        private @Nullable PendingFile result;
        private @Nullable StorageException failure;

        Placing(FilePath path) {
            this.path = path;
        }

        /** Runs a step unless an earlier one has failed. */
        void attempt(Step step) {
            if (failure != null) {
                return;
            }
            try {
                step.run();
            } catch (StorageException e) {
                fail(e);
            } catch (InterruptedException e) {
                fail(ContentInspector.interrupted("Keeping " + path, e));
            }
        }

        void fail(StorageException cause) {
            failure = failure == null ? cause : failure;
            release();
        }

        void release() {
            if (result != null) {
                result.close();
                result = null;
            } else if (isCounted) {
                foreign.registrationEnded(path);
                puts.decrementAndGet();
            }
            isCounted = false;
        }

        Placed result() {
            return new Placed(result, failure);
        }

        /** Hashes the file and makes its bytes durable. */
        void read(int maxConcurrent, Map<String, Boolean> reachable, Map<String, String> listed, Set<String> writable)
                throws StorageException, InterruptedException {
            beginPut(maxConcurrent);
            foreign.registrationBegun(path);
            isCounted = true;
            Hashed hashed;
            try (Disk.Reader in = open(reachable, listed)) {
                if (in == null) {
                    throw new StorageException("File " + path + " does not exist in the storage root");
                }
                disk.requireChangeable(path.value(), writable);
                disk.admitReaders(path.value());
                hashed = hasher.hash(path.value(), in, 0);
            }
            requireNotDisplaced(hashed);
            // If an earlier fsync of the file has failed, only a copy can be trusted.
            hasFailedSync = foreign.hasFailedSync(path, hashed.stamp());
            if (!hasFailedSync) {
                contents.syncBytes(path, hashed.stamp());
            }
            found = hashed;
        }

        /** Throws if this node has put the hashed file in place of the program's file, and their bytes differ. */
        private void requireNotDisplaced(Hashed hashed) throws StorageException, InterruptedException {
            String name = kept.displacedBy(path, hashed.stamp());
            if (name != null && !hasSameBytes(Names.inKept(name), hashed)) {
                throw new StorageException(
                        StorageException.Kind.CHANGED,
                        "This node has replaced your file " + path + " with the registered version, and has kept it as "
                                + Names.inKept(name) + " below the storage root. Nothing was registered: move it back"
                                + " and register it at once, or delete it");
            }
        }

        private boolean hasSameBytes(String place, Hashed hashed) throws StorageException, InterruptedException {
            Sha256 content = hashed.digests().whole();
            try (Disk.Reader in = disk.read(place)) {
                if (in == null) {
                    return true; // it has just been deleted as a duplicate
                }
                return in.stamp().sizeBytes() == hashed.stamp().sizeBytes()
                        && hasher.hash(place, in, 0).digests().whole().equals(content);
            }
        }

        private Disk.@Nullable Reader open(Map<String, Boolean> reachable, Map<String, String> listed)
                throws StorageException {
            try {
                return contents.open(path, reachable, listed);
            } catch (StorageException e) {
                disk.requireOwn(path.value());
                throw e;
            }
        }

        /**
         * Fsyncs the file's parent directories, and links or copies the file into {@code kept/}.
         *
         * @param synced the result of each directory fsync that this batch has already done
         */
        void keep(Map<String, Optional<StorageException>> synced) throws StorageException {
            Hashed hashed = Objects.requireNonNull(found, "found");
            for (String directory : hasFailedSync ? List.<String>of() : Names.directoriesOf(path)) {
                Optional<StorageException> failed = synced.computeIfAbsent(directory, this::sync);
                if (failed.isPresent()) {
                    throw failed.get();
                }
            }
            Sha256 content = hashed.digests().whole();
            // If a link will be made, KeptFiles.link checks that the file is unchanged. Otherwise check here.
            String name = Names.of(path, content);
            boolean isLinked = !hasFailedSync && kept.get(name) == null;
            Seen seen = isLinked ? null : disk.stat(path.value());
            if (hashed.digests().sizeBytes() != hashed.stamp().sizeBytes()
                    || (!isLinked && (seen == null || !seen.stamp().equals(hashed.stamp())))) {
                throw changed();
            }
            PublishedFile replaced = parts.journal().get(path);
            if (replaced != null && !replaced.stamp().equals(hashed.stamp())) {
                // Mark the old file as overwritten now, because its content may be registered again before the new file
                // is published, and must not count as present.
                parts.journal().overwritten(replaced, hashed.stamp());
            }
            contents.checkOlderCopy(path, content, hashed.stamp());
            parts.saveDigests(hashed.digests());
            Kept file = hasFailedSync ? contents.copy(path, content) : linkOrCopy(path, name, hashed.stamp(), content);
            result = new InPlace(file, path, content, hashed.digests().sizeBytes());
            disk.makeReadOnly(path.value());
        }

        private StorageException changed() {
            return new StorageException(
                    StorageException.Kind.CHANGED,
                    "File " + path + " changed while it was hashed: register it when no other program writes to it");
        }

        private Optional<StorageException> sync(String directory) {
            try {
                disk.sync(directory);
                return Optional.empty();
            } catch (StorageException e) {
                return Optional.of(e);
            }
        }
    }

    private Kept linkOrCopy(FilePath path, String name, FileStamp stamp, Sha256 content) throws StorageException {
        try {
            return kept.link(path.value(), name, stamp, path, Kept.Trust.VERIFIED);
        } catch (StorageException e) {
            if (e.kind() != StorageException.Kind.NO_LINKS) {
                throw e;
            }
            // Fall back to a copy only if the file system lacks hard links. Reject a file that another user owns,
            // because views and backups could not link it either.
            disk.requireOwn(path.value());
            Kept file = contents.copy(path, content);
            foreign.add(path, stamp, content);
            return file;
        }
    }

    /** See {@link PutStore#keepToCopy}. */
    @Nullable
    PendingFile keepToCopy(FileEntry source, FilePath target) throws StorageException {
        boolean mayDeferCopy = ContentIndex.covers(source.sizeBytes())
                && parts.space().has(kept.undecidedBytes() + source.sizeBytes());
        return mayDeferCopy ? keepLinked(source, target, Kept.Sharing.UNDECIDED) : null;
    }

    /** See {@link PutStore#keepLinked}. */
    @Nullable
    PendingFile keepLinked(FileEntry source, FilePath target, Kept.Sharing sharing) throws StorageException {
        beginPut(maxPuts);
        Kept file = null;
        PendingFile result = null;
        try {
            file = reuse.link(source, target, sharing);
            // Make sure that the chunk digests exist, because peers that lack the content will fetch it.
            if (file != null && contents.digestsOf(file, target, source.sha256()) != null) {
                result = new Linked(file, target, source);
            }
            return result;
        } finally {
            if (result == null) {
                puts.decrementAndGet();
                kept.release(file);
            }
        }
    }

    /**
     * A put whose file is a new hard link in {@code kept/} to bytes that are already durable. All links of one change
     * share one fsync of the directory.
     */
    private final class Linked extends Durable {
        private final long nameChange = kept.lastChange();

        Linked(Kept file, FilePath path, FileEntry source) {
            super(file, path, source.sha256(), source.sizeBytes());
        }

        @Override
        public void sync() throws StorageException {
            kept.sync(nameChange);
        }
    }

    /** See {@link PutStore#keepDeleted}. */
    PendingFile keepDeleted(DeletedFile deleted) throws StorageException, InterruptedException {
        FileEntry entry = deleted.entry();
        beginPut(maxPuts);
        Kept file = null;
        PrefixDigests content = null;
        try {
            file = reuse.takeBack(deleted);
            PrefixDigests found = file == null ? null : contents.digestsOf(file, entry.path(), entry.sha256());
            // Promise the file, so that it stays until the end of the round even if this process stops.
            content = holder.promiseRestored(entry) ? found : null;
        } finally {
            if (content == null) {
                puts.decrementAndGet();
                kept.release(file);
            }
        }
        if (file == null || content == null) {
            throw new StorageException("The bytes of " + entry.path() + " are no longer kept: put the file again");
        }
        return new Linked(file, entry.path(), entry);
    }
}
