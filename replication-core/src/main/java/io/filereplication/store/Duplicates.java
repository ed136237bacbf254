package io.filereplication.store;

import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.Disk.Seen;
import io.filereplication.disk.FileHasher.Hashed;
import io.filereplication.disk.Names;
import io.filereplication.time.SerialExecutor;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Deletes each foreign file in {@code kept/} that has the bytes of the registered file which took its path. Such a file
 * appears if a voter already has a file that another member registers, because a hold always fetches its own copy.
 *
 * <p>The hash follows the switch on a worker of its own, so no publication waits for it. The expected digest is part of
 * the {@linkplain Names#ofForeign file's name}, so a later process can finish the work.
 *
 * <p>Thread-safe.
 */
final class Duplicates {
    private static final Logger LOG = LoggerFactory.getLogger(Duplicates.class);

    private final StoreParts parts;
    private final SerialExecutor worker;
    private final AtomicBoolean isQueued = new AtomicBoolean();
    /** The names whose files this process has found to differ. */
    private final Set<String> different = ConcurrentHashMap.newKeySet();

    Duplicates(StoreParts parts) {
        this.parts = parts;
        this.worker = new SerialExecutor(parts.host().scheduler());
    }

    /** Never blocks, and does no I/O. */
    void deleteSoon() {
        if (parts.kept().all().anyMatch(this::mayBeDuplicate) && isQueued.compareAndSet(false, true)) {
            worker.execute(this::deleteAll);
        }
    }

    private boolean mayBeDuplicate(Kept file) {
        return file.isForeign() && Names.successorOf(file.name()) != null && !different.contains(file.name());
    }

    private void deleteAll() {
        isQueued.set(false);
        List<Kept> candidates = parts.kept().all().filter(this::mayBeDuplicate).toList();
        for (Kept file : candidates) {
            if (!parts.collector().isAllowed()) {
                return;
            }
            try {
                deleteIfDuplicate(file);
            } catch (StorageException e) {
                parts.log().failure(LOG, "cannot compare or delete {}; the next scan tries again", file.place(), e);
            } catch (InterruptedException _) {
                Thread.currentThread().interrupt();
                return;
            }
        }
    }

    private void deleteIfDuplicate(Kept file) throws StorageException, InterruptedException {
        Hashed found;
        try (Disk.Reader in = parts.disk().read(file.place())) {
            if (in == null) {
                return; // an operator has taken the file away
            }
            found = parts.hasher().hash(file.place(), in, 0);
        }
        Sha256 content = found.digests().whole();
        if (!content.equals(Names.successorOf(file.name()))) {
            different.add(file.name());
            parts.log().warn(LOG, "{} differs from the registered file that took its path, so it stays", file.place());
            return;
        }
        // The program may still have the file open for writing.
        Seen now = parts.disk().stat(file.place());
        if (now != null && now.stamp().equals(found.stamp())) {
            var _ = parts.kept().removeIf(file.name(), current -> !current.isInUse(), null);
        }
    }
}
