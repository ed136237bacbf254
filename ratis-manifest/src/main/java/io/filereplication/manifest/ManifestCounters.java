package io.filereplication.manifest;

import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/** Counters of one manifest since this process began. Only the apply thread writes them. Any thread may read them. */
final class ManifestCounters {
    final AtomicLong entriesApplied = new AtomicLong();
    final AtomicLong firstApplied = new AtomicLong(-1);
    final AtomicLong firstAppliedAfterLoad = new AtomicLong(-1);
    final AtomicLong loadedIndex = new AtomicLong(-1);
    final AtomicLong replacements = new AtomicLong();
    final AtomicLong changesDone = new AtomicLong();
    final AtomicLong changesRejected = new AtomicLong();
    final AtomicLong changesExpired = new AtomicLong();
    final AtomicLong entriesWithoutEffect = new AtomicLong();
    final AtomicLong unreadableEntries = new AtomicLong();
    final AtomicLong listenerFailures = new AtomicLong();

    /**
     * Counts the outcomes of the last entry of {@code session}, or an entry without effect if {@code session} is null.
     */
    void count(@Nullable Session session) {
        if (session == null) {
            entriesWithoutEffect.incrementAndGet();
            return;
        }
        for (int i = 0; i < session.outcomes().size(); i++) {
            switch (session.outcome(i)) {
                case DONE -> changesDone.incrementAndGet();
                case CONFLICT, INVALID -> changesRejected.incrementAndGet();
                case EXPIRED -> changesExpired.incrementAndGet();
            }
        }
    }

    void entryApplied(long index) {
        entriesApplied.incrementAndGet();
        firstApplied.compareAndSet(-1, index);
        firstAppliedAfterLoad.compareAndSet(-1, index);
    }

    void loaded(long index, boolean replaced) {
        loadedIndex.set(index);
        firstAppliedAfterLoad.set(-1);
        if (replaced) {
            replacements.incrementAndGet();
        }
    }
}
