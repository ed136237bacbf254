/**
 * Installs the snapshots of any state machine from files that this library has fetched, instead of Ratis's stream of
 * chunks.
 *
 * <p><b>Place in the flow:</b> {@code SnapshotGate} intercepts the leader's notifications until a snapshot is
 * downloaded. {@code ShippedStateMachine} wraps the application's state machine, and {@code OnDemandGroup} serves one
 * with checkpoints. Both drive a {@code ShippedGroup}, which has these parts:
 *
 * <ul>
 *   <li>On the receiver, {@code NotificationHandler} replies to the leader and drives the download, {@code LeaderCheck}
 *       selects the offers, {@code SnapshotInstaller} exchanges the files, the port {@code ApplicationState} loads
 *       them, and {@code CatchUpLease} holds the senders' logs until it has caught up.
 *   <li>On a sender, {@code SnapshotPublisher} offers each new snapshot, and {@code LogRetention} keeps leased entries
 *       from a purge.
 * </ul>
 *
 * <p>The state machine is wrapped, so that one line ships the snapshots of an application. An interface would have to
 * be implemented and tested by each application.
 *
 * <p><b>Invariant:</b> a snapshot is reported to the leader only when all its files are durable here. From then on,
 * this member never returns to the old state.
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.shipping;
