package io.filereplication.recovery;

import io.filereplication.durability.Trace;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.protocol.TermIndex;

/** The scenarios of {@code DurabilityTest} for the replacement of a log. */
public final class RecoverySyncs {
    private static final RaftPeer SELF = RaftPeer.newBuilder().setId("n1").build();

    private RecoverySyncs() {}

    public static void theNewLogIsDurableBeforeTheCommitAndEachMoveBeforeTheNext(Trace trace) throws Exception {
        trace.write("g/current/raft-meta", "term=1");
        trace.write("g/current/log_0-9", "old");
        trace.write("g/sm/snapshot.1_5", "old");
        LogReplacement replacement = new LogReplacement(trace.directory().resolve("g"), () -> {});

        trace.of(() -> replacement.commit(SELF, TermIndex.valueOf(2, 10), true, out -> out.write(1)))
                .is("""
                mkdir g/current/recovery
                mkdir g/current/recovery/sm
                mkdir g/before-recovery-10
                mkdir g/before-recovery-10/current
                create g/current/recovery/sm/snapshot.2_10
                write g/current/recovery/sm/snapshot.2_10
                fsync g/current/recovery/sm/snapshot.2_10
                create g/current/recovery/raft-meta.conf
                write g/current/recovery/raft-meta.conf
                fsync g/current/recovery/raft-meta.conf
                create g/current/recovery/trust
                create g/current/recovery/raft-meta.new
                write g/current/recovery/raft-meta.new
                fsync g/current/recovery/raft-meta.new
                fsync g/current/recovery/sm
                fsync g/current/recovery
                fsync g/current
                fsync g/before-recovery-10
                fsync g
                fsync .
                rename g/current/recovery/raft-meta.new g/current/recovery/raft-meta
                fsync g/current/recovery
                rename g/current/raft-meta g/before-recovery-10/current/raft-meta
                fsync g/before-recovery-10/current
                fsync g/current
                """);
        trace.of(() -> replacement.finish(snapshot -> trace.note("journal"))).is("""
                journal
                rename g/current/log_0-9 g/before-recovery-10/current/log_0-9
                fsync g/before-recovery-10/current
                fsync g/current
                rename g/sm g/before-recovery-10/sm
                fsync g/before-recovery-10
                fsync g
                rename g/current/recovery/sm g/sm
                fsync g
                fsync g/current/recovery
                rename g/current/recovery/raft-meta.conf g/current/raft-meta.conf
                fsync g/current
                fsync g/current/recovery
                rename g/current/recovery/raft-meta g/current/raft-meta
                fsync g/current
                fsync g/current/recovery
                delete g/current/recovery/trust
                delete g/current/recovery
                """);
    }

    public static void uncommittedFilesStayDeleted(Trace trace) throws Exception {
        trace.write("current/raft-meta", "term=1");
        trace.write("current/recovery/raft-meta", "term=2");
        trace.of(new LogReplacement(trace.directory(), () -> {})::discard).is("""
                delete current/recovery/raft-meta
                delete current/recovery
                fsync current
                """);
    }
}
