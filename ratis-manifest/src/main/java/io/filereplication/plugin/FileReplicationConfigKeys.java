package io.filereplication.plugin;

import static org.apache.ratis.conf.ConfUtils.setBoolean;
import static org.apache.ratis.conf.ConfUtils.setInt;
import static org.apache.ratis.conf.ConfUtils.setSizeInBytes;
import static org.apache.ratis.conf.ConfUtils.setTimeDuration;

import io.filereplication.PrefixDigests;
import io.filereplication.serve.ServeConfig;
import io.filereplication.setup.EffectiveValue;
import io.filereplication.setup.RatisVersion;
import io.filereplication.setup.RecommendedSettings;
import io.filereplication.store.Store;
import io.filereplication.tls.SecretTls;
import io.filereplication.trash.TrashLimits;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.util.SizeInBytes;
import org.apache.ratis.util.TimeDuration;

/**
 * The settings of file replication, as keys of {@link RaftProperties}. As in Ratis, each setting has a key, a default,
 * a getter and a setter. The getter logs a value other than the default, and has the limits: it throws an
 * {@link IllegalArgumentException} that names the key if the value is unreadable or out of range. The plugin reads each
 * setting once while it is built.
 *
 * <p>The plugin also rejects values that contradict each other, and names both. These rules apply:
 *
 * <ul>
 *   <li>{@code bandwidth.in.per-peer} is at most {@code bandwidth.in}.
 *   <li>{@code bandwidth.out.per-peer} is at most {@code bandwidth.out}.
 *   <li>Each bandwidth lets a chunk of 1 MiB through within {@code fetch.progress.timeout}.
 *   <li>If set, {@code fetch.connect.timeout} is at most the response timeout, and {@code fetch.response.timeout} at
 *       most the progress timeout.
 *   <li>Ratis's byte limits for the log's appender, its queue and pending writes are at least 64 KiB, so that a log
 *       entry of the manifest fits.
 * </ul>
 */
public interface FileReplicationConfigKeys {
    String PREFIX = "file.replication";

    /**
     * Sets the keys of Ratis whose defaults do not suit a long-running server, unless they are set already: longer
     * election timeouts, faster retries, fewer repeated warnings, and a smaller cache of the log. "Recommended
     * settings" in docs/internals/ratis.md lists the values. Call this after your own settings.
     *
     * <p>The keys apply to all groups of the server, and suit any state machine, because none of them changes when
     * Ratis takes a snapshot or purges a log. A file group takes its own snapshots and purges its own log.
     */
    static void applyRecommendedExceptSnapshots(RaftProperties properties) {
        RecommendedSettings.applyTimingAndCache(properties);
    }

    /**
     * Calls {@link #applyRecommendedExceptSnapshots}, and also makes Ratis take snapshots of <em>all</em> state
     * machines of the server and purge their logs, even while a member is down. Keys that are set keep their values.
     *
     * <p>A new or returning member then gets a snapshot instead of the log. If your state machine takes snapshots, your
     * program needs all of the following. Ratis's example state machines lack the first two.
     *
     * <ul>
     *   <li>{@code pause()} takes the state machine's life cycle to {@code PAUSED}. Otherwise Ratis closes your group
     *       on the member that gets the snapshot.
     *   <li>{@code reinitialize()} finds the new snapshot, loads it, and takes the life cycle back to {@code RUNNING}.
     *       {@code SimpleStateMachineStorage} finds it only with {@code loadLatestSnapshot()}.
     *   <li>The snapshot's files hold the complete state. If {@code raft.server.log.appender.install.snapshot.enabled}
     *       is false, {@code notifyInstallSnapshotFromLeader} fetches the state instead.
     *   <li>Your program deletes old snapshots, or sets {@code raft.server.snapshot.retention.file.num}. By default,
     *       Ratis keeps all of them, and this method does not set that key.
     * </ul>
     */
    static void applyRecommended(RaftProperties properties) {
        applyRecommendedExceptSnapshots(properties);
        RecommendedSettings.applySnapshotsAndPurges(properties);
    }

