package io.filereplication;

import io.filereplication.ChangeRefusedException.Reason;
import java.io.IOException;
import java.nio.channels.ReadableByteChannel;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The client API of one node: puts, deletes, lists and reads the files of the cluster, and waits for their replication.
 *
 * <p>Works on every node, leader or not. Reads use this node's manifest and disk, which may lag behind the cluster.
 * After {@link #awaitCurrent}, reads show everything that was committed before that call.
 *
 * <p>No read shows a part of a change. Methods that take a prefix skip the files below {@link FilePath#HIDDEN_PREFIX},
 * unless the prefix begins with it. A prefix that no path can have, such as {@code /geo/}, matches no file, and the
 * node logs a warning.
 *
 * <p><b>Durability:</b> when a put returns, a quorum of the voters holds the bytes durably, and the log entry is
 * committed. Losing any minority of the disks loses nothing. {@link FileChange#copies} sets another write quorum.
 *
 * <p><b>Rules for all calls,</b> also those of {@link FileChange}, {@link FollowedViews} and {@code ReplicatedGroup}:
 *
 * <ol>
 *   <li><b>The call ends.</b> A call with a timeout keeps trying for that long, and no longer. A future without one
 *       completes when the node closes, at the latest.
 *   <li><b>A call that can never succeed fails at once,</b> and names the cause: this node is closed, is drained, has
 *       learned that it is not a member or has lost its log, and does not join by itself, cannot write its log, needs a
 *       newer build, or has removed the group.
 *   <li><b>A write that was never sent says that it had no effect,</b> with {@link ChangeRefusedException} or
 *       {@link TooFewCopiesException}. It fails with {@link OutcomeUnknownException} only if the log may have the
 *       change. If the node closes before it knows more, {@link OutcomeUnknownException#later} fails, and says how to
 *       find out.
 *   <li><b>The callbacks of futures never run on a thread that the node needs.</b> They may block, and may call this
 *       object. A callback can wait for a chain of any length that it has started, if its stages do not block.
 * </ol>
 *
 * <p><b>Order:</b> the writes of a path take effect in the order of their calls. {@link #putAsync},
 * {@link #registerAsync}, {@link #deleteAsync} and {@link FileChange#commitAsync} take their place at that call, for
 * all their written paths at once. Later writes of these paths through this object, also blocking ones, enter the log
 * only after the log has decided the earlier ones, or they have failed. Their bytes travel meanwhile. Blocking calls,
 * open changes, trees and S3 requests delay no other write.
 *
 * <p><b>Threads:</b> thread-safe. A {@link ManifestListener} must not call a blocking method, because it would
 * deadlock: such a call throws {@link IllegalStateException}. A group runs 256 callbacks at once, and has a reserve of
 * 256 threads for the calls that your threads make meanwhile. The chains of callbacks have threads of their own, down
 * to four levels of callbacks that start other blocking callbacks. A stage on another executor counts as your thread,
 * except in {@code thenComposeAsync} of a future from this API. Further callbacks wait in the heap, including those of
 * {@link FollowedViews#onNewView}, so a callback must not wait for an unrelated one. After 30 s without a free thread,
 * the node reports {@link Problem.Code#CALLBACKS_STALLED}. Replication, views and timeouts continue. Meanwhile
 * {@code get} and {@code join} of a returned future still end in time, but may run that future's callbacks on the
 * calling thread.
 *
 * <p><b>Errors:</b> {@link StorageException} reports a problem with this node's disk, or that the node has closed it.
 * Its kind {@link StorageException.Kind#BUSY} also reports that a read has waited in vain for a quorum.
 *
 * <p><b>Cancelling:</b> to give up a put, a delete or a commit, cancel its future or interrupt its blocking call. The
 * change has no effect unless this node has already sent it to the log. If so, it may still take effect, with the usual
 * durability, but never after a change that this node begins later. A cancelled future does not tell which case
 * applies. A cancelled {@link #registerTreeAsync} finishes the files that it has begun.
 *
 * <p>Later releases may add methods to this interface, to {@link FileChange} and to {@link FollowedViews}. In tests,
 * use or extend {@code InMemoryFileReplication} instead of implementing them.
 */
public interface FileReplication {
    /**
     * Puts {@code source} into the cluster as {@code path}, and replaces the file that is registered there. Readers see
     * the old version until Raft has committed the new one. Blocks until the file is registered, and then up to 30 s
     * until it is published here; see {@link FileChange#commit}.
     *
     * <p>A put of the bytes that the path already has renews the file; see {@link FileEntry#createdAt}.
     *
     * <p>No program may write to the source meanwhile; see {@link FileChange#put(FilePath, Path, Attributes)}.
     */
    FileEntry put(FilePath path, Path source, Attributes attributes)
            throws IOException, StorageException, InterruptedException;

    /** Like {@link #put(FilePath, Path, Attributes)} with {@link Attributes#NONE}. */
    default FileEntry put(FilePath path, Path source) throws IOException, StorageException, InterruptedException {
        return put(path, source, Attributes.NONE);
    }

    /**
     * Like {@link #put(FilePath, Path, Attributes)}, but reads the bytes from a channel up to its end. Does not close
     * the channel.
     */
    FileEntry put(FilePath path, ReadableByteChannel source, Attributes attributes)
            throws IOException, StorageException, InterruptedException;

    /**
     * Like {@link #put(FilePath, Path, Attributes)}, but copies the source on a worker. The put stores the file that
     * {@code source} names at this call. If that file is replaced, changed or deleted before the worker has read it,
     * the put fails with {@link StorageException.Kind#CHANGED}. To use the name again at once, call
     * {@link FileChange#put} and {@link FileChange#commitAsync} instead.
     *
     * <p>The calling thread stats the source, and reads it once if it has at most 32 MiB and was written in the last
     * two seconds.
     */
    CompletableFuture<FileEntry> putAsync(FilePath path, Path source, Attributes attributes);

    /**
     * Deletes the file at {@code path} on every node, even while others keep writing it. Blocks.
     *
     * @return true if a file was registered. If other writes overtake the delete three times, and this node then skips
     *     its log entry by installing a snapshot, the result is true in any case
     */
    boolean delete(FilePath path) throws IOException, StorageException, InterruptedException;

    /** Like {@link #delete}, but does not block. */
    CompletableFuture<Boolean> deleteAsync(FilePath path);

    /** Begins an atomic change of several files. */
    FileChange change();

    /**
     * Commits and closes a change that was made from reads without {@link #awaitCurrent}, if {@code condition} is true
     * on the current manifest. This is faster than waiting before those reads, because the round trip runs beside the
     * replication of the bytes. Blocks like {@link FileChange#commitAsync}. This is no fence, because a change that is
     * committed after the check goes unnoticed: only {@link FileChange#expect} is atomic. Like a blocking call, it
     * delays no later write.
     *
     * @param condition called at most once, on a thread of the plugin. It may read the manifest, and must not block
     * @return fails with a {@link ChangeRefusedException}: {@code CONFLICT} if the condition is false, {@code NOT_SENT}
     *     without a quorum
     */
    @Internal
    default CompletableFuture<List<FileEntry>> commitIf(FileChange change, BooleanSupplier condition) {
        return awaitCurrent()
                .handle((current, failure) -> Optional.ofNullable(failure))
                .thenCompose(failure -> {
                    try (change) {
                        if (failure.isEmpty() && condition.getAsBoolean()) {
                            return change.commitAsync();
                        }
                        Reason reason = failure.isEmpty() ? Reason.CONFLICT : Reason.NOT_SENT;
                        String why = failure.map(cause -> "was not checked: " + cause.getMessage())
                                .orElse("is false");
                        return CompletableFuture.failedFuture(
                                new ChangeRefusedException(reason, "The condition of the change " + why, Map.of()));
                    }
                });
    }

    /**
     * Registers the file that already exists at {@code path} below the storage root. Runs on a worker. See
     * {@link FileChange#register}.
     */
    CompletableFuture<FileEntry> registerAsync(FilePath path, Attributes attributes);

    /**
     * Registers all unregistered files that already exist below the storage root and whose paths begin with
     * {@code prefix}. Registered paths are left alone. The time is mostly spent on hashing. After an interruption, call
     * this method again: it does not hash registered files again.
     *
     * <p>Uses about 200 bytes of memory for each unregistered file.
     */
    CompletableFuture<TreeResult> registerTreeAsync(String prefix, Attributes attributes);

    /**
     * The result of {@link #registerTreeAsync}.
     *
     * @param registered files that are newly registered
     * @param skipped files whose path was already registered, or was registered by another node first
     * @param failed files that are still unregistered, and directories that cannot be read
     * @param failures the reasons for the first 100 failed files
     */
    record TreeResult(long registered, long skipped, long failed, Map<FilePath, Throwable> failures) {
        public TreeResult {
            failures = Map.copyOf(failures);
        }
    }

    /** Returns the entry of {@code path} in this node's manifest, or null. */
    @Nullable
    FileEntry get(FilePath path);

    /**
     * Returns up to {@code limit} entries of this node's manifest whose paths begin with {@code prefix} and come after
     * {@code after} (null: from the start). The entries are those of one log index, in the order of the paths' UTF-8
     * bytes. The limit has no maximum, so a shorter result is complete.
     */
    List<FileEntry> list(String prefix, @Nullable FilePath after, int limit);

    /**
     * Like {@link #list(String, FilePath, int)}, but returns only the first file of each directory below
     * {@code prefix}, and does not scan the others. With the files {@code a/1}, {@code a/b/1}, {@code a/b/2} and
     * {@code a/c}, {@code list("a/", "/", "", 10)} returns {@code a/1}, {@code a/b/1} and {@code a/c}.
     *
     * @param delimiter any text. Its first occurrence after the prefix ends the name of a directory. Empty: returns all
     *     files
     * @param after any text; empty: from the start. If it lies in a directory or names one, that directory is skipped
     */
    List<FileEntry> list(String prefix, String delimiter, String after, int limit);

    /**
     * Opens this node's copy of {@code path} for reading. The open file keeps showing the same version until it is
     * closed. The file may not have its path below the storage root yet; see {@link #link} and {@link #awaitLocal}.
     *
     * <p>If the node has lost the checksums of a file above 1 MiB, for example in a power loss, the call waits until
     * the node has hashed the file. An interrupt ends the wait, and the hash continues.
     *
     * @throws FileNotRegisteredException if the manifest has no such file
     * @throws FileNotLocalException if this node does not have the bytes yet
     */
    OpenFile open(FilePath path) throws IOException, StorageException;

    /**
     * Opens this node's copy of exactly this content. A file that was replaced or deleted meanwhile can be opened while
     * this node keeps its bytes.
     *
     * @throws FileNotLocalException if this node does not have the bytes
     */
    OpenFile open(FileEntry entry) throws IOException, StorageException;

    /**
     * Completes when {@link #open(FileEntry)} need not wait for a hash, which is usually at once. Blocks only while it
     * looks for the checksums. Fails with {@link java.util.concurrent.TimeoutException} after {@code timeout}, and the
     * hash continues. The callbacks must not block, because they run on a thread of the plugin.
     */
    @Internal
    default CompletableFuture<Void> awaitChecksums(FileEntry entry, Duration timeout) throws StorageException {
        return CompletableFuture.completedFuture(null);
    }

    /**
     * Opens the version of {@code path} that is current at this call, or a later one, on whichever member it was
     * written. Waits as {@link #awaitCurrent} does, and then for the bytes, which this node pulls first. A path that is
     * replaced all the time does not starve the caller. {@link OpenFile#entry} tells which version was opened.
     *
     * <pre>{@code
     * try (OpenFile file = files.openCurrent(path, Duration.ofSeconds(30))) {
     *     file.newInputStream().transferTo(out);
     * }
     * }</pre>
     *
     * @param timeout covers the whole call
     * @throws FileNotRegisteredException if there is no such file, or if it is deleted before its bytes arrive
     * @throws FileNotLocalException if the bytes are missing or still being hashed after {@code timeout}, or at once if
     *     this node's filter excludes the file
     * @throws StorageException of the kind {@link StorageException.Kind#BUSY} if no quorum has replied after
     *     {@code timeout}
     */
    default OpenFile openCurrent(FilePath path, Duration timeout)
            throws IOException, StorageException, InterruptedException {
        return new CurrentVersion(this, path, timeout, entry -> verify(entry, 0) == Verified.UNWANTED)
                .openAfter(awaitCurrent());
    }

    /**
     * Gives this node's copy of exactly this content a path, for a reader that cannot use {@link #open(FileEntry)},
     * such as SQLite. Creates the hard link {@code target}, which stays valid until you delete it, even if the file is
     * replaced or deleted, or the node closes. Needs no leader, and does not wait for missing bytes.
     *
     * <p>The link is read-only, because it shares its bytes with this node's copy. A deleted file uses disk space until
     * you delete the link. The link is not fsynced, and a repair of the node's copy does not change it, so create it
     * again after a restart.
     *
     * @param target must not exist yet; in an existing directory outside the storage root, on the same mount
     * @return {@code target}
     * @throws FileNotLocalException if this node does not have the bytes
     * @throws StorageException if {@code target} cannot be created; of the kind {@link StorageException.Kind#NO_LINKS}
     *     if it is on another mount
     */
    Path link(FileEntry entry, Path target) throws IOException, StorageException;

    /**
     * Creates a directory with the files of the manifest at one log index: those whose paths begin with {@code prefix},
     * except the files that this node's {@link ReplicationFilter} excludes. Later puts and deletes do not change the
     * directory. The files are hard links under the same paths. If the prefix is a valid path and a slash, that
     * directory exists even without files.
     *
     * <p>The index is one that this node applies during the call; call {@link #awaitCurrent} first to see all committed
     * changes. Blocks until the files of that index are on this node. This node fetches them even if later changes
     * replace them, so writers need not pause.
     *
     * <p>After a restart, the first view waits for a leader. After 10 s without one, a member whose files are exactly
     * those of its own log makes a view of these files. That view can be older than one before the restart. A node
     * makes no such view while it joins, if it knows of its removal, or if its storage root is in doubt.
     *
     * <p>The files are read-only, and {@code directory} gets the group and the access bits of the storage root. Deleted
     * files use disk space until you delete the directory. This node goes on publishing files while it makes the links.
     *
     * <p>If a program has replaced a file below the storage root, the view may have to wait until that file is
     * registered, or until a scan has repaired the path.
     *
     * @param directory must not exist yet; outside the storage root, on the same mount
     * @throws StorageException of the kind {@link StorageException.Kind#BUSY} if, after {@code timeout}, a file is
     *     missing, this node still needs a leader after its start, or it has unregistered files of another history
     */
    View view(String prefix, Path directory, Duration timeout) throws StorageException, InterruptedException;

    /**
     * The content of a view.
     *
     * @param logIndex the view shows the manifest after this log entry
     * @param files the entries of the files in the view, in path order
     * @param excluded the number of entries with the prefix that this node's filter excludes
     */
    record View(long logIndex, List<FileEntry> files, long excluded) {
        public View {
            files = List.copyOf(files);
        }
    }

    /**
     * Keeps a {@linkplain #view view} of {@code prefix} up to date until the result is closed. Does not wait for the
     * first view.
     *
     * <p>The views are in a new subdirectory of {@code directory}, so several callers and processes may name the same
     * one. This call deletes the subdirectories that killed processes have left there, and nothing else. If it creates
     * {@code directory}, that directory gets the group and the access bits of the storage root.
     *
     * @param directory is created if necessary; outside the storage root, on the same mount
     * @throws StorageException if no directory can be created there
     */
    FollowedViews follow(String prefix, Path directory) throws StorageException;

    /**
     * Returns a number that changes whenever files are registered, deleted, published or removed on this node, also
     * across restarts. When it changes, a new {@link #view} is due. {@link #follow} makes these views for you.
     */
    long lastSwitch();

    /**
     * Shows the problem of {@code source}, while it has one, in this node's status. Any thread calls the source, which
     * must neither block nor throw. An implementation without a status, such as a program's wrapper, does nothing.
     *
     * @return removes the source
     */
    @Internal
    default Runnable reportProblems(Supplier<Optional<Problem>> source) {
        return () -> {};
    }

    /** Tells {@code OneWriter} when to write. The result can change, so do not keep it. */
    @Internal
    default Leadership leadership() {
        throw new IllegalArgumentException(getClass().getName()
                + " does not know which node leads: pass the files of a node, or an InMemoryFileReplication");
    }

    /**
     * Completes when this node has applied everything that was committed before this call. Reads after that are
     * linearizable, whatever Ratis's read option is. Costs one round trip to a quorum, which concurrent calls share.
     * During an election, and with a manifest inside the application's state machine, it costs a log entry. Without a
     * quorum it fails with {@link ChangeRefusedException} after about 30 s.
     */
    CompletableFuture<Void> awaitCurrent();

    /**
     * Completes when a verified copy of {@code path} is on this node's disk, and {@link #open(FileEntry)} accepts it.
     * The file then has its path below the storage root, unless a later change or another program has replaced or
     * deleted it. The path never shows an older version afterwards. Use {@link #open(FileEntry)} or {@link #link} to
     * read exactly this version. This node pulls the file before those that nobody waits for, and hashes it again if
     * another program has touched it. Fails with {@link java.util.concurrent.TimeoutException} after {@code timeout},
     * and with {@link ChangeRefusedException} if the file is missing on a node that has left the group. Closing the
     * node cancels the future.
     */
    CompletableFuture<FileEntry> awaitLocal(FilePath path, Duration timeout);

    /**
     * Completes when {@code copies} voters hold the file durably. They may not have published it yet. If this node is a
     * voter that wants the file, the call can also wait for its copy. Fails with
     * {@link java.util.concurrent.TimeoutException} after {@code timeout}, and with {@link TooFewCopiesException} if
     * too few voters want the file. A node that is closed or has left the group fails it with
     * {@link ChangeRefusedException}. After any failure, the earlier put stands. If the file is deleted or replaced,
     * the call waits for a member only as long as a put does.
     *
     * @param copies 0 or less means a majority
     */
    CompletableFuture<FileEntry> awaitCopies(FileEntry entry, int copies, Duration timeout);

    /**
     * Hashes this node's copy of {@code entry}, and pulls the file again if the copy is missing or damaged. Use
     * {@link #awaitLocal} to wait for the pull. Removes nothing. Blocks while it reads, at most {@code bytesPerSecond}
     * (0: as fast as the disk).
     *
     * @throws IllegalStateException if this node is closed
     */
    Verified verify(FileEntry entry, long bytesPerSecond) throws InterruptedException;

    /** The result of {@link #verify}. Later versions may add results, so a {@code switch} needs a default case. */
    enum Verified {
        /** This node's copy has the registered content. */
        WHOLE,
        /** There is no file, or only an older version. The file is being pulled. */
        MISSING,
        /** The file cannot be read or does not have the registered content. The file is being pulled again. */
        DAMAGED,
        /** There is no intact copy, and the node's filter excludes the file. */
        UNWANTED,
        /** The manifest no longer has this entry. */
        REPLACED
    }

    /**
     * Returns the deleted files that {@link FileChange#restore} can register again: they are in this node's trash, and
     * their paths are unregistered. Sorted by path, then by the time of the delete. The list can lag behind a delete
     * for a moment, even on the node on which that delete has returned.
     *
     * <p>Until an operator accepts a manifest of another history, the list also has the files of the former history
     * that this manifest has replaced here. To restore such a file, call {@link FileChange#expect} with the registered
     * entry after {@link FileChange#restore}.
     *
     * <p>A file stays in the trash for {@code file.replication.trash.time}, a day by default. The oldest files leave
     * earlier if the trash exceeds {@code file.replication.trash.size} or a new file needs the space. Hidden files and
     * the old paths of moves never enter it. If a list of the trash is damaged, its files are omitted, which is logged.
     * An interrupt does not shorten the result, and the thread keeps its flag.
     *
     * @throws IllegalStateException if this node is closed
     * @throws java.io.UncheckedIOException if the disk fails to read the trash
     */
    List<DeletedFile> deleted(String prefix);

    /**
     * Returns the earlier versions, deleted or replaced, of the paths that begin with {@code prefix}, if they are in
     * this node's trash; see {@link #deleted}. Sorted by path, then by the time at which they lost the path. A content
     * that a path had several times is listed once, and the present content is not listed.
     *
     * <pre>{@code
     * change.restore(version).expect(path, files.get(path)).commit();
     * }</pre>
     *
     * @throws IllegalStateException if this node is closed
     * @throws java.io.UncheckedIOException if the disk fails to read the trash
     */
    List<DeletedFile> versions(String prefix);

    /**
     * Deletes the deleted and replaced versions of a file, or of all files below a directory, for good on every member.
     * This includes everything that was deleted or replaced before the call, also on a member that lags. No file that
     * is deleted after the return is affected. Views and backups keep their copies, and Raft's logs keep paths and
     * attributes.
     *
     * <p>Blocks until each member has finished or has been silent for 5 s. Millions of files take minutes. Without a
     * quorum, the members free what they can, and no result is complete. After an interrupt, members may still begin
     * for 5 s. Each member also rewrites its journal, which takes longer with more files, and delays its puts
     * meanwhile.
     *
     * @param path a file or a directory; with a '/' at its end, only a directory. {@code shop} never includes
     *     {@code shop-archive/}
     * @return the result of each member, sorted by id. Check {@link EmptiedTrash#isComplete} for all of them
     * @throws InvalidFilePathException if {@code path} is no path, for example empty or "/"
     */
    List<EmptiedTrash> emptyTrash(String path) throws InterruptedException;

    /** Like {@link #emptyTrash(String)}, for the whole trash. */
    List<EmptiedTrash> emptyTrash() throws InterruptedException;

    /**
     * Passes each unregistered file below the storage root whose path begins with {@code prefix} to {@code each}, in no
     * order. Skips links, names that no registered file can have, and directories that it cannot read, which it logs.
     * Scans the disk, and does not collect the paths in memory.
     */
    void unregistered(String prefix, Consumer<FilePath> each) throws StorageException;
}
