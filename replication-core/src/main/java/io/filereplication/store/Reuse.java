package io.filereplication.store;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.Disk.Seen;
import io.filereplication.disk.FileStamp;
import io.filereplication.disk.Names;
import io.filereplication.disk.RecordCodec;
import io.filereplication.disk.SpaceReservations;
import io.filereplication.store.Kept.Sharing;
import io.filereplication.store.Kept.Trust;
import io.filereplication.store.Recipe.Part;
import io.filereplication.time.Deadline;
import io.filereplication.time.Scheduler;
import io.filereplication.trash.Trash;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.locks.Lock;
import java.util.function.LongConsumer;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Takes the bytes of a large file from other files on this disk, so that they are not fetched. A small file is reused
 * only for a move, whose old path may have the last copy.
 *
 * <pre>
 *   hold b      a has the content, so kept/b becomes a hard link to a. This node does not know yet what happens to a.
 *   move        a loses its file, so the switch gives kept/b the path b. No byte is read or written.
 *   copy        a stays, so a verified copy replaces kept/b before the switch.
 * </pre>
 *
 * <p>Two published paths never share an inode, so a program that writes into one cannot change the other. This class
 * predicts from the manifest whether a copy is needed, on the thread of the pull. {@link Publisher} makes the final
 * check under the lock of the switch. A move trusts the file's stamp, as a read does, so unnoticed damage moves with
 * the file until the scrub finds it.
 *
 * <p>Thread-safe.
 */
final class Reuse {
    private static final Logger LOG = LoggerFactory.getLogger(Reuse.class);
    /** At most this many published and this many kept files of one content are tried as a source. */
    static final int MAX_SOURCES = 8;

    /**
     * Maximum number of identical files that are searched for an inode to take over in a move. One change has fewer
     * moves than this.
     */
    private static final int MAX_EQUAL_FILES = 10_000;

    private static final int MAX_RECIPES = 1_024;

    /** Maximum time to wait for a part of a concatenated file, or for the list of parts, before the rest is fetched. */
    static final Duration PARTS_TIMEOUT = Duration.ofSeconds(5);

    /**
     * Maximum time to wait for a part that is not being downloaded. Its download may be about to start, but never will
     * if this node's filter excludes the part.
     */
    static final Duration IDLE_PART_TIMEOUT = Duration.ofMillis(200);

    private static final Duration PARTS_POLL = Duration.ofMillis(20);

    private final StoreParts parts;
    private final NodeId self;
    private final Disk disk;
    private final Journal journal;
    private final KeptFiles kept;
    private final ContentInspector contents;
    /** Serializes {@link #claim}, so that two kept files cannot both take over the same inode. */
    private final Lock claiming;
    /**
     * Maps the path of each {@link Recipe} that this node holds to its name in {@code kept/}. A recipe is a small file
     * that lists the parts of a concatenated file. Synchronize on this map to access it.
     */
    private final Map<FilePath, String> recipes = new LinkedHashMap<>();

    /** The inodes of kept files that an earlier process may have linked from a path that the journal does not know. */
    private volatile Set<Long> unjournaledInodes = Set.of();

    Reuse(StoreParts parts, ContentInspector contents) {
        this.parts = parts;
        this.self = parts.host().self();
        this.disk = parts.disk();
        this.journal = parts.journal();
        this.kept = parts.kept();
        this.contents = contents;
        this.claiming = parts.host().scheduler().newLock();
    }

    /**
     * Finds the kept files that may be hard links to a published file that the journal does not list, for example
     * because the journal was lost. Call this once, when the kept files are loaded.
     */
    void start() throws StorageException {
        Set<Long> inodes = new HashSet<>();
        Set<Long> known = new HashSet<>();
        for (Kept file : kept.all().toList()) {
            if (ContentIndex.covers(file.sizeBytes()) && !file.isForeign()) {
                FilePath path = file.path();
                boolean isGone = path != null && !disk.mayBeFile(path.value());
                (isGone || journal.hasInode(file.sha256(), file.inode()) ? known : inodes).add(file.inode());
            }
        }
        inodes.removeAll(known);
        unjournaledInodes = inodes;
    }

    /** Returns true if a path that the journal does not know may have the inode of {@code file}. */
    boolean mayHaveUnknownPath(Kept file) throws StorageException {
        return unjournaledInodes.contains(file.inode()) && disk.hasSecondName(file.place());
    }

