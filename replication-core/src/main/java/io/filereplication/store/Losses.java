package io.filereplication.store;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.ManifestView;
import io.filereplication.disk.Names;
import io.filereplication.store.LocalFiles.TrashStatus;
import io.filereplication.trash.Trash;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Decides which files a user has lost, and so belong into the {@link Trash}. <b>Only the log says what is lost:</b> each deleted or replaced
 * entry is lost, unless the same change has {@linkplain MoveDetector moved} it. It does not matter whether this node has published the file, or in
 * which switches.
 *
 * <p>The decision is a claim in the file's {@link Kept} record, and the {@link Journal} makes it durable. A snapshot announces no changes, so the
 * comparison that follows it supplies the published entries that are gone, and {@link #review} the unpublished ones.
 *
 * <p>Thread-safe. After {@link #load}, no method blocks or does I/O, because the thread that applies the log calls some.
 */
final class Losses {
    /** With more records, only exceptions to the default are noted for published files, so that a mass delete needs no heap before its switches. */
    private static final int MAX_RECORDS = 65_536;

    private final Journal journal;
    private final KeptFiles kept;
    private final Trash trash;
    private final StoreHost host;
    private final ManifestView manifest;
    /** The journal has the losses of unpublished files up to this log index. */
    private final long journaledIndex;
    /** The published paths that have lost a later version already. Their files get the time of the log, so that the trash has the versions in order. */
    private final Set<FilePath> overtaken = ConcurrentHashMap.newKeySet();

    private volatile boolean isReplaying = true;

    Losses(Journal journal, KeptFiles kept, Trash trash, StoreHost host) {
        this.journal = journal;
        this.kept = kept;
        this.trash = trash;
        this.host = host;
        this.manifest = host.manifest();
        this.journaledIndex = journal.appliedIndex();
    }

    /**
     * Takes over the decisions of earlier processes. Call this when the kept files and the trash are loaded.
     *
     * <p>The journal does not record collections. If a lost entry has reached the trash, the kept file with its name belongs to a later put.
     */
    void load() {
        List<Removed> decided =
                journal.takeRemoved(() -> kept.all().map(Kept::removal).filter(Objects::nonNull)).stream()
                        .filter(file -> kept.get(file.name()) != null)
                        .toList();
        Set<FileEntry> collected = trash.arrivedAmong(
                decided.stream().filter(Removed::isLost).map(Removed::entry).collect(Collectors.toSet()));
        for (Removed file : decided) {
            if (!collected.contains(file.entry())) {
                kept.update(file.name(), known -> known.removed(file));
            }
        }
    }

    void opened() {
        isReplaying = false;
    }

    private Removed removed(FileEntry entry, boolean isLost) {
        return removed(entry, isLost, host.clock().millis());
    }

    /** The files of one change or switch must get the same time, because an operator selects a removal by its time. */
    private static Removed removed(FileEntry entry, boolean isLost, long atMillis) {
        return new Removed(new DeletedFile(entry, Instant.ofEpochMilli(atMillis)), isLost);
    }

    /** See {@link LocalFiles#deregistered}. Returns the unpublished files among {@code old}, for which no switch will follow. */
    List<Kept> changed(List<FileEntry> old, List<FileEntry> puts) {
        // A kept file may be newer than a replayed entry: a failed put can bring the bytes of a version that was
        // destroyed.
        boolean isJournaled = isReplaying && manifest.appliedIndex() < journaledIndex && journal.trusts(manifest);
        Predicate<FileEntry> isMoved = MoveDetector.among(old, puts);
        List<Kept> unpublished = new ArrayList<>();
        long atMillis = host.clock().millis();
        for (FileEntry entry : old) {
            Removed removed = removed(entry, !isMoved.test(entry), atMillis);
            boolean isAwaited = !journal.lists(entry) && isAwaited(entry);
            boolean isPublished = isAtPath(entry);
            boolean isNoted = isAwaited || (isPublished && (kept.size() < MAX_RECORDS || !removed.isLost()));
            if (isJournaled && !isPublished) {
                kept.update(removed.name(), Kept::removalReplayed);
                continue;
            }
            Kept file =
                    kept.update(removed.name(), known -> isNoted || !known.isVacant() ? known.removed(removed) : known);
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

    /** Notes the entry of a kept file, so that it is not taken for the garbage of a failed put if a snapshot skips its end. */
    void registered(FileEntry entry) {
        Kept known = kept.get(Names.of(entry));
        if (known != null && !entry.equals(known.registration()) && !journal.lists(entry)) {
            kept.update(Names.of(entry), file -> file.registered(entry));
        }
    }

    /** See {@link LocalFiles#compared}. */
    void compared(List<FileEntry> old, List<FileEntry> arrived) {
        for (FileEntry moved :
                old.stream().filter(MoveDetector.among(old, arrived)).toList()) {
            kept.update(Names.of(moved), file -> file.hasRemovalOf(moved) ? file : file.removed(removed(moved, false)));
        }
    }

    /** Called before a switch records that these published files lose their paths. A file without a decision is lost. */
    void leaving(List<Removed> byDefault) {
        for (Removed implied : byDefault) {
            FileEntry entry = implied.entry();
            long atMillis = implied.file().at().toEpochMilli();
            boolean isOvertaken = overtaken.remove(entry.path());
            Kept file = kept.update(Names.of(entry), known -> {
                Removed logged = known.removal();
                Removed removed = logged != null && logged.covers(entry)
                        ? (isOvertaken ? logged : removed(logged.entry(), logged.isLost(), atMillis))
                        : removed(entry, true, atMillis);
                return known.pathTaken(removed);
            });
            Removed removed = Objects.requireNonNull(file.removal());
            if (isOvertaken
                    || removed.isLost() != implied.isLost()
                    || !removed.entry().equals(entry)) {
                journal.writeLater(removed);
            }
        }
    }

    void reviewUnpublished() {
        kept.all()
                .filter(file -> file.registration() != null && !journal.lists(file.registration()))
                .forEach(this::review);
    }

    /** Compares a record with the manifest, which may have changed without an announcement. Returns the current record. */
    Kept review(Kept file) {
        FileEntry same = file.entryIn(manifest);
        FileEntry entry = file.registration();
        Removed removed = file.removal();
        if (entry != null && same == null) {
            Removed skipped = removed(entry, true);
            Kept now = kept.update(
                    file.name(), known -> entry.equals(known.registration()) ? known.removed(skipped) : known);
            if (skipped.equals(now.removal())) {
                journal.writeLater(skipped);
            }
            return now;
        }
        boolean isBack = same != null && journal.has(same);
        if (removed != null && (isBack || !hasOrGetsFile(file, removed.entry()))) {
            return kept.update(file.name(), known -> known.equals(file) ? file.removalOutdated() : known);
        }
        if (same != null && entry == null) {
            registered(same);
        }
        return file;
    }

    /** Returns true if the switch that takes the file's path is still to come, or is running. */
    private boolean isAtPath(FileEntry entry) {
        return journal.isChanging(entry.path()) || journal.lists(entry);
    }

    /** A slow member fetches and publishes a version after its loss, if an unfinished change needs it. */
    private boolean isAwaited(FileEntry entry) {
        return host.wanted().awaited(entry.path()).stream()
                .anyMatch(awaited -> awaited.contentLsn().equals(entry.contentLsn()));
    }

    /** The checks follow the order in which a file moves. */
    private boolean hasOrGetsFile(Kept file, FileEntry entry) {
        return file.hasFile() || isAwaited(entry) || isAtPath(entry) || kept.get(file.name()) != null;
    }

    // The trash as users see it: a lost file belongs to it while it waits in kept/.

    /** The kept files that have lost their path, or never had it, with or without a user's loss. */
    Stream<Removed> all() {
        return kept.all().map(Kept::removal).filter(file -> file != null && !journal.lists(file.entry()));
    }

    /** Keeps the lost files of these paths out of the trash, also those that are still published or awaited. Returns the former decisions. */
    List<Removed> discard(Predicate<FilePath> isMeant) {
        List<Removed> meant = kept.records()
                .map(Kept::removal)
                .filter(file -> file != null && isMeant.test(file.entry().path()))
                .toList();
        for (Removed file : meant) {
            kept.update(file.name(), now -> now.discarded(file));
            journal.writeLater(file.discarded());
        }
        return meant;
    }

    /** Returns true until the bytes of a discarded file are gone for good. Before that, a restart could take them for lost again. */
    boolean remains(Removed file) {
        Kept now = kept.recordOf(file.name());
        return now != null && file.isSameAs(now.removal()) && hasOrGetsFile(now, file.entry());
    }

    private Stream<DeletedFile> waiting() {
        // The files of another history stay until an operator has decided.
        boolean isOff = trash.maxBytes() == 0 && journal.trusts(manifest);
        return isOff ? Stream.of() : all().filter(Removed::isLost).map(Removed::file);
    }

    /** See {@link LocalFiles#deleted}. The stream reads the disk. */
    Stream<DeletedFile> list(String prefix) {
        return trash.list(prefix, waiting());
    }

    boolean isWaiting(FileEntry entry) {
        Kept file = kept.get(Names.of(entry));
        return file != null && file.isLost() && !journal.lists(entry);
    }

    TrashStatus status() {
        List<DeletedFile> waiting = waiting().toList();
        return new TrashStatus(
                waiting.size() + trash.files(),
                waiting.stream().mapToLong(file -> file.entry().sizeBytes()).sum() + trash.bytes(),
                Stream.concat(waiting.stream().map(DeletedFile::at), trash.oldest())
                        .min(Instant::compareTo)
                        .orElse(null),
                trash.time(),
                trash.maxBytes(),
                trash.earlyFiles());
    }
}
