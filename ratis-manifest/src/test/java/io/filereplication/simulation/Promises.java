package io.filereplication.simulation;

import io.filereplication.Attributes;
import io.filereplication.CheckCounts;
import io.filereplication.DeletedFile;
import io.filereplication.EmptiedTrash;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileVersion;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.SpaceReservations;
import io.filereplication.manifest.Outcome;
import io.filereplication.manifest.proto.ManifestProtocol.ChangeProto;
import io.filereplication.trash.TrashLimits;
import java.nio.channels.ReadableByteChannel;
import java.util.ArrayList;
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
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Checks the promises of the API to its callers: acknowledgements, rejections, the trash, and that nothing leaks. */
final class Promises {
    /** A change expires at most four times if each attempt takes up to 20 s. */
    private static final int MAX_EXPIRIES = 5;

    /**
     * An interrupted caller may leave a change that has been sent to the log. Its bytes are no garbage for this long.
     */
    private static final long OPEN_OUTCOME_NANOS = 5_000_000_000L;

    /** A node records the losses at once after a snapshot, but a slow disk needs seconds for each fsync. */
    private static final long RECORDING_NANOS = 10_000_000_000L;

    private final World world;
    private final CheckCounts<Check, Excuse> counts;
    private final Kernel kernel;
    private final ReplicatedLog log;
    /** The contents that a caller was told are registered. */
    private final Set<FileVersion> acknowledged = new HashSet<>();
    /** The step at which each version was committed. */
    private final Map<FileVersion, Long> committed = new HashMap<>();
    /** The change that has registered each version, and the nodes that had its bytes then. */
    private final Map<FileVersion, Put> puts = new HashMap<>();
    /** The last version of each content that has lost its path, by its name in {@code kept/}. */
    private final Map<String, Loss> losses = new TreeMap<>();
    /** The last step at which any node published a content, by that name. */
    private final Map<String, Long> published = new HashMap<>();
    /** The running and finished requests to empty the trash. */
    private final List<Emptying> emptyings = new ArrayList<>();

    private final List<Request> running = new ArrayList<>();
    private final Map<String, Integer> expiries = new HashMap<>();
    private final Set<Attributes> rejected = new HashSet<>();
    /**
     * The last step at which a put of a content was rejected, and at which one has ended in any way, by the name in
     * {@code kept/}.
     */
    private final Map<String, Long> rejectedAt = new HashMap<>();

    private final Map<String, Long> endedAt = new HashMap<>();
    /** The last time at which a put has ended without an outcome, by that name. */
    private final Map<String, Long> leftOpenNanos = new HashMap<>();
    /** The step at which a put or a fetch has brought a file into {@code kept/}, by the node and the name. */
    private final Map<String, Long> keptAt = new HashMap<>();
    /** The first step at which a node had a file in {@code kept/} while its disk was full, by the node and the name. */
    private final Map<String, Long> keptWhenFullAt = new HashMap<>();

    /**
     * The step at which a task has last looked for garbage. Bytes that arrive while it then waits for the round are too
     * late for it.
     */
    private final Map<Task, Long> searchedAt = new HashMap<>();

    private final Map<Life, Long> earlyFiles = new HashMap<>();
    /** The last step at which files have left a trash early. */
    private long evictedAt = -1;

    private long journalLostAt = -1;

    /** The last step at which a node has installed a snapshot. */
    private long installedAt = -1;

    /** The last change that a start has not replayed, because the node's own snapshot had it. */
    private int lastUnreplayedPosition;

    /** The changes that nodes have skipped with a snapshot. */
    private final List<Skip> skips = new ArrayList<>();

    private int recorded;

    private record Put(int position, Map<SimulatedNode, SimulatedProcess> holders) {}

    private record Loss(FileEntry entry, int position, long step, long nanos, boolean isReplaced, boolean isMoved) {}

    private record Skip(SimulatedNode node, SimulatedProcess process, long nanos, int afterPosition, int lastPosition) {
        /**
         * True if the node has skipped both changes, has forgotten the put in a restart, or has stopped before it could
         * record the loss.
         */
        boolean hides(Put put, int loss) {
            boolean hasForgotten =
                    afterPosition < loss && process != put.holders().get(node);
            return lastPosition >= loss
                    && (afterPosition < put.position() || hasForgotten || process.endedBefore(nanos + RECORDING_NANOS));
        }
    }

