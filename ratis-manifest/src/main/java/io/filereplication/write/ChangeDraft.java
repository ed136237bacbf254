package io.filereplication.write;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.log.MemoryShortages;
import io.filereplication.manifest.Change;
import io.filereplication.manifest.LogEntries;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.Outcome;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * The operations of a {@link FileChange} before its commit, with the rules that a real node and the fake share. A
 * subclass has the bytes. Each call checks the limits before it copies or records anything, so that a change that is
 * full can still be committed. Not thread-safe.
 */
public abstract class ChangeDraft implements FileChange {
    /** Marks a change that is valid in every round, because it puts no file. Real rounds begin with 1. */
    static final long NO_ROUND = 0;

    /** An error message names at most this many conflicts. */
    private static final int NAMED_CONFLICTS = 10;

    /** Stands for a file that is not copied yet. Its time takes as many bytes in the log as a present one. */
    private static final Put UNCOPIED = new Put(Sha256.OF_EMPTY, 0, Instant.ofEpochMilli(1L << 40), Attributes.NONE);
    /** The real size, time and condition add at most this many bytes to {@link #UNCOPIED}. */
    private static final int MAX_UNKNOWN_BYTES = 40;

    private final ChangeSize size;
    private final Map<FilePath, Put> puts = new LinkedHashMap<>();
    private final Set<FilePath> deletes = new LinkedHashSet<>();
    /** The sources of moves. Each is deleted, unless the change gives its path another file. */
    private final Set<FilePath> moved = new LinkedHashSet<>();

    /** The targets of moves and restores, whose files keep an earlier creation time. */
    final Set<FilePath> older = new HashSet<>();

    /** The paths whose puts do not {@linkplain Change.Put#renews renew} a file with the same bytes. */
    private final Set<FilePath> unrenewed = new HashSet<>();

    /** The paths that get earlier attributes back, and so do not {@linkplain S3Files#keep keep} their S3 metadata. */
    private final Set<FilePath> relabeled = new HashSet<>();

    /** The entries that are copied, moved or restored, by their targets. */
    private final Map<FilePath, FileEntry> sources = new HashMap<>();

    private final Set<CreatedFile> unfinished = new LinkedHashSet<>();
    /** The expected entries. An empty one stands for an unregistered path. */
    private final Map<FilePath, Optional<FileEntry>> expected = new LinkedHashMap<>();

    private ByteString application = ByteString.EMPTY;
    /** 0 unless the caller has set the write quorum. */
    private int copies;
    /** True after a commit or a close. */
    private boolean ended;

    private record Put(Sha256 sha256, long sizeBytes, Instant createdAt, Attributes attributes) {
        Put with(Attributes other) {
            return new Put(sha256, sizeBytes, createdAt, Objects.requireNonNull(other, "attributes"));
        }
    }

    protected ChangeDraft(WriterSettings settings) {
        this.size = new ChangeSize(settings.maxEntryBytes());
    }

    /** Throws unless the change can still put {@code path}. Call this before the bytes are copied. */
    protected void requireNew(FilePath path, Attributes attributes) {
        requireUnwritten(path);
        size.requireSpace(Map.of(path, maxPutBytes(path, attributes)));
    }

    private void requireUnwritten(FilePath path) {
        Objects.requireNonNull(path, "path");
        requireOpen();
        if (puts.containsKey(path) || deletes.contains(path)) {
            throw twice(path);
        }
    }

    /** Throws unless the change can still move {@code source} to {@code target}. */
    protected void requireMovable(FileEntry source, FilePath target) {
        FilePath from = source.path();
        if (moved.contains(from) || deletes.contains(from)) {
            throw twice(from);
        }
        requireUnwritten(target);
        Map<FilePath, Integer> both = new HashMap<>();
        both.put(from, bytes(from, puts.get(from), Change.Expected.version(source.lsn())));
        both.put(target, maxPutBytes(target, source.attributes()));
        size.requireSpace(both);
    }

