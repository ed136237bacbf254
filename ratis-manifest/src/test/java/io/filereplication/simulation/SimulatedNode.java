package io.filereplication.simulation;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.CopiedViews;
import io.filereplication.disk.Disk;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.SpaceReservations;
import io.filereplication.pull.PullProbe;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** A machine of the cluster: its disk, its Raft log and snapshot, and at most one life of the process on it. */
final class SimulatedNode {
    private static final Pattern CONTENT_NAME = Pattern.compile("[0-9a-f]{64}-[0-9a-f]{16}$");

    private final World world;
    private final int number;
    private final NodeId id;
    private MemoryDisk disk;
    /** The node's own disk, while it runs on an empty root instead. Otherwise null. */
    private @Nullable MemoryDisk volume;
    /** The roots below the mount point that the operator has deleted. */
    private final List<MemoryDisk> deletedRoots = new ArrayList<>();
    /** The paths that were {@link #injured} or {@link #unrecorded} when the volume went away. */
    private final Set<FilePath> injuredOnVolume = new TreeSet<>();

    private final Set<FilePath> unrecordedOnVolume = new TreeSet<>();
    private boolean willHaveVolume = true;
    private SimulatedProcess process;
    private @Nullable Life life;
    private boolean powerLost;
    private boolean full;
    private SimulatedDisk.Condition condition = SimulatedDisk.Condition.HEALTHY;
    private boolean misreads;
    private boolean journalWillBeLost;
    private boolean journalFailed;
    private boolean filesWillBeMoved;
    /** Files that have to be hashed because the journal was lost, or because they were moved to another disk. */
    private final Map<FilePath, FaultKind> toVerify = new TreeMap<>();

    private boolean slowToVerify;
    private boolean picky;
    private long maxFreeBytes = Long.MAX_VALUE;
    private long storageFaults;
    private boolean wasMoved;
    private boolean wasFull;
    private long losesUntil;
    private boolean closing;
    private boolean diskClosed;
    /** True if the disk failed while the node closed. Then the next start may have to finish a switch. */
    private boolean failedAtTheEnd;

    private int callsUntilCrash = -1;
    private long wallClockOffsetMillis;
    private boolean clockJumped;
    /** What the Raft directory keeps: the last snapshot, and how far the log was known to be committed. */
    private long snapshotIndex;

    private long knownIndex;
    /** The history of the log to which the files belong; null if no journal says so. */
    private @Nullable Integer history;
    /** Paths whose bytes the disturbance has spoiled or taken away here, until something new is published. */
    private final Set<FilePath> injured = new TreeSet<>();

    /** Bytes that have rotted. They are back if the power fails before their replacement is durable. */
    private final List<byte[]> rotten = new ArrayList<>();
    /** The part of {@link #rotten} that had a path when it rotted. */
    private final List<byte[]> rottenAtPath = new ArrayList<>();

    private @Nullable FilePath blocked;

    private final Set<FilePath> unrecorded = new TreeSet<>();
    /** Paths that had such a file, which a power loss can bring back. */
    private final Set<FilePath> wereUnrecorded = new TreeSet<>();
    /**
     * The contents that this process has looked for and not found, because the file is something else, until something
     * else is there.
     */
    private final Map<FilePath, Sha256> foundBad = new TreeMap<>();

    private final Set<Sha256> inPlace = new HashSet<>();
    /**
     * The paths whose file was ever damaged, taken away or overwritten, and the last step at which that happened to
     * any.
     */
    private final Set<FilePath> damaged = new HashSet<>();

    private final Set<String> rottenLinks = new HashSet<>();
    private final Set<FilePath> rottenUnpublished = new HashSet<>();

    private long damagedAt = -1;
    private final List<Overwritten> overwritten = new ArrayList<>();
    /** The overwritten paths whose registration is committed, but not applied here. */
    private final Set<FilePath> replacing = new TreeSet<>();
    /** Other programs have used this much of the disk. */
    private long foreignBytes;