    /** A local file to link or copy from. Its content is trusted as long as its stamp is unchanged. */
    private record Source(String place, FileStamp stamp) {}

    // Finding local files with the same content.

    /**
     * Returns the published and kept files that are recorded as having this content, without hashing them.
     * {@code filter} selects among the kept files.
     */
    private List<Source> sources(Part part, Predicate<Kept> filter) throws StorageException {
        List<PublishedFile> published = new ArrayList<>();
        List<Kept> unpublished = new ArrayList<>();
        FilePath path = part.path();
        if (path == null) {
            journal.withContent(part.sha256()).limit(MAX_SOURCES).forEach(published::add);
            kept.withContent(part.sha256())
                    .filter(file -> file.isReadable() && filter.test(file))
                    .limit(MAX_SOURCES)
                    .forEach(unpublished::add);
        } else {
            PublishedFile file = journal.get(path);
            if (file != null && !file.isDoubted() && file.entry().sha256().equals(part.sha256())) {
                published.add(file);
            }
            Kept copy = kept.get(Names.of(path, part.sha256()));
            if (copy != null && filter.test(copy)) {
                unpublished.add(copy);
            }
        }
        List<Source> sources = new ArrayList<>();
        published.forEach(file -> sources.add(new Source(file.path().value(), file.stamp())));
        for (Kept file : unpublished) {
            FileStamp stamp = file.stamp();
            FilePath former = file.path();
            // Skip a kept file that is also linked at its own path: it may be being registered in place, which the
            // journal does not show yet.
            if (stamp != null && former != null && !isAt(former, stamp.inode(), true)) {
                sources.add(new Source(file.place(), stamp));
            }
        }
        sources.removeIf(source -> source.stamp().sizeBytes() != part.sizeBytes());
        return sources;
    }

    private static Part whole(FileEntry entry) {
        return new Part(entry.sha256(), entry.sizeBytes(), null);
    }

    /** Returns true if the disk has this inode at {@code path}. */
    boolean isAt(FilePath path, long inode) throws StorageException {
        Seen seen = disk.stat(path.value());
        return seen != null && seen.isFile() && seen.stamp().inode() == inode && !contents.hasTwin(path);
    }

    /** Like {@link #isAt(FilePath, long)}, for a path whose error must not stop the file of another path. */
    private boolean isAt(FilePath path, long inode, boolean afterError) {
        try {
            return isAt(path, inode);
        } catch (StorageException e) {
            LOG.debug("{} cannot be looked at", path, e);
            return afterError;
        }
    }

    /** Returns true if a published file at a path other than {@code path} has this inode and matches {@code filter}. */
    boolean isPublishedElsewhere(FilePath path, Sha256 sha256, long inode, Predicate<PublishedFile> filter)
            throws StorageException {
        for (PublishedFile other : journal.withInode(sha256, inode)) {
            if (!other.path().equals(path)
                    && filter.test(other)
                    && isAt(other.path(), inode, other.stamp().inode() == inode)) {
                return true;
            }
        }
        return false;
    }

    // Reuse by hard link.

    /**
     * Keeps the content of {@code entry} as a hard link to a published or registered file that has it. Reads no byte.
     * The result is in use until it is released.
     *
     * @return null if the file is small, no source is trusted, or none can be linked
     */
    @Nullable
    Kept link(FileEntry entry) throws StorageException {
        return link(whole(entry), entry.path(), Sharing.UNDECIDED, this::isRegistered);
    }

    /**
     * Like {@link #link(FileEntry)}, but links the file of {@code source}. Pass {@link Sharing#CLAIMED} for a move, in
     * which the target takes over the source's inode.
     */
    @Nullable
    Kept link(FileEntry source, FilePath target, Sharing sharing) throws StorageException {
        return link(Part.of(source), target, sharing, this::isRegistered);
    }

    /**
     * Returns true if the kept file was verified for the entry that is registered now. Any other kept file may have
     * become corrupt unnoticed, because the scrub does not read it.
     */
    boolean isRegistered(Kept file) {
        FileEntry registered = file.entryIn(parts.manifest());
        return registered != null && file.isVerifiedFor(registered, self);
    }

