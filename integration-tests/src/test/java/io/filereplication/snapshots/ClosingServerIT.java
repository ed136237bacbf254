package io.filereplication.snapshots;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cluster.TestCluster;
import java.lang.reflect.Field;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.raftlog.segmented.SegmentedRaftLog;
import org.apache.ratis.util.AwaitToRun;
import org.apache.ratis.util.SizeInBytes;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** RATIS-2719. */
@Tag("slow")
class ClosingServerIT {
    @TempDir
    Path directory;

    @Test
    void aServerClosesAlthoughItsLogWantsToEvictASegment() throws Exception {
        try (SnapshotCluster cluster = new SnapshotCluster(directory)) {
            RaftServerConfigKeys.Log.setSegmentCacheSizeMax(cluster.properties, SizeInBytes.valueOf(1));
            RaftServerConfigKeys.Snapshot.setAutoTriggerEnabled(cluster.properties, false);
            cluster.startWith(1, member -> member.ships = false);
            cluster.writer().write(1);
            SnapshotMember member = cluster.leader();
            var log = (SegmentedRaftLog) member.division(cluster.id()).getRaftLog();
            Field eviction = SegmentedRaftLog.class.getDeclaredField("cacheEviction");
            eviction.setAccessible(true);

            CompletableFuture<?> stopped;
            try (var _ = log.writeLock()) {
                stopped = CompletableFuture.runAsync(member::stop, task -> new Thread(task).start());
                cluster.await("the log is about to close", () -> isRunning("close"));
                ((AwaitToRun) eviction.get(log)).signal();
                cluster.await(
                        "the eviction waits or has ended", () -> isRunning("checkAndEvictCache") || hasEnded(log));
            }

            assertThat(stopped).succeedsWithin(TestCluster.TIMEOUT);
        }
    }

    /** A leader closes its log in this way if the write of an entry fails before its append has returned. */
    @Test
    void aServerClosesAlthoughItsLeaderIsStuckInClosingTheLog() throws Exception {
        try (SnapshotCluster cluster = new SnapshotCluster(directory)) {
            RaftServerConfigKeys.Log.setSegmentCacheSizeMax(cluster.properties, SizeInBytes.valueOf(1));
            RaftServerConfigKeys.Snapshot.setAutoTriggerEnabled(cluster.properties, false);
            cluster.startWith(1, member -> member.ships = false);
            cluster.writer().write(1);
            SnapshotMember member = cluster.leader();
            var log = (SegmentedRaftLog) member.division(cluster.id()).getRaftLog();
            Field eviction = SegmentedRaftLog.class.getDeclaredField("cacheEviction");
            eviction.setAccessible(true);
            FutureTask<Void> append = new FutureTask<>(() -> {
                try (var _ = log.writeLock()) {
                    ((AwaitToRun) eviction.get(log)).signal();
                    cluster.await("the eviction waits", () -> isRunning("checkAndEvictCache"));
                    log.close();
                }
                return null;
            });
            Thread leader = new Thread(append);
            leader.start();
            cluster.await("the deadlock", () -> isRunning("close") && leader.getState() == Thread.State.WAITING);

            member.stop();

            assertThat(append).succeedsWithin(TestCluster.TIMEOUT);
        }
    }

    private static boolean isRunning(String method) {
        return Thread.getAllStackTraces().values().stream()
                .flatMap(Stream::of)
                .anyMatch(frame -> frame.getClassName().equals(SegmentedRaftLog.class.getName())
                        && frame.getMethodName().equals(method));
    }

    private static boolean hasEnded(SegmentedRaftLog log) {
        String member = log.getName().replace("-SegmentedRaftLog", "");
        return Thread.getAllStackTraces().keySet().stream()
                .noneMatch(thread -> thread.getName().startsWith(member + "-cacheEviction"));
    }
}
