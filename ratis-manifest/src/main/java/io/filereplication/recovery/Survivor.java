package io.filereplication.recovery;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.Problem.Code;
import io.filereplication.ReplicationFilter;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.DurableFiles;
import io.filereplication.disk.LocalDisk;
import io.filereplication.disk.Names;
import io.filereplication.disk.Trees;
import io.filereplication.ids.MemberName;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.NodeLog;
import io.filereplication.log.ProblemException;
import io.filereplication.log.Reasons;
import io.filereplication.manifest.FirstSnapshot;
import io.filereplication.manifest.LogOwner;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.RaftDirectory;
import io.filereplication.store.Store;
import io.filereplication.store.StoreHost;
import io.filereplication.store.StoredJournal;
import io.filereplication.time.ThreadScheduler;
import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.FileChannel;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.UserPrincipal;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.util.SizeInBytes;
import org.jspecify.annotations.Nullable;

/** The directories of a stopped member, locked against a start of the node. Not thread-safe. */
public final class Survivor implements AutoCloseable {
    /**
     * The new log begins this many entries after the old one. Other members may have had later entries, and a client
     * that knows a version from those must not meet the same version with another content.
     */
    static final long INDEX_GAP = 1_000_000;

    /** Below the storage root: kept files that may belong to log entries which this node never got. */
    static final String UNCLAIMED = Names.OWN + "/unclaimed";

    private final RaftPeer self;
    private final GroupId group;
    private final Path storageRoot;
    private final Path directory;
    private final LogReplacement replacement;
    /** Null if no node has used the storage root. */
    private @Nullable Disk disk;

    private @Nullable FileChannel raftLock;

    /** {@code afterStep} runs after each change of the disk; tests crash there. */
    Survivor(RaftPeer self, GroupId group, Path storageRoot, Path raft, Runnable afterStep) {
        this.self = self;
        this.group = group;
        this.storageRoot = storageRoot;
        this.directory = raft.resolve(group.value().toString());
        this.replacement = new LogReplacement(directory, afterStep);
    }

    /**
     * Touches nothing yet. {@code raft} contains the group's Raft directory. If {@code self} has no address, the log
     * has it.
     */
    public Survivor(RaftPeer self, GroupId group, Path storageRoot, Path raft) {
        this(self, group, storageRoot, raft, () -> {});
    }

    /** The state of the node before the recovery. {@code RecoveryReport} describes the values. */
    public record Findings(
            String history,
            long lastTerm,
            long lastIndex,
            long commitIndex,
            long filesIndex,
            List<String> members,
            long files,
            long bytes,
            List<FilePath> missing,
            List<String> warnings,
            @Nullable Path oldLog) {}

    /** Completes a recovery that was interrupted after its commit, and discards one that was interrupted before. */
    public void finishInterrupted() throws IOException {
        if (replacement.hasStagedFiles()) {
            lock();
            replacement.discard();
        }
        if (replacement.isUnfinished()) {
            requireOwner();
            try {
                replacement.finish(this::trust);
            } catch (IOException e) {
                throw incomplete(e);
            }
        }
    }

