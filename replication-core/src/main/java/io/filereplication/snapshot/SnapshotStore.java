package io.filereplication.snapshot;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Hashes;
import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.Sha256;
import io.filereplication.SnapshotId;
import io.filereplication.SnapshotOffer;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.Disk.Seen;
import io.filereplication.disk.FileHasher;
import io.filereplication.disk.FileStamp;
import io.filereplication.disk.LocalDisk;
import io.filereplication.disk.Names;
import io.filereplication.disk.PartialFile;
import io.filereplication.disk.RecordCodec;
import io.filereplication.disk.SpaceReservations;
import io.filereplication.disk.Writeback;
import io.filereplication.log.NodeLog;
import io.filereplication.snapshot.ContentFiles.Content;
import io.filereplication.snapshot.ContentFiles.Linked;
import io.filereplication.snapshot.ContentFiles.Pin;
import io.filereplication.store.FileSource;
import io.filereplication.store.SnapshotSource;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The snapshots of one Raft group that this node can send, install, or is receiving.
 *
 * <pre>
 *   files/&lt;sha256&gt;-&lt;modification time&gt;   one complete file of any snapshot;
 *                                    a hard link, so it costs no space
 *   partial/&lt;sha256&gt;                       a file that is being received
 *   partial/own-&lt;number&gt;                   a file of this node's state machine that is being hashed
 *   digests/&lt;sha256&gt;                       digests of each MiB
 *   lists/&lt;term&gt;_&lt;index&gt;-&lt;sha256&gt;       the files of one snapshot
 *   history                                the history of all these snapshots, as text; missing if they have none
 * </pre>
 *
 * <p>Each content exists once, so files that two snapshots share are hashed, sent and stored once. The store has hard
 * links, because the state machine may delete its own files during a transfer, and copies would cost time and space for
 * each snapshot.
 *
 * <p><b>Crash safety:</b> a file moves to {@code files/} when its bytes are durable. A list whose files are not all
 * here belongs to an unfinished download. The next start deletes everything except the newest snapshots and the
 * unfinished one.
 *
 * <p>Thread-safe. Methods marked "From memory" do no I/O.
 */
public final class SnapshotStore implements SnapshotSource, AutoCloseable {
    /** Maximum size of the list of a snapshot's files. */
    public static final int MAX_LIST_BYTES = SnapshotList.MAX_BYTES;

    private static final int READ_BYTES = 1 << 20;
    private static final Logger LOG = LoggerFactory.getLogger(SnapshotStore.class);

    private static final String LISTS = Names.SNAPSHOT_LISTS;
    private static final String HISTORY = Names.OWN + "/history";

    /** The files and directories of a store, relative to its directory. */
    public static final List<String> NAMES =
            List.of(LISTS, ContentFiles.DIRECTORY, Names.PARTIAL, Names.DIGESTS, HISTORY);

    private static final Pattern LIST_NAME = Pattern.compile("[0-9]{1,19}_[0-9]{1,19}-([0-9a-f]{64})");

    /** A member that does not repeat its request for this long no longer needs anything. */
    private static final Duration LEASE = Duration.ofSeconds(30);
    /** Minimum time between two searches for files that were changed in place. */
    private static final Duration INSPECTION = Duration.ofSeconds(30);
    /** Number of snapshots that are offered without a lease. */
    private static final int OFFERED = 2;

    /** The digests that the state machine has named for the files of its last snapshot, and that were right. */
    private volatile Map<Sha256, String> checkedMd5s = Map.of();

    private volatile String history = "";

    private final Disk disk;
    private final Path root;
    private final Path realRoot;
    private final Scheduler scheduler;
    private final NodeLog log;
    private final ContentFiles files;
    private final ArrivingFiles arrivals;

    // Everything below is guarded by this.

