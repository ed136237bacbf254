package io.filereplication.plugin;

import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.ReplicationFilter;
import io.filereplication.fetch.BufferLimits;
import io.filereplication.fetch.FetchConfig;
import io.filereplication.plugin.FileReplicationConfigKeys.Bandwidth;
import io.filereplication.plugin.FileReplicationConfigKeys.CatchUp;
import io.filereplication.plugin.FileReplicationConfigKeys.Fetch;
import io.filereplication.plugin.FileReplicationConfigKeys.Pull;
import io.filereplication.plugin.FileReplicationConfigKeys.Put;
import io.filereplication.plugin.FileReplicationConfigKeys.Scrub;
import io.filereplication.plugin.FileReplicationConfigKeys.Serve;
import io.filereplication.plugin.FileReplicationConfigKeys.Trash;
import io.filereplication.pull.PullTimings;
import io.filereplication.pull.PullerConfig;
import io.filereplication.serve.ServeConfig;
import io.filereplication.trash.TrashLimits;
import io.filereplication.write.WriterSettings;
import java.time.Duration;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.server.RaftServerConfigKeys.Log;
import org.apache.ratis.server.RaftServerConfigKeys.Write;
import org.apache.ratis.util.SizeInBytes;
import org.apache.ratis.util.TimeDuration;

/**
 * The values of {@link FileReplicationConfigKeys}, in the form that each part takes. They are read once for all groups
 * of a server, before anything is opened.
 *
 * @param maxPuts the number of puts of one group that may be in progress at once
 */
