package io.filereplication.write;

import io.filereplication.NodeId;
import io.filereplication.fetch.Forwarder;
import io.filereplication.fetch.WriteQuorum;
import io.filereplication.manifest.Manifest;
import io.filereplication.pull.Puller;
import io.filereplication.status.NodeHealth;
import io.filereplication.store.PutStore;
import io.filereplication.time.Callbacks;
import io.filereplication.time.Scheduler;
import java.time.InstantSource;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/**
 * The parts of one group on this node that the calls of the API work with.
 *
 * @param self this node, the origin of the files that are put here
 * @param manifest this node's copy of the manifest
 * @param files this node's disk
 * @param puller publishes registered files
 * @param writer writes changes into the log
 * @param writeQuorum replicates new files to a quorum before the commit
 * @param forwarder lets the voters prefetch a put while its client sends it
 * @param health records the successes and failures of puts
 * @param copies default number of voters that hold a file before it is registered; 0: a majority
 * @param scheduler its workers copy and hash files, and do nothing else
 * @param callbacks completes the application's futures
 * @param clock provides the creation time of files
 */
public record LocalNode(
        NodeId self,
        Manifest manifest,
        PutStore files,
        Puller puller,
        Writer writer,
        WriteQuorum writeQuorum,
        Forwarder forwarder,
        NodeHealth health,
        int copies,
        Scheduler scheduler,
        Callbacks callbacks,
        InstantSource clock) {
    /** Workers that copy and hash the files that are put here. They may block until the writer's queue has capacity. */
    public static final int WORKERS = 4;
    /** Workers of the {@link Combiner}. */
    public static final int BATCH_WORKERS = 2;

    /** Returns a future for the application that mirrors {@code ours}; see {@link Callbacks#handOver}. */
    public <T> CompletableFuture<T> handOver(CompletableFuture<T> ours) {
        return handOver(ours, value -> value);
    }

    /** Like {@link #handOver(CompletableFuture)}, with a {@code part} of the value. */
    <T, P> CompletableFuture<P> handOver(CompletableFuture<T> ours, Function<T, P> part) {
        return callbacks.handOver(ours, part);
    }

    /**
     * Throws {@link IllegalStateException} on the thread that applies the log. A call that waits for a log entry would
     * wait for itself there.
     */
    public void checkMayBlock() {
        if (manifest.isAnnouncing()) {
            throw new IllegalStateException(
                    "This blocking call would never return: a listener or a filter made it on the thread that applies the log."
                            + " Use the asynchronous method, or another thread");
        }
    }
}