    private long maxInodes = Long.MAX_VALUE;
    private boolean hasLinks = true;

    private final Map<Path, Map<String, byte[]>> views = new HashMap<>();

    /** The application has replaced these bytes, or an empty path, in this round of the log. */
    @SuppressWarnings("ArrayRecordComponent") // never compared
    private record Overwritten(FilePath path, byte @Nullable [] bytes, long round) {}

    SimulatedNode(World world, int number) {
        this.world = world;
        this.number = number;
        this.id = NodeId.of("n" + number);
        this.disk = world.variant().hasCallers() ? new MemoryDisk(1L << 30) : new MemoryDisk();
        this.process = world.kernel().process(id + " before its first start");
        this.process.end(0);
    }

    NodeId id() {
        return id;
    }

    int number() {
        return number;
    }

    World world() {
        return world;
    }

    SimulatedProcess process() {
        return process;
    }

    MemoryDisk disk() {
        return disk;
    }

    /** The running process, or null. */
    @Nullable
    Life life() {
        Life running = life;
        return process.hasEnded() ? null : running;
    }

    boolean isUp() {
        return !process.hasEnded();
    }

    /** See {@link World#retire}. */
    boolean isRetired() {
        return !world.nodes().contains(this);
    }

    // Beginning and ending.

    /** Starts the process, once the one before is gone, unless somebody else is faster. */
    void start() {
        Kernel kernel = world.kernel();
        SimulatedProcess last = process;
        while (!last.isGone()) {
            kernel.pause(1_000_000);
        }
        if (process != last || isRetired()) {
            return;
        }
        if (powerLost) {
            disk = disk.losePower(new SplittableRandom(world.faults().between(0, Long.MAX_VALUE - 1)));
            unrecorded.addAll(wereUnrecorded);
            injured.addAll(wereUnrecorded);
            powerLost = false;
        } else {
            disk = disk.kill();
        }
        if (willHaveVolume != hasVolume()) {
            exchangeRoot();
        }
        callsUntilCrash = -1;
        wasFull = false;
        diskClosed = false;
        foundBad.clear();
        if (journalWillBeLost) {
            journalWillBeLost = false;
            disk.loseJournal();
            world.promises().journalLost();
            history = null;
            unrecorded.addAll(haveVerified(FaultKind.JOURNAL_LOST));
        }
        if (filesWillBeMoved) {
            filesWillBeMoved = false;
            wasMoved = true;
            disk.moveToAnotherDisk();
            haveVerified(FaultKind.FILES_MOVED);
            unrecorded.addAll(injured); // as in rot
        }
        world.checks().afterRestart(this);
        process = kernel.process(id.toString());
        kernel.note("start", number);
        Life born = new Life(this);
        life = born;
        born.begin();
    }

    /** Decides if the next start finds the volume of the files, or an empty directory below its mount point. */
    void willHaveVolume(boolean isMounted) {
        willHaveVolume = isMounted;
    }

    /** False while the node runs below the mount point, which {@code DiskProbe} notices on a real node. */
    boolean hasVolume() {
        return volume == null;
    }

    private void exchangeRoot() {
        if (volume == null) {
            volume = disk;
            disk = new MemoryDisk();
            injuredOnVolume.addAll(injured);
            unrecordedOnVolume.addAll(unrecorded);
        } else {
            deletedRoots.add(disk);
            disk = volume;
            volume = null;
            injured.addAll(injuredOnVolume);
            unrecorded.addAll(unrecordedOnVolume);
        }
        damagedAt = world.kernel().steps();
        world.promises().journalLost();
    }

    /** From some call to the disk on, {@code calls} from now, the process is dead; with the power or without. */
    void crashSoon(int calls, boolean power) {
        callsUntilCrash = calls;
        powerLost = power;
    }

    void willNotCrash() {
        callsUntilCrash = -1;
    }

    /** Whether it dies in the present call to the disk. */
    boolean crashesNow() {
        return callsUntilCrash >= 0 && callsUntilCrash-- == 0;
    }

