package io.filereplication.node.backup;

import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** The right to write or delete backups in one directory. The operating system releases it when its process ends. */
final class BackupLock implements AutoCloseable {
    /** A process loses its lock when it closes any descriptor of the file, so a second thread must not even open the file. */
    private static final Set<Path> HELD = ConcurrentHashMap.newKeySet();

    private final Path path;
    private final FileChannel file;

    private BackupLock(Path path, FileChannel file) {
        this.path = path;
        this.file = file;
    }

    static BackupLock acquire(Path backups) throws IOException, CommandFailure {
        Path path = backups.toRealPath().resolve(".lock");
        if (!HELD.add(path)) {
            throw busy(backups);
        }
        FileChannel file = null;
        try {
            boolean isNew = !Files.exists(path);
            file = FileChannel.open(path, StandardOpenOption.CREATE, StandardOpenOption.WRITE);
            if (isNew) {
                giveToOwner(path, backups);
            }
            if (file.tryLock() == null) {
                throw busy(backups);
            }
            return new BackupLock(path, file);
        } catch (IOException | CommandFailure | RuntimeException e) {
            try {
                if (file != null) {
                    file.close();
                }
            } finally {
                HELD.remove(path);
            }
            throw e;
        }
    }

    /** The node must be able to open a lock file that root has created while pruning. */
    private static void giveToOwner(Path file, Path backups) {
        try {
            if (!Files.getOwner(file).equals(Files.getOwner(backups))) {
                Files.setOwner(file, Files.getOwner(backups));
            }
        } catch (IOException e) {
            // This process is not root, so it runs as the node's user.
        }
    }

    private static CommandFailure busy(Path backups) {
        return ExitCode.FAILED.because("Another backup is being written to " + backups
                + ", or old ones are being pruned: wait until it has ended");
    }

    @Override
    public void close() throws IOException {
        try {
            file.close();
        } finally {
            HELD.remove(path);
        }
    }
}
