package io.filereplication.setup;

import io.filereplication.disk.Names;
import io.filereplication.disk.Shortages;
import io.filereplication.log.Reasons;
import io.filereplication.workaround.MetadataFix;
import java.io.File;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Collectors;
import org.apache.ratis.conf.RaftProperties;

/** Explains a start that has failed on a full disk, because Ratis names neither the directory nor a way out. */
public final class FullDisk {
    private FullDisk() {}

    /**
     * Returns {@code failure} itself unless a group of the server has a {@code raft-meta} that a failed write has
     * emptied. Nothing records the term of an application's group, so a repair at the start could allow a second vote.
     * Blocks.
     */
    public static IOException explainEmptiedTerms(IOException failure, RaftProperties properties) {
        List<Path> emptied = RaftDirectories.entries(properties).stream()
                .map(group -> group.toPath().resolve("current").resolve(MetadataFix.FILE_NAME))
                .filter(MetadataFix::isEmptied)
                .toList();
        if (emptied.isEmpty()) {
            return failure;
        }
        return new IOException(
                "This node cannot start, because a write on a full or failing disk has emptied " + emptied
                        + ". Do not delete or restore such a file, because the node could then vote twice. See"
                        + " \"A server does not start with an empty raft-meta\" in the runbook",
                failure);
    }

    /** Returns {@code failure} itself unless the disk of one of the server's {@code directories} is full. Blocks. */
    public static IOException explain(IOException failure, List<Path> directories) {
        List<File> existing = directories.stream()
                .map(directory -> directory.toAbsolutePath().toFile())
                .filter(directory -> directory.getTotalSpace() > 0)
                .distinct()
                .toList();
        boolean isFull = Shortages.isOfSpace(Reasons.root(failure))
                || (Reasons.root(failure).getClass() == IOException.class
                        && existing.stream().anyMatch(directory -> directory.getUsableSpace() == 0));
        if (!isFull) {
            return failure;
        }
        String space = existing.stream()
                .map(directory -> directory + " has " + directory.getUsableSpace() + " bytes free. ")
                .collect(Collectors.joining());
        return new IOException(
                "This node cannot start, because a disk is full (" + Reasons.of(failure) + "). " + space
                        + "Enlarge the disk, or delete the files of other programs. You can also delete " + Names.TRASH
                        + " in the storage root while this node is stopped, but nothing else there",
                failure);
    }
}
