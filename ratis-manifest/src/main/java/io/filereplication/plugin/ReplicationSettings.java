package io.filereplication.plugin;

import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.ReplicationFilter;
import io.filereplication.client.WriterSettings;
import io.filereplication.fetch.FetchConfig;
import io.filereplication.pull.PullTimings;
import io.filereplication.pull.PullerConfig;
import io.filereplication.serve.ServeConfig;
import io.filereplication.store.TrashLimits;
import java.time.Duration;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.TimeDuration;

/**
 * Converts {@link RaftProperties} into the settings of the parts. The properties are read once for all groups of a
 * server, because each read logs the value. Values that are out of range or contradict each other are rejected before
 * anything is opened, with a message that names them. {@link FileReplicationConfigKeys} lists the rules.
 */
final class ReplicationSettings {
    /** Enough for a change of one file, and twice what Ratis adds to a log entry. */
    private static final int MIN_ENTRY_LIMIT = 64 * 1024;

    /** A fetch fails after this time without progress. */
    private static final Duration FETCH_TIMEOUT = FetchConfig.defaults().progressTimeout();
    /** Bytes per second that bring one chunk within {@link #FETCH_TIMEOUT}. */
    private static final long MIN_BANDWIDTH = PrefixDigests.CHUNK_BYTES / FETCH_TIMEOUT.toSeconds() + 1;

    private final PullerConfig.Builder pull;
    private final ServeConfig serve;
    private final Limits incoming;
    private final Limits outgoing;
    private final WriterSettings writer;
    private final int maxPuts;
    private final TrashLimits trash;
    private final Consumer<String> log;

    /** Bytes per second, in total and for each peer. Empty: unlimited. */
    record Limits(OptionalLong node, OptionalLong eachPeer) {}

    /** Reads all settings once. {@code log} gets one line for each effective value. */
    ReplicationSettings(NodeId self, RaftProperties properties, Consumer<String> log) {
        this.log = log;
        // Read only to log it with the other settings. The code that starts a server uses its value.
        var unused = FileReplicationConfigKeys.insecureNetwork(properties, log);
        writer = writer(properties);
        pull = pull(self, properties);
        serve = serve(properties);
        incoming = limits(
                FileReplicationConfigKeys.Bandwidth.IN_KEY,
                FileReplicationConfigKeys.Bandwidth.in(properties, log),
                FileReplicationConfigKeys.Bandwidth.IN_PER_PEER_KEY,
                FileReplicationConfigKeys.Bandwidth.inPerPeer(properties, log));
        outgoing = limits(
                FileReplicationConfigKeys.Bandwidth.OUT_KEY,
                FileReplicationConfigKeys.Bandwidth.out(properties, log),
                FileReplicationConfigKeys.Bandwidth.OUT_PER_PEER_KEY,
                FileReplicationConfigKeys.Bandwidth.outPerPeer(properties, log));
        maxPuts = maxPuts(properties);
        trash = trash(properties);
    }

    synchronized PullerConfig pull(GroupId group, ReplicationFilter filter, PullTimings timings) {
        return pull.group(group).filter(filter).timings(timings).build();
    }

    ServeConfig serve() {
        return serve;
    }

    Limits incoming() {
        return incoming;
    }

    Limits outgoing() {
        return outgoing;
    }

    WriterSettings writer() {
        return writer;
    }

    /** The number of puts of one group that may be in progress at once. */
    int maxPuts() {
        return maxPuts;
    }

    TrashLimits trash() {
        return trash;
    }

    private TrashLimits trash(RaftProperties properties) {
        Duration time = duration(FileReplicationConfigKeys.Trash.time(properties, log));
        OptionalLong bytes = FileReplicationConfigKeys.Trash.size(properties, log);
        // For example 10, meant as a percentage.
        if (bytes.isPresent() && bytes.getAsLong() < TrashLimits.countedBytes(0)) {
            throw new IllegalArgumentException(FileReplicationConfigKeys.Trash.SIZE_KEY + " is " + bytes.getAsLong()
                    + " bytes, which holds no file: write a size such as 50GB, or turn the trash off with "
                    + FileReplicationConfigKeys.Trash.TIME_KEY + " = 0");
        }
        return new TrashLimits(time, bytes);
    }