    /** The complete snapshots, the newest first. */
    private final NavigableMap<SnapshotId, Snapshot> snapshots = new TreeMap<>(Comparator.reverseOrder());
    /** The snapshot that is being received. */
    private @Nullable Snapshot unfinished;
    /** False if an earlier process began to receive the snapshot, and nobody has requested it since. */
    private boolean isBegun;
    /** Contents that were received before their snapshot has begun, such as its list. */
    private Pin early;

    private final Map<NodeId, Grant> leases = new HashMap<>();
    private boolean willCollect;
    private @Nullable Long inspectedAt;

    /** A file of this node's own state machine. {@code name} and {@code md5} are as in {@link SnapshotFile}. */
    public record OwnFile(String name, Path path, @Nullable String md5) {}

    /** A snapshot, whose list and files stay as long as its pin. */
    private record Snapshot(SnapshotOffer offer, Pin pin) {
        SnapshotId id() {
            return offer.id();
        }
    }

    /** The {@link Lease} of a member, until it expires. */
    private record Grant(SnapshotId lease, long untilNanos) {}

    SnapshotStore(Disk disk, Path root, Path realRoot, Scheduler scheduler, InstantSource clock, NodeLog log)
            throws StorageException {
        this.disk = disk;
        this.root = root.toAbsolutePath().normalize();
        this.realRoot = realRoot;
        this.scheduler = scheduler;
        this.log = log;
        for (String directory : List.of(Names.OWN, ContentFiles.DIRECTORY, Names.PARTIAL, Names.DIGESTS, LISTS)) {
            disk.makeDirectory(directory);
        }
        disk.sync(Names.OWN);
        disk.sync("");
        SpaceReservations reservations = new SpaceReservations(disk);
        Writeback writeback = new Writeback(disk, scheduler);
        this.files = new ContentFiles(disk, reservations, writeback, scheduler, clock, log);
        this.arrivals = new ArrivingFiles(disk, reservations, writeback, files);
        this.early = files.pin();
        restore();
    }

    /**
     * Opens the store in {@code directory/.filereplication}. Only one at a time can be open.
     *
     * @param directory on the file system of the state machine's files, which are copied otherwise
     * @param scheduler hashes and deletes files, and syncs large files while they arrive
     */
    public static SnapshotStore open(Path directory, Scheduler scheduler, InstantSource clock, NodeLog log)
            throws StorageException {
        Disk disk = LocalDisk.open(directory);
        SnapshotStore store = null;
        try {
            store = new SnapshotStore(disk, directory, directory.toRealPath(), scheduler, clock, log);
            return store;
        } catch (IOException e) {
            throw new StorageException("Cannot open the snapshots in " + directory, e);
        } finally {
            if (store == null) {
                disk.close();
            }
        }
    }

    /**
     * The name of a file for {@link Disk}, relative to the root. Files elsewhere get a name that begins with
     * {@code ..}.
     */
    private String nameOf(Path path) {
        Path absolute = path.toAbsolutePath().normalize();
        Path relative = absolute.startsWith(root) ? root.relativize(absolute) : realRoot.relativize(absolute);
        return relative.toString();
    }

    // Lists.

    private void restore() throws StorageException {
        if (disk.stat(HISTORY) != null) {
            history = new String(read(HISTORY), StandardCharsets.UTF_8);
        }
        files.restore();
        NavigableMap<SnapshotId, Snapshot> incomplete = new TreeMap<>();
        for (String name : disk.list(LISTS)) {
            Snapshot found = restore(name);
            if (found != null) {
                Snapshot other = (files.isComplete(found.pin()) ? snapshots : incomplete).put(found.id(), found);
                if (other != null) {
                    files.release(other.pin());
                }
            }
        }
        Map.Entry<SnapshotId, Snapshot> newest = incomplete.pollLastEntry();
        if (newest != null && (snapshots.isEmpty() || newest.getKey().compareTo(snapshots.firstKey()) > 0)) {
            unfinished = newest.getValue();
        } else if (newest != null) {
            files.release(newest.getValue().pin());
        }
        incomplete.values().forEach(old -> files.release(old.pin()));
        collect(OFFERED);
        files.restoreDigests();
    }