    /** The process dies now. */
    void die() {
        if (!process.hasEnded()) {
            world.faults().felt(powerLost ? FaultKind.POWER_LOSS : FaultKind.CRASH, this);
            end();
        }
    }

    void end() {
        Life dying = life;
        if (dying != null) {
            knownIndex = Math.max(knownIndex, dying.manifest().appliedIndex());
            var _ = world.promises().noticeEvictions(dying);
        }
        callsUntilCrash = -1;
        world.kernel().end(process);
        world.kernel().note("end", number);
    }

    /** Closes {@code running} in good order, as an application does. Blocks. */
    boolean close(Life running) {
        Kernel kernel = world.kernel();
        closing = true;
        long failuresBefore = storageFaults;
        SimulatedProcess mine = process;
        boolean[] done = {false};
        Signal closed = new Signal();
        kernel.spawn(mine, "close", () -> {
            running.close();
            done[0] = true;
            kernel.signal(closed);
        });
        while (!done[0] && !mine.hasEnded()) {
            kernel.await(closed, 1_000_000_000L);
        }
        closing = false;
        failedAtTheEnd = storageFaults > failuresBefore;
        if (!mine.hasEnded()) {
            diskClosed = done[0];
            end();
        }
        return diskClosed;
    }

    /** Whether it is being closed, or was and has let go of its disk. */
    boolean isBusy() {
        return closing || diskClosed;
    }

    void lostPower() {
        powerLost = true;
    }

    long snapshotIndex() {
        return snapshotIndex;
    }

    void snapshotTaken(long index) {
        snapshotIndex = Math.max(snapshotIndex, index);
    }

    long knownIndex() {
        return knownIndex;
    }

    /** True if its Raft log has failed and nobody has begun to restart the process. */
    boolean hasFailedLog() {
        Life running = life();
        return running != null && running.apply().hasFailedLog() && !isBusy();
    }

    /** The Raft directory is lost. */
    void loseLog() {
        snapshotIndex = 0;
        knownIndex = 0;
    }

    /**
     * The files here belong to the present history of the log from now on, unless they are known to belong to another
     * one.
     */
    void opened() {
        history = Objects.requireNonNullElse(history, world.log().history());
    }

    /** An operator says that the files here belong to the present history of the log. */
    void accepts() {
        history = world.log().history();
    }

    /** True if the log has begun again and no operator has said what is to become of the files here. */
    boolean isOfAnotherHistory() {
        return history != null && history != world.log().history();
    }

    // The disk.

    SimulatedDisk.Condition condition() {
        return condition;
    }

    void condition(SimulatedDisk.Condition now) {
        condition = now;
    }

    boolean isFull() {
        return full;
    }

    long maxFreeBytes() {
        return maxFreeBytes;
    }

    void limitFreeBytes(long bytes) {
        maxFreeBytes = bytes;
    }

    /** False also ends {@link #leaveFreeBytes} and {@link #leaveFreeInodes}. */
    void full(boolean is) {
        full = is;
        foreignBytes = is ? foreignBytes : 0;
        maxInodes = is ? maxInodes : Long.MAX_VALUE;
    }

    /** Another program fills the disk, except for so many bytes and the part that the store leaves free. */
    void leaveFreeBytes(long bytes) {
        try {
            Disk.Space space = disk.space();
            foreignBytes = space.freeBytes() - space.totalBytes() / SpaceReservations.RESERVE_PART - bytes;
            wasFull = true;
        } catch (StorageException e) {
            throw new IllegalStateException(e);
        }
    }

    long foreignBytes() {
        return foreignBytes;
    }

    /** Another program takes all inodes but so many. */
    void leaveFreeInodes(int inodes) {
        maxInodes = (long) disk.usedInodes() + inodes;
        wasFull = true;
    }

    /** The number of files and directories that can be created; {@link Long#MAX_VALUE} without a limit. */
    long freeInodes() {
        return maxInodes == Long.MAX_VALUE ? maxInodes : Math.max(0, maxInodes - disk.usedInodes());
    }

