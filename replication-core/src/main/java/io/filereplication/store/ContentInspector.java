package io.filereplication.store;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.OpenFile;
import io.filereplication.PrefixDigests;
import io.filereplication.PrefixHasher;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.DigestStore;
import io.filereplication.disk.Disk;
import io.filereplication.disk.Disk.Seen;
import io.filereplication.disk.FileHasher;
import io.filereplication.disk.FileHasher.Hashed;
import io.filereplication.disk.FileStamp;
import io.filereplication.disk.Names;
import io.filereplication.disk.OpenBytes;
import io.filereplication.store.Kept.Trust;
import io.filereplication.store.PullStore.Presence;
import io.filereplication.store.PullStore.Switched;
import io.filereplication.store.StoreHost.Wanted;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Determines the content of files on the disk and records it in the journal. Thread-safe. */
final class ContentInspector {
    static final LongConsumer NO_PROGRESS = bytes -> {};

    private static final Logger LOG = LoggerFactory.getLogger(ContentInspector.class);
    private static final int READ_BYTES = 256 << 10;

    private final StoreParts parts;
    private final Wanted wanted;
    private final Disk disk;
    private final Journal journal;
    private final KeptFiles kept;
    private final DigestStore digests;
    private final ForeignFiles foreign;
    private final FileHasher hasher;

    ContentInspector(StoreParts parts) {
        this.parts = parts;
        this.wanted = parts.host().wanted();
        this.disk = parts.disk();
        this.journal = parts.journal();
        this.kept = parts.kept();
        this.digests = parts.digests();
        this.foreign = parts.foreign();
        this.hasher = parts.hasher();
    }

    /** See {@link PullStore#lookUp}. */
    Presence lookUp(FileEntry entry) throws StorageException {
        FilePath path = entry.path();
        PublishedFile known = journal.get(path);
        if (known == null && !disk.mayBeFile(path.value())) {
            return Presence.ABSENT; // the usual case for a new file, which needs no stat
        }
        Seen seen = stat(path, known);
        if (known == null) {
            // Another program may have written the file, so only a hash can tell.
            return needsHash(entry, seen) ? Presence.UNKNOWN : Presence.ABSENT;
        }
        if (known.isDoubted() || !known.isStill(seen)) {
            return lookUpChanged(entry, known, seen);
        }
        if (!known.has(entry)) {
            return Presence.ABSENT; // the path has another version
        }
        known.share(entry);
        return Presence.HERE;
    }

    /** Looks up a path whose recorded file has changed, is gone or may be corrupt, and notes what it has found. */
    private Presence lookUpChanged(FileEntry entry, PublishedFile known, @Nullable Seen seen) {
        boolean mayMatch = needsHash(entry, seen);
        if (known.entry().hasContentOf(entry)) {
            foreign.setGone(known, !mayMatch);
        }
        // An excluded copy counts until its hash decides. Otherwise its holder could leave the group with it meanwhile.
        if (!known.isDoubted() && (!mayMatch || wanted.wants(entry))) {
            journal.doubt(known);
        }
        return mayMatch ? Presence.UNKNOWN : Presence.ABSENT;
    }

    /** Returns true if the file that was {@code seen} at the entry's path may be the entry's, and is worth a hash. */
    private boolean needsHash(FileEntry entry, @Nullable Seen seen) {
        if (seen == null || !seen.isFile() || seen.stamp().sizeBytes() != entry.sizeBytes()) {
            return false; // no file of this size
        }
        if (foreign.isOther(entry.path(), entry.sha256(), seen.stamp())) {
            return false; // an earlier hash has found another content
        }
        return !isKeptToo(entry, seen.stamp());
    }

    /**
     * Returns true if {@code kept/} already has a copy of the file that is at the entry's path. The entry can then be
     * published without another hash.
     */
    private boolean isKeptToo(FileEntry entry, FileStamp stamp) {
        Kept file = kept.get(Names.of(entry));
        return file != null
                && (stamp.equals(file.stamp())
                        || stamp.equals(foreign.stampOf(entry))
                        || foreign.hasFailedSync(entry.path(), stamp));
    }

