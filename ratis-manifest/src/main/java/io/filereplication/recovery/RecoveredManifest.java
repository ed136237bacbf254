package io.filereplication.recovery;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.ReplicationFilter;
import io.filereplication.manifest.Manifest;
import io.filereplication.store.StoredJournal;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.UUID;

/**
 * The entries with which the new history begins: those of the log, and the later changes in the journal. The journal is
 * ahead of a log that was damaged, lost or restored from a copy. Without these changes, the node would delete its
 * newest files or replace them by older versions.
 */
final class RecoveredManifest {
    private final NavigableMap<FilePath, FileEntry> entries = new TreeMap<>();
    private final List<String> warnings = new ArrayList<>();
    private final boolean matchesFiles;
    private final long filesIndex;

    RecoveredManifest(Manifest logged, StoredJournal journal, ReplicationFilter filter) {
        for (List<FileEntry> page = logged.page(null, Manifest.MAX_PAGE);
                !page.isEmpty();
                page = logged.page(entries.lastKey(), Manifest.MAX_PAGE)) {
            page.forEach(entry -> entries.put(entry.path(), entry));
        }
        UUID history = logged.history();
        boolean isOtherHistory = history != null
                && !journal.history().isEmpty()
                && !journal.history().equals(history.toString());
        matchesFiles = !(isOtherHistory || journal.isDistrusted());
        filesIndex = isOtherHistory ? -1 : journal.appliedIndex();
        if (history == null) {
            journal.published().forEach(this::put);
            warnings.add("The log is lost, so the manifest has only the files that this node had published, up to"
                    + " index " + filesIndex + ". Prefer a member whose log reaches that index");
        } else if (filesIndex > logged.appliedIndex()) {
            addLaterChanges(journal, logged.appliedIndex(), filter);
            warnings.add("The log ends at index " + logged.appliedIndex()
                    + ", but this node had published files up to index "
                    + filesIndex + ". The manifest gets those changes from the journal, and lacks later"
                    + " changes that had not reached this disk. Prefer a member whose log reaches that index");
        }
        if (!matchesFiles) {
            warnings.add("The files of this node do not belong to its log. After the recovery, no file is removed here"
                    + " until the manifest is accepted");
        }
    }

    private void addLaterChanges(StoredJournal journal, long lastIndex, ReplicationFilter filter) {
        for (DeletedFile deleted : journal.deleted()) {
            FileEntry gone = deleted.entry();
            FileEntry logged = entries.get(gone.path());
            // A node also removes registered files that its filter excludes.
            if (logged != null
                    && logged.contentLsn().compareTo(gone.contentLsn()) <= 0
                    && (logged.path().isHidden() || filter.wants(logged.path(), logged.attributes()))) {
                entries.remove(logged.path());
            }
        }
        for (FileEntry published : journal.published()) {
            if (published.contentLsn().index() > lastIndex) {
                put(published);
            }
        }
    }

    /** Removes the entries in the way, because a path cannot be both a file and a directory. */
    private void put(FileEntry entry) {
        FilePath path = entry.path();
        for (FilePath above = path.parent(); above != null; above = above.parent()) {
            entries.remove(above);
        }
        path.subtreeOf(entries).clear();
        entries.put(path, entry);
    }

    /** In path order. */
    Collection<FileEntry> entries() {
        return entries.values();
    }

    /** Returns true if the node may remove the published files that are not among the entries. */
    boolean matchesFiles() {
        return matchesFiles;
    }

    /**
     * The log index that the published files have reached, or -1 if they belong to a different history from the log.
     */
    long filesIndex() {
        return filesIndex;
    }

    List<String> warnings() {
        return warnings;
    }
}