    /** One call of {@code emptyTrash}. */
    static final class Emptying {
        private final String path;
        private final int position;
        private final long step;
        private long endNanos = Long.MAX_VALUE;
        private List<NodeId> complete = List.of();

        private Emptying(String path, int position, long step) {
            this.step = step;
            this.path = path;
            this.position = position;
        }

        private boolean covers(FilePath file) {
            return path.isEmpty() || file.value().equals(path) || file.startsWith(path + "/");
        }
    }

    /** The files that one call puts. */
    static final class Request {
        private final Life life;
        private final Book book;
        private final long step;
        private final long round;
        private final List<Asked> files = new ArrayList<>();
        /** The end of the log at the call, or -1 if the caller's node does not renew files yet. */
        private final long renewsAfter;

        private final List<FilePath> restored = new ArrayList<>();
        private int copies;
        private boolean hasOutcome;

        private Request(Life life, World world) {
            this.life = life;
            this.book = world.book();
            this.step = world.kernel().steps();
            this.round = life.manifest().round();
            this.copies = world.copies();
            this.renewsAfter =
                    life.manifest().enabledFormat() >= 2 ? world.log().lastIndex() : -1;
        }

        /** The caller supplies these bytes, so each holder must hash them. */
        ReadableByteChannel put(FilePath path, byte[] content, Attributes attributes) {
            files.add(new Asked(path, book.digestOfKnown(content), attributes, true));
            return Source.file(content);
        }

        /** Like {@link #put}, but renews no file. */
        ReadableByteChannel restore(FilePath path, byte[] content) {
            restored.add(path);
            return put(path, content, Attributes.NONE);
        }

        /** The bytes come from a file of this node. {@code content} is null if the caller does not know it. */
        void reuse(FilePath path, byte @Nullable [] content, Attributes attributes) {
            files.add(new Asked(path, content == null ? null : book.digestOfKnown(content), attributes, false));
        }

        void copies(int least) {
            copies = least;
        }

        boolean suppliesAllBytes() {
            return !files.isEmpty() && files.stream().allMatch(Asked::isSupplied);
        }
    }

    private record Asked(FilePath path, @Nullable Sha256 sha256, Attributes attributes, boolean isSupplied) {
        String keptName() {
            return MemoryDisk.nameOf(path, Objects.requireNonNull(sha256));
        }
    }

    Promises(World world) {
        this.world = world;
        this.counts = world.counts();
        this.kernel = world.kernel();
        this.log = world.log();
    }

    // The log.

    /** Records the changes of the last log entry. */
    void committed() {
        while (recorded < log.lastPosition()) {
            SortedMap<FilePath, FileEntry> before = log.changeAt(recorded++).entries();
            ReplicatedLog.Change change = log.changeAt(recorded);
            for (FileEntry entry : change.registered()) {
                committed.put(entry.version(), kernel.steps());
                Map<SimulatedNode, SimulatedProcess> holders = world.nodes().stream()
                        .filter(node -> node.hasIntact(entry.path(), entry.sha256()))
                        .collect(Collectors.toMap(node -> node, SimulatedNode::process));
                puts.putIfAbsent(entry.version(), new Put(recorded, holders));
            }
            for (FilePath path : change.paths()) {
                FileEntry old = before.get(path);
                if (old != null) {
                    boolean isMoved = change.registered().stream()
                            .anyMatch(put ->
                                    put.hasContentOf(old) && put.createdAt().equals(old.createdAt()));
                    boolean isReplaced = change.entries().containsKey(path);
                    losses.put(nameOf(old), new Loss(old, recorded, kernel.steps(), kernel.now(), isReplaced, isMoved));
                }
            }
        }
    }

    /** The log is lost, and with it all that was promised. */
    void forget() {
        recorded = 0;
        acknowledged.clear();
        committed.clear();
        puts.clear();
        losses.clear();
        lastUnreplayedPosition = 0;
        skips.clear();
        emptyings.clear();
    }