    /** See {@link PullStore#verify}. */
    Presence verify(FileEntry entry, long bytesPerSecond) throws StorageException, InterruptedException {
        return verify(entry, bytesPerSecond, NO_PROGRESS);
    }

    /**
     * Hashes the file that is published with this content, and returns true if it is intact. If it is damaged, requests
     * a repair from the puller.
     */
    boolean rehashPublished(FilePath path, Sha256 sha256, LongConsumer progress) throws StorageException {
        PublishedFile known = journal.get(path);
        if (known == null || known.isDoubted() || !known.entry().sha256().equals(sha256)) {
            return false;
        }
        try {
            if (verify(known.entry(), 0, progress) == Presence.HERE) {
                return true;
            }
        } catch (InterruptedException e) {
            throw interrupted("Hashing " + path, e);
        } catch (StorageException e) {
            if (e.kind() != StorageException.Kind.FAILED) {
                throw e;
            }
            parts.log().failure(LOG, "cannot verify {}, so this node replaces it", path, e);
            doubt(sha256, known.stamp());
            doubtPublished(path, sha256);
        }
        verifySoon(known.entry());
        return false;
    }

    /** Hashes an open file, and returns true if its digest is {@code sha256}. */
    boolean hasContent(FilePath path, Disk.Reader in, Sha256 sha256) throws StorageException {
        try {
            return hasher.hash(path.value(), in, 0).digests().whole().equals(sha256);
        } catch (InterruptedException e) {
            throw interrupted("Hashing " + path, e);
        }
    }

    /** Restores the thread's interrupt flag, and returns an exception which says that {@code work} was interrupted. */
    static StorageException interrupted(String work, InterruptedException e) {
        Thread.currentThread().interrupt();
        return new StorageException(StorageException.Kind.INTERRUPTED, work + " was interrupted", e);
    }

    private Presence verify(FileEntry entry, long bytesPerSecond, LongConsumer progress)
            throws StorageException, InterruptedException {
        FilePath path = entry.path();
        Hashed found;
        try (Disk.Reader in = open(path)) {
            if (in == null || in.stamp().sizeBytes() != entry.sizeBytes()) {
                if (in != null) {
                    dropDamagedKeptLink(entry, in.stamp());
                }
                return lookUp(entry);
            }
            found = hasher.hash(path.value(), in, bytesPerSecond, progress);
        } catch (StorageException e) {
            if (e.kind() == StorageException.Kind.FAILED) {
                Seen seen = disk.stat(path.value());
                if (seen != null) {
                    kept.doubt(entry, seen.stamp().inode());
                    // A read error does not undo an earlier hash that has found another content.
                    if (!foreign.isOther(path, entry.sha256(), seen.stamp())) {
                        foreign.add(path, seen.stamp(), null);
                    }
                }
            }
            throw e;
        }
        Sha256 content = found.digests().whole();
        if (!content.equals(entry.sha256())) {
            dropDamagedKeptLink(entry, found.stamp());
        } else if (foreign.hasFailedSync(path, found.stamp())) {
            // The file's fsync has failed, so its bytes may exist only in the page cache. Copy them while they are
            // readable.
            checkOlderCopy(path, content, found.stamp());
            kept.release(copy(path, content));
        }
        parts.switching().lockInterruptibly();
        try {
            Seen seen = disk.stat(path.value());
            // Check the spelling too: on a case-insensitive disk, a file that was renamed from "a" to "A" is still
            // found with the same stamp.
            if (seen == null || !seen.stamp().equals(found.stamp()) || hasTwin(path)) {
                return lookUp(entry);
            }
            return recordHashResult(entry, found);
        } finally {
            parts.switching().unlock();
        }
    }

    /**
     * Called when the published file is damaged. Deletes the entry's kept file if it is a hard link to the same inode,
     * and so damaged too.
     */
    private void dropDamagedKeptLink(FileEntry entry, FileStamp atPath) throws StorageException {
        Kept keptLink = kept.get(Names.of(entry));
        if (keptLink != null && keptLink.inode() == atPath.inode()) {
            kept.doubt(entry, atPath.inode());
            var _ = parts.betweenSwitches(() -> kept.dropDamaged(keptLink));
        }
    }

