package io.filereplication.workaround;

import org.apache.ratis.server.RaftServer;

/** Ratis uses the result of {@code takeSnapshot} both as the reply to an operator and as the limit of the purge. */
public final class SnapshotReplyFix {
    private SnapshotReplyFix() {}

    /**
     * Replies to the pending request for a snapshot, if there is one. Returns false if the workaround is off. Never
     * blocks.
     */
    public static boolean reply(RaftServer.Division division, long index) {
        return PrivateAccess.SNAPSHOT_REPLY.use(
                division,
                ratis -> ratis.call(ratis.call(division, "snapshotRequestHandler"), "completeTakingSnapshot", index));
    }
}
