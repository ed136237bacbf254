package io.filereplication.manifest;

import io.filereplication.disk.Shortages;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.NodeLog;
import io.filereplication.workaround.LogSegments;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.RaftServerConfigKeys.Log.CorruptionPolicy;
import org.apache.ratis.server.raftlog.segmented.LogSegmentPath;
import org.apache.ratis.server.raftlog.segmented.SegmentedRaftLogFormat;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.thirdparty.com.google.protobuf.CodedInputStream;
import org.apache.ratis.thirdparty.com.google.protobuf.CodedOutputStream;
import org.apache.ratis.thirdparty.com.google.protobuf.InvalidProtocolBufferException;
import org.apache.ratis.util.SizeInBytes;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Truncates the torn log entries that were being written during a power failure. Without this, Ratis treats them as
 * corrupt and does not start.
 *
 * <p>Ratis preallocates the segment with zeros, and an interrupted write leaves entire sectors of these zeros. This
 * node has not acknowledged such an entry or a later one, so they can be removed. An entry that is corrupt in another
 * way stays, and Ratis reports it.
 */
public final class TornLogEntries {
    private static final Logger LOG = LoggerFactory.getLogger(TornLogEntries.class);

    /** Disks write sectors of this size or a multiple of it. */
    private static final int SECTOR_BYTES = 512;

    private static final int CHECKSUM_BYTES = 4;
    private static final int REWRITE_CHUNK_BYTES = 64 << 10;
    private static final int BYTES_FOR_START = 8 << 20;

    private TornLogEntries() {}

    /**
     * Removes torn entries from the end of a group's log, and makes the others durable, because the previous process
     * may have been killed before its fsync, or that fsync may have failed. Also redoes a rename of a log segment that
     * was lost in the power failure. Call this in {@code StateMachine.initialize}: Ratis has locked the storage then,
     * and has not read the log.
     */
    public static void remove(RaftServer server, RaftStorage storage) throws IOException {
        remove(storage, limit(server), messages(server));
        segments(server, storage).close();
    }

    /**
     * Fails if Ratis would drop a damaged entry and all later ones, as it does with {@code WARN_AND_RETURN}, and no
     * other voter has them. Later files would be lost, and deleted ones would return. With other voters,
     * {@code LogWitness} notices the shorter log, and the leader repairs it. Call this after {@link #remove}.
     */
    static void requireNoSilentLoss(RaftServer server, RaftGroupId group, RaftStorage storage) throws IOException {
        if (storage.getLogCorruptionPolicy() == CorruptionPolicy.EXCEPTION
                || server.getDivision(group).getRaftConf().getCurrentPeers().stream()
                        .anyMatch(voter -> !voter.getId().equals(server.getId()))) {
            return;
        }
        for (LogSegmentPath segment : LogSegmentPath.getLogSegmentPaths(storage)) {
            Intact intact = intact(segment, limit(server));
            if (!intact.isAll()) {
                throw new IOException(
                        "The log segment " + segment.getPath() + " is damaged after byte " + intact.bytes()
                                + ". " + storage.getLogCorruptionPolicy()
                                + " does not apply to the files, because no other voter has their"
                                + " later changes. Restore a backup. To give these changes up instead, copy the storage root to a safe"
                                + " place, truncate the segment to that length, and move later segments away");
            }
        }
    }

    /** The segment files of the group's log. */
    static LogSegments segments(RaftServer server, RaftStorage storage) throws IOException {
        return new LogSegments(storage.getStorageDir().getCurrentDir().toPath(), limit(server), messages(server));
    }

    private static SizeInBytes limit(RaftServer server) {
        return RaftServerConfigKeys.Log.Appender.bufferByteLimit(server.getProperties());
    }

    private static NodeLog messages(RaftServer server) {
        return NodeLog.of(RaftIds.nodeId(server.getId()), null, System::nanoTime);
    }

