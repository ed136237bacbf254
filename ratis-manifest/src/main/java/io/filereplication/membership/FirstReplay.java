package io.filereplication.membership;

import io.filereplication.disk.DurableFiles;
import io.filereplication.manifest.RaftDirectory;
import io.filereplication.workaround.PrivateAccess;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.ratis.server.RaftServer;
import org.jspecify.annotations.Nullable;

/**
 * Keeps a node that has started with an empty log from electing itself with a configuration that it only replays. Its
 * id may once have been the group's only voter, and such an election needs no vote that a member could reject.
 *
 * <p>The file {@code current/replaying} exists until the log first reaches a leader's term. Until then, a restart or a
 * leader's request pauses the elections, and {@link #check} lets a candidate continue. The log alone would not suffice,
 * because a true only voter that has stepped down for a higher term looks the same.
 *
 * <p>Thread-safe. Ratis's lock of the group is taken before the lock of this object.
 */
final class FirstReplay {
    /** Null before and after the replay. */
    private volatile RaftServer.@Nullable Division replaying;

    /** Call this before Ratis opens the log. Blocks. */
    void start(RaftServer.Division division) throws IOException {
        Path directory = division.getRaftStorage().getStorageDir().getRoot().toPath();
        boolean isEmpty = division.getRaftConf().getLogEntryIndex() < 0
                && RaftDirectory.examine(directory, division.getRaftServer().getProperties())
                        .isEmpty();
        if ((isEmpty || Files.exists(marker(division))) && PrivateAccess.setElectionsPaused(division, !isEmpty)) {
            replaying = division;
            DurableFiles.LOCAL.create(marker(division));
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

    /** Call this before Ratis gets a request that may change the configuration. */
    void pause() {
        if (!isActive()) {
            return;
        }
        // The lock keeps a pause from following the last resume.
        synchronized (this) {
            RaftServer.Division division = replaying;
            if (division != null) {
                var unused = PrivateAccess.setElectionsPaused(division, true);
            }
        }
    }

    /**
     * Resumes the elections if that is safe, and ends the replay once the log has caught up. Blocks.
     *
     * @param isEstablished true if other members have the log, so that this node must not campaign without an entry
     * @return true if the pause keeps this node from electing itself now
     */
    boolean check(LocalLog log, boolean isEstablished) throws IOException {
        RaftServer.Division division = replaying;
        if (division == null) {
            return false;
        }
        // Ratis changes the role, the term and the configuration under this lock.
        synchronized (division) {
            if (!division.getInfo().isAlive()) {
                return false;
            }
            if (log.configurationIndex() < 0 ? isEstablished : log.hasOutdatedSoleVote()) {
                pause();
                return log.configurationIndex() >= 0 && division.getInfo().isCandidate();
            }
            if (log.hasFlushedCurrentTerm()) {
                synchronized (this) {
                    replaying = null;
                }
            }
            if (!isActive() || division.getInfo().isCandidate()) {
                var unused = PrivateAccess.setElectionsPaused(division, false);
            }
        }
        if (!isActive() && Files.deleteIfExists(marker(division))) {
            DurableFiles.LOCAL.sync(marker(division).resolveSibling("."));
        }
        return false;
    }
}
