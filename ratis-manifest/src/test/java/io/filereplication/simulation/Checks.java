package io.filereplication.simulation;

import io.filereplication.CheckCounts;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileVersion;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.pull.PullNumber;
import io.filereplication.pull.PullProbe;
import io.filereplication.pull.Puller;
import io.filereplication.pull.PullerConfig;
import io.filereplication.pull.PullerStats;
import io.filereplication.status.DiskProbe;
import io.filereplication.status.NodeStatus;
import io.filereplication.store.PublishedFile;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * What must be true at every step and at the end, judged by the disks, the manifests and the book alone. A violation is
 * written down once for each kind and place; the simulation goes on.
 */
final class Checks {
    /** Begins the complaint about own files that nobody needs any more. */
    static final String LEFT_OVER = "left over";

    private static final String FOREIGN = "foreign-";
    private static final int MAX_VIOLATIONS = 20;
    /** Longer than any disk or machine takes to let a worker go on. */
    private static final long LONGEST_NEGLECT_NANOS = 10_000_000_000L;

    private final World world;
    private final CheckCounts<Check, Excuse> counts;
    private final Wanted wanted;
    private final List<String> violations = new ArrayList<>();
    private final Set<String> told = new HashSet<>();
    private final Map<SimulatedNode, Seen> seen = new HashMap<>();
    private boolean anythingRotted;
    /** Whether it is less than a day since the last file was deleted. */
    private boolean isRestorable = true;

    /** What was seen of one node. */
    private static final class Seen {
        /** The published bytes as they were when the name last changed. */
        final Map<FilePath, byte[]> names = new TreeMap<>();
        /** Names in {@code kept/} that were there when this life began. */
        final Set<String> keptBefore = new HashSet<>();
        /** The last round in which this life may have promised to keep a file, by its name in {@code kept/}. */
        final Map<String, Long> promised = new HashMap<>();
        /** Since when this life's manifest holds a version. */
        final Map<FileVersion, Long> held = new HashMap<>();
        /** When this life's manifest ceased to hold a version. */
        final Map<FileVersion, Long> left = new HashMap<>();
        /** Since when this life's manifest holds a path, in whatever version, as long as it is wanted here. */
        final Map<FilePath, Long> registered = new HashMap<>();

        boolean hadUnreadableDirectory;

        SortedMap<FilePath, FileEntry> manifest = new TreeMap<>();
        /** The names in {@code kept/} whose last file came from a put or a fetch, and not from a link. */
        final Set<String> copies = new HashSet<>();

        boolean scannedOnce;
        /** When a snapshot was installed. */
        long installed = -1;

        final Neglect small = new Neglect();
        final Neglect bulk = new Neglect();
    }

    /** What waits for a worker, as long as it is the same. */
    private static final class Neglect {
        @Nullable
        FileVersion version;

        long since;
    }

    /** The simulation ends at the first violation that is {@code wanted}. */
    Checks(World world, Wanted wanted) {
        this.world = world;
        this.counts = world.counts();
        this.wanted = wanted;
    }

    List<String> violations() {
        return violations;
    }

    void violated(SimulatedNode node, String what) {
        String line = String.format("%s at %.6f s: %s", node, world.kernel().now() / 1e9, what);
        world.kernel().trace().comment("VIOLATION " + line);
        boolean isWanted = wanted.isFoundIn(line);
        if ((isWanted || violations.size() < MAX_VIOLATIONS) && told.add(node + what)) {
            violations.add(line);
            if (isWanted) {
                world.kernel().endAll();
            }
        }
    }

    private Seen seen(SimulatedNode node) {
        return seen.computeIfAbsent(node, first -> new Seen());
    }

    /** The bytes that the path shows, as the book has them; null if there are none. */
    byte @Nullable [] shown(SimulatedNode node, FilePath path) {
        return seen(node).names.get(path);
    }

    /**
     * A put of {@code origin} was registered in the round of its promises. If puts wait for a majority, it has the
     * bytes.
     */
    void registered(Life origin, FilePath path, Sha256 sha256, long round) {
        List<NodeId> holders = new ArrayList<>();
        for (SimulatedNode node : world.allNodes()) {
            // A holder keeps its own name, so the application's file at the path does not matter, unless the disk has
            // no links.
            boolean isHolder = node.wasOverwritten(path, round)
                    ? node.hasIntact(path, sha256)
                            || (node != origin.node() && (!node.hasLinks() || node.wasDamaged(path)))
                    : node.hasBytes(path, sha256);
            if (isHolder) {
                holders.add(node.id());
            }
        }
        Predicate<List<NodeId>> areEnough =
                some -> origin.voters(round, round).stream().anyMatch(voters -> isQuorum(some, voters, world.copies()));
        List<NodeId> intact = holders.stream()
                .filter(id -> world.node(id).hasIntact(path, sha256))
                .toList();
        if (counts.fails(Check.QUORUM_AT_COMMIT, !areEnough.test(intact))
                && !counts.excuses(Excuse.HOLDER_DAMAGED_BEFORE_COMMIT, areEnough.test(holders))) {
            violated(
                    origin.node(),
                    path + " with " + sha256 + " is registered, and too few members have it: " + holders);
        }
    }