    /** Returns the snapshot of this list. Deletes a damaged list, and a list in a format of another build. */
    private @Nullable Snapshot restore(String name) throws StorageException {
        Matcher parts = LIST_NAME.matcher(name);
        if (!parts.matches()) {
            return null; // somebody else's file
        }
        String place = LISTS + "/" + name;
        try {
            SnapshotList list = SnapshotList.parse(read(place));
            Seen seen = disk.stat(place);
            if (seen != null) {
                Sha256 sha256 = Sha256.parse(parts.group(1));
                files.restore(Content.of(sha256, place, seen.stamp()));
                return snapshotOf(list, sha256, seen.stamp().sizeBytes());
            }
        } catch (StorageException e) {
            log.failure(LOG, "deletes the list of an older snapshot: {}", e.getMessage());
        }
        disk.delete(place);
        return null;
    }

    private byte[] read(String list) throws StorageException {
        try (Disk.Reader in = disk.read(list)) {
            if (in == null || in.stamp().sizeBytes() > MAX_LIST_BYTES) {
                throw new StorageException("The list " + list + " is missing or too long");
            }
            ByteBuffer all = ByteBuffer.allocate((int) in.stamp().sizeBytes());
            if (!RecordCodec.fill(in, all, 0)) {
                throw new StorageException("The list " + list + " was truncated");
            }
            return all.array();
        }
    }

    private Snapshot snapshotOf(SnapshotList list, Sha256 sha256, long listBytes) {
        Pin pin = files.pin();
        files.add(pin, List.of(sha256));
        files.add(pin, list.files().stream().map(SnapshotFile::sha256).toList());
        return new Snapshot(new SnapshotOffer(list.id(), sha256, listBytes, list.totalBytes()), pin);
    }

    private static String placeOf(SnapshotId id, Sha256 list) {
        return LISTS + "/" + id + "-" + list.hex();
    }

    /** Writes the list of a snapshot whose files are here, and offers the snapshot. Durable on return. */
    private void offer(SnapshotList list) throws StorageException {
        disk.sync(ContentFiles.DIRECTORY);
        byte[] bytes = list.toBytes();
        Sha256 sha256 = Sha256.of(Sha256.newDigest().digest(bytes));
        Snapshot snapshot = snapshotOf(list, sha256, bytes.length);
        try {
            if (files.get(sha256, bytes.length) == null) {
                String written = files.nextLink();
                FileStamp stamp = write(written, bytes);
                files.move(written, Content.of(sha256, placeOf(list.id(), sha256), stamp), snapshot.pin());
                disk.sync(LISTS);
            }
        } catch (Throwable e) {
            files.release(snapshot.pin());
            throw e;
        }
        synchronized (this) {
            Snapshot before = snapshots.put(snapshot.id(), snapshot);
            if (before != null) {
                files.release(before.pin());
            }
            if (unfinished != null && !isBegun && snapshot.id().compareTo(unfinished.id()) >= 0) {
                endUnfinished();
            }
        }
    }

    private FileStamp write(String name, byte[] bytes) throws StorageException {
        try (Disk.Writer out = disk.write(name)) {
            out.truncate(0);
            out.write(ByteBuffer.wrap(bytes), 0);
            return out.sync();
        } catch (StorageException e) {
            disk.deleteAfter(e, name);
            throw e;
        }
    }

    // The history.

    /** The history to which the snapshots belong; empty if they have none. From memory. */
    public String history() {
        return history;
    }

    /**
     * Deletes all complete snapshots, and records that later ones belong to another history. Equal terms and indexes
     * mean nothing across histories. Durable on return. Not for two threads at a time.
     */
    public void changeHistory(String next) throws StorageException {
        synchronized (this) {
            snapshots.values().forEach(snapshot -> files.release(snapshot.pin()));
            snapshots.clear();
            endUnfinished();
        }
        arrivals.release();
        collect(OFFERED);
        // A list that is left would be restored under the new history.
        for (String name : disk.list(LISTS)) {
            if (LIST_NAME.matcher(name).matches()) {
                disk.delete(LISTS + "/" + name);
            }
        }
        disk.sync(LISTS);
        // A torn text equals no history, so the next process changes the history again.
        var _ = write(HISTORY, next.getBytes(StandardCharsets.UTF_8));
        disk.sync(Names.OWN);
        history = next;
    }

