package io.filereplication.store;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.ManifestView;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.FileStamp;
import io.filereplication.disk.Names;
import io.filereplication.disk.RecordCodec;
import io.filereplication.log.NodeLog;
import io.filereplication.store.JournalRecord.Note;
import io.filereplication.store.JournalRecord.Part;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * This node's list of published files, stored as a write-ahead log. Each switch appends one record with the paths that
 * got a file and the paths that lost theirs:
 *
 * <pre>
 *   journal-4   everything that was published when journal-4 began
 *               given  a.parquet (SHA-256 9f86…, 1,204 bytes, inode 77)    taken  b.parquet
 *               given  c.parquet (SHA-256 60a1…, 9 bytes, inode 78)
 * </pre>
 *
 * <p>A journal starts with a checkpoint of everything that was published when it was created. Records of later switches
 * follow. When they are as large as the checkpoint, the journal is compacted: a new journal replaces the old one.
 *
 * <p>The format is our own, because an embedded database would bring its own recovery, locks and file format, for a map
 * that fits into memory.
 *
 * <p><b>Crash safety:</b> a record is durable before the names change. After a crash, the next process completes the
 * switch with {@link Switch#finish}. A compaction drops the record only after its {@link ChangedDirectories} are
 * durable.
 *
 * <p><b>Format:</b> the header has magic (8 bytes), version (4), group (16) and their CRC32C (4). Each record is
 * preceded by its length (4) and CRC32C (4). Zeros after the last record preallocate space, so that files can be
 * removed when the disk is full.
 *
 * <p><b>Threads:</b> any thread may read at any time, from memory. Changes require the store's lock.
 */
final class Journal implements AutoCloseable {
    /**
     * The journal is compacted when the records after its checkpoint exceed both this size and the size of the
     * checkpoint.
     */
    static final long RENEW_BYTES = 16 << 20;
    /**
     * The journal is also compacted when its records have removed more than this many paths, and more paths than remain
     * published.
     */
    private static final int RENEW_PATHS = 20_000;
    /** Number of bytes by which the file grows at a time. */
    static final int GROW_BYTES = 512 << 10;
    /**
     * Preallocated space for records that publish no file, so that files can still be removed when the disk is full.
     */
    static final int RESERVE_BYTES = 256 << 10;

    static final int VERSION = 1;

    private static final Logger LOG = LoggerFactory.getLogger(Journal.class);
    private static final String PREFIX = "journal-";
    /** Matches only real journals. Copies that an operator made, such as {@code journal-4.bak}, are ignored. */
    private static final Pattern NAME = Pattern.compile(PREFIX + "([1-9][0-9]{0,16})");

    private static final long MAGIC = 0x46524a4f55524e4cL;
    private static final int HEADER_BYTES = Long.BYTES + Integer.BYTES + 2 * Long.BYTES + Integer.BYTES;
    private static final int CRC_OFFSET = HEADER_BYTES - Integer.BYTES;
    private static final int MAX_RECORD_BYTES = 256 << 20;
    private static final int READ_BYTES = 64 << 10;
    /** Maximum number of files per record in a checkpoint. */
    private static final int FILES_PER_RECORD = 1_000;

    /** See {@link LocalFiles#watchPublished}. */
    final List<Consumer<FilePath>> watchers = new CopyOnWriteArrayList<>();

    /** The directories above the paths that the records after the checkpoint change. */
    final ChangedDirectories directories;

    private final Disk disk;
    private final GroupId group;
    private final NodeLog log;
    private final ConcurrentSkipListMap<FilePath, PublishedFile> published = new ConcurrentSkipListMap<>();
    /** A cache in front of {@link #published}. All lookups by path and all updates go through it. */
    private final RecentPaths<PublishedFile> byPath = new RecentPaths<>(published);
    /**
     * Indexes {@link #published} by content. Its monitor guards each update, which keeps the index and the map
     * consistent.
     */
    private final ContentIndex index = new ContentIndex();
    /**
     * The deleted and replaced files that were read from the journal, keyed by their name in {@code kept/}.
     * {@link #takeRemoved} hands them over at startup.
     */
    private Map<String, Removed> removed = new HashMap<>();
    /** Supplies the deleted files that a compaction writes into the new checkpoint. */
    private Supplier<Stream<Removed>> removedSupplier = () -> removed.values().stream();

    private final Map<String, Removed> unwritten = new ConcurrentHashMap<>();
    /** The paths that the running switch may change. */
    private final Set<FilePath> changing = ConcurrentHashMap.newKeySet();

    private final Map<Note, String> notes = new ConcurrentHashMap<>();
    /** The time at which the journal was last found not to match the manifest ({@link Note#DISTRUST}); 0 if unknown. */
    private volatile long distrustMillis;

    private volatile long appliedIndex = -1;

    // The following fields are guarded by the store's lock.
    /**
     * The files that each path had according to the records after the checkpoint. {@link Switch#finish} consumes them
     * at startup.
     */
    private Map<FilePath, List<PublishedFile>> former = new HashMap<>();
    /** Directories in which this process has created a subdirectory and that were not synced since. */
    private final Set<String> unsyncedDirectories = new HashSet<>();

    /**
     * Paths whose file may differ from the last record because the disk failed, with the earlier versions that they may
     * still have.
     */
    private final Map<FilePath, List<PublishedFile>> unsettled = new HashMap<>();

    private long number;
    private Disk.@Nullable Writer out;
    /** The offset at which the checkpoint ends in the journal that was loaded. */
    private long checkpointEnd;

    private final AtomicLong switches = new AtomicLong();
    /** Position of the next record. */
    private long end;
    /** Length of the file: records, then zeros. */
    private long allocated;
    /** The file offset beyond which the journal is compacted. */
    private long renewAt;
    /** Number of paths removed since the checkpoint. Replaying each removal at the next start takes heap. */
    private long takenPaths;
    /**
     * True if the journal must be rewritten before the next append, because the last record's fsync failed or the
     * record was revoked.
     */
    private boolean needsRewrite;
    /** The new journal of a failed compaction, until its deletion is durable. */
    private @Nullable String abandoned;

    private Journal(Disk disk, GroupId group, NodeLog log) {
        this.disk = disk;
        this.group = group;
        this.log = log;
        this.directories = new ChangedDirectories(disk, log, switches::get);
    }

    /**
     * Reads the newest complete journal, or creates one. Its content is durable on return.
     *
     * @throws StorageException if the disk fails, or if the journal belongs to another group or a newer build
     */
    static Journal open(Disk disk, GroupId group, NodeLog log) throws StorageException {
        Journal journal = new Journal(disk, group, log);
        try {
            if (journal.load()) {
                journal.resume();
            } else {
                journal.renew();
            }
            return journal;
        } catch (Throwable e) {
            journal.close();
            throw e;
        }
    }

    /**
     * Reads like {@link #open}, but changes nothing on the disk. The result is only for queries, and needs no closing.
     */
    static Journal inspect(Disk disk, GroupId group, NodeLog log) throws StorageException {
        Journal journal = new Journal(disk, group, log);
        var _ = journal.load();
        return journal;
    }

    /** Reads the newest complete journal. If there is none, reads what is left of the newest one, and returns false. */
    private boolean load() throws StorageException {
        List<Long> numbers = numbers();
        for (long found : numbers) {
            // A crash may have left the newest journal incomplete.
            if (read(found)) {
                return true;
            }
        }
        if (!numbers.isEmpty()) {
            read(numbers.get(0));
            number = numbers.get(0);
            // If the first journal was never completed, nothing was published yet.
            boolean isFirstHere = numbers.contains(1L);
            if (!isFirstHere || !published.isEmpty()) {
                log.error(
                        LOG,
                        "the journal is damaged: this node hashes each file before using it, and leaves unregistered files in place");
            }
        }
        return false;
    }

    /** Makes the loaded journal durable, so that records can be appended. */
    private void resume() throws StorageException {
        rewriteRecords();
        disk.sync(nameOf(number));
        disk.sync(Names.OWN);
        deleteOthers();
    }

    /** The numbers of all journals, the newest first. */
    private List<Long> numbers() throws StorageException {
        List<Long> numbers = new ArrayList<>();
        for (String name : disk.list(Names.OWN)) {
            Matcher journal = NAME.matcher(name);
            if (journal.matches()) {
                numbers.add(Long.parseLong(journal.group(1)));
            }
        }
        numbers.sort(Comparator.reverseOrder());
        return numbers;
    }

    /**
     * Returns true if the file {@code name} in the store's own directory has a journal's prefix but is not a journal.
     */
    static boolean isForeign(String name) {
        return name.startsWith(PREFIX) && !NAME.matcher(name).matches();
    }

    private static String nameOf(long number) {
        return Names.OWN + "/" + PREFIX + number;
    }

    private void deleteOthers() throws StorageException {
        for (long other : numbers()) {
            if (other != number) {
                disk.delete(nameOf(other));
            }
        }
    }

    // Reading the file.

    /**
     * Reads the journal with this number. Returns false if its checkpoint is incomplete; the readable part is still
     * loaded.
     */
    private boolean read(long found) throws StorageException {
        published.keySet().forEach(path -> byPath.set(path, null));
        index.clear();
        removed.clear();
        notes.clear();
        former.clear();
        appliedIndex = -1;
        try (Disk.Reader in = disk.read(nameOf(found))) {
            if (in == null || !hasHeader(in)) {
                return false;
            }
            number = found;
            allocated = in.stamp().sizeBytes();
            return readRecords(in);
        }
    }

    /** Returns the group in the header of {@code file}, or null if that is no journal or its header is damaged. */
    static @Nullable GroupId groupOf(Path file) throws IOException {
        if (!NAME.matcher(String.valueOf(file.getFileName())).matches()) {
            return null;
        }
        try (InputStream in = Files.newInputStream(file)) {
            ByteBuffer header = ByteBuffer.wrap(in.readNBytes(HEADER_BYTES));
            return header.limit() == HEADER_BYTES && isIntact(header) ? groupIn(header) : null;
        }
    }

    private static boolean isIntact(ByteBuffer header) {
        return header.getLong(0) == MAGIC && RecordCodec.crc(header.slice(0, CRC_OFFSET)) == header.getInt(CRC_OFFSET);
    }

    private static GroupId groupIn(ByteBuffer header) {
        int offset = Long.BYTES + Integer.BYTES;
        return new GroupId(new UUID(header.getLong(offset), header.getLong(offset + Long.BYTES)));
    }

    private boolean hasHeader(Disk.Reader in) throws StorageException {
        ByteBuffer header = ByteBuffer.allocate(HEADER_BYTES);
        if (!RecordCodec.fill(in, header, 0) || !isIntact(header.flip())) {
            return false;
        }
        int version = header.getInt(Long.BYTES);
        if (version != VERSION) {
            throw new StorageException("The journal in the storage root has format version " + version
                    + ", but this build reads only " + VERSION + ": start the newer build again");
        }
        GroupId owner = groupIn(header);
        if (!owner.equals(group)) {
            throw new StorageException("The storage root belongs to group " + owner + ", not to " + group
                    + ": give this group a root of its own");
        }
        return true;
    }

    private boolean readRecords(Disk.Reader in) throws StorageException {
        RecordCodec.Origins origins = new RecordCodec.Origins();
        boolean complete = false;
        end = HEADER_BYTES;
        ByteBuffer window = ByteBuffer.allocate(READ_BYTES).limit(0);
        while (true) {
            window = window(in, window, RecordCodec.FRAME_BYTES);
            if (window.remaining() < RecordCodec.FRAME_BYTES) {
                return complete;
            }
            int length = window.getInt(window.position());
            if (length <= 0 || length > MAX_RECORD_BYTES) {
                return complete;
            }
            window = window(in, window, RecordCodec.FRAME_BYTES + length);
            if (window.remaining() < RecordCodec.FRAME_BYTES + length) {
                return complete;
            }
            ByteBuffer payload = window.slice(window.position() + RecordCodec.FRAME_BYTES, length);
            if (RecordCodec.crc(payload.duplicate()) != window.getInt(window.position() + Integer.BYTES)) {
                return complete;
            }
            JournalRecord record = parse(payload, origins);
            if (complete) {
                remember(record);
            }
            readRemoved(record);
            apply(record);
            end += RecordCodec.FRAME_BYTES + length;
            window.position(window.position() + RecordCodec.FRAME_BYTES + length);
            if (record.part() == Part.END_OF_CHECKPOINT) {
                complete = true;
                checkpointEnd = end;
                renewAt = renewAt(end);
            }
        }
    }

    /** The checksum was valid, so a record that cannot be parsed comes from a newer build and is not corrupt. */
    private static JournalRecord parse(ByteBuffer payload, RecordCodec.Origins origins) throws StorageException {
        try {
            return JournalRecord.parse(payload, origins);
        } catch (RuntimeException e) {
            throw new StorageException(
                    "The journal in the storage root has a record that this build does not know: start the newer build again",
                    e);
        }
    }

    /** Returns the bytes from {@link #end}: at least {@code wanted}, or fewer at the end of the file. */
    private ByteBuffer window(Disk.Reader in, ByteBuffer known, int wanted) throws StorageException {
        if (known.remaining() >= wanted) {
            return known;
        }
        ByteBuffer window = known.capacity() >= wanted
                ? known.compact()
                : ByteBuffer.allocate(wanted).put(known);
        int read = 0;
        while (window.hasRemaining() && read >= 0) {
            read = in.read(window, end + window.position());
        }
        return window.flip();
    }

    /**
     * Updates {@link #removed} with the files that this record deletes, replaces or publishes again. Call this before
     * the record is applied.
     */
    private void readRemoved(JournalRecord record) {
        if (record.part() == Part.CHANGE) {
            leaving(record).forEach(file -> removed.put(file.name(), file));
            if (!removed.isEmpty()) {
                record.given().forEach(file -> removed.remove(Names.of(file.entry())));
            }
        }
        record.deleted().forEach(file -> removed.put(Names.of(file.entry()), Removed.ofJournal(file)));
    }

    /**
     * Returns the files that a switch record removes or replaces, with their default classification: a file was moved
     * if the same record publishes it at another path, and otherwise belongs in the trash. Every build applies this
     * default unless the record's {@code deleted} list overrides it.
     */
    List<Removed> leaving(JournalRecord record) {
        List<FileEntry> old = new ArrayList<>();
        record.taken().stream().map(byPath::get).filter(Objects::nonNull).forEach(file -> old.add(file.entry()));
        for (PublishedFile file : record.given()) {
            PublishedFile before = byPath.get(file.path());
            if (before != null && !before.entry().hasContentOf(file.entry())) {
                old.add(before.entry());
            }
        }
        Predicate<FileEntry> isMoved = MoveDetector.among(
                old, record.given().stream().map(PublishedFile::entry).toList());
        Instant at = Instant.ofEpochMilli(record.atMillis());
        return old.stream()
                .map(entry -> new Removed(new DeletedFile(entry, at), !isMoved.test(entry)))
                .toList();
    }

    /** Remembers the old and new files of the record's paths for {@link Switch#finish}. */
    private void remember(JournalRecord record) {
        record.given().forEach(file -> formerOf(file.path()).add(file));
        record.taken().forEach(this::formerOf);
        changed(record);
    }

    /** Adds the path's current file to its former files, and returns that list. */
    private List<PublishedFile> formerOf(FilePath path) {
        List<PublishedFile> files = former.computeIfAbsent(path, key -> new ArrayList<>());
        PublishedFile currentFile = byPath.get(path);
        if (currentFile != null) {
            files.add(currentFile);
        }
        return files;
    }

    /** Directories that must be synced before a file below them is published. */
    Set<String> unsyncedDirectories() {
        return unsyncedDirectories;
    }

    private void changed(JournalRecord record) {
        record.given().forEach(file -> directories.add(file.path()));
        record.taken().forEach(directories::add);
    }

    /**
     * Writes the records after the checkpoint again. If their fsync failed in the last process, they may exist only in
     * the page cache. Overwrites an incomplete last record with zeros.
     */
    private void rewriteRecords() throws StorageException {
        ByteBuffer chunk = ByteBuffer.allocate(2 * GROW_BYTES);
        try (Disk.Reader in = Objects.requireNonNull(disk.read(nameOf(number)))) {
            for (long at = checkpointEnd; at < allocated; at += chunk.limit()) {
                chunk.clear().limit((int) Math.min(chunk.capacity(), allocated - at));
                RecordCodec.fill(in, chunk, at);
                int used = (int) Math.max(0, Math.min(chunk.limit(), end - at));
                Arrays.fill(chunk.array(), used, chunk.limit(), (byte) 0);
                put(chunk.rewind(), at);
            }
        }
    }

    // Queries.

    @Nullable
    PublishedFile get(FilePath path) {
        return byPath.get(path);
    }

    /** Returns true if the path has this content and no running switch changes the path. */
    boolean has(FileEntry entry) {
        PublishedFile file = byPath.get(entry.path());
        return file != null && file.has(entry) && !isChanging(entry.path());
    }

    /** Returns true if the journal lists this content at the entry's path, even if the file may be corrupt. */
    boolean lists(FileEntry entry) {
        PublishedFile file = byPath.get(entry.path());
        return file != null && file.entry().hasContentOf(entry);
    }

    /** Returns true if the running switch may change the file of {@code path}. */
    boolean isChanging(FilePath path) {
        return changing.contains(path);
    }

    /**
     * Marks paths that may lose their file in the running switch.
     *
     * <p>Call this before the manifest is checked. If a path is registered again with its old content in the meantime,
     * {@link #has} returns false for it, so that the kept copy is not deleted.
     */
    void begin(Collection<FilePath> paths) {
        changing.addAll(paths);
    }

    /** Ends the running switch. */
    void end() {
        changing.clear();
    }

    /**
     * Returns at most {@code limit} files after the path {@code after}, in path order. Null starts at the first file.
     */
    List<PublishedFile> page(@Nullable FilePath after, int limit) {
        return (after == null ? published : published.tailMap(after, false))
                .values().stream().limit(limit).toList();
    }

    /**
     * Returns the published files that conflict with {@code path}, because a path cannot be both a file and a
     * directory.
     */
    List<PublishedFile> inTheWayOf(FilePath path) {
        List<PublishedFile> found = new ArrayList<>();
        for (FilePath above = path.parent(); above != null; above = above.parent()) {
            PublishedFile file = byPath.get(above);
            if (file != null) {
                found.add(file);
            }
        }
        found.addAll(path.subtreeOf(published).values());
        return found;
    }

    /** Returns the published files above 1 MiB that have this content and are not suspected of corruption. */
    Stream<PublishedFile> withContent(Sha256 sha256) {
        return find(index.trusted(sha256), sha256).filter(file -> !file.isDoubted());
    }

    /** Returns the paths of the published files of this size, if that is above 1 MiB. */
    Stream<FilePath> pathsWithSize(long sizeBytes) {
        return index.withSize(sizeBytes);
    }

    /**
     * Returns the published files above 1 MiB with this content that either have this inode or may have been replaced.
     */
    List<PublishedFile> withInode(Sha256 sha256, long inode) {
        return find(index.withInode(sha256, inode), sha256).toList();
    }

    /** Returns true if a file above 1 MiB was recorded with this content and this inode. */
    boolean hasInode(Sha256 sha256, long inode) {
        return withInode(sha256, inode).stream().anyMatch(file -> file.stamp().inode() == inode);
    }

    private Stream<PublishedFile> find(Stream<FilePath> paths, Sha256 sha256) {
        return paths.map(byPath::get)
                .filter(file -> file != null && file.entry().sha256().equals(sha256));
    }

    /** Returns a live view of the published files, in path order. */
    Map<FilePath, PublishedFile> published() {
        return Collections.unmodifiableMap(published);
    }

    /**
     * Hands over the deleted and replaced files that were read from the journal. Later compactions get these files from
     * {@code owner}.
     */
    Collection<Removed> takeRemoved(Supplier<Stream<Removed>> owner) {
        Collection<Removed> all = removed.values();
        removed = Map.of();
        removedSupplier = owner;
        return all;
    }

    /**
     * Parses the time from the text of the {@link Note#DISTRUST} note, or returns 0. Builds up to 0.3.0 dropped the
     * record's own timestamp during compaction.
     */
    private static long timeInOldNote(JournalRecord record) {
        Matcher time = Pattern.compile("\\(noticed at ([-+0-9T:.]+Z)\\)")
                .matcher(record.notes().getOrDefault(Note.DISTRUST, ""));
        return time.find() ? Instant.parse(time.group(1)).toEpochMilli() : 0;
    }

    /** Returns when {@link Note#DISTRUST} was written, or null if that is unknown. */
    @Nullable
    Instant distrustedAt() {
        return distrustMillis == 0 ? null : Instant.ofEpochMilli(distrustMillis);
    }

    /** Returns the text of the note, or an empty string. */
    String note(Note note) {
        return notes.getOrDefault(note, "");
    }

    /**
     * Returns true if the published files belong to the manifest's history. Otherwise no file is removed or collected.
     */
    boolean trusts(ManifestView manifest) {
        return note(Note.DISTRUST).isEmpty() && note(Note.HISTORY).equals(String.valueOf(manifest.history()));
    }

    /** The highest applied index of the manifest in any record; -1 before the first. */
    long appliedIndex() {
        return appliedIndex;
    }

    /**
     * Marks a file as possibly corrupt, because another program has changed or removed it. Only in memory; the next
     * process detects the change again.
     */
    void doubt(PublishedFile file) {
        synchronized (index) {
            if (file.equals(byPath.get(file.path()))) {
                set(file.path(), file.doubted());
            }
        }
    }

    /**
     * Like {@link #doubt}, for a path where another program has written the file {@code other}. Watchers are not
     * notified if that file has a different inode, because the hard links in views still point to the intact one.
     */
    void overwritten(PublishedFile file, FileStamp other) {
        synchronized (index) {
            if (other.inode() == file.stamp().inode()) {
                doubt(file);
            } else if (file.equals(byPath.get(file.path()))) {
                PublishedFile doubted = file.doubted();
                index.replace(byPath.set(file.path(), doubted), doubted);
            }
        }
    }

    /** Sets the path's published file in memory, or removes it for null, and notifies the watchers. */
    private void set(FilePath path, @Nullable PublishedFile file) {
        synchronized (index) {
            index.replace(byPath.set(path, file), file);
        }
        watchers.forEach(watcher -> watcher.accept(path));
    }

    /**
     * Records in memory that the path still has {@code file}, because the disk failed to apply the last record. After a
     * crash, the next process applies the record. {@link #settle} prevents that replay.
     */
    void stays(PublishedFile file) {
        stays(file, List.of());
    }

    /** Like {@link #stays(PublishedFile)}, if the path may have one of {@code versions} instead. */
    void stays(PublishedFile file, List<PublishedFile> versions) {
        set(file.path(), file);
        unsettled.put(file.path(), versions);
    }

    /** Returns the file of this node that was {@code seen} at the path, or null if another program wrote it. */
    @Nullable
    PublishedFile identify(FilePath path, Disk.@Nullable Seen seen) {
        PublishedFile file = byPath.get(path);
        return file != null && file.isStill(seen) ? file : newest(unsettled.getOrDefault(path, List.of()), seen);
    }

    /** Returns the last of {@code versions} that is the file {@code seen}, or null. */
    static @Nullable PublishedFile newest(List<PublishedFile> versions, Disk.@Nullable Seen seen) {
        return versions.stream()
                .filter(file -> file.isStill(seen))
                .reduce((older, newer) -> newer)
                .orElse(null);
    }

    /**
     * Records the actual state of each path that differs from the last record. Needed before the root is moved to
     * another disk, where each file gets a new inode.
     */
    void settle(long nowMillis) throws StorageException {
        List<PublishedFile> given = new ArrayList<>();
        List<FilePath> taken = new ArrayList<>();
        for (FilePath path : unsettled.keySet()) {
            PublishedFile file = identify(path, disk.stat(path.value()));
            if (file != null) {
                given.add(file);
            } else {
                taken.add(path);
            }
        }
        if (!unsettled.isEmpty()) {
            write(JournalRecord.ofSwitch(nowMillis, appliedIndex, given, taken));
        }
    }

    /** Returns and clears the file versions of each path that has changed since the checkpoint. */
    Map<FilePath, List<PublishedFile>> takeFormer() {
        Map<FilePath, List<PublishedFile>> all = former;
        former = new HashMap<>();
        return all;
    }

    // Writing.

    /** Makes the record durable. The state in memory changes only with {@link #apply}. */
    void write(JournalRecord record) throws StorageException {
        renewIfDue();
        List<Removed> queuedRemovals = unwritten.isEmpty() ? List.of() : List.copyOf(unwritten.values());
        ByteBuffer frame = RecordCodec.frame(record.with(queuedRemovals).toBytes());
        int length = frame.remaining();
        preallocate(length, record.given().isEmpty() ? 0 : RESERVE_BYTES);
        put(frame, end);
        needsRewrite = true;
        disk.syncBytes(nameOf(number));
        needsRewrite = false;
        end += length;
        queuedRemovals.forEach(file -> unwritten.remove(file.name(), file));
        changed(record);
    }

    /**
     * Undoes the last record, which must not have been applied, by rewriting the journal without it. If that fails, the
     * next append retries the rewrite.
     */
    void revoke() {
        needsRewrite = true;
        try {
            renew();
        } catch (StorageException e) {
            log.failure(LOG, "cannot write a new journal without the last switch; will retry", e);
        }
    }

    /**
     * Compacts the journal, so that it no longer mentions the files that were emptied from the trash. If that fails,
     * the next append retries the compaction.
     */
    void forgetRemoved(long atMillis, long applied) throws StorageException {
        try {
            note(Map.of(), atMillis, applied);
            renew();
        } catch (StorageException e) {
            renewSoon();
            throw new StorageException(
                    e.kind(),
                    "The files are deleted, but the journal still names them: empty the trash again. " + e.getMessage(),
                    e);
        }
    }

    /** Makes a compaction due, until one has been tried. */
    void renewSoon() {
        renewAt = 0;
    }

    private void renewIfDue() throws StorageException {
        if (needsRewrite) {
            renew();
        } else if (end > renewAt || takenPaths > Math.max(RENEW_PATHS, published.size())) {
            renewSoon(); // stays due while it is prepared, even if more paths are published
            try {
                if (directories.prepareCompaction()) {
                    renew();
                }
            } catch (StorageException e) {
                renewAt = end + RENEW_BYTES;
                takenPaths = 0;
                log.failure(LOG, "cannot write a new journal; the old journal stays in use", e);
            }
        }
        deleteAbandoned();
    }

    /** Precedes each append, because a start prefers a newer journal that is complete, and would miss the record. */
    private void deleteAbandoned() throws StorageException {
        if (abandoned != null) {
            disk.delete(abandoned);
            disk.sync(Names.OWN);
            abandoned = null;
        }
    }

    /** Appends a record that contains only these notes, and applies it in memory. */
    void note(Map<Note, String> texts, long atMillis, long applied) throws StorageException {
        JournalRecord record =
                new JournalRecord(Part.CHANGE, atMillis, applied, List.of(), List.of(), List.of(), texts);
        write(record);
        apply(record);
    }

    /**
     * Queues a deleted or replaced file to be written with the next record of any kind. This ensures that the journal's
     * applied index never passes an unrecorded deletion. Never blocks.
     */
    void writeLater(Removed file) {
        unwritten.put(file.name(), file);
    }

    /** Cancels {@link #writeLater} for a file that has left {@code kept/}. */
    void neverWrite(@Nullable Removed file) {
        if (file != null) {
            unwritten.remove(file.name(), file);
        }
    }

    boolean hasUnwritten() {
        return !unwritten.isEmpty();
    }

    private void preallocate(int bytes, int reserve) throws StorageException {
        long wanted = end + bytes + reserve;
        if (wanted <= allocated) {
            return;
        }
        try {
            long grown = Math.max(wanted, allocated + GROW_BYTES);
            put(ByteBuffer.allocate(Math.toIntExact(grown - allocated)), allocated);
            allocated = grown;
        } catch (StorageException e) {
            if (reserve > 0 || end + bytes > allocated) {
                throw e;
            }
        }
    }

    /** Writes even if the thread is interrupted. The interrupt flag is set again on return. */
    private void put(ByteBuffer bytes, long position) throws StorageException {
        boolean interrupted = false;
        try {
            while (true) {
                Disk.Writer writer = out == null ? disk.write(nameOf(number)) : out;
                out = writer;
                try {
                    writer.write(bytes.duplicate(), position);
                    return;
                } catch (StorageException e) {
                    if (e.kind() != StorageException.Kind.INTERRUPTED) {
                        throw e;
                    }
                    interrupted = true;
                    var _ = Thread.interrupted();
                    writer.close();
                    out = null;
                }
            }
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    /** Number of records that this process has applied. Grows with each switch. */
    long switches() {
        return switches.get();
    }

    /**
     * Applies a durable record to the state in memory. Call this after the names were changed, because
     * {@link ChangedDirectories} takes it for the end of the switch.
     */
    void apply(JournalRecord record) {
        switches.incrementAndGet();
        if (!unsettled.isEmpty()) {
            record.taken().forEach(unsettled::remove);
            record.given().forEach(file -> unsettled.remove(file.path()));
        }
        record.taken().forEach(path -> set(path, null));
        record.given().forEach(file -> set(file.path(), file));
        takenPaths += record.taken().size();
        if (record.notes().containsKey(Note.DISTRUST)) {
            distrustMillis = record.atMillis() != 0 ? record.atMillis() : timeInOldNote(record);
        }
        notes.putAll(record.notes());
        // An operator has confirmed an older manifest, so the applied index may go back.
        boolean isTrusted = "".equals(record.notes().get(Note.DISTRUST));
        appliedIndex = isTrusted ? record.appliedIndex() : Math.max(appliedIndex, record.appliedIndex());
    }

    /**
     * Compacts the journal: writes the current state to a new journal and deletes the old one. Takes about a second for
     * a million files. With a million files, this happens about once in a million switches.
     */
    void renew() throws StorageException {
        deleteAbandoned();
        directories.syncAll();
        long nextNumber = number;
        String name;
        do {
            name = nameOf(++nextNumber);
            disk.delete(name);
        } while (!disk.isFree(name)); // skip a name that a directory occupies
        long checkpointEnd = 0;
        Disk.Writer next = disk.write(name);
        try {
            checkpointEnd = writeCheckpoint(next);
            next.write(ByteBuffer.allocate(GROW_BYTES), checkpointEnd);
            disk.sync(name);
            disk.sync(Names.OWN);
        } catch (StorageException e) {
            next.close();
            disk.deleteAfter(e, name);
            abandoned = name;
            throw e;
        }
        close();
        out = next;
        number = nextNumber;
        end = checkpointEnd;
        allocated = checkpointEnd + GROW_BYTES;
        renewAt = renewAt(checkpointEnd);
        takenPaths = 0;
        needsRewrite = false;
        directories.forgetSynced();
        deleteOthers();
    }

    private static long renewAt(long checkpointEnd) {
        return checkpointEnd + Math.max(RENEW_BYTES, checkpointEnd);
    }

    private static ByteBuffer header(GroupId group) {
        ByteBuffer header = ByteBuffer.allocate(HEADER_BYTES);
        header.putLong(MAGIC).putInt(VERSION);
        header.putLong(group.value().getMostSignificantBits())
                .putLong(group.value().getLeastSignificantBits())
                .putInt(RecordCodec.crc(header.slice(0, CRC_OFFSET)));
        return header.flip();
    }

    /** Writes the header and a checkpoint of the current state. Returns the position after the last record. */
    private long writeCheckpoint(Disk.Writer next) throws StorageException {
        next.write(header(group), 0);
        List<PublishedFile> files = new ArrayList<>(FILES_PER_RECORD);
        for (PublishedFile file : published.values()) {
            files.add(file);
            if (files.size() == FILES_PER_RECORD) {
                writeCheckpoint(next, Part.CHECKPOINT, files, List.of());
                files.clear();
            }
        }
        List<DeletedFile> deletedFiles = new ArrayList<>(FILES_PER_RECORD);
        for (Removed file : removedSupplier.get().toList()) {
            deletedFiles.add(file.toJournal());
            if (deletedFiles.size() == FILES_PER_RECORD) {
                writeCheckpoint(next, Part.CHECKPOINT, List.of(), deletedFiles);
                deletedFiles.clear();
            }
        }
        writeCheckpoint(next, Part.END_OF_CHECKPOINT, files, deletedFiles);
        return next.length();
    }

    private void writeCheckpoint(Disk.Writer next, Part part, List<PublishedFile> files, List<DeletedFile> deletedFiles)
            throws StorageException {
        Map<Note, String> texts = part == Part.END_OF_CHECKPOINT ? notes : Map.of();
        ByteBuffer frame = RecordCodec.frame(
                new JournalRecord(part, distrustMillis, appliedIndex, files, List.of(), deletedFiles, texts).toBytes());
        next.write(frame, next.length());
    }

    /** Closes the file. All records are already durable. */
    @Override
    public void close() {
        if (out != null) {
            out.close();
            out = null;
        }
    }
}
