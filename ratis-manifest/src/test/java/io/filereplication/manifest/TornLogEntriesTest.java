package io.filereplication.manifest;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.filereplication.NodeId;
import io.filereplication.log.NodeLog;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.StateMachineLogEntryProto;
import org.apache.ratis.protocol.exceptions.ChecksumException;
import org.apache.ratis.server.RaftServerConfigKeys.Log.CorruptionPolicy;
import org.apache.ratis.server.raftlog.segmented.LogSegment;
import org.apache.ratis.server.raftlog.segmented.LogSegmentPath;
import org.apache.ratis.server.raftlog.segmented.SegmentedRaftLogFormat;
import org.apache.ratis.server.raftlog.segmented.SegmentedRaftLogOutputStream;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.util.SizeInBytes;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Interrupts writes to a Raft log, as a power loss does, and reads the log with Ratis's own reader. */
class TornLogEntriesTest {
    private static final SizeInBytes LIMIT = SizeInBytes.valueOf("4MB");
    private static final int ALLOCATED = 64 * 1024;
    private static final int SECTOR = 512;

    @TempDir
    Path directory;

    private final NodeLog messages = NodeLog.of(NodeId.of("n1"), null, System::nanoTime);
    private final Random random = new Random(7);
    private RaftStorage storage;
    private Path log;

    @BeforeEach
    void openStorage() throws IOException {
        storage = ManifestFixture.storage(directory);
        log = storage.getStorageDir().getCurrentDir().toPath().resolve("log_inprogress_0");
    }

    @AfterEach
    void close() throws IOException {
        storage.close();
    }

    @Test
    void confirmedEntriesStayWhicheverSectorsOfTheLastWriteAreLost() throws IOException {
        int torn = 0;
        for (int round = 0; round < 150; round++) {
            List<LogEntryProto> entries = entries(2 + random.nextInt(8));
            int confirmed = random.nextInt(entries.size());
            byte[] before = allocated(written(entries.subList(0, confirmed)));
            byte[] after = allocated(written(entries));
            for (int sector = 0; sector < ALLOCATED; sector += SECTOR) {
                if (random.nextBoolean()) {
                    System.arraycopy(before, sector, after, sector, SECTOR);
                }
            }
            Files.write(log, after);
            torn += isReadable() ? 0 : 1;

            TornLogEntries.remove(storage, LIMIT, messages);

            List<LogEntryProto> read = read();
            assertThat(read).hasSizeGreaterThanOrEqualTo(confirmed).isEqualTo(entries.subList(0, read.size()));
        }
        assertThat(torn).as("logs that Ratis could not read before").isGreaterThan(30);
    }

    @Test
    void confirmedEntriesStayWhereverTheFileEnds() throws IOException {
        List<LogEntryProto> entries = entries(2);
        byte[] first = written(entries.subList(0, 1));
        byte[] both = written(entries);
        for (int end = first.length; end < both.length; end++) {
            Files.write(log, Arrays.copyOf(both, end));

            TornLogEntries.remove(storage, LIMIT, messages);

            assertThat(read()).isEqualTo(entries.subList(0, 1));
        }
    }

    @Test
    void anIntactLogIsUnchanged() throws IOException {
        byte[] whole = allocated(written(entries(5)));
        Files.write(log, whole);

        TornLogEntries.remove(storage, LIMIT, messages);

        assertThat(Files.readAllBytes(log)).isEqualTo(whole);
    }

    @Test
    void aCorruptEntryIsNotTruncated() throws IOException {
        byte[] damaged = allocated(written(entries(5)));
        damaged[100] ^= 1;
        Files.write(log, damaged);

        TornLogEntries.remove(storage, LIMIT, messages);

        assertThat(Files.readAllBytes(log)).isEqualTo(damaged);
        assertThatExceptionOfType(ChecksumException.class).isThrownBy(this::read);
    }

    /** A wrong length can lead behind the end of the log, where the file has only zeros. */
    @Test
    void anEntryWithAFlippedBitInItsHeaderIsNotTruncated() throws IOException {
        byte[] whole = allocated(written(entries(5)));
        for (int bit = 8 * SegmentedRaftLogFormat.getHeaderLength(); bit < 8 * 20; bit++) {
            byte[] damaged = whole.clone();
            damaged[bit / 8] ^= (byte) (1 << bit % 8);
            Files.write(log, damaged);

            TornLogEntries.remove(storage, LIMIT, messages);

            assertThat(Files.readAllBytes(log)).as("bit %s", bit).isEqualTo(damaged);
        }
    }

    private List<LogEntryProto> entries(int count) {
        List<LogEntryProto> entries = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            byte[] data = new byte[1 + random.nextInt(random.nextBoolean() ? 200 : 5_000)];
            Arrays.fill(data, (byte) 'x');
            entries.add(LogEntryProto.newBuilder()
                    .setTerm(1)
                    .setIndex(i)
                    .setStateMachineLogEntry(
                            StateMachineLogEntryProto.newBuilder().setLogData(ByteString.copyFrom(data)))
                    .build());
        }
        return entries;
    }

    /** The content of a log file with these entries. */
    private byte[] written(List<LogEntryProto> entries) throws IOException {
        Path file = directory.resolve("written");
        try (SegmentedRaftLogOutputStream out = new SegmentedRaftLogOutputStream(
                file.toFile(), false, ALLOCATED, ALLOCATED, ByteBuffer.allocate(ALLOCATED))) {
            for (LogEntryProto entry : entries) {
                out.write(entry);
            }
        }
        return Files.readAllBytes(file);
    }

    private static byte[] allocated(byte[] log) {
        return Arrays.copyOf(log, ALLOCATED);
    }

    private boolean isReadable() {
        try {
            read();
            return true;
        } catch (IOException e) {
            return false;
        }
    }

    private List<LogEntryProto> read() throws IOException {
        List<LogEntryProto> entries = new ArrayList<>();
        LogSegmentPath segment = LogSegmentPath.getLogSegmentPaths(storage).get(0);
        LogSegment.readSegmentFile(
                segment.getPath().toFile(),
                segment.getStartEnd(),
                LIMIT,
                CorruptionPolicy.EXCEPTION,
                null,
                entries::add);
        return entries;
    }
}