    /**
     * Declares the network as trusted, so that the ports may lack mutual TLS. Otherwise a node without certificates
     * uses TLS from the secret, and a server without TLS does not start. TLS that you have configured stays on.
     */
    String INSECURE_NETWORK_KEY = SecretTls.INSECURE_NETWORK_KEY;

    boolean INSECURE_NETWORK_DEFAULT = false;

    static boolean insecureNetwork(RaftProperties properties, Consumer<String> log) {
        return EffectiveValue.flag(properties, INSECURE_NETWORK_KEY, INSECURE_NETWORK_DEFAULT, log);
    }

    static void setInsecureNetwork(RaftProperties properties, boolean value) {
        setBoolean(properties::setBoolean, INSECURE_NETWORK_KEY, value);
    }

    /**
     * The exact version of Ratis, such as 3.4.0, that you accept although this library was not tested with it. Without
     * this setting, a node does not start on such a version, because its safety depends on Ratis's internals.
     */
    String UNTESTED_RATIS_VERSION_KEY = RatisVersion.UNTESTED_KEY;

    String UNTESTED_RATIS_VERSION_DEFAULT = "";

    static String untestedRatisVersion(RaftProperties properties, Consumer<String> log) {
        return EffectiveValue.text(properties, UNTESTED_RATIS_VERSION_KEY, log);
    }

    static void setUntestedRatisVersion(RaftProperties properties, String value) {
        properties.set(UNTESTED_RATIS_VERSION_KEY, value);
    }

    /**
     * The zone or data centre of this node. If all voters have a site, a relayed file enters each site once. The name
     * has up to 64 ASCII letters, digits, '.', '_' and '-'.
     */
    String SITE_KEY = PREFIX + ".site";

    String SITE_DEFAULT = "";

    static String site(RaftProperties properties, Consumer<String> log) {
        return EffectiveValue.label(properties, SITE_KEY, log);
    }

    static void setSite(RaftProperties properties, String value) {
        properties.set(SITE_KEY, value);
    }

    /**
     * The longest time that the close of an embedded server waits for the files of its removed groups to move. From 0s
     * to 1day.
     */
    String CLOSE_TIMEOUT_KEY = PREFIX + ".close.timeout";

    TimeDuration CLOSE_TIMEOUT_DEFAULT = TimeDuration.valueOf(20, TimeUnit.SECONDS);

    static TimeDuration closeTimeout(RaftProperties properties, Consumer<String> log) {
        return EffectiveValue.time(properties, CLOSE_TIMEOUT_KEY, CLOSE_TIMEOUT_DEFAULT, "0s", "1day", log);
    }

    static void setCloseTimeout(RaftProperties properties, TimeDuration value) {
        setTimeDuration(properties::setTimeDuration, CLOSE_TIMEOUT_KEY, value);
    }

    /**
     * The longest time that the blocking groupManagement of asRaftServer() waits for the files of a group that it has
     * removed after a move. From 0s to 1day.
     */
    String REMOVE_TIMEOUT_KEY = PREFIX + ".remove.timeout";

    TimeDuration REMOVE_TIMEOUT_DEFAULT = TimeDuration.valueOf(0, TimeUnit.SECONDS);

    static TimeDuration removeTimeout(RaftProperties properties, Consumer<String> log) {
        return EffectiveValue.time(properties, REMOVE_TIMEOUT_KEY, REMOVE_TIMEOUT_DEFAULT, "0s", "1day", log);
    }

    static void setRemoveTimeout(RaftProperties properties, TimeDuration value) {
        setTimeDuration(properties::setTimeDuration, REMOVE_TIMEOUT_KEY, value);
    }

    /**
     * Parses a size as Ratis does, and also as {@code fr} prints it: {@code 50GiB}, {@code 1.5 MiB}. All units are
     * powers of 1,024. Any other text is an {@link IllegalArgumentException}. That includes {@code 1.500MB}, because
     * its point could separate thousands.
     */
    static SizeInBytes parseSize(String text) {
        return EffectiveValue.parseSize(text);
    }

