package io.filereplication.status;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.disk.Disk.Space;
import io.filereplication.disk.DurableFiles;
import io.filereplication.disk.Shortages;
import io.filereplication.log.Hints;
import io.filereplication.log.Reasons;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.apache.ratis.server.RaftServer;
import org.jspecify.annotations.Nullable;

/**
 * Tests the disks of the storage root and of the Raft directory for {@link NodeHealth}, and notices a root that was
 * exchanged.
 *
 * <p>Each of the two directories has a file with the random id of the root. A probe overwrites it in place, which needs
 * no free space, and fsyncs it. If the ids differ, this process has started with a root other than the one that belongs
 * to the Raft directory.
 *
 * <p>Thread-safe. The lock of this object is held across I/O.
 */
public final class DiskProbe {
    private static final String FILE_NAME = "root-id";
    private static final int ID_BYTES = 36;
    /**
     * XFS needs free blocks for a new inode, so with less space than this, a failed creation says nothing of inodes.
     */
    private static final long MIN_BYTES_FOR_NEW_FILE = 4 << 20;

    private final Path root;
    /** The store keeps a file open here, so the directory keeps its inode number on each file system. */
    private final Path own;

    private final Supplier<RaftServer.@Nullable Division> running;
    private final NodeHealth health;
    private final Predicate<Boolean> probeInodes;

    private @Nullable Object ownKey;
    private @Nullable String id;
    /** The id in the Raft directory. */
    private @Nullable String expectedId;
    /** The Raft directory, while its id differs from the root's. */
    private volatile @Nullable Path toAccept;

    /** Set while the disk cannot create a file. */
    private volatile @Nullable Problem full;

    private volatile boolean isRootConfirmed;
    private volatile Space space = new Space(0, 0);

    /** {@code probeInodes} is {@link io.filereplication.store.LocalFiles#probeInodes}. */
    public DiskProbe(
            Path root,
            Supplier<RaftServer.@Nullable Division> running,
            NodeHealth health,
            Predicate<Boolean> probeInodes) {
        this.root = root;
        this.own = root.resolve(FilePath.RESERVED_SEGMENT);
        this.running = running;
        this.health = health;
        this.probeInodes = probeInodes;
    }

    /** Blocks for as long as a disk hangs. */
    public synchronized void probe() {
        boolean writes = health.takeWork();
        Path directory = root;
        RaftHealth.Problem failure = null;
        try {
            health.probing(root);
            space = new Space(root.toFile().getUsableSpace(), root.toFile().getTotalSpace());
            if (isRootGone()) {
                isRootConfirmed = false;
                String gone = " has vanished or was exchanged: mount its volume, and restart this node";
                failure = NodeHealth.diskFails("The storage root " + root + gone, true);
                return;
            }
            RaftServer.Division division = running.get();
            if (division != null && !isRootConfirmed && toAccept == null) {
                isRootConfirmed = haveSameRootId(root, directoryOf(division)); // even if the writes below fail
            }
            full = probeInodes.test(writes) ? null : cannotCreateFile(root, space);
            id = keep(own, id, UUID.randomUUID().toString(), writes);
            division = running.get(); // Ratis may have begun to delete the group's directory during those writes
            if (division != null && division.getRaftLog().getFlushIndex() >= 0) {
                directory = directoryOf(division);
                health.probing(directory);
                expectedId = keep(directory, expectedId, id, writes);
                toAccept = id.equals(expectedId) ? null : directory;
            }
            if (division != null) {
                isRootConfirmed = toAccept == null; // an empty log will adopt this root
            }
        } catch (IOException e) {
            if (!isShortage(directory, e)) {
                failure = NodeHealth.diskFails("The disk of " + directory + " fails: " + Reasons.of(e), false);
            }
        } finally {
            health.probed(failure);
        }
    }

    static Problem cannotCreateFile(Path root, Space space) {
        String cause = space.freeBytes() < MIN_BYTES_FOR_NEW_FILE ? " is full" : " has run out of inodes";
        return Code.DISK_FULL.problem(
                "The disk of " + root + cause + ", so this node accepts no new file: delete some files");
    }

