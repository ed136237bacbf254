package io.filereplication.metrics;

import io.filereplication.time.Scheduler;
import io.filereplication.time.Ticker;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import org.apache.ratis.protocol.RaftGroupMemberId;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The metrics of all groups of a server: those with files, and those of which only the snapshots are shipped. Uses no
 * class of Micrometer, so it loads without that library. Thread-safe.
 */
public final class NodeMetrics implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(NodeMetrics.class);

    private final Scheduler scheduler;
    private final Map<RaftGroupMemberId, Source> withFiles = new ConcurrentHashMap<>();
    private final Map<RaftGroupMemberId, Source> withoutFiles = new ConcurrentHashMap<>();
    /** By the registry that they write to. Guarded by this object. */
    private final IdentityHashMap<Object, Export> exports = new IdentityHashMap<>();

    private boolean closed;

    /** One group from its opening to its closing. A group that is added again is another source. Never blocks. */
    interface Source extends Supplier<Sample> {}

    /** Keeps the meters in another library's registry in step with the groups. */
    interface Export {
        /** Adds and removes meters. Returns false if the registry is closed. */
        boolean update(List<Source> groups);

        /** Removes all meters. Later updates do nothing. */
        void close();
    }

    /** Takes over {@code scheduler}, which updates the exports. */
    public NodeMetrics(Scheduler scheduler) {
        this.scheduler = scheduler;
    }

    /** Includes a group with files until the result is closed. */
    public AutoCloseable add(GroupMetrics group) {
        return add(withFiles, group.member(), () -> Sample.of(group));
    }

    /** Includes a group without files until the result is closed. */
    public AutoCloseable add(SnapshotMetrics group) {
        return add(withoutFiles, group.member, group::sample);
    }

    private static AutoCloseable add(Map<RaftGroupMemberId, Source> groups, RaftGroupMemberId member, Source source) {
        groups.put(member, source);
        return () -> groups.remove(member, source);
    }

    /** A group can get its files after its snapshots. The metrics of its files include those of its snapshots. */
    private List<Source> sources() {
        Map<RaftGroupMemberId, Source> all = new HashMap<>(withoutFiles);
        all.putAll(withFiles);
        return List.copyOf(all.values());
    }

    /** Returns the metrics of all groups in Prometheus's text format. Never blocks. */
    public String prometheusText() {
        return PrometheusText.ofSamples(sources().stream().map(Source::get).toList());
    }

    Ticker ticker() {
        return scheduler;
    }

    /**
     * Updates {@code export} now and then regularly, until this object or the registry is closed. Does nothing if the
     * registry has an export already, because two would record each duration twice.
     */
    void export(Object registry, Export export) {
        synchronized (this) {
            if (closed || exports.putIfAbsent(registry, export) != null) {
                return;
            }
        }
        update(registry, export);
    }

    private void update(Object registry, Export export) {
        boolean isOpen = true;
        try {
            isOpen = export.update(sources());
        } finally {
            if (isOpen) {
                scheduler.executeAfter(GroupMetrics.INTERVAL, () -> updateAgain(registry, export));
            } else {
                synchronized (this) {
                    exports.remove(registry);
                }
            }
        }
    }

    private void updateAgain(Object registry, Export export) {
        try {
            update(registry, export);
        } catch (LinkageError | AssertionError e) { // the application's registry must not make the node need a restart
            LOG.error("The registry {} has failed", registry, e);
        }
    }

    /** Removes the exported meters, so that the next node with this id can register its own. Idempotent. */
    @Override
    public void close() {
        List<Export> all;
        synchronized (this) {
            closed = true;
            all = new ArrayList<>(exports.values());
            exports.clear();
        }
        scheduler.close();
        all.forEach(Export::close);
    }
}
