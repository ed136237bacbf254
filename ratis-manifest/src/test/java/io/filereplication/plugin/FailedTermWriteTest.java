package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.disk.Trees;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.lang.reflect.Field;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.TransferLeadershipRequest;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.raftlog.segmented.SegmentedRaftLog;
import org.apache.ratis.util.AwaitToRun;
import org.apache.ratis.util.SizeInBytes;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;

/** An only voter with an application's group and a file group, whose writes of {@code raft-meta} fail. */
@Tag("slow")
class FailedTermWriteTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(1);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final EmbeddedMember member = cluster.member("n1");
    private final RaftGroupId application = cluster.id();
    private final RaftGroupId files = GroupBeside.idOf(application);

    @BeforeEach
    void start() throws Exception {
        RaftProperties properties = member.properties();
        properties.set("raft.server.leaderelection.leader.step-down.wait-time", "1s");
        // The eviction thread then always takes the lock of the log.
        RaftServerConfigKeys.Log.setSegmentCacheSizeMax(properties, SizeInBytes.valueOf(1));
        FileReplicationServer server =
                cluster.start(member.builder(cluster.group(member)).setProperties(properties));
        cluster.put(server, "a");
        await().atMost(TIMEOUT).until(info(application)::isLeaderReady);
    }

    private DivisionInfo info(RaftGroupId group) throws IOException {
        return cluster.server(member).server().getDivision(group).getInfo();
    }

    private Path metadata(RaftGroupId group) {
        return member.raft().resolve(group.getUuid() + "/current/raft-meta");
    }

    private List<Problem> problems() {
        return cluster.server(member).group(application).parts().status.local.problems();
    }

    /** Puts a directory in the place of Ratis's temporary file, and causes an election. Returns that directory. */
    private Path failElection(RaftGroupId group) throws IOException {
        Path obstacle = Files.createDirectory(metadata(group).resolveSibling("raft-meta.tmp"));
        beginElection(group);
        return obstacle;
    }

    private void beginElection(RaftGroupId group) throws IOException {
        DivisionInfo info = info(group);
        long term = info.getCurrentTerm();
        var stepDown = new TransferLeadershipRequest(ClientId.randomId(), member.id(), group, 1, null, 60_000);
        assertThat(cluster.server(member).server().transferLeadership(stepDown).isSuccess())
                .isTrue();
        await().atMost(TIMEOUT).until(() -> info.getCurrentTerm() > term);
    }

    private void awaitProblemOf(RaftGroupId group) {
        await().atMost(TIMEOUT)
                .untilAsserted(() -> assertThat(problems()).anySatisfy(problem -> {
                    assertThat(problem.code()).isEqualTo(Code.DISK_FAILS);
                    assertThat(problem.sentence()).contains("cannot store its term in " + metadata(group) + ": ");
                }));
    }

    @Test
    void bothGroupsReportTheDiskAndElectALeaderWhenItWorksAgain() throws Exception {
        Path ofApplication = failElection(application);
        awaitProblemOf(application);
        Path ofFiles = failElection(files);
        awaitProblemOf(files);
        assertThat(problems()).noneMatch(problem -> problem.sentence().contains("restart"));
        assertThat(cluster.server(member).group(application).raftProblem().stream())
                .noneMatch(problem -> problem.needsRestart());

        Trees.delete(ofApplication);
        Trees.delete(ofFiles);

        await().atMost(TIMEOUT).until(info(application)::isLeaderReady);
        cluster.put(cluster.server(member), "b");
        await().atMost(TIMEOUT).until(() -> problems().isEmpty());
    }

    @Test
    void anEmptiedFileGetsItsTermAndItsVoteBackWithoutAnElection() throws Exception {
        long term = info(application).getCurrentTerm();

        Files.write(metadata(application), new byte[0]);

        await().atMost(TIMEOUT)
                .untilAsserted(() ->
                        assertThat(Files.readAllLines(metadata(application))).contains("term=" + term, "votedFor=n1"));
        assertThat(info(application).isLeader()).isTrue();
        assertThat(info(application).getCurrentTerm()).isEqualTo(term);
    }

    /** Ratis's write waits until the named pipe has a reader. */
    @Test
    @EnabledOnOs(OS.LINUX)
    void aSlowWriteOfTheTermDoesNotEndTheElection() throws Exception {
        Path pipe = metadata(application).resolveSibling("raft-meta.tmp");
        assertThat(FullDiskStartTest.run("mkfifo", pipe.toString())).isTrue();
        try {
            DivisionInfo info = info(application);
            long term = info.getCurrentTerm();
            beginElection(application);

            await().during(Duration.ofSeconds(4))
                    .atMost(TIMEOUT)
                    .failFast(() -> !info.isCandidate() || info.getCurrentTerm() != term + 1)
                    .until(() -> true);
        } finally {
            cluster.closeLater(new RandomAccessFile(pipe.toFile(), "rw"));
            Files.deleteIfExists(pipe);
        }
    }

    /** A program may restart its server as soon as the disk has space. */
    @Test
    void aServerRepairsAnEmptiedFileWhenItCloses() throws Exception {
        Path obstacle = failElection(application);
        Files.write(metadata(application), new byte[0]);
        awaitProblemOf(application);

        Files.delete(obstacle);
        cluster.stop(member);

        assertThat(metadata(application)).isNotEmptyFile();
    }

    /** The full disk that fails a leader's log may also have emptied a file, whose repair needs the group's lock. */
    @Test
    void aLeaderThatIsStuckInClosingItsLogBlocksNeitherOtherGroupsNorTheClose() throws Exception {
        RaftServer.Division division = cluster.server(member).server().getDivision(application);
        FutureTask<Void> append = new FutureTask<>(() -> {
            closeLogDuringAnEviction(division);
            return null;
        });
        Thread leader = new Thread(append);
        leader.start();
        try {
            await().atMost(TIMEOUT)
                    .until(() -> !division.getRaftLog().isOpened() && leader.getState() == Thread.State.WAITING);

            Files.write(metadata(application).resolveSibling("raft-meta.conf"), new byte[0]);
            Files.write(metadata(files), new byte[0]);
            await().atMost(TIMEOUT)
                    .untilAsserted(() -> assertThat(metadata(files)).isNotEmptyFile());

            Files.write(metadata(application), new byte[0]);
            cluster.stop(member);
            assertThat(append).succeedsWithin(TIMEOUT);
            assertThat(metadata(application)).isNotEmptyFile();
        } finally {
            leader.interrupt();
        }
    }

    /** Deadlocks with the locks that a leader holds if the write of an entry fails before its append has returned. */
    private static void closeLogDuringAnEviction(RaftServer.Division division) throws Exception {
        var log = (SegmentedRaftLog) division.getRaftLog();
        Field field = SegmentedRaftLog.class.getDeclaredField("cacheEviction");
        field.setAccessible(true);
        var eviction = (AwaitToRun) field.get(log);
        synchronized (division) {
            try (var _ = log.writeLock()) {
                eviction.signal();
                await().atMost(TIMEOUT).until(() -> isEvicting(eviction.toString()));
                log.close();
            }
        }
    }

    private static boolean isEvicting(String threadName) {
        return Thread.getAllStackTraces().entrySet().stream()
                .filter(thread -> thread.getKey().getName().equals(threadName))
                .flatMap(thread -> Stream.of(thread.getValue()))
                .anyMatch(frame -> frame.getMethodName().equals("checkAndEvictCache"));
    }

    /** After a purge and a restart, the group would otherwise have the members of its first start. */
    @Test
    void anEmptiedListOfTheApplicationsMembersIsRestored() throws Exception {
        Path file = metadata(application).resolveSibling("raft-meta.conf");
        byte[] members = Files.readAllBytes(file);

        Files.write(file, new byte[0]);

        await().atMost(TIMEOUT).untilAsserted(() -> assertThat(file).isNotEmptyFile());
        assertThat(file).hasBinaryContent(members);
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    void aStartNamesTheEmptiedFileOfTheApplicationAndTheRunbookBringsItBack() throws Exception {
        long term = info(application).getCurrentTerm();
        cluster.stop(member);
        Files.write(metadata(application), new byte[0]);
        Files.write(metadata(files), new byte[0]);

        assertThatThrownBy(this::start)
                .isInstanceOf(IOException.class)
                .hasMessageContaining("has emptied [" + metadata(application) + "]")
                .hasMessageContaining("A server does not start with an empty raft-meta");
        assertThat(metadata(application)).isEmptyFile();

        String command = Files.readAllLines(Path.of("../docs/runbook.md")).stream()
                .filter(line -> line.contains("votedFor="))
                .findFirst()
                .orElseThrow();
        assertThat(FullDiskStartTest.run("env", "FILE=" + metadata(application), "sh", "-ec", command))
                .isTrue();
        start();

        assertThat(info(application).getCurrentTerm()).isGreaterThan(term + 1_000_000);
    }
}