    /**
     * Reads the node's state, and replaces its log if {@code force} is true. {@code maxEntry} is the size of the
     * largest log entry. The new log belongs to {@code name}, whoever owned the old one.
     */
    public Findings recover(MemberName name, ReplicationFilter filter, SizeInBytes maxEntry, boolean force)
            throws IOException {
        requireDirectory(
                "Raft directory", directory.resolveSibling(".").normalize().toAbsolutePath());
        lock();
        if (!Trees.exists(directory) && Trees.isDirectory(RaftDirectory.removed(directory))) {
            throw new IOException("The file group was removed from this server, and its log is in "
                    + RaftDirectory.removed(directory)
                    + ": start the server, which brings the group back. Recover only if it then has no quorum");
        }
        // Replacing the log once more would set the new log aside, and name it as the old one.
        Path oldLog = replacement.isUnfinished() ? replacement.lastAside() : null;
        if (oldLog != null && !force) {
            throw new ProblemException(
                    Code.RECOVERY_INTERRUPTED.problem("A recovery of " + directory
                            + " was interrupted: start the node or recover it again, which completes the recovery"),
                    null);
        }
        try {
            if (!force) {
                return examine(filter, maxEntry, false, null);
            }
            finishInterrupted();
            Findings findings = examine(filter, maxEntry, oldLog == null, oldLog);
            finishInterrupted();
            if (oldLog == null) { // An interrupted recovery may have been that of another name.
                claim(name);
            }
            return findings;
        } catch (StorageException e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    private void claim(MemberName name) throws IOException {
        try {
            new LogOwner(name, id()).claim(directory);
        } catch (IOException e) {
            throw incomplete(e);
        }
    }

    private Findings examine(
            ReplicationFilter filter, SizeInBytes maxEntry, boolean commits, @Nullable Path replacedLog)
            throws IOException, StorageException {
        StoredJournal journal = disk == null
                ? StoredJournal.EMPTY
                : StoredJournal.read(disk, group, NodeLog.of(id(), group, System::nanoTime));
        StoredLog log = StoredLog.read(directory, group, maxEntry);
        Manifest logged = log.manifest();
        UUID history = logged.history();
        if (history == null && journal.published().isEmpty()) {
            throw new IOException("There is nothing to recover: " + directory + " has no usable log, and " + storageRoot
                    + " has no published files. Check the group and the directories, or choose another member");
        }
        RaftPeer peer = self.getAddress() != null
                ? self
                : log.member(self.getId())
                        .orElseThrow(() -> new IOException("The log in " + directory + " has no address of " + id()
                                + ": name the peer with its addresses, the group " + group.value()
                                + ", and both directories"));
        RecoveredManifest recovered = new RecoveredManifest(logged, journal, filter);
        Collection<FileEntry> entries = recovered.entries();
        List<String> warnings = new ArrayList<>(log.warnings());
        warnings.addAll(recovered.warnings());
        if (!log.members().isEmpty() && !log.members().contains(id().value())) {
            warnings.add(id() + " is not among the members in this log: check the node's id");
        }
        if (RaftIds.isListener(peer)) {
            warnings.add(id()
                    + " is a listener, so no put has waited for it, and it may lack files that a voter has. The recovery makes it"
                    + " a voter: set node.role = voter before its start");
        }
        Set<String> unclaimed = unclaimed(entries, journal);
        if (!unclaimed.isEmpty()) {
            warnings.add(
                    "Kept files without a log entry on this node: " + unclaimed.size() + ". Another member may have"
                            + " the entries. The recovery saves these files in " + storageRoot.resolve(UNCLAIMED));
        }
        List<FilePath> missing = missing(entries, journal);
        Path oldLog = replacedLog;
        if (commits) {
            long last = entries.stream()
                    .mapToLong(entry -> entry.lsn().index())
                    .reduce(Math.max(log.highestIndex(), journal.appliedIndex()), Math::max);
            TermIndex at = TermIndex.valueOf(log.term() + 1, last + INDEX_GAP);
            requireOwner();
            try {
                save(unclaimed);
                replacement.commit(
                        peer,
                        at,
                        recovered.matchesFiles(),
                        out -> FirstSnapshot.write(logged, UUID.randomUUID(), at.getIndex(), entries, out));
            } catch (IOException e) {
                throw notCommitted(at, e);
            }
            oldLog = replacement.aside(at.getIndex());
        }
        return new Findings(
                history == null ? journal.history() : history.toString(),
                log.term(),
                logged.appliedIndex(),
                log.commitIndex(),
                recovered.filesIndex(),
                log.members(),
                entries.size(),
                entries.stream().mapToLong(FileEntry::sizeBytes).sum(),
                missing,
                warnings,
                oldLog);
    }

    /** Frees the space of the new log, because the usual cause is a full disk. */
    private IOException notCommitted(TermIndex at, IOException cause) {
        if (replacement.isUnfinished()) {
            return incomplete(cause);
        }
        try {
            replacement.abort(at.getIndex());
        } catch (IOException e) {
            cause.addSuppressed(e);
        }
        return new IOException(
                "Cannot recover " + directory + ": " + Reasons.of(cause)
                        + ". The old log is unchanged. Make sure that this directory and " + storageRoot
                        + " are writable and have free space, then recover again",
                cause);
    }

    private IOException incomplete(IOException cause) {
        return new IOException(
                "The recovery of " + directory + " is not complete: " + Reasons.of(cause)
                        + ". Remove the cause, then start the node or recover again",
                cause);
    }

    /**
     * Returns the paths whose content is neither published nor kept. Compares sizes and the journal, and hashes no
     * file.
     */
    private List<FilePath> missing(Collection<FileEntry> entries, StoredJournal journal) throws StorageException {
        Map<FilePath, FileEntry> published = new HashMap<>();
        journal.published().forEach(entry -> published.put(entry.path(), entry));
        List<FilePath> missing = new ArrayList<>();
        for (FileEntry entry : entries) {
            boolean isAtPath = published.getOrDefault(entry.path(), entry).hasContentOf(entry)
                    && hasFile(entry.path().value(), entry);
            if (!isAtPath && !hasFile(Names.inKept(Names.of(entry)), entry)) {
                missing.add(entry.path());
            }
        }
        return missing;
    }

    private boolean hasFile(String name, FileEntry entry) throws StorageException {
        Disk.Seen seen = disk == null ? null : disk.stat(name);
        return seen != null && seen.isFile() && seen.stamp().sizeBytes() == entry.sizeBytes();
    }

    /**
     * Returns the kept files that are neither registered nor deleted. The quorum that holds a file need not be the
     * quorum that has its log entry, so such a file can be the last copy of an acknowledged put. The collector would
     * delete it.
     */
    private Set<String> unclaimed(Collection<FileEntry> entries, StoredJournal journal) throws IOException {
        Set<String> names = new HashSet<>();
        for (Path file : RaftDirectory.list(storageRoot.resolve(Names.KEPT), "*")) {
            String name = String.valueOf(file.getFileName());
            if (Names.isOwn(Names.KEPT, name) && !name.startsWith(Names.FOREIGN)) {
                names.add(name);
            }
        }
        if (!names.isEmpty()) {
            entries.forEach(entry -> names.remove(Names.of(entry)));
            journal.deleted().forEach(file -> names.remove(Names.of(file.entry())));
        }
        return names;
    }

    private void save(Set<String> kept) throws IOException {
        if (kept.isEmpty()) {
            return;
        }
        Path saved = Files.createDirectories(storageRoot.resolve(UNCLAIMED));
        for (String name : kept) {
            Path source = storageRoot.resolve(Names.inKept(name));
            try {
                Files.createLink(saved.resolve(name), source);
            } catch (FileSystemException noLinksOrRepeated) {
                Files.copy(source, saved.resolve(name), StandardCopyOption.REPLACE_EXISTING);
                DurableFiles.LOCAL.sync(saved.resolve(name));
            }
        }
        DurableFiles.LOCAL.syncAll(saved, storageRoot.resolve(Names.OWN));
    }

    /** Writes the history of {@code snapshot} into the journal, as {@code verify --accept} does. */
    private void trust(Path snapshot) throws IOException {
        Disk opened = disk;
        if (opened == null) {
            return;
        }
        Manifest manifest = new Manifest(group);
        try (InputStream in = Files.newInputStream(snapshot)) {
            manifest.loadSnapshot(in);
        }
        // Closing the store also closes the disk, and so unlocks the storage root.
        disk = null;
        try (opened;
                ThreadScheduler scheduler = new ThreadScheduler(id() + "-recovery", 1)) {
            StoreHost host = new StoreHost(
                    group,
                    id(),
                    manifest,
                    entry -> true,
                    round -> CompletableFuture.failedFuture(new IllegalStateException("The node is stopped")),
                    scheduler,
                    InstantSource.system());
            try (Store store = Store.open(opened, host, 1)) {
                store.trust();
            }
        } catch (StorageException e) {
            throw new IOException(e.getMessage(), e);
        }
        lock();
    }

    /** The storage root comes first, because only its lock is safe to try within the process of a running node. */
    private void lock() throws IOException {
        requireDirectory("storage root", storageRoot);
        if (disk == null && Trees.isDirectory(storageRoot.resolve(Names.OWN))) {
            try {
                disk = LocalDisk.open(storageRoot);
            } catch (StorageException e) {
                throw e.kind() == StorageException.Kind.BUSY
                        ? running(storageRoot)
                        : new IOException(e.getMessage(), e);
            }
        }
        Path lockFile = directory.resolve("in_use.lock");
        if (raftLock == null && Trees.exists(lockFile)) {
            raftLock = FileChannel.open(lockFile, StandardOpenOption.WRITE);
            try {
                if (raftLock.tryLock() == null) {
                    throw running(directory);
                }
            } catch (OverlappingFileLockException e) {
                throw running(directory);
            }
        }
    }

    private static IOException running(Path used) {
        return new IOException("A running node uses " + used + ": stop the node first. Nothing was changed");
    }

    private static void requireDirectory(String what, Path path) throws IOException {
        if (!Trees.isDirectory(path)) {
            throw new IOException("The " + what + " " + path
                    + " does not exist: use the settings of the node. If the directory is lost, create an empty one");
        }
    }

    /** Rejects another user, usually root, because the node could not write to the files of that user. */
    private void requireOwner() throws IOException {
        Path owned = Files.isDirectory(directory) ? directory : storageRoot.resolve(Names.OWN);
        UserPrincipal owner = Files.getOwner(owned);
        Path probe = Files.createTempFile(owned, "owner", null);
        try {
            if (!Files.getOwner(probe).equals(owner)) {
                throw new IOException(owned + " belongs to the user " + owner.getName() + ": recover as that user");
            }
        } finally {
            Files.delete(probe);
        }
    }

    private NodeId id() {
        return RaftIds.nodeId(self);
    }

    /** Unlocks the directories. */
    @Override
    public void close() throws IOException {
        if (disk != null) {
            disk.close();
        }
        if (raftLock != null) {
            raftLock.close();
        }
    }
}
