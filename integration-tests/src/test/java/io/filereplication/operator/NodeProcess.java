package io.filereplication.operator;

import io.filereplication.FileEntry;
import io.filereplication.operator.Ledger.Commit;
import io.filereplication.operator.Ledger.Observation;
import io.filereplication.operator.Ledger.Sample;
import io.filereplication.plugin.ReplicatedGroup;
import java.io.IOException;
import java.io.Serializable;
import java.nio.file.Path;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Predicate;

/**
 * One run of a node, with its clients. The clients and the ledger are always in the campaign's JVM. The node may be in
 * another one, so all calls to it are {@link Task}s. Thread-safe.
 */
abstract class NodeProcess {
    final Workload.Shared shared;

    private final String id;
    private volatile Workload workload;
    private volatile S3Client s3;
    private volatile Optional<Sample> lastSample = Optional.empty();

    /** Code that runs in the node's process. It may capture and return only the values that a {@link Pipe} can send. */
    interface Task<T> extends Serializable {
        CompletableFuture<T> start(ReplicatedGroup group) throws Exception;
    }

    /** Like a {@link Task}, but it may block. */
    interface Query<T> extends Serializable {
        T of(ReplicatedGroup group) throws Exception;
    }

    NodeProcess(String id, Workload.Shared shared) {
        this.id = id;
        this.shared = shared;
    }

    /** The future fails if the task throws, or if the process ends first. Its callbacks must not block. */
    abstract <T> CompletableFuture<T> call(Task<T> task);

    /** The history of the node's manifest, or null. */
    abstract UUID history();

    final <T> T get(Query<T> query) {
        return call(group -> CompletableFuture.completedFuture(query.of(group))).join();
    }

    /** Returns true if the node applies everything that is committed now within a few seconds. */
    final boolean isCurrent() {
        return Repair.succeeds(call(group -> group.files().awaitCurrent()));
    }

    /**
     * Call this once, when the node has started. {@code scratch} is for views, which must have the {@code wanted}
     * files.
     */
    final void startClients(int s3Port, Path scratch, Predicate<FileEntry> wanted, long seed) throws IOException {
        workload = new Workload(id, this, new Views(this, scratch, wanted), shared, seed);
        s3 = workload.start(s3Port);
    }

    final S3Client s3() {
        return s3;
    }

    final Workload workload() {
        return workload;
    }

    /** The manifest after this node's last change or {@code awaitCurrent}, or a later one. */
    final Optional<Sample> lastSample() {
        return lastSample;
    }

    /** Takes the reports of the node's {@link ManifestRecorder}, in their order. */
    final void saw(Observation observation) {
        Ledger ledger = shared.ledger.get();
        if (observation instanceof Sample sample) {
            if (lastSample
                    .filter(last ->
                            last.node().equals(sample.node()) && !last.history().equals(sample.history()))
                    .isPresent()) {
                ledger.violations.add(id + " took the manifest of another history at index " + sample.index());
            }
            ledger.samples.add(sample);
            lastSample = Optional.of(sample);
        } else {
            ledger.commits.add((Commit) observation);
        }
    }

    @Override
    public final String toString() {
        return id;
    }
}
