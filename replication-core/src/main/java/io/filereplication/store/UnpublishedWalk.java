package io.filereplication.store;

import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.Disk.Seen;
import io.filereplication.disk.Names;
import io.filereplication.log.NodeLog;
import io.filereplication.store.PutStore.Found;
import io.filereplication.store.PutStore.Unregistrable;
import java.nio.charset.StandardCharsets;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One walk of the root, which reports the files with a prefix that this node has not published. See
 * {@link PutStore#unpublished}.
 */
record UnpublishedWalk(Disk disk, NodeLog log, String prefix, Predicate<FilePath> isPublished, Found found) {
    private static final Logger LOG = LoggerFactory.getLogger(UnpublishedWalk.class);
    /** A file system has this directory at its top, and only root may read it. */
    private static final String LOST_AND_FOUND = "lost+found";

    void run() throws StorageException {
        visitDirectory("");
    }

    private void visitDirectory(String directory) throws StorageException {
        Set<String> undecoded = new HashSet<>();
        for (String fileName : list(directory)) {
            String name = directory.isEmpty() ? fileName : directory + "/" + fileName;
            if (!isSelected(name)) {
                continue;
            }
            // Only one of the names that Java decodes to the same text can be valid UTF-8.
            if (Switch.mayBeUndecoded(fileName) && !undecoded.add(fileName)) {
                reportMisnamed(name);
            } else {
                visit(name, fileName);
            }
        }
    }

    /** A subdirectory that cannot be listed is reported, and counts as empty. */
    private List<String> list(String directory) throws StorageException {
        try {
            return disk.list(directory);
        } catch (StorageException e) {
            if (directory.isEmpty() || disk.stat(directory) == null) {
                throw e;
            }
            if (!directory.equals(LOST_AND_FOUND) || prefix.startsWith(LOST_AND_FOUND)) {
                log.warn(LOG, "a walk passes a directory. {}", e.getMessage());
                found.other(new Unregistrable(directory, true, "cannot be listed. " + e.getMessage()));
            }
            return List.of();
        }
    }

    /** Returns true if the name has the prefix, or is a parent directory of the prefix. */
    private boolean isSelected(String name) {
        boolean isHidden = FilePath.HIDDEN_PREFIX.equals(name + "/") && !prefix.startsWith(FilePath.HIDDEN_PREFIX);
        if (isHidden || name.equals(Names.OWN)) {
            return false;
        }
        return name.startsWith(prefix) || prefix.startsWith(name + "/");
    }

    private void visit(String name, String fileName) throws StorageException {
        boolean isTooLong = name.getBytes(StandardCharsets.UTF_8).length > FilePath.MAX_BYTES;
        Seen seen;
        try {
            seen = isTooLong ? null : disk.stat(name);
        } catch (StorageException e) {
            var _ = disk.stat(""); // fails the walk if the whole disk has failed or is closed
            found.other(new Unregistrable(name, true, "cannot be read. " + e.getMessage()));
            return;
        }
        if (seen == null) {
            // If the name is valid, the file was deleted after the listing.
            if (Switch.mayBeUndecoded(fileName) || Switch.pathOf(name) == null) {
                reportMisnamed(name);
            }
        } else if (seen.kind() == Disk.Kind.DIRECTORY) {
            visitDirectory(name);
        } else if (name.startsWith(prefix)) {
            visitFile(name, seen);
        }
    }

    private void visitFile(String name, Seen seen) throws StorageException {
        FilePath path = Switch.pathOf(name);
        if (!seen.isFile()) {
            found.other(new Unregistrable(name, false, "is a link, a device or another file system"));
        } else if (path == null) {
            reportMisnamed(name);
        } else if (path.isListedWith(prefix) && !isPublished.test(path)) {
            found.file(path, seen.stamp().sizeBytes());
        }
    }

    private void reportMisnamed(String name) throws StorageException {
        found.other(new Unregistrable(name, true, "has a name that is not a valid path: rename it"));
    }
}