    /**
     * Returns true if a write below {@code directory} has failed for lack of space, inodes or descriptors. These errors
     * can hit all members at once, and are no fault of a disk.
     */
    private static boolean isShortage(Path directory, IOException failure) {
        boolean isFull =
                directory.toFile().getUsableSpace() == 0 && directory.toFile().getTotalSpace() > 0;
        return isFull || Shortages.isOfSpace(failure) || Shortages.isOfDescriptors(failure);
    }

    /** Describes a failed write of Ratis's term to {@code file}. Blocks. */
    public static Problem unstoredTerm(Path file, IOException failure) {
        String cause = "This node cannot store its term in " + file + ": " + Reasons.of(failure);
        String advice = " while this node keeps running, and it continues by itself";
        return isShortage(file.resolveSibling("."), failure)
                ? Code.DISK_FULL.problem(cause + ". Free some space, or raise that limit," + advice)
                : Code.DISK_FAILS.problem(cause + ". Repair the disk" + advice);
    }

    private static Path directoryOf(RaftServer.Division division) {
        return division.getRaftStorage().getStorageDir().getRoot().toPath();
    }

    private boolean isRootGone() throws IOException {
        try {
            Object key = Files.readAttributes(own, BasicFileAttributes.class).fileKey();
            ownKey = ownKey == null ? key : ownKey;
            return !Objects.equals(key, ownKey);
        } catch (NoSuchFileException e) {
            return true;
        }
    }

    /**
     * Returns the id of {@code directory}, which is {@code initial} if it has none. Without {@code writes}, a
     * {@code known} id needs no I/O.
     */
    private static String keep(Path directory, @Nullable String known, String initial, boolean writes)
            throws IOException {
        if (known != null && !writes) {
            return known;
        }
        Path path = directory.resolve(FILE_NAME);
        String kept = known != null ? known : initial;
        if (known == null && path.toFile().length() >= ID_BYTES) {
            kept = Files.readString(path, ISO_8859_1).substring(0, ID_BYTES);
        }
        Files.writeString(path, kept, ISO_8859_1, StandardOpenOption.CREATE, StandardOpenOption.DSYNC);
        if (known == null) {
            DurableFiles.LOCAL.sync(directory);
        }
        return kept;
    }

    /** Returns true if a node has used this storage root with this Raft directory of a group. Blocks. */
    public static boolean haveSameRootId(Path root, Path raft) throws IOException {
        Path ofRoot = root.resolve(FilePath.RESERVED_SEGMENT).resolve(FILE_NAME);
        Path ofRaft = raft.resolve(FILE_NAME);
        return ofRoot.toFile().length() >= ID_BYTES && Files.exists(ofRaft) && Files.mismatch(ofRoot, ofRaft) < 0;
    }

    /** Makes the present root the one that belongs to the Raft directory. Blocks. */
    public synchronized void acceptRoot() throws IOException {
        Path raft = toAccept;
        if (raft != null && id != null) {
            expectedId = keep(raft, id, id, true);
            toAccept = null;
            isRootConfirmed = true;
        }
    }

    /** Returns true once a probe has found that the root belongs to the Raft directory. Never blocks. */
    public boolean isRootConfirmed() {
        return isRootConfirmed;
    }

    /**
     * Like {@link #isRootConfirmed}, but probes first if necessary, because the next probe may be due later. Blocks.
     */
    public boolean confirmRoot() {
        if (!isRootConfirmed) {
            probe();
        }
        return isRootConfirmed;
    }

    /**
     * The name of a statistic that exists while the root of {@code member} is in doubt: in its own status, and in that
     * of each node that calls a file lost after a denial from that root.
     */
    public static String unconfirmedRootOf(NodeId member) {
        return "unconfirmed_root." + member;
    }

    /** The space on the disk of the files at the last probe, so that a status request needs no I/O. */
    public Space space() {
        return space;
    }

    /** Never blocks. */
    public Optional<Problem> problem() {
        if (toAccept == null) {
            return Optional.ofNullable(full);
        }
        String sentence = "The storage root " + root + " is not the one that this node had before. If its volume is"
                + " not mounted, save this node's files, stop the node and mount the volume. Otherwise accept"
                + " this root (" + Hints.ACCEPT_MANIFEST + ")";
        return Optional.of(Code.ROOT_REPLACED.problem(sentence));
    }
}