    /** {@code copies} is 0 for a majority. */
    static boolean isQuorum(List<NodeId> holders, Set<NodeId> voters, int copies) {
        return holders.stream().filter(voters::contains).count() >= (copies == 0 ? voters.size() / 2 + 1 : copies);
    }

    // Names.

    /** What a reader finds after a crash: whole registered versions, or nothing. */
    void afterRestart(SimulatedNode node) {
        Seen of = seen(node);
        of.left.clear();
        of.held.clear();
        of.registered.clear();
        of.promised.clear();
        of.keptBefore.clear();
        of.keptBefore.addAll(node.disk().ownNames("kept"));
        of.manifest = new TreeMap<>();
        of.scannedOnce = false;
        of.small.version = null;
        of.bulk.version = null;
        Map<FilePath, byte[]> found = node.disk().published();
        found.replaceAll((path, bytes) -> world.book().sameAs(bytes));
        of.names.clear();
        of.names.putAll(found);
        found.forEach((path, bytes) -> {
            boolean isInjured = node.isInjured(path, bytes);
            if (counts.fails(
                            Check.RESTART_SHOWS_REGISTERED_BYTES,
                            world.book().versionsOf(path, bytes).isEmpty())
                    && !counts.excuses(Excuse.DAMAGED_BEFORE_RESTART, isInjured)
                    && !counts.excuses(Excuse.FILE_OF_LOST_LOG, world.book().isFormer(path, bytes))) {
                violated(node, path + " has " + bytes.length + " bytes of no registered version after a restart");
            }
        });
    }

    /** The disturbance itself has placed or taken away a file. */
    void spoiled(SimulatedNode node, FilePath path) {
        observe(node, path);
    }

    /**
     * The file of the path was damaged, taken away or overwritten. A promise ends with its bytes, unless they have a
     * link in {@code kept/}.
     */
    private void destroyed(SimulatedNode node, FilePath path) {
        byte[] before = shown(node, path);
        Sha256 digest = before == null ? null : world.book().digestOfKnown(before);
        String name = digest == null ? null : MemoryDisk.nameOf(path, digest);
        if (name != null && (!node.hasIntact(path, digest) || seen(node).copies.contains(name))) {
            seen(node).promised.remove(name);
        }
        observe(node, path);
    }

    void takenAway(SimulatedNode node, FilePath path) {
        destroyed(node, path);
    }

    /** The disturbance itself has changed bytes that peers may get to see. */
    void rotted(SimulatedNode node, FilePath path) {
        anythingRotted = true;
        destroyed(node, path);
    }

    /** A disk returns wrong bytes, which peers may get to see. */
    void misreads() {
        anythingRotted = true;
    }

    private byte @Nullable [] observe(SimulatedNode node, FilePath path) {
        byte[] bytes = node.disk().bytes(path.value());
        if (bytes == null) {
            seen(node).names.remove(path);
            return null;
        }
        byte[] known = world.book().sameAs(bytes);
        seen(node).names.put(path, known);
        return known;
    }

    /** The store has changed what the path shows, or has done the same once more. */
    void nameChanged(SimulatedNode node, FilePath path) {
        byte[] before = seen(node).names.get(path);
        byte[] after = observe(node, path);
        if (Arrays.equals(before, after)) {
            return;
        }
        if (after != null) {
            world.promises().published(path, after);
        }
        boolean spoiled = node.hasChanged(path);
        Life life = node.life();
        if (life == null) {
            throw new IllegalStateException("Nobody lives who could have changed " + path);
        }
        VirtualLock switching = life.switching();
        if (switching != null && !switching.isMine()) {
            violated(node, path + " was changed by somebody who does not hold the lock of the switches");
            return;
        }
        if (after != null) {
            counts.applied(Check.PATH_GETS_REGISTERED_BYTES);
            if (node.hasRottenUnpublished(path)) {
                counts.applied(Check.HASH_FINDS_EARLIER_ROT);
            }
            if (node.hasRottedWithoutPath(after)) {
                violated(node, path + " was given bytes that had rotted before its put began");
            }
            if (counts.excuses(Excuse.PUBLISHED_FILE_HAD_ROTTED, node.isInjured(path, after))) {
                return;
            }
        }
        boolean hadVersion = before != null && !spoiled && !world.book().isFormer(path, before);
        List<Lsn> was = hadVersion ? world.book().versionsOf(path, before) : List.of();
        if (after == null) {
            removed(node, life, path, was);
        } else if (switching != null || !world.book().isFormer(path, after)) {
            published(node, life, path, world.book().versionsOf(path, after), was);
        }
    }