    /** Throws unless the change can still put {@code target} from these parts. */
    protected void requireParts(FilePath target, List<FileEntry> parts, Attributes attributes) {
        requireNew(target, attributes);
        if (parts.size() > FileChange.MAX_PARTS) {
            throw new IllegalArgumentException(target + " has " + parts.size() + " parts, but at most "
                    + FileChange.MAX_PARTS + " are allowed: use larger parts");
        }
    }

    private static IllegalArgumentException twice(FilePath path) {
        return new IllegalArgumentException("A change names " + path + " twice");
    }

    private void requireOpen() {
        if (ended) {
            throw new IllegalStateException("The change was committed or closed");
        }
    }

    /**
     * Counts a later operation against the limits, so that a change that is too large fails before its first file.
     *
     * @param attributes those of a put; null for a delete or a condition
     */
    public void announce(FilePath path, @Nullable Attributes attributes) {
        int bytes = bytes(path, attributes == null ? null : UNCOPIED.with(attributes), null);
        size.requireSpace(Map.of(path, bytes));
        size.set(path, bytes);
    }

    /** Counts the operation that {@code path} has now. */
    private void count(FilePath path) {
        // The source of a move is expected too.
        boolean isNamed = puts.containsKey(path) || deletes.contains(path) || expected.containsKey(path);
        size.set(path, isNamed ? bytes(path, puts.get(path), condition(path)) : 0);
    }

    private int maxPutBytes(FilePath path, Attributes attributes) {
        return bytes(path, UNCOPIED.with(attributes), null) + MAX_UNKNOWN_BYTES;
    }

    /** A path without a put counts as a delete, because a fence can still become one. */
    private int bytes(FilePath path, @Nullable Put put, Change.@Nullable Expected condition) {
        return put == null
                ? LogEntries.bytes(new Change.Delete(path, condition))
                : LogEntries.bytes(toPut(path, put, condition));
    }

    @Override
    public NewFile create(FilePath path, long sizeBytes) throws StorageException {
        requireNew(path, Attributes.NONE);
        CreatedFile file = new CreatedFile(path, sizeBytes, beginFile(path, sizeBytes));
        unfinished.add(file);
        announce(path, Attributes.NONE);
        return file;
    }

    /** Stores the bytes for {@link #create}. The result gets no call after its close. */
    protected abstract NewFile beginFile(FilePath path, long sizeHint) throws StorageException;

    /** Enforces the announced size, and prevents the commit until it is finished or abandoned. */
    private final class CreatedFile implements NewFile {
        private final FilePath path;
        /** At most 0 if the size is unknown. */
        private final long announcedBytes;

        private long receivedBytes;
        /** Null after the close. */
        private @Nullable NewFile stored;

        CreatedFile(FilePath path, long announcedBytes, NewFile stored) {
            this.path = path;
            this.announcedBytes = announcedBytes;
            this.stored = stored;
        }

        private NewFile stored() {
            if (stored == null) {
                throw new IllegalStateException("The put of " + path + " has ended");
            }
            return stored;
        }

        @Override
        public void write(ByteBuffer bytes) throws StorageException {
            try {
                NewFile file = stored();
                receivedBytes += bytes.remaining();
                if (announcedBytes > 0 && receivedBytes > announcedBytes) {
                    throw wrongSize();
                }
                file.write(bytes);
            } catch (Throwable e) {
                close(); // the disk may have a part of the bytes
                MemoryShortages.report(e);
                throw e;
            }
        }

        @Override
        public Sha256 finish(Attributes attributes) throws StorageException {
            requireNew(path, attributes);
            NewFile file = stored();
            if (receivedBytes < announcedBytes) {
                close();
                throw wrongSize();
            }
            Sha256 digest = file.finish(attributes);
            close();
            return digest;
        }