    /** The log has decided {@code change}. */
    void decided(Life proposer, ChangeProto change, Outcome outcome) {
        if (outcome == Outcome.EXPIRED) {
            String key = proposer.id() + " " + change.toBuilder().clearRound();
            if (counts.fails(Check.EXPIRIES_ARE_BOUNDED, expiries.merge(key, 1, Integer::sum) == MAX_EXPIRIES)) {
                violated(proposer, "a change has expired " + MAX_EXPIRIES + " times");
            }
        }
    }

    private static String nameOf(FileEntry entry) {
        return MemoryDisk.nameOf(entry.path(), entry.sha256());
    }

    private void violated(Life life, String what) {
        world.checks().violated(life.node(), what);
    }

    // Calls.

    Request request(Life life) {
        Request request = new Request(life, world);
        running.add(request);
        return request;
    }

    void ended(Request request) {
        running.remove(request);
        request.files.stream()
                .filter(file -> file.sha256() != null)
                .map(Asked::keptName)
                .forEach(name -> {
                    endedAt.put(name, kernel.steps());
                    if (!request.hasOutcome) {
                        leftOpenNanos.put(name, kernel.now());
                    }
                });
    }

    /** The call has returned {@code entries}. */
    void acknowledged(Request request, List<FileEntry> entries) {
        request.hasOutcome = true;
        if (request.life.process().hasEnded()) {
            return;
        }
        if (entries.size() != request.files.size()) {
            violated(request.life, "a caller put " + request.files.size() + " files, and got " + entries);
            return;
        }
        for (int i = 0; i < entries.size(); i++) {
            FileEntry entry = entries.get(i);
            requireOwn(request, request.files.get(i), entry);
            acknowledged.add(entry.version());
            FileEntry current = log.head().entries().get(entry.path());
            if (current != null && current.version().equals(entry.version())) {
                requireQuorum(request, request.files.get(i), entry);
            }
        }
    }

    private void requireOwn(Request request, Asked asked, FileEntry entry) {
        counts.applied(Check.CALLER_GETS_OWN_ENTRY);
        if (!entry.path().equals(asked.path())
                || (asked.sha256() != null && !asked.sha256().equals(entry.sha256()))) {
            violated(request.life, "a caller that put " + asked.path() + " got another file: " + entry);
        } else if (!entry.attributes().equals(asked.attributes()) || !entry.equals(log.written(entry.lsn()))) {
            violated(request.life, "a caller did not get its own entry: " + entry);
        }
        boolean renews = asked.isSupplied() && !request.restored.contains(asked.path());
        if (renews && counts.fails(Check.PUT_RENEWS_FILE, entry.lsn().index() <= request.renewsAfter)) {
            violated(request.life, "a put has not renewed its file: " + entry);
        }
    }

    /** Damage excuses a holder only if it came after the call, unless the holder may trust a registered file. */
    private void requireQuorum(Request request, Asked asked, FileEntry entry) {
        Predicate<SimulatedNode> isIntact = node -> node.hasIntact(entry.path(), entry.sha256());
        if (counts.fails(Check.QUORUM_AT_ACKNOWLEDGEMENT, !hasQuorum(request, isIntact))
                && !counts.excuses(
                        Excuse.HOLDER_DAMAGED_DURING_PUT,
                        hasQuorum(request, isIntact.or(node -> node.damagedAt() >= request.step)))
                && !counts.excuses(
                        Excuse.HOLDER_TRUSTED_REGISTERED_FILE,
                        !asked.isSupplied() && hasQuorum(request, isIntact.or(node -> node.damagedAt() >= 0)))) {
            violated(request.life, entry + " is acknowledged, and too few members have it intact: " + idsOf(isIntact));
        }
    }

    private boolean hasQuorum(Request request, Predicate<SimulatedNode> isHolder) {
        List<NodeId> holders = idsOf(isHolder);
        return request.life.voters(request.round, Long.MAX_VALUE).stream()
                .anyMatch(voters -> Checks.isQuorum(holders, voters, request.copies));
    }

    private List<NodeId> idsOf(Predicate<SimulatedNode> isMeant) {
        return world.allNodes().stream().filter(isMeant).map(SimulatedNode::id).toList();
    }