    private void published(SimulatedNode node, Life life, FilePath path, List<Lsn> now, List<Lsn> was) {
        if (now.isEmpty()) {
            violated(node, path + " was given bytes of no registered version");
            return;
        }
        Lsn newest = now.get(now.size() - 1);
        // A file that the application has placed is not ours before its registration is applied.
        boolean wasPublished = !life.isOpen() || life.files().published(path) != null;
        if (wasPublished && life.isOpen() && node.wasOverwritten(path, 0)) {
            // Nor is it ours before the earlier changes of the path are published.
            byte[] journaled =
                    world.book().contentOf(life.files().published(path).entry().sha256());
            wasPublished = world.book().versionsOf(path, journaled).equals(was);
        }
        if (!was.isEmpty()
                && counts.fails(Check.PATH_NEVER_GOES_BACK, was.get(0).isAfter(newest))
                && !counts.excuses(Excuse.PLACED_AHEAD_OF_LOG, !wasPublished)) {
            violated(node, path + " went back from " + was + " to " + now);
        }
        VirtualLock switching = life.switching();
        if (switching == null) {
            return; // the last process had decided about it, and the manifest is not up to date yet
        }
        if (!life.apply().isOpen()) {
            violated(node, path + "@" + now + " was published before the writer session was open");
        }
        FileEntry entry = seen(node).manifest.get(path);
        Map<FileVersion, Long> left = seen(node).left;
        Predicate<Lsn> endedInSwitch =
                version -> left.getOrDefault(new FileVersion(path, version), -1L) >= switching.since();
        Predicate<Lsn> hasEnded =
                version -> left.containsKey(new FileVersion(path, version)) || endsInItsLogEntry(path, version);
        if (counts.fails(Check.PUBLISHED_VERSION_IS_CURRENT, entry == null || !now.contains(entry.contentLsn()))
                && !counts.excuses(
                        Excuse.VERSION_OF_UNFINISHED_CHANGE,
                        now.stream().anyMatch(version -> isAwaited(life, path, version)))
                && !counts.excuses(
                        Excuse.VERSION_ENDED_DURING_SWITCH, now.stream().anyMatch(endedInSwitch))
                && !counts.excuses(
                        Excuse.VERSION_OF_ABANDONED_CHANGE,
                        isGivenUp(node, switching) && now.stream().anyMatch(hasEnded))) {
            violated(node, path + " was published as " + now + ", which the manifest did not hold: it came back");
        }
    }

    /** A slow catch-up may give up its change during the switch, which then still publishes these versions. */
    void changeBegins(SimulatedNode node, List<FileEntry> files) {
        Life life = node.life();
        for (FileEntry file : files) {
            if (life != null && isAwaited(life, file.path(), file.contentLsn())) {
                seen(node)
                        .left
                        .computeIfPresent(
                                file.version(),
                                (version, step) -> world.kernel().steps());
            }
        }
    }

    /** The checks see a manifest only between two log entries, and so miss such a version. */
    private boolean endsInItsLogEntry(FilePath path, Lsn version) {
        FileEntry after = world.log().stateAt(version.index()).entries().get(path);
        return after == null || after.contentLsn().isAfter(version);
    }

    /** True if changes may have been forgotten since the present switch began. The switch continues. */
    private boolean isGivenUp(SimulatedNode node, VirtualLock switching) {
        return seen(node).installed >= switching.since() || node.wasFull();
    }

    /** True if an unfinished change gives this version to the path. {@link CheckingReader} checks if that is right. */
    private static boolean isAwaited(Life life, FilePath path, Lsn version) {
        Puller puller = life.puller();
        return puller != null
                && puller.awaited(path).stream()
                        .anyMatch(entry -> entry.contentLsn().equals(version));
    }

