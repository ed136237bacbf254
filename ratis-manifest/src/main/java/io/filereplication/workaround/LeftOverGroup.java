package io.filereplication.workaround;

import java.io.IOException;
import java.util.List;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.LeaderElectionManagementRequest;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.rpc.CallId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.statemachine.impl.FileListSnapshotInfo;
import org.apache.ratis.util.LifeCycle;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stands in for a group that the server finds on its disk while it starts, but that has no state machine. Usually the
 * server removed the group earlier and left its directory. Ratis starts every such group, and does not start at all if
 * one of them has no state machine. So this object removes the group from the server again as soon as the server runs.
 * The directory stays.
 *
 * <p>The group must not run, because this voter would elect leaders but hold no files.
 */
public final class LeftOverGroup {
    private static final Logger LOG = LoggerFactory.getLogger(LeftOverGroup.class);
    private static final int POLL_MILLIS = 10;

    private LeftOverGroup() {}

    /**
     * Returns a state machine that removes its group from the server, and logs an error with {@code advice}.
     *
     * @param purgedIndex the index before the first entry of the log. Never more, because Ratis purges a log that ends
     *     before the snapshot
     * @param afterRemoval runs when Ratis has unlocked the directory, or the removal has failed
     */
    public static StateMachine stateMachine(long purgedIndex, String advice, Runnable afterRemoval) {
        return new BaseStateMachine() {
            // Without a snapshot, Ratis would wait for the purged entries in a busy loop, and never close the group.
            @Override
            public @Nullable SnapshotInfo getLatestSnapshot() {
                return purgedIndex < 0 ? null : new FileListSnapshotInfo(List.of(), 0, purgedIndex);
            }

            @Override
            public void initialize(RaftServer server, RaftGroupId group, RaftStorage storage) throws IOException {
                super.initialize(server, group, storage);
                LeftOverGroup.LOG.error(
                        "{}: group {} is on the disk, but this server does not serve it. {}. To forget it, delete {}",
                        server.getId(),
                        group,
                        advice,
                        storage.getStorageDir().getRoot());
                Thread.ofPlatform()
                        .daemon()
                        .name(server.getId() + "-" + group + "-remove")
                        .start(() -> remove(server, group, afterRemoval));
            }
        };
    }

    /** A new leader would append an entry to the log. Returns false if the group does not run yet. */
    private static boolean pauseElections(RaftServer server, RaftGroupId group) throws IOException {
        return server.getDivision(group).getInfo().getLifeCycleState() == LifeCycle.State.RUNNING
                && server.leaderElectionManagement(LeaderElectionManagementRequest.newPause(
                                ClientId.randomId(), server.getId(), group, CallId.getAndIncrement()))
                        .isSuccess();
    }

    /** Waits until the server runs, because Ratis cannot remove a group that is starting. */
    private static void remove(RaftServer server, RaftGroupId group, Runnable afterRemoval) {
        try {
            boolean isPaused = false;
            while (server.getLifeCycleState() == LifeCycle.State.STARTING) {
                isPaused = isPaused || pauseElections(server, group);
                Thread.sleep(POLL_MILLIS);
            }
            if (server.getLifeCycleState() == LifeCycle.State.RUNNING) {
                RaftClientReply reply = server.groupManagement(GroupManagementRequest.newRemove(
                        ClientId.randomId(), server.getId(), CallId.getAndIncrement(), group, false, false));
                if (!reply.isSuccess()) {
                    LOG.warn("{}: group {} was not removed", server.getId(), group, reply.getException());
                }
            }
        } catch (IOException e) {
            LOG.warn("{}: group {} was not removed", server.getId(), group, e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            afterRemoval.run();
        }
    }
}