    /** The disk has no hard links. */
    void refuseLinks() {
        hasLinks = false;
        disk.refuseLinks();
    }

    boolean hasLinks() {
        return hasLinks;
    }

    /**
     * The store has linked these files into a view. A view with an absolute path is real, because its follower modifies
     * it.
     */
    void showView(Path directory, Set<String> created, Map<String, byte[]> files) throws StorageException {
        if (directory.isAbsolute()) {
            CopiedViews.write(directory, created, files);
        } else {
            if (created.add("")) {
                views.put(directory, new HashMap<>()); // an earlier attempt may have been deleted
            }
            viewAt(directory).putAll(files);
        }
    }

    Map<String, byte[]> viewAt(Path directory) {
        return directory.isAbsolute()
                ? CopiedViews.read(directory)
                : Objects.requireNonNull(views.get(directory), "No such view");
    }

    /** True if each read of a file's bytes returns a flipped bit. The bytes on the disk are right. */
    boolean misreads() {
        return misreads;
    }

    void misreads(boolean does) {
        misreads = does;
        if (does) {
            world.checks().misreads();
        }
    }

    /** Something blocks this path, and everything above and below it. Null removes the obstacle. */
    void block(@Nullable FilePath path) {
        blocked = path;
    }

    boolean isBlocked(FilePath path) {
        FilePath obstacle = blocked;
        return obstacle != null && (obstacle.equals(path) || obstacle.isAbove(path) || path.isAbove(obstacle));
    }

    void nameChanged(FilePath path) {
        foundBad.remove(path);
        Life running = life();
        if (running != null) {
            running.partialHistory().nameChanged(path);
        }
        world.checks().nameChanged(this, path);
    }

    /** The file at the entry's path was hashed, and is here or is not. That may be because a copy has to replace it. */
    void hashed(FileEntry entry, boolean isHere) {
        toVerify.remove(entry.path());
        byte[] shown = disk.bytes(entry.path().value());
        if (isHere || Arrays.equals(shown, world.book().contentOf(entry.sha256()))) {
            foundBad.remove(entry.path());
        } else {
            foundBad.put(entry.path(), entry.sha256());
        }
    }

    /** Whether the file at the path was hashed and is known not to have this content. */
    boolean hasFoundBad(FilePath path, Sha256 sha256) {
        return sha256.equals(foundBad.get(path));
    }

    /** The disk has deleted what was received of a file. */
    void partialDeleted(String name) {
        Life running = life();
        if (running != null) {
            running.partialHistory().deleted(name);
        }
    }

    Set<FilePath> injured() {
        return injured;
    }

    private void damage(FilePath path) {
        injured.add(path);
        damaged.add(path);
        replacing.remove(path);
        damagedAt = world.kernel().steps();
    }

    /** The last step at which a file was damaged, taken away or overwritten here; -1 if that never happened. */
    long damagedAt() {
        return damagedAt;
    }

    boolean wasDamaged(FilePath path) {
        return damaged.contains(path);
    }

    /** True if this name in {@code kept/} or in the trash was a hard link to a published file when that rotted. */
    boolean hasRottedThroughLink(String name) {
        return rottenLinks.stream().anyMatch(link -> link.endsWith(name));
    }

    /** Flips a bit of a published file, without its stamp showing it. */
    void rot(FilePath path, int offset) {
        damage(path);
        disk.rot(path.value(), offset);
        for (String directory : List.of("kept", "trash")) {
            disk.ownNames(directory).stream()
                    .filter(name -> disk.inodeOrZero(FilePath.RESERVED_SEGMENT + "/" + directory + "/" + name)
                            == disk.inode(path))
                    .forEach(rottenLinks::add);
        }
        rotten.add(disk.bytes(path.value()));
        rottenAtPath.add(disk.bytes(path.value()));
        if (toVerify.containsKey(path)) {
            unrecorded.add(path); // neither its inode nor its content says whose it is
        }
        world.checks().rotted(this, path);
        world.faults().felt(FaultKind.ROT, this);
    }

