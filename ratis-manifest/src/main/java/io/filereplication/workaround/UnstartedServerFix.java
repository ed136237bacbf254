package io.filereplication.workaround;

import java.io.IOException;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.LifeCycle;

/**
 * Ratis closes nothing of a server in the state NEW. But building a server binds the data port and starts a thread, and
 * a start that fails with an {@link IOException} returns to NEW while the groups keep running.
 */
public final class UnstartedServerFix {
    private UnstartedServerFix() {}

    /** Makes the next {@code close()} of the server release everything. Call this when no start is under way. */
    public static void prepareClose(RaftServer server) throws IOException {
        PrivateAccess.SERVER_LIFE_CYCLE.use(server, ratis -> {
            LifeCycle lifeCycle = (LifeCycle) ratis.call(server, "lifeCycle");
            lifeCycle.compareAndTransition(LifeCycle.State.NEW, LifeCycle.State.STARTING);
        });
        if (server.getLifeCycleState() == LifeCycle.State.NEW) {
            // The workaround is off, so at least free the port.
            server.getDataStreamServerRpc().close();
        }
    }
}
