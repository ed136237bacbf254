package io.filereplication.manifest;

import io.filereplication.disk.DurableFiles;
import io.filereplication.disk.Trees;
import io.filereplication.log.NodeLog;
import io.filereplication.log.Reasons;
import java.io.File;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.ratis.io.MD5Hash;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.storage.FileInfo;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.SnapshotRetentionPolicy;
import org.apache.ratis.statemachine.StateMachineStorage;
import org.apache.ratis.statemachine.impl.SingleFileSnapshotInfo;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The snapshot files of one group: {@code snapshot.<term>_<index>} in Ratis's state machine directory.
 *
 * <p>No other files are stored there, because an installed snapshot replaces the whole directory. The directory's
 * content can therefore change at any time. {@link #refresh} reads the directory. All other methods use the cached
 * listing, because Ratis calls them often and under its locks.
 */
final class SnapshotFiles implements StateMachineStorage {
    private static final Logger LOG = LoggerFactory.getLogger(SnapshotFiles.class);
    private static final Pattern NAME = Pattern.compile("snapshot\\.(\\d+)_(\\d+)");
    private static final Pattern DIGEST_NAME = Pattern.compile("(snapshot\\.\\d+_\\d+)\\.md5");
    private static final String UNFINISHED = ".writing";
    private static final String DAMAGED = ".damaged";
    private static final String TRANSFERS = "snapshot-*";

    /** Free space that a snapshot must leave for the Raft log. Ratis preallocates a log segment 4 MiB at a time. */
    private static final long LOG_RESERVE_BYTES = 8 << 20;

    private final Executor cleaner;
    private final Supplier<NodeLog> log;
    private final DiskSync disk;
    private volatile @Nullable Path directory;
    private volatile @Nullable Path received;
    /** The directories of all transfers at the last {@link #syncReceived}. Ratis then moves the complete one away. */
    private volatile List<Path> transfers = List.of();

    private volatile List<SingleFileSnapshotInfo> newestFirst = List.of();
    private volatile boolean cleanedUp;
    private volatile boolean retainsTwo;
    private final AtomicLong refreshes = new AtomicLong();
    private long shown;

    /** {@code cleaner} deletes old snapshots. */
    SnapshotFiles(Executor cleaner, Supplier<NodeLog> log, DiskSync disk) {
        this.log = log;
        this.cleaner = cleaner;
        this.disk = disk;
    }

    /** The disk of the snapshots. Tests replace it. */
    @FunctionalInterface
    interface DiskSync extends DurableFiles {
        DiskSync FSYNC = DurableFiles.LOCAL::sync;

        /** Number of bytes that can be written to the disk of {@code directory}. */
        default long usableBytes(Path directory) throws IOException {
            return Files.getFileStore(directory).getUsableSpace();
        }
    }

    @Override
    public void init(RaftStorage storage) throws IOException {
        Path found = storage.getStorageDir().getStateMachineDir().toPath().toAbsolutePath();
        directory = found;
        received = storage.getStorageDir().getTmpDir().toPath();
        Files.createDirectories(found);
        takeBack();
        for (Path unfinished : RaftDirectory.list(found, "snapshot.*_*" + UNFINISHED)) {
            Files.delete(unfinished);
        }
        // The previous process may have been killed between an install and its fsync.
        refreshDurably();
    }

    /**
     * Recovers snapshots from {@code sm.tmp<date>}. To install a snapshot, Ratis renames {@code sm} to this name, and
     * then the received directory to {@code sm}. If the process was killed in between, the only snapshots are there.
     */
    private void takeBack() throws IOException {
        for (Path replaced : replacedDirectories()) {
            for (Path file : RaftDirectory.list(replaced, "snapshot.*")) {
                Path target = directory().resolve(nameOf(file));
                if (NAME.matcher(nameOf(file)).matches() && !Files.exists(target)) {
                    log.get()
                            .warn(
                                    LOG,
                                    "restores {}, because the installation of another snapshot was interrupted",
                                    file);
                    Files.move(file, target, StandardCopyOption.ATOMIC_MOVE);
                }
            }
        }
    }

    private List<Path> replacedDirectories() throws IOException {
        return RaftDirectory.list(directory().resolveSibling(""), nameOf(directory()) + ".tmp*");
    }

    /**
     * Deletes the leftovers of interrupted installations, which Ratis never cleans up. Call this when the manifest is
     * loaded, so that no file is the only copy.
     */
    void deleteInterruptedInstalls() throws IOException {
        List<Path> left = new ArrayList<>(replacedDirectories());
        Path arriving = received;
        if (arriving != null) {
            left.addAll(RaftDirectory.list(arriving, TRANSFERS));
        }
        for (Path each : left) {
            log.get().info(LOG, "deletes {}, which an interrupted installation left", each);
            Trees.delete(each);
        }
    }

    /**
     * Makes a received snapshot durable. Ratis does not fsync the received files. Ratis then renames them into place
     * and immediately deletes the log before the snapshot, so a power failure could destroy both.
     */
    void syncReceived() throws IOException {
        Path arriving = received;
        if (arriving != null && Files.isDirectory(arriving)) {
            transfers = RaftDirectory.list(arriving, TRANSFERS);
            syncTree(arriving);
        }
    }

    /**
     * Deletes the transfers that broke off before the one that Ratis has just installed. A later one may be running.
     */
    void deleteAbandonedTransfers() {
        for (Path abandoned : transfers) {
            try {
                Trees.delete(abandoned);
            } catch (IOException e) {
                log.get().failure(LOG, "cannot delete {} before the next start: {}", abandoned, Reasons.of(e));
            }
        }
    }

    /**
     * Makes the directory and its files durable, and then reads the directory again. An install replaces the directory.
     */
    void refreshDurably() throws IOException {
        syncTree(directory());
        Path parent = directory().getParent();
        if (parent != null) {
            disk.sync(parent);
        }
        refresh();
    }

    /** Not {@link Files#walk}, which fails if a file is deleted meanwhile. */
    private void syncTree(Path path) throws IOException {
        try {
            if (Files.isDirectory(path, LinkOption.NOFOLLOW_LINKS)) {
                try (DirectoryStream<Path> children = Files.newDirectoryStream(path)) {
                    for (Path child : children) {
                        syncTree(child);
                    }
                }
            }
            disk.sync(path);
        } catch (NoSuchFileException e) {
            LOG.debug("{} was an old snapshot and has been deleted meanwhile", path, e);
        }
    }

    /** Reads the directory again. */
    void refresh() throws IOException {
        long refresh = refreshes.incrementAndGet();
        List<SingleFileSnapshotInfo> found = new ArrayList<>();
        try (DirectoryStream<Path> files = Files.newDirectoryStream(directory())) {
            for (Path file : files) {
                Matcher name = NAME.matcher(nameOf(file));
                if (name.matches()) {
                    found.add(info(
                            file, TermIndex.valueOf(Long.parseLong(name.group(1)), Long.parseLong(name.group(2)))));
                }
            }
        }
        found.sort(Comparator.comparingLong(SingleFileSnapshotInfo::getIndex).reversed());
        show(refresh, List.copyOf(found));
    }

    /** Caches a directory listing. If two refreshes overlap, the one that began later wins. */
    private synchronized void show(long refresh, List<SingleFileSnapshotInfo> found) {
        if (refresh > shown) {
            shown = refresh;
            newestFirst = found;
            cleanedUp = false;
        }
    }

    private static String nameOf(Path file) {
        return Objects.toString(file.getFileName(), "");
    }

    @SuppressWarnings("NullAway") // If a file has no digest, Ratis computes it while it sends the file.
    private static SingleFileSnapshotInfo info(Path file, TermIndex at) {
        MD5Hash unknown = null;
        return new SingleFileSnapshotInfo(new FileInfo(file, unknown), at);
    }

    /** The snapshots that the last read has found, newest first. */
    List<SingleFileSnapshotInfo> newestFirst() {
        return newestFirst;
    }

    @Override
    @SuppressWarnings("NullAway") // Ratis uses null for "none".
    public SingleFileSnapshotInfo getLatestSnapshot() {
        List<SingleFileSnapshotInfo> seen = newestFirst;
        return seen.isEmpty() ? null : seen.get(0);
    }

    /** The size of the newest snapshot, or 0. Reads the disk. */
    long newestBytes() {
        SingleFileSnapshotInfo newest = getLatestSnapshot();
        return newest == null ? 0 : newest.getFile().getPath().toFile().length();
    }

    /** Keeps two snapshots, whatever Ratis's policy says. */
    void retainTwo() {
        retainsTwo = true;
    }

    /** Renames a damaged snapshot, so that it is never loaded again. Its bytes stay for analysis. */
    void putAside(SingleFileSnapshotInfo damaged) throws IOException {
        Path file = damaged.getFile().getPath();
        disk.move(file, file.resolveSibling(nameOf(file) + DAMAGED));
        refresh();
    }

    /** Writes {@code snapshot} durably. */
    void write(ManifestSnapshot snapshot, long term) throws IOException {
        if (newestFirst.isEmpty()) {
            // Another program may have deleted the empty directory. An earlier attempt may have failed in the sync.
            if (!Files.isDirectory(directory())) {
                Files.createDirectory(directory());
            }
            disk.sync(directory().resolveSibling(""));
        }
        checkFreeSpace();
        Path target = directory().resolve("snapshot." + term + "_" + snapshot.index());
        disk.replace(target, UNFINISHED, snapshot::writeTo);
        refresh();
    }

    /**
     * Checks that the disk has free space for a snapshot that is a quarter larger than the newest one, plus a reserve
     * for the Raft log.
     */
    private void checkFreeSpace() throws IOException {
        long size = newestBytes();
        long needed = size + size / 4 + LOG_RESERVE_BYTES;
        long usable = disk.usableBytes(directory());
        if (usable < needed) {
            throw new IOException(
                    "The disk of " + directory() + " has " + usable + " usable bytes, but a snapshot needs " + needed
                            + ", so that the Raft log does not run out of space: free some space");
        }
    }

    /**
     * Ratis calls this on the apply thread after each {@code takeSnapshot}, even if there is no new one. So this method
     * only acts if the directory was read again since the last cleanup, and deletes files on another thread.
     */
    @Override
    public void cleanupOldSnapshots(SnapshotRetentionPolicy policy) {
        int retained = retainsTwo ? 2 : policy.getNumSnapshotsRetained();
        if (retained > 0 && !cleanedUp) {
            cleanedUp = true;
            cleaner.execute(() -> {
                try {
                    deleteOld(retained);
                } catch (IOException e) {
                    log.get()
                            .failure(
                                    LOG,
                                    "old snapshots in {} could not be deleted; the next snapshot tries again",
                                    directory,
                                    e);
                }
            });
        }
    }

    private void deleteOld(int retained) throws IOException {
        List<SingleFileSnapshotInfo> seen = newestFirst;
        for (SingleFileSnapshotInfo old : seen.subList(Math.min(retained, seen.size()), seen.size())) {
            LOG.debug("Deleting the old snapshot {}", old.getFile().getPath());
            Files.deleteIfExists(old.getFile().getPath());
        }
        deleteLeftovers();
        refresh();
        cleanedUp = true;
    }

    /** Deletes damaged snapshots, and digests that Ratis wrote for snapshots that are gone. */
    private void deleteLeftovers() throws IOException {
        for (Path file : RaftDirectory.list(directory(), "*")) {
            Matcher digest = DIGEST_NAME.matcher(nameOf(file));
            boolean orphan = digest.matches() && !Files.exists(file.resolveSibling(digest.group(1)));
            // Builds up to 0.3.0 gave this name to the snapshots of other state machines too.
            boolean isDamaged =
                    nameOf(file).endsWith(DAMAGED) && RaftDirectory.Beginning.of(file) != RaftDirectory.Beginning.OTHER;
            if (orphan || isDamaged) {
                Files.deleteIfExists(file);
            }
        }
    }

    /** Returns true if a damaged snapshot was renamed and no snapshot has been written since. */
    boolean hasDamaged() throws IOException {
        return !RaftDirectory.list(directory(), "*" + DAMAGED).isEmpty();
    }

    @Override
    public void format() {}

    /**
     * Ratis sends a file's name relative to this directory, but only if both paths are absolute. With a relative
     * storage directory, it would send a name that the follower rejects.
     */
    @Override
    @SuppressWarnings("NullAway") // With null, Ratis chooses the directory, which is the same one.
    public File getSnapshotDir() {
        Path known = directory;
        return known == null ? null : known.toFile();
    }

    Path directory() {
        Path known = directory;
        if (known == null) {
            throw new IllegalStateException("The storage has not been initialized");
        }
        return known;
    }
}
