package io.filereplication.fetch;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.List;
import java.util.Set;

/** The sources that the {@link RoutePlanner} has chosen for one attempt. Used by the thread of that attempt. */
public interface Route {
    /** The peers to try now, in order. */
    List<NodeId> peers();

    /** The peers that may share the fetch of a large file. */
    default List<NodeId> stripePeers() {
        return List.of();
    }

    /** Tells the planner that the job has ended. */
    default void release() {}

    /** The route of a file that other members receive at the same time, and pass on to each other. */
    interface Relayed extends Route {
        /** Returns true if {@code peer} may wait for this node to relay the file. */
        boolean feeds(NodeId peer);

        /** Returns true if {@code peer} is one of the relays of the last {@link #peers}. */
        boolean isRelay(NodeId peer);

        /** Called when {@code peer} lacks the file. Returns true if it is a relay that still has time to begin. */
        boolean awaitsBegin(NodeId peer);

        /** Leaves out the relays that have fallen behind during a prefetch. */
        default void passOver(Set<NodeId> behind) {}

        /** Starts to watch a fetch from {@code position}. All its files share the result, and {@code last} ends it. */
        Watch watch(NodeId source, long position, FileEntry last, Workers workers);

        /** Records that the attempt has left its source for a better one. The {@link #peers} are then chosen again. */
        void reroute();
    }

    /** Measures one fetch. */
    interface Watch extends AutoCloseable {
        /** Records verified bytes from the source. */
        void received(long bytes);

        /** Returns true if the fetch should end, and continue at another peer. */
        boolean hasBetterSource();

        @Override
        void close();
    }

    /** Runs the probes of a {@link Watch}, which block, beside the fetch. */
    interface Workers {
        Scheduler.Cancellable runAfter(Duration delay, Task task);
    }

    /** Work that is interrupted when the node closes. */
    interface Task {
        void run() throws InterruptedException;
    }
}