    interface Put {
        String PREFIX = FileReplicationConfigKeys.PREFIX + ".put";

        /**
         * The maximum number of puts in progress for one group. Further puts are rejected. Each put keeps its bytes
         * until its outcome is known.
         */
        String LIMIT_KEY = PREFIX + ".limit";

        int LIMIT_DEFAULT = Store.MAX_PUTS;

        static int limit(RaftProperties properties, Consumer<String> log) {
            return EffectiveValue.number(properties, LIMIT_KEY, LIMIT_DEFAULT, 1, Integer.MAX_VALUE, log);
        }

        static void setLimit(RaftProperties properties, int value) {
            setInt(properties::setInt, LIMIT_KEY, value);
        }
    }

    interface Pull {
        String PREFIX = FileReplicationConfigKeys.PREFIX + ".pull";

        /**
         * The maximum number of workers that fetch large files (over 1 MiB). Small files have the same limit.
         *
         * <p>Both share a pool with one extra worker, so that neither can block the other. Up to two more workers fetch
         * new files that are much smaller than those being fetched. With less than 274 MiB of direct memory, the
         * default is lower.
         */
        String WORKERS_KEY = PREFIX + ".workers";

        int WORKERS_DEFAULT = 4;

        static int workers(RaftProperties properties, Consumer<String> log) {
            return EffectiveValue.number(properties, WORKERS_KEY, WORKERS_DEFAULT, 1, 1_024, log);
        }

        static void setWorkers(RaftProperties properties, int value) {
            setInt(properties::setInt, WORKERS_KEY, value);
        }

        /** If true, this node does not become ready while it lacks a file that no member has. */
        String UNAVAILABLE_BLOCKS_READINESS_KEY = PREFIX + ".unavailable.blocks.readiness";

        boolean UNAVAILABLE_BLOCKS_READINESS_DEFAULT = true;

        static boolean unavailableBlocksReadiness(RaftProperties properties, Consumer<String> log) {
            return EffectiveValue.flag(
                    properties, UNAVAILABLE_BLOCKS_READINESS_KEY, UNAVAILABLE_BLOCKS_READINESS_DEFAULT, log);
        }

        static void setUnavailableBlocksReadiness(RaftProperties properties, boolean value) {
            setBoolean(properties::setBoolean, UNAVAILABLE_BLOCKS_READINESS_KEY, value);
        }

        /**
         * The number of small files that may wait for a worker. The same limit applies to large files. A catch-up scan
         * finds the rest. From 1 to 1048576.
         *
         * <p>In addition, 16 times as many files may wait for a retry, and 64 times as many new files for their relay.
         */
        String QUEUE_SIZE_KEY = PREFIX + ".queue.size";

        int QUEUE_SIZE_DEFAULT = 1_024;

        static int queueSize(RaftProperties properties, Consumer<String> log) {
            return EffectiveValue.number(properties, QUEUE_SIZE_KEY, QUEUE_SIZE_DEFAULT, 1, 1 << 20, log);
        }

        static void setQueueSize(RaftProperties properties, int value) {
            setInt(properties::setInt, QUEUE_SIZE_KEY, value);
        }

        /**
         * The number of attempts after which a pull counts as failed. The pull is then retried with pauses of 30 s to
         * 10 min, or as soon as an unreachable peer responds again. From 1 to 1000.
         */
        String ATTEMPTS_KEY = PREFIX + ".attempts";

        int ATTEMPTS_DEFAULT = 3;

        static int attempts(RaftProperties properties, Consumer<String> log) {
            return EffectiveValue.number(properties, ATTEMPTS_KEY, ATTEMPTS_DEFAULT, 1, 1_000, log);
        }

        static void setAttempts(RaftProperties properties, int value) {
            setInt(properties::setInt, ATTEMPTS_KEY, value);
        }

        /**
         * The pause after the first attempt. It doubles with each attempt, with jitter, up to 30 s. From 10ms to 30s.
         */
        String INITIAL_BACKOFF_KEY = PREFIX + ".initial.backoff";