    private @Nullable Kept link(Part content, FilePath path, Sharing sharing, Predicate<Kept> filter)
            throws StorageException {
        if (!ContentIndex.covers(content.sizeBytes())) {
            return null;
        }
        // The second pass finds a source that a switch has renamed meanwhile.
        for (int pass = 0; pass < 2; pass++) {
            for (Source source : sources(content, filter)) {
                try {
                    Seen seen = disk.stat(source.place());
                    Kept file = seen != null && seen.stamp().equals(source.stamp())
                            ? kept.share(
                                    source.place(), Names.of(path, content.sha256()), source.stamp(), path, sharing)
                            : null;
                    if (file != null) {
                        return file;
                    }
                } catch (StorageException e) {
                    LOG.debug("{} cannot be linked for {}", source.place(), path, e);
                }
            }
        }
        return null;
    }

    // Reuse of local files in place of a download.

    /**
     * Keeps the content of {@code entry} if this disk has it under another path or in the trash, or has its parts. The
     * caller has protected the entry's partial file from other threads, and has found no usable kept file.
     *
     * @return true if the content is kept now. Otherwise the entry's partial file may have got some or all bytes
     */
    boolean find(FileEntry entry, Predicate<Sha256> mayBeArriving) throws StorageException {
        boolean isLarge = ContentIndex.covers(entry.sizeBytes());
        Kept linked = link(entry);
        linked = linked != null ? linked : linkUnregistered(entry, ContentInspector.NO_PROGRESS);
        kept.release(linked);
        if (linked == null && !isLarge) {
            copyFromOldPath(entry);
        }
        return linked != null || (isLarge && (copy(entry) || build(entry, awaitList(entry), mayBeArriving)));
    }

    /** Writes the bytes of a small moved file into its partial file, which the pull fsyncs with its batch. */
    private void copyFromOldPath(FileEntry entry) {
        for (FilePath old : parts.trashClaims().oldPaths(entry.sha256())) {
            for (String place : List.of(old.value(), Names.inKept(Names.of(old, entry.sha256())))) {
                try (Disk.Reader in = disk.read(place)) {
                    if (in != null
                            && in.stamp().sizeBytes() == entry.sizeBytes()
                            && contents.hasContent(old, in, entry.sha256())) {
                        writePartial(entry, in);
                        return;
                    }
                } catch (StorageException e) {
                    parts.log().failure(LOG, "cannot copy {} to its new path {}", place, entry.path(), e);
                }
            }
        }
    }

    private void writePartial(FileEntry entry, Disk.Reader in) throws StorageException {
        ByteBuffer bytes = ByteBuffer.allocate((int) entry.sizeBytes());
        try (SpaceReservations.Reservation space = parts.space().reserve(entry.sizeBytes());
                Disk.Writer out = space.create(() -> parts.writeback().write(Names.inPartial(Names.of(entry))))) {
            if (RecordCodec.fill(in, bytes, 0)) {
                out.write(bytes.flip(), 0);
            }
        }
    }

    /**
     * Finds a deleted file in {@code kept/} or the trash, and verifies it for a restore. The result is in use until it
     * is released; null if no intact copy is left.
     */
    @Nullable
    Kept takeBack(DeletedFile deleted) throws StorageException {
        FileEntry entry = deleted.entry();
        // If the content is published, the kept file belongs to the published version and not to the deleted one, so
        // look only in the trash.
        Kept file = journal.has(entry)
                ? null
                : rehashOrRelease(kept.use(Names.of(entry)), entry, ContentInspector.NO_PROGRESS);
        return file != null ? file : takeFromTrash(entry, deleted, ContentInspector.NO_PROGRESS);
    }

    /**
     * Links the entry's file from the trash into {@code kept/}, and hashes it. It stays in the trash until it is
     * published, so a change that fails loses nothing. The result is in use until it is released.
     *
     * @param restored the deleted file that a user is restoring, or null if the trash only serves to avoid a download
     */
    private @Nullable Kept takeFromTrash(FileEntry entry, @Nullable DeletedFile restored, LongConsumer progress)
            throws StorageException {
        List<Trash.Place> places =
                restored == null ? parts.trash().places(entry) : parts.trash().allPlaces(entry);
        for (Trash.Place place : places) {
            Kept found = null;
            try {
                found = kept.adopt(place.onDisk(), place.name(), entry.path(), false);
            } catch (StorageException e) {
                if (restored == null) {
                    LOG.debug("{} cannot be linked", place.onDisk(), e);
                } else if (e.kind() == StorageException.Kind.NO_LINKS) {
                    found = kept.adopt(place.onDisk(), place.name(), entry.path(), true);
                    Removed removal = new Removed(restored, true);
                    kept.update(place.name(), now -> now.takenFromTrash(removal));
                    journal.writeLater(removal);
                    parts.trash().renamed(place);
                } else {
                    throw e;
                }
            }
            Kept file = rehashOrRelease(found, entry, progress);
            if (file != null) {
                return file;
            }
            if (found != null) {
                parts.log().warn(LOG, "the trash has a damaged copy of {}, which is deleted", entry.version());
                parts.trash().drop(place);
            }
        }
        return null;
    }

