package io.filereplication.store;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.ManifestView;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.Disk.Seen;
import io.filereplication.disk.FileStamp;
import io.filereplication.disk.Names;
import io.filereplication.log.NodeLog;
import io.filereplication.store.PullStore.Changed;
import io.filereplication.store.PullStore.Outcome;
import io.filereplication.store.PullStore.Presence;
import io.filereplication.store.PullStore.Removal;
import io.filereplication.store.PullStore.Result;
import io.filereplication.store.PullStore.Switched;
import io.filereplication.store.StoreHost.Wanted;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.Lock;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Gives kept files their paths, and removes the files of other paths. Thread-safe. One {@link Switch} runs at a time.
 */
final class Publisher {
    private static final Logger LOG = LoggerFactory.getLogger(Publisher.class);
    /**
     * When a program renames a new file over a published one, the repair waits this long, so that the program can
     * register the new file.
     */
    private static final Duration REGISTRATION_GRACE = Duration.ofSeconds(10);

    private final StoreParts parts;
    private final Wanted wanted;
    private final Disk disk;
    private final ManifestView manifest;
    private final Journal journal;
    private final KeptFiles kept;
    private final ForeignFiles foreign;
    private final ContentInspector contents;
    private final Reuse reuse;
    private final Leftovers leftovers;
    private final ChangedAttributes attributes;
    private final Duplicates duplicates;
    private final NodeLog log;
    private final Lock switching;
    /** The last failure to remove the file of a path. */
    private final Map<FilePath, String> undeleted = new ConcurrentHashMap<>();

    Publisher(
            StoreParts parts,
            ContentInspector contents,
            Reuse reuse,
            Leftovers leftovers,
            ChangedAttributes attributes,
            Duplicates duplicates) {
        this.parts = parts;
        this.wanted = parts.host().wanted();
        this.disk = parts.disk();
        this.manifest = parts.manifest();
        this.journal = parts.journal();
        this.kept = parts.kept();
        this.foreign = parts.foreign();
        this.log = parts.log();
        this.switching = parts.switching();
        this.contents = contents;
        this.reuse = reuse;
        this.leftovers = leftovers;
        this.attributes = attributes;
        this.duplicates = duplicates;
    }

    /** See {@link PullStore#publish}. */
    Changed publish(List<FileEntry> entries) {
        return inOneSwitch(entries, List.of(), files -> run(choose(files), List.of(), false));
    }

    /** See {@link PullStore#change}. */
    Changed change(List<FileEntry> entries, List<FilePath> removed, BooleanSupplier isDue) {
        return inOneSwitch(entries, removed, files -> {
            if (!manifest.isSettled() || !isDue.getAsBoolean()) {
                files.forEach(file -> file.outcome = Outcome.of(Result.POSTPONED));
                return null;
            }
            List<Publishing> missing = new ArrayList<>(files.size());
            for (Publishing file : files) {
                // If the change affects only this path, and the currently registered version is already published, do
                // not overwrite it with an older version.
                FileEntry registered = files.size() + removed.size() == 1 ? manifest.get(file.entry.path()) : null;
                if (file.outcome == null && (isHere(file.entry) || (registered != null && isHere(registered)))) {
                    file.outcome = Outcome.of(Result.ALREADY_HERE);
                } else {
                    file.statKeptFile();
                    missing.add(file);
                }
            }
            boolean areReady = missing.stream().allMatch(Publishing::isReady);
            List<FilePath> taken = journal.trusts(manifest)
                    ? removed.stream().filter(path -> journal.get(path) != null).toList()
                    : List.of();
            return areReady ? run(missing, taken, true) : null;
        });
    }

    /** The part of a switch that runs while the store's lock is held. */
    private interface Step {
        /** Returns the files that lost their path and were not replaced, or null if nothing has changed. */
        @Nullable
        List<PublishedFile> change(List<Publishing> files) throws StorageException;
    }