        TimeDuration INITIAL_BACKOFF_DEFAULT = TimeDuration.valueOf(500, TimeUnit.MILLISECONDS);

        static TimeDuration initialBackoff(RaftProperties properties, Consumer<String> log) {
            return EffectiveValue.time(properties, INITIAL_BACKOFF_KEY, INITIAL_BACKOFF_DEFAULT, "10ms", "30s", log);
        }

        static void setInitialBackoff(RaftProperties properties, TimeDuration value) {
            setTimeDuration(properties::setTimeDuration, INITIAL_BACKOFF_KEY, value);
        }
    }

    /** The timeouts of requests for files and snapshots. */
    interface Fetch {
        String PREFIX = FileReplicationConfigKeys.PREFIX + ".fetch";

        /** Timeout for connecting to a peer. From 100ms to 30s, and at most the response timeout. */
        String CONNECT_TIMEOUT_KEY = PREFIX + ".connect.timeout";

        TimeDuration CONNECT_TIMEOUT_DEFAULT = TimeDuration.valueOf(10, TimeUnit.SECONDS);

        static TimeDuration connectTimeout(RaftProperties properties, Consumer<String> log) {
            return EffectiveValue.time(properties, CONNECT_TIMEOUT_KEY, CONNECT_TIMEOUT_DEFAULT, "100ms", "30s", log);
        }

        static void setConnectTimeout(RaftProperties properties, TimeDuration value) {
            setTimeDuration(properties::setTimeDuration, CONNECT_TIMEOUT_KEY, value);
        }

        /**
         * Timeout for a peer's first response, including the time to connect. From 2s to 10min, and at most the
         * progress timeout.
         *
         * <p>On a fast link, a fetch also fails if a connected peer is silent for a fifth of this time, but not before
         * 3 s.
         */
        String RESPONSE_TIMEOUT_KEY = PREFIX + ".response.timeout";

        TimeDuration RESPONSE_TIMEOUT_DEFAULT = TimeDuration.valueOf(15, TimeUnit.SECONDS);

        static TimeDuration responseTimeout(RaftProperties properties, Consumer<String> log) {
            return EffectiveValue.time(properties, RESPONSE_TIMEOUT_KEY, RESPONSE_TIMEOUT_DEFAULT, "2s", "10min", log);
        }

        static void setResponseTimeout(RaftProperties properties, TimeDuration value) {
            setTimeDuration(properties::setTimeDuration, RESPONSE_TIMEOUT_KEY, value);
        }

        /**
         * A fetch fails after this time without new bytes, and a put stops waiting for a member that makes no progress.
         * From 3s to 1h.
         */
        String PROGRESS_TIMEOUT_KEY = PREFIX + ".progress.timeout";

        TimeDuration PROGRESS_TIMEOUT_DEFAULT = TimeDuration.valueOf(60, TimeUnit.SECONDS);

        static TimeDuration progressTimeout(RaftProperties properties, Consumer<String> log) {
            return EffectiveValue.time(properties, PROGRESS_TIMEOUT_KEY, PROGRESS_TIMEOUT_DEFAULT, "3s", "1h", log);
        }

        static void setProgressTimeout(RaftProperties properties, TimeDuration value) {
            setTimeDuration(properties::setTimeDuration, PROGRESS_TIMEOUT_KEY, value);
        }
    }

    interface CatchUp {
        String PREFIX = FileReplicationConfigKeys.PREFIX + ".catch-up";

        /**
         * The time between catch-up scans, which compare the manifest with this node's files. A random jitter is
         * applied.
         */
        String INTERVAL_KEY = PREFIX + ".interval";

        TimeDuration INTERVAL_DEFAULT = TimeDuration.valueOf(10, TimeUnit.MINUTES);

        static TimeDuration interval(RaftProperties properties, Consumer<String> log) {
            return EffectiveValue.time(properties, INTERVAL_KEY, INTERVAL_DEFAULT, "1ns", "3650day", log);
        }