    /**
     * Returns a view for members that offers nothing while the snapshots belong to a different history from this node's
     * state.
     */
    public SnapshotSource ofHistory(Supplier<String> own) {
        return new SnapshotSource() {
            @Override
            public List<SnapshotOffer> offered(NodeId member, @Nullable SnapshotId lease) {
                // The history is read first, because it changes after the old snapshots are gone.
                boolean isOwn = history.equals(own.get());
                List<SnapshotOffer> offers = SnapshotStore.this.offered(member, lease);
                return isOwn ? offers : List.of();
            }

            @Override
            public FileSource.Opening open(FilePath path, Sha256 sha256, long sizeBytes) throws StorageException {
                return SnapshotStore.this.open(path, sha256, sizeBytes);
            }

            @Override
            public void doubt(FilePath path, Sha256 sha256) {
                SnapshotStore.this.doubt(path, sha256);
            }
        };
    }

    // Snapshots of this node's state machine.

    /**
     * Offers a snapshot of this node's state machine. Links all files first, so that the state machine may delete its
     * own, then hashes those that are new. Does nothing if two newer snapshots are offered. The newest two snapshots
     * are offered, and those that a member has a lease on.
     *
     * <p>A known snapshot keeps its list, but these files replace the stored ones with the same contents. The state
     * machine may have moved the installed files away to write into them. This also repairs a snapshot that
     * {@link #isDamaged}.
     *
     * @throws StorageException if a file has vanished meanwhile, or cannot be linked and read; then nothing changes
     */
    public void add(SnapshotId id, List<OwnFile> own) throws StorageException, InterruptedException {
        boolean isKnown;
        synchronized (this) {
            isKnown = snapshots.containsKey(id);
            if (snapshots.headMap(id).size() >= OFFERED) {
                return;
            }
        }
        Pin pin = files.pin();
        List<Linked> links = new ArrayList<>();
        try {
            for (OwnFile file : own) {
                links.add(files.link(nameOf(file.path()), pin));
            }
            List<SnapshotFile> listed = new ArrayList<>();
            Map<Sha256, String> md5s = new HashMap<>();
            for (int i = 0; i < own.size(); i++) {
                Content content = files.identify(links.get(i), pin);
                String md5 = own.get(i).md5();
                if (md5 != null) {
                    requireMd5(own.get(i).path(), md5, content);
                    md5s.put(content.sha256(), md5);
                }
                listed.add(new SnapshotFile(
                        own.get(i).name(),
                        content.sha256(),
                        content.stamp().sizeBytes(),
                        own.get(i).md5()));
            }
            if (!isKnown) {
                offer(SnapshotList.of(id, listed));
            } else if (isDamaged(id)) {
                // A new list would offer a later state under the old index.
                throw new StorageException(StorageException.Kind.CHANGED, "the state machine has changed its files");
            }
            checkedMd5s = md5s;
        } catch (StorageException e) {
            throw new StorageException(e.kind(), "Snapshot " + id + " is not offered to members: " + e.getMessage(), e);
        } finally {
            links.forEach(files::deleteLink);
            files.release(pin);
            collect(OFFERED);
        }
    }

    /**
     * Stops offering the snapshots of earlier processes, until they are added or completed again. The newest one counts
     * as an unfinished download, so that its files are neither fetched nor hashed again. From memory.
     */
    public synchronized void withdrawAll() {
        if (unfinished == null && !snapshots.isEmpty()) {
            unfinished = snapshots.pollFirstEntry().getValue();
        }
        snapshots.values().forEach(snapshot -> files.release(snapshot.pin()));
        snapshots.clear();
    }

