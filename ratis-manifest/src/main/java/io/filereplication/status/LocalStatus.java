package io.filereplication.status;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.disk.Disk.Space;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.Hints;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.StoppedBefore;
import io.filereplication.pull.PullNumber;
import io.filereplication.pull.Puller;
import io.filereplication.pull.PullerStats;
import io.filereplication.status.proto.StatusProtocol.PathsProto;
import io.filereplication.store.LocalFiles;
import io.filereplication.store.PublishedFile;
import io.filereplication.time.Ticker;
import io.filereplication.workaround.PrivateAccess;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * Reports the status of this node. Thread-safe. Reads only memory, so any thread of Ratis may call it.
 *
 * @param served returns null until the group has opened its log
 * @param where returns a member with the addresses that this node uses
 * @param space returns the space on the disk of the files; zeros until it is known
 * @param succession returns the statistics from which the other voters decide about the leadership
 */
public record LocalStatus(
        NodeId self,
        Supplier<RaftServer.@Nullable Division> served,
        UnaryOperator<RaftPeer> where,
        RaftHealth raft,
        Manifest manifest,
        Puller puller,
        boolean hasFilter,
        LocalFiles files,
        Supplier<Space> space,
        BooleanSupplier isRootConfirmed,
        Supplier<List<Problem>> otherProblems,
        Supplier<Map<String, Long>> succession,
        NodeHealth health,
        Ticker time,
        long begunNanos) {
    /** The version of this build, or an empty string if it has none. */
    public static String version() {
        return Objects.requireNonNullElse(LocalStatus.class.getPackage().getImplementationVersion(), "");
    }

    /**
     * Encodes which of the requested paths this node's filter excludes, and this node lacks. A copy in doubt counts
     * only if this node is leaving: it may be the last one, but it must not stand in for the copy of another voter.
     */
    ByteString exclusions(PathsProto paths) {
        return Exclusions.reply(paths, hasFilter, path -> {
            FileEntry entry = manifest.get(path);
            return entry != null
                    && !puller.wants(entry)
                    && !(paths.getLeaving() ? files.mayBePublished(entry) : files.isPublished(entry));
        });
    }

    public FileStatus file(FilePath path) {
        FileEntry registered = manifest.get(path);
        Lsn registeredAt = registered == null ? null : registered.contentLsn();
        PublishedFile published = files.published(path);
        Lsn held = null;
        if (registered != null && files.isPublished(registered)) {
            held = registeredAt;
        } else if (published != null
                && (registered == null || !published.entry().hasContentOf(registered))
                && !published.entry().contentLsn().equals(registeredAt)) {
            // The copy's content differs from the registered one. An unverified copy of the registered content does not
            // count.
            held = published.entry().contentLsn();
        }
        return new FileStatus(self, manifest.appliedIndex(), registeredAt, held);
    }

    public NodeStatus node() {
        RaftServer.Division division = served.get();
        Set<NodeId> unconfirmed = new TreeSet<>(isRootConfirmed.getAsBoolean() ? Set.of() : Set.of(self));
        PullerStats stats = puller.stats(unconfirmed::add);
        RaftPeerId leader = division == null ? null : division.getInfo().getLeaderId();
        List<Problem> problems = problems();
        Map<String, Long> statistics = new LinkedHashMap<>(stats.toMap());
        statistics.putAll(health.statistics());
        unconfirmed.forEach(member -> statistics.put(DiskProbe.unconfirmedRootOf(member), 1L));
        statistics.putAll(succession.get());
        return new NodeStatus(
                self,
                role(division),
                leader == null ? null : RaftIds.nodeId(leader),
                division == null ? 0 : division.getInfo().getCurrentTerm(),
                division == null ? -1 : division.getRaftLog().getLastCommittedIndex(),
                manifest.appliedIndex(),
                manifest.count(),
                manifest.bytes(),
                // The puller learns of the health only once a second.
                puller.fullyCaughtUp() && health.isFit(),
                puller.catchUpCompleted(),
                puller.caughtUpIndex(),
                members(division),
                problems.stream().map(Problem::sentence).toList(),
                failures(),
                statistics,
                process(stats),
                problems);
    }

    private NodeStatus.ProcessStatus process(PullerStats stats) {
        Map<NodeId, Long> received = new HashMap<>();
        stats.peers().forEach((peer, numbers) -> received.put(peer, numbers.bytes()));
        Space now = space.get();
        return new NodeStatus.ProcessStatus(
                version(),
                Duration.ofNanos(time.nanoTime() - begunNanos),
                now.freeBytes(),
                now.totalBytes(),
                received,
                puller.transfers(NodeStatus.MAX_TRANSFERS),
                trash());
    }

    public NodeStatus.Trash trash() {
        LocalFiles.TrashStatus trash = files.trash();
        Instant oldest = trash.oldest();
        long ageMillis =
                oldest == null ? 0 : Duration.between(oldest, Instant.now()).toMillis();
        return new NodeStatus.Trash(
                trash.files(), trash.bytes(), Math.max(0, ageMillis), trash.maxBytes(), trash.earlyFiles());
    }

    private static NodeStatus.Role role(RaftServer.@Nullable Division division) {
        if (division == null || !division.getInfo().isAlive()) {
            return NodeStatus.Role.UNKNOWN;
        }
        return switch (division.getInfo().getCurrentRole()) {
            case LEADER -> NodeStatus.Role.LEADER;
            case FOLLOWER -> NodeStatus.Role.FOLLOWER;
            case CANDIDATE -> NodeStatus.Role.CANDIDATE;
            case LISTENER -> NodeStatus.Role.LISTENER;
            default -> NodeStatus.Role.UNKNOWN;
        };
    }

    private List<NodeStatus.Member> members(RaftServer.@Nullable Division division) {
        List<NodeStatus.Member> members = new ArrayList<>();
        if (division != null) {
            RaftConfiguration configuration = division.getRaftConf();
            add(configuration.getCurrentPeers(RaftPeerRole.FOLLOWER), false, members);
            add(configuration.getCurrentPeers(RaftPeerRole.LISTENER), true, members);
        }
        return members;
    }

    private void add(Collection<RaftPeer> configured, boolean listeners, List<NodeStatus.Member> members) {
        for (RaftPeer member : configured) {
            // The configuration keeps the old addresses of a member that has moved.
            RaftPeer peer = where.apply(member);
            members.add(new NodeStatus.Member(
                    RaftIds.nodeId(peer),
                    Objects.requireNonNullElse(peer.getAddress(), ""),
                    Objects.requireNonNullElse(peer.getDataStreamAddress(), ""),
                    listeners));
        }
    }

    /** The problems of this node. The status, the log and the metric {@code problems} all read this list. */
    public List<Problem> problems() {
        RaftServer.Division division = served.get();
        PullerStats stats = puller.stats();
        List<Problem> problems = new ArrayList<>();
        StoppedBefore stopped = manifest.stopped();
        if (stopped != null) {
            problems.add(stopped.problem());
        }
        health.diskProblem().map(RaftHealth.Problem::details).ifPresent(problems::add);
        health.fullDiskProblem().ifPresent(problems::add);
        problems.addAll(otherProblems.get());
        displaced().ifPresent(problems::add);
        puller.problem().map(Code.HISTORY_MISMATCH::problem).ifPresent(problems::add);
        puller.undeleted().map(Code.DELETE_BLOCKED::problem).ifPresent(problems::add);
        long withoutRoom = stats.get(PullNumber.WITHOUT_ROOM);
        if (withoutRoom > 0) {
            problems.add(diskFull(withoutRoom + " missing files").with("files", withoutRoom));
        }
        long blocked = stats.get(PullNumber.BLOCKED);
        if (blocked > 0) {
            problems.add(Code.PATH_BLOCKED
                    .problem("Paths that are blocked on this disk: " + blocked
                            + ". Remove what is in the way, and the files appear by themselves")
                    .with("files", blocked));
        }
        if (stats.get(PullNumber.PAUSED) > 0) {
            problems.add(Code.PULLING_PAUSED.problem("Pulling is paused"));
        }
        puller.unreadableCopy().map(LocalStatus::unreadableCopy).ifPresent(problems::add);
        Optional<RaftHealth.Problem> ofRaft = raft.problem();
        if (ofRaft.isPresent()) {
            problems.add(ofRaft.get().details());
        } else if (division != null && division.getInfo().getLeaderId() == null) {
            problems.add(raft.noLeader("is known", division));
        }
        problems.addAll(PrivateAccess.problems());
        health.writeProblem().ifPresent(problems::add);
        return problems;
    }

    /** The problem of {@code files} that find no space, such as "3 missing files". */
    public static Problem diskFull(String files) {
        return Code.DISK_FULL.problem(files + " do not fit on this disk: free some space");
    }

    /** Returns true for the problem of missing files that find no space. No other full disk has that fact. */
    public static boolean isMissingFileWithoutSpace(Problem problem) {
        return problem.code() == Code.DISK_FULL && problem.facts().containsKey("files");
    }

    private static Problem unreadableCopy(FilePath path) {
        return Code.PATH_BLOCKED.problem("This node cannot read its copy of " + path
                + ", which its filter excludes, so the copy may be the last one. Make it readable and start a scan "
                + Hints.CATCH_UP + ", or delete the file");
    }

    private Optional<Problem> displaced() {
        // The time selects the version, because two histories can have the same log position.
        List<String> paths = files.displaced().stream()
                .map(file -> file.entry().path().value() + " (at " + file.at() + ")")
                .toList();
        if (paths.isEmpty()) {
            return Optional.empty();
        }
        int named = Math.min(paths.size(), LocalFiles.Surplus.MOST_NAMED);
        return Optional.of(Code.FILES_DISPLACED
                .problem(
                        "The manifest has replaced files of the former history, which may be newer: "
                                + String.join(", ", paths.subList(0, named))
                                + (named < paths.size() ? " and " + (paths.size() - named) + " more" : "")
                                + ". Until the manifest is accepted, this node lists them as deleted, and a change can restore them")
                .with("files", paths.size()));
    }

    private List<NodeStatus.Failure> failures() {
        return puller.failures(NodeStatus.MAX_FAILURES).stream()
                .map(failure -> new NodeStatus.Failure(failure.version(), failure.attempts(), failure.lastReason()))
                .toList();
    }
}