    private @Nullable Kept rehashOrRelease(@Nullable Kept file, FileEntry entry, LongConsumer progress)
            throws StorageException {
        boolean isIntact = false;
        try {
            isIntact =
                    file != null && contents.hash(file, entry.path(), entry.sha256(), Trust.VERIFIED, progress) != null;
            return isIntact ? file : null;
        } finally {
            if (!isIntact) {
                kept.release(file);
            }
        }
    }

    /**
     * Hashes the kept files of this content until one is intact, and links that one. The result is in use until it is
     * released.
     */
    private @Nullable Kept linkHashed(FileEntry entry, LongConsumer progress) throws StorageException {
        for (Kept candidate :
                kept.withContent(entry.sha256()).limit(MAX_SOURCES).toList()) {
            FilePath path = candidate.path();
            Kept file = path == null ? null : kept.use(candidate.name());
            try {
                if (path != null
                        && file != null
                        && contents.hash(file, path, entry.sha256(), Trust.STALE, progress) != null) {
                    return link(
                            whole(entry),
                            entry.path(),
                            Sharing.HASHED,
                            other -> other.name().equals(file.name()));
                }
            } catch (StorageException e) {
                if (e.kind() == StorageException.Kind.INTERRUPTED) {
                    throw e;
                }
                LOG.debug("{} cannot be read for {}", candidate.place(), entry.version(), e);
            } finally {
                kept.release(file);
            }
        }
        return null;
    }

    /**
     * Finds this content among the kept files or in the trash, verifies it, and hard-links it for {@code entry}. The
     * result is in use until it is released; null if none is intact.
     */
    @Nullable
    Kept linkUnregistered(FileEntry entry, LongConsumer progress) throws StorageException {
        Kept linked = ContentIndex.covers(entry.sizeBytes()) ? linkHashed(entry, progress) : null;
        // A kept file that cannot be read keeps its name until a complete file replaces it.
        Kept own = kept.get(Names.of(entry));
        boolean isNameTaken = own != null && own.isDoubted();
        return linked != null || isNameTaken ? linked : takeFromTrash(entry, null, progress);
    }

    /**
     * Replaces the kept file of {@code entry} by a verified copy unless it can take over an inode that no other path
     * needs. The caller has protected the entry's partial file from other threads.
     *
     * @return false if the file turned out to be damaged
     */
    boolean separate(FileEntry entry, Kept used) throws StorageException {
        Kept file = kept.get(used.name());
        if (file == null || !ContentIndex.covers(entry.sizeBytes())) {
            return file != null;
        }
        if (!file.needsCopy() && claim(entry, file)) {
            return true;
        }
        kept.update(file.name(), Kept::copyBegun);
        if (copy(entry)) {
            return true;
        }
        // The file may have been promised, so it is deleted only if a hash of it confirms the damage.
        kept.doubt(file.name());
        if (contents.digestsOf(file, entry.path(), entry.sha256()) != null) {
            throw new StorageException("The source of " + entry.version() + " on this node could not be copied");
        }
        return false;
    }

    /**
     * Reserves an inode for publishing {@code entry} without a copy: the inode of {@code file}, or else that of an
     * identical file that is being removed. Returns false if other paths need all of these inodes.
     */
    private boolean claim(FileEntry entry, Kept file) throws StorageException {
        claiming.lock();
        try {
            Set<Long> claimed = kept.withContent(entry.sha256())
                    .filter(other -> !other.name().equals(file.name()) && other.claimsInode())
                    .map(Kept::inode)
                    .collect(Collectors.toSet());
            boolean isClaimed = isFree(entry, file.inode(), claimed) || isAt(entry.path(), file.inode());
            Iterator<PublishedFile> identicalFiles =
                    journal.withContent(entry.sha256()).limit(MAX_EQUAL_FILES).iterator();
            while (!isClaimed && file.mayBeRelinked() && identicalFiles.hasNext()) {
                PublishedFile other = identicalFiles.next();
                isClaimed =
                        !staysPublished(other) && isFree(entry, other.stamp().inode(), claimed) && relink(entry, other);
            }
            if (isClaimed) {
                kept.update(file.name(), Kept::inodeClaimed);
            }
            return isClaimed;
        } finally {
            claiming.unlock();
        }
    }