    /** Several versions may have had the same bytes; then it is enough that one of them could go. */
    private void removed(SimulatedNode node, Life life, FilePath path, List<Lsn> was) {
        FileEntry committed = world.log().head().entries().get(path);
        boolean isCommitted = committed != null && was.equals(List.of(committed.contentLsn()));
        if (counts.fails(Check.REGISTERED_PATH_KEEPS_FILE, isCommitted)
                && !counts.excuses(Excuse.REPLACED_WITHOUT_LINKS, !node.hasLinks())) {
            violated(node, committed.version() + " was removed although it is registered");
        }
        VirtualLock switching = life.switching();
        if (switching == null) {
            return;
        }
        if (counts.fails(Check.FILE_OF_OTHER_HISTORY_STAYS, node.isOfAnotherHistory())
                && !counts.excuses(Excuse.FILE_WAS_IN_THE_WAY, isInTheWay(node, path))) {
            violated(node, path + " was removed although its file belongs to another history");
        }
        Puller puller = life.puller();
        boolean wasRegistered = seen(node).registered.getOrDefault(path, Long.MAX_VALUE) < switching.since();
        if (wasRegistered
                && !isCommitted
                && !counts.excuses(Excuse.REPLACED_WITHOUT_LINKS, !node.hasLinks())
                && !counts.excuses(Excuse.REMOVED_BY_UNFINISHED_CHANGE, puller != null && puller.isChanging(path))
                && !counts.excuses(Excuse.REMOVED_BY_ABANDONED_CHANGE, isGivenUp(node, switching))) {
            violated(node, path + " was emptied although it is registered all the time");
        }
        if (!was.isEmpty() && !life.apply().isOpen()) {
            violated(node, path + "@" + was + " was removed before the writer session was open");
        }
    }

    /** True if the manifest has, or had in this life, a file above or below the path. */
    private boolean isInTheWay(SimulatedNode node, FilePath path) {
        return Stream.concat(
                        seen(node).manifest.keySet().stream(),
                        seen(node).left.keySet().stream().map(FileVersion::path))
                .anyMatch(other -> other.isAbove(path) || path.isAbove(other));
    }

    /** No two paths have one inode. Called between two switches, because a swap needs two renames. */
    void inodes(SimulatedNode node) {
        counts.applied(Check.PATHS_SHARE_NO_INODE);
        Map<Long, FilePath> paths = new HashMap<>();
        for (FilePath path : seen(node).names.keySet()) {
            FilePath other = paths.put(node.disk().inode(path), path);
            if (other != null) {
                violated(node, other + " and " + path + " share an inode");
                return;
            }
        }
    }

    /** The store could not list a published directory, and so may compact its journal without an fsync of it. */
    void listFailed(SimulatedNode node) {
        seen(node).hadUnreadableDirectory = true;
    }

    /** A newer journal has replaced the records from which a start could repeat the changes of names. */
    void compacted(SimulatedNode node) {
        List<String> undurable = node.disk().undurablePublishedNames();
        if (counts.fails(Check.NAMES_ARE_DURABLE_AT_COMPACTION, !undurable.isEmpty())
                && !counts.excuses(Excuse.DIRECTORY_WAS_UNREADABLE, seen(node).hadUnreadableDirectory)) {
            violated(node, "the journal was compacted before these names were durable: " + undurable);
        }
    }

    // Kept files.

    /** This process's writer session is open: everything that lay here may have been promised until now. */
    void opened(SimulatedNode node) {
        Life life = node.life();
        if (life != null) {
            seen(node)
                    .keptBefore
                    .forEach(name ->
                            seen(node).promised.merge(name, life.manifest().round(), Math::max));
        }
    }

    /**
     * The file at the path {@code from} gets a name in {@code kept/}: to lose its path, to be registered, or for
     * another path. Only the first implies a promise.
     */
    void linked(SimulatedNode node, String from, String name) {
        Life life = node.life();
        boolean isForeign = name.startsWith(FOREIGN);
        boolean isOwnName = isForeign
                || name.equals(MemoryDisk.nameOf(FilePath.of(from), Sha256.parse(name.substring(0, 2 * Sha256.BYTES))));
        seen(node).copies.remove(name);
        if (life != null
                && isOwnName
                && (life.switching() == null || life.switching().isMine())) {
            seen(node).promised.put(name, life.manifest().round());
        }

        boolean isUnknown = node.wasMoved() && node.storageFaults() > 0 && (life == null || !life.isOpen());
        if (counts.fails(Check.OWN_FILE_IS_NOT_FOREIGN, isForeign)
                && !counts.excuses(Excuse.JOURNAL_LACKS_FILE, node.unrecorded().contains(FilePath.of(from)))
                && !counts.excuses(Excuse.MOVED_TO_FAILING_DISK, isUnknown)) {
            violated(node, from + ", which this node has published, was taken for somebody else's");
        }
    }

    /** A put or a fetch has brought a file into {@code kept/}. */
    void copied(SimulatedNode node, String name) {
        seen(node).copies.add(name);
        world.promises().kept(node, name);
    }