    /** Flips a bit of this content in {@code kept/} or in the trash, unless the file has another name. */
    void rotUnpublished(FilePath path, Sha256 sha256, int offset) {
        for (String name : soleNames("kept", "trash")) {
            if (name.endsWith(MemoryDisk.nameOf(path, sha256))) {
                damaged.add(path);
                damagedAt = world.kernel().steps();
                disk.rot(name, offset);
                rottenUnpublished.add(path);
                rotten.add(disk.bytes(name));
                world.checks().misreads(); // peers may get to see the bytes
                world.faults().felt(FaultKind.ROT, this);
            }
        }
    }

    /** True if {@link #rotUnpublished} has ever damaged a content of this path. */
    boolean hasRottenUnpublished(FilePath path) {
        return rottenUnpublished.contains(path);
    }

    /** The number of inodes that the versions in the trash could give back. */
    int filesOnlyInTrash() {
        return soleNames("trash").size();
    }

    /** The contents below these directories of the store whose files have no other name. */
    private List<String> soleNames(String... directories) {
        List<String> names = new ArrayList<>();
        try {
            for (String directory : directories) {
                for (String each : disk.ownNames(directory)) {
                    String name = FilePath.RESERVED_SEGMENT + "/" + directory + "/" + each;
                    if (CONTENT_NAME.matcher(each).find() && !disk.hasSecondName(name)) {
                        names.add(name);
                    }
                }
            }
        } catch (StorageException e) {
            throw new IllegalStateException(e);
        }
        return names;
    }

    /** Whether the path shows bytes that have rotted, or were placed there and not registered. */
    boolean isInjured(FilePath path, byte[] bytes) {
        if (hasRotted(bytes)) {
            injured.add(path);
        }
        return injured.contains(path);
    }

    /** A move can take such bytes to a path that was never damaged. */
    boolean hasRotted(byte @Nullable [] bytes) {
        return rotten.stream().anyMatch(bad -> Arrays.equals(bad, bytes));
    }

    /** Such bytes have rotted while nothing was registered with them, so each later put must notice the damage. */
    boolean hasRottedWithoutPath(byte[] bytes) {
        return hasRotted(bytes) && rottenAtPath.stream().noneMatch(bad -> Arrays.equals(bad, bytes));
    }

    /** Somebody deletes a published file behind the replication's back. */
    void takeAway(FilePath path) {
        damage(path);
        disk.remove(path);
        world.checks().takenAway(this, path);
        world.faults().felt(FaultKind.FILE_TAKEN_AWAY, this);
    }

    /** The file of {@code path} is hashed: is that because of a fault? */
    void verifies(FilePath path) {
        FaultKind why = toVerify.get(path);
        if (why != null) {
            world.faults().felt(why, this);
        }
    }

    /** Until then the disk, or the machine, does nothing for somebody. */
    void losesTimeUntil(long until) {
        losesUntil = Math.max(losesUntil, until);
    }

    long losesTimeUntil() {
        return losesUntil;
    }

    boolean isSlowToVerify() {
        return slowToVerify;
    }

    void slowToVerify(boolean is) {
        slowToVerify = is;
    }

    /** The next life finds no journal. */
    void journalWillBeLost() {
        journalWillBeLost = true;
    }

    /** Whether the disk has failed to take the last record of the journal. */
    void journalFailed(boolean is) {
        journalFailed = is;
    }

    /**
     * The next life finds the same files with other inodes. Not if the last switch was not finished: then the start
     * must tell the old file from the new one by their inodes.
     */
    void filesWillBeMoved() {
        filesWillBeMoved = diskClosed && !failedAtTheEnd && !journalFailed && !powerLost;
    }

    private List<FilePath> haveVerified(FaultKind why) {
        List<FilePath> all = disk.publishedPaths();
        all.forEach(path -> toVerify.put(path, why));
        return all;
    }

    /** Files that the journal does not know, unless they were registered since: nobody may delete them. */
    Set<FilePath> unrecorded() {
        return unrecorded;
    }

