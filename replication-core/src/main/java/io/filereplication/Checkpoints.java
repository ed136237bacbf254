package io.filereplication;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/**
 * Writes and installs <i>checkpoints</i>: complete copies of a state machine's state that exist only while another
 * member needs one. The application implements it, and passes it to {@code FileReplicationPlugin.openSnapshots}.
 *
 * <p>All methods run on threads of the plugin, and may block. They are interrupted when the group is closed.
 */
public interface Checkpoints {
    /**
     * Writes the present state into an empty directory, while Ratis continues to apply the log. Never runs twice at a
     * time, or during {@link #install}.
     *
     * <p>The files may be hard links to files that never change. The plugin owns them on return, sends them to all
     * members that need them, and deletes them when none does, also after a crash. Subdirectories are allowed, and
     * empty ones are not transferred.
     *
     * @param directory below the group's Raft directory
     * @return the last log entry whose effect the files contain. They must have the effect of no later one, unless
     *     applying an entry twice is harmless. It must not be older than {@code getLastAppliedTermIndex()} was before
     *     the call
     * @throws IOException if no checkpoint is possible now; the receiver then orders one from another member
     */
    SnapshotId write(Path directory) throws IOException;

    /**
     * Replaces the state by the checkpoint of another member. Ratis applies no log entry meanwhile, but queries may
     * come.
     *
     * <p>On return the new state must be durable, and {@code getLatestSnapshot()} must return {@code snapshot}, also
     * after a restart. Otherwise the group stops on this member. Ratis then calls {@code pause()} and
     * {@code reinitialize()}, and continues after {@code snapshot}. After a crash, the state machine must start with
     * either the complete old or the complete new state.
     *
     * @param directory has the files as {@link #write} left them, verified and durable. Move them away, or copy them.
     *     The plugin deletes the rest
     * @throws IOException only if the old state is intact; the plugin tries again after some seconds. Any other
     *     exception means that the state is unknown, and stops the group on this member
     */
    void install(SnapshotId snapshot, Path directory) throws IOException;

    /**
     * Directories that may have files of the next checkpoint already, under any name: usually those of the open
     * database. Such files are copied and verified instead of fetched, so they may change at any time. None by default.
     *
     * <p>The plugin opens and closes files there. On POSIX systems, that releases the locks which this process holds on
     * them.
     */
    default List<Path> localDirectories() {
        return List.of();
    }
}
