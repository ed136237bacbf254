package io.filereplication.membership;

import io.filereplication.disk.DurableFiles;
import io.filereplication.manifest.RaftDirectory;
import io.filereplication.workaround.ElectionPause;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.raftlog.RaftLog;
import org.jspecify.annotations.Nullable;

/**
 * Keeps a node that has started with an empty log out of elections with a configuration that it only replays. Its id
 * may once have been the group's only voter, or have formed a quorum with voters that have missed their removal.
 *
 * <p>The file {@code current/replaying} exists until the log first reaches a leader's term and the {@link Target}.
 * Until then, a restart or a leader's request pauses the elections, and {@link #check} lets a candidate continue. The
 * log alone would not suffice, because a true only voter that has stepped down for a higher term looks the same.
 *
 * <p>Thread-safe. Ratis's lock of the group is taken before the lock of this object.
 */
final class FirstReplay {
    private final ElectionPause pause;
    /** Null before and after the replay. */
    private volatile RaftServer.@Nullable Division replaying;

    private volatile Target target = new Target(-1, RaftLog.INVALID_LOG_INDEX);
    /** The index in the file. */
    private volatile long storedIndex = RaftLog.INVALID_LOG_INDEX;

    /**
     * An index that was committed at the first request of the leader of {@code term}. Each true leader has that entry.
     */
    private record Target(long term, long index) {}

    FirstReplay(ElectionPause pause) {
        this.pause = pause;
    }

    /** Call this before Ratis opens the log. Blocks. {@link #check} explains {@code isEstablished}. */
    void start(RaftServer.Division division, boolean isEstablished) throws IOException {
        Path directory = division.getRaftStorage().getStorageDir().getRoot().toPath();
        boolean isEmpty = division.getRaftConf().getLogEntryIndex() < 0
                && RaftDirectory.examine(directory, division.getRaftServer().getProperties())
                        .isEmpty();
        if ((isEmpty || Files.exists(marker(division))) && ElectionPause.isAvailable()) {
            replaying = division;
            if (!isEmpty || isEstablished) {
                pause();
            }
            DurableFiles.LOCAL.create(marker(division));
            String stored = Files.readString(marker(division), StandardCharsets.ISO_8859_1);
            if (stored.matches("[0-9]{1,18}")) {
                storedIndex = Long.parseLong(stored);
                target = new Target(-1, isEmpty ? RaftLog.INVALID_LOG_INDEX : storedIndex);
            }
        }
    }

    private static Path marker(RaftServer.Division division) {
        return division.getRaftStorage()
                .getStorageDir()
                .getCurrentDir()
                .toPath()
                .resolve(RaftDirectory.REPLAY_MARKER);
    }

    boolean isActive() {
        return replaying != null;
    }

    /**
     * Call this before Ratis gets the request of a leader, which may be a deposed one.
     *
     * @param hasHistory false if this log can still get another history, in which the earlier target means nothing
     */
    synchronized void onLeader(long term, long commitIndex, boolean hasHistory) {
        RaftServer.Division division = replaying;
        if (division != null
                && commitIndex >= 0
                && term > target.term()
                && term >= division.getInfo().getCurrentTerm()) {
            target = new Target(term, hasHistory ? Math.max(commitIndex, target.index()) : commitIndex);
        }
    }

    /** Returns true if a log that ends at this index is known to lack committed entries. */
    boolean isOutdated(long lastIndex) {
        return isActive() && lastIndex < target.index();
    }

    /** Call this before Ratis gets a request that may change the configuration. */
    void pause() {
        if (!isActive()) {
            return;
        }
        // The lock keeps a pause from following the last resume.
        synchronized (this) {
            RaftServer.Division division = replaying;
            if (division != null) {
                pause.add(ElectionPause.Reason.REPLAY, division);
            }
        }
    }

    /**
     * Ends its pause if that is safe, and ends the replay once the log has caught up. Blocks.
     *
     * @param isEstablished true if other members have the log, so that this node must not campaign without an entry
     * @return true if the pause keeps this node from electing itself now
     */
    boolean check(LocalLog log, boolean isEstablished) throws IOException {
        RaftServer.Division division = replaying;
        if (division == null) {
            return false;
        }
        long index = target.index();
        if (index != storedIndex
                && isOutdated(log.flushedIndex())
                && division.getInfo().isAlive()) {
            DurableFiles.LOCAL.replace(
                    marker(division),
                    ".tmp",
                    out -> out.write(Long.toString(index).getBytes(StandardCharsets.ISO_8859_1)));
            storedIndex = index;
        }
        // Ratis changes the role, the term and the configuration under this lock.
        synchronized (division) {
            if (!division.getInfo().isAlive()) {
                return false;
            }
            if (log.configurationIndex() < 0
                    ? isEstablished
                    : isOutdated(log.flushedIndex()) || log.hasOutdatedSoleVote()) {
                pause();
                return log.configurationIndex() >= 0 && division.getInfo().isCandidate();
            }
            if (log.hasFlushedCurrentTerm()) {
                synchronized (this) {
                    replaying = null;
                }
            }
            if (!isActive() || division.getInfo().isCandidate()) {
                pause.remove(ElectionPause.Reason.REPLAY, division);
            }
        }
        if (!isActive() && Files.deleteIfExists(marker(division))) {
            DurableFiles.LOCAL.sync(marker(division).resolveSibling("."));
        }
        return false;
    }
}
