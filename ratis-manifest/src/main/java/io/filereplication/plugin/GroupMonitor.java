package io.filereplication.plugin;

import io.filereplication.Problem;
import io.filereplication.log.NodeLog;
import io.filereplication.manifest.Manifest;
import io.filereplication.membership.MembershipReport;
import io.filereplication.pull.Puller;
import io.filereplication.status.LocalStatus;
import io.filereplication.time.Scheduler;
import io.filereplication.workaround.AcceptLogFix;
import io.filereplication.workaround.ListenerFix;
import java.io.IOException;
import java.nio.file.FileStore;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.apache.ratis.server.RaftServer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Polls the state of a group for which there are no events: the health of Raft, links, writes, the roles of listeners, problems of the membership, and the free space. */
final class GroupMonitor {
    private static final Logger LOG = LoggerFactory.getLogger(GroupMonitor.class);
    private static final Duration RAFT_INTERVAL = Duration.ofSeconds(1);
    private static final Duration DISK_INTERVAL = Duration.ofSeconds(10);

    private final Supplier<RaftServer.@Nullable Division> division;
    private final BooleanSupplier followsLog;
    private final Puller puller;
    private final GroupLeadership leadership;
    private final GroupFiles files;
    private final MembershipReport report;
    private final LocalStatus status;
    private final @Nullable Following following;
    private final Path storageRoot;
    private final Scheduler scheduler;
    /** Has a worker of its own, so that pulls do not delay the probes. */
    private final Scheduler probing;

    private final NodeLog log;
    /** Only {@link #pollRaft} uses this field. */
    private volatile List<Problem> logged = List.of();

    GroupMonitor(
            GroupContext context,
            Manifest manifest,
            GroupRaft raft,
            GroupLeadership leadership,
            GroupFiles files,
            LocalStatus status,
            @Nullable Following following) {
        this.following = following;
        this.followsLog = () -> raft.health().problem().isEmpty() && manifest.stopped() == null;
        this.division = context::division;
        this.puller = files.puller();
        this.leadership = leadership;
        this.files = files;
        this.report = raft.report();
        this.status = status;
        this.storageRoot = context.settings().storageRoot();
        this.scheduler = context.scheduler();
        this.probing = context.newScheduler("links", 1);
        this.log = context.log();
    }

    /** Call this once. Never blocks. */
    void start() {
        puller.followsLog(followsLog.getAsBoolean());
        scheduler.schedule(RAFT_INTERVAL, this::pollRaft);
        scheduler.executeSoon(this::pollDisk);
        if (following != null) {
            following.start();
        }
        probing.executeAfter(RAFT_INTERVAL, this::pollLinks);
    }

    /** A node that does not follow the log is not caught up. Never blocks. */
    private void pollRaft() {
        try {
            puller.followsLog(followsLog.getAsBoolean());
            RaftServer.Division served = division.get();
            if (served != null) {
                ListenerFix.apply(served, scheduler::executeSoon);
                AcceptLogFix.apply(served);
            }
            List<Problem> before = logged;
            logged = Stream.of(
                            report.exclusion().stream().toList(),
                            report.problems(),
                            leadership.reachability().problems())
                    .flatMap(List::stream)
                    .toList();
            logged.stream()
                    .filter(problem -> !before.contains(problem))
                    .forEach(problem -> log.warn(LOG, "{}", problem));
        } finally {
            scheduler.schedule(RAFT_INTERVAL, this::pollRaft);
        }
    }

    private void pollLinks() {
        try {
            leadership.poll();
            files.checkWrites(leadership.reachability().withoutFiles());
            files.olderBuilds(leadership.reachability().withoutReport());
        } finally {
            probing.executeAfter(RAFT_INTERVAL, this::pollLinks);
        }
    }

    /** Reads the free space ahead, so that a status request needs no I/O. A disk that hangs occupies one worker. */
    private void pollDisk() {
        try {
            FileStore disk = Files.getFileStore(storageRoot);
            status.space(disk.getUsableSpace(), disk.getTotalSpace());
        } catch (IOException e) {
            LOG.debug("{}: the free space is unknown", log, e);
        } finally {
            scheduler.executeAfter(DISK_INTERVAL, this::pollDisk);
        }
    }
}
