package io.filereplication.setup;

import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.disk.DurableFiles;
import io.filereplication.manifest.RaftDirectory;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Set;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;

/**
 * The groups that have run on this server before. A rejected start does not count as a run: it leaves the file
 * {@value #REJECTED} in the directories that the server has created by then. Thread-safe.
 */
public final class EarlierStarts {
    private static final String REJECTED = "setup-rejected";

    private final NodeId self;
    private final RaftProperties properties;
    /** The names of the groups' Raft directories. */
    private final Set<String> stored = new HashSet<>();
    /** The part of {@link #stored} in which the plugin has kept snapshots. */
    private final Set<String> shipped = new HashSet<>();

    /** Lists the Raft directories, so call this before the server is built. */
    public EarlierStarts(NodeId self, RaftProperties properties) {
        this.self = self;
        this.properties = properties;
        for (File group : RaftDirectories.entries(properties)) {
            if (new File(group, REJECTED).exists()) {
                continue;
            }
            stored.add(group.getName());
            String[] ours = group.list((parent, name) -> name.startsWith(FilePath.RESERVED_SEGMENT));
            if (ours != null && ours.length > 0) {
                shipped.add(group.getName());
            }
        }
    }

    public boolean hasRun(RaftGroupId group) {
        String name = group.getUuid().toString();
        return stored.contains(name)
                || stored.contains(RaftDirectory.removed(Path.of(name)).toString());
    }

    public boolean hasShippedSnapshots(RaftGroupId group) {
        return shipped.contains(group.getUuid().toString());
    }

    /** Returns false if the server's storage directories differ from the listed ones, so that any group may be old. */
    public boolean covers(RaftServer server) {
        return RaftDirectories.of(server.getProperties()).equals(RaftDirectories.of(properties));
    }

    /**
     * Creates or deletes the marker of a rejected start. Does nothing unless the server has created the group's
     * directory.
     */
    public void setRejected(RaftGroupId group, boolean isRejected) {
        for (Path directory : RaftDirectories.of(properties, group)) {
            Path marker = directory.resolve(REJECTED);
            try {
                if (!isRejected) {
                    Files.deleteIfExists(marker);
                } else if (Files.isDirectory(directory)) {
                    DurableFiles.LOCAL.create(marker);
                }
            } catch (IOException e) {
                Findings.LOG.warn("{}: cannot {} {}: {}", self, isRejected ? "create" : "delete", marker, e.toString());
            }
        }
    }
}
