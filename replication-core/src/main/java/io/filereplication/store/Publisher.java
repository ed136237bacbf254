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
import io.filereplication.store.LocalFiles.Changed;
import io.filereplication.store.LocalFiles.Outcome;
import io.filereplication.store.LocalFiles.Presence;
import io.filereplication.store.LocalFiles.Removal;
import io.filereplication.store.LocalFiles.Result;
import io.filereplication.store.LocalFiles.Switched;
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

/** Gives kept files their paths, and removes the files of other paths. Thread-safe. One {@link Switch} runs at a time. */
final class Publisher {
    private static final Logger LOG = LoggerFactory.getLogger(Publisher.class);
    /** A program that has renamed a new version over a published file gets this long to begin its registration. */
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
    private final NodeLog log;
    private final Lock switching;
    /** The last failure to remove the file of a path. */
    private final Map<FilePath, String> undeleted = new ConcurrentHashMap<>();

    Publisher(
            StoreParts parts,
            ContentInspector contents,
            Reuse reuse,
            Leftovers leftovers,
            ChangedAttributes attributes) {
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
    }

    /** See {@link LocalFiles#publish}. */
    Changed publish(List<FileEntry> entries) {
        return inOneSwitch(entries, List.of(), files -> run(choose(files), List.of(), false));
    }