    private boolean isFree(FileEntry entry, long inode, Set<Long> claimed) throws StorageException {
        return !claimed.contains(inode)
                && !isPublishedElsewhere(entry.path(), entry.sha256(), inode, this::staysPublished);
    }

    /**
     * Replaces the kept file of {@code entry} by a hard link to {@code source}, in one step. Returns false if that is
     * not possible.
     */
    private boolean relink(FileEntry entry, PublishedFile source) throws StorageException {
        // Link under a temporary name. Under the entry's own partial name, a later fetch could write through the link
        // into the published file.
        String link = parts.partials().beginCopy();
        try {
            disk.link(source.path().value(), Names.inPartial(link));
            Seen seen = disk.stat(Names.inPartial(link));
            if (seen == null || !seen.stamp().equals(source.stamp())) {
                return false;
            }
            kept.release(replace(link, Names.of(entry), entry.path(), source.stamp(), true));
            return true;
        } catch (StorageException e) {
            LOG.debug("{} cannot be linked for {}", source.path(), entry.path(), e);
            return false;
        } finally {
            parts.partials().end(link);
            disk.delete(Names.inPartial(link));
        }
    }

    private boolean staysPublished(PublishedFile file) {
        FileEntry registered = parts.manifest().get(file.path());
        return registered != null && registered.hasContentOf(file.entry());
    }

    /** Keeps a verified copy of a local file with the entry's content. Returns false if there is no intact one. */
    private boolean copy(FileEntry entry) throws StorageException {
        try (Opened source = open(whole(entry))) {
            if (source == null) {
                return false;
            }
        }
        disk.delete(Names.inPartial(Names.of(entry))); // the copy may need its space
        return build(entry, List.of(whole(entry)), content -> false);
    }

    /**
     * Concatenates the parts, and keeps the result if it has the entry's content. If a part does not arrive, those
     * before it become the entry's partial file, which a fetch verifies and continues.
     */
    private boolean build(FileEntry entry, List<Part> list, Predicate<Sha256> mayBeArriving) throws StorageException {
        if (list.isEmpty()) {
            return false;
        }
        String name = Names.of(entry);
        try (Concatenation concatenation = parts.concatenations().begin(list, entry);
                SpaceReservations.Reservation space =
                        parts.space().reserve(entry.sizeBytes() - concatenation.sizeBytes())) {
            for (Part part : list.subList(concatenation.count(), list.size())) {
                if (part.sizeBytes() == 0) {
                    continue;
                }
                try (Opened opened = await(part, mayBeArriving)) {
                    if (opened == null) {
                        Seen fetched = disk.stat(Names.inPartial(name));
                        if (concatenation.sizeBytes()
                                > (fetched == null ? 0 : fetched.stamp().sizeBytes())) {
                            var _ = concatenation.open(space).sync(); // reports any failed write
                            disk.rename(Names.inPartial(concatenation.name), Names.inPartial(name));
                        }
                        return false;
                    }
                    if (!concatenation.append(part, opened::read, space)) {
                        parts.log()
                                .failure(
                                        LOG,
                                        "{} is damaged or unreadable, and will be verified again",
                                        opened.source().place());
                        contents.doubt(part.sha256(), opened.source().stamp());
                        return false;
                    }
                }
            }
            if (!concatenation.digest().equals(entry.sha256())) {
                parts.log()
                        .failure(
                                LOG,
                                "the parts of {} on this node give another content, so it is fetched",
                                entry.path());
                return false;
            }
            FileStamp stamp = concatenation.open(space).sync();
            parts.saveDigests(concatenation.digests());
            disk.delete(Names.inPartial(name));
            kept.release(replace(concatenation.name, name, entry.path(), stamp, false));
            return true;
        }
    }

    private record Opened(Source source, Disk.Reader in) implements AutoCloseable {
        /** A read error ends the source, so that it counts as damage, and not as a failure of the new file. */
        int read(ByteBuffer target, long position) throws StorageException {
            try {
                return in.read(target, position);
            } catch (StorageException e) {
                if (e.kind() == StorageException.Kind.INTERRUPTED) {
                    throw e;
                }
                LOG.debug("{} cannot be read", source.place(), e);
                return -1;
            }
        }