    private Changed inOneSwitch(List<FileEntry> entries, List<FilePath> removed, Step step) {
        List<Publishing> files = new ArrayList<>(entries.size());
        List<PublishedFile> vacated = null;
        try {
            entries.forEach(entry -> files.add(new Publishing(entry)));
            for (Publishing file : files) {
                file.prepare();
            }
            for (FilePath path : removed) {
                identify(path);
            }
            switching.lockInterruptibly();
            try {
                journal.begin(entries.stream().map(FileEntry::path).toList());
                journal.begin(removed);
                vacated = step.change(files);
            } finally {
                journal.end();
                switching.unlock();
            }
        } catch (StorageException e) {
            log.failure(LOG, "cannot publish files; will retry", e);
            files.stream().filter(file -> file.outcome == null).forEach(file -> file.outcome = Outcome.failed(e));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            files.forEach(Publishing::close);
        }
        List<Outcome> outcomes = files.stream().map(Publishing::outcome).toList();
        if (outcomes.stream()
                .map(Outcome::failure)
                .anyMatch(e -> e != null && e.kind() == StorageException.Kind.NO_ROOM)) {
            try {
                parts.space().afterFailedSwitch();
            } catch (StorageException e) {
                LOG.debug("No space could be freed for a switch", e);
            }
        }
        return new Changed(outcomes, vacated == null ? List.of() : vacated, vacated != null);
    }

    /** Selects the files that are still registered and can be published now. */
    private List<Publishing> choose(List<Publishing> files) throws StorageException {
        Map<FilePath, Publishing> chosen = new LinkedHashMap<>();
        for (Publishing file : files) {
            file.readStamp();
            file.outcome = file.outcome == null ? rejection(file.entry) : file.outcome;
            if (file.outcome == null && chosen.putIfAbsent(file.entry.path(), file) != null) {
                throw new IllegalArgumentException(
                        "Two versions of one path cannot be published together: " + file.entry);
            }
        }
        for (Publishing file : chosen.values()) {
            // If one path is an ancestor of another, the manifest changed during the checks and one of them is
            // outdated.
            for (FilePath above = file.entry.path().parent(); above != null; above = above.parent()) {
                Publishing other = chosen.get(above);
                if (other != null) {
                    other.outcome = Outcome.of(Result.POSTPONED);
                }
            }
        }
        return chosen.values().stream().filter(Publishing::isReady).toList();
    }

    /**
     * Publishes {@code files} and removes the files of the paths {@code taken}.
     *
     * @param isAtomic if true, nothing is done when one of the files cannot get its path
     * @return the files that lost their path and were not replaced; null if nothing was done
     */
    private @Nullable List<PublishedFile> run(List<Publishing> files, List<FilePath> taken, boolean isAtomic)
            throws StorageException {
        // Write pending attribute changes now, after the manifest was checked and before newest() reads it again, so
        // that replaced files reach the trash with their latest attributes.
        attributes.record();
        rejectShared(files, taken, isAtomic);
        Switch fileSwitch = new Switch(disk, journal, kept, log);
        taken.forEach(fileSwitch::take);
        Map<Publishing, Switch.Given> given = new LinkedHashMap<>();
        for (Publishing file : files) {
            if (file.outcome != null) {
                continue;
            }
            try {
                if (file.lacksSpare()) { // a put has started to use the file since prepare()
                    file.outcome = Outcome.of(Result.POSTPONED);
                    continue;
                }
                Switch.Given next = new Switch.Given(
                        new PublishedFile(newest(file.entry), file.stampAfterSwitch(), false), file.spare);
                fileSwitch.give(next, true, path -> !taken.isEmpty() && manifest.get(path) == null);
                given.put(file, next);
            } catch (StorageException e) {
                file.outcome = Outcome.failed(e);
            }
        }
        if (isAtomic && files.stream().anyMatch(file -> file.outcome != null)) {
            return null;
        }
        for (FilePath path : isAtomic ? taken : List.<FilePath>of()) {
            requireRemovable(path, fileSwitch);
        }
        if (given.isEmpty() && taken.isEmpty()) {
            return List.of();
        }
        List<PublishedFile> removed = run(fileSwitch, taken, isAtomic);
        given.forEach((file, done) -> {
            StorageException failure = done.failure();
            file.outcome = failure == null ? Outcome.of(Result.PUBLISHED) : Outcome.failed(failure);
        });
        return removed;
    }

    /**
     * Returns the manifest's current entry for the same content, because the attributes may have changed while the file
     * was fetched.
     */
    private FileEntry newest(FileEntry entry) {
        FileEntry registered = manifest.get(entry.path());
        return registered != null
                        && registered.contentLsn().equals(entry.contentLsn())
                        && registered.hasContentOf(entry)
                ? registered
                : entry;
    }