    /** Updates the journal with the result of hashing the file at the entry's path. Requires the store's lock. */
    private Presence recordHashResult(FileEntry entry, Hashed found) throws StorageException {
        FilePath path = entry.path();
        PublishedFile known = journal.get(path);
        boolean isKnownFile = known != null && known.stamp().equals(found.stamp());
        Sha256 content = found.digests().whole();
        if (content.equals(entry.sha256())) {
            if (foreign.isOther(path, content, found.stamp())) {
                foreign.forget(path); // the earlier hash was a misread
            }
            trySave(found.digests());
            disk.makeReadOnly(path.value()); // for a file of an earlier release or of another program
            boolean isHere = known != null && isKnownFile && known.has(entry);
            return isHere ? Presence.HERE : adopt(entry, found.stamp(), isKnownFile);
        }
        foreign.add(path, found.stamp(), content);
        if (known != null && content.equals(known.entry().sha256())) {
            // The path still has the previously published version, intact. Record its current stamp, which differs if
            // an operator has moved the files to another disk.
            if (!isKnownFile || known.isDoubted()) {
                record(new PublishedFile(known.entry(), found.stamp(), false));
            }
        } else if (known != null && isKnownFile) {
            doubt(known);
        }
        return Presence.ABSENT;
    }

    /**
     * Records the file as published, because it has the entry's content. If its fsync has failed before, the file is
     * marked as doubtful and a copy must replace it.
     */
    private Presence adopt(FileEntry entry, FileStamp stamp, boolean isDurable) throws StorageException {
        PublishedFile before = journal.get(entry.path());
        boolean hasFailedSync = foreign.hasFailedSync(entry.path(), stamp);
        if (!isDurable && !hasFailedSync) {
            try {
                syncPlaced(entry.path(), stamp);
            } catch (StorageException e) {
                record(new PublishedFile(entry, stamp, true));
                throw e;
            }
        }
        record(new PublishedFile(entry, stamp, hasFailedSync));
        if (!hasFailedSync && (before == null || !before.entry().hasContentOf(entry))) {
            parts.announce(new Switched(
                    List.of(entry), before == null ? Map.of() : Map.of(entry.path(), before.entry()), List.of()));
        }
        return hasFailedSync ? Presence.ABSENT : Presence.HERE;
    }

    private void record(PublishedFile file) throws StorageException {
        JournalRecord record =
                JournalRecord.ofSwitch(parts.now(), parts.manifest().appliedIndex(), List.of(file), List.of());
        journal.write(record);
        journal.apply(record);
    }

    /**
     * Re-identifies a published file whose stamp has changed, for example after a move to another disk. Hashes the file
     * and records its new inode if the content is the same.
     */
    void recognise(@Nullable PublishedFile known) throws StorageException, InterruptedException {
        Seen seen = known == null ? null : disk.stat(known.path().value());
        if (known != null && seen != null && seen.isFile() && !known.isStill(seen)) {
            var _ = verify(known.entry(), 0);
        }
    }

    /**
     * Returns true if another program has put other bytes at the path of {@code known}. May hash the file. Requests no
     * repair, because the program may be about to register these bytes.
     */
    boolean isOverwritten(PublishedFile known) throws StorageException {
        FileEntry entry = known.entry();
        Seen seen = disk.stat(entry.path().value());
        if (seen == null || known.isStill(seen)) {
            return false;
        }
        try {
            return !seen.isFile()
                    || seen.stamp().sizeBytes() != entry.sizeBytes()
                    || foreign.isOther(entry.path(), entry.sha256(), seen.stamp())
                    || verify(entry, 0) != Presence.HERE;
        } catch (InterruptedException e) {
            throw interrupted("Hashing " + entry.path(), e);
        }
    }

    /** See {@link LocalFiles#doubt}. */
    void doubt(FilePath path, Sha256 sha256) throws StorageException {
        Kept copy = kept.get(Names.of(path, sha256));
        FileStamp stamp = copy == null ? null : copy.stamp();
        kept.doubt(Names.of(path, sha256));
        if (stamp != null) {
            doubt(sha256, stamp);
        }
        doubtPublished(path, sha256);
    }

