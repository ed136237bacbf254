package io.filereplication.shipping;

import io.filereplication.log.NodeLog;
import io.filereplication.snapshot.SnapshotDownload;
import io.filereplication.snapshot.SnapshotStore;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Collection;
import java.util.function.Consumer;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;

/**
 * The parts that bring snapshots of one group to this node and to others.
 *
 * @param members gets the members that a leader has named. A new member knows no others at first
 * @param close ends all parts
 */
public record SnapshotParts(
        SnapshotStore store,
        SnapshotDownload download,
        LeaderCheck leader,
        Scheduler scheduler,
        NodeLog log,
        Consumer<Collection<RaftPeer>> members,
        Runnable close) {
    /** Creates the parts when the application's state machine is initialized. */
    @FunctionalInterface
    public interface Opener {
        /**
         * Opens the parts of one group.
         *
         * @param directory for the store, on the file system of the state machine's snapshots
         * @param downloaded for a complete snapshot
         */
        SnapshotParts open(RaftServer server, Path directory, Path downloaded) throws IOException;
    }
}
