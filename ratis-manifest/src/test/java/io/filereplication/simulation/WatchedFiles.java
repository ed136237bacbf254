package io.filereplication.simulation;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.disk.PartialFile;
import io.filereplication.store.LocalFiles;
import io.filereplication.store.PendingFile;
import io.filereplication.store.PutFile;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** The local files as the puller uses them, with a note in the task of which paths it is about. */
final class WatchedFiles extends ForwardingFiles {
    private final Kernel kernel;
    private final SimulatedNode node;

    WatchedFiles(SimulatedNode node, LocalFiles files) {
        super(files);
        this.node = node;
        this.kernel = node.world().kernel();
    }

    private void about(FilePath path) {
        about(List.of(path));
    }

    private void about(List<FilePath> paths) {
        kernel.current().errand = new Errand(paths, kernel.steps());
    }

    @Override
    public void opened() throws StorageException {
        super.opened();
        node.opened();
    }

    @Override
    public void trust() throws StorageException {
        node.accepts();
        super.trust();
    }

    @Override
    public Presence lookUp(FileEntry entry) throws StorageException {
        about(entry.path());
        return super.lookUp(entry);
    }

    @Override
    public Presence verify(FileEntry entry, long bytesPerSecond) throws StorageException, InterruptedException {
        about(entry.path());
        node.verifies(entry.path());
        Presence found = super.verify(entry, bytesPerSecond);
        node.hashed(entry, found != Presence.ABSENT || isPublished(entry));
        return found;
    }

    @Override
    public PartialFile receive(FileEntry entry) throws StorageException {
        about(entry.path());
        return super.receive(entry);
    }

    @Override
    public List<Optional<StorageException>> keep(List<Whole> whole) {
        about(whole.stream().map(file -> file.file().entry().path()).toList());
        return super.keep(whole.stream()
                .map(file -> new Whole(ForwardingPartial.innerOf(file.file()), file.digests()))
                .toList());
    }

    @Override
    public Changed publish(List<FileEntry> kept) {
        about(kept.stream().map(FileEntry::path).toList());
        return super.publish(kept);
    }

    @Override
    public Changed change(List<FileEntry> kept, List<FilePath> removed, BooleanSupplier isDue) {
        List<FilePath> paths = new ArrayList<>(removed);
        kept.forEach(file -> paths.add(file.path()));
        about(paths);
        return super.change(kept, removed, () -> {
            node.world().checks().changeBegins(node, kept);
            return isDue.getAsBoolean();
        });
    }

    @Override
    public List<Removal> remove(List<FilePath> paths) throws StorageException, InterruptedException {
        about(paths);
        return super.remove(paths);
    }

    @Override
    public PutFile beginPut(FilePath path, long sizeHint) throws StorageException {
        return ForwardingPending.after(super.beginPut(path, sizeHint), this::watched);
    }

    @Override
    public PendingFile concatenate(FilePath path, List<FileEntry> parts, Sources sources)
            throws IOException, StorageException, InterruptedException {
        return watched(super.concatenate(path, parts, sources));
    }

    @Override
    public List<Placed> keepPlaced(List<FilePath> paths) {
        return super.keepPlaced(paths).stream()
                .map(placed -> placed.file() == null ? placed : new Placed(watched(placed.file()), null))
                .toList();
    }

    @Override
    public PendingFile keepDeleted(DeletedFile file) throws StorageException, InterruptedException {
        return watched(super.keepDeleted(file));
    }

    @Override
    public @Nullable PendingFile keepLinked(FileEntry source, FilePath target) throws StorageException {
        PendingFile linked = super.keepLinked(source, target);
        return linked == null ? null : watched(linked);
    }

    private PendingFile watched(PendingFile file) {
        return new ForwardingPending(file) {
            @Override
            public void close() {
                about(path());
                super.close();
            }
        };
    }

    @Override
    public void collect(Predicate<String> isRequested) throws StorageException {
        about(List.of());
        super.collect(isRequested);
    }
}
