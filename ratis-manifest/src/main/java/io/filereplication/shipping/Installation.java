package io.filereplication.shipping;

import io.filereplication.SnapshotId;
import io.filereplication.disk.DurableFiles;
import io.filereplication.log.NodeLog;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.server.raftlog.segmented.LogSegmentPath;
import org.apache.ratis.server.storage.RaftStorage;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Replaces the files of a state machine by a downloaded snapshot. These are the steps, below the group's Raft directory:
 *
 * <pre>
 *   .filereplication/downloaded/       a complete snapshot, which waits for the leader's next notification
 *   current/raft-meta.conf             gets the leader's members
 *   .filereplication/installing        its term and index, written before the snapshot is reported to Ratis
 *   sm/         moves to .filereplication/replaced/
 *   downloaded/ moves to sm/           the state machine loads it, and Ratis deletes its old log in the background
 *   installing  becomes installed
 *   replaced/   moves to discarded-N/  deleted in the background
 * </pre>
 *
 * <p>If the process ends in between, the next start goes on from there. It also deletes what is left of the old log, because Ratis
 * 3.3.0 could not append to that (RATIS-2507).
 *
 * <p>Used by one thread at a time, while a group starts or while Ratis installs a snapshot, except {@link #deleteDiscarded}.
 */
final class Installation {
    private static final Logger LOG = LoggerFactory.getLogger(Installation.class);
    private static final String CONFIGURATION = "raft-meta.conf";
    private static final String INSTALLING = "installing";
    private static final String DISCARDED = "discarded-";
    private static final Pattern LOG_FILE = Pattern.compile("log_(?:inprogress_)?(\\d+).*");

    private final RaftStorage storage;
    private final Path stateMachine;
    private final Path directory;
    private final Path downloaded;
    private final Path replaced;
    private final Path installing;
    private final Path installed;
    private final NodeLog log;

    /** {@code directory} exists, and is on the file system of the Raft directory. */
    Installation(RaftStorage storage, Path directory, NodeLog log) {
        this.storage = storage;
        this.stateMachine = storage.getStorageDir().getStateMachineDir().toPath();
        this.directory = directory;
        this.downloaded = downloadedIn(directory);
        this.replaced = directory.resolve("replaced");
        this.installing = directory.resolve(INSTALLING);
        this.installed = directory.resolve("installed");
        this.log = log;
    }

    /** The place for a complete snapshot that waits for its installation. */
    static Path downloadedIn(Path directory) {
        return directory.resolve("downloaded");
    }

    /** The directory with the old files of the state machine, until the new ones are loaded. */
    Path replaced() {
        return replaced;
    }

    /** The snapshot whose installation has begun, but that is not loaded yet; null if there is none. */
    @Nullable
    SnapshotId begun() throws IOException {
        return read(installing);
    }

    private static @Nullable SnapshotId read(Path marker) throws IOException {
        if (!Files.exists(marker)) {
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
     * Decides that the downloaded snapshot will be installed. Durable on return. Ratis waits meanwhile, for two small files.
     *
     * @param configuration the leader's members. The entry that named them may be inside the snapshot, and Ratis 3.3.0 stores them only
     *     after the state machine has paused
     */
    void begin(SnapshotId snapshot, LogEntryProto configuration) throws IOException {
        replace(storage.getStorageDir().getCurrentDir().toPath(), CONFIGURATION, configuration.toByteArray());
        try {
            replace(directory, INSTALLING, snapshot.toString().getBytes(StandardCharsets.US_ASCII));
        } catch (IOException e) {
            // Otherwise the next start would install a snapshot that the state machine has passed by then.
            Files.deleteIfExists(installing);
            throw e;
        }
    }

    private static void replace(Path in, String name, byte[] content) throws IOException {
        DurableFiles.LOCAL.replace(in.resolve(name), ".new", out -> out.write(content));
    }

    /** Gives the downloaded files to the state machine. Does nothing if it has them already. */
    void exchange() throws IOException {
        if (!Files.isDirectory(downloaded)) {
            return;
        }
        if (Files.isDirectory(stateMachine)) {
            if (!Files.exists(replaced)) {
                Files.move(stateMachine, replaced, StandardCopyOption.ATOMIC_MOVE);
            } else if (isEmpty(stateMachine)) {
                Files.delete(stateMachine);
            } else {
                throw new IOException("An interrupted installation left the old files in " + replaced
                        + " and the new ones in " + downloaded + ", but " + stateMachine + " has files too: move "
                        + stateMachine + " away, then start again");
            }
        }
        Files.move(downloaded, stateMachine, StandardCopyOption.ATOMIC_MOVE);
        DurableFiles.LOCAL.syncAll(directory, storage.getStorageDir().getRoot().toPath());
    }

    private static boolean isEmpty(Path path) throws IOException {
        try (Stream<Path> files = Files.list(path)) {
            return files.findAny().isEmpty();
        }
    }

    /** The state machine has loaded the snapshot. The next one may be installed now. */
    void loaded() throws IOException {
        DurableFiles.LOCAL.move(installing, installed);
        discardReplaced();
    }

    /**
     * Moves the old files of the state machine out of the way, if no installation is under way. Also a snapshot that an earlier process
     * has downloaded: if it is still needed, the download links its files again.
     */
    void discardReplaced() throws IOException {
        if (!Files.exists(installing)) {
            discard(replaced);
            discard(downloaded);
        }
    }

    private void discard(Path old) throws IOException {
        if (Files.exists(old)) {
            Path free = directory.resolve(DISCARDED + 1);
            for (int i = 2; Files.exists(free); i++) {
                free = directory.resolve(DISCARDED + i);
            }
            Files.move(old, free, StandardCopyOption.ATOMIC_MOVE);
        }
    }

    /** Deletes the old files of the state machine. Any thread may call this at any time. */
    synchronized void deleteDiscarded() throws IOException {
        try (DirectoryStream<Path> discarded = Files.newDirectoryStream(directory, DISCARDED + "*")) {
            for (Path each : discarded) {
                deleteAll(each);
            }
        }
    }

    /** Deletes a directory with all files, if it exists. */
    static void deleteAll(Path top) throws IOException {
        if (!Files.exists(top)) {
            return;
        }
        List<Path> all = new ArrayList<>();
        try (Stream<Path> files = Files.walk(top)) {
            files.forEach(all::add);
        }
        // A directory comes before its files.
        Collections.reverse(all);
        for (Path file : all) {
            Files.delete(file);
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