record ReplicationSettings(
        PullOfGroup pull,
        FetchConfig fetch,
        BufferLimits buffers,
        ServeConfig serve,
        Limits incoming,
        Limits outgoing,
        WriterSettings writer,
        int maxPuts,
        String site,
        TrashLimits trash,
        Duration closeTimeout,
        Duration removeTimeout) {
    /** Enough for a change of one file, and twice what Ratis adds to a log entry. */
    private static final int MIN_ENTRY_LIMIT = 64 * 1024;

    /** Completes the settings of a puller with those of its group. */
    interface PullOfGroup {
        PullerConfig of(GroupId group, ReplicationFilter filter, PullTimings timings);
    }

    /** Bytes per second, in total and for each peer. Empty: unlimited. */
    record Limits(OptionalLong node, OptionalLong eachPeer) {}

    /**
     * Reads and checks all settings. {@code log} gets one line for each value that is not the default, and one for the
     * bounds that were reduced to fit into {@code directBytes} of direct memory.
     */
    static ReplicationSettings read(NodeId self, RaftProperties properties, long directBytes, Consumer<String> log) {
        // Read only to log them with the other settings. The code that starts a server uses their values.
        var _ = FileReplicationConfigKeys.insecureNetwork(properties, log);
        var _ = FileReplicationConfigKeys.untestedRatisVersion(properties, log);
        FetchConfig fetch = readFetch(properties, log);
        BufferLimits buffers = BufferLimits.fitting(directBytes);
        int workers = properties.get(Pull.WORKERS_KEY) == null ? buffers.workers() : Pull.workers(properties, log);
        int transfers =
                properties.get(Serve.TRANSFERS_KEY) == null ? buffers.transfers() : Serve.transfers(properties, log);
        if (!buffers.equals(BufferLimits.FULL)) {
            log.accept("has only " + (directBytes >> 20) + " MiB of direct memory, so it uses " + workers
                    + " pull workers, " + transfers + " transfers, " + buffers.uploads()
                    + " forwarded uploads, requests of "
                    + (buffers.requestBytes() >> 20) + " MiB, smaller S3 buffers and no direct I/O");
        }
        return new ReplicationSettings(
                readPull(self, fetch, workers, properties, log),
                fetch,
                buffers,
                ServeConfig.of(transfers),
                limits(
                        Bandwidth.IN_KEY,
                        Bandwidth.in(properties, log),
                        Bandwidth.IN_PER_PEER_KEY,
                        Bandwidth.inPerPeer(properties, log)),
                limits(
                        Bandwidth.OUT_KEY,
                        Bandwidth.out(properties, log),
                        Bandwidth.OUT_PER_PEER_KEY,
                        Bandwidth.outPerPeer(properties, log)),
                readWriter(properties),
                Put.limit(properties, log),
                FileReplicationConfigKeys.site(properties, log),
                new TrashLimits(duration(Trash.time(properties, log)), Trash.size(properties, log)),
                duration(FileReplicationConfigKeys.closeTimeout(properties, log)),
                duration(FileReplicationConfigKeys.removeTimeout(properties, log)));
    }

    private static PullOfGroup readPull(
            NodeId self, FetchConfig fetch, int workers, RaftProperties from, Consumer<String> log) {
        int queueSize = Pull.queueSize(from, log);
        PullerConfig.Builder builder = PullerConfig.defaults()
                .selfNodeId(self)
                .unavailableBlocksReadiness(Pull.unavailableBlocksReadiness(from, log))
                .workers(workers)
                .queueSize(queueSize)
                .waitingSize(Math.min(16 * queueSize, 1 << 20)) // also bounds the new files that wait for a relay
                .attempts(Pull.attempts(from, log))
                .initialBackoff(duration(Pull.initialBackoff(from, log)))
                .progressTimeout(fetch.progressTimeout())
                .catchUpInterval(duration(CatchUp.interval(from, log)))
                .catchUpHighWater(CatchUp.highWater(from, log))
                .scrubInterval(duration(Scrub.interval(from, log)))
                .scrubBytesPerSecond(Scrub.rate(from, log).getSize());
        return (group, filter, timings) -> {
            synchronized (builder) {
                return builder.group(group).filter(filter).timings(timings).build();
            }
        };
    }

    private static FetchConfig readFetch(RaftProperties properties, Consumer<String> log) {
        TimeDuration connect = Fetch.connectTimeout(properties, log);
        TimeDuration response = Fetch.responseTimeout(properties, log);
        TimeDuration progress = Fetch.progressTimeout(properties, log);
        requireWithin(properties, Fetch.CONNECT_TIMEOUT_KEY, connect, Fetch.RESPONSE_TIMEOUT_KEY, response);
        requireWithin(properties, Fetch.RESPONSE_TIMEOUT_KEY, response, Fetch.PROGRESS_TIMEOUT_KEY, progress);
        // The idle timeout grows with the response timeout. A fixed one would end the longer wait after 3 s.
        Duration idle = duration(TimeDuration.max(response, Fetch.RESPONSE_TIMEOUT_DEFAULT))
                .dividedBy(5);
        Duration sessionAge = FetchConfig.defaults().sessionAge();
        return new FetchConfig(duration(connect), duration(response), idle, duration(progress), sessionAge);
    }

    /** Rejects a timeout that is set but has no effect, because one that includes it is shorter. */
    private static void requireWithin(
            RaftProperties properties, String key, TimeDuration value, String outerKey, TimeDuration outer) {
        if (properties.get(key) != null && duration(value).compareTo(duration(outer)) > 0) {
            throw new IllegalArgumentException(
                    key + " is " + value + ", which is more than " + outerKey + ", " + outer);
        }
    }

    private static Limits limits(String nodeKey, OptionalLong node, String peerKey, OptionalLong eachPeer) {
        if (node.isPresent() && eachPeer.isPresent() && eachPeer.getAsLong() > node.getAsLong()) {
            throw new IllegalArgumentException(peerKey + " is " + eachPeer.getAsLong() + ", which is more than "
                    + nodeKey + ", " + node.getAsLong());
        }
        return new Limits(node, eachPeer);
    }

    /** Keeps the writer's log entries below each limit of this server. */
    private static WriterSettings readWriter(RaftProperties properties) {
        long queue = Log.queueByteLimit(properties).getSize();
        long pending = Write.byteLimit(properties).getSize() & -SizeInBytes.ONE_MB.getSize(); // Ratis rounds down
        long limit = entryLimit(
                Log.Appender.BUFFER_BYTE_LIMIT_KEY,
                Log.Appender.bufferByteLimit(properties).getSize());
        limit = Math.min(limit, queue == 0 ? limit : entryLimit(Log.QUEUE_BYTE_LIMIT_KEY, queue));
        limit = Math.min(limit, entryLimit(Write.BYTE_LIMIT_KEY, pending));
        WriterSettings defaults = WriterSettings.defaults();
        return defaults.withEntryBytes((int) Math.min(defaults.maxEntryBytes(), limit - MIN_ENTRY_LIMIT / 2));
    }

    private static long entryLimit(String key, long bytes) {
        if (bytes < MIN_ENTRY_LIMIT) {
            throw new IllegalArgumentException(
                    key + " is " + bytes + ", but log entries of the manifest need " + MIN_ENTRY_LIMIT + ": raise it");
        }
        return bytes;
    }

    private static Duration duration(TimeDuration value) {
        return Duration.ofNanos(value.toLong(TimeUnit.NANOSECONDS));
    }
}
