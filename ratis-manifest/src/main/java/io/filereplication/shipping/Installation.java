package io.filereplication.shipping;

import io.filereplication.SnapshotId;
import io.filereplication.disk.DurableFiles;
import io.filereplication.disk.Trees;
import io.filereplication.log.NodeLog;
import io.filereplication.snapshot.SnapshotStore;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.raftlog.segmented.LogSegmentPath;
import org.apache.ratis.server.storage.RaftStorage;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Replaces the files of a state machine by a downloaded snapshot. These are the steps, below the group's Raft
 * directory:
 *
 * <pre>
 *   .filereplication/downloaded/       a complete snapshot, which waits for the leader's next notification
 *   .filereplication/installing        its term and index, written before the snapshot is reported to Ratis
 *   sm/         moves to .filereplication/replaced/
 *   downloaded/ moves to sm/           the state machine loads it, and Ratis deletes its old log in the background
 *   other-files.new/                   gets the files of replaced/ that belong to no snapshot
 *   installing  becomes installed
 *   other-files.new/ replaces other-files/
 *   replaced/   moves to discarded-N/  deleted in the background
 * </pre>
 *
 * <p>For a state machine with {@link SnapshotDirectories} of its own, the markers stay in the Raft directory, and the
 * file {@code directories} beside them has the two paths, one in each line. The exchange must be complete before the
 * state machine is initialized and can name them.
 *
 * <p>If the process ends in between, the next start goes on from there. It also deletes what is left of the old log,
 * because Ratis could not append to that (RATIS-2507).
 *
 * <p>Used by one thread at a time, while a group starts or while Ratis installs a snapshot, except
 * {@link #deleteDiscarded}.
 */
final class Installation {
    private static final Logger LOG = LoggerFactory.getLogger(Installation.class);
    private static final String INSTALLING = "installing";
    private static final String DISCARDED = "discarded-";
    private static final String DIRECTORIES = "directories";
    /** The part of a name in which two snapshots differ: a number, a digest or a UUID. */
    private static final Pattern VARYING = Pattern.compile("[0-9a-f-]*[0-9][0-9a-f-]*");

    private static final int MAX_LOGGED_NAMES = 10;
    private static final Pattern LOG_FILE = Pattern.compile("log_(?:inprogress_)?(\\d+).*");

    final SnapshotDirectories directories;
    /** The directory with the old files of the state machine, until the new ones are loaded. */
    final Path replaced;

    private final RaftStorage storage;
    private final SnapshotDirectories home;
    private final Path stateMachine;
    private final Path markers;
    private final Path directory;
    private final Path downloaded;
    private final Path gathered;
    private final Path saved;
    private final Path installing;
    private final Path installed;
    private final NodeLog log;

    private Installation(RaftStorage storage, SnapshotDirectories home, SnapshotDirectories directories, NodeLog log) {
        this.storage = storage;
        this.home = home;
        this.directories = directories;
        this.stateMachine = directories.files();
        this.markers = home.own();
        this.directory = directories.own();
        this.downloaded = directories.downloaded();
        this.replaced = directory.resolve("replaced");
        this.gathered = directory.resolve("other-files.new");
        this.saved = directory.resolve("other-files");
        this.installing = markers.resolve(INSTALLING);
        this.installed = markers.resolve("installed");
        this.log = log;
    }

    /**
     * Returns the installation with the directories of the last process. {@code home} is in the Raft directory, and has
     * the markers.
     */
    static Installation open(RaftStorage storage, SnapshotDirectories home, NodeLog log) throws IOException {
        if (storage.getMetadataFile().getMetadata().getTerm() == 0) {
            // Ratis has just formatted the group. The files of an earlier group with this id must not come back.
            Trees.delete(home.own());
        }
        makeDirectories(home.own());
        Path recorded = home.own().resolve(DIRECTORIES);
        if (!Trees.exists(recorded)) {
            return new Installation(storage, home, home, log);
        }
        List<String> paths = Files.readAllLines(recorded);
        if (paths.size() != 2 || !paths.stream().allMatch(path -> path.startsWith("/"))) {
            throw new IOException(recorded + " must have two absolute paths: delete the file, then start again");
        }
        return new Installation(
                storage, home, new SnapshotDirectories(Path.of(paths.get(0)), Path.of(paths.get(1))), log);
    }

    /**
     * Returns the installation with the directories that the state machine names now. No installation may be under way.
     */
    Installation moveTo(SnapshotDirectories next) throws IOException {
        Installation moved = new Installation(storage, home, next, log);
        if (!next.work().equals(directories.work())) {
            // A store in the new place may be left from an earlier group with this id.
            moved.deleteWork();
            if (directory.equals(markers)) {
                deleteWork();
            } else if (Files.exists(directories.work())) {
                // If this Raft directory is a copy, the original may still use that directory.
                log.warn(LOG, "no longer uses {}: delete it, unless another server does", directories.work());
            }
        }
        makeDirectories(next.own());
        if (next.equals(home)) {
            Files.deleteIfExists(markers.resolve(DIRECTORIES));
        } else if (!next.equals(directories)) {
            replace(markers, DIRECTORIES, (next.files() + "\n" + next.work() + "\n").getBytes(StandardCharsets.UTF_8));
        }
        return moved;
    }

    /** Deletes the store, which must be closed, and everything else that can be fetched again. */
    private void deleteWork() throws IOException {
        if (!directory.equals(markers)) {
            Trees.delete(directories.work());
            return;
        }
        for (String name : SnapshotStore.NAMES) {
            Trees.delete(directories.work().resolve(name));
        }
        discardReplaced();
        deleteDiscarded();
    }

    /**
     * Deletes a work directory outside the Raft directory. Nobody else would, and its links keep the space of deleted
     * snapshots.
     */
    void onGroupRemoved() {
        try {
            if (!directory.equals(markers) && !Trees.exists(installing)) {
                deleteWork();
            }
        } catch (IOException | UncheckedIOException e) {
            log.warn(LOG, "cannot delete {} of the removed group: {}", directories.work(), e.toString());
        }
    }

    /** The snapshot whose installation has begun, but that is not loaded yet; null if there is none. */
    @Nullable
    SnapshotId begun() throws IOException {
        return read(installing);
    }

    private static @Nullable SnapshotId read(Path marker) throws IOException {
        if (!Trees.exists(marker)) {
            return null;
        }
        String text = Files.readString(marker, StandardCharsets.US_ASCII).strip();
        try {
            int middle = text.indexOf('_');
            return new SnapshotId(Long.parseLong(text, 0, middle, 10), Long.parseLong(text.substring(middle + 1)));
        } catch (IllegalArgumentException | IndexOutOfBoundsException e) {
            throw new IOException(
                    marker + " contains '" + text + "' instead of a term and an index, for example 3_120", e);
        }
    }

    /**
     * Decides that the downloaded snapshot will be installed. Durable on return. Ratis waits meanwhile, for one small
     * file. {@code FollowerGuard} has already stored the leader's members.
     */
    void begin(SnapshotId snapshot) throws IOException {
        try {
            replace(markers, INSTALLING, snapshot.toString().getBytes(StandardCharsets.US_ASCII));
        } catch (IOException e) {
            // Otherwise the next start would install a snapshot that the state machine has passed by then.
            Files.deleteIfExists(installing);
            throw e;
        }
    }

    /**
     * Takes {@link #begin} back. Allowed only while the leader knows nothing of the installation. Durable on return.
     */
    void abort() throws IOException {
        Files.deleteIfExists(installing);
        DurableFiles.LOCAL.sync(markers);
    }

    private static void replace(Path in, String name, byte[] content) throws IOException {
        DurableFiles.LOCAL.replace(in.resolve(name), ".new", out -> out.write(content));
    }

    /** Completes the exchange of an interrupted installation. Call this before the state machine is initialized. */
    void resume() throws IOException {
        SnapshotId begun = begun();
        if (begun != null) {
            log.info(LOG, "continues to install snapshot {}, which was interrupted", begun);
            exchange();
        }
    }

    /** Gives the downloaded files to the state machine. Does nothing if it has them already. */
    void exchange() throws IOException {
        if (!Trees.isDirectory(downloaded)) {
            return;
        }
        if (Trees.isDirectory(stateMachine)) {
            if (!Trees.exists(replaced)) {
                Files.move(stateMachine, replaced, StandardCopyOption.ATOMIC_MOVE);
            } else if (names(stateMachine).isEmpty()) {
                Files.delete(stateMachine);
            } else {
                throw new IOException("An interrupted installation left the old files in " + replaced
                        + " and the new ones in " + downloaded + ", but " + stateMachine + " has files too: move "
                        + stateMachine + " away, then start again");
            }
        }
        Path above = Objects.requireNonNull(stateMachine.getParent());
        makeDirectories(above);
        Files.move(downloaded, stateMachine, StandardCopyOption.ATOMIC_MOVE);
        DurableFiles.LOCAL.syncAll(directory, above);
    }

    /** Durable on return. */
    private static void makeDirectories(Path path) throws IOException {
        Path above = path.getParent();
        if (above != null && !Files.isDirectory(path)) {
            makeDirectories(above);
            Files.createDirectories(path);
            DurableFiles.LOCAL.sync(above);
        }
    }

    /**
     * The failure that stops the node. The leader counts the snapshot as installed here, so an older state must not go
     * on.
     */
    IOException notLoaded(RaftGroupId group, SnapshotId snapshot, String problem) {
        return new IOException("The state machine of group " + group + " did not load snapshot " + snapshot + " from "
                + stateMachine + ": " + problem
                + ". The node stops, because the group counts on this snapshot. The old files are in " + replaced);
    }

    /** The state machine has loaded the snapshot. The next one may be installed now. */
    void loaded() throws IOException {
        gatherOtherFiles();
        if (Trees.exists(gathered)) { // also if a killed process has moved the files
            DurableFiles.LOCAL.syncAll(gathered, directory);
        }
        DurableFiles.LOCAL.move(installing, installed);
        discardReplaced();
    }

    /**
     * Saves the replaced files whose names are unlike those of the new snapshot, until the next installation finds such
     * files. They do not go back to the state machine, because they may belong to its old state, like a journal.
     */
    private void gatherOtherFiles() throws IOException {
        Set<String> patterns =
                names(stateMachine).stream().map(Installation::pattern).collect(Collectors.toSet());
        List<String> others = names(replaced).stream()
                .filter(name -> !patterns.contains(pattern(name)))
                .sorted()
                .toList();
        if (others.isEmpty()) {
            return;
        }
        Files.createDirectories(gathered);
        log.warn(
                LOG,
                "a snapshot has replaced the directory {}, which also had {} other files or directories: {}. They are in {} now."
                        + " Store such files outside the snapshot directory, or name them in getLatestSnapshot()",
                stateMachine,
                others.size(),
                others.subList(0, Math.min(others.size(), MAX_LOGGED_NAMES)),
                saved);
        for (String name : others) {
            Files.move(replaced.resolve(name), gathered.resolve(name));
        }
    }

    private static String pattern(String name) {
        return VARYING.matcher(name.replaceFirst("(\\.md5|\\.tmp)+$", "")).replaceAll("#");
    }

    /** The names in a directory; none if it does not exist. */
    static List<String> names(Path in) throws IOException {
        try (Stream<Path> files = Trees.isDirectory(in) ? Files.list(in) : Stream.empty()) {
            return files.map(file -> String.valueOf(file.getFileName())).toList();
        }
    }

    /**
     * Moves the old files of the state machine out of the way, if no installation is under way. Also a snapshot that an
     * earlier process has downloaded: if it is still needed, the download links its files again.
     */
    void discardReplaced() throws IOException {
        if (!Trees.exists(installing)) {
            if (Trees.exists(gathered)) { // needs no sync, because each start repeats it
                discard(saved);
                Files.move(gathered, saved, StandardCopyOption.ATOMIC_MOVE);
            }
            discard(replaced);
            discard(downloaded);
        }
    }

    private void discard(Path old) throws IOException {
        if (Trees.exists(old)) {
            Path free = directory.resolve(DISCARDED + 1);
            for (int i = 2; Trees.exists(free); i++) {
                free = directory.resolve(DISCARDED + i);
            }
            Files.move(old, free, StandardCopyOption.ATOMIC_MOVE);
        }
    }

    /** Deletes the old files of the state machine. Any thread may call this at any time. */
    synchronized void deleteDiscarded() throws IOException {
        try (DirectoryStream<Path> discarded = Files.newDirectoryStream(directory, DISCARDED + "*")) {
            for (Path each : discarded) {
                Trees.delete(each);
            }
        }
    }

    /**
     * Deletes the log files that begin in the last installed snapshot. Call this before Ratis opens its log.
     *
     * @param loaded index of the snapshot that the state machine has loaded
     * @return true if a snapshot was installed since the last call
     */
    boolean deleteOldLog(long loaded) throws IOException {
        SnapshotId last = read(installed);
        if (last == null || last.index() > loaded) {
            return false;
        }
        for (LogSegmentPath file : LogSegmentPath.getLogSegmentPaths(storage)) {
            Matcher name = LOG_FILE.matcher(String.valueOf(file.getPath().getFileName()));
            if (name.matches() && Long.parseLong(name.group(1)) <= last.index()) {
                log.info(LOG, "deletes {}, because snapshot {} replaces it", file.getPath(), last);
                Files.delete(file.getPath());
            }
        }
        DurableFiles.LOCAL.sync(storage.getStorageDir().getCurrentDir().toPath());
        Files.delete(installed);
        return true;
    }
}
