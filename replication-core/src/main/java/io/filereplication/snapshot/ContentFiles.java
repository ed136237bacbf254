package io.filereplication.snapshot;

import io.filereplication.FilePath;
import io.filereplication.OpenFile;
import io.filereplication.PrefixDigests;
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
import io.filereplication.disk.SpaceReservations;
import io.filereplication.disk.Writeback;
import io.filereplication.log.NodeLog;
import io.filereplication.store.FileSource;
import io.filereplication.time.Scheduler;
import java.nio.ByteBuffer;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.locks.Lock;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The complete files of a {@link SnapshotStore}, found by digest. Each content exists once, and stays as long as a
 * {@link Pin} has it.
 *
 * <p>Most files are hard links to files of the state machine. If somebody changes such a file in place, its inode, size
 * or modification time shows that, and the file is not used any more.
 *
 * <p>Thread-safe. Methods marked "From memory" do no I/O.
 */
final class ContentFiles {
    static final String DIRECTORY = Names.SNAPSHOT_FILES;
    /** Prefix of links in {@code partial/} to files that are not hashed yet. */
    static final String LINK = "own-";

    private static final Logger LOG = LoggerFactory.getLogger(ContentFiles.class);
    private static final Pattern NAME = Pattern.compile("([0-9a-f]{64})-(-?[0-9]{1,19})");
    private static final int COPY_BYTES = 1 << 20;

    private final Disk disk;
    private final SpaceReservations reservations;
    private final Writeback writeback;
    private final Scheduler scheduler;
    private final NodeLog log;
    private volatile boolean isClosed;
    private final DigestStore digests;
    private final FileHasher hasher;
    /**
     * Locked while files are renamed or deleted, so that no file is deleted that was added again. Taken before the
     * object's lock.
     */
    private final Lock changing;

    // Everything below is guarded by this.

    private final Map<Sha256, Content> contents = new HashMap<>();
    /** The contents by the attributes of the state machine's file. Such a file is not hashed again. */
    private final Map<FileStamp, Content> known = new HashMap<>();

    private final Set<Pin> pins = Collections.newSetFromMap(new IdentityHashMap<>());
    /** Contents that a peer has reported as bad, until they are hashed. */
    private final Set<Sha256> doubted = new HashSet<>();
    /** Contents whose file was changed or damaged. */
    private final Set<Sha256> lost = new HashSet<>();

    private long nextLink;

    ContentFiles(
            Disk disk,
            SpaceReservations reservations,
            Writeback writeback,
            Scheduler scheduler,
            InstantSource clock,
            NodeLog log) {
        this.disk = disk;
        this.reservations = reservations;
        this.writeback = writeback;
        this.scheduler = scheduler;
        this.log = log;
        this.digests = new DigestStore(disk);
        this.hasher = new FileHasher(scheduler, clock);
        this.changing = scheduler.newLock();
    }

    /**
     * A complete file on this disk.
     *
     * @param stamp its attributes, as long as nobody has changed it
     * @param source the attributes of the state machine's file; another file if hard links are not possible
     */
    record Content(Sha256 sha256, String name, FileStamp stamp, FileStamp source) {
        static Content of(Sha256 sha256, String name, FileStamp stamp) {
            return new Content(sha256, name, stamp, stamp);
        }
    }

    /** Contents that must stay, even if they are not here yet. */
    static final class Pin {
        private final Set<Sha256> contents = new HashSet<>();
    }

    // Start.

    /** Finds the files of an earlier process. Deletes those that were changed in place. */
    void restore() throws StorageException {
        for (String name : disk.list(Names.PARTIAL)) {
            if (name.startsWith(LINK)) {
                disk.delete(Names.inPartial(name));
            }
        }
        for (String name : disk.list(DIRECTORY)) {
            Matcher parts = NAME.matcher(name);
            if (parts.matches()) { // other files are somebody else's
                restore(DIRECTORY + "/" + name, Sha256.parse(parts.group(1)), parts.group(2));
            }
        }
    }

    private void restore(String name, Sha256 sha256, String modifiedNanos) throws StorageException {
        Seen seen = disk.stat(name);
        boolean isUnchanged = seen != null
                && seen.isFile()
                && String.valueOf(seen.stamp().modifiedNanos()).equals(modifiedNanos);
        synchronized (this) {
            if (seen != null && isUnchanged && !contents.containsKey(sha256)) {
                remember(Content.of(sha256, name, seen.stamp()));
                return;
            }
        }
        disk.delete(name);
    }

