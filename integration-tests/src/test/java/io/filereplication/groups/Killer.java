package io.filereplication.groups;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.groups.Program.Group;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Takes one {@link GroupStep.Kill}. The server moves to a {@link Victim} for the change, and starts in this process
 * again after that one has halted. Meanwhile, the program writes to its own group, and puts files.
 */
final class Killer {
    private static final Logger LOG = LoggerFactory.getLogger(Killer.class);
    private static final long WRITE_INTERVAL_MILLIS = 200;
    private static final long TRANSFER_MILLIS = 5_000;
    /** A server that has not reached its entry this long after the program's change is killed anyway. */
    private static final long ENTRY_TIMEOUT_SECONDS = 60;
    /** A removed server often does not get the final entry. */
    private static final long LEAVING_TIMEOUT_SECONDS = 15;

    private final Program program;
    private final GroupStep.Kill kill;
    private final Group group;
    private final MultiGroupServer victim;
    private final RaftGroupId watched;
    private final CountDownLatch ended = new CountDownLatch(1);

    Killer(Program program, GroupStep.Kill kill) {
        this.program = program;
        this.kill = kill;
        group = program.groups.get(kill.group());
        victim = program.servers.get(kill.server());
        watched = kill.isInFiles() && program.hasFiles ? GroupChecks.fileGroupOf(group) : group.id;
    }

    void run() throws Exception {
        List<MultiGroupServer> members = program.membersOf(group);
        long firstIndex = kill.role() == GroupStep.Role.REPLAYING ? 0 : nextIndex(members);
        Process process = victim.fork();
        ExecutorService threads = Executors.newCachedThreadPool();
        try {
            var unused = threads.submit(() -> process.errorReader(UTF_8).lines().forEach(System.err::println));
            GroupChecks.await(victim + " has started", victim::groupIds);
            program.removeLeftGroups(kill.server());
            if (kill.role() == GroupStep.Role.LEADER) {
                GroupChecks.await(victim + " leads " + watched, () -> handOver(members));
            }
            process.outputWriter(UTF_8)
                    .append(Victim.order(watched, firstIndex, kill.entry(), kill.awaitsCommit()) + "\n")
                    .flush();
            Future<?> restart = threads.submit(() -> {
                process.waitFor();
                if (!ended.await(kill.downSeconds(), TimeUnit.SECONDS)) {
                    victim.start();
                }
                return null;
            });
            Future<?> writes = threads.submit(() -> repeat(() -> program.write(group)));
            unused = threads.submit(() -> repeat(() -> program.tryPut(group)));

            program.take(kill.change());

            boolean isMember = group.layout.livesOn(kill.server());
            if (process.waitFor(isMember ? ENTRY_TIMEOUT_SECONDS : LEAVING_TIMEOUT_SECONDS, TimeUnit.SECONDS)) {
                assertThat(process.exitValue())
                        .as("the exit code of %s", victim)
                        .isEqualTo(Victim.HALTED);
            } else {
                LOG.info("{} has not reached the entry", victim);
                process.destroyForcibly();
            }
            restart.get(GroupChecks.TIMEOUT.toSeconds(), TimeUnit.SECONDS);
            ended.countDown();
            writes.get(GroupChecks.TIMEOUT.toSeconds(), TimeUnit.SECONDS);
            victim.endFork();
            program.removeLeftGroups(kill.server());
        } finally {
            ended.countDown();
            threads.shutdownNow();
            process.destroyForcibly().waitFor(1, TimeUnit.MINUTES);
        }
    }

    private long nextIndex(List<MultiGroupServer> members) {
        long next = 0;
        for (MultiGroupServer member : members) {
            RaftServer server = program.hasFiles ? member.withFiles().server() : member.raft();
            try {
                next = Math.max(next, server.getDivision(watched).getRaftLog().getNextIndex());
            } catch (IOException | IllegalStateException e) {
                // The files have not reached this member yet.
            }
        }
        return next;
    }

    private void handOver(List<MultiGroupServer> members) {
        assertThat(members)
                .anyMatch(member -> member.accepts(
                        watched, client -> client.admin().transferLeadership(victim.peer.getId(), TRANSFER_MILLIS)));
    }

    private Void repeat(Runnable action) throws InterruptedException {
        while (!ended.await(WRITE_INTERVAL_MILLIS, TimeUnit.MILLISECONDS)) {
            action.run();
        }
        return null;
    }
}
