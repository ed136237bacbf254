package io.filereplication.setup;

import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.server.RaftServerConfigKeys;

/** Replaces the defaults of Ratis that do not suit a long-running server. */
public final class RecommendedSettings {
    /** Number of log entries in which the manifest writes two snapshots. */
    private static final String SNAPSHOT_ENTRIES = "200000";

    private RecommendedSettings() {}

    /** Applies the settings that need nothing from a state machine. */
    public static void applyTimingAndCache(RaftProperties settings) {
        // By default, Ratis starts an election after 150 ms of silence, which is shorter than a pause of a busy
        // machine.
        if (settings.get(RaftServerConfigKeys.Rpc.TIMEOUT_MIN_KEY) == null
                && settings.get(RaftServerConfigKeys.Rpc.TIMEOUT_MAX_KEY) == null) {
            if (settings.get(RaftServerConfigKeys.Rpc.FIRST_ELECTION_TIMEOUT_MAX_KEY) != null) {
                // Otherwise this minimum would follow the new one, and could exceed its maximum.
                settings.setIfUnset(RaftServerConfigKeys.Rpc.FIRST_ELECTION_TIMEOUT_MIN_KEY, "150ms");
            }
            settings.set(RaftServerConfigKeys.Rpc.TIMEOUT_MIN_KEY, "1s");
            settings.set(RaftServerConfigKeys.Rpc.TIMEOUT_MAX_KEY, "2s");
        }
        // By default, a leader that has had 30 errors pauses 5 s after each message, also after the first ones that
        // a returning member gets.
        settings.setIfUnset(RaftServerConfigKeys.Log.Appender.RETRY_POLICY_KEY, "1ms,10, 1s,1000000000");
        // By default, Ratis reports every 5 s that a member is unreachable.
        settings.setIfUnset(GrpcConfigKeys.Server.LOG_MESSAGE_BATCH_DURATION_KEY, "1min");
        // By default, Ratis keeps 200 MB of the log in the heap.
        settings.setIfUnset(RaftServerConfigKeys.Log.SEGMENT_CACHE_NUM_MAX_KEY, "2");
    }

    /** Applies the settings that bound the log. Each state machine must then be able to install its snapshots. */
    public static void applySnapshotsAndPurges(RaftProperties settings) {
        // By default, Ratis takes no snapshots and never purges the log. Each entry that is not purged needs heap.
        settings.setIfUnset(RaftServerConfigKeys.Snapshot.AUTO_TRIGGER_ENABLED_KEY, "true");
        settings.setIfUnset(RaftServerConfigKeys.Snapshot.AUTO_TRIGGER_THRESHOLD_KEY, SNAPSHOT_ENTRIES);
        // With Ratis's default gap of 1,024 entries, a request for a snapshot may return an older one, or index 0
        // and no snapshot.
        settings.setIfUnset(RaftServerConfigKeys.Snapshot.CREATION_GAP_KEY, "1");
        settings.setIfUnset(RaftServerConfigKeys.Log.PURGE_UPTO_SNAPSHOT_INDEX_KEY, "true");
        // Ratis's default of 1,024 entries can be 4 GB.
        settings.setIfUnset(RaftServerConfigKeys.Log.PURGE_GAP_KEY, "1");
        // Ratis purges and evicts only complete segments, which have 32 MB by default.
        settings.setIfUnset(RaftServerConfigKeys.Log.SEGMENT_SIZE_MAX_KEY, "8MB");
    }
}