        private StorageException wrongSize() {
            return new StorageException(
                    StorageException.Kind.CHANGED,
                    path + " has " + receivedBytes + " bytes instead of the announced " + announcedBytes
                            + ", so it is not added: send it again, or pass 0 to create if the size is an estimate");
        }

        @Override
        public void close() {
            if (stored != null) {
                stored.close();
                stored = null;
                unfinished.remove(this);
                count(path);
            }
        }
    }

    protected void recordPut(FilePath path, Sha256 sha256, long sizeBytes, Instant createdAt, Attributes attributes) {
        puts.put(path, new Put(sha256, sizeBytes, createdAt, Objects.requireNonNull(attributes, "attributes")));
        count(path);
    }

    protected void recordCopy(FileEntry source, FilePath target, Instant createdAt, Attributes attributes) {
        recordPut(target, source.sha256(), source.sizeBytes(), createdAt, attributes);
        sources.put(target, source);
        if (target.equals(source.path())) {
            // Otherwise a change of the attributes would undo a concurrent put.
            expected.putIfAbsent(target, Optional.of(source));
            skipRenewal(target);
        }
    }

    protected void recordRestore(FileEntry source, FilePath target) {
        recordOlder(source, target);
        skipRenewal(target);
    }

    /** Gives {@code target} the content, the creation time and the attributes of {@code source}. */
    private void recordOlder(FileEntry source, FilePath target) {
        recordPut(target, source.sha256(), source.sizeBytes(), source.createdAt(), source.attributes());
        sources.put(target, source);
        older.add(target);
    }

    /** Gives a registered file the attributes that it had earlier. It keeps its content and its age. */
    public void restoreAttributes(FileEntry present, Attributes attributes)
            throws IOException, StorageException, InterruptedException {
        copy(present, present.path(), attributes);
        recordCopy(present, present.path(), present.createdAt(), attributes);
        relabeled.add(present.path());
    }

    /** Lets the file at {@code path} keep its age if this change puts the same bytes there. */
    public void skipRenewal(FilePath path) {
        unrenewed.add(path);
        count(path);
    }

    /** Renews a target with the same bytes, which would otherwise stay older than the moved file. */
    protected void recordMove(FileEntry source, FilePath target) {
        recordOlder(source, target);
        if (target.equals(source.path())) {
            skipRenewal(target);
        }
        moved.add(source.path());
        expect(source.path(), source);
    }

    @Override
    public FileChange attributes(FilePath path, Attributes attributes) {
        requireOpen();
        Put put = puts.get(path);
        if (put == null) {
            throw new IllegalArgumentException("The change does not put " + path
                    + ": to change the attributes of a registered file, copy the file onto itself");
        }
        size.requireSpace(Map.of(path, bytes(path, put.with(attributes), condition(path))));
        recordPut(path, put.sha256(), put.sizeBytes(), put.createdAt(), attributes);
        return this;
    }

    @Override
    public FileChange delete(FilePath path) {
        requireUnwritten(path);
        if (moved.contains(path)) {
            throw twice(path);
        }
        size.requireSpace(Map.of(path, bytes(path, null, condition(path))));
        deletes.add(path);
        count(path);
        return this;
    }

    @Override
    public FileChange expect(FilePath path, @Nullable FileEntry present) {
        Change.Expected condition = new Change.Expected(present == null ? null : present.lsn());
        size.requireSpace(Map.of(Objects.requireNonNull(path, "path"), bytes(path, puts.get(path), condition)));
        expected.put(path, Optional.ofNullable(present));
        count(path);
        return this;
    }

    @Override
    public FileChange attach(byte[] bytes) {
        ByteString copy = ByteString.copyFrom(bytes);
        size.attach(copy);
        application = copy;
        return this;
    }

    @Override
    public FileChange copies(int least) {
        if (least < 1) {
            throw new IllegalArgumentException("A file cannot have " + least + " copies: ask for at least 1");
        }
        copies = least;
        return this;
    }

