package io.filereplication.store;

import io.filereplication.FileEntry;
import io.filereplication.StorageException;
import io.filereplication.disk.Names;
import io.filereplication.time.Scheduler;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes changed attributes and renewed creation times to the journal for files whose content is unchanged, in the
 * background or before the next switch. Otherwise a restore would bring back those that a file had when it was
 * published, and the {@link MoveDetector} would not recognize the move of a renewed file. Thread-safe.
 */
final class ChangedAttributes {
    private static final Logger LOG = LoggerFactory.getLogger(ChangedAttributes.class);
    /** Maximum number of queued updates. Further updates are dropped, and the next scan writes them to the journal. */
    private static final int MAX_WAITING = 16_384;

    private final StoreParts parts;
    private final Scheduler scheduler;
    private final Journal journal;
    /** The newest queued entry of each file, keyed by the file's name in {@code kept/}. Guarded by this. */
    private Map<String, FileEntry> waiting = new LinkedHashMap<>();

    ChangedAttributes(StoreParts parts) {
        this.parts = parts;
        this.scheduler = parts.host().scheduler();
        this.journal = parts.journal();
    }

    /** Queues the entry's attributes for the journal. Never blocks, because the apply thread calls this method. */
    void add(FileEntry entry) {
        boolean isFirst;
        synchronized (this) {
            isFirst = waiting.isEmpty();
            if (waiting.size() < MAX_WAITING) {
                waiting.merge(Names.of(entry), entry, (one, other) -> one.lsn().isAfter(other.lsn()) ? one : other);
            }
        }
        if (isFirst) {
            scheduler.executeSoon(() -> parts.runBetweenSwitches(this::record));
        }
    }

    private synchronized Collection<FileEntry> take() {
        Collection<FileEntry> taken = waiting.values();
        waiting = new LinkedHashMap<>();
        return taken;
    }

    /** Writes the queued attributes to the journal. Requires the store's lock. */
    void record() {
        List<PublishedFile> files = new ArrayList<>();
        for (FileEntry entry : take()) {
            PublishedFile file = journal.get(entry.path());
            if (file != null && file.isOutdatedBy(entry)) {
                files.add(new PublishedFile(entry, file.stamp(), file.isDoubted()));
            }
        }
        if (files.isEmpty() || !journal.trusts(parts.manifest())) {
            return;
        }
        try {
            // Keep the journal's applied index unchanged. This record has only attributes, so the journal may still
            // lack the puts and deletes that were applied after that index.
            JournalRecord record = JournalRecord.ofSwitch(parts.now(), journal.appliedIndex(), files, List.of());
            journal.write(record);
            journal.apply(record);
        } catch (StorageException e) {
            parts.log()
                    .failure(LOG, "cannot record new attributes; until a scan does, a restore gives the old ones", e);
        }
    }
}
