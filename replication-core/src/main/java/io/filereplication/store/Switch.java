package io.filereplication.store;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.Disk.Seen;
import io.filereplication.disk.FileStamp;
import io.filereplication.disk.Names;
import io.filereplication.log.NodeLog;
import io.filereplication.store.PullStore.Switched;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One crash-atomic step in which some paths get a new file and others lose theirs. Published names change only in this
 * class.
 *
 * <pre>
 *   1  link each file that loses its path into kept/, and fsync kept/
 *   2  write one journal record, and fsync it
 *   3  remove what stands in the way, make all directories, and fsync each directory above them once
 *   4  unlink the removed files, and give the new files their paths: by a link if the kept name is claimed,
 *      otherwise by a rename
 * </pre>
 *
 * <p>The bytes of new files are already durable before the switch begins. After a crash before the end of step 2,
 * nothing has changed. After a later crash, {@link #finish} repeats steps 3 and 4. So step 4 needs no fsync of its
 * directories. {@code SwitchCrashTest} shows why each other fsync is needed.
 *
 * <p>The fsyncs take time, so a change of several paths checks its kept files again after step 2, and revokes the
 * record if one is gone or in doubt. From step 3 on, such a change is completed: a hash that finds damage waits for the
 * switch, and the file is published, marked as possibly corrupt, and repaired.
 *
 * <p>Linux does not allow a hard link to another user's file, and some file systems have no hard links. Such an old
 * file is moved to {@code kept/} in step 3, so its path is empty until step 4. Copying the old file would fail on a
 * full disk, and for a file that cannot be read.
 *
 * <p>A path is blocked while one of its segments has a {@linkplain Disk#folding twin} on the disk that this switch does
 * not remove. A twin is a different spelling that the disk treats as the same name, such as {@code A} for {@code a}.
 *
 * <p>Used once, with the store's lock held.
 */
final class Switch {
    private static final Logger LOG = LoggerFactory.getLogger(Switch.class);

    private final Disk disk;
    private final Journal journal;
    private final KeptFiles kept;
    private final NodeLog log;
    private final Former former;

    private final List<Given> given = new ArrayList<>();
    private final Set<FilePath> taken = new LinkedHashSet<>();
    /** The files that this switch removes or replaces, keyed by their path. */
    private final Map<String, Old> old = new LinkedHashMap<>();
    /**
     * Kept copies of the old files. They stay marked as in use until the journal records the removal, because until
     * then the collector could delete them.
     */
    private final List<Kept> copies = new ArrayList<>();
    /** Directories that must be deleted. They are empty once the files below them are gone. */
    private final Set<String> emptied = new TreeSet<>((one, other) -> other.compareTo(one));
    /** Cache: true if the directory exists. */
    private final Map<String, Boolean> directories = new HashMap<>();
    /** Cache: the directories in which this process may change names. */
    private final Set<String> writable = new HashSet<>();
    /** Cache for {@link Disk#twinOf}. */
    private final Map<String, String> listed = new HashMap<>();
    /**
     * For each name on the disk that collides with a new path by spelling, for example in case: true if this switch
     * removes it.
     */
    private final Map<String, Boolean> twins = new HashMap<>();
    /**
     * The new paths and their parent directories, keyed by their {@linkplain Disk#folding case-folded} form, to detect
     * collisions within this switch.
     */
    private final Map<String, String> spellings = new HashMap<>();

    private final Map<String, StorageException> removalFailures = new HashMap<>();

    Switch(Disk disk, Journal journal, KeptFiles kept, NodeLog log) {
        this(disk, journal, kept, log, journal::identify);
    }

    private Switch(Disk disk, Journal journal, KeptFiles kept, NodeLog log, Former former) {
        this.disk = disk;
        this.journal = journal;
        this.kept = kept;
        this.log = log;
        this.former = former;
    }

    /** Identifies the published file that a path had. */
    private interface Former {
        /**
         * Returns the published file that was {@code seen} at the path, or null if another program wrote or changed the
         * file.
         */
        @Nullable
        PublishedFile find(FilePath path, Seen seen);
    }

    /** A kept file that this switch publishes. */
    static final class Given {
        private final PublishedFile file;
        private final KeptFiles.@Nullable Spare spare;
        /** True if the path already has the file, because it was registered in place. */
        private boolean isAlreadyAtPath;
        /** True if the file was published although it may be corrupt, because its change could no longer be aborted. */
        private boolean isDoubted;

        private @Nullable PublishedFile replaced;
        private @Nullable StorageException failure;

        Given(PublishedFile file, KeptFiles.@Nullable Spare spare) {
            this.file = file;
            this.spare = spare;
        }

        /** The reason why the path did not get the file, or null. */
        @Nullable
        StorageException failure() {
            return failure;
        }
    }

    /** An existing file that this switch removes or replaces. */
    private static final class Old {
        final String name;
        final Seen seen;
        /** The published file, or null if another program wrote the file. */
        final @Nullable PublishedFile ours;
        /** The new file that is renamed over this one, or null. */
        final @Nullable PublishedFile successor;
        /** The target in {@code kept/} if the file must be moved, because it cannot be linked. Otherwise null. */
        @Nullable
        String moveTo;

        /** True if the file is still at its path because of a disk error. */
        boolean stays;
        /** True if the file was unlinked even though its replacement could not be published. */
        boolean isUnlinked;

        Old(String name, Seen seen, @Nullable PublishedFile ours, @Nullable PublishedFile successor) {
            this.name = name;
            this.seen = seen;
            this.ours = ours;
            this.successor = successor;
        }

        @Nullable
        FilePath path() {
            return ours == null ? null : ours.path();
        }

        /** Returns the successor's digest if this is another program's file of the same size, and otherwise null. */
        @Nullable
        Sha256 mayDuplicate() {
            if (ours != null || successor == null) {
                return null;
            }
            FileEntry entry = successor.entry();
            return entry.sizeBytes() == seen.stamp().sizeBytes() ? entry.sha256() : null;
        }

        Kept.Trust trust() {
            return ours != null && !ours.isDoubted() ? Kept.Trust.STALE : Kept.Trust.DOUBTED;
        }
    }

    /**
     * Adds a file to publish. Call {@link #take} first.
     *
     * @param isNew false during recovery: the journal already has the switch, so it is too late to check that the path
     *     can be changed
     * @param isDeleted tests if the manifest no longer has a path
     * @throws StorageException if the path is blocked; the file is then not added
     */
    void give(Given file, boolean isNew, Predicate<FilePath> isDeleted) throws StorageException {
        FilePath path = file.file.path();
        List<Old> inTheWay = new ArrayList<>();
        List<String> above = new ArrayList<>();
        String twin = disk.twinOf(path.value(), listed);
        if (twin != null) {
            removeTwin(twin, path, isDeleted);
        } else if (parentsExist(path, inTheWay)) {
            statTarget(file, inTheWay, above);
        }
        if (isNew && !file.isAlreadyAtPath) {
            requireChangeable(path);
        }
        UnaryOperator<String> fold = disk.folding();
        for (String name = path.value(); fold != null && !name.isEmpty(); name = Names.directoryOf(name)) {
            String first = spellings.putIfAbsent(fold.apply(name), name);
            if (first != null && !first.equals(name)) {
                throw blockedByTwin(first, path);
            }
        }
        journal.inTheWayOf(path).forEach(other -> take(other.path()));
        inTheWay.forEach(other -> old.putIfAbsent(other.name, other));
        emptied.addAll(above);
        file.replaced = journal.get(path);
        given.add(file);
    }

    /**
     * Makes this switch remove {@code twin}, a file or directory whose spelling collides with {@code path}. Throws if
     * one of its files must stay. If this switch removes any files, it may also remove those that another change has
     * deleted. Otherwise two changes that each rename a part of one directory would wait for each other forever.
     */
    private void removeTwin(String twin, FilePath path, Predicate<FilePath> isDeleted) throws StorageException {
        if (!taken.isEmpty() && twins.putIfAbsent(twin, false) == null) {
            List<Old> files = new ArrayList<>();
            List<String> above = new ArrayList<>();
            findFiles(twin, path, files, above);
            Predicate<FilePath> mayRemove = isDeleted.or(taken::contains);
            if (files.stream().allMatch(file -> file.ours != null && mayRemove.test(file.ours.path()))) {
                files.forEach(file -> take(FilePath.of(file.name)));
                emptied.addAll(above);
                twins.put(twin, true);
            }
        }
        if (!twins.getOrDefault(twin, false)) {
            throw blockedByTwin(twin, path);
        }
    }

    private static StorageException blockedByTwin(String twin, FilePath path) {
        String why = ", because this disk ignores the difference in spelling: rename or delete one of the two";
        return new StorageException(StorageException.Kind.IN_THE_WAY, twin + " blocks " + path + why);
    }

    /**
     * Stats the path, but returns null if the name on the disk is spelled differently. On a case-insensitive disk, the
     * stamp alone does not reveal a rename from {@code a} to {@code A}.
     */
    private @Nullable Seen statExactly(FilePath path) throws StorageException {
        return disk.twinOf(path.value(), listed) == null ? disk.stat(path.value()) : null;
    }

    /** Throws if the file system would reject a change of this path. */
    void requireChangeable(FilePath path) throws StorageException {
        disk.requireChangeable(path.value(), writable);
    }

    /**
     * Returns true if all directories above the path exist. A file in place of a directory is added to
     * {@code inTheWay}.
     */
    private boolean parentsExist(FilePath path, List<Old> inTheWay) throws StorageException {
        String name = path.value();
        for (int slash = name.indexOf('/'); slash >= 0; slash = name.indexOf('/', slash + 1)) {
            String directory = name.substring(0, slash);
            Boolean known = directories.get(directory);
            if (known == null) {
                Seen seen = disk.stat(directory);
                if (seen != null && seen.isFile()) {
                    inTheWay.add(new Old(directory, seen, former.find(FilePath.of(directory), seen), null));
                } else if (seen != null && seen.kind() == Disk.Kind.OTHER) {
                    throw inTheWay(directory, path);
                }
                known = seen != null && seen.kind() == Disk.Kind.DIRECTORY;
                directories.put(directory, known);
            }
            if (!known) {
                return false;
            }
        }
        return true;
    }

    private void statTarget(Given file, List<Old> inTheWay, List<String> above) throws StorageException {
        FilePath path = file.file.path();
        // On an unmounted disk, all paths appear to be free. But the kept file is then missing too, and nothing is
        // renamed.
        Seen seen = disk.isFree(path.value()) ? null : disk.stat(path.value());
        if (seen == null) {
            return;
        }
        switch (seen.kind()) {
            case FILE -> {
                file.isAlreadyAtPath = file.file.isStill(seen);
                if (!file.isAlreadyAtPath) {
                    inTheWay.add(new Old(path.value(), seen, former.find(path, seen), file.file));
                }
            }
            case DIRECTORY, OTHER -> findFiles(path.value(), path, inTheWay, above);
        }
    }

    /** Adds the files and directories at and below {@code name}, which stands in the way of {@code path}. */
    private void findFiles(String name, FilePath path, List<Old> files, List<String> above) throws StorageException {
        Seen seen = disk.stat(name);
        if (seen == null && mayBeUndecoded(name)) {
            throw new StorageException(
                    StorageException.Kind.IN_THE_WAY,
                    name + " has a name that is not UTF-8, and blocks " + path + ": move it away");
        } else if (seen != null && seen.isFile()) {
            FilePath other = pathOf(name);
            files.add(new Old(name, seen, other == null ? null : former.find(other, seen), null));
        } else if (seen != null && seen.kind() == Disk.Kind.DIRECTORY) {
            above.add(name);
            for (String below : disk.list(name)) {
                findFiles(name + "/" + below, path, files, above);
            }
        } else if (seen != null) {
            throw inTheWay(name, path);
        }
    }

    /** Java lists a name that is not UTF-8 with replacement characters, and cannot reach the file by that text. */
    static boolean mayBeUndecoded(String name) {
        return name.indexOf('\uFFFD') >= 0;
    }

    /** Returns null if the name is not a valid path. */
    static @Nullable FilePath pathOf(String name) {
        try {
            return FilePath.of(name);
        } catch (IllegalArgumentException e) {
            return null;
        }
    }

    private static StorageException inTheWay(String name, FilePath path) {
        return new StorageException(
                StorageException.Kind.IN_THE_WAY,
                name + " is a link, a device or another file system, and blocks " + path + ": remove " + name);
    }

    /** Adds a path whose file this switch removes. The file stays if another program has changed or replaced it. */
    void take(FilePath path) {
        taken.add(path);
    }

    /**
     * Adds this node's files at the paths to be removed to {@link #old}. Returns anything else that is found at those
     * paths.
     */
    private Map<FilePath, Seen> findTaken() throws StorageException {
        Map<FilePath, Seen> others = new LinkedHashMap<>();
        for (FilePath path : taken) {
            Seen seen = statExactly(path);
            PublishedFile ours = seen != null && seen.isFile() ? former.find(path, seen) : null;
            if (seen != null && ours != null) {
                old.put(path.value(), new Old(path.value(), seen, ours, null));
            } else if (seen != null && !old.containsKey(path.value())) {
                others.put(path, seen);
            }
        }
        return others;
    }

    /**
     * Runs the switch. An exception means that nothing has changed.
     *
     * <p>If the disk fails later, {@link Given#failure} is set for each file that did not get its path. An old file
     * that still has its name stays published, and the removal is tried again.
     *
     * @param appliedIndex the manifest's applied index on this node
     * @param isAtomic true if the paths belong to one change
     * @return the files that lost their path and were not replaced
     */
    List<PublishedFile> run(long nowMillis, long appliedIndex, TrashClaims trashClaims, boolean isAtomic)
            throws StorageException {
        try {
            return change(nowMillis, appliedIndex, trashClaims, isAtomic);
        } finally {
            copies.forEach(kept::release);
        }
    }

    private List<PublishedFile> change(long nowMillis, long appliedIndex, TrashClaims trashClaims, boolean isAtomic)
            throws StorageException {
        journal.begin(taken);
        findTaken();
        keepOldFiles(false);
        JournalRecord record = JournalRecord.ofSwitch(
                nowMillis, appliedIndex, given.stream().map(file -> file.file).toList(), List.copyOf(taken));
        trashClaims.leaving(journal.leaving(record));
        journal.write(record);
        // No file may be skipped in a multi-file change. The same applies if an old file must be moved away first,
        // because skipping its replacement would leave the path empty.
        boolean isIndivisible = (isAtomic && given.size() + taken.size() > 1)
                || old.values().stream().anyMatch(file -> file.successor != null && file.moveTo != null);
        if (isIndivisible) {
            revokeUnlessAllKept();
        }
        changeNames(isIndivisible);
        List<PublishedFile> vacated = new ArrayList<>();
        for (FilePath path : taken) {
            PublishedFile file = journal.get(path);
            boolean stays = old.containsKey(path.value()) && old.get(path.value()).stays;
            if (file != null && !stays) {
                vacated.add(file);
            }
        }
        // Mark possibly corrupt files in the same update that publishes them, because readers take no lock and would
        // otherwise trust them for a moment.
        List<PublishedFile> published = given.stream()
                .map(file -> file.isDoubted ? file.file.doubted() : file.file)
                .toList();
        journal.apply(JournalRecord.ofSwitch(nowMillis, appliedIndex, published, record.taken()));
        doubtFailures();
        return vacated;
    }

    /**
     * Returns the files that {@link #run} has published although they may be corrupt. The caller must record that
     * suspicion durably.
     */
    List<PublishedFile> doubted() {
        return given.stream()
                .filter(file -> file.isDoubted)
                .map(file -> file.file)
                .toList();
    }

    private void revokeUnlessAllKept() throws StorageException {
        try {
            for (Given file : given) {
                if (!file.isAlreadyAtPath && !file.file.stamp().equals(kept.stat(Names.of(file.file.entry())))) {
                    throw notKept(file.file.entry());
                }
            }
        } catch (StorageException e) {
            journal.revoke();
            throw e;
        }
    }

    static StorageException notKept(FileEntry entry) {
        return new StorageException("The kept bytes of " + entry.version() + " are gone or may be corrupt");
    }

    /**
     * Marks a file for verification if its rename or unlink failed, because the operation may have taken effect anyway.
     * This process or the next one retries.
     */
    private void doubtFailures() {
        for (Given file : given) {
            Old before = old.get(file.file.path().value());
            if (file.failure != null && before != null && before.ours != null && !before.isUnlinked) {
                before.stays = true;
            } else if (file.failure != null) {
                journal.stays(file.file.doubted());
            }
        }
        for (Old file : old.values()) {
            if (file.ours != null && file.stays) {
                journal.stays(file.ours.doubted());
            }
        }
    }

    /**
     * Returns the files that this switch has published, replaced and removed. {@code vacated} is the result of
     * {@link #run}.
     */
    Switched effect(List<PublishedFile> vacated) {
        List<FileEntry> published = new ArrayList<>();
        Map<FilePath, FileEntry> replaced = new HashMap<>();
        for (Given file : given) {
            if (file.failure == null) {
                published.add(file.file.entry());
                if (file.replaced != null) {
                    replaced.put(file.file.path(), file.replaced.entry());
                }
            }
        }
        return new Switched(
                published, replaced, vacated.stream().map(PublishedFile::entry).toList());
    }

    /** Returns true if {@link #run} has left work for {@link Duplicates}. */
    boolean mayHaveKeptDuplicate() {
        return old.values().stream().anyMatch(file -> file.mayDuplicate() != null);
    }

    /** The reason why the old file at the path could not be removed, or null. */
    @Nullable
    StorageException refusal(FilePath path) {
        return removalFailures.get(path.value());
    }

    /**
     * Crash recovery: repeats the renames and unlinks of all switches since the journal's checkpoint, because they may
     * not be durable.
     */
    static void finish(Disk disk, Journal journal, KeptFiles kept, NodeLog log) throws StorageException {
        Map<FilePath, List<PublishedFile>> before = journal.takeFormer();
        Switch recovery = new Switch(
                disk, journal, kept, log, (path, seen) -> Journal.newest(before.getOrDefault(path, List.of()), seen));
        before.entrySet().removeIf(versions -> recovery.skipIfUnreachable(versions.getKey(), versions.getValue()));
        before.keySet().stream().filter(path -> journal.get(path) == null).forEach(recovery::take);
        for (Map.Entry<FilePath, List<PublishedFile>> versions : before.entrySet()) {
            PublishedFile file = journal.get(versions.getKey());
            if (file != null) {
                recovery.republish(file, versions.getValue());
            }
        }
        recovery.findTaken()
                .forEach((path, seen) -> recovery.doubtRestored(seen, before.getOrDefault(path, List.of())));
        recovery.keepOldFiles(true);
        recovery.changeNames(true);
        recovery.doubtFailures();
        recovery.copies.forEach(kept::release);
    }

    /**
     * Returns true if the path cannot be looked at. Its last version then counts as published but possibly corrupt, so
     * that the puller verifies or removes the file later.
     */
    private boolean skipIfUnreachable(FilePath path, List<PublishedFile> versions) {
        try {
            var _ = statExactly(path);
            return false;
        } catch (StorageException e) {
            log.failure(LOG, "cannot check the last change of {}; will retry", path, e);
            if (!versions.isEmpty()) {
                journal.stays(versions.get(versions.size() - 1).doubted(), versions);
            }
            return true;
        }
    }

    private void republish(PublishedFile file, List<PublishedFile> versions) throws StorageException {
        Seen seen = statExactly(file.path());
        if (file.isStill(seen)) {
            return;
        }
        if (kept.recognise(file)) {
            try {
                give(new Given(file, null), false, path -> false);
            } catch (StorageException e) {
                if (e.kind() != StorageException.Kind.IN_THE_WAY) {
                    // Fail the start: the file at the path may be one that this node published, and could not be
                    // identified later.
                    throw e;
                }
            }
            return;
        }
        PublishedFile before = seen == null ? null : former.find(file.path(), seen);
        if (before != null) {
            // The path still has an earlier version, and the new file is not kept. This happens if the previous process
            // abandoned the switch because the fsync of its journal record failed. The earlier version stays published.
            journal.stays(before);
        } else if (seen != null && !file.mayBeCopiedTo(seen)) {
            doubtRestored(seen, versions);
        }
    }

    /**
     * Lists a former version of a path as published again if {@code seen} may be a copy of it, as after a restore from
     * a backup. The stamps differ, so the file is hashed before it is removed.
     */
    private void doubtRestored(Seen seen, List<PublishedFile> versions) {
        versions.stream()
                .filter(file -> file.mayBeCopiedTo(seen))
                .reduce((older, newer) -> newer)
                .ifPresent(file -> journal.stays(file.doubted()));
    }

    // Step 1 of a switch: hard-links each file that will be removed or replaced into {@code kept/}.

    private void keepOldFiles(boolean isRepeated) throws StorageException {
        for (Old file : old.values()) {
            String keptName = file.ours == null
                    ? kept.freeName(file.seen.stamp(), file.mayDuplicate())
                    : Names.of(file.ours.entry());
            if (file.ours == null && file.successor != null) {
                // Before the rename, because the program that wrote the file may register its path at any moment.
                kept.displaced(file.successor, keptName);
            }
            // During crash recovery, do not replace an existing kept file: a later put may have stored and promised an
            // intact copy.
            Kept.Trust trust = isRepeated && kept.get(keptName) != null ? Kept.Trust.DOUBTED : file.trust();
            try {
                copies.add(kept.link(file.name, keptName, file.seen.stamp(), file.path(), trust));
            } catch (StorageException e) {
                if (e.kind() != StorageException.Kind.NO_LINKS) {
                    throw e;
                }
                file.moveTo = keptName;
            }
            if (file.mayDuplicate() != null) {
                log.info(
                        LOG,
                        "{} was not written by this node: it is kept as {}, unless it equals the registered file",
                        file.name,
                        Names.inKept(keptName));
            } else if (file.ours == null) {
                log.warn(
                        LOG,
                        "{} was not written by this node and blocks a registered file: it is kept as {}/{}",
                        file.name,
                        Names.KEPT,
                        keptName);
            }
        }
        kept.sync();
    }

    // Steps 3 and 4 of a switch: changing the published paths.

    /**
     * Removes the old files and publishes the new ones. Failures are logged, and this process or the next one retries
     * them.
     *
     * @param isIndivisible true if even a possibly corrupt file must be published, false if it can be skipped
     */
    private void changeNames(boolean isIndivisible) {
        moveOldFiles();
        Set<String> pruned = new LinkedHashSet<>();
        for (Old file : old.values()) {
            if (file.successor == null) {
                unlink(file);
                pruned.add(Names.directoryOf(file.name));
            }
        }
        emptied.forEach(this::deleteDirectory);
        listed.clear();
        // If the old path of a moved file could not be removed, do not publish its new path, because the two would
        // share an inode.
        Set<FileStamp> staying = old.values().stream()
                .filter(file ->
                        file.stays && ContentIndex.covers(file.seen.stamp().sizeBytes()))
                .map(file -> file.seen.stamp())
                .collect(Collectors.toSet());
        // A disk that folds names needs the check for twins before each new directory.
        if (disk.folding() == null) {
            given.forEach(this::makeDirectoriesEarly);
        }
        for (Given file : given) {
            Old before = old.get(file.file.path().value());
            try {
                if ((before != null && before.stays) || staying.contains(file.file.stamp())) {
                    throw new StorageException("Cannot move the old file away");
                }
                // Check again for a name that differs only in spelling: its removal may have failed, or Disk.folding
                // may have missed a collision between two new files.
                String twin = disk.twinOf(file.file.path().value(), listed);
                if (twin != null) {
                    throw blockedByTwin(twin, file.file.path());
                }
                makeDirectories(file.file.path().value(), true);
                if (file.isAlreadyAtPath) {
                    kept.published(Names.of(file.file.entry()));
                } else {
                    file.isDoubted = !kept.publish(
                            file.file, before != null && before.moveTo == null, file.spare, isIndivisible);
                }
            } catch (StorageException e) {
                file.failure = e;
                log.failure(LOG, "cannot put the new file at {}; will retry", file.file.path(), e);
            }
        }
        unlinkShared();
        for (String changed : pruned) {
            String directory = changed;
            while (!directory.isEmpty() && deleteDirectory(directory)) {
                directory = Names.directoryOf(directory);
            }
        }
    }

    /**
     * Unlinks an old file whose replacement has failed, if this switch has also published that file at another path.
     * Two paths must not share an inode.
     */
    private void unlinkShared() {
        for (Given failed : given) {
            Old before =
                    failed.failure == null ? null : old.get(failed.file.path().value());
            if (before != null
                    && !before.stays
                    && given.stream().anyMatch(file -> file.failure == null && file.file.isStill(before.seen))) {
                unlink(before);
                before.isUnlinked = !before.stays;
            }
        }
    }

    private void moveOldFiles() {
        boolean moved = false;
        for (Old file : old.values()) {
            if (file.moveTo != null) {
                try {
                    copies.add(kept.move(file.name, file.moveTo, file.seen.stamp(), file.path(), file.trust()));
                    moved = true;
                } catch (StorageException e) {
                    stays(file, e);
                }
            }
        }
        if (moved) {
            try {
                kept.sync();
            } catch (StorageException e) {
                log.failure(LOG, "cannot fsync {}", Names.KEPT, e);
            }
        }
    }

    /** Deletes the file unless another program has replaced it in the meantime. */
    private void unlink(Old file) {
        try {
            if (file.moveTo == null && file.seen.equals(disk.stat(file.name))) {
                disk.delete(file.name);
            }
        } catch (StorageException e) {
            stays(file, e);
        }
    }

    private void stays(Old file, StorageException failure) {
        file.stays = true;
        removalFailures.put(file.name, failure);
        log.failure(LOG, "cannot remove {}; will retry", file.name, failure);
    }

    /** Makes the directories before any of them is fsynced, so that siblings share one fsync of their parent. */
    private void makeDirectoriesEarly(Given file) {
        try {
            makeDirectories(file.file.path().value(), false);
        } catch (StorageException e) {
            LOG.debug("The directory of {} is tried again before the file is published", file.file.path(), e);
        }
    }

    private void makeDirectories(String name, boolean syncs) throws StorageException {
        for (int slash = name.indexOf('/'); slash >= 0; slash = name.indexOf('/', slash + 1)) {
            String directory = name.substring(0, slash);
            String above = Names.directoryOf(directory);
            if (!directories.getOrDefault(directory, false)) {
                journal.unsyncedDirectories().add(above);
                disk.makeDirectory(directory);
                directories.put(directory, true);
            }
            // If the sync failed in an earlier switch, the directory exists but is not durable.
            if (syncs && journal.unsyncedDirectories().contains(above)) {
                disk.sync(above);
                journal.unsyncedDirectories().remove(above);
            }
        }
    }

    /** Deletes an empty directory. Returns true if it is gone. */
    private boolean deleteDirectory(String directory) {
        try {
            // A file may have replaced the directory in the meantime.
            Seen seen = disk.stat(directory);
            boolean gone = seen != null && seen.kind() == Disk.Kind.DIRECTORY && disk.delete(directory);
            if (gone) {
                directories.remove(directory);
            }
            return gone;
        } catch (StorageException e) {
            LOG.debug("The empty directory {} stays", directory, e);
            return false;
        }
    }
}