    /** A file with these bytes has lost its name in {@code kept/}. That destroys it, unless its path shows it. */
    void keptFileDeleted(SimulatedNode node, String name, byte[] bytes) {
        if (name.startsWith(FOREIGN)) {
            Sha256 content = world.book().digestOfKnown(bytes);
            if (content == null || !name.startsWith(FOREIGN + content.hex())) {
                violated(node, "a file that somebody else wrote was deleted, and was no duplicate: " + name);
            }
            return;
        }
        Sha256 digest = world.book().digestOfKnown(bytes);
        Life life = node.life();
        boolean isGood = digest != null && name.startsWith(digest.hex()) && !node.misreads();
        if (!isGood && !node.misreads()) {
            seen(node).promised.remove(name); // a promise ends with its rotten bytes
        }
        if (life == null || digest == null || !isGood || isPublished(node, name, digest)) {
            return;
        }
        if (node.isOfAnotherHistory() && world.book().isFormer(name)) {
            violated(node, "a kept file was deleted although it belongs to another history: " + name);
        }
        Errand errand = world.kernel().current().errand;
        long since = errand == null ? 0 : errand.since();
        counts.applied(Check.NEEDED_KEPT_FILE_STAYS);
        for (FileEntry entry : seen(node).manifest.values()) {
            boolean isIt = MemoryDisk.nameOf(entry.path(), entry.sha256()).equals(name);
            if (isIt
                    && node.wants(entry)
                    && !counts.excuses(
                            Excuse.PUBLISHED_FILE_WAS_DAMAGED, node.injured().contains(entry.path()))
                    && !counts.excuses(
                            Excuse.REGISTERED_DURING_COLLECTION,
                            seen(node).held.getOrDefault(entry.version(), since) >= since)) {
                violated(node, entry.version() + " is missing here, and yet its kept bytes were deleted");
            }
        }
        long promised = seen(node).promised.getOrDefault(name, -1L);
        if (counts.fails(Check.PROMISED_FILE_STAYS, promised >= life.manifest().round())) {
            violated(node, "a kept file was deleted in round " + promised + ", in which it was promised");
        }
    }

    @SuppressWarnings("ReferenceEquality") // The book has one array for each content.
    private boolean isPublished(SimulatedNode node, String name, Sha256 digest) {
        byte[] bytes = world.book().contentOf(digest);
        return seen(node).names.entrySet().stream()
                .anyMatch(file -> file.getValue() == bytes
                        && MemoryDisk.nameOf(file.getKey(), digest).equals(name));
    }

    // The manifest.

    void manifestMoved(SimulatedNode node) {
        Life life = node.life();
        if (life == null) {
            return;
        }
        Seen of = seen(node);
        SortedMap<FilePath, FileEntry> next = life.apply().entries();
        of.manifest.forEach((path, entry) -> {
            FileEntry now = next.get(path);
            if (now == null || !now.version().equals(entry.version())) {
                of.left.put(entry.version(), world.kernel().steps());
                // This entry may end the wait for an earlier version, which a running switch still publishes.
                of.left.replaceAll(
                        (earlier, step) -> earlier.path().equals(path) && isAwaited(life, path, earlier.contentLsn())
                                ? world.kernel().steps()
                                : step);
            }
        });
        next.forEach((path, entry) ->
                of.held.putIfAbsent(entry.version(), world.kernel().steps()));
        of.held.keySet().removeIf(version -> !isHeld(next, version));
        of.registered.keySet().removeIf(path -> !isWanted(node, next.get(path)));
        next.forEach((path, entry) -> {
            if (isWanted(node, entry)) {
                of.registered.putIfAbsent(path, world.kernel().steps());
            }
        });
        of.manifest = next;
        node.applied(next);
    }

    private static boolean isHeld(Map<FilePath, FileEntry> manifest, FileVersion version) {
        FileEntry entry = manifest.get(version.path());
        return entry != null && entry.version().equals(version);
    }

    private static boolean isWanted(SimulatedNode node, @Nullable FileEntry entry) {
        return entry != null && node.wants(entry);
    }

    // Readiness and bounds.

    void readinessMoved(Life life) {
        readiness(life);
    }

    void installed(SimulatedNode node) {
        Life life = node.life();
        seen(node).installed = world.kernel().steps();
        if (life != null) {
            readiness(life);
        }
    }

    /** All that can be asked at any moment. */
    void everyNode() {
        for (SimulatedNode node : world.nodes()) {
            Life life = node.life();
            if (life != null) {
                readiness(life);
                bounds(life);
                neglect(life, true, seen(node).small);
                neglect(life, false, seen(node).bulk);
            }
        }
        mismatches();
    }

