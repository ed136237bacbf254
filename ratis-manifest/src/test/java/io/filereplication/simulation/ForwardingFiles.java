package io.filereplication.simulation;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Arrival;
import io.filereplication.disk.PartialFile;
import io.filereplication.store.LocalFiles;
import io.filereplication.store.PendingFile;
import io.filereplication.store.PromiseResult;
import io.filereplication.store.PublishedFile;
import io.filereplication.store.PutFile;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import java.util.function.ObjLongConsumer;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Local files that do what others do: the ground of those that do one thing otherwise. */
class ForwardingFiles implements LocalFiles {
    private final LocalFiles files;

    ForwardingFiles(LocalFiles files) {
        this.files = files;
    }

    @Override
    public Opening openVerified(FileEntry entry) throws StorageException {
        return files.openVerified(entry);
    }

    @Override
    public CompletableFuture<?> awaitChecksums(FileEntry entry) throws StorageException {
        return files.awaitChecksums(entry);
    }

    @Override
    public void buildChecksums(FileEntry entry, long bytesPerSecond) throws StorageException, InterruptedException {
        files.buildChecksums(entry, bytesPerSecond);
    }

    @Override
    public @Nullable PublishedFile published(FilePath path) {
        return files.published(path);
    }

    @Override
    public boolean isPublished(FileEntry entry) {
        return files.isPublished(entry);
    }

    @Override
    public boolean mayBePublished(FileEntry entry) {
        return files.mayBePublished(entry);
    }

    @Override
    public List<PublishedFile> page(@Nullable FilePath after, int limit) {
        return files.page(after, limit);
    }

    @Override
    public Presence lookUp(FileEntry entry) throws StorageException {
        return files.lookUp(entry);
    }

    @Override
    public boolean exists(FilePath path) throws StorageException {
        return files.exists(path);
    }

    @Override
    public boolean isDirectory(FilePath path) throws StorageException {
        return files.isDirectory(path);
    }

    @Override
    public void foreignFiles(ObjLongConsumer<String> visitor) throws StorageException {
        files.foreignFiles(visitor);
    }

    @Override
    public Presence verify(FileEntry entry, long bytesPerSecond) throws StorageException, InterruptedException {
        return files.verify(entry, bytesPerSecond);
    }

    @Override
    public void relayFailed(FileEntry entry) {
        files.relayFailed(entry);
    }

    @Override
    public boolean cannotRelay(FilePath path, Sha256 sha256) {
        return files.cannotRelay(path, sha256);
    }

    @Override
    public @Nullable Arrival arrival(FilePath path, Sha256 sha256, long sizeBytes) {
        return files.arrival(path, sha256, sizeBytes);
    }

    @Override
    public void doubt(FilePath path, Sha256 sha256) throws StorageException {
        files.doubt(path, sha256);
    }

    @Override
    public Opening open(FilePath path, Sha256 sha256, long sizeBytes) throws StorageException {
        return files.open(path, sha256, sizeBytes);
    }

    @Override
    public void unpublished(String prefix, Found each) throws StorageException {
        files.unpublished(prefix, each);
    }

    @Override
    public Map<FilePath, String> undeleted() {
        return files.undeleted();
    }

    @Override
    public void opened() throws StorageException {
        files.opened();
    }

    @Override
    public @Nullable String distrust() {
        return files.distrust();
    }

    @Override
    public @Nullable Journaled journaled() {
        return files.journaled();
    }

    @Override
    public void logEndedAt(@Nullable UUID history, long index) {
        files.logEndedAt(history, index);
    }

    @Override
    public Surplus surplus() throws StorageException {
        return files.surplus();
    }

    @Override
    public void trust() throws StorageException {
        files.trust();
    }

    @Override
    public PartialFile receive(FileEntry entry) throws StorageException {
        return files.receive(entry);
    }

    @Override
    public boolean hasSpace(long bytes) throws StorageException {
        return files.hasSpace(bytes);
    }

    @Override
    public boolean probeInodes(boolean hasWritten) {
        return files.probeInodes(hasWritten);
    }

    @Override
    public void spaceFreed() {
        files.spaceFreed();
    }

    @Override
    public Reclaimable reclaimable() throws StorageException {
        return files.reclaimable();
    }

    @Override
    public PartialFile prefetch(FileEntry upload) throws StorageException {
        return files.prefetch(upload);
    }

    @Override
    public PartialFile receive(FileEntry entry, PartialFile prefetched) throws StorageException {
        return files.receive(entry, prefetched);
    }

    @Override
    public List<Optional<StorageException>> keep(List<Whole> whole) {
        return files.keep(whole);
    }

    @Override
    public List<PromiseResult> promise(List<FileEntry> entries, Evidence evidence) {
        return files.promise(entries, evidence);
    }

    @Override
    public HashedCopy hashAndPromise(FileEntry entry, LongConsumer progress) throws StorageException {
        return files.hashAndPromise(entry, progress);
    }