    /** Returns true if this snapshot is here, but is not offered because one of its files was changed. From memory. */
    public synchronized boolean isDamaged(SnapshotId id) {
        Snapshot snapshot = snapshots.get(id);
        return snapshot != null && files.hasLost(snapshot.pin());
    }

    /**
     * A damaged file must not spread: a state machine that checks the digest could not load the snapshot on any other
     * member.
     */
    private void requireMd5(Path own, String expected, Content content) throws StorageException, InterruptedException {
        if (expected.equals(checkedMd5s.get(content.sha256()))) {
            return;
        }
        // An equal file may have taken its place since it was linked.
        Content present = Objects.requireNonNullElse(
                files.get(content.sha256(), content.stamp().sizeBytes()), content);
        MessageDigest digest = Hashes.digest("MD5");
        ByteBuffer buffer = ByteBuffer.allocate(READ_BYTES);
        try (Disk.Reader in = disk.read(present.name())) {
            if (in == null) {
                throw new StorageException(
                        StorageException.Kind.CHANGED, "the link to " + own + " was replaced while it was checked");
            }
            FileHasher.read(
                    FileHasher.interruptible(own.toString(), in::read),
                    Long.MAX_VALUE,
                    buffer,
                    digest::update,
                    piece -> {});
        }
        String found = HexFormat.of().formatHex(digest.digest());
        if (!found.equalsIgnoreCase(expected)) {
            throw new StorageException(own + " is damaged: its MD5 is " + found + ", but the state machine names "
                    + expected + ". The next snapshot replaces it");
        }
    }

    // Members.

    /**
     * Responds to a member's request for offers, the newest first. From memory.
     *
     * @param lease see {@link Lease}; null: none. For the next 30 seconds, that snapshot stays, and
     *     {@link #leastNeeded} is at most its index
     */
    @Override
    public List<SnapshotOffer> offered(NodeId member, @Nullable SnapshotId lease) {
        if (mayInspect(lease)) {
            // Finds files that were changed in place, before the member requests them.
            var _ = scheduler.tryExecute(files::inspect);
        }
        synchronized (this) {
            if (lease != null) {
                leases.put(member, new Grant(lease, scheduler.nanoTime() + LEASE.toNanos()));
            }
            return snapshots.values().stream()
                    .filter(snapshot -> !files.hasLost(snapshot.pin()) && !files.hasDoubted(snapshot.pin()))
                    .map(Snapshot::offer)
                    .toList();
        }
    }

    /**
     * The smallest index that a member still needs in this node's log; {@link Long#MAX_VALUE} if there is none. From
     * memory.
     */
    public synchronized long leastNeeded() {
        endLeases();
        return leases.values().stream()
                .mapToLong(grant -> grant.lease().index())
                .min()
                .orElse(Long.MAX_VALUE);
    }

    private synchronized void endLeases() {
        long now = scheduler.nanoTime();
        leases.values().removeIf(grant -> now - grant.untilNanos() >= 0);
    }

    /** A member that fetches a snapshot finds out by itself if a file was changed. */
    private synchronized boolean mayInspect(@Nullable SnapshotId lease) {
        long now = scheduler.nanoTime();
        boolean isFetching = lease != null && snapshots.containsKey(lease);
        if (isFetching || snapshots.isEmpty() || (inspectedAt != null && now - inspectedAt < INSPECTION.toNanos())) {
            return false;
        }
        inspectedAt = now;
        return true;
    }

    /** Opens the file with this content for a member. The path is only a label. */
    @Override
    public FileSource.Opening open(FilePath path, Sha256 sha256, long sizeBytes) throws StorageException {
        return files.open(path, sha256, sizeBytes);
    }

    /**
     * A member has received bad bytes of this content. It is hashed in the background, and not used until then. If the
     * process ends before, the next report starts the check again.
     */
    @Override
    public void doubt(FilePath path, Sha256 sha256) {
        files.doubt(sha256);
    }

    // A snapshot of another member.

