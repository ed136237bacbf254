package io.filereplication.setup;

import io.filereplication.manifest.RaftDirectory;
import io.filereplication.workaround.ConfigurationFileFix;
import java.io.File;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServerConfigKeys;

/** The storage directories of a Ratis server. */
public final class RaftDirectories {
    private RaftDirectories() {}

    /** The directories in which the server keeps its log. */
    public static List<Path> of(RaftProperties properties) {
        return RaftServerConfigKeys.storageDir(properties).stream()
                .map(File::toPath)
                .toList();
    }

    /** The directories of which one may have the log of {@code group}. */
    public static List<Path> of(RaftProperties properties, RaftGroupId group) {
        return of(properties).stream()
                .map(directory -> directory.resolve(group.getUuid().toString()))
                .toList();
    }

    /** The files and directories in the storage directories. Each group has one directory. */
    static List<File> entries(RaftProperties properties) {
        return of(properties).stream()
                .flatMap(directory -> Stream.ofNullable(directory.toFile().listFiles()))
                .flatMap(Stream::of)
                .toList();
    }

    /** Repairs the stored members of all groups, also of those that the plugin's registry never sees. Blocks. */
    public static void repairAll(RaftProperties properties) {
        entries(properties).forEach(group -> ConfigurationFileFix.removeDamaged(group.toPath()));
    }

    /** Checks that the properties do not name a Raft directory other than {@code raft}, which this node will use. */
    public static void requireOnly(RaftProperties properties, Path raft) {
        String named = properties.get(RaftServerConfigKeys.STORAGE_DIR_KEY);
        Path own = raft.toAbsolutePath().normalize();
        Predicate<Path> isOwn =
                directory -> directory.toAbsolutePath().normalize().equals(own);
        if (named != null && !named.isEmpty() && !of(properties).stream().allMatch(isOwn)) {
            throw new IllegalArgumentException(RaftServerConfigKeys.STORAGE_DIR_KEY + " is " + named
                    + ", but this node's Raft directory is " + raft
                    + ": leave the setting out, and name the directory with node.raft, or else with setRaftDirectory");
        }
    }

    /**
     * Checks that no other state machine has a group in the Raft directory of a node. Ratis would open the log of each
     * group there.
     */
    public static void requireNoForeignGroup(Path raft, RaftGroupId own, RaftProperties properties) throws IOException {
        for (Path other : RaftDirectory.list(raft, "????????-????-????-????-????????????")) {
            Optional<String> foreign = other.endsWith(own.getUuid().toString())
                    ? Optional.empty()
                    : RaftDirectory.examine(other, properties).foreign();
            if (foreign.isPresent()) {
                throw new IllegalArgumentException(
                        foreign.get() + ". Nothing was changed. Give this node a Raft directory"
                                + " of its own (node.raft, setRaftDirectory), or add the plugin to that program with addGroupBeside");
            }
        }
    }
}
