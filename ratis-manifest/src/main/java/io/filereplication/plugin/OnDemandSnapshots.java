package io.filereplication.plugin;

import io.filereplication.Checkpoints;
import io.filereplication.shipping.OnDemandGroup;
import java.io.Closeable;
import java.io.IOException;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.util.function.CheckedSupplier;

/**
 * Transfers the {@link Checkpoints} of one state machine, which the plugin does not wrap. The state machine calls this
 * object from four of its own methods:
 *
 * <pre>{@code
 * initialize(server, group, storage)             snapshots = plugin.openSnapshots(
 *                                                        server, group, storage, this, checkpoints);
 * takeSnapshot()                                 return snapshots.takeSnapshot(this::flush);
 * notifyInstallSnapshotFromLeader(role, first)   return snapshots.install(first);
 * close()                                        snapshots.close();
 * }</pre>
 *
 * <p>To set up this mode:
 *
 * <ol>
 *   <li>Set {@code raft.server.log.appender.install.snapshot.enabled} to {@code false}, so that the plugin does not
 *       wrap your state machine.
 *   <li>Build the plugin with {@link FileReplicationPlugin.Builder#shipSnapshots}. You need {@code plugin.registry}
 *       only if you also have a file group.
 *   <li>Implement {@link Checkpoints}. Its method {@code write} copies the state into a directory while Ratis continues
 *       to apply the log. {@code install} durably replaces the state with such a copy.
 *   <li>Make the four calls above. The plugin cannot check the call in {@code takeSnapshot}. If you omit it, Ratis
 *       purges the log during a download, and a member with a long download never catches up.
 *   <li>Change to {@code PAUSED} in {@code pause()}, and back to {@code RUNNING} in {@code reinitialize()}. Ratis calls
 *       both after {@code install}.
 * </ol>
 *
 * <p><b>The disk of the Raft directory</b> needs free space for one checkpoint, on both the sender and the receiver.
 * Put the database on the same file system, so that files are linked and moved instead of copied.
 *
 * <p><b>Only members in this mode exchange checkpoints.</b> During a rolling upgrade, an upgraded member that needs a
 * snapshot waits for a second upgraded member. The others still use your old transfer, so keep its serving side until a
 * later release.
 *
 * <p>When this member needs a snapshot, the plugin holds the leader's notification back, orders a checkpoint from
 * another member, and downloads it. {@link FileReplicationPlugin#snapshotDownload} has the progress.
 *
 * <p>A follower writes the checkpoint if possible, or the leader if the receiver is being added to the group. If that
 * member fails, another one takes over. All members that need a snapshot at that time share the checkpoint. It is
 * deleted when the last one has finished, or 30 s after the last request.
 *
 * <p><b>If you restore an older state on all members, also delete {@code .filereplication} in the group's Raft
 * directory.</b> After a restart, a member offers its stored checkpoint for five minutes, and for as long as another
 * member requests it, so that a download can continue. The plugin cannot tell that such a checkpoint belongs to the
 * state that you have abandoned.
 *
 * <p>During a download, Ratis calls {@code takeSnapshot()} after each batch of entries and logs a line each time. Your
 * {@code flush} runs only as often as before.
 *
 * <p>Thread-safe.
 */
public final class OnDemandSnapshots implements Closeable {
    private final OnDemandGroup group;
    private final Closeable closer;

    OnDemandSnapshots(OnDemandGroup group, Closeable closer) {
        this.group = group;
        this.closer = closer;
    }

    /**
     * Takes the state machine's ordinary snapshot, and keeps the log entries that a downloading member will need. Call
     * it only from {@code takeSnapshot()}. Waits for nothing but {@code snapshot}.
     *
     * @param snapshot makes the state durable and returns its index, or -1. Runs on the calling thread. It is skipped
     *     during an installation, and if Ratis calls early because entries are being kept
     * @return the result for Ratis: the index up to which it may purge its log, or -1
     * @throws IOException if {@code snapshot} throws it
     */
    public long takeSnapshot(CheckedSupplier<Long, IOException> snapshot) throws IOException {
        return group.takeSnapshot(Objects.requireNonNull(snapshot, "snapshot"));
    }

    /**
     * Runs {@link Checkpoints#install} with the downloaded checkpoint, on a thread of the plugin. Call it only from
     * {@code notifyInstallSnapshotFromLeader}, and return the result as it is. Blocks while two small files are
     * written.
     *
     * @param first the first entry of the leader's log, as Ratis passes it
     * @return the term and index of the installed checkpoint, or null if the leader's log is complete and none is
     *     needed. Fails with an {@code IOException} of {@link Checkpoints#install}
     */
    public CompletableFuture<TermIndex> install(TermIndex first) {
        return group.install(Objects.requireNonNull(first, "first"));
    }

    /**
     * Ends all transfers. Interrupts running methods of {@link Checkpoints}, and waits some seconds for them, so do not
     * hold a lock that they need. A partial download stays for the next start. Idempotent. The plugin's own
     * {@code close} calls it too.
     */
    @Override
    public void close() throws IOException {
        closer.close();
    }
}