    private void readiness(Life life) {
        Puller puller = life.puller();
        if (puller == null || life.node().process().hasEnded()) {
            return;
        }
        SimulatedNode node = life.node();
        boolean completed = puller.catchUpCompleted();
        if (seen(node).scannedOnce && !completed) {
            violated(node, "a scan had finished, and now none has");
        }
        seen(node).scannedOnce = completed;
        if (puller.fullyCaughtUp()) {
            if (node.hasFailedLog()) {
                violated(node, "it says that it is caught up although its log has failed");
            }
            if (!life.apply().isOpen()) {
                violated(node, "it says that it is caught up before its writer session is open");
            }
            long upTo = life.apply().caughtUpTo();
            missingUpTo(life, upTo, "it says that it is caught up");
        }
        missingUpTo(life, puller.caughtUpIndex(), "caughtUpIndex is " + puller.caughtUpIndex());
        if (life.isOpen()) {
            hasEveryFile(life, life.status());
        }
    }

    /** A change of members relies on this claim, so a file may only be missing if it is on no member's disk. */
    void hasEveryFile(Life life, NodeStatus status) {
        SimulatedNode node = life.node();
        for (FileEntry entry : world.log().head().entries().values()) {
            long index = entry.contentLsn().index();
            if (!node.wants(entry)
                    || !status.hasEveryFileUpTo(index)
                    || isHere(node, entry)
                    || node.hasIntact(entry.path(), entry.sha256())) {
                continue;
            }
            List<SimulatedNode> holders = life.apply().members().stream()
                    .map(world::node)
                    .filter(member -> !member.isRetired())
                    .filter(member -> member.hasIntact(entry.path(), entry.sha256())
                            || member.hasOnVolume(entry.path(), entry.sha256()))
                    .toList();
            boolean admitsDoubt =
                    holders.stream().anyMatch(holder -> status.statistic(DiskProbe.unconfirmedRootOf(holder.id())) > 0);
            if (counts.fails(Check.EXCUSED_FILE_IS_ON_NO_MEMBER, !holders.isEmpty())
                    && !counts.excuses(Excuse.DENIED_ON_UNCONFIRMED_ROOT, admitsDoubt)
                    && !counts.excuses(
                            Excuse.EXCUSED_WITH_DAMAGE, node.injured().contains(entry.path()))) {
                violated(
                        node,
                        "it says that it has every file up to " + index + ", but " + entry + " is only on " + holders);
            }
        }
    }

    private void missingUpTo(Life life, long index, String claim) {
        SimulatedNode node = life.node();
        for (FileEntry entry : life.apply().entries().values()) {
            boolean claimed = entry.contentLsn().index() <= index && node.wants(entry);
            if (claimed
                    && counts.fails(Check.CAUGHT_UP_NODE_HAS_FILE, !isHere(node, entry))
                    && !counts.excuses(
                            Excuse.CAUGHT_UP_WITH_DAMAGE, node.injured().contains(entry.path()))) {
                violated(node, claim + " but lacks " + entry);
            }
        }
    }

    private boolean isHere(SimulatedNode node, FileEntry entry) {
        byte[] here = seen(node).names.get(entry.path());
        byte[] wanted = world.book().contentOf(entry.path(), entry.contentLsn());
        return here != null && Arrays.equals(here, wanted);
    }

    private void bounds(Life life) {
        Puller puller = life.puller();
        PullProbe probe = life.probe();
        if (puller == null || probe == null) {
            return;
        }
        PullerConfig config = life.config();
        // What waits for its next attempt may come back to the queue at once, and each worker may have a queue's worth.
        int most = (config.queueSize() + probe.newFileAllowance() + config.waitingSize()) * (2 + config.workers());
        if (counts.fails(Check.PULLS_ARE_BOUNDED, probe.size() > most)) {
            violated(life.node(), probe.size() + " pulls are known, the bound is " + most);
        }
    }

    /** Small files and bulk have a worker each: neither waits until there is an end to the other. */
    private void neglect(Life life, boolean small, Neglect known) {
        SimulatedNode node = life.node();
        PullProbe probe = life.probe();
        boolean moves =
                node.losesTimeUntil() < world.kernel().now() && !node.process().isStopped() && !life.isClosing();
        if (moves) {
            counts.applied(Check.NO_PULL_IS_NEGLECTED);
        }
        FileVersion waits = probe == null || !moves ? null : probe.neglected(small);
        if (waits == null || !waits.equals(known.version)) {
            known.version = waits;
            known.since = world.kernel().now();
        } else if (world.kernel().now() - known.since > LONGEST_NEGLECT_NANOS) {
            violated(
                    node,
                    waits + (small ? ", a small file," : ", a large file,") + " waits although no worker has one");
        }
    }

