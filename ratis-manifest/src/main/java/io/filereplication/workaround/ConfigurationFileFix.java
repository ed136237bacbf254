package io.filereplication.workaround;

import io.filereplication.disk.DurableFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.LogProtoUtils;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.thirdparty.com.google.protobuf.InvalidProtocolBufferException;

/**
 * Restores {@code raft-meta.conf}, the file with the members. Ratis 3.3.0 writes it only while it applies a
 * configuration, and only logs a failure, so the server would forget its members with the next purge.
 *
 * <p>This is safe for Raft, because an applied configuration is committed, and Ratis has finished its own write.
 */
public final class ConfigurationFileFix {
    private ConfigurationFileFix() {}

    static Path fileOf(RaftServer.Division division) {
        return MetadataFix.fileOf(division).resolveSibling("raft-meta.conf");
    }

    /**
     * Writes the file if it is missing, empty or older than the applied configuration, and then returns true. Blocks.
     */
    public static boolean restore(RaftServer.Division division) throws IOException {
        RaftLog log = division.getRaftLog();
        // A leader that closes its log may hold the lock of the group for ever: see CacheEvictionFix.
        if (!lacksAppliedConfiguration(division) || !log.isOpened()) {
            return false;
        }
        // A follower adopts a configuration under this lock, so it applies no newer one meanwhile.
        synchronized (division) {
            RaftConfiguration configuration = division.getRaftConf();
            if (!lacksAppliedConfiguration(division)) {
                return false;
            }
            long index = configuration.getLogEntryIndex();
            LogEntryProto entry;
            try {
                entry = log.get(index);
            } catch (IllegalStateException | IllegalArgumentException e) {
                if (log.isOpened()) {
                    throw e;
                }
                return false; // Ratis closes a group without this lock
            }
            // The entry may be purged already, or may have come with a snapshot.
            if (entry == null || !entry.hasConfigurationEntry()) {
                entry = LogProtoUtils.toLogEntryProto(configuration, null, index);
            }
            // Ratis stores the configuration of a snapshot without the lock, so its temporary file may be in use.
            DurableFiles.LOCAL.replace(fileOf(division), ".restored", entry::writeTo);
            return true;
        }
    }

    private static boolean lacksAppliedConfiguration(RaftServer.Division division) throws IOException {
        if (!division.getRaftLog().isOpened()) {
            return false; // the application's state machine is closed too
        }
        long index = division.getRaftConf().getLogEntryIndex();
        TermIndex applied = division.getStateMachine().getLastAppliedTermIndex();
        return applied != null && index <= applied.getIndex() && storedIndex(fileOf(division)) < index;
    }

    /** Returns true if the file has the configuration at {@code index}, or a later one. Blocks. */
    public static boolean isStored(RaftServer.Division division, long index) throws IOException {
        return storedIndex(fileOf(division)) >= index;
    }

    private static long storedIndex(Path file) throws IOException {
        try {
            LogEntryProto stored = LogEntryProto.parseFrom(Files.readAllBytes(file));
            return stored.hasConfigurationEntry() ? stored.getIndex() : RaftLog.INVALID_LOG_INDEX;
        } catch (NoSuchFileException | InvalidProtocolBufferException e) {
            return RaftLog.INVALID_LOG_INDEX;
        }
    }
}
