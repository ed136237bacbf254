package io.filereplication.operator;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.NodeId;
import io.filereplication.manifest.Manifest;
import io.filereplication.operator.Ledger.Commit;
import io.filereplication.operator.Ledger.Observation;
import io.filereplication.operator.Ledger.Sample;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/** Reports a node's changes and manifests. It runs in the node's process, on the thread that applies the log. */
record ManifestRecorder(String id, Manifest manifest, Consumer<Observation> observer) implements ManifestListener {
    /** Call this before the node starts. */
    void start() {
        manifest.addListener(this);
        manifest.watchSession(NodeId.of(id), this::replaced);
    }

    @Override
    public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {
        observer.accept(new Commit(id, manifest.history(), at, List.copyOf(puts), List.copyOf(deletes)));
        sample(at.index());
    }

    @Override
    public void replaced() {
        sample(manifest.appliedIndex());
    }

    private void sample(long index) {
        UUID history = manifest.history();
        if (history != null) {
            Map<FilePath, FileEntry> files = manifest.page(null, Manifest.MAX_PAGE).stream()
                    .collect(Collectors.toUnmodifiableMap(FileEntry::path, entry -> entry));
            observer.accept(new Sample(id, history, index, files));
        }
    }
}