    /** The call was told that it had no effect. Only attributes that no other call has can show an effect. */
    void rejected(Request request) {
        request.hasOutcome = true;
        request.files.stream()
                .filter(file -> file.isSupplied() && file.attributes().asMap().containsKey(Callers.CALL))
                .forEach(file -> {
                    counts.applied(Check.REJECTED_CALL_HAS_NO_EFFECT);
                    rejected.add(file.attributes());
                });
        request.files.stream()
                .filter(Asked::isSupplied)
                .forEach(file -> rejectedAt.put(file.keptName(), kernel.steps()));
    }

    Emptying emptying(String path) {
        Emptying emptying = new Emptying(path, log.lastPosition(), kernel.steps());
        emptyings.add(emptying);
        return emptying;
    }

    /** Unless all members have finished, some may still delete files at any later time. */
    void emptied(Emptying emptying, List<EmptiedTrash> results) {
        emptying.complete = results.stream()
                .filter(EmptiedTrash::isComplete)
                .map(EmptiedTrash::member)
                .toList();
        emptying.endNanos = emptying.complete.size() == world.nodes().size() ? kernel.now() : Long.MAX_VALUE;
    }

    // The trash.

    void published(FilePath path, byte[] bytes) {
        Sha256 sha256 = world.book().digestOfKnown(bytes);
        if (sha256 != null) {
            published.put(MemoryDisk.nameOf(path, sha256), kernel.steps());
        }
    }

    /** A put or a fetch has brought the file into {@code kept/}. */
    void kept(SimulatedNode node, String name) {
        keptAt.put(node.id() + name, kernel.steps());
    }

    void snapshotInstalled(SimulatedNode node, int afterPosition, int lastPosition) {
        skips.add(new Skip(node, node.process(), kernel.now(), afterPosition, lastPosition));
        installedAt = kernel.steps();
    }

    void startedFromSnapshot(int lastPosition) {
        lastUnreplayedPosition = Math.max(lastUnreplayedPosition, lastPosition);
    }

    void journalLost() {
        journalLostAt = kernel.steps();
    }

    /**
     * Notices files that have left the trash before their time, which the node counts. Returns true if there are new
     * ones.
     */
    boolean noticeEvictions(Life life) {
        long now = life.isOpen() ? life.files().trash().earlyFiles() : 0;
        Long before = earlyFiles.put(life, now);
        boolean hasGrown = now > (before == null ? 0 : before);
        if (hasGrown) {
            evictedAt = kernel.steps();
        }
        return hasGrown;
    }

    /**
     * A directory of the trash is synced, which follows each deletion. Only a lack of space evicts files from a trash
     * of the default size.
     */
    void trashChanged(Life life) {
        if (noticeEvictions(life) && world.variant().trash().equals(TrashLimits.DEFAULT)) {
            for (String name : life.node().disk().ownNames("kept")) {
                long kept = keptAt.getOrDefault(life.id() + name, Long.MAX_VALUE);
                boolean isGarbage = rejectedAt.getOrDefault(name, -1L) > kept && !wasRegisteredSince(name, kept);
                if (counts.fails(Check.GARBAGE_GOES_BEFORE_TRASH, isGarbage) && !mayOutlastTrash(life, name, kept)) {
                    violated(life, "the trash gave way while the bytes of a failed put stayed: " + name);
                }
            }
        }
    }

    private boolean mayOutlastTrash(Life life, String name, long keptStep) {
        long searchStep = searchedAt.getOrDefault(kernel.current(), Long.MAX_VALUE);
        return counts.excuses(Excuse.GARBAGE_CAME_AFTER_SEARCH, keptStep >= searchStep)
                || counts.excuses(Excuse.PUT_AGAIN_AFTER_SHORTAGE, mayBeSpared(life, name))
                || counts.excuses(Excuse.EQUAL_PUT_IS_OPEN, isBeingPut(name))
                || counts.excuses(Excuse.PUT_WAS_ABORTED_BY_CLOSE, life.isClosing())
                || counts.excuses(Excuse.GARBAGE_IS_LOST_VERSION, waitsForTrash(life, name))
                || counts.excuses(
                        Excuse.GARBAGE_HAS_OTHER_NAME, !life.node().disk().isLastName(".filereplication/kept/" + name));
    }