    /**
     * Stops serving the inode in which a read has found damage, and requests its repair. Does nothing to a file that
     * has replaced that inode since the reader opened it.
     *
     * @param file a result of {@link Store#open}
     */
    void damageWasRead(FileEntry entry, OpenFile file) {
        FileStamp damaged = ((OpenBytes) file).in().stamp();
        parts.log().failure(LOG, "{} is damaged on this disk, so a read has failed", entry.version());
        kept.doubt(entry, damaged.inode());
        parts.runBetweenSwitches(() -> {
            PublishedFile known = journal.get(entry.path());
            Kept copy = kept.get(Names.of(entry));
            if (known != null && known.has(entry) && known.stamp().inode() == damaged.inode()) {
                publishedInDoubt(known);
            } else if (copy != null && copy.isDoubted()) {
                verifySoon(entry);
            }
        });
        try {
            doubt(entry.sha256(), damaged);
        } catch (StorageException e) {
            parts.log().failure(LOG, "cannot record that the hard links of {} may be corrupt", entry.path(), e);
        }
    }

    private void doubtPublished(FilePath path, Sha256 sha256) throws StorageException {
        parts.runBetweenSwitches(() -> {
            PublishedFile known = journal.get(path);
            if (known != null && !known.isDoubted() && known.entry().sha256().equals(sha256)) {
                doubt(known);
            }
        });
    }

    /**
     * Marks all hard links to this inode as possibly corrupt, so that {@link Reuse} does not spread the damage to
     * another path.
     */
    void doubt(Sha256 sha256, FileStamp stamp) throws StorageException {
        kept.doubt(sha256, stamp.inode());
        if (journal.withInode(sha256, stamp.inode()).isEmpty()) {
            return;
        }
        List<FileEntry> doubted = new ArrayList<>();
        parts.runBetweenSwitches(() -> {
            for (PublishedFile file : journal.withInode(sha256, stamp.inode())) {
                if (!file.isDoubted()) {
                    doubt(file);
                    doubted.add(file.entry());
                }
            }
        });
        doubted.forEach(this::verifySoon);
    }

    /** Records durably that a published file may be corrupt, and requests its repair. Requires the store's lock. */
    void publishedInDoubt(PublishedFile file) {
        try {
            doubt(file);
        } catch (StorageException e) {
            parts.log().failure(LOG, "cannot record that {} may be corrupt", file.path(), e);
        }
        verifySoon(file.entry());
    }

    /**
     * Requests that the puller verify and repair a possibly corrupt published file, if its content is still registered.
     */
    private void verifySoon(FileEntry published) {
        FileEntry registered = parts.manifest().get(published.path());
        if (registered != null && registered.hasContentOf(published)) {
            var _ = wanted.verifySoon(registered);
        }
    }

    /** Records in the journal that the file may be corrupt. Requires the store's lock. */
    private void doubt(PublishedFile file) throws StorageException {
        kept.doubt(file.entry(), file.stamp().inode());
        record(file.doubted());
    }

    // Access to the files at published paths.

    /**
     * Stats {@code path}. Returns null if nothing is there, if a parent is a symbolic link or a mount point, or if the
     * name on the disk is spelled differently, for example in case.
     */
    @Nullable
    Seen stat(FilePath path, @Nullable PublishedFile known) throws StorageException {
        Seen seen = disk.stat(path.value());
        boolean isKnown = known != null && known.isStill(seen);
        return seen != null && (isKnown || isReachable(path)) && !hasTwin(path) ? seen : null;
    }

    private boolean isReachable(FilePath path) throws StorageException {
        String name = path.value();
        for (int slash = name.indexOf('/'); slash >= 0; slash = name.indexOf('/', slash + 1)) {
            Seen seen = disk.stat(name.substring(0, slash));
            if (seen == null || seen.kind() != Disk.Kind.DIRECTORY) {
                return false;
            }
        }
        return true;
    }