    int copiesOr(int usual) {
        return copies > 0 ? copies : usual;
    }

    /** The failure of a restore from a copy with the digest {@code found}. */
    protected static StorageException otherContent(FileEntry entry, Sha256 found) {
        return new StorageException(
                StorageException.Kind.CHANGED,
                "The copy of " + entry.path() + " has the SHA-256 " + found + ", not " + entry.sha256());
    }

    /** The failure of a copy whose source is no longer registered and whose bytes are gone. */
    protected static ChangeRefusedException gone(FileEntry source, @Nullable FileEntry present) {
        return new ChangeRefusedException(
                ChangeRefusedException.Reason.CONFLICT,
                source.version() + " was deleted or replaced, and this node does not keep its bytes",
                present == null ? Map.of() : Map.of(present.path(), present));
    }

    /** Ends the draft and returns its change, with {@link #NO_ROUND}. The draft stays open if the change is invalid. */
    protected Change toChange(Manifest manifest, Instant now) {
        requireOpen();
        if (!unfinished.isEmpty()) {
            throw new IllegalStateException("The file " + unfinished.iterator().next().path
                    + " is still open: before the commit, call finish to add it to the change, or close to abandon it");
        }
        Set<FilePath> deleted = deleted();
        List<Change.Put> fences = new ArrayList<>();
        expected.forEach((path, entry) -> {
            if (puts.containsKey(path) || deleted.contains(path)) {
                return;
            }
            // Neither of these operations changes anything if its condition is true.
            entry.ifPresentOrElse(
                    wanted -> fences.add(toFence(path, wanted, manifest.get(path))), () -> deleted.add(path));
        });
        boolean isServed = !puts.isEmpty() && S3Files.isServed(manifest);
        Change change = new Change(
                NO_ROUND,
                deleted.stream()
                        .map(path -> new Change.Delete(path, condition(path)))
                        .toList(),
                puts.entrySet().stream()
                        .map(put -> toPut(put.getKey(), put.getValue(), manifest.get(put.getKey()), isServed, now))
                        .toList(),
                fences,
                application);
        size.requireFits(change);
        ended = true;
        return change;
    }

    /** Applies the rules of {@link S3Files} to the attributes. */
    private Change.Put toPut(FilePath path, Put put, @Nullable FileEntry present, boolean isServed, Instant now) {
        Attributes attributes = S3Files.withOwnETag(put.attributes(), put.sha256(), sources.get(path), present);
        if (present != null && present.hasContent(put.sha256(), put.sizeBytes()) && !relabeled.contains(path)) {
            attributes = S3Files.keep(present, attributes);
        } else if (isServed) {
            attributes = S3Files.dated(path, put.createdAt(), attributes, present, older.contains(path) ? now : null);
        }
        return toPut(path, put.with(attributes), condition(path));
    }

    private Change.Put toPut(FilePath path, Put put, Change.@Nullable Expected condition) {
        return new Change.Put(
                path,
                put.sha256(),
                put.sizeBytes(),
                put.createdAt(),
                put.attributes(),
                condition,
                !unrenewed.contains(path));
    }

    /** Prefers the manifest's own entry, because the condition compares only the log position of {@code wanted}. */
    private Change.Put toFence(FilePath path, FileEntry wanted, @Nullable FileEntry present) {
        FileEntry same = present != null && present.lsn().equals(wanted.lsn()) ? present : wanted;
        return new Change.Put(
                path, same.sha256(), same.sizeBytes(), same.createdAt(), same.attributes(), condition(path));
    }

    private Change.@Nullable Expected condition(FilePath path) {
        Optional<FileEntry> entry = expected.get(path);
        return entry == null
                ? null
                : new Change.Expected(entry.map(FileEntry::lsn).orElse(null));
    }

    /** The paths that the change puts or deletes, without those that it only expects. */
    List<FilePath> written() {
        return Stream.concat(deleted().stream(), puts.keySet().stream()).toList();
    }