    /** Adds a file with a name of another form. After a power loss, it may also have its old name. */
    void restore(Content content) throws StorageException {
        Content before;
        synchronized (this) {
            before = remember(content);
        }
        if (before != null) {
            disk.delete(before.name());
        }
    }

    /** Deletes the digest files of all contents that are not here. */
    void restoreDigests() throws StorageException {
        Set<Sha256> here;
        synchronized (this) {
            here = Set.copyOf(contents.keySet());
        }
        digests.retainOnly(here::contains);
    }

    /** Requires the lock. Returns the replaced file. */
    private @Nullable Content remember(Content content) {
        lost.remove(content.sha256());
        doubted.remove(content.sha256());
        Content before = contents.put(content.sha256(), content);
        if (before != null) {
            known.remove(before.source(), before);
        }
        known.put(content.source(), content);
        return before;
    }

    // Files that must stay.

    synchronized Pin pin() {
        Pin pin = new Pin();
        pins.add(pin);
        return pin;
    }

    /** From memory. */
    synchronized void add(Pin pin, Collection<Sha256> more) {
        for (Sha256 sha256 : more) {
            Content content = contents.get(sha256);
            pin.contents.add(content == null ? sha256 : content.sha256()); // the same object saves memory
        }
    }

    /** The contents may be deleted, unless another pin has them. Idempotent. From memory. */
    synchronized void release(Pin pin) {
        pins.remove(pin);
    }

    /** Returns true if somebody needs this content and it is not here. From memory. */
    synchronized boolean isMissing(Sha256 sha256) {
        return !contents.containsKey(sha256) && pins.stream().anyMatch(pin -> pin.contents.contains(sha256));
    }

    /** Returns true if all contents are here. From memory. */
    synchronized boolean isComplete(Pin pin) {
        return contents.keySet().containsAll(pin.contents);
    }

    /** Returns true if a file was changed or damaged after all contents were here. Fast. From memory. */
    synchronized boolean hasLost(Pin pin) {
        return !Collections.disjoint(lost, pin.contents);
    }

    /** Returns true if a content must be hashed before it is used. From memory. */
    synchronized boolean hasDoubted(Pin pin) {
        return !Collections.disjoint(doubted, pin.contents);
    }

    /** Deletes all files that no pin has. */
    void collect() {
        changing.lock();
        try {
            List<Content> gone = new ArrayList<>();
            synchronized (this) {
                Set<Sha256> pinned = new HashSet<>();
                pins.forEach(pin -> pinned.addAll(pin.contents));
                contents.values().removeIf(content -> !pinned.contains(content.sha256()) && gone.add(content));
                gone.forEach(content -> known.remove(content.source(), content));
                lost.retainAll(pinned);
            }
            for (Content content : gone) {
                disk.delete(content.name());
                digests.drop(content.sha256(), content.stamp().sizeBytes());
            }
        } catch (StorageException e) {
            failure("cannot delete old files of snapshots; the next start tries again: {}", e.getMessage());
        } finally {
            changing.unlock();
        }
    }

    // New files.

    /** A file of the state machine. It has a content if it is known, or else a link that must be hashed or deleted. */
    static final class Linked {
        private final String name;
        private final FileStamp source;
        private @Nullable String link;
        private @Nullable Content content;

        private Linked(String name, FileStamp source) {
            this.name = name;
            this.source = source;
        }
    }

    /**
     * Links a file of the state machine, so that the state machine may delete it.
     *
     * @throws StorageException with {@link StorageException.Kind#CHANGED} if the file does not exist
     */
    Linked link(String name, Pin pin) throws StorageException {
        Seen seen = disk.stat(name);
        if (seen == null || !seen.isFile()) {
            throw vanished(name);
        }
        Linked linked = new Linked(name, seen.stamp());
        String link;
        synchronized (this) {
            Content content = known.get(seen.stamp());
            if (content != null && !doubted.contains(content.sha256())) {
                pin.contents.add(content.sha256());
                linked.content = content;
                return linked;
            }
            link = nextLink();
        }
        try {
            disk.link(name, link);
        } catch (StorageException e) {
            if (e.kind() == StorageException.Kind.NO_LINKS) {
                copy(name, link, seen.stamp());
            } else {
                throw disk.stat(name) == null ? vanished(name) : e;
            }
        }
        linked.link = link;
        return linked;
    }

