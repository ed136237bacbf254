package io.filereplication.setup;

import io.filereplication.FilePath;
import io.filereplication.manifest.RaftDirectory;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;

/**
 * The storage of a group's files before it is opened, and its {@link Rules}.
 *
 * @param root absolute and normalized
 * @param isFirst false if the plugin has accepted another group
 */
public record GroupStorage(Path root, boolean isFirst, RaftProperties properties, Parameters parameters)
        implements Rules.Facts {
    /** Each side removes files that it does not know. */
    void isApartFromRaft() {
        for (Path directory : RaftDirectories.of(properties)) {
            Path raft = directory.toAbsolutePath().normalize();
            if (root.startsWith(raft) || raft.startsWith(root)) {
                throw new IllegalArgumentException("The storage root " + root + " and the Raft directory " + raft
                        + " must not be inside one another: give each a directory of its own");
            }
        }
    }

    /** A program must not get files on its old servers, and find out later that no new server can start. */
    void usesGrpcUnlessPluginHasRun() {
        if (isFirst
                && !ServerPorts.isOnGrpc(properties, parameters)
                && !Files.exists(root.resolve(FilePath.RESERVED_SEGMENT))
                && RaftDirectories.entries(properties).stream().noneMatch(this::hasManifest)) {
            throw ServerSettings.needsGrpc(properties);
        }
    }

    private boolean hasManifest(File group) {
        try {
            return RaftDirectory.examine(group.toPath(), properties).hasManifest();
        } catch (IOException e) {
            Findings.LOG.debug("Cannot examine {}", group, e);
            return false;
        }
    }
}
