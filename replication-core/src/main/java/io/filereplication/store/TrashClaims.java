package io.filereplication.store;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.ManifestView;
import io.filereplication.Sha256;
import io.filereplication.disk.Names;
import io.filereplication.store.LocalFiles.TrashStatus;
import io.filereplication.trash.Trash;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Decides which removed files belong in the {@link Trash}. <b>Only the log decides that:</b> each deleted or replaced
 * entry goes to the trash, unless the same change has {@linkplain MoveDetector moved} it. It does not matter whether
 * this node has published the file, or in which switches.
 *
 * <p>The decision is a claim in the file's {@link Kept} record, and the {@link Journal} makes it durable. Installing a
 * snapshot reports no individual deletes. The scan that follows finds the deleted files that were published, and
 * {@link #review} finds those that were not.
 *
 * <p>Thread-safe. After {@link #load}, no method blocks or does I/O, because the thread that applies the log calls
 * some.
 */
final class TrashClaims {
    /**
     * Above this number of kept records, deleting a published file creates a record only if the file must bypass the
     * trash. This bounds the heap that a mass delete needs.
     */
    private static final int MAX_RECORDS = 65_536;

    private final Journal journal;
    private final KeptFiles kept;
    private final Trash trash;
    private final StoreHost host;
    private final ManifestView manifest;
    /**
     * The journal's applied index at startup. Deletions of unpublished files up to this index are already in the
     * journal.
     */
    private final long journaledIndex;
    /**
     * Paths where a newer, unpublished version was deleted or replaced while an older one is still published. The older
     * file keeps the deletion time from when its log entry was applied, so that the trash lists the versions in order.
     */
    private final Set<FilePath> overtaken = ConcurrentHashMap.newKeySet();
    /**
     * The old paths of moved files by their names in {@code kept/}, unless one switch has done the whole move. These
     * bytes may be the last copy. Each name starts with the digest.
     */
    private final NavigableMap<String, FilePath> moving = new ConcurrentSkipListMap<>();

    private volatile boolean isReplaying = true;

    TrashClaims(Journal journal, KeptFiles kept, Trash trash, StoreHost host) {
        this.journal = journal;
        this.kept = kept;
        this.trash = trash;
        this.host = host;
        this.manifest = host.manifest();
        this.journaledIndex = journal.appliedIndex();
    }

    /**
     * Loads the deletions that earlier processes recorded in the journal. Call this after loading the kept files and
     * the trash.
     *
     * <p>Entries that are already in the trash are skipped: the journal still lists them, but a kept file with the same
     * name belongs to a later put.
     */
    void load() {
        List<Removed> decided =
                journal.takeRemoved(() -> kept.all().map(Kept::removal).filter(Objects::nonNull)).stream()
                        .filter(file -> kept.get(file.name()) != null)
                        .toList();
        Set<FileEntry> collected = trash.arrivedAmong(decided.stream()
                .filter(Removed::goesToTrash)
                .map(Removed::entry)
                .collect(Collectors.toSet()));
        for (Removed file : decided) {
            if (!collected.contains(file.entry())) {
                kept.update(file.name(), known -> known.removed(file));
                if (!file.goesToTrash()) {
                    moving.put(file.name(), file.entry().path()); // moved, or else discarded
                }
            }
        }
    }

    void opened() {
        isReplaying = false;
    }

    private Removed removed(FileEntry entry, boolean goesToTrash) {
        return removed(entry, goesToTrash, host.clock().millis());
    }

    /** The files of one change or switch must get the same time, because an operator selects a removal by its time. */
    private static Removed removed(FileEntry entry, boolean goesToTrash, long atMillis) {
        return new Removed(new DeletedFile(entry, Instant.ofEpochMilli(atMillis)), goesToTrash);
    }

    /**
     * See {@link PullStore#deregistered}. Returns the unpublished files among {@code old}, for which no switch will
     * follow.
     */
    List<Kept> changed(List<FileEntry> old, List<FileEntry> puts) {
        // Do not record a deletion again while the log is replayed. A kept file with that name may come from a later,
        // failed put, and must not bring an emptied version back into the trash.
        boolean isJournaled = isReplaying && manifest.appliedIndex() < journaledIndex && journal.trusts(manifest);
        Predicate<FileEntry> isMoved = MoveDetector.among(old, puts);
        List<Kept> unpublished = new ArrayList<>();
        long atMillis = host.clock().millis();
        for (FileEntry entry : old) {
            boolean isMove = isMoved.test(entry);
            Removed removed = removed(entry, !isMove, atMillis);
            boolean isAwaited = !journal.lists(entry) && isAwaited(entry);
            boolean isPublished = isAtPath(entry);
            boolean needsRecord = isAwaited || (isPublished && (kept.size() < MAX_RECORDS || !removed.goesToTrash()));
            if (isJournaled && !isPublished) {
                kept.update(removed.name(), Kept::removalReplayed);
                continue;
            }
            if (isMove && (needsRecord || kept.get(removed.name()) != null)) {
                moving.put(removed.name(), entry.path()); // before the collector can see the removal
            }
            Kept file = kept.update(
                    removed.name(), known -> needsRecord || !known.isVacant() ? known.removed(removed) : known);
            if (file.hasFile() && !journal.has(entry)) {
                journal.writeLater(removed);
                unpublished.add(file);
                if (journal.get(entry.path()) != null) {
                    overtaken.add(entry.path());
                }
            }
        }
        if (kept.size() > 0) {
            puts.forEach(this::registered);
        }
        return unpublished;
    }

    /**
     * Records that a kept file is registered. If an installed snapshot later hides the entry's deletion, the file then
     * goes to the trash, instead of being deleted as the remains of a failed put.
     */
    void registered(FileEntry entry) {
        Kept known = kept.get(Names.of(entry));
        if (known != null && !entry.equals(known.registration()) && !journal.lists(entry)) {
            kept.update(Names.of(entry), file -> file.registered(entry));
        }
    }

    /** See {@link PullStore#compared}. */
    void compared(List<FileEntry> old, List<FileEntry> arrived) {
        for (FileEntry moved :
                old.stream().filter(MoveDetector.among(old, arrived)).toList()) {
            moving.put(Names.of(moved), moved.path());
            kept.update(Names.of(moved), file -> file.hasRemovalOf(moved) ? file : file.removed(removed(moved, false)));
        }
    }

    /** Returns true if the file is the old path of a move whose new path may be missing here. */
    boolean isMoving(Kept file) {
        return moving.containsKey(file.name());
    }

    /** Returns the old paths of such moves of this content. The bytes are still there, or in {@code kept/}. */
    Collection<FilePath> oldPaths(Sha256 content) {
        return moving.subMap(content.hex() + "-", content.hex() + ".").values();
    }

    /** Called when the new path of a moved file is published, or the bytes of its old path are gone. */
    void endMove(String oldName) {
        moving.remove(oldName);
    }

    /**
     * Marks published files as removed, before their switch writes its journal record. Each file is destined for the
     * trash unless it was classified otherwise before, for example as moved.
     */
    void leaving(List<Removed> byDefault) {
        for (Removed implied : byDefault) {
            FileEntry entry = implied.entry();
            long atMillis = implied.file().at().toEpochMilli();
            boolean isOvertaken = overtaken.remove(entry.path());
            Kept file = kept.update(Names.of(entry), known -> {
                Removed logged = known.removal();
                Removed removed = logged != null && logged.covers(entry)
                        ? (isOvertaken ? logged : removed(logged.entry(), logged.goesToTrash(), atMillis))
                        : removed(entry, true, atMillis);
                return known.pathTaken(removed);
            });
            Removed removed = Objects.requireNonNull(file.removal());
            if (isOvertaken
                    || removed.goesToTrash() != implied.goesToTrash()
                    || !removed.entry().equals(entry)) {
                journal.writeLater(removed);
            }
        }
    }

    /**
     * Lets the time in the trash of these waiting files begin now. The journal's next record has the new time. Requires
     * the store's lock.
     */
    void restartTime(List<DeletedFile> files) {
        long atMillis = host.clock().millis();
        for (DeletedFile file : files) {
            Removed renewed = removed(file.entry(), true, atMillis);
            Kept current = kept.update(
                    renewed.name(), known -> renewed.isSameAs(known.removal()) ? known.pathTaken(renewed) : known);
            if (renewed.equals(current.removal())) {
                journal.writeLater(renewed);
            }
        }
    }

    void reviewUnpublished() {
        kept.all()
                .filter(file -> file.registration() != null && !journal.lists(file.registration()))
                .forEach(this::review);
    }

    /**
     * Reconciles a kept file's record with the manifest, which an installed snapshot may have changed without
     * notification. Returns the updated record.
     */
    Kept review(Kept file) {
        FileEntry registeredEntry = file.entryIn(manifest);
        FileEntry entry = file.registration();
        Removed removed = file.removal();
        if (entry != null && registeredEntry == null) {
            Removed skipped = removed(entry, true);
            Kept current = kept.update(
                    file.name(), known -> entry.equals(known.registration()) ? known.removed(skipped) : known);
            if (skipped.equals(current.removal())) {
                journal.writeLater(skipped);
            }
            return current;
        }
        boolean isPublishedAgain = registeredEntry != null && journal.has(registeredEntry);
        if (removed != null && (isPublishedAgain || !hasOrGetsFile(file, removed.entry()))) {
            endMove(file.name());
            return kept.update(file.name(), known -> known.equals(file) ? file.removalOutdated() : known);
        }
        if (registeredEntry != null && entry == null) {
            registered(registeredEntry);
        }
        return file;
    }

    /** Returns true if the entry's file is still published, or if the running switch is changing its path. */
    private boolean isAtPath(FileEntry entry) {
        return journal.isChanging(entry.path()) || journal.lists(entry);
    }

    /**
     * Returns true if an unfinished change or view still needs this version. A lagging node then fetches it even though
     * the log has deleted it.
     */
    private boolean isAwaited(FileEntry entry) {
        return host.wanted().awaited(entry.path()).stream()
                .anyMatch(awaited -> awaited.contentLsn().equals(entry.contentLsn()));
    }

    /**
     * Returns true if the file is in {@code kept/} or will arrive there. The places are checked in the order in which a
     * file moves through them, so that a concurrent move is not missed.
     */
    private boolean hasOrGetsFile(Kept file, FileEntry entry) {
        return file.hasFile() || isAwaited(entry) || isAtPath(entry) || kept.get(file.name()) != null;
    }

    // The trash as users see it, which includes the deleted files that still wait in kept/.

    /**
     * Returns the removals of all kept files that are not published, whether or not the files are destined for the
     * trash.
     */
    Stream<Removed> all() {
        return kept.all().map(Kept::removal).filter(file -> file != null && !journal.lists(file.entry()));
    }

    /**
     * Marks the deleted and replaced files of the selected paths for permanent deletion instead of the trash, even
     * those that are still published or being fetched. Returns their removals as they were before.
     */
    List<Removed> discard(Predicate<FilePath> isSelected) {
        List<Removed> selected = kept.records()
                .map(Kept::removal)
                .filter(file -> file != null && isSelected.test(file.entry().path()))
                .toList();
        for (Removed file : selected) {
            kept.update(file.name(), current -> current.discarded(file));
            journal.writeLater(file.discarded());
        }
        return selected;
    }

    /**
     * Returns true while a discarded file is still on the disk or may still arrive. During that time, a restart could
     * put it back into the trash.
     */
    boolean remains(Removed file) {
        Kept current = kept.recordOf(file.name());
        return current != null && file.isSameAs(current.removal()) && hasOrGetsFile(current, file.entry());
    }

    private Stream<DeletedFile> waiting() {
        // If the journal does not match the manifest, deleted files stay until an operator intervenes, so list them
        // even if the trash is disabled.
        boolean isTrashDisabled = trash.maxBytes() == 0 && journal.trusts(manifest);
        return isTrashDisabled
                ? Stream.of()
                : all().filter(Removed::goesToTrash).map(Removed::file);
    }

    /** See {@link LocalFiles#deleted}. The stream reads the disk. */
    Stream<DeletedFile> list(String prefix) {
        return trash.list(prefix, waiting());
    }

    boolean isWaiting(FileEntry entry) {
        Kept file = kept.get(Names.of(entry));
        return file != null && file.goesToTrash() && !journal.lists(entry);
    }

    TrashStatus status() {
        List<DeletedFile> waiting = waiting().toList();
        return new TrashStatus(
                waiting.size() + trash.files(),
                waiting.stream().mapToLong(file -> file.entry().sizeBytes()).sum() + trash.bytes(),
                Stream.concat(waiting.stream().map(DeletedFile::at), trash.oldest())
                        .min(Instant::compareTo)
                        .orElse(null),
                trash.maxBytes(),
                trash.earlyFiles());
    }
}