    private static StorageException vanished(String name) {
        return new StorageException(
                StorageException.Kind.CHANGED, "the state machine has deleted its file " + name + " already");
    }

    /** A free name in {@code partial/}. */
    synchronized String nextLink() {
        return Names.inPartial(LINK + nextLink++);
    }

    /** Hashes the file if it is not known, and adds it. */
    Content identify(Linked linked, Pin pin) throws StorageException, InterruptedException {
        Content content = linked.content;
        String link = linked.link;
        if (content != null) {
            return content;
        }
        Hashed hashed = null;
        if (link != null) {
            try (Disk.Reader in = disk.read(link)) {
                hashed = in == null ? null : hasher.hash(linked.name, in, 0);
            }
        }
        if (link == null || hashed == null) {
            throw vanished(linked.name);
        }
        // A power loss must not leave a file that looks unchanged but lacks bytes.
        disk.sync(link);
        Seen after = disk.stat(link);
        if (after == null || !after.stamp().equals(hashed.stamp())) {
            throw new StorageException(
                    StorageException.Kind.CHANGED,
                    "its file " + linked.name + " is still being changed, which a state machine must not do");
        }
        boolean isLink = linked.source.inode() == hashed.stamp().inode();
        content = add(link, hashed.digests(), hashed.stamp(), isLink ? hashed.stamp() : linked.source, pin);
        linked.link = null;
        linked.content = content;
        return content;
    }

    /** Deletes the link if the file was not added. */
    void deleteLink(Linked linked) {
        String link = linked.link;
        if (link != null) {
            try {
                disk.delete(link);
            } catch (StorageException e) {
                failure("cannot delete a link; the next start deletes it", e);
            }
        }
    }

    /** Adds a durable file from {@code partial/}. It replaces another file with the same content. */
    Content add(String partial, PrefixDigests prefixes, FileStamp stamp, FileStamp source, Pin pin)
            throws StorageException {
        digests.save(prefixes);
        String name = DIRECTORY + "/" + prefixes.whole().hex() + "-" + stamp.modifiedNanos();
        Content content = new Content(prefixes.whole(), name, stamp, source);
        move(partial, content, pin);
        return content;
    }

    /** Renames a durable file to the name of {@code content}, and adds it. */
    void move(String from, Content content, Pin pin) throws StorageException {
        changing.lock();
        try {
            disk.rename(from, content.name());
            Content before;
            synchronized (this) {
                pin.contents.add(content.sha256());
                before = remember(content);
            }
            if (before != null && before.stamp().inode() == content.stamp().inode()) {
                // A rename has no effect if both names refer to the same file.
                disk.delete(from);
            }
            if (before != null && !before.name().equals(content.name())) {
                disk.delete(before.name());
            }
        } finally {
            changing.unlock();
        }
    }

    /** Gives the content another name, outside this store. */
    void show(Content content, String name) throws StorageException {
        try {
            disk.link(content.name(), name);
        } catch (StorageException e) {
            if (e.kind() != StorageException.Kind.NO_LINKS) {
                throw e;
            }
            copy(content.name(), name, content.stamp());
            return;
        }
        Seen seen = disk.stat(name);
        if (seen == null || !seen.stamp().equals(content.stamp())) {
            lose(content);
            throw new StorageException(
                    StorageException.Kind.CHANGED, "The file " + content.sha256() + " was changed in place");
        }
    }

    /** Copies a file that must not change meanwhile. The bytes are durable on return. */
    void copy(String name, String other, FileStamp expected) throws StorageException {
        try (Disk.Reader in = disk.read(name);
                SpaceReservations.Reservation space = reservations.reserve(expected.sizeBytes());
                Disk.Writer out = writeback.write(other)) {
            out.truncate(0);
            ByteBuffer buffer = ByteBuffer.allocate((int) Math.max(1, Math.min(COPY_BYTES, expected.sizeBytes())));
            while (in != null && in.read(buffer.clear(), out.length()) >= 0) {
                space.use(buffer.flip().remaining());
                out.write(buffer, out.length());
            }
            Seen after = disk.stat(name);
            if (in == null
                    || !in.stamp().equals(expected)
                    || after == null
                    || !after.stamp().equals(expected)) {
                throw new StorageException(
                        StorageException.Kind.CHANGED, "The file " + name + " changed while it was copied");
            }
            var _ = out.sync();
        } catch (StorageException e) {
            disk.deleteAfter(e, other);
            throw e;
        }
    }

