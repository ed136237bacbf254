package io.filereplication.recovery;

import io.filereplication.GroupId;
import io.filereplication.manifest.ApplyOutcome;
import io.filereplication.manifest.CorruptSnapshotException;
import io.filereplication.manifest.LogEntries;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.RaftDirectory;
import io.filereplication.manifest.StoppedBefore;
import io.filereplication.manifest.UnsupportedSnapshotException;
import io.filereplication.workaround.LogSegments;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RaftConfigurationProto;
import org.apache.ratis.proto.RaftProtos.RaftPeerProto;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.segmented.LogSegmentPath;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.com.google.protobuf.InvalidProtocolBufferException;
import org.apache.ratis.util.ProtoUtils;
import org.apache.ratis.util.SizeInBytes;

/**
 * The Raft directory of a stopped node: the newest undamaged snapshot, and all log entries that follow without a gap.
 * Entries after the commit index are applied too, because a follower learns of a commit later than the client does.
 * Changes nothing on the disk.
 */
final class StoredLog {
    private static final Pattern SNAPSHOT = Pattern.compile("snapshot\\.(\\d{1,18})_(\\d{1,18})");
    private static final Pattern SEGMENT = Pattern.compile("log_(?:inprogress_\\d{1,18}|\\d{1,18}-(\\d{1,18}))");

    private final Path directory;
    private final Manifest manifest;
    private final List<String> warnings = new ArrayList<>();
    private LogEntryProto configuration = LogEntryProto.getDefaultInstance();
    private long term;
    private long commitIndex = -1;
    private long highestIndex = -1;
    private boolean hasApplicationState;

    private StoredLog(Path directory, GroupId group) {
        this.directory = directory;
        this.manifest = new Manifest(group);
    }

    /**
     * Reads the group's Raft directory, any part of which may be missing or damaged.
     *
     * @throws IOException if an I/O operation fails, or if the log needs a newer build or has the state of an
     *     application's state machine
     */
    static StoredLog read(Path directory, GroupId group, SizeInBytes maxEntry) throws IOException {
        Optional<String> foreign = RaftDirectory.examine(directory, maxEntry).foreign();
        if (foreign.isPresent()) {
            throw new IOException(foreign.get() + ". Nothing was changed, because a recovery would lose that state."
                    + " For the files beside that group, recover the file group: the log of the server names its id");
        }
        StoredLog log = new StoredLog(directory, group);
        log.loadSnapshot();
        log.readConfiguration();
        log.replay(maxEntry);
        return log;
    }

    private record Snapshot(Path file, TermIndex at) {}

    private void loadSnapshot() throws IOException {
        for (Snapshot snapshot : snapshotsNewestFirst()) {
            highestIndex = Math.max(highestIndex, snapshot.at().getIndex());
            try (InputStream in = Files.newInputStream(snapshot.file())) {
                manifest.loadSnapshot(in);
                term = snapshot.at().getTerm();
                commitIndex = manifest.appliedIndex();
                return;
            } catch (CorruptSnapshotException e) {
                warnings.add(snapshot.file() + " is not used: " + e.getMessage());
            } catch (UnsupportedSnapshotException e) {
                throw needsNewerBuild(snapshot.file().toString(), e.neededFormat());
            }
        }
    }

    private List<Snapshot> snapshotsNewestFirst() throws IOException {
        List<Snapshot> found = new ArrayList<>();
        for (Path place : RaftDirectory.snapshotPlaces(directory)) {
            for (Path file : RaftDirectory.list(place, "snapshot.*")) {
                Matcher name = SNAPSHOT.matcher(String.valueOf(file.getFileName()));
                if (name.matches()) {
                    found.add(new Snapshot(
                            file, TermIndex.valueOf(Long.parseLong(name.group(1)), Long.parseLong(name.group(2)))));
                }
            }
        }
        found.sort(Comparator.comparing(Snapshot::at).reversed());
        return found;
    }

    private void readConfiguration() throws IOException {
        Path file = directory.resolve(LogReplacement.CURRENT).resolve(LogReplacement.CONFIGURATION);
        if (Files.exists(file)) {
            try (InputStream in = Files.newInputStream(file)) {
                configuration = LogEntryProto.parseFrom(in);
            } catch (InvalidProtocolBufferException e) {
                warnings.add(file + " is damaged, so the former members may be unknown");
            }
        }
    }