    /**
     * Postpones each file that would share its inode with another published path after this switch. The puller then
     * copies the file; see {@link Reuse}.
     */
    private void rejectShared(List<Publishing> files, List<FilePath> taken, boolean isAtomic) throws StorageException {
        List<Publishing> large = files.stream()
                .filter(file -> ContentIndex.covers(file.entry.sizeBytes()))
                .toList();
        Set<FilePath> vacatedPaths = new HashSet<>();
        if (isAtomic && !large.isEmpty()) {
            vacatedPaths.addAll(taken);
            files.forEach(file -> vacatedPaths.add(file.entry.path()));
        }
        Set<Long> inodes = new HashSet<>();
        for (Publishing file : large) {
            file.statKeptFile();
            if (!file.isReady()) {
                continue;
            }
            FilePath path = file.entry.path();
            long inode = Objects.requireNonNull(file.stamp).inode();
            Kept bytes = Objects.requireNonNullElse(kept.get(file.name), Kept.vacant(file.name));
            boolean isShared = !inodes.add(inode)
                    || reuse.mayHaveUnknownPath(bytes)
                    || reuse.isPublishedElsewhere(
                            path, file.entry.sha256(), inode, other -> !vacatedPaths.contains(other.path()));
            // An operator may register files in place that are hard links to each other.
            if (isShared && !reuse.isAt(path, inode)) {
                kept.update(file.name, Kept::foundShared);
                file.outcome = Outcome.of(Result.POSTPONED);
            }
        }
    }

    private void requireRemovable(FilePath path, Switch fileSwitch) throws StorageException {
        try {
            fileSwitch.requireChangeable(path);
        } catch (StorageException e) {
            noteRemoval(path, e);
            throw e;
        }
    }

    private void noteRemoval(FilePath path, @Nullable StorageException failure) {
        if (failure == null) {
            undeleted.remove(path);
        } else if (undeleted.size() < PullStore.MAX_UNDELETED || undeleted.containsKey(path)) {
            undeleted.put(path, String.valueOf(failure.getMessage()));
        }
    }

    /** See {@link PullStore#undeleted}. */
    Map<FilePath, String> undeleted() {
        undeleted.keySet().removeIf(path -> {
            PublishedFile known = journal.get(path);
            return known == null || !isSuperfluous(known, manifest.get(path));
        });
        return new TreeMap<>(undeleted);
    }

    private List<PublishedFile> run(Switch fileSwitch, List<FilePath> taken, boolean isAtomic) throws StorageException {
        List<PublishedFile> removed;
        try {
            removed = fileSwitch.run(parts.now(), manifest.appliedIndex(), parts.trashClaims(), isAtomic);
        } catch (StorageException e) {
            taken.forEach(path -> noteRemoval(path, e));
            throw e;
        }
        fileSwitch.doubted().forEach(contents::publishedInDoubt);
        Switched effect = fileSwitch.effect(removed);
        parts.announce(effect);
        taken.forEach(path -> noteRemoval(path, fileSwitch.refusal(path)));
        parts.collector().switched(effect);
        if (fileSwitch.mayHaveKeptDuplicate()) {
            duplicates.deleteSoon();
        }
        return removed;
    }

    /** Returns the reason why the file cannot be published now, or null. */
    private @Nullable Outcome rejection(FileEntry entry) {
        if (!manifest.isSettled()) {
            return Outcome.of(Result.POSTPONED);
        }
        // Check for a running in-place registration before reading the manifest. One that has just ended is then
        // already visible in the manifest.
        boolean undoesRegistration;
        try {
            undoesRegistration = undoesRegistration(entry);
        } catch (StorageException e) {
            return Outcome.failed(e);
        }
        long applied = manifest.appliedIndex();
        FileEntry registered = manifest.get(entry.path());
        if (registered == null || !registered.hasContentOf(entry)) {
            return Outcome.of(applied >= entry.contentLsn().index() ? Result.SUPERSEDED : Result.POSTPONED);
        }
        // The puller knows the changes of earlier log entries, so only a file of this one may belong to an unknown
        // change.
        if (registered.contentLsn().index() > applied && manifest.isMidChange()) {
            return Outcome.of(Result.MID_CHANGE);
        }
        if (undoesRegistration || wanted.isChanging(entry.path())) {
            return Outcome.of(Result.POSTPONED);
        }
        try {
            return isHere(entry) ? Outcome.of(Result.ALREADY_HERE) : null;
        } catch (StorageException e) {
            return Outcome.failed(e);
        }
    }

