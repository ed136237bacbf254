package io.filereplication.manifest;

import io.filereplication.workaround.LogSegments;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.raftlog.RaftLogIOException;
import org.apache.ratis.server.raftlog.segmented.LogSegmentPath;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * Finds the history to which a Raft log belongs. Internal: not for applications. A manifest knows its history only
 * after it has applied the first entries. During startup, and until a leader has committed them, the history must be
 * read from the log.
 *
 * <p>The id of a history is the id of the first process that opened a session in the log. The group's id cannot serve,
 * because it stays the same when a cluster is rebuilt over old files.
 */
public final class LogHistory {
    /**
     * A history begins with the first session, so entries after these do not matter. Bounds the reads of a long log
     * without sessions.
     */
    private static final int MAX_ENTRIES = 1_000;

    private LogHistory() {}

    /**
     * Returns the history that the log has if its entries up to {@code last} are committed, or null. May read the disk.
     */
    public static @Nullable UUID upTo(long last, Manifest manifest, RaftLog log) {
        // Read the index before the history, so that no entry that is applied in between is skipped.
        long applied = manifest.appliedIndex();
        UUID history = manifest.history();
        long first = applied + 1;
        if (log.getStartIndex() > first) {
            // An installed snapshot is not loaded yet. The first session after it is not the first one of the history.
            return history;
        }
        for (long index = first; history == null && index <= last && index - first < MAX_ENTRIES; index++) {
            history = beginning(index, log);
        }
        return history;
    }

    /**
     * Returns the history of a Raft directory that no server has open, or null. Skips damaged files. Blocks.
     *
     * <p>A first session counts only if another entry of the manifest follows, because the next leader may have
     * replaced it.
     */
    public static @Nullable UUID inDirectory(Path directory, RaftProperties ofServer) throws IOException {
        for (Path place : RaftDirectory.snapshotPlaces(directory)) {
            for (Path file : RaftDirectory.list(place, "snapshot.*")) {
                UUID history = Files.isRegularFile(file) ? SnapshotReader.historyIn(file) : null;
                if (history != null) {
                    return history;
                }
            }
        }
        // Only the first session has no predecessor in the whole log, so the search must begin at its start.
        List<ByteString> found = new ArrayList<>();
        long next = 0;
        while (found.size() < 2 && next >= 0 && next < MAX_ENTRIES) {
            next = readSegment(directory, next, ofServer, found);
        }
        return found.size() < 2 ? null : LogEntries.beginning(found.get(0));
    }

    /**
     * Collects the first session and the entry after it from the segment that begins at {@code first}. Returns the
     * index of the next segment, or -1.
     */
    private static long readSegment(Path directory, long first, RaftProperties ofServer, List<ByteString> found)
            throws IOException {
        String glob = "log_{inprogress_" + first + "," + first + "-*}";
        for (Path file : RaftDirectory.list(directory.resolve("current"), glob)) {
            // Ratis deletes an empty file when it matches the name.
            LogSegmentPath segment = Files.size(file) == 0 ? null : LogSegmentPath.matchLogSegment(file);
            if (segment == null) {
                continue;
            }
            try {
                LogSegments.read(segment, RaftServerConfigKeys.Log.Appender.bufferByteLimit(ofServer), entry -> {
                    ByteString data = entry.getStateMachineLogEntry().getLogData();
                    if (found.isEmpty() ? LogEntries.beginning(data) != null : found.size() == 1 && !data.isEmpty()) {
                        found.add(data);
                    }
                });
            } catch (IOException | IllegalStateException damaged) {
                return -1;
            }
            String name = String.valueOf(file.getFileName());
            return name.contains("-") ? Long.parseLong(name.substring(name.indexOf('-') + 1)) + 1 : -1;
        }
        return -1;
    }

    private static @Nullable UUID beginning(long index, RaftLog log) {
        try {
            LogEntryProto entry = log.get(index);
            return entry == null
                    ? null
                    : LogEntries.beginning(entry.getStateMachineLogEntry().getLogData());
        } catch (RaftLogIOException e) {
            return null;
        }
    }
}