    private void replay(SizeInBytes maxEntry) throws IOException {
        for (LogSegmentPath segment : segments()) {
            List<LogEntryProto> entries = new ArrayList<>();
            try {
                LogSegments.read(segment, maxEntry, entries::add);
            } catch (IOException | IllegalStateException e) {
                if (!Files.isReadable(segment.getPath())) {
                    throw new IOException("This user may not read " + segment.getPath() + ": change its owner", e);
                }
                warnings.add(segment.getPath() + " is torn or damaged after " + entries.size() + " entries");
            }
            for (LogEntryProto entry : entries) {
                apply(entry);
            }
        }
        StoppedBefore stopped = manifest.stopped();
        if (stopped != null) {
            throw needsNewerBuild("Log entry " + stopped.index(), stopped.neededFormat());
        }
        if (hasApplicationState) {
            throw new IOException("The log in " + directory + " has entries of an application's state machine, whose"
                    + " state a recovery would lose: recover that state machine by its own means");
        }
        if (highestIndex > manifest.appliedIndex()) {
            warnings.add("The log reached index " + highestIndex + ", but entry " + (manifest.appliedIndex() + 1)
                    + " is missing, so later entries cannot be applied. Prefer a member that has a higher index");
        }
    }

    /** The segments that may have entries after the snapshot, in log order. */
    private List<LogSegmentPath> segments() throws IOException {
        List<LogSegmentPath> segments = new ArrayList<>();
        for (Path file : RaftDirectory.list(directory.resolve(LogReplacement.CURRENT), "log_*")) {
            Matcher name = SEGMENT.matcher(String.valueOf(file.getFileName()));
            if (name.matches()) {
                long last = name.group(1) == null ? -1 : Long.parseLong(name.group(1));
                highestIndex = Math.max(highestIndex, last);
                // Ratis deletes an empty file when it matches the name.
                if ((last < 0 || last > manifest.appliedIndex()) && Files.size(file) > 0) {
                    segments.add(LogSegmentPath.matchLogSegment(file));
                }
            }
        }
        segments.sort(Comparator.comparing(LogSegmentPath::getStartEnd));
        return segments;
    }

    private void apply(LogEntryProto entry) {
        ByteString bytes = entry.getStateMachineLogEntry().getLogData();
        if (entry.getTerm() < term) {
            // The entry is in the snapshot, or an installed snapshot has replaced it.
            return;
        }
        highestIndex = Math.max(highestIndex, entry.getIndex());
        if (entry.getIndex() != manifest.appliedIndex() + 1) {
            return;
        }
        term = entry.getTerm();
        if (entry.hasStateMachineLogEntry()) {
            hasApplicationState |= manifest.apply(entry.getIndex(), bytes) instanceof ApplyOutcome.Applied applied
                    && !applied.application().isEmpty();
            return;
        }
        manifest.advanceTo(entry.getIndex());
        if (entry.hasMetadataEntry()) {
            commitIndex = Math.max(commitIndex, entry.getMetadataEntry().getCommitIndex());
        } else if (entry.hasConfigurationEntry() && entry.getIndex() >= configuration.getIndex()) {
            configuration = entry;
        }
    }

    private static IOException needsNewerBuild(String what, int format) {
        return new IOException(what + " needs log format " + format + ", and this build knows formats up to "
                + LogEntries.FORMAT + ": recover with a newer build");
    }

    /** The manifest after the last usable entry. */
    Manifest manifest() {
        return manifest;
    }

    /** The term of the last usable entry, or 0. */
    long term() {
        return term;
    }

    long commitIndex() {
        return commitIndex;
    }

    /** The highest index of which the directory has a trace, usable or not. */
    long highestIndex() {
        return highestIndex;
    }

    /** The ids of the voters and listeners in the last configuration, sorted. */
    List<String> members() {
        return peers().map(peer -> peer.getId().toStringUtf8())
                .distinct()
                .sorted()
                .toList();
    }

    private Stream<RaftPeerProto> peers() {
        RaftConfigurationProto last = configuration.getConfigurationEntry();
        return Stream.of(last.getPeersList(), last.getOldPeersList(), last.getListenersList())
                .flatMap(List::stream);
    }

    /** The member with this id in the last configuration, with its role there. */
    Optional<RaftPeer> member(RaftPeerId id) {
        List<RaftPeerProto> listeners = configuration.getConfigurationEntry().getListenersList();
        return peers().filter(peer -> peer.getId().equals(id.toByteString()))
                .findFirst()
                .map(peer -> RaftPeer.newBuilder(ProtoUtils.toRaftPeer(peer))
                        .setStartupRole(listeners.contains(peer) ? RaftPeerRole.LISTENER : RaftPeerRole.FOLLOWER)
                        .build());
    }

    /** A sentence for each damaged part. */
    List<String> warnings() {
        return warnings;
    }
}
