package io.filereplication.failover;

import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FollowedViews;
import io.filereplication.InvalidFilePathException;
import io.filereplication.StorageException;
import io.filereplication.disk.Trees;
import io.filereplication.log.Reasons;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One token, and the engine that was opened after it. After any failure, close the tenure: its engine may differ from
 * the published files. The next token also fences a commit whose outcome is unknown. Not thread-safe.
 *
 * <p>A log of a {@link LogEngine} is useless without all earlier files. So a write is acknowledged only if no other
 * program has changed a file below the prefix between the last listing and the write's commit.
 */
final class Tenure<E> implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Tenure.class);
    private static final Duration CHECKOUT_TIMEOUT = Duration.ofMinutes(1);
    private static final int MAX_REPAIRS = 3;

    private final Instance instance;
    private final WatchedEngine<E> engine;
    private final FileEntry token;
    private final KnownFiles known = new KnownFiles();
    private final PrefixWatch watch;
    private final Runnable endWatch;

    /** The immutable files that the next commit puts, by their names. */
    private final Map<String, CheckpointFile> unpublished = new HashMap<>();
    /** The time of the file system when these files had been read. */
    private FileTime readAt = FileTime.fromMillis(0);

    private @Nullable E opened;

    /** {@code token} must be committed. Call {@link #open} or {@link #restore} next. */
    Tenure(Instance instance, WatchedEngine<E> engine, FileEntry token) {
        this.instance = instance;
        this.engine = engine;
        this.token = token;
        watch = new PrefixWatch(instance.prefix());
        endWatch = engine.keepsLogs() ? instance.files().leadership().listen(watch) : () -> {};
    }

    FileEntry token() {
        return token;
    }

    E engine() {
        return Objects.requireNonNull(opened);
    }

    /** Checks out the last checkpoint, and opens the engine. */
    void open(FollowedViews views) throws Exception {
        instance.clear();
        Path work = Files.createDirectory(instance.work());
        List<FileEntry> files;
        try (FollowedViews.Lease lease = views.acquireCurrent(CHECKOUT_TIMEOUT)) {
            if (lease.view().excluded() > 0) {
                throw new IOException(
                        "This node's filter excludes " + lease.view().excluded() + " of the files below "
                                + instance.prefix() + ": let every voter store all of them");
            }
            files = lease.view().files();
            checkOut(files, work);
        }
        opened = engine.open(work);
        watch.compare(engine.skippedFiles(engine()), files);
    }

    private void checkOut(List<FileEntry> files, Path work) throws IOException, StorageException {
        FileTime now = emptyTemporary();
        Set<String> directories = new HashSet<>();
        for (FileEntry file : files) {
            String name = instance.nameOf(file);
            Path target = Trees.createParents(work, name, directories);
            if (engine.isImmutable(name)) {
                // Not a link to the view, which has the damaged file for a moment after a repair.
                CheckpointFile link = CheckpointFile.stat(name, instance.files().link(file, target));
                known.addLink(link, file);
                known.add(link, file, now);
            } else {
                try (InputStream verified = instance.files().open(file).newInputStream()) {
                    Files.copy(verified, target);
                }
            }
        }
    }

    /**
     * Opens the engine on copies of {@code backup}, and lets {@code change} replace the registered files with them. It
     * puts even the files that are registered already, because their bytes may be lost.
     */
    void restore(List<CheckpointFile> backup, FileChange change) throws Exception {
        instance.clear();
        Path work = Files.createDirectory(instance.work());
        Set<String> directories = new HashSet<>();
        List<CheckpointFile> copies = new ArrayList<>();
        Map<String, FileEntry> obsolete = registeredByName();
        for (CheckpointFile file : backup) {
            Path copy = Trees.createParents(work, file.name(), directories);
            try (InputStream in = Files.newInputStream(file.path())) {
                Files.copy(in, copy); // a copy of the path would be read-only, like the backup
            }
            copies.add(CheckpointFile.stat(file.name(), copy));
            obsolete.remove(file.name());
        }
        fill(change, copies, obsolete.values());
        opened = engine.open(work);
    }

    /** Adds the writes since the last commit to {@code change}. */
    void addWrites(FileChange change) throws Exception {
        // Readers use the views, which wait for the log themselves.
        LogEngine.Sink sink = (name, log) -> change.publishInBackground(put(change, name, log));
        if (needsRepair() || !engine.addLog(engine(), sink)) {
            addCheckpoint(change);
        }
    }

    private boolean needsRepair() {
        return engine.keepsLogs() && watch.isDisturbed();
    }

    /**
     * Commits a new base if another program has changed the files of a {@link LogEngine}. Returns false if such changes
     * continue. The engine then still has all writes, so keep the tenure.
     */
    boolean repair() throws Exception {
        for (int repairs = 0; repairs < MAX_REPAIRS && needsRepair(); repairs++) {
            try (FileChange change = instance.files().change()) {
                addCheckpoint(change);
                commit(change);
            }
        }
        return !needsRepair();
    }

    /** Lets the engine make a checkpoint, and adds its difference from the registered files to {@code change}. */
    private void addCheckpoint(FileChange change) throws Exception {
        if (needsRepair()) {
            LOG.warn("Another program has changed files below {}, so the writer replaces them", instance.prefix());
        }
        Path checkpoint = engine.checkpoint(engine(), instance.temporary().resolve("scratch"));
        FileTime now = Files.getLastModifiedTime(instance.temporary());
        Map<String, FileEntry> obsolete = registeredByName();
        List<CheckpointFile> changed = new ArrayList<>();
        for (CheckpointFile file : CheckpointFile.list(checkpoint)) {
            FileEntry registered = obsolete.remove(file.name());
            if (registered != null && engine.isImmutable(file.name()) && known.isPublished(file, registered)) {
                known.add(file, registered, now);
            } else {
                changed.add(file);
            }
        }
        known.remove(obsolete.keySet());
        fill(change, changed, obsolete.values());
    }

    private Map<String, FileEntry> registeredByName() {
        watch.reset();
        Map<String, FileEntry> files = new HashMap<>();
        instance.registered().forEach(file -> files.put(instance.nameOf(file), file));
        return files;
    }

    private void fill(FileChange change, List<CheckpointFile> puts, Collection<FileEntry> deletes)
            throws IOException, StorageException {
        try {
            change.expect(instance.token(), token); // counts towards the limits
            deletes.forEach(file -> change.delete(file.path()));
            for (CheckpointFile file : puts) {
                put(change, file.name(), file.path());
            }
        } catch (InvalidFilePathException e) {
            throw e;
        } catch (IllegalArgumentException _) {
            // The advice of that exception, to split the change, is no use for an engine.
            throw new IOException("The checkpoint changes " + (puts.size() + deletes.size())
                    + " files, but it must change fewer than 10,000, whose paths fit into one log entry:"
                    + " let the engine keep fewer and larger files");
        }
        for (CheckpointFile file : puts) {
            if (engine.isImmutable(file.name())) {
                unpublished.put(file.name(), file);
            }
        }
        readAt = emptyTemporary();
    }

    private FilePath put(FileChange change, String name, Path source) throws IOException, StorageException {
        FilePath path = FilePath.of(instance.prefix() + name);
        change.put(path, source);
        watch.expect(path);
        return path;
    }

    /** Returns the present time of the file system, whose clock is coarser than Java's. */
    private FileTime emptyTemporary() throws IOException {
        Trees.delete(instance.temporary());
        return Files.getLastModifiedTime(Files.createDirectory(instance.temporary()));
    }

    /** Commits {@code change}, which may be empty, unless the token has been replaced. */
    void commit(FileChange change) throws IOException, StorageException, InterruptedException {
        for (FileEntry entry : change.expect(instance.token(), token).commit()) {
            CheckpointFile file = unpublished.remove(instance.nameOf(entry));
            if (file != null) {
                known.add(file, entry, readAt);
            }
        }
    }

    @Override
    public void close() {
        endWatch.run();
        try {
            if (opened != null) {
                engine.close(opened);
            }
        } catch (Throwable e) {
            LOG.warn("The engine of {} has failed to close", instance.prefix(), e);
        }
        try {
            instance.clear(); // the links would keep the space of the files that the next writer deletes
        } catch (IOException e) {
            LOG.warn("Cannot delete the files of the engine of {}: {}", instance.prefix(), Reasons.of(e));
        }
    }
}