    // The end.

    /** A day has passed since the last file was deleted. */
    void dayHasPassed() {
        isRestorable = false;
    }

    /** How many nodes want {@code entry} and have a good copy, on a disk that nobody spoiled. */
    long goodCopies(FileEntry entry) {
        return world.nodes().stream()
                .filter(node -> node.wants(entry) && !node.injured().contains(entry.path()) && isHere(node, entry))
                .count();
    }

    /** A file that a node shows whose log has failed, and that another node still lacks; null if there is none. */
    @Nullable
    String unserved() {
        for (SimulatedNode server : world.nodes()) {
            for (FileEntry entry : world.log().head().entries().values()) {
                FileEntry applied = seen(server).manifest.get(entry.path());
                boolean isOnlyPlaced =
                        server.inPlace().contains(entry.sha256()) && (applied == null || !applied.hasContentOf(entry));
                boolean isServed = hasToServe(server) && isHere(server, entry);
                for (SimulatedNode other : isServed ? world.nodes() : List.<SimulatedNode>of()) {
                    if (!other.hasFailedLog()
                            && other.wants(entry)
                            && counts.fails(Check.NODE_WITH_FAILED_LOG_SERVES, !isHere(other, entry))
                            && !counts.excuses(Excuse.PLACED_FILE_NOT_APPLIED, isOnlyPlaced)) {
                        return other + " does not get " + entry + " from " + server + ", whose log has failed";
                    }
                }
            }
        }
        return null;
    }

    /** True if the log has failed, but not before this process had opened its writer session and knew all members. */
    private boolean hasToServe(SimulatedNode node) {
        Life life = node.hasFailedLog() ? node.life() : null;
        return life != null && life.apply().isOpen() && life.apply().members().containsAll(world.ids());
    }

    /** Why the cluster has not come to rest yet; null when it has. */
    @Nullable
    String unrest() {
        return firstOf(this::unrest);
    }

    /**
     * Like {@link #unrest()}, but without the work of a scan: damage may stay unnoticed, and the bytes of failed puts
     * may stay.
     */
    @Nullable
    String unpublished() {
        return firstOf(node -> unpublished(node, node.injured()));
    }

    private @Nullable String firstOf(Function<SimulatedNode, @Nullable String> complaint) {
        for (SimulatedNode node : world.nodes()) {
            String why = complaint.apply(node);
            if (why != null) {
                return node + ": " + why;
            }
        }
        return null;
    }

    private @Nullable String unpublished(SimulatedNode node, Set<FilePath> ignored) {
        Life life = node.life();
        Puller puller = life == null ? null : life.puller();
        if (life == null || puller == null) {
            return "it is not up";
        }
        if (node.isBusy()) {
            return "it is being closed";
        }
        if (node.losesTimeUntil() > world.kernel().now()) {
            return "its disk is still busy";
        }
        if (life.hasCalls() || life.calls().files().underWay() > 0) {
            return "calls do not end: " + life.calls().running();
        }
        if (life.manifest().appliedIndex() < world.log().lastIndex()) {
            return "it has applied only " + life.manifest().appliedIndex();
        }
        SortedMap<FilePath, FileEntry> wanted = world.log().head().entries();
        Map<FilePath, byte[]> found = seen(node).names;
        unwanted(node, found);
        for (FileEntry entry : wanted.values()) {
            byte[] bytes = found.get(entry.path());
            if (ignored.contains(entry.path())) {
                continue;
            }
            if (!node.wants(entry)) {
                if (bytes != null
                        && isLeftBehind(node, life, entry, bytes)
                        && !counts.excuses(
                                Excuse.PLACED_OVER_UNWANTED_FILE, isPlacedOverUnwanted(node, life, entry.path()))) {
                    return "it still shows an older version of " + entry + ", which it does not want";
                }
                continue;
            }
            if (bytes == null) {
                return "it lacks " + entry;
            }
            if (!Arrays.equals(bytes, world.book().contentOf(entry.path(), entry.contentLsn()))) {
                return "its bytes differ from " + entry + ": " + world.book().versionsOf(entry.path(), bytes);
            }
        }
        // An unlink that reports an error may have removed the file, which then reaches the trash with the retry.
        if (world.variant().hasCallers() && puller.undeleted().isPresent()) {
            return puller.undeleted().orElseThrow();
        }
        for (FilePath path : found.keySet()) {
            if (!wanted.containsKey(path) && !ignored.contains(path) && !isNobodys(node, life, path)) {
                return "it has " + path + " too much";
            }
        }
        return life.apply().isOpen() ? null : "its writer session is not open";
    }

