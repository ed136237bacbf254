package io.filereplication.plugin;

import io.filereplication.GroupId;
import io.filereplication.Problem;
import io.filereplication.client.GroupFiles;
import io.filereplication.membership.Participation;
import io.filereplication.metrics.GroupMetrics;
import io.filereplication.pull.Puller;
import io.filereplication.serve.FileServer;
import io.filereplication.stream.DataStreamServing;
import io.filereplication.write.Writer;
import io.filereplication.write.Writes;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Starts and stops the parts of a group. A node serves, pulls and writes only when its standing allows that, so the
 * parts start some time after the server. Thread-safe. Only {@link #onReplaced} and {@link #abandon} block.
 */
final class GroupLifecycle {
    private static final Logger LOG = LoggerFactory.getLogger(GroupLifecycle.class);

    private final GroupId group;
    private final GroupRaft raft;
    private final Participation participation;
    private final Writer writer;
    private final Writes calls;
    private final Puller puller;
    private final FileServer fileServer;
    private final GroupMetrics metrics;
    private final GroupStatus status;
    private final GroupMonitor monitor;
    private final Runnable startUpgrade;
    private final DataStreamServing serving;
    private final AtomicBoolean isStarted = new AtomicBoolean();
    private final AtomicBoolean isMonitoring = new AtomicBoolean();
    private final AtomicBoolean isServing = new AtomicBoolean();
    private final AtomicBoolean isWriting = new AtomicBoolean();
    private volatile boolean isStopped;

    GroupLifecycle(
            GroupId group,
            GroupRaft raft,
            GroupFiles files,
            GroupStatus status,
            GroupMonitor monitor,
            Runnable startUpgrade,
            DataStreamServing serving) {
        this.group = group;
        this.raft = raft;
        this.participation = raft.participation;
        this.writer = raft.writer;
        this.calls = files.replication;
        this.puller = files.puller;
        this.fileServer = files.fileServer;
        this.metrics = status.metrics;
        this.status = status;
        this.monitor = monitor;
        this.startUpgrade = startUpgrade;
        this.serving = serving;
    }

    /** Starts the checks of this node's standing. Call this when the plugin was started with its server. Idempotent. */
    void start() {
        if (isStarted.compareAndSet(false, true)) {
            // A program that joins needs the whole id. Ratis's name of a group has only its end.
            LOG.info("{}: the group's id is {}", metrics.member(), group.value());
            status.startLogging();
            raft.start();
        }
    }

    /** Starts or stops the parts that depend on this node's standing. */
    void onStandingChecked() {
        if (!isStarted.get() || isStopped) {
            return;
        }
        if (isMonitoring.compareAndSet(false, true)) {
            monitor.start();
        }
        if (participation.mayServe() && isServing.compareAndSet(false, true)) {
            metrics.register();
            startPuller();
            startUpgrade.run();
            serving.add(group, fileServer);
            if (isStopped) {
                serving.remove(group);
            }
        }
        if (participation.mayWrite() && isWriting.compareAndSet(false, true)) {
            writer.start();
        }
        if (raft.hasLostLog()) {
            serving.remove(group);
        }
        raft.updateJoining();
    }

    private void startPuller() {
        try {
            puller.start();
        } catch (IllegalStateException e) {
            if (!isStopped) { // otherwise another thread has closed the group, which is fine
                throw e;
            }
        }
    }

    /**
     * Call this when a newer process of this node writes into the log. This process must not touch any file from now
     * on.
     */
    void onReplaced() {
        Problem replaced = Problem.Code.DUPLICATE_ID.problem(
                "A newer process of this node has taken over: stop this process. Two processes must not share a node id");
        status.addProblemSource(() -> Optional.of(replaced));
        stopServing();
        calls.abortCalls(); // first, or they would only report that the puller has closed
        puller.close();
    }

    /** Stops serving, and fails all changes, in parts that cannot be closed yet. */
    void abandon() {
        stopServing();
        calls.close();
    }

    /** Stops serving for good. Peers then get the same response as from a server without this group. */
    void stopServing() {
        isStopped = true;
        serving.remove(group);
    }
}