    /**
     * Returns true if publishing {@code entry} as a repair would overwrite a file that a program is registering in
     * place, or may register soon. Returns false during a local put of the old content, because the put's caller may be
     * that same program, and would wait for itself.
     */
    private boolean undoesRegistration(FileEntry entry) throws StorageException {
        PublishedFile known = journal.get(entry.path());
        if (known == null || !known.entry().version().equals(entry.version())) {
            return false;
        }
        Kept copy = kept.get(Names.of(entry));
        return copy != null
                && !copy.hasOtherUser()
                && (wasJustReplaced(known) || foreign.isBeingRegistered(entry.path()));
    }

    private boolean wasJustReplaced(PublishedFile known) throws StorageException {
        Seen seen = disk.stat(known.path().value());
        if (seen == null
                || !seen.isFile()
                || seen.stamp().inode() == known.stamp().inode()
                || journal.identify(known.path(), seen) != null) {
            return false;
        }
        long now = parts.host().scheduler().nanoTime();
        Duration age =
                foreign.knownFor(known.path(), known.stamp(), seen.stamp().inode(), now);
        return age.compareTo(REGISTRATION_GRACE) < 0;
    }

    private boolean isHere(FileEntry entry) throws StorageException {
        PublishedFile known = journal.get(entry.path());
        return known != null
                && known.has(entry)
                && known.isStill(disk.stat(entry.path().value()));
    }

    /** See {@link PullStore#remove}. */
    List<Removal> remove(List<FilePath> paths) throws StorageException, InterruptedException {
        Set<FilePath> unreadable = new HashSet<>();
        for (FilePath path : paths) {
            try {
                identify(path);
            } catch (StorageException e) {
                unreadable.add(path);
                noteRemoval(path, e);
                log.failure(
                        LOG,
                        "cannot read {}, so this node cannot tell who wrote the file, and does not remove it",
                        path,
                        e);
            }
        }
        switching.lockInterruptibly();
        try {
            journal.begin(paths);
            Switch fileSwitch = new Switch(disk, journal, kept, log);
            Map<FilePath, Removal> removals = new HashMap<>();
            boolean isSettled = manifest.isSettled();
            List<FilePath> taken = new ArrayList<>();
            for (FilePath path : new LinkedHashSet<>(paths)) {
                Removal rejection = !isSettled
                        ? Removal.POSTPONED
                        : unreadable.contains(path) ? Removal.NOTHING : reasonToKeep(path);
                removals.put(path, rejection == null ? Removal.NOTHING : rejection);
                try {
                    if (rejection == null) {
                        requireRemovable(path, fileSwitch);
                        fileSwitch.take(path);
                        taken.add(path);
                    }
                } catch (StorageException e) {
                    log.failure(LOG, "cannot remove {}; the next scan tries again", path, e);
                }
            }
            if (!taken.isEmpty()) {
                attributes.record();
                run(fileSwitch, taken, false).forEach(file -> removals.put(file.path(), new Removal(file, false)));
            }
            return paths.stream().map(removals::get).toList();
        } finally {
            journal.end();
            switching.unlock();
        }
    }

    /**
     * Finds out if this node wrote the file at a path that is about to be removed, and updates the journal. May hash
     * the file.
     */
    private void identify(FilePath path) throws StorageException, InterruptedException {
        contents.recognise(journal.get(path));
        if (!leftovers.has(path)) {
            return;
        }
        PublishedFile known = journal.get(path);
        // The stat comes first, so that its failure leaves the entries to the next scan.
        Seen seen = contents.stat(path, known);
        Collection<FileEntry> versions = leftovers.take(path);
        if (manifest.get(path) != null || !journal.trusts(manifest)) {
            return;
        }
        if (seen == null || (known != null && known.isStill(seen))) {
            return;
        }
        for (FileEntry deleted : versions) {
            // The digest is cached after the first hash, so versions with a different digest are skipped without
            // reading the file again.
            if (leftovers.mayBe(deleted, seen)
                    && !foreign.isOther(path, deleted.sha256(), seen.stamp())
                    && contents.verify(deleted, 0) == Presence.HERE) {
                return;
            }
        }
    }

    /** Returns null if the file at the path may be removed according to the manifest. */
    private @Nullable Removal reasonToKeep(FilePath path) {
        PublishedFile known = journal.get(path);
        if (known == null || !journal.trusts(manifest)) {
            return Removal.NOTHING;
        }
        FileEntry registered = manifest.get(path);
        // Check isMidChange() before isChanging(), because the manifest applies a change before it notifies the puller.
        if (manifest.isMidChange()) {
            return Removal.POSTPONED;
        }
        if (wanted.isChanging(path)) {
            return Removal.NOTHING;
        }
        return isSuperfluous(known, registered) ? null : Removal.NOTHING;
    }