    @Override
    public boolean isPublishable(FileEntry entry) {
        return files.isPublishable(entry);
    }

    @Override
    public long received(FileEntry entry) throws StorageException {
        return files.received(entry);
    }

    @Override
    public List<FileEntry> allPublished() {
        return files.allPublished();
    }

    @Override
    public Optional<FileEntry> link(List<FileEntry> entries, Path directory, Set<String> created)
            throws StorageException {
        return files.link(entries, directory, created);
    }

    @Override
    public void copyRootAccess(Path directory) {
        files.copyRootAccess(directory);
    }

    @Override
    public boolean linkFile(FileEntry entry, Path target) throws StorageException {
        return files.linkFile(entry, target);
    }

    @Override
    public Optional<FileEntry> linkUnchecked(List<FileEntry> entries, Path directory, Set<String> created)
            throws StorageException {
        return files.linkUnchecked(entries, directory, created);
    }

    @Override
    public void watchPublished(Consumer<FilePath> watcher) {
        files.watchPublished(watcher);
    }

    @Override
    public boolean hasUnregistered() {
        return files.hasUnregistered();
    }

    @Override
    public List<DeletedFile> displaced() {
        return files.displaced();
    }

    @Override
    public long lastSwitch() {
        return files.lastSwitch();
    }

    @Override
    public boolean hasDoubtedCopy(FilePath path, Sha256 sha256) {
        return files.hasDoubtedCopy(path, sha256);
    }

    @Override
    public boolean isKept(FileEntry entry) {
        return files.isKept(entry);
    }

    @Override
    public Changed publish(List<FileEntry> kept) {
        return files.publish(kept);
    }

    @Override
    public Changed change(List<FileEntry> kept, List<FilePath> removed, BooleanSupplier isDue) {
        return files.change(kept, removed, isDue);
    }

    @Override
    public List<Removal> remove(List<FilePath> paths) throws StorageException, InterruptedException {
        return files.remove(paths);
    }

    @Override
    public boolean recordTrashClaims() {
        return files.recordTrashClaims();
    }

    @Override
    public void snapshotInstalled() {
        files.snapshotInstalled();
    }

    @Override
    public void compared(List<FileEntry> gone, List<FileEntry> arrived) {
        files.compared(gone, arrived);
    }

    @Override
    public void watchKept(Consumer<FilePath> watcher) {
        files.watchKept(watcher);
    }

    @Override
    public void deregistered(List<FileEntry> entries, List<FileEntry> puts) {
        files.deregistered(entries, puts);
    }

    @Override
    public List<FilePath> leftovers() {
        return files.leftovers();
    }

    @Override
    public void collect(Predicate<String> isRequested) throws StorageException {
        files.collect(isRequested);
    }

    @Override
    public PutFile beginPut(FilePath path, long sizeHint) throws StorageException {
        return files.beginPut(path, sizeHint);
    }

    @Override
    public PendingFile concatenate(FilePath path, List<FileEntry> parts, Sources sources)
            throws IOException, StorageException, InterruptedException {
        return files.concatenate(path, parts, sources);
    }

    @Override
    public boolean isPutting() {
        return files.isPutting();
    }

    @Override
    public List<Placed> keepPlaced(List<FilePath> paths) {
        return files.keepPlaced(paths);
    }

    @Override
    public Stream<DeletedFile> deleted(String prefix) {
        return files.deleted(prefix);
    }

    @Override
    public boolean isInTrash(FileEntry entry) throws StorageException {
        return files.isInTrash(entry);
    }

    @Override
    public TrashStatus trash() {
        return files.trash();
    }

    @Override
    public Emptied emptyTrash(String path, Duration timeout) throws StorageException, InterruptedException {
        return files.emptyTrash(path, timeout);
    }

    @Override
    public PendingFile keepDeleted(DeletedFile file) throws StorageException, InterruptedException {
        return files.keepDeleted(file);
    }

    @Override
    public void attributesChanged(FileEntry entry) {
        files.attributesChanged(entry);
    }

    @Override
    public @Nullable PendingFile keepLinked(FileEntry source, FilePath target) throws StorageException {
        return files.keepLinked(source, target);
    }

    @Override
    public @Nullable PendingFile keepToCopy(FileEntry source, FilePath target) throws StorageException {
        return files.keepToCopy(source, target);
    }

    @Override
    public String scrub() {
        return files.scrub();
    }

    @Override
    public void recordScrub(String progress) throws StorageException {
        files.recordScrub(progress);
    }

    @Override
    public void close() {
        files.close();
    }

    @Override
    public void watchSwitches(Consumer<Switched> watcher) {
        files.watchSwitches(watcher);
    }

    @Override
    public long[] inodes(List<FileEntry> entries) {
        return files.inodes(entries);
    }
}
