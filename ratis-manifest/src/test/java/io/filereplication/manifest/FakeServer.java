package io.filereplication.manifest;

import java.lang.reflect.Proxy;
import java.util.function.Function;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.raftlog.RaftLog;

/** A fake Ratis server with a name, settings and one group. */
final class FakeServer {
    /** Ratis takes a snapshot after this many log entries. */
    static final long SNAPSHOT_ENTRIES = 1_000;

    private FakeServer() {}

    /** A server whose group has no committed entry that waits to be applied. */
    static RaftServer idle() {
        return of(settings(), fake(RaftServer.Division.class, ofDivision -> emptyLog()));
    }

    static RaftProperties settings() {
        RaftProperties settings = new RaftProperties();
        RaftServerConfigKeys.Snapshot.setAutoTriggerEnabled(settings, true);
        RaftServerConfigKeys.Snapshot.setAutoTriggerThreshold(settings, SNAPSHOT_ENTRIES);
        RaftServerConfigKeys.Log.setPurgePreservationLogNum(
                settings, 0); // only a real server lets us reply to an operator
        RaftServerConfigKeys.Log.setPurgeUptoSnapshotIndex(settings, true);
        return settings;
    }

    static RaftServer of(RaftProperties settings, RaftServer.Division group) {
        return fake(RaftServer.class, method -> switch (method) {
            case "getId" -> RaftPeerId.valueOf("n1");
            case "getProperties" -> settings;
            case "getFactory" -> null;
            case "getDivision" -> group;
            default -> throw new UnsupportedOperationException(method);
        });
    }

    private static RaftLog emptyLog() {
        return fake(RaftLog.class, method -> switch (method) {
            case "getStartIndex", "getLastCommittedIndex" -> RaftLog.INVALID_LOG_INDEX;
            default -> throw new UnsupportedOperationException(method);
        });
    }

    static <T> T fake(Class<T> type, Function<String, Object> answers) {
        return type.cast(Proxy.newProxyInstance(
                type.getClassLoader(),
                new Class<?>[] {type},
                (proxy, method, arguments) -> answers.apply(method.getName())));
    }
}
