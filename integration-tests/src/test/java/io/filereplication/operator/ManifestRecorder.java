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
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/**
 * Reports a node's changes and manifests. It runs in the node's process, on the thread that applies the log. A node
 * that replaces its server gets another manifest, and may get another id.
 */
final class ManifestRecorder implements ManifestListener {
    private final Supplier<String> id;
    private final Supplier<Manifest> manifest;
    private final Consumer<Observation> observer;
    private final Set<Session> watched = new HashSet<>();

    private record Session(Manifest manifest, String id) {}

    ManifestRecorder(Supplier<String> id, Supplier<Manifest> manifest, Consumer<Observation> observer) {
        this.id = id;
        this.manifest = manifest;
        this.observer = observer;
    }

    /** Call this before the node starts. */
    void start() {
        manifest.get().addListener(this);
        watchSession();
    }

    /** Takes a sample after each entry of the node. A new server inherits the listener, but needs this call again. */
    synchronized void watchSession() {
        Session session = new Session(manifest.get(), id.get());
        if (watched.add(session)) {
            session.manifest().watchSession(NodeId.of(session.id()), this::replaced);
        }
    }

    @Override
    public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {
        observer.accept(new Commit(id.get(), manifest.get().history(), at, List.copyOf(puts), List.copyOf(deletes)));
        sample(at.index());
    }

    /** Two S3 endpoints can put the same marker at once, and the second put renews it. */
    @Override
    public void attributesChanged(FileEntry entry) {
        changed(entry.lsn(), List.of(entry), List.of());
    }

    @Override
    public void replaced() {
        sample(manifest.get().appliedIndex());
    }

    private void sample(long index) {
        UUID history = manifest.get().history();
        if (history != null) {
            Map<FilePath, FileEntry> files = manifest.get().page(null, Manifest.MAX_PAGE).stream()
                    .collect(Collectors.toUnmodifiableMap(FileEntry::path, entry -> entry));
            observer.accept(new Sample(id.get(), history, index, files));
        }
    }
}