    /** True if the path has, or once had, a file that the journal did not know. */
    boolean wasUnrecorded(FilePath path) {
        return unrecorded.contains(path) || wereUnrecorded.contains(path);
    }

    /** The store has given the path another file, or none. Returns whether the one before was injured. */
    boolean hasChanged(FilePath path) {
        if (unrecorded.remove(path)) {
            wereUnrecorded.add(path);
        }
        return injured.remove(path);
    }

    /** Files of other nodes below {@code d} are not wanted here. */
    void picky(boolean is) {
        picky = is;
    }

    /** Whether this node is to have the file. */
    boolean wants(FileEntry entry) {
        return entry.originNodeId().equals(id) || wants(entry.path());
    }

    boolean wants(FilePath path) {
        return !picky || !path.value().startsWith("d");
    }

    /** Its code has met {@code kind}. */
    void felt(FaultKind kind) {
        if (kind == FaultKind.STORAGE_ERROR || kind == FaultKind.INTERRUPTED || kind == FaultKind.SHORT_WRITE) {
            storageFaults++;
        }
        if (kind == FaultKind.DISK_FULL) {
            wasFull = true;
            world.promises().diskIsFull(this);
        }
    }

    /** The cluster is at rest, so an earlier lack of space excuses nothing any more. */
    void forgetFullDisk() {
        wasFull = false;
    }

    /**
     * True if this process has met a full disk since the last rest. Then replaced files may disappear before the new
     * ones appear.
     */
    boolean wasFull() {
        return wasFull;
    }

    /** True if the files were ever moved to another disk. */
    boolean wasMoved() {
        return wasMoved;
    }

    /** The number of disk failures. Each one may have damaged the partial files. */
    long storageFaults() {
        return storageFaults;
    }

    /** Files that were registered where they lay, by their content. */
    Set<Sha256> inPlace() {
        return inPlace;
    }

    /** The application writes a file where it is to stay; false when something is there already. */
    boolean place(FilePath path, byte[] content) {
        if (disk.publishedPaths().stream()
                .anyMatch(other -> other.equals(path) || other.isAbove(path) || path.isAbove(other))) {
            return false;
        }
        injured.add(path);
        unrecorded.add(path);
        foundBad.remove(path);
        disk.place(path, content);
        world.checks().spoiled(this, path);
        return true;
    }

    /** The application renames a new file to the path, in order to register it. */
    void overwrite(FilePath path, byte[] content) {
        overwritten.add(new Overwritten(
                path, world.checks().shown(this, path), world.log().leader().round()));
        damage(path);
        unrecorded.add(path);
        foundBad.remove(path);
        disk.place(path, content);
        world.checks().takenAway(this, path);
    }

    /** True if the application has replaced the file of the path since {@code round}. */
    boolean wasOverwritten(FilePath path, long round) {
        return overwritten.stream().anyMatch(old -> old.path().equals(path) && old.round() >= round);
    }

    /** A file of this node was registered. If the application had placed it, it is a file like others from now on. */
    void registered(FilePath path, Sha256 sha256) {
        if (unrecorded.contains(path)
                && Arrays.equals(disk.bytes(path.value()), world.book().contentOf(sha256))) {
            inPlace.add(sha256);
            if (wasOverwritten(path, 0)) {
                replacing.add(path);
            } else {
                injured.remove(path);
            }
            world.checks().spoiled(this, path);
        }
    }

    /**
     * This node's manifest has {@code entries}. An overwritten file is damage until its registration is applied here.
     */
    @SuppressWarnings("ReferenceEquality") // The book has one array for each content.
    void applied(Map<FilePath, FileEntry> entries) {
        for (FilePath path : List.copyOf(replacing)) {
            FileEntry entry = entries.get(path);
            if (entry != null
                    && world.checks().shown(this, path) == world.book().contentOf(entry.sha256())) {
                replacing.remove(path);
                injured.remove(path);
            }
        }
    }