        static void setInterval(RaftProperties properties, TimeDuration value) {
            setTimeDuration(properties::setTimeDuration, INTERVAL_KEY, value);
        }

        /**
         * A scan pauses while more than this fraction of the pull queue is in use. It must be above 0 and at most 1.
         */
        String HIGH_WATER_KEY = PREFIX + ".high-water";

        double HIGH_WATER_DEFAULT = 0.8;

        static double highWater(RaftProperties properties, Consumer<String> log) {
            return EffectiveValue.share(properties, HIGH_WATER_KEY, HIGH_WATER_DEFAULT, log);
        }

        static void setHighWater(RaftProperties properties, double value) {
            properties.setDouble(HIGH_WATER_KEY, value);
        }
    }

    interface Scrub {
        String PREFIX = FileReplicationConfigKeys.PREFIX + ".scrub";

        /** Time between scrubs. A scrub hashes every local file again. */
        String INTERVAL_KEY = PREFIX + ".interval";

        TimeDuration INTERVAL_DEFAULT = TimeDuration.valueOf(7, TimeUnit.DAYS);

        static TimeDuration interval(RaftProperties properties, Consumer<String> log) {
            return EffectiveValue.time(properties, INTERVAL_KEY, INTERVAL_DEFAULT, "1ns", "3650day", log);
        }

        static void setInterval(RaftProperties properties, TimeDuration value) {
            setTimeDuration(properties::setTimeDuration, INTERVAL_KEY, value);
        }

        /** Bytes per second that a scrub reads. */
        String RATE_KEY = PREFIX + ".rate";

        SizeInBytes RATE_DEFAULT = SizeInBytes.valueOf("20MB");

        static SizeInBytes rate(RaftProperties properties, Consumer<String> log) {
            return EffectiveValue.size(properties, RATE_KEY, RATE_DEFAULT, 1, "which stops the scrub", log);
        }

        static void setRate(RaftProperties properties, SizeInBytes value) {
            setSizeInBytes(properties::set, RATE_KEY, value);
        }
    }

    /** Each node has its own trash of deleted and replaced files, for each group. */
    interface Trash {
        String PREFIX = FileReplicationConfigKeys.PREFIX + ".trash";

        /** How long a deleted or replaced file can be restored. 0 turns the trash off. */
        String TIME_KEY = PREFIX + ".time";

        TimeDuration TIME_DEFAULT = TimeDuration.valueOf(1, TimeUnit.DAYS);

        static TimeDuration time(RaftProperties properties, Consumer<String> log) {
            return EffectiveValue.time(properties, TIME_KEY, TIME_DEFAULT, log);
        }

        static void setTime(RaftProperties properties, TimeDuration value) {
            setTimeDuration(properties::setTimeDuration, TIME_KEY, value);
        }

        /**
         * The maximum size of the trash, such as 50GB. File sizes are rounded up to blocks of 4 KiB. The default is a
         * tenth of the disk.
         */
        String SIZE_KEY = PREFIX + ".size";

        OptionalLong SIZE_DEFAULT = OptionalLong.empty();

        static OptionalLong size(RaftProperties properties, Consumer<String> log) {
            // For example 10, meant as a percentage.
            String tooSmall = "which holds no file (" + TIME_KEY + " = 0 turns the trash off)";
            return EffectiveValue.optionalSize(properties, SIZE_KEY, TrashLimits.countedBytes(0), tooSmall, log);
        }

        static void setSize(RaftProperties properties, SizeInBytes value) {
            setSizeInBytes(properties::set, SIZE_KEY, value);
        }
    }

    interface Serve {
        String PREFIX = FileReplicationConfigKeys.PREFIX + ".serve";

        /**
         * The maximum number of responses that this node sends at once, to all peers of all groups.
         *
         * <p>One peer gets at most two thirds of them. The node has one thread for each response, the same number for
         * rejections (at least 20), and 30 additional threads. With less than 274 MiB of direct memory, the default is
         * lower.
         */
        String TRANSFERS_KEY = PREFIX + ".transfers";