    /**
     * Returns true if a segment of {@code path} exists only as a {@linkplain Disk#folding twin}: a different spelling
     * that the disk treats as the same name, such as {@code A} for {@code a}.
     */
    boolean hasTwin(FilePath path) throws StorageException {
        return hasTwin(path, new HashMap<>());
    }

    /**
     * Like {@link #hasTwin(FilePath)}, with the cache {@code listed} of {@link Disk#twinOf}. Skips the directory
     * listing if the published file is unchanged.
     */
    private boolean hasTwin(FilePath path, Map<String, String> listed) throws StorageException {
        PublishedFile known = disk.folding() == null ? null : journal.get(path);
        boolean isKnown = known != null && !known.isDoubted() && known.isStill(disk.stat(path.value()));
        return !isKnown && disk.twinOf(path.value(), listed) != null;
    }

    /** Opens the file at {@code path}, or returns null if there is none. */
    Disk.@Nullable Reader open(FilePath path) throws StorageException {
        return open(path, new HashMap<>(), new HashMap<>());
    }

    /** Like {@link #open(FilePath)}, for many files. {@code directories} remembers which directories can be reached. */
    Disk.@Nullable Reader open(FilePath path, Map<String, Boolean> directories, Map<String, String> listed)
            throws StorageException {
        String directory = Names.directoryOf(path.value());
        Boolean known = directories.get(directory);
        if (known == null) {
            known = isReachable(path);
            directories.put(directory, known);
        }
        return known && !hasTwin(path, listed) ? disk.read(path.value()) : null;
    }

    /** Fsyncs a file that another program has written, and all its parent directories. */
    void syncPlaced(FilePath path, FileStamp stamp) throws StorageException {
        syncBytes(path, stamp);
        for (String directory : Names.directoriesOf(path)) {
            disk.sync(directory);
        }
    }

    /** Fsyncs a file that another program has written, and remembers a failure. */
    void syncBytes(FilePath path, FileStamp stamp) throws StorageException {
        try {
            disk.sync(path.value());
        } catch (StorageException e) {
            foreign.syncFailed(path, stamp);
            throw e;
        }
    }

    /**
     * Keeps a copy of the file at the path, if the file itself cannot be linked or trusted. The copy stays in use until
     * it is released.
     */
    Kept copy(FilePath path, Sha256 content) throws StorageException {
        String copy = parts.partials().beginCopy();
        try (Disk.Reader in = open(path)) {
            return kept.add(copy, Names.of(path, content), path, copy(in, copy, path, content));
        } catch (StorageException e) {
            disk.deleteAfter(e, Names.inPartial(copy));
            throw e;
        } finally {
            parts.partials().end(copy);
        }
    }

    /**
     * Copies a file to the name {@code copy} in {@code partial/}, verifies it and makes it durable. The caller must
     * rename or delete the copy.
     */
    FileStamp copy(Disk.@Nullable Reader in, String copy, FilePath path, Sha256 content) throws StorageException {
        try (Disk.Writer out = parts.writeback().write(Names.inPartial(copy))) {
            PrefixHasher copied = new PrefixHasher();
            if (in != null) {
                ByteBuffer buffer = ByteBuffer.allocate(READ_BYTES);
                FileHasher.read(
                        in::read, Long.MAX_VALUE, buffer, copied::update, piece -> out.write(piece, out.length()));
            }
            if (!copied.digests().whole().equals(content)) {
                throw new StorageException(
                        StorageException.Kind.CHANGED, "File " + path + " changed while it was copied");
            }
            return out.sync();
        }
    }

    // Verification of kept files.

    /**
     * Hashes an older kept copy of this content again, if there is one. That copy will be used instead of the file that
     * was just {@code hashed} at the path, and may have become corrupt since it was verified.
     */
    void checkOlderCopy(FilePath path, Sha256 content, FileStamp hashed) {
        Kept older = kept.get(Names.of(path, content));
        if (older != null && older.isVerified() && older.inode() != hashed.inode()) {
            try {
                var _ = hash(older, path, content, Trust.VERIFIED, NO_PROGRESS);
            } catch (StorageException e) {
                kept.doubt(older.name());
            }
        }
    }

