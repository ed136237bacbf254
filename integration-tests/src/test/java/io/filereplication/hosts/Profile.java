package io.filereplication.hosts;

import io.filereplication.cluster.TestCluster;
import java.util.List;
import org.apache.ratis.conf.RaftProperties;

/**
 * The settings and habits with which a real program runs its Ratis server. The values are the program's defaults, as
 * read in its sources. Keys that do not begin with {@code raft.} have the prefix {@code raft.server.}.
 */
@SuppressWarnings("ImmutableEnumChecker") // The list is immutable.
enum Profile {
    /** The real program also rejects a second directory in its storage, so it needs a node beside its server. */
    OZONE_MANAGER(Shared.OZONE + """
            log.purge.upto.snapshot.index=true log.purge.preservation.log.num=0 log.log-metadata.enabled=false
            log.appender.wait-time.min=0ms write.element-limit=4096 rpc.request.timeout=3s
            """, Habit.NULL_PARAMETERS),
    OZONE_SCM(Shared.OZONE + "rpc.request.timeout=30s", Habit.STARTS_ALONE),
    OZONE_DATANODE(
            Shared.OZONE + """
            snapshot.retention.file.num=5 log.queue.byte-limit=4GB log.appender.wait-time.min=0ms
            log.statemachine.data.caching.enabled=true write.byte-limit=1GB write.element-limit=1024
            rpc.request.timeout=60s rpc.slowness.timeout=300s
            """, Habit.NULL_PARAMETERS, Habit.MANAGES_GROUPS, Habit.SEPARATE_PORTS, Habit.STREAMS),
    /** Preserves 5 log entries instead of 1,000. */
    IOTDB("""
            snapshot.retention.file.num=2 log.purge.upto.snapshot.index=true log.purge.preservation.log.num=5
            log.corruption.policy=WARN_AND_RETURN log.unsafe-flush.enabled=true log.segment.cache.num.max=2
            log.appender.buffer.byte-limit=16MB log.write.buffer.size=16777224 log.queue.byte-limit=16MB
            write.byte-limit=160MB raft.grpc.message.size.max=512MB rpc.timeout.min=2s rpc.timeout.max=4s
            rpc.first-election.timeout.min=50ms rpc.first-election.timeout.max=150ms rpc.request.timeout=20s
            rpc.slowness.timeout=120s leaderelection.leader.step-down.wait-time=30s staging.timeout=240s
            read.option=LINEARIZABLE
            """, Habit.MANAGES_GROUPS, Habit.GRPC_TLS),
    CELEBORN(Shared.CELEBORN, Habit.NULL_PARAMETERS, Habit.FOREIGN_ADDRESSES),
    CELEBORN_TLS(Shared.CELEBORN, Habit.GRPC_TLS, Habit.FOREIGN_ADDRESSES),
    CELEBORN_NETTY(Shared.CELEBORN + "raft.rpc.type=NETTY", Habit.NULL_PARAMETERS, Habit.FOREIGN_ADDRESSES),
    ALLUXIO("""
            log.appender.install.snapshot.enabled=false snapshot.retention.file.num=2 snapshot.creation.gap=1
            log.purge.upto.snapshot.index=true rpc.slowness.timeout=9223372036854775807ms
            leaderelection.leader.step-down.wait-time=9223372036854775807ms
            """),
    ARCADEDB("""
            log.appender.install.snapshot.enabled=false log.purge.upto.snapshot.index=true
            log.appender.buffer.byte-limit=32MB log.appender.buffer.element-limit=64 log.write.buffer.size=40MB
            raft.grpc.message.size.max=128MB rpc.timeout.min=5s rpc.timeout.max=10s rpc.request.timeout=10s
            staging.timeout=30s read.option=LINEARIZABLE read.leader.lease.enabled=true
            """, Habit.FORMATS, Habit.EXTENDS_GRPC, Habit.ERASES_STORAGE),
    // The examples of Ratis.
    COUNTER("read.option=LINEARIZABLE"),
    ARITHMETIC("", Habit.SEPARATE_PORTS),
    FILESTORE(
            "rpc.timeout.min=2s rpc.timeout.max=3s write.element-limit=40960 write.byte-limit=1000MB",
            Habit.SEPARATE_PORTS,
            Habit.STREAMS,
            Habit.TWO_DISKS,
            Habit.FORMATS),
    MEMBERSHIP_NETTY("raft.rpc.type=NETTY", Habit.FORMATS);

    enum Habit {
        /** Calls {@code setParameters(null)}. */
        NULL_PARAMETERS,
        /** Has TLS for gRPC, but not for the data stream. */
        GRPC_TLS,
        /** Has its own RPC type, log appender and gRPC customizer. */
        EXTENDS_GRPC,
        /** Ratis has separate ports for clients and for administrators. */
        SEPARATE_PORTS,
        /** The client and admin addresses of each peer name a service that is not Ratis. */
        FOREIGN_ADDRESSES,
        /** Clients write to the data stream. */
        STREAMS,
        /** Never calls {@code setGroup}, but adds its group later, and removes it with its directory. */
        MANAGES_GROUPS,
        /** Creates a group of one in a short first run. No later start names peers. */
        STARTS_ALONE,
        /** Passes {@code FORMAT} if the storage is empty. */
        FORMATS,
        /** Has two storage directories. */
        TWO_DISKS,
        /** Deletes the storage directory as a repair, and keeps its id. */
        ERASES_STORAGE
    }

    private static final class Shared {
        static final String LARGE_ENTRIES = """
                log.segment.cache.num.max=2 log.appender.buffer.byte-limit=32MB log.appender.buffer.element-limit=1024
                raft.grpc.message.size.max=33MB
                """;
        static final String OZONE = LARGE_ENTRIES + """
                log.appender.install.snapshot.enabled=false log.write.buffer.size=33554440
                rpc.timeout.min=5s rpc.timeout.max=5200ms rpc.slowness.timeout=120s
                """;
        static final String CELEBORN = LARGE_ENTRIES + """
                snapshot.retention.file.num=3 log.purge.upto.snapshot.index=true log.write.buffer.size=36MB
                rpc.timeout.min=3s rpc.timeout.max=5s rpc.first-election.timeout.min=3s
                rpc.first-election.timeout.max=5s rpc.request.timeout=3s rpc.slowness.timeout=120s
                leaderelection.member.majority-add=true
                """;
    }

    /** Ratis's default of 150 ms would cause endless elections on a busy machine. */
    private static final String DEFAULT_TIMEOUTS = "rpc.timeout.min=1s rpc.timeout.max=2s";

    /** Replaces the programs' own values, so that a few puts cause a purge. */
    private static final String QUICK_PURGE = """
            snapshot.auto.trigger.enabled=true snapshot.auto.trigger.threshold=20 log.purge.gap=1
            log.segment.size.max=2KB log.preallocated.size=2KB
            """;

    private final String settings;
    private final List<Habit> habits;

    Profile(String settings, Habit... habits) {
        this.settings = settings;
        this.habits = List.of(habits);
    }

    boolean has(Habit habit) {
        return habits.contains(habit);
    }

    RaftProperties properties() {
        RaftProperties properties = TestCluster.withoutTls();
        for (String setting : String.join(" ", DEFAULT_TIMEOUTS, settings, QUICK_PURGE)
                .strip()
                .split("\\s+", -1)) {
            String[] pair = setting.split("=", 2);
            properties.set(pair[0].startsWith("raft.") ? pair[0] : "raft.server." + pair[0], pair[1]);
        }
        return properties;
    }
}
