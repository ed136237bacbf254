package io.filereplication.shipping;

import io.filereplication.StorageException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Switches the snapshot store to another history, which drops its snapshots and the download. Thread-safe. Never
 * blocks.
 */
final class StoreHistory {
    private static final Logger LOG = LoggerFactory.getLogger(StoreHistory.class);

    private final SnapshotParts parts;
    private final SnapshotInstaller installer;
    private final AtomicBoolean isChanging = new AtomicBoolean();
    private final AtomicLong changes = new AtomicLong();

    StoreHistory(SnapshotParts parts, SnapshotInstaller installer) {
        this.parts = parts;
        this.installer = installer;
    }

    /** Grows whenever the store has dropped its snapshots. */
    long changes() {
        return changes.get();
    }

    /** Returns true if the store has this history. Otherwise changes it in the background. */
    boolean use(String history) {
        if (history.equals(parts.store().history())) {
            return !isChanging.get();
        }
        if (!isChanging.compareAndSet(false, true)) {
            return false;
        }
        parts.scheduler().executeSoon(() -> {
            try {
                installer.ifNotInstalling(parts.download()::forget);
                parts.store().changeHistory(history);
                changes.incrementAndGet();
            } catch (StorageException e) {
                // Closing interrupts this task, and the next start repeats it.
                if (e.kind() != StorageException.Kind.INTERRUPTED) {
                    parts.log().failure(LOG, "cannot delete the snapshots of another history: {}", e.getMessage());
                }
            } finally {
                isChanging.set(false);
            }
        });
        return false;
    }
}