    /**
     * Returns the digests of a kept file. If the content does not match the file's name, deletes the file and returns
     * null.
     */
    @Nullable
    PrefixDigests digestsOf(Kept file, FilePath path, Sha256 sha256) throws StorageException {
        FileStamp stamp = kept.stat(file.name());
        PrefixDigests known = stamp == null ? null : digests.find(sha256, stamp.sizeBytes());
        return known != null ? known : hash(file, path, sha256, Trust.STALE, NO_PROGRESS);
    }

    /**
     * Like {@link #digestsOf}, but always hashes the file.
     *
     * @param trust the minimum trust level of the file if it is intact. Pass {@link Trust#VERIFIED} only if this very
     *     file is about to be promised or published
     */
    @Nullable
    PrefixDigests hash(Kept used, FilePath path, Sha256 sha256, Trust trust, LongConsumer progress)
            throws StorageException {
        Kept file = kept.get(used.name());
        if (file == null) {
            return null;
        }
        long index = parts.manifest().appliedIndex();
        Hashed found;
        // Operators may delete kept files to free space.
        try (Disk.Reader in = disk.read(file.place())) {
            found = in == null ? null : hasher.hash(path.value(), in, 0, progress);
        } catch (InterruptedException e) {
            throw interrupted("Hashing " + path, e);
        }
        if (found == null || !found.digests().whole().equals(sha256)) {
            boolean isDropped = found == null ? kept.dropDamaged(file) : dropDamaged(file, path, found.stamp());
            return isDropped ? null : hash(file, path, sha256, trust, progress);
        }
        parts.saveDigests(found.digests());
        disk.makeReadOnly(file.place()); // for a file of an earlier release, such as one from the trash
        FileStamp stamp = found.stamp();
        kept.update(file.name(), now -> now.hashed(file, index, path, stamp, trust));
        return found.digests();
    }

    /**
     * Deletes a kept file whose hash was wrong, and marks its hard links as possibly corrupt. Returns false if another
     * file has replaced it.
     *
     * <p>The file is marked first, which aborts a switch that has not changed any path yet. The deletion waits for the
     * running switch, which may still have to publish the file.
     */
    private boolean dropDamaged(Kept file, FilePath path, FileStamp damaged) throws StorageException {
        kept.update(file.name(), now -> now.isFile(file.lastSeen()) ? now.doubted() : now);
        doubt(file.sha256(), damaged);
        List<FileEntry> doubted = new ArrayList<>();
        try {
            return parts.betweenSwitches(() -> {
                PublishedFile published = journal.get(path);
                if (published != null
                        && !published.isDoubted()
                        && published.stamp().equals(damaged)
                        && file.hasContentOf(published.entry())) {
                    journal.doubt(published); // in memory first, in case the journal write fails
                    doubted.add(published.entry());
                    doubt(published);
                }
                return kept.dropDamaged(file);
            });
        } finally {
            doubted.forEach(this::verifySoon);
        }
    }

    /** Hashes an open file that is trusted, and stores its digests. Returns null if it is damaged or unreadable. */
    @Nullable
    PrefixDigests rebuildDigests(Disk.Reader in, FilePath path, Sha256 sha256, long bytesPerSecond)
            throws StorageException, InterruptedException {
        PrefixDigests found;
        try {
            found = hasher.hash(path.value(), in, bytesPerSecond).digests();
        } catch (StorageException e) {
            // Without a repair, one bad sector would fail each open of this file.
            doubt(sha256, in.stamp());
            parts.log().failure(LOG, "cannot read {} for its checksums, so it counts as damaged", path, e);
            return null;
        }
        if (!found.whole().equals(sha256)) {
            parts.log().failure(LOG, "{} is damaged on this disk, as the hash for its checksums has shown", path);
            doubt(sha256, in.stamp());
            return null;
        }
        trySave(found);
        return found;
    }

    /** Stores the digests of an intact file. A failure, such as a full disk, must not make that file look damaged. */
    private void trySave(PrefixDigests found) {
        try {
            digests.save(found);
        } catch (StorageException e) {
            parts.cacheUnsaved(found, e);
        }
    }
}