        int TRANSFERS_DEFAULT = 24;

        static int transfers(RaftProperties properties, Consumer<String> log) {
            return EffectiveValue.number(
                    properties, TRANSFERS_KEY, TRANSFERS_DEFAULT, 1, ServeConfig.MAX_TRANSFERS, log);
        }

        static void setTransfers(RaftProperties properties, int value) {
            setInt(properties::setInt, TRANSFERS_KEY, value);
        }
    }

    /**
     * Bandwidth limits. To change them while the node runs, use {@link FileReplicationPlugin#limitIncoming} and
     * {@code limitOutgoing}.
     */
    interface Bandwidth {
        String PREFIX = FileReplicationConfigKeys.PREFIX + ".bandwidth";

        /** File bytes per second that this node sends to all peers of all groups. Unlimited if not set. */
        String OUT_KEY = PREFIX + ".out";

        OptionalLong OUT_DEFAULT = OptionalLong.empty();

        static OptionalLong out(RaftProperties properties, Consumer<String> log) {
            return limit(properties, OUT_KEY, log);
        }

        static void setOut(RaftProperties properties, SizeInBytes value) {
            setSizeInBytes(properties::set, OUT_KEY, value);
        }

        /** File bytes per second that this node sends to each peer. Unlimited if not set. */
        String OUT_PER_PEER_KEY = PREFIX + ".out.per-peer";

        OptionalLong OUT_PER_PEER_DEFAULT = OptionalLong.empty();

        static OptionalLong outPerPeer(RaftProperties properties, Consumer<String> log) {
            return limit(properties, OUT_PER_PEER_KEY, log);
        }

        static void setOutPerPeer(RaftProperties properties, SizeInBytes value) {
            setSizeInBytes(properties::set, OUT_PER_PEER_KEY, value);
        }

        /** File bytes per second that this node receives from all peers of all groups. Unlimited if not set. */
        String IN_KEY = PREFIX + ".in";

        OptionalLong IN_DEFAULT = OptionalLong.empty();

        static OptionalLong in(RaftProperties properties, Consumer<String> log) {
            return limit(properties, IN_KEY, log);
        }

        static void setIn(RaftProperties properties, SizeInBytes value) {
            setSizeInBytes(properties::set, IN_KEY, value);
        }

        /** File bytes per second that this node receives from each peer. Unlimited if not set. */
        String IN_PER_PEER_KEY = PREFIX + ".in.per-peer";

        OptionalLong IN_PER_PEER_DEFAULT = OptionalLong.empty();

        static OptionalLong inPerPeer(RaftProperties properties, Consumer<String> log) {
            return limit(properties, IN_PER_PEER_KEY, log);
        }

        static void setInPerPeer(RaftProperties properties, SizeInBytes value) {
            setSizeInBytes(properties::set, IN_PER_PEER_KEY, value);
        }

        /**
         * Reads a limit in bytes per second, which lets a chunk through before a fetch fails. An absent value means no
         * limit.
         */
        private static OptionalLong limit(RaftProperties properties, String key, Consumer<String> log) {
            String text = properties.getTrimmed(key);
            if (text != null && text.matches(".*[KMGT]i?b")) {
                throw new IllegalArgumentException(key + " is '" + text
                        + "', which could mean bits or bytes: write bytes per second, such as 12MB for 100 Mbit/s");
            }
            TimeDuration timeout = properties.getTimeDuration(
                    Fetch.PROGRESS_TIMEOUT_KEY, Fetch.PROGRESS_TIMEOUT_DEFAULT, TimeUnit.SECONDS);
            long seconds = Math.max(1, timeout.toLong(TimeUnit.SECONDS));
            String tooSmall = "but 1 MiB must pass within " + Fetch.PROGRESS_TIMEOUT_KEY + ", " + seconds + " s";
            return EffectiveValue.optionalSize(properties, key, PrefixDigests.CHUNK_BYTES / seconds + 1, tooSmall, log);
        }
    }
}
