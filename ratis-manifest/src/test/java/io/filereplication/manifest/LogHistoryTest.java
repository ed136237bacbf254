package io.filereplication.manifest;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.NodeId;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.StateMachineLogEntryProto;
import org.apache.ratis.server.raftlog.segmented.SegmentedRaftLogOutputStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LogHistoryTest {
    @TempDir
    Path directory;

    @Test
    void aClosedLogHasAHistoryOnceAnEntryFollowsItsFirstSession() throws IOException {
        UUID first = new UUID(1, 1);

        writeSession("log_0-0", 0, first);
        assertThat(LogHistory.inDirectory(directory, new RaftProperties())).isNull();

        writeSession("log_inprogress_1", 1, new UUID(2, 2));
        assertThat(LogHistory.inDirectory(directory, new RaftProperties())).isEqualTo(first);
    }

    private void writeSession(String segment, long index, UUID process) throws IOException {
        Path file = Files.createDirectories(directory.resolve("current")).resolve(segment);
        try (var out = new SegmentedRaftLogOutputStream(file.toFile(), false, 4096, 4096, ByteBuffer.allocate(4096))) {
            out.write(LogEntryProto.newBuilder()
                    .setTerm(1)
                    .setIndex(index)
                    .setStateMachineLogEntry(StateMachineLogEntryProto.newBuilder()
                            .setLogData(LogEntries.open(new NodeId("n" + index), process, Session.NONE)))
                    .build());
        }
    }
}