    /**
     * Returns true if {@code manifest} has a later version of a path than the expected one. Any other mismatch can come
     * from a manifest that lags.
     */
    boolean isOutdated(Manifest manifest) {
        return expected.entrySet().stream().anyMatch(each -> {
            FileEntry present = manifest.get(each.getKey());
            return present != null
                    && each.getValue().isPresent()
                    && present.lsn().isAfter(each.getValue().get().lsn());
        });
    }

    /** The paths that lose their file and get no other. */
    private Set<FilePath> deleted() {
        Set<FilePath> deleted = new LinkedHashSet<>(deletes);
        moved.stream().filter(path -> !puts.containsKey(path)).forEach(deleted::add);
        return deleted;
    }

    /**
     * The failure of this change after {@code manifest} has rejected it. {@code present} has the entries of its paths.
     */
    public ChangeRefusedException rejection(Outcome outcome, Map<FilePath, FileEntry> present, Manifest manifest) {
        if (outcome == Outcome.INVALID) {
            return new ChangeRefusedException(
                    ChangeRefusedException.Reason.INVALID, "The change breaks a rule of the manifest", Map.of());
        }
        List<String> reasons = new ArrayList<>();
        expected.forEach((path, wanted) -> {
            FileEntry now = present.get(path);
            if (!Optional.ofNullable(now).map(FileEntry::lsn).equals(wanted.map(FileEntry::lsn))) {
                reasons.add(now == null ? path + " is not registered any more" : describe(now));
            }
        });
        if (reasons.isEmpty()) {
            Set<FilePath> deleted = deleted();
            puts.keySet().forEach(path -> addInTheWay(path, deleted, manifest, reasons));
        }
        if (reasons.isEmpty()) {
            reasons.add("a registered file changed at the same time");
        }
        int more = reasons.size() - NAMED_CONFLICTS;
        String why = reasons.stream().limit(NAMED_CONFLICTS).collect(Collectors.joining("; "))
                + (more > 0 ? "; and " + more + " others" : "");
        return new ChangeRefusedException(
                ChangeRefusedException.Reason.CONFLICT, "The change conflicts with registered files: " + why, present);
    }

    /** The text of an entry has the position of its content, which stays after a renewal or new attributes. */
    private static String describe(FileEntry winner) {
        String later = winner.lsn().equals(winner.contentLsn()) ? "" : ", and was last written at " + winner.lsn();
        return winner.path() + " is registered as " + winner + later;
    }

    /** Adds the reason why {@code path} cannot be a file: a parent is a file, or {@code path} is a directory. */
    private void addInTheWay(FilePath path, Set<FilePath> deleted, Manifest manifest, List<String> reasons) {
        for (FilePath above = path.parent(); above != null; above = above.parent()) {
            boolean staysFile = manifest.get(above) != null && !deleted.contains(above);
            if (staysFile || puts.containsKey(above)) {
                reasons.add(above + " is a file, so " + path + " cannot be below it");
            }
        }
        manifest.page(path + "/", null, deleted.size() + 1).stream()
                .filter(below -> !deleted.contains(below.path()))
                .findFirst()
                .ifPresent(below -> reasons.add(path + " is a directory that contains " + below.path()));
    }

    /** Ends the draft, and closes its unfinished files. Returns false if the draft had ended before. */
    protected boolean end() {
        boolean wasOpen = !ended;
        ended = true;
        List.copyOf(unfinished).forEach(CreatedFile::close);
        return wasOpen;
    }

    @Override
    public String toString() {
        Set<FilePath> deleted = deleted();
        Set<FilePath> first = puts.isEmpty() ? deleted : puts.keySet();
        int others = puts.size() + deleted.size() - 1;
        return others < 0
                ? "an empty change"
                : first.iterator().next() + (others == 0 ? "" : " and " + others + " others");
    }
}