    /** Returns true if the complete content is here. From memory. */
    public boolean has(FileEntry file) {
        return files.get(file.sha256(), file.sizeBytes()) != null;
    }

    /**
     * Returns true if a complete or an unfinished snapshot is here, so that another one may need fewer files. From
     * memory.
     */
    public synchronized boolean hasSnapshots() {
        return !snapshots.isEmpty() || unfinished != null;
    }

    /** The size of the files in this list that are not here. */
    public long missingBytes(FileEntry list) throws StorageException {
        Content content = files.get(list.sha256(), list.sizeBytes());
        if (content == null) {
            throw new StorageException(list.path() + " are not known here");
        }
        return missing(SnapshotList.parse(read(content.name()))).values().stream()
                .mapToLong(Long::longValue)
                .sum();
    }

    private Map<Sha256, Long> missing(SnapshotList list) {
        Map<Sha256, Long> missing = new HashMap<>();
        for (SnapshotFile file : list.files()) {
            if (files.get(file.sha256(), file.sizeBytes()) == null) {
                missing.put(file.sha256(), file.sizeBytes());
            }
        }
        return missing;
    }

    /**
     * Begins or continues to receive a snapshot whose list is here. Reserves the space for all files that are missing.
     * Files of an earlier unfinished snapshot are deleted, except those that this one has too.
     *
     * @return the files of the snapshot
     * @throws StorageException with {@link StorageException.Kind#NO_ROOM} if the files do not fit
     */
    public List<SnapshotFile> begin(SnapshotId id, FileEntry list) throws StorageException {
        Content content = files.get(list.sha256(), list.sizeBytes());
        if (content == null) {
            throw new StorageException("The list of the files of snapshot " + id + " is not here");
        }
        SnapshotList parsed = SnapshotList.parse(read(content.name()));
        if (!parsed.id().equals(id)) {
            throw new StorageException("The list of snapshot " + id + " is that of snapshot " + parsed.id());
        }
        Snapshot next = snapshotOf(parsed, list.sha256(), list.sizeBytes());
        synchronized (this) {
            endUnfinished();
            unfinished = next;
            isBegun = true;
        }
        String place = placeOf(id, list.sha256());
        if (!content.name().equals(place)) {
            files.move(content.name(), Content.of(list.sha256(), place, content.stamp()), next.pin());
            disk.sync(LISTS);
        }
        collect(OFFERED);
        Map<Sha256, Long> missing = missing(parsed);
        if (!arrivals.reserve(missing, false)) {
            collect(1);
            arrivals.reserve(missing, true);
        }
        return parsed.files();
    }

    /** Opens a partial file, which continues where an earlier attempt ended. Only one at a time for each content. */
    public PartialFile receive(FileEntry file) throws StorageException {
        return arrivals.receive(file);
    }

    /**
     * Makes the bytes of a received file durable, and closes it. {@code digests} were computed from its bytes. If the
     * bytes cannot be made durable, they are deleted.
     */
    public void finish(PartialFile file, PrefixDigests digests) throws StorageException {
        Pin pin;
        synchronized (this) {
            pin = early;
        }
        arrivals.finish(file, digests, pin);
    }

    /**
     * Adds a snapshot whose files are all here, and creates {@code target} with them, under their names. Durable on
     * return. Equal files are copies, because a state machine may move them out and write into one. Replaces an
     * existing {@code target}. After a failure or a crash, {@code target} may have a part of the files.
     *
     * @throws StorageException with {@link StorageException.Kind#CHANGED} if a file is not here any more
     */
    public void complete(SnapshotId id, List<SnapshotFile> all, Path target) throws StorageException {
        SnapshotList list = SnapshotList.of(id, all);
        Pin pin = files.pin();
        files.add(pin, all.stream().map(SnapshotFile::sha256).toList());
        try {
            String top = nameOf(target);
            deleteTree(top);
            show(list.files(), top);
            offer(list);
            synchronized (this) {
                endUnfinished();
            }
            arrivals.release();
        } catch (StorageException e) {
            files.inspect(); // If a file has vanished or changed, the next attempt must fetch it again.
            throw e;
        } finally {
            files.release(pin);
            collect(OFFERED);
        }
    }