    private boolean isSuperfluous(PublishedFile known, @Nullable FileEntry registered) {
        if (registered == null) {
            return true;
        }
        boolean hasDifferentContent = !registered.hasContentOf(known.entry())
                || foreign.isOther(known.path(), registered.sha256(), known.stamp());
        // If this node wants the new content, leave the old file until the new one is renamed over it, because the old
        // file may be the last copy.
        return hasDifferentContent && !wanted.wants(registered);
    }

    /** A kept file that is being published. */
    private final class Publishing {
        final FileEntry entry;
        final String name;
        private final @Nullable Kept bytes;
        private @Nullable FileStamp stamp;
        private @Nullable String spareName;
        private KeptFiles.@Nullable Spare spare;

        @Nullable
        Outcome outcome;

        Publishing(FileEntry entry) {
            this.entry = entry;
            this.name = Names.of(entry);
            this.bytes = kept.use(name);
        }

        /**
         * Reads the kept file's current stamp. Requires the store's lock, because a verified copy may otherwise replace
         * the file.
         */
        void readStamp() throws StorageException {
            Kept now = bytes == null ? null : kept.get(name);
            stamp = now == null ? null : now.isLinked() ? kept.stat(name) : now.stamp();
        }

        /**
         * Stats the kept file. Otherwise a switch would notice that it was deleted only after changing the other paths.
         */
        void statKeptFile() throws StorageException {
            // A copy may have replaced a hard link since this object was created.
            stamp = bytes == null ? null : kept.stat(name);
        }

        /**
         * Returns true if the file can be published. If its bytes are not kept here, marks the file as failed. A file
         * whose verification was outdated by an attribute change is still accepted. Otherwise frequent attribute
         * changes could delay a multi-file change forever.
         */
        boolean isReady() {
            if (stamp == null && outcome == null) {
                outcome = Outcome.failed(Switch.notKept(entry));
            }
            return outcome == null;
        }

        /**
         * Identifies the files that will lose their path, to distinguish this node's files from those of other
         * programs. May take as long as a copy.
         */
        void prepare() throws InterruptedException {
            try {
                contents.recognise(journal.get(entry.path()));
                for (PublishedFile other : journal.inTheWayOf(entry.path())) {
                    contents.recognise(other);
                }
                if (lacksSpare()) {
                    copySpare();
                }
            } catch (StorageException e) {
                outcome = Outcome.failed(e);
            }
        }

        boolean lacksSpare() throws StorageException {
            return bytes != null && spare == null && kept.needsSpare(name) && !isHere(entry) && placedStamp() == null;
        }

        private void copySpare() throws StorageException {
            if (!parts.space().has(entry.sizeBytes())) {
                parts.collector().hurry(); // ending the round makes the extra copy unnecessary
                throw new StorageException(
                        StorageException.Kind.NO_ROOM,
                        "No room for the second copy that " + entry.path()
                                + " needs for a moment on a disk without hard links");
            }
            spareName = parts.partials().beginCopy();
            try (Disk.Reader in = disk.read(Names.inKept(name))) {
                spare = new KeptFiles.Spare(spareName, contents.copy(in, spareName, entry.path(), entry.sha256()));
            } catch (StorageException e) {
                kept.doubt(name);
                throw e;
            }
        }

        /**
         * Returns the stamp that the file at the path will have after the switch. It differs from the kept copy's stamp
         * if the file was registered in place and had to be copied.
         */
        FileStamp stampAfterSwitch() throws StorageException {
            return Objects.requireNonNullElse(placedStamp(), Objects.requireNonNull(stamp));
        }

        private @Nullable FileStamp placedStamp() throws StorageException {
            FileStamp placed = foreign.stampOf(entry);
            Seen seen = placed == null ? null : disk.stat(entry.path().value());
            return seen != null && seen.stamp().equals(placed) ? placed : null;
        }

        Outcome outcome() {
            return outcome == null ? Outcome.of(Result.NOT_BEGUN) : outcome;
        }

        void close() {
            if (spareName != null) {
                parts.partials().end(spareName);
                disk.deleteAfter(new StorageException("The next scan deletes the copy"), Names.inPartial(spareName));
            }
            if (bytes != null && outcome().isAtPath()) {
                parts.collector().release(bytes);
            } else {
                kept.release(bytes);
            }
        }
    }
}