    private @Nullable String unrest(SimulatedNode node) {
        String why = unpublished(node, Set.of());
        if (why != null) {
            return why;
        }
        Life life = Objects.requireNonNull(node.life());
        Puller puller = Objects.requireNonNull(life.puller());
        List<String> partial = node.disk().ownNames("partial");
        if (!partial.isEmpty()) {
            return "left over in partial/: " + partial;
        }
        for (String name : node.disk().ownNames("kept")) {
            boolean mayStay =
                    name.startsWith(FOREIGN) || (isRestorable && world.book().wasRegistered(name));
            if (!mayStay) {
                return "left over in kept/: " + name;
            }
        }
        PullerStats stats = puller.stats();
        if (!puller.fullyCaughtUp()
                || stats.get(PullNumber.MISSING) > 0
                || puller.caughtUpIndex() < world.log().lastIndex()) {
            return "all is here but it does not know: " + stats;
        }
        return life.application().misled();
    }

    /** What was seen of the published files is what the disk has, so nothing above was judged by a wrong picture. */
    void requireSeen(SimulatedNode node) {
        Map<FilePath, byte[]> names = seen(node).names;
        Map<FilePath, byte[]> found = node.disk().published();
        boolean isSame = found.keySet().equals(names.keySet())
                && found.entrySet().stream().allMatch(file -> Arrays.equals(file.getValue(), names.get(file.getKey())));
        if (!isSame) {
            throw new IllegalStateException(node + " has changed published files without a call that can do that");
        }
    }

    /** True if the path shows a file that somebody has placed there and that is not registered. */
    static boolean isNobodys(SimulatedNode node, Life life, FilePath path) {
        return node.unrecorded().contains(path) && life.files().published(path) == null;
    }

    /**
     * True if the application has replaced the file of a registered, unwanted content, and the store no longer trusts
     * the path.
     */
    static boolean isPlacedOverUnwanted(SimulatedNode node, Life life, FilePath path) {
        FileEntry registered = life.manifest().get(path);
        PublishedFile known = life.files().published(path);
        return node.wasOverwritten(path, 0)
                && node.unrecorded().contains(path)
                && registered != null
                && !node.wants(registered)
                && known != null
                && known.isDoubted()
                && known.entry().hasContentOf(registered);
    }

    /** A file whose content is no longer registered, and which nobody will replace. */
    private boolean isLeftBehind(SimulatedNode node, Life life, FileEntry entry, byte[] bytes) {
        return !isNobodys(node, life, entry.path())
                && !Arrays.equals(bytes, world.book().contentOf(entry.path(), entry.contentLsn()));
    }

    /**
     * A node has no file that its filter excludes, except files that it put itself, and files from before the log began
     * again.
     */
    private void unwanted(SimulatedNode node, Map<FilePath, byte[]> found) {
        found.forEach((path, bytes) -> {
            List<Lsn> versions = node.wants(path) || node.wasOverwritten(path, 0)
                    ? List.of()
                    : world.book().versionsOf(path, bytes);
            boolean own = versions.stream()
                    .anyMatch(version -> world.originOf(version).equals(node.id()));
            if (!versions.isEmpty() && !own && !world.book().isFormer(path, bytes)) {
                violated(node, path + "@" + versions + " is here although it is not wanted");
            }
        });
    }

    /** Bytes that do not match are a signal: they must not be seen where nothing was ever corrupted. */
    void mismatches() {
        FaultTable felt = world.faults().table();
        boolean corrupted = List.of(
                        FaultKind.MESSAGE_CORRUPTED,
                        FaultKind.MESSAGE_TRUNCATED,
                        FaultKind.MESSAGES_REORDERED,
                        FaultKind.MESSAGE_REPEATED,
                        FaultKind.MESSAGE_LOST)
                .stream()
                .anyMatch(kind -> felt.total(kind) > 0);
        for (SimulatedNode node : world.nodes()) {
            Life life = node.life();
            Puller puller = life == null ? null : life.puller();
            if (puller != null
                    && counts.fails(Check.HEALTHY_BYTES_MATCH, puller.stats().get(PullNumber.CHECKSUM_MISMATCH) > 0)
                    && !counts.excuses(Excuse.BYTES_WERE_CORRUPTED, corrupted || anythingRotted)) {
                violated(node, "healthy bytes were taken for corrupt ones");
            }
        }
    }

    /** After a life was closed in good order. */
    void afterClose(Life life) {
        try {
            life.node().disk().assertNothingOpen();
        } catch (AssertionError e) {
            violated(life.node(), String.valueOf(e.getMessage()));
        }
        if (life.scheduler().locks().stream().anyMatch(VirtualLock::isHeld)) {
            violated(life.node(), "a lock is still held after close");
        }
    }
}