    /** The collector looks for garbage, perhaps before any write has failed. */
    void searchesGarbage(SimulatedNode node) {
        searchedAt.put(kernel.current(), kernel.steps());
        if (node.foreignBytes() > 0) {
            diskIsFull(node);
        }
    }

    void diskIsFull(SimulatedNode node) {
        node.disk().ownNames("kept").forEach(name -> keptWhenFullAt.putIfAbsent(node.id() + name, kernel.steps()));
    }

    private boolean mayBeSpared(Life life, String name) {
        return keptWhenFullAt.getOrDefault(life.id() + name, Long.MAX_VALUE) < endedAt.getOrDefault(name, -1L);
    }

    private boolean waitsForTrash(Life life, String name) {
        Loss loss = losses.get(name);
        try {
            return loss != null && life.files().isInTrash(loss.entry());
        } catch (StorageException e) {
            return false;
        }
    }

    private boolean isBeingPut(String name) {
        return leftOpenNanos.getOrDefault(name, Long.MIN_VALUE) > kernel.now() - OPEN_OUTCOME_NANOS
                || running.stream()
                        .flatMap(request -> request.files.stream())
                        .anyMatch(
                                file -> file.sha256() == null || file.keptName().equals(name));
    }

    private boolean wasRegisteredSince(String name, long step) {
        return (losses.containsKey(name) && losses.get(name).step() >= step)
                || log.head().entries().values().stream()
                        .anyMatch(entry -> nameOf(entry).equals(name));
    }

    // At rest.

    /** All nodes are up, have applied the log and have published its files. */
    void atRest() {
        List<Life> lives = world.nodes().stream()
                .map(SimulatedNode::life)
                .map(Objects::requireNonNull)
                .toList();
        Set<String> restorable = new HashSet<>();
        for (Life life : lives) {
            emptyings.stream()
                    .filter(emptying -> emptying.complete.contains(life.id()))
                    .forEach(emptying -> counts.applied(Check.EMPTIED_VERSION_STAYS_GONE));
            for (DeletedFile version : life.calls().files().versions("")) {
                requireNotEmptied(life, version.entry());
                if (life.node().keepsWhole(version.entry())) {
                    restorable.add(nameOf(version.entry()));
                }
            }
            var _ = noticeEvictions(life);
        }
        losses.forEach((name, loss) -> {
            if (isUsersLoss(loss)
                    && counts.fails(Check.TRASH_HAS_LOST_VERSION, !restorable.contains(name))
                    && !mayMissTrash(loss)) {
                String how = loss.isReplaced() ? " was replaced" : " was deleted";
                violated(
                        lives.get(0),
                        loss.entry() + how + (wasPublished(loss) ? "" : " before any node had published it")
                                + ", and is in no trash"
                                + causeOf(loss));
            }
        });
        for (int position = 1; position <= log.lastPosition() && !rejected.isEmpty(); position++) {
            for (FileEntry entry : log.changeAt(position).entries().values()) {
                if (rejected.contains(entry.attributes())) {
                    violated(
                            lives.get(0), entry + " was registered although its caller was told that it had no effect");
                }
            }
        }
    }

    private boolean wasPublished(Loss loss) {
        return published.getOrDefault(nameOf(loss.entry()), -1L)
                >= committed.get(loss.entry().version());
    }

    private String causeOf(Loss loss) {
        return hasTwin(loss.entry()) ? ", because an equal file of the same age has another path" : "";
    }

    private boolean isUnknownToAllHolders(Loss loss) {
        Put put = puts.get(loss.entry().version());
        return !wasPublished(loss)
                && !put.holders().isEmpty()
                && put.holders().keySet().stream()
                        .allMatch(holder -> skips.stream()
                                .anyMatch(skip -> skip.node() == holder && skip.hides(put, loss.position())));
    }

    /** The store recognizes a move by the content and the creation time. */
    private boolean hasTwin(FileEntry entry) {
        return IntStream.rangeClosed(1, log.lastPosition())
                .mapToObj(log::changeAt)
                .flatMap(change -> change.registered().stream())
                .anyMatch(other -> !other.path().equals(entry.path())
                        && other.hasContentOf(entry)
                        && other.createdAt().equals(entry.createdAt()));
    }