    private void show(List<SnapshotFile> all, String top) throws StorageException {
        Set<String> names = new HashSet<>();
        TreeSet<String> directories = new TreeSet<>(); // a directory comes before those in it
        directories.add(top);
        for (SnapshotFile file : all) {
            names.add(file.name());
            String above = Names.directoryOf(file.name());
            while (!above.isEmpty() && directories.add(top + "/" + above)) {
                above = Names.directoryOf(above);
            }
        }
        for (String directory : directories) {
            disk.makeDirectory(directory);
        }
        Set<Sha256> linked = new HashSet<>();
        for (SnapshotFile file : all) {
            Content content = files.get(file.sha256(), file.sizeBytes());
            if (content == null) {
                throw new StorageException(
                        StorageException.Kind.CHANGED, "The file " + file.sha256() + " is not here any more");
            }
            String name = top + "/" + file.name();
            if (linked.add(file.sha256())) {
                files.show(content, name);
            } else {
                files.copy(content.name(), name, content.stamp());
            }
            boolean isTaken = names.contains(file.name() + ".md5") || directories.contains(name + ".md5");
            if (file.md5() != null && !isTaken) {
                String last = name.substring(name.lastIndexOf('/') + 1);
                var _ = write(name + ".md5", (file.md5() + " *" + last + "\n").getBytes(StandardCharsets.UTF_8));
            }
        }
        for (String directory : directories.descendingSet()) {
            disk.sync(directory);
        }
        disk.sync(Names.directoryOf(top));
    }

    /** Deletes {@code target} and the files of an unfinished snapshot. */
    public void abandon(Path target) throws StorageException {
        synchronized (this) {
            endUnfinished();
        }
        arrivals.release();
        collect(OFFERED);
        deleteTree(nameOf(target));
    }

    /** The files of the unfinished snapshot may be deleted, unless another one has them. Requires the lock. */
    private void endUnfinished() {
        if (unfinished != null) {
            files.release(unfinished.pin());
            unfinished = null;
        }
        files.release(early);
        early = files.pin();
    }

    /**
     * Does not use {@code Trees}, because the store reaches its files only through {@link Disk}, which the crash tests
     * replace.
     */
    private void deleteTree(String name) throws StorageException {
        Seen seen = disk.stat(name);
        if (seen != null && seen.kind() == Disk.Kind.DIRECTORY) {
            for (String file : disk.list(name)) {
                deleteTree(name + "/" + file);
            }
        }
        if (seen != null) {
            disk.delete(name);
        }
    }

    // Files that nobody needs.

    /**
     * Deletes all files except those of the {@code newest} snapshots, of snapshots that members fetch, and of calls in
     * progress.
     */
    private void collect(int newest) {
        boolean isLeased = false;
        synchronized (this) {
            endLeases();
            Set<SnapshotId> leased = new HashSet<>();
            leases.values().forEach(grant -> leased.add(grant.lease()));
            int place = 0;
            for (Snapshot snapshot : List.copyOf(snapshots.values())) {
                boolean isOld = place >= newest && !leased.contains(snapshot.id());
                if (isOld || files.hasLost(snapshot.pin())) {
                    snapshots.remove(snapshot.id());
                    files.release(snapshot.pin());
                } else {
                    isLeased |= place >= newest;
                    place++;
                }
            }
            isLeased &= !willCollect;
            willCollect |= isLeased;
        }
        files.collect();
        arrivals.collect();
        if (isLeased) {
            scheduler.executeAfter(LEASE, this::collectAgain);
        }
    }

    private void collectAgain() {
        synchronized (this) {
            willCollect = false;
        }
        collect(OFFERED);
    }

    /** Releases the directory. Later calls fail. Idempotent. */
    @Override
    public void close() {
        files.close();
        disk.close();
    }
}
