package io.filereplication.manifest;

import io.filereplication.ids.RaftIds;
import io.filereplication.log.NodeLog;
import io.filereplication.workaround.LogSegments;
import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.OptionalLong;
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
 * Truncates the torn log entries that were being written during a power failure. Without this, Ratis 3.3.0 treats them
 * as corrupt and does not start.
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

    private TornLogEntries() {}

    /**
     * Removes torn entries from the end of a group's log, and makes the others durable, because the previous process
     * may have been killed before its fsync. Also redoes a rename of a log segment that was lost in the power failure.
     * Call this in {@code StateMachine.initialize}: Ratis has locked the storage then, and has not read the log.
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
            OptionalLong unreadable = firstUnreadable(segment, limit(server));
            if (unreadable.isPresent()) {
                throw new IOException(
                        "The log segment " + segment.getPath() + " is damaged after byte " + unreadable.getAsLong()
                                + ". " + storage.getLogCorruptionPolicy()
                                + " does not apply to the files, because no other voter has their"
                                + " later changes. Restore a backup. To give these changes up instead, copy the storage root to a safe"
                                + " place, truncate the segment to that length, and move later segments away");
            }
        }
    }

    /** The segment files of the group's log. */
    static LogSegments segments(RaftServer server, RaftStorage storage) throws IOException {
        return new LogSegments(storage, limit(server), messages(server));
    }

    private static SizeInBytes limit(RaftServer server) {
        return RaftServerConfigKeys.Log.Appender.bufferByteLimit(server.getProperties());
    }

    private static NodeLog messages(RaftServer server) {
        return NodeLog.of(RaftIds.nodeId(server.getId()), null, System::nanoTime);
    }

    /** {@code limit} is the size of the largest possible entry. */
    static void remove(RaftStorage storage, SizeInBytes limit, NodeLog messages) throws IOException {
        for (LogSegmentPath segment : LogSegmentPath.getLogSegmentPaths(storage)) {
            Path file = segment.getPath();
            if (String.valueOf(file.getFileName()).startsWith("log_inprogress_")) {
                try (FileChannel log = FileChannel.open(file, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
                    OptionalLong unreadable = firstUnreadable(segment, limit);
                    if (unreadable.isPresent() && isTorn(log, unreadable.getAsLong())) {
                        messages.warn(
                                LOG,
                                "removes the entries after byte {} of {}, whose write was interrupted",
                                unreadable.getAsLong(),
                                file);
                        log.truncate(unreadable.getAsLong());
                    }
                    log.force(true);
                }
            }
        }
    }

    /** Returns the position of the first entry that Ratis cannot read; empty if it can read all. */
    private static OptionalLong firstUnreadable(LogSegmentPath segment, SizeInBytes limit) {
        AtomicLong end = new AtomicLong(SegmentedRaftLogFormat.getHeaderLength());
        try {
            LogSegments.read(segment, limit, entry -> end.addAndGet(bytes(entry)));
            return OptionalLong.empty();
        } catch (IOException e) {
            LOG.debug("{} has an entry that cannot be read, at byte {}", segment.getPath(), end, e);
            return OptionalLong.of(end.get());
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