    private int maxPuts(RaftProperties properties) {
        int limit = FileReplicationConfigKeys.Put.limit(properties, log);
        if (limit < 1) {
            throw new IllegalArgumentException(FileReplicationConfigKeys.Put.LIMIT_KEY + " is " + limit
                    + ", which allows no puts: set it to at least 1");
        }
        return limit;
    }

    private PullerConfig.Builder pull(NodeId self, RaftProperties properties) {
        PullerConfig.Builder to = PullerConfig.defaults()
                .selfNodeId(self)
                .unavailableBlocksReadiness(FileReplicationConfigKeys.Pull.unavailableBlocksReadiness(properties, log));
        applySetting(
                FileReplicationConfigKeys.Pull.WORKERS_KEY,
                FileReplicationConfigKeys.Pull.workers(properties, log),
                value -> to.workers(value).build());
        applySetting(
                FileReplicationConfigKeys.CatchUp.INTERVAL_KEY,
                duration(FileReplicationConfigKeys.CatchUp.interval(properties, log)),
                value -> to.catchUpInterval(value).build());
        applySetting(
                FileReplicationConfigKeys.Scrub.INTERVAL_KEY,
                duration(FileReplicationConfigKeys.Scrub.interval(properties, log)),
                value -> to.scrubInterval(value).build());
        applySetting(
                FileReplicationConfigKeys.Scrub.RATE_KEY,
                FileReplicationConfigKeys.Scrub.rate(properties, log).getSize(),
                value -> to.scrubBytesPerSecond(value).build());
        return to;
    }

    /** Passes a value to a part. If the part rejects the value, the error names the setting. */
    private static <T, R> R applySetting(String key, T value, Function<T, R> part) {
        try {
            return part.apply(value);
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException(key + " is refused: " + e.getMessage(), e);
        }
    }

    /** Reads the limits of serving. All groups of a server share them. */
    private ServeConfig serve(RaftProperties properties) {
        return applySetting(
                FileReplicationConfigKeys.Serve.TRANSFERS_KEY,
                FileReplicationConfigKeys.Serve.transfers(properties, log),
                ServeConfig::of);
    }

    private static Limits limits(String nodeKey, OptionalLong node, String peerKey, OptionalLong eachPeer) {
        requireChunkWithinTimeout(nodeKey, node);
        requireChunkWithinTimeout(peerKey, eachPeer);
        if (node.isPresent() && eachPeer.isPresent() && eachPeer.getAsLong() > node.getAsLong()) {
            throw new IllegalArgumentException(peerKey + " is " + eachPeer.getAsLong() + ", which is more than "
                    + nodeKey + ", " + node.getAsLong());
        }
        return new Limits(node, eachPeer);
    }

    private static void requireChunkWithinTimeout(String key, OptionalLong bytesPerSecond) {
        if (bytesPerSecond.isPresent() && bytesPerSecond.getAsLong() < MIN_BANDWIDTH) {
            throw new IllegalArgumentException(key + " is " + bytesPerSecond.getAsLong()
                    + " bytes per second, but a fetch fails if 1 MiB takes longer than " + FETCH_TIMEOUT.toSeconds()
                    + " s: set it to at least " + MIN_BANDWIDTH + ", or leave it out for no limit");
        }
    }

    /** Keeps the writer's log entries below the limit of this server. */
    private static WriterSettings writer(RaftProperties properties) {
        WriterSettings defaults = WriterSettings.defaults();
        long limit =
                RaftServerConfigKeys.Log.Appender.bufferByteLimit(properties).getSize();
        if (limit < MIN_ENTRY_LIMIT) {
            throw new IllegalArgumentException(RaftServerConfigKeys.Log.Appender.BUFFER_BYTE_LIMIT_KEY + " is " + limit
                    + ", but log entries of the manifest need " + MIN_ENTRY_LIMIT + ": raise it");
        }
        return defaults.withEntryBytes((int) Math.min(defaults.maxEntryBytes(), limit - MIN_ENTRY_LIMIT / 2));
    }

    private static Duration duration(TimeDuration value) {
        return Duration.ofNanos(value.toLong(TimeUnit.NANOSECONDS));
    }
}
