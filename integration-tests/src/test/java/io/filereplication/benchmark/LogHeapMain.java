package io.filereplication.benchmark;

import java.io.File;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.StateMachineLogEntryProto;
import org.apache.ratis.protocol.RaftGroupMemberId;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.raftlog.segmented.SegmentedRaftLog;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.util.SizeInBytes;

/**
 * Prints the heap that Ratis needs for a cached log entry, beyond the entry's own bytes: {@code LogHeapMain DIRECTORY}.
 * The log has no server, whose retry cache would make the result depend on time.
 */
final class LogHeapMain {
    private static final int WARM_UP = 1_000;
    private static final int ENTRIES = 30_000;

    private LogHeapMain() {}

    public static void main(String[] args) throws Exception {
        try (RaftStorage storage = RaftStorage.newBuilder()
                .setDirectory(new File(args[0]))
                .setOption(RaftStorage.StartupOption.RECOVER)
                .setStorageFreeSpaceMin(SizeInBytes.ZERO)
                .build()) {
            storage.initialize();
            try (RaftLog log = SegmentedRaftLog.newBuilder()
                    .setMemberId(RaftGroupMemberId.valueOf(RaftPeerId.valueOf("n1"), NodeMain.GROUP))
                    .setStorage(storage)
                    .setProperties(new RaftProperties())
                    .build()) {
                log.open(RaftLog.INVALID_LOG_INDEX, entry -> {});
                append(log, WARM_UP);
                long before = LiveHeap.used();
                append(log, ENTRIES);
                System.out.println(
                        (LiveHeap.used() - before) / ENTRIES - entry(ENTRIES).getSerializedSize());
            }
        }
    }

    private static void append(RaftLog log, int count) {
        CompletableFuture<Long> last = CompletableFuture.completedFuture(0L);
        for (int i = 0; i < count; i++) {
            last = log.appendEntry(entry(log.getNextIndex()));
        }
        last.join();
    }

    private static LogEntryProto entry(long index) {
        return LogEntryProto.newBuilder()
                .setTerm(1)
                .setIndex(index)
                .setStateMachineLogEntry(StateMachineLogEntryProto.newBuilder()
                        .setClientId(ByteString.copyFrom(new byte[16]))
                        .setCallId(index)
                        .setLogData(ByteString.copyFrom(new byte[160])))
                .build();
    }
}