    /** See {@link LocalFiles#change}. */
    Changed change(List<FileEntry> entries, List<FilePath> removed, BooleanSupplier isDue) {
        return inOneSwitch(entries, removed, files -> {
            if (!manifest.isSettled() || !isDue.getAsBoolean()) {
                files.forEach(file -> file.outcome = Outcome.of(Result.POSTPONED));
                return null;
            }
            List<Publishing> missing = new ArrayList<>(files.size());
            for (Publishing file : files) {
                // A path that changes alone does not go back to a replaced version if it has the registered one.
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

    /** A change of names that runs while the lock is held. */
    private interface Step {
        /** Returns the files that lost their path and were not replaced, or null if nothing has changed. */
        @Nullable
        List<PublishedFile> change(List<Publishing> files) throws StorageException;
    }

    private Changed inOneSwitch(List<FileEntry> entries, List<FilePath> removed, Step step) {
        List<Publishing> files = new ArrayList<>(entries.size());
        List<PublishedFile> lost = null;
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
                lost = step.change(files);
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
        return new Changed(outcomes, lost == null ? List.of() : lost, lost != null);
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
     * @param together if true, nothing is done when one of the files cannot get its path
     * @return the files that lost their path and were not replaced; null if nothing was done
     */
    private @Nullable List<PublishedFile> run(List<Publishing> files, List<FilePath> taken, boolean together)
            throws StorageException {
        // After the checks of the manifest, so that the old files have their last attributes, and before newest().
        attributes.record();
        rejectShared(files, taken, together);
        Switch names = new Switch(disk, journal, kept, log);
        taken.forEach(names::take);
        Map<Publishing, Switch.Given> given = new LinkedHashMap<>();
        for (Publishing file : files) {
            if (file.outcome != null) {
                continue;
            }
            try {
                if (file.lacksSpare()) { // a put has claimed the file since it was prepared
                    file.outcome = Outcome.of(Result.POSTPONED);
                    continue;
                }
                Switch.Given next =
                        new Switch.Given(new PublishedFile(newest(file.entry), file.shownStamp(), false), file.spare);
                names.give(next, true, path -> !taken.isEmpty() && manifest.get(path) == null);
                given.put(file, next);
            } catch (StorageException e) {
                file.outcome = Outcome.failed(e);
            }
        }
        if (together && files.stream().anyMatch(file -> file.outcome != null)) {
            return null;
        }
        for (FilePath path : together ? taken : List.<FilePath>of()) {
            requireRemovable(path, names);
        }
        if (given.isEmpty() && taken.isEmpty()) {
            return List.of();
        }
        List<PublishedFile> removed = run(names, taken, together);
        given.forEach((file, done) -> {
            StorageException failure = done.failure();
            file.outcome = failure == null ? Outcome.of(Result.PUBLISHED) : Outcome.failed(failure);
        });
        return removed;
    }

    /** The attributes may have changed while the file was fetched. */
    private FileEntry newest(FileEntry entry) {
        FileEntry registered = manifest.get(entry.path());
        return registered != null
                        && registered.contentLsn().equals(entry.contentLsn())
                        && registered.hasContentOf(entry)
                ? registered
                : entry;
    }

    /** Postpones each file whose inode another path would have after this switch. Its pull then makes a copy; see {@link Reuse}. */
    private void rejectShared(List<Publishing> files, List<FilePath> taken, boolean together) throws StorageException {
        List<Publishing> large = files.stream()
                .filter(file -> ContentIndex.covers(file.entry.sizeBytes()))
                .toList();
        Set<FilePath> losing = new HashSet<>();
        if (together && !large.isEmpty()) {
            losing.addAll(taken);
            files.forEach(file -> losing.add(file.entry.path()));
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
                            path, file.entry.sha256(), inode, other -> !losing.contains(other.path()));
            // An operator may register files in place that are hard links to each other.
            if (isShared && !reuse.isAt(path, inode)) {
                kept.update(file.name, Kept::foundShared);
                file.outcome = Outcome.of(Result.POSTPONED);
            }
        }
    }

    private void requireRemovable(FilePath path, Switch names) throws StorageException {
        try {
            names.requireChangeable(path);
        } catch (StorageException e) {
            noteRemoval(path, e);
            throw e;
        }
    }

    private void noteRemoval(FilePath path, @Nullable StorageException failure) {
        if (failure == null) {
            undeleted.remove(path);
        } else if (undeleted.size() < LocalFiles.MAX_UNDELETED || undeleted.containsKey(path)) {
            undeleted.put(path, String.valueOf(failure.getMessage()));
        }
    }

    /** See {@link LocalFiles#undeleted}. */
    Map<FilePath, String> undeleted() {
        undeleted.keySet().removeIf(path -> {
            PublishedFile known = journal.get(path);
            return known == null || !isSuperfluous(known, manifest.get(path));
        });
        return new TreeMap<>(undeleted);
    }

    private List<PublishedFile> run(Switch names, List<FilePath> taken, boolean together) throws StorageException {
        List<PublishedFile> removed;
        try {
            removed = names.run(parts.now(), manifest.appliedIndex(), parts.losses(), together);
        } catch (StorageException e) {
            taken.forEach(path -> noteRemoval(path, e));
            throw e;
        }
        names.doubted().forEach(contents::publishedInDoubt);
        Switched effect = names.effect(removed);
        parts.announce(effect);
        taken.forEach(path -> noteRemoval(path, names.refusal(path)));
        parts.collector().switched(effect);
        return removed;
    }

    /** Returns the reason why the file cannot be published now, or null. */
    private @Nullable Outcome rejection(FileEntry entry) {
        if (!manifest.isSettled()) {
            return Outcome.of(Result.POSTPONED);
        }
        // Read before the manifest, because a registration ends after its log entry is applied.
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
        if (undoesRegistration || manifest.isMidChange() || wanted.isChanging(entry.path())) {
            return Outcome.of(Result.POSTPONED);
        }
        try {
            return isHere(entry) ? Outcome.of(Result.ALREADY_HERE) : null;
        } catch (StorageException e) {
            return Outcome.failed(e);
        }
    }

    /**
     * Returns true if publishing {@code entry} would repair a path whose new file is being registered in place, or may be
     * soon. A local put of the old content is no repair, and its caller may be the one that has the registration open.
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
                || seen.stamp().inode() == known.stamp().inode()) {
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

    /** See {@link LocalFiles#remove}. */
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
            Switch names = new Switch(disk, journal, kept, log);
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
                        requireRemovable(path, names);
                        names.take(path);
                        taken.add(path);
                    }
                } catch (StorageException e) {
                    log.failure(LOG, "cannot remove {}; the next scan tries again", path, e);
                }
            }
            if (!taken.isEmpty()) {
                attributes.record();
                run(names, taken, false).forEach(file -> removals.put(file.path(), new Removal(file, false)));
            }
            return paths.stream().map(removals::get).toList();
        } finally {
            journal.end();
            switching.unlock();
        }
    }

    /** Brings the journal up to date about a path that is to lose its file. May hash the file. */
    private void identify(FilePath path) throws StorageException, InterruptedException {
        contents.recognise(journal.get(path));
        Collection<FileEntry> versions = leftovers.take(path);
        if (versions.isEmpty() || manifest.get(path) != null || !journal.trusts(manifest)) {
            return;
        }
        PublishedFile known = journal.get(path);
        Seen seen = contents.stat(path, known);
        if (seen == null || (known != null && known.isStill(seen))) {
            return;
        }
        for (FileEntry deleted : versions) {
            // The first hash tells which version can match.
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
        // Keep this order: a change reaches the manifest before it is announced.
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
        boolean isOther = !registered.hasContentOf(known.entry())
                || foreign.isOther(known.path(), registered.sha256(), known.stamp());
        // A wanted new content replaces this copy by a rename. Until then, this copy may be the last one.
        return isOther && !wanted.wants(registered);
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

        /** Requires the lock of the switch, because verified bytes replace a kept file under that lock. */
        void readStamp() throws StorageException {
            Kept now = bytes == null ? null : kept.get(name);
            stamp = now == null ? null : now.isLinked() ? kept.stat(name) : now.stamp();
        }

        /** Stats the kept file. Otherwise a switch would notice that it was deleted only after changing the other paths. */
        void statKeptFile() throws StorageException {
            // A copy may have replaced a hard link since this object was created.
            stamp = bytes == null ? null : kept.stat(name);
        }

        /**
         * Returns true if the file can be published. If its bytes are not kept here, marks the file as failed. A file that has become stale since the
         * puller found it counts, because a change would starve if all its files needed a hash after their last change of attributes.
         */
        boolean isReady() {
            if (stamp == null && outcome == null) {
                outcome = Outcome.failed(Switch.notKept(entry));
            }
            return outcome == null;
        }

        /** Identifies the files that will lose their path, to distinguish this node's files from those of other programs. May take as long as a copy. */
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
                parts.collector().hurry(); // the file needs no copy once its promise has ended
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

        /** The attributes that the path will have after the switch. A file that was registered in place has another stamp than its kept copy. */
        FileStamp shownStamp() throws StorageException {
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
