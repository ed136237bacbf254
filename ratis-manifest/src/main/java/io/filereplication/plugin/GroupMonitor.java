package io.filereplication.plugin;

import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.manifest.Manifest;
import io.filereplication.status.DiskProbe;
import io.filereplication.status.NodeHealth;
import io.filereplication.status.RaftHealth;
import io.filereplication.store.LocalFiles;
import io.filereplication.time.Scheduler;
import io.filereplication.workaround.AcceptLogFix;
import io.filereplication.workaround.ListenerFix;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos.CommitInfoProto;
import org.apache.ratis.server.RaftServer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Polls the state of a group for which there are no events: progress, links, writes, the roles of listeners, problems of the membership, and the disks.
 *
 * @param polling has a worker for each of the two polls, so that neither pulls nor a disk that hangs delay the verdicts
 */
record GroupMonitor(
        GroupContext context,
        Manifest manifest,
        GroupRaft raft,
        GroupLeadership leadership,
        GroupFiles files,
        LocalFiles store,
        DiskProbe disks,
        @Nullable Following following,
        Scheduler polling) {
    private static final Logger LOG = LoggerFactory.getLogger(GroupMonitor.class);
    private static final Duration INTERVAL = Duration.ofSeconds(1);

    /** Call this once. Never blocks. */
    void start() {
        files.puller.followsLog(raft.health.isFit());
        polling.executeSoon(this::pollDisks);
        if (following != null) {
            following.start();
        }
        polling.executeAfter(INTERVAL, () -> poll(new HashSet<>()));
    }

    /** Takes neither the lock of Ratis's server nor that of its log, because a disk that hangs can hold both for ever. */
    private void poll(Set<Problem> logged) {
        try {
            RaftServer.Division division = context.running();
            raft.health.update(sample(division));
            raft.health.updateViews(files.replication.followers().lag());
            files.puller.followsLog(raft.health.isFit());
            if (division != null) {
                ListenerFix.apply(division, context.scheduler()::executeSoon);
                AcceptLogFix.apply(division);
            }
            leadership.poll();
            files.poll(leadership.reachability);
            List<Problem> problems = problems();
            logged.retainAll(problems);
            problems.stream()
                    .filter(logged::add)
                    .forEach(problem -> context.log().warn(LOG, "{}", problem));
        } finally {
            polling.executeAgain(INTERVAL, () -> poll(logged));
        }
    }

    private NodeHealth.Sample sample(RaftServer.@Nullable Division division) {
        Map<NodeId, Long> followers = division == null ? Map.of() : GroupLeadership.followers(division);
        Stream<CommitInfoProto> commits = division == null ? Stream.empty() : division.getCommitInfos().stream();
        return new NodeHealth.Sample(
                division == null ? -1 : division.getRaftLog().getFlushIndex(),
                raft.members.voters().stream()
                        .map(voter -> followers.getOrDefault(voter, -1L))
                        .toList(),
                commits.mapToLong(CommitInfoProto::getCommitIndex).max().orElse(-1),
                manifest.appliedIndex(),
                files.puller.caughtUpIndex(),
                files.puller.stats(),
                files.puller.switching(),
                store.isPutting(),
                raft.ratis.silence());
    }

    private List<Problem> problems() {
        return Stream.of(
                        raft.report.exclusion().stream(),
                        raft.report.problems().stream(),
                        raft.health.diskProblem().map(RaftHealth.Problem::details).stream(),
                        disks.problem().stream(),
                        leadership.reachability.problems().stream())
                .flatMap(problems -> problems)
                .toList();
    }

    private void pollDisks() {
        try {
            disks.probe();
        } finally {
            polling.executeAgain(NodeHealth.PROBE_INTERVAL, this::pollDisks);
        }
    }
}
