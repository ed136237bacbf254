package io.filereplication.simulation;

import io.filereplication.FileEntry;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import java.util.List;

/** A listener that passes on what it hears. */
class ForwardingListener implements ManifestListener {
    private final ManifestListener listener;

    ForwardingListener(ManifestListener listener) {
        this.listener = listener;
    }

    @Override
    public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {
        changed(at, puts, deletes, List.of());
    }

    @Override
    public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes, List<FileEntry> overwritten) {
        listener.changed(at, puts, deletes, overwritten);
    }

    @Override
    public void attributesChanged(FileEntry entry) {
        listener.attributesChanged(entry);
    }

    @Override
    public void putAgain(List<FileEntry> entries) {
        listener.putAgain(entries);
    }

    @Override
    public void replaced() {
        listener.replaced();
    }
}
