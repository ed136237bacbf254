package io.filereplication.workaround;

import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.ratis.server.RaftServer;

/**
 * Lets a leader accept writes again after a transfer of the leadership has failed.
 *
 * <p>If the transfer fails within its call, Ratis replies, but leaves the request pending, without a timeout. The
 * leader then rejects every write until another is elected. Each other end of a transfer removes the request before it
 * replies.
 */
public final class PendingTransferFix {
    private PendingTransferFix() {}

    /** Removes a pending transfer that has its reply. Never blocks. */
    public static void apply(RaftServer.Division division) {
        PrivateAccess.PENDING_TRANSFER.use(division, ratis -> {
            @SuppressWarnings("unchecked")
            var pending = (AtomicReference<Object>) ratis.call(ratis.call(division, "transferLeadership"), "pending");
            Object request = pending.get();
            if (request != null && ((Future<?>) ratis.call(request, "replyFuture")).isDone()) {
                pending.compareAndSet(request, null);
            }
        });
    }
}
