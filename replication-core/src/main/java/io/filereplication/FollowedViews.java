package io.filereplication;

import java.nio.file.Path;
import java.time.Duration;

/**
 * The newest {@linkplain FileReplication#view view} of a prefix, for readers in this process. See
 * {@link FileReplication#follow}.
 *
 * <pre>{@code
 * try (FollowedViews.Lease lease = sales.acquire(Duration.ofSeconds(30))) {
 *     query(lease.directory().resolve("sales"));
 * }
 * }</pre>
 *
 * <p>A new view is made in the background when the files with the prefix have changed and are on this node. It may
 * combine many changes. A view never changes while it has a lease. Once it is replaced and all its leases are closed,
 * its directory is deleted, or renamed and reused for a later view. While leases keep {@value #MAX_VIEWS} views, no new
 * one is made.
 *
 * <p>The last view keeps serving while the node is behind, has no leader or is closed, and while the disk rejects new
 * views. A failure is logged and retried. The delay counts in the node's {@code stale_seconds}, and a failure that
 * lasts for 10 s is the problem {@link Problem.Code#VIEWS_STALLED}.
 *
 * <p><b>A full disk</b> is the one exception, because the last view keeps the space of deleted files. The node gives up
 * that view if it has a leader, and all missing files then fit. Readers wait for the next view. To let the open leases
 * end, the node withholds new ones for at most 10 s. If a lease stays open, the last view serves again, and the problem
 * names the cause. Files that stay open or mapped after their lease keep their space, so close them when views stall.
 * Only on Linux does the node see such files, and keep the last view.
 *
 * <p>Views do not survive a restart. A member that has all its files makes the first one even
 * {@linkplain FileReplication#view without a quorum}, after 10 s. That view can be older than one before the restart.
 *
 * <p><b>Costs:</b> the node keeps up to four directories for reuse, named {@code spare-NUMBER}, in which it links only
 * the changed files. Without a spare, the next view links every file. A full disk drops the spares. After each view but
 * the first, the node rests three times as long as the view took, up to 10 s. While no reader waits, a prefix therefore
 * takes about a quarter of a processor at most. A reader waits for at most one second of rest.
 *
 * <p>Thread-safe.
 */
public interface FollowedViews extends AutoCloseable {
    /** The maximum number of views on the disk. Each may use the space of files that were deleted since. */
    int MAX_VIEWS = 64;

    /**
     * Returns a lease of the newest view. Waits only for the first view, and while the node gives up the last view on a
     * full disk. Does no I/O. The view may still lack a change that has just been committed: {@link #acquireCurrent}
     * waits for it.
     *
     * @throws StorageException if there is no view. The kind is {@link StorageException.Kind#BUSY} after
     *     {@code timeout}, and the message names the obstacle. A failure of the disk and a closed or removed node are
     *     reported at once. The kind is {@link StorageException.Kind#NO_LINKS} if the view is empty only because the
     *     directory can have no links to the files
     * @throws IllegalStateException after {@link #close}
     */
    Lease acquire(Duration timeout) throws StorageException, InterruptedException;

    /**
     * Returns a lease of a view with every change that was committed before this call, on any member. Costs one
     * {@link FileReplication#awaitCurrent}, and waits until the files are on this node. If no file with the prefix has
     * changed, the view is the existing one, with its earlier log index.
     *
     * @throws StorageException if there is no such view after {@code timeout}. The message names the obstacle, and the
     *     kind is {@link StorageException.Kind#BUSY} if a quorum or a file is missing. A closed node and
     *     {@link StorageException.Kind#NO_LINKS} are reported at once
     * @throws IllegalStateException after {@link #close}, or in a {@link ManifestListener}
     */
    Lease acquireCurrent(Duration timeout) throws StorageException, InterruptedException;

    /**
     * Adds a callback that runs after each new view, and once for the view that exists already. It can {@link #acquire}
     * that view or a newer one, for example to reopen a searcher.
     *
     * <p>The callback runs on a thread of the node, one call at a time. It may block and may call every method: views
     * are made meanwhile, and one more call follows for all of them. An exception is logged.
     */
    void onNewView(Runnable callback);

    /**
     * Stops following, and deletes the views. A view with an open lease stays until that lease is closed. No callback
     * begins afterwards, and a running one is not awaited. Idempotent.
     */
    @Override
    void close();

    /**
     * Keeps one view on the disk. Several threads may share a lease. Open and list files only while the lease is open.
     * A file that is already open or mapped stays readable afterwards, and keeps its content and its disk space.
     */
    interface Lease extends AutoCloseable {
        /** The view's directory. Each file has its complete path below it, with the prefix, and is read-only. */
        Path directory();

        /** The log index and the entries of the files. */
        FileReplication.View view();

        /** Releases the view. Idempotent. */
        @Override
        void close();
    }
}
