package io.filereplication.shipping;

import io.filereplication.FilePath;
import java.io.File;
import java.io.IOException;
import java.nio.file.FileStore;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.Objects;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.StateMachineStorage;
import org.jspecify.annotations.Nullable;

/**
 * The directories for the snapshots of one group. Both are on one file system, so that files are linked and renamed
 * instead of copied.
 *
 * @param files the state machine's snapshots: {@code getSnapshotDir()}, or {@code sm/}
 * @param work contains {@code .filereplication/} with the store and the download: the Raft directory, or a directory of
 *     the plugin's own
 */
record SnapshotDirectories(Path files, Path work) {
    /** The directories of a state machine that declares none. */
    static SnapshotDirectories inRaft(RaftStorage storage) {
        return new SnapshotDirectories(
                absolute(storage.getStorageDir().getStateMachineDir()),
                absolute(storage.getStorageDir().getRoot()));
    }

    /**
     * The directories for checkpoints. They are apart from those of snapshot files, whose snapshots have another
     * layout.
     */
    static SnapshotDirectories ofCheckpoints(RaftStorage storage) {
        Path work = inRaft(storage).work().resolve(FilePath.RESERVED_SEGMENT + "-checkpoints");
        return new SnapshotDirectories(work.resolve("sm"), work);
    }

    /**
     * The directories of an initialized state machine. With a snapshot directory of its own, the work directory is the
     * first of these that is on the same file system: one inside {@code getTmpDir()}, the Raft directory, one beside
     * the snapshot directory.
     */
    static SnapshotDirectories of(RaftStorage storage, @Nullable StateMachineStorage declared, RaftGroupId group)
            throws IOException {
        SnapshotDirectories raft = inRaft(storage);
        if (declared == null || declared.getSnapshotDir() == null) {
            return raft;
        }
        Path files = absolute(declared.getSnapshotDir());
        if (files.equals(raft.files())) {
            return raft;
        }
        Path above = files.getParent();
        if (above == null || raft.work().startsWith(files)) {
            throw notReplaceable(group, files, "contains the Raft directory");
        }
        FileStore fileSystem = fileSystemOf(above);
        if (Files.isDirectory(files, LinkOption.NOFOLLOW_LINKS)
                && !fileSystemOf(files).equals(fileSystem)) {
            throw notReplaceable(group, files, "is a mount point");
        }
        String name = FilePath.RESERVED_SEGMENT + "-" + group.getUuid();
        Path temporary = declared.getTmpDir() == null ? null : absolute(declared.getTmpDir());
        if (temporary != null
                && !temporary.startsWith(files)
                && fileSystemOf(temporary).equals(fileSystem)) {
            return new SnapshotDirectories(files, temporary.resolve(name));
        }
        return new SnapshotDirectories(
                files, fileSystemOf(raft.work()).equals(fileSystem) ? raft.work() : above.resolve(name));
    }

    private static IOException notReplaceable(RaftGroupId group, Path files, String reason) {
        return new IOException(
                "getSnapshotDir() of " + group + " is " + files + ", which " + reason
                        + ". An installation replaces that directory: return a subdirectory that has only this group's snapshots");
    }

    private static Path absolute(File file) {
        return withoutDots(file.toPath());
    }

    /**
     * Returns an absolute, normalized path to the same file. {@link Path#normalize} alone is wrong for {@code link/..}.
     */
    static Path withoutDots(Path path) {
        Path absolute = path.toAbsolutePath();
        Path result = Objects.requireNonNull(absolute.getRoot());
        for (Path name : absolute) {
            if (name.toString().equals("..") && Files.isSymbolicLink(result)) {
                try {
                    result = result.toRealPath();
                } catch (IOException brokenLink) {
                    return absolute; // The first use of the path fails, and names it.
                }
            }
            result = result.resolve(name).normalize();
        }
        return result;
    }

    /** The file system on which this directory is, or would be created. */
    private static FileStore fileSystemOf(Path directory) throws IOException {
        Path above = directory.getParent();
        return above == null || Files.exists(directory) ? Files.getFileStore(directory) : fileSystemOf(above);
    }

    /** The directory for a complete snapshot that waits for its installation. */
    Path downloaded() {
        return own().resolve("downloaded");
    }

    /** The plugin's directory below {@link #work}. */
    Path own() {
        return work.resolve(FilePath.RESERVED_SEGMENT);
    }
}