    /** Whether the entry's bytes are kept here and good. */
    boolean keepsWhole(FileEntry entry) {
        String name = MemoryDisk.nameOf(entry.path(), entry.sha256());
        return Stream.concat(
                        Stream.of("kept/" + name),
                        disk.ownNames("trash").stream()
                                .filter(each -> each.endsWith(name))
                                .map(each -> "trash/" + each))
                .map(place -> disk.bytes(FilePath.RESERVED_SEGMENT + "/" + place))
                .anyMatch(bytes -> world.book().isContent(bytes, entry.sha256()));
    }

    /** True if this content of the path is kept or published. */
    boolean hasIntact(FilePath path, Sha256 sha256) {
        return isIntactOn(disk, path, sha256);
    }

    /** Like {@link #hasIntact}, for the node's own volume, mounted or not. */
    boolean hasOnVolume(FilePath path, Sha256 sha256) {
        return isIntactOn(volume == null ? disk : volume, path, sha256);
    }

    /** True if the operator has deleted this content below the mount point. */
    boolean hadOnDeletedRoot(FilePath path, Sha256 sha256) {
        return deletedRoots.stream().anyMatch(root -> isIntactOn(root, path, sha256));
    }

    /** True if this content is, or was, on a root other than the present one. */
    boolean hasOnOtherRoot(FilePath path, Sha256 sha256) {
        return (!hasVolume() && hasOnVolume(path, sha256)) || hadOnDeletedRoot(path, sha256);
    }

    private boolean isIntactOn(MemoryDisk root, FilePath path, Sha256 sha256) {
        String kept = FilePath.RESERVED_SEGMENT + "/kept/" + MemoryDisk.nameOf(path, sha256);
        return world.book().isContent(root.bytes(kept), sha256)
                || world.book().isContent(root.bytes(path.value()), sha256);
    }

    /** True if this content of the path is on the disk, or was until the disturbance changed it at a path. */
    boolean hasBytes(FilePath path, Sha256 sha256) {
        byte[] kept = disk.bytes(FilePath.RESERVED_SEGMENT + "/kept/" + MemoryDisk.nameOf(path, sha256));
        return hasIntact(path, sha256)
                || hasOnOtherRoot(path, sha256)
                || injured.contains(path)
                || (hasRotted(kept) && !hasRottedWithoutPath(kept));
    }

    // The network.

    /** A request comes in; whoever is here when it arrives answers it on {@code exchange}. */
    void receive(ByteBuffer request, SimulatedExchange exchange, long delayNanos) {
        SimulatedProcess addressed = process;
        world.kernel().at(delayNanos, () -> {
            Life running = life();
            if (running != null && process == addressed) {
                running.serve(request, exchange);
            }
        });
    }

    // Time.

    long wallClockMillis() {
        if (clockJumped) {
            clockJumped = false;
            world.faults().felt(FaultKind.CLOCK_JUMP, this);
        }
        return 1_700_000_000_000L + world.kernel().now() / 1_000_000 + wallClockOffsetMillis;
    }

    void jumpClock(long millis) {
        wallClockOffsetMillis += millis;
        clockJumped = true;
    }

    // What faults hit.

    /** Whether one of its pulls is in {@code state} now. */
    boolean hasPullIn(PullProbe.State state) {
        Life running = life();
        PullProbe probe = running == null ? null : running.probe();
        return probe != null && probe.states().contains(state);
    }

    /** The states of the pulls that a fault of {@code kind} hits which {@code task} met. */
    Set<PullProbe.State> statesHitBy(FaultKind kind, Task task) {
        Life running = life;
        PullProbe probe = running == null ? null : running.probe();
        if (probe == null) {
            return EnumSet.noneOf(PullProbe.State.class);
        }
        if (kind.reach == FaultKind.Reach.NODE) {
            return probe.states();
        }
        Errand errand = task.errand;
        return errand == null ? EnumSet.noneOf(PullProbe.State.class) : probe.statesOf(errand.paths());
    }

    @Override
    public String toString() {
        return id.toString();
    }
}