    // Reading.

    /** Returns the file with this content, or null if there is none or somebody doubts it. From memory. */
    synchronized @Nullable Content get(Sha256 sha256, long sizeBytes) {
        return doubted.contains(sha256) ? null : find(sha256, sizeBytes);
    }

    private synchronized @Nullable Content find(Sha256 sha256, long sizeBytes) {
        Content content = contents.get(sha256);
        return content != null && content.stamp().sizeBytes() == sizeBytes ? content : null;
    }

    /** See {@link FileSource#open}. */
    FileSource.Opening open(FilePath label, Sha256 sha256, long sizeBytes) throws StorageException {
        for (Content content = find(sha256, sizeBytes); content != null; content = find(sha256, sizeBytes)) {
            if (get(sha256, sizeBytes) == null) {
                return new FileSource.Opening.NotReady();
            }
            OpenFile opened = open(label, content);
            if (opened != null) {
                return new FileSource.Opening.Opened(opened);
            }
            // The content may have another file meanwhile.
            lose(content);
        }
        return new FileSource.Opening.NotHere();
    }

    private @Nullable OpenFile open(FilePath label, Content content) throws StorageException {
        Disk.Reader in = disk.read(content.name());
        OpenBytes opened = null;
        try {
            if (in == null || !in.stamp().equals(content.stamp())) {
                return null;
            }
            PrefixDigests found = digests.find(content.sha256(), content.stamp().sizeBytes());
            if (found == null) {
                found = hash(content, in);
            }
            if (found == null) {
                return null;
            }
            opened = new OpenBytes(label, found, in);
            return opened;
        } finally {
            if (opened == null && in != null) {
                in.close();
            }
        }
    }

    /** Returns the digests of the file, or null if it does not have the expected content. */
    private @Nullable PrefixDigests hash(Content content, Disk.Reader in) throws StorageException {
        try {
            PrefixDigests found = hasher.hash(content.name(), in, 0).digests();
            if (!found.whole().equals(content.sha256())) {
                return null;
            }
            digests.save(found);
            return found;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new StorageException(StorageException.Kind.INTERRUPTED, "Hashing a file was interrupted", e);
        }
    }

    // Changed and damaged files.

    /** Hashes a file in the background. Until then, it is not used. */
    void doubt(Sha256 sha256) {
        Content content;
        synchronized (this) {
            content = contents.get(sha256);
            if (content == null || !doubted.add(sha256)) {
                return;
            }
        }
        scheduler.executeSoon(() -> examine(content));
    }

    private void examine(Content content) {
        try (Disk.Reader in = disk.read(content.name())) {
            if (in == null || !in.stamp().equals(content.stamp()) || hash(content, in) == null) {
                lose(content);
            }
            synchronized (this) {
                doubted.remove(content.sha256());
            }
        } catch (StorageException e) {
            failure("cannot read a file of a snapshot that a member reported as damaged: {}", e.getMessage());
        }
    }

    /** Finds files that were changed in place. */
    void inspect() {
        List<Content> all;
        synchronized (this) {
            all = List.copyOf(contents.values());
        }
        try {
            for (Content content : all) {
                Seen seen = disk.stat(content.name());
                if (seen == null || !seen.stamp().equals(content.stamp())) {
                    lose(content);
                }
            }
        } catch (StorageException e) {
            failure("cannot check the files of snapshots: {}", e.getMessage());
        }
    }

    /** Deletes a file that no longer has its content. */
    private void lose(Content content) throws StorageException {
        changing.lock();
        try {
            synchronized (this) {
                if (!content.equals(contents.get(content.sha256()))) {
                    return;
                }
                contents.remove(content.sha256());
                known.remove(content.source(), content);
                doubted.remove(content.sha256());
                lost.add(content.sha256());
            }
            disk.delete(content.name());
        } finally {
            changing.unlock();
        }
        failure("a file of a snapshot was deleted, changed or damaged, so members cannot fetch this snapshot here:"
                + " neither a state machine nor another program may change the files of a snapshot");
    }

    /**
     * Logs a failure that is repaired later. After {@link #close}, calls in progress may fail, and nobody needs to
     * know.
     */
    void failure(String text, @Nullable Object... arguments) {
        if (!isClosed) {
            log.failure(LOG, text, arguments);
        }
    }

    /** Called before the disk is closed. */
    void close() {
        isClosed = true;
    }
}