        @Override
        public void close() {
            in.close();
        }
    }

    private @Nullable Opened open(Part part) throws StorageException {
        // The second pass finds a source that a switch has renamed meanwhile.
        for (int pass = 0; pass < 2; pass++) {
            for (Source source : sources(part, any -> true)) {
                try {
                    Disk.Reader in = disk.read(source.place());
                    if (in != null && in.stamp().equals(source.stamp())) {
                        return new Opened(source, in);
                    } else if (in != null) {
                        in.close();
                    }
                } catch (StorageException e) {
                    LOG.debug("{} cannot be opened", source.place(), e);
                }
            }
        }
        return null;
    }

    /**
     * Keeps the durable file {@code partialName} from {@code partial/}, which was just hashed, in place of any older
     * copy. The result is in use until it is released.
     */
    Kept keepVerified(String partialName, String name, FilePath path, FileStamp stamp) throws StorageException {
        return kept.get(name) == null
                ? kept.add(partialName, name, path, stamp)
                : replace(partialName, name, path, stamp, false);
    }

    private Kept replace(String partialName, String name, FilePath path, FileStamp stamp, boolean isLinked)
            throws StorageException {
        // Wait for the running switch, which may already have read the stamp of the file that is being replaced.
        return parts.betweenSwitches(() -> kept.replace(partialName, name, path, stamp, isLinked));
    }

    // Building concatenated files from local parts.

    /**
     * Remembers the file if it is a {@link Recipe}, so that the concatenated file can later be built from local parts.
     */
    void held(FileEntry file) {
        if (Recipe.isRecipe(file)) {
            synchronized (recipes) {
                recipes.remove(file.path());
                recipes.put(file.path(), Names.of(file));
                if (recipes.size() > MAX_RECIPES) {
                    recipes.remove(recipes.keySet().iterator().next());
                }
            }
        }
    }

    /** Returns the parts of {@code entry} from its {@link Recipe} or from an early concatenation, or an empty list. */
    private List<Part> awaitList(FileEntry entry) throws StorageException {
        Deadline deadline = new Deadline(parts.host().scheduler(), PARTS_TIMEOUT);
        while (true) {
            List<Part> recipe = takeRecipe(entry);
            List<Part> list = recipe.isEmpty() ? parts.concatenations().guessParts(entry) : recipe;
            if (list != null || deadline.isOver()) {
                return list == null ? List.of() : list;
            }
            pause();
        }
    }

    /** Opens a part, or returns null. Waits, because a node late in the relay chain may still be receiving it. */
    private @Nullable Opened await(Part part, Predicate<Sha256> mayBeArriving) throws StorageException {
        Scheduler scheduler = parts.host().scheduler();
        Deadline deadline = new Deadline(scheduler, PARTS_TIMEOUT);
        Deadline idle = new Deadline(scheduler, IDLE_PART_TIMEOUT);
        while (true) {
            Opened opened = open(part);
            idle = mayBeArriving.test(part.sha256()) ? new Deadline(scheduler, IDLE_PART_TIMEOUT) : idle;
            if (opened != null || deadline.isOver() || idle.isOver()) {
                return opened;
            }
            pause();
        }
    }

    private void pause() throws StorageException {
        try {
            parts.host().scheduler().sleep(PARTS_POLL);
        } catch (InterruptedException e) {
            throw ContentInspector.interrupted("The wait for the parts of a file", e);
        }
    }

    /**
     * Returns the parts of {@code entry}, or an empty list. A recipe is tried once, so that a wrong one cannot undo the
     * progress of a fetch.
     */
    private List<Part> takeRecipe(FileEntry entry) throws StorageException {
        String name;
        synchronized (recipes) {
            name = recipes.isEmpty() ? null : recipes.remove(Recipe.pathFor(entry.path()));
        }
        try (Disk.Reader in = name == null ? null : disk.read(Names.inKept(name))) {
            if (in == null || in.stamp().sizeBytes() > Recipe.MAX_BYTES) {
                return List.of();
            }
            ByteBuffer bytes = ByteBuffer.allocate((int) in.stamp().sizeBytes());
            return RecordCodec.fill(in, bytes, 0) ? Recipe.parse(bytes.flip(), entry.sizeBytes()) : List.of();
        }
    }
}