    /** True if an acknowledged content has left its path, and was neither moved nor put again. */
    private boolean isUsersLoss(Loss loss) {
        FileEntry entry = loss.entry();
        FileEntry current = log.head().entries().get(entry.path());
        return acknowledged.contains(entry.version())
                && (current == null || !current.hasContentOf(entry))
                && !entry.path().isHidden()
                && !loss.isMoved();
    }

    private boolean mayMissTrash(Loss loss) {
        FileEntry entry = loss.entry();
        long committedAt = committed.get(entry.version());
        boolean wasEmptied =
                emptyings.stream().anyMatch(each -> each.covers(entry.path()) && each.endNanos >= loss.nanos());
        boolean wasDamaged = world.allNodes().stream()
                .anyMatch(node -> node.wasDamaged(entry.path()) || node.hasRottedThroughLink(nameOf(entry)));
        boolean hasLeft = world.allNodes().stream()
                .anyMatch(node ->
                        node.isRetired() && (node.keepsWhole(entry) || node.hasIntact(entry.path(), entry.sha256())));
        boolean wasSkipped = installedAt > loss.step() || lastUnreplayedPosition >= loss.position();
        return counts.excuses(Excuse.TRASH_WAS_EMPTIED, wasEmptied)
                || counts.excuses(Excuse.TRASH_WAS_FULL, evictedAt >= committedAt)
                || counts.excuses(Excuse.JOURNAL_WAS_LOST, journalLostAt >= committedAt)
                || counts.excuses(Excuse.LOST_VERSION_WAS_DAMAGED, wasDamaged)
                || counts.excuses(Excuse.SNAPSHOT_SUGGESTS_MOVE, wasSkipped && hasTwin(entry))
                || counts.excuses(Excuse.SNAPSHOT_HID_LOSS, isUnknownToAllHolders(loss))
                || counts.excuses(Excuse.TRASH_LEFT_WITH_MEMBER, hasLeft);
    }

    private void requireNotEmptied(Life life, FileEntry version) {
        for (Emptying emptying : emptyings) {
            boolean wasRegisteredSince = IntStream.rangeClosed(emptying.position, log.lastPosition())
                    .mapToObj(position -> log.changeAt(position).entries().get(version.path()))
                    .anyMatch(entry -> entry != null && entry.hasContentOf(version));
            if (emptying.complete.contains(life.id()) && emptying.covers(version.path()) && !wasRegisteredSince) {
                boolean wasPut = endedAt.getOrDefault(nameOf(version), -1L) > emptying.step;
                violated(
                        life,
                        version + " is in the trash again after it was emptied"
                                + (wasPut ? ", because a failed put has brought its bytes" : ""));
            }
        }
    }

    /** The node has no digests without a file, and no reserved space. Reads the disk. */
    void requireNoLeak(Life life) {
        counts.applied(Check.NOTHING_LEAKS);
        MemoryDisk disk = life.node().disk();
        try {
            life.files().collect(); // as each scan does
            Disk.Space space = disk.space();
            long reserve = Math.min(1L << 30, space.totalBytes() / SpaceReservations.RESERVE_PART);
            if (!life.files().hasSpace(space.freeBytes() - reserve) && space.equals(disk.space())) {
                violated(life, "disk space is still reserved, although nothing is written");
            }
        } catch (StorageException e) {
            throw new IllegalStateException("No disk fails any more", e);
        }
        List<String> names = Stream.of(
                        disk.ownNames("kept").stream(),
                        disk.ownNames("trash").stream(),
                        log.head().entries().values().stream().map(Promises::nameOf))
                .flatMap(Function.identity())
                .toList();
        List<String> stored = Stream.of("digests", "checksums")
                .flatMap(directory -> disk.ownNames(directory).stream())
                .toList();
        for (String digests : stored) {
            if (names.stream().noneMatch(name -> name.contains(digests))) {
                violated(life, "the digests of a content stay after its last file is gone: " + digests);
            }
        }
    }
}
