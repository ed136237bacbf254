package io.filereplication.store;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.StorageException;
import io.filereplication.disk.Names;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Brings new attributes of unchanged files into the journal, in the background. Otherwise a restore would bring back the attributes that a
 * file had when it was published. Thread-safe.
 */
final class ChangedAttributes {
    private static final Logger LOG = LoggerFactory.getLogger(ChangedAttributes.class);
    /** Further files keep their old attributes in the journal. */
    private static final int MAX_WAITING = 16_384;

    private final StoreParts parts;
    private final Journal journal;
    /** The newest entries, by their name in {@code kept/}. Guarded by this. */
    private Map<String, FileEntry> waiting = new LinkedHashMap<>();

    ChangedAttributes(StoreParts parts) {
        this.parts = parts;
        this.journal = parts.journal();
    }

    /** Never blocks: the thread that applies the log calls this method. */
    void add(FileEntry entry) {
        boolean isFirst;
        synchronized (this) {
            isFirst = waiting.isEmpty();
            if (waiting.size() < MAX_WAITING) {
                waiting.put(Names.of(entry), entry);
            }
        }
        if (isFirst) {
            parts.host().scheduler().executeSoon(this::record);
        }
    }

    private synchronized Collection<FileEntry> take() {
        Collection<FileEntry> taken = waiting.values();
        waiting = new LinkedHashMap<>();
        return taken;
    }

    private void record() {
        parts.switching().lock();
        try {
            List<PublishedFile> published = new ArrayList<>();
            List<DeletedFile> deleted = new ArrayList<>();
            for (FileEntry entry : take()) {
                PublishedFile file = journal.get(entry.path());
                Removed former = journal.removed().get(Names.of(entry));
                if (file != null && isOutdated(file.entry(), entry)) {
                    published.add(new PublishedFile(entry, file.stamp(), file.isDoubted()));
                } else if (former != null && isOutdated(former.entry(), entry)) {
                    deleted.add(new DeletedFile(entry, former.file().at()));
                }
            }
            if ((!published.isEmpty() || !deleted.isEmpty()) && journal.trusts(parts.manifest())) {
                // The journal's own index, because this record says nothing about other entries of the log.
                JournalRecord record = new JournalRecord(
                        JournalRecord.Part.CHANGE,
                        parts.now(),
                        journal.appliedIndex(),
                        published,
                        List.of(),
                        deleted,
                        Map.of());
                journal.write(record);
                journal.apply(record);
            }
        } catch (StorageException e) {
            parts.log().failure(LOG, "cannot record new attributes; a restore of these files gives the old ones", e);
        } finally {
            parts.switching().unlock();
        }
    }

    /** A restart replays old entries of the log, which must not replace newer ones. */
    private static boolean isOutdated(FileEntry known, FileEntry entry) {
        return known.hasContentOf(entry)
                && entry.lsn().isAfter(known.lsn())
                && !known.attributes().equals(entry.attributes());
    }
}