    /** {@code limit} is the size of the largest possible entry. */
    static void remove(RaftStorage storage, SizeInBytes limit, NodeLog messages) throws IOException {
        List<LogSegmentPath> open = LogSegmentPath.getLogSegmentPaths(storage).stream()
                .filter(segment ->
                        String.valueOf(segment.getPath().getFileName()).startsWith("log_inprogress_"))
                .toList();
        for (LogSegmentPath segment : open) {
            Path file = segment.getPath();
            try (FileChannel log = FileChannel.open(file, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
                Intact intact = intact(segment, limit);
                if (!intact.isAll() && isTorn(log, intact.bytes())) {
                    messages.warn(
                            LOG,
                            "removes the entries after byte {} of {}, whose write was interrupted",
                            intact.bytes(),
                            file);
                    log.truncate(intact.bytes());
                }
                log.force(true);
                // Only a power loss leaves several open segments. It has emptied the cache, and LogSegments needs their
                // modification times.
                if (open.size() == 1 && !rewrite(log, intact.bytes(), file)) {
                    messages.warn(
                            LOG,
                            "lacks the space to write {} again. If the log had failed before this start, free some"
                                    + " space and restart this node before you reboot its machine",
                            file);
                }
            }
        }
    }

    /**
     * Writes the first {@code bytes} of the log again. After a failed fsync, Linux marks the pages clean, so they can
     * be read until the next reboot although no fsync writes them.
     *
     * @return false if the disk lacks space. A file system that copies on write needs some, and the rest of the start
     *     must still find space
     */
    private static boolean rewrite(FileChannel log, long bytes, Path file) throws IOException {
        if (file.toFile().getUsableSpace() < bytes + BYTES_FOR_START) {
            return false;
        }
        ByteBuffer chunk = ByteBuffer.allocate(REWRITE_CHUNK_BYTES);
        try {
            long position = 0;
            while (position < bytes && log.read(chunk.clear(), position) > 0) {
                position += log.write(chunk.flip(), position);
            }
            log.force(true);
            return true;
        } catch (IOException e) {
            if (Shortages.isOfSpace(e)) {
                return false;
            }
            throw e;
        }
    }

    /** The entries at the start of a segment that Ratis can read: where they end, and whether they are all. */
    private record Intact(long bytes, boolean isAll) {}

    private static Intact intact(LogSegmentPath segment, SizeInBytes limit) {
        AtomicLong end = new AtomicLong(SegmentedRaftLogFormat.getHeaderLength());
        try {
            LogSegments.read(segment, limit, entry -> end.addAndGet(bytes(entry)));
            return new Intact(end.get(), true);
        } catch (IOException e) {
            LOG.debug("{} has an entry that cannot be read, at byte {}", segment.getPath(), end, e);
            return new Intact(end.get(), false);
        }
    }

    private static int bytes(LogEntryProto entry) {
        int length = entry.getSerializedSize();
        return CodedOutputStream.computeUInt32SizeNoTag(length) + length + CHECKSUM_BYTES;
    }

    /**
     * Returns true if the entry at {@code start} stops where a sector begins and zeros follow, or if the file ends in
     * the entry's length. If the length itself is damaged, it can lead to the zeros after the end of the log. The log
     * rarely ends exactly at a sector boundary.
     */
    private static boolean isTorn(FileChannel log, long start) throws IOException {
        if (start >= log.size()) {
            return false;
        }
        log.position(start);
        InputStream in = Channels.newInputStream(log);
        int length;
        try {
            length = CodedInputStream.readRawVarint32(in.read(), in);
        } catch (InvalidProtocolBufferException e) {
            return log.position() == log.size();
        }
        long end = log.position() + length + CHECKSUM_BYTES;
        log.position(start);
        byte last = 1;
        for (long from = start; from < Math.min(end, log.size()); ) {
            int rest = SECTOR_BYTES - (int) (from % SECTOR_BYTES);
            byte[] sector = in.readNBytes(rest);
            if (SegmentedRaftLogFormat.isTerminator(sector, 0, sector.length)) {
                return !SegmentedRaftLogFormat.isTerminator(last);
            }
            last = sector[sector.length - 1];
            from += rest;
        }
        return false;
    }
}
