package io.filereplication.workaround;

import io.filereplication.Problem;
import io.filereplication.disk.DurableFiles;
import io.filereplication.log.Reasons;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiFunction;
import org.apache.ratis.proto.RaftProtos.RaftGroupIdProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteRequestProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.storage.RaftStorageMetadata;
import org.apache.ratis.util.AtomicFileOutputStream;
import org.apache.ratis.util.LifeCycle;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Repeats failed writes of {@code raft-meta}, the file with the term and the vote, in all groups of a server. After
 * such a failure, Ratis has the new term only in its memory, and may have emptied the file. A candidate ends its
 * election, and never begins another.
 *
 * <p>The repair is safe for Raft:
 *
 * <ul>
 *   <li>Ratis sends a vote, or a request for votes, only after it has stored that vote. It also remembers the values of
 *       its last successful write. These values therefore contain the last vote that has left this server, and a higher
 *       term has no such vote. The repair writes either these values, or the higher term without a vote.
 *   <li>The repair never overwrites a newer vote. Ratis grants votes under the lock of the group, which the repair
 *       holds. Only a candidate writes without that lock, so the repair first ends the candidacy.
 *   <li>A candidate may become a follower at any time. It gets a local vote request in its own name and term, which can
 *       grant no vote to another member.
 * </ul>
 *
 * <p>Ratis raises a term before it stores it, so the repair waits until a second poll finds that no write has succeeded
 * in between, and that none is in progress. A healthy group thus sees no request and no election, even on a slow disk.
 *
 * <p>The same poll lets {@link ConfigurationFileFix} restore an emptied or outdated {@code raft-meta.conf}.
 *
 * <p>Thread-safe.
 */
public final class MetadataFix {
    public static final String FILE_NAME = "raft-meta";

    private static final Logger LOG = LoggerFactory.getLogger(MetadataFix.class);
    private static final Duration INTERVAL = Duration.ofSeconds(1);

    private final Scheduler workers;
    private final BiFunction<Path, IOException, Problem> onFailure;
    /** The groups whose file was outdated at the last poll. */
    private final Map<RaftGroupId, Outdated> outdated = new ConcurrentHashMap<>();
    /** The groups that could not store their members at the last poll. */
    private volatile Set<RaftGroupId> unstoredMembers = Set.of();

    /**
     * @param stored the values of the last successful write
     * @param problem null until a repair has failed
     */
    private record Outdated(
            RaftStorageMetadata stored, @Nullable Problem problem) {}

    /** {@code onFailure} gets the file and the error of each failed repair, and describes them. It may block. */
    public MetadataFix(Scheduler workers, BiFunction<Path, IOException, Problem> onFailure) {
        this.workers = workers;
        this.onFailure = onFailure;
    }

    /** Polls the groups of a started server until the scheduler closes. Call this once. Never blocks. */
    public void watch(RaftServer server) {
        workers.executeAgain(INTERVAL, () -> {
            try {
                poll(server);
            } finally {
                watch(server);
            }
        });
    }

    /** The problem while {@code group} cannot store its term. Never blocks. */
    public Optional<Problem> problem(RaftGroupId group) {
        return Optional.ofNullable(outdated.get(group)).map(Outdated::problem);
    }

    private void poll(RaftServer server) {
        Set<RaftGroupId> stillOutdated = new HashSet<>();
        Set<RaftGroupId> stillUnstored = new HashSet<>();
        for (RaftGroupId group : server.getGroupIds()) {
            try {
                RaftServer.Division division = server.getDivision(group);
                if (!isOpen(division)) {
                    continue;
                }
                if (!restoreConfiguration(division, unstoredMembers.contains(group))) {
                    stillUnstored.add(group);
                }
                Outdated found = check(division, outdated.get(group));
                if (found != null) {
                    outdated.put(group, found);
                    stillOutdated.add(group);
                }
            } catch (IOException e) {
                LOG.debug("Group {} was just removed", group, e);
            }
        }
        outdated.keySet().retainAll(stillOutdated);
        unstoredMembers = stillUnstored;
    }

    /**
     * Makes a last attempt for each emptied file, because a program may close its server as soon as the disk has space,
     * and an application's group could then not start again. Blocks.
     */
    public static void beforeClose(RaftServer server) {
        if (server.getLifeCycleState() != LifeCycle.State.RUNNING) {
            return;
        }
        for (RaftGroupId group : server.getGroupIds()) {
            try {
                RaftServer.Division division = server.getDivision(group);
                if (isOpen(division)) {
                    // Ends a deadlock that would keep the lock of the group from the repairs.
                    CacheEvictionFix.prepareClose(division);
                    var _ = restoreConfiguration(division, false);
                    if (isEmptied(fileOf(division))) {
                        repair(division);
                    }
                }
            } catch (IOException | RuntimeException e) { // The server must still close.
                LOG.warn("{}: cannot store the term of {} before it closes: {}", server.getId(), group, Reasons.of(e));
            }
        }
    }

    static boolean isOpen(RaftServer.Division division) {
        // Ratis assigns the first role after it has read the file.
        return division.getInfo().getCurrentRole() != null && division.getInfo().isAlive();
    }

    static Path fileOf(RaftServer.Division division) {
        return division.getRaftStorage()
                .getStorageDir()
                .getCurrentDir()
                .toPath()
                .resolve(FILE_NAME);
    }

    /** Returns false after a failure, which it logs unless {@code hasFailedBefore}. */
    private static boolean restoreConfiguration(RaftServer.Division division, boolean hasFailedBefore) {
        try {
            // A leader may store a newer configuration during the write, so the next round checks the result.
            while (ConfigurationFileFix.restore(division)) {
                LOG.warn("{}: raft-meta.conf was missing, empty or outdated: stored it again", division.getMemberId());
            }
            return true;
        } catch (IOException e) {
            if (!hasFailedBefore) {
                LOG.warn("{}: cannot restore raft-meta.conf: {}", division.getMemberId(), Reasons.of(e));
            }
            return false;
        }
    }

    /** Returns null if the file is up to date, or was repaired. */
    private @Nullable Outdated check(RaftServer.Division division, @Nullable Outdated before) throws IOException {
        DivisionInfo info = division.getInfo();
        Path file = fileOf(division);
        RaftStorageMetadata stored = division.getRaftLog().loadMetadata();
        if (info.getCurrentTerm() <= stored.getTerm() && !isEmptied(file)) {
            return null;
        }
        if (before == null || !before.stored().equals(stored)) {
            return new Outdated(stored, null);
        }
        if (before.problem() == null && !isEmptied(file) && mayBeWriting(division, stored)) {
            return before;
        }
        try {
            // A candidate that stays one cannot test its disk. It drops the problem, so that it accepts vote requests.
            return repair(division) ? null : new Outdated(stored, null);
        } catch (IOException e) {
            return new Outdated(stored, onFailure.apply(file, e));
        }
    }

    /**
     * Returns true if Ratis's write may only be slow. A failed write ends the thread of an election, and each other
     * write holds the lock of the group.
     */
    private static boolean mayBeWriting(RaftServer.Division division, RaftStorageMetadata stored) throws IOException {
        synchronized (division) {
            String election = division.getMemberId() + "-LeaderElection";
            Thread[] threads = new Thread[2 * division.getThreadGroup().activeCount() + 1];
            return Arrays.stream(threads, 0, division.getThreadGroup().enumerate(threads))
                            .anyMatch(thread -> thread.getName().startsWith(election))
                    || !division.getRaftLog().loadMetadata().equals(stored);
        }
    }

    /**
     * A vote request makes a candidate a follower with a new election timer. Ratis waits for the thread of the
     * election, so the caller must not hold the lock of the group.
     */
    private static void endCandidacy(RaftServer.Division division) {
        RaftGroupId group = division.getMemberId().getGroupId();
        try {
            var _ = division.getRaftServer()
                    .requestVote(RequestVoteRequestProto.newBuilder()
                            .setServerRequest(RaftRpcRequestProto.newBuilder()
                                    .setRequestorId(division.getId().toByteString())
                                    .setRaftGroupId(
                                            RaftGroupIdProto.newBuilder().setId(group.toByteString())))
                            .setCandidateTerm(division.getInfo().getCurrentTerm())
                            .build());
        } catch (IOException e) {
            // With an empty log, Ratis grants this vote after the change of its role, and tries to store it.
            LOG.debug("{} has not stored its own vote", division.getMemberId(), e);
        }
    }

    /** Returns false if the server stays a candidate, or has closed the group. */
    private static boolean repair(RaftServer.Division division) throws IOException {
        if (division.getInfo().isCandidate()) {
            endCandidacy(division);
        }
        Path file = fileOf(division);
        synchronized (division) {
            DivisionInfo info = division.getInfo();
            if (info.isCandidate() || !info.isAlive()) {
                return false;
            }
            RaftStorageMetadata stored = division.getRaftLog().loadMetadata();
            long term = info.getCurrentTerm();
            RaftStorageMetadata due = term > stored.getTerm() ? RaftStorageMetadata.valueOf(term, null) : stored;
            // Ratis's own write would skip the values that it remembers, and would empty the file on a full disk.
            write(file, due);
            division.getRaftLog().persistMetadata(due);
        }
        LOG.info("{}: has stored its term again in {}", division.getMemberId(), file);
        return true;
    }

    /** Returns true if the file exists and has no bytes, which is how a failed write of Ratis leaves it. Blocks. */
    public static boolean isEmptied(Path file) {
        try {
            return Files.size(file) == 0;
        } catch (IOException e) {
            return false;
        }
    }

    /** Replaces the file durably, in Ratis's format. A failure leaves a complete file in place. */
    public static void write(Path file, RaftStorageMetadata metadata) throws IOException {
        Properties values = new Properties();
        values.setProperty("term", Long.toString(metadata.getTerm()));
        values.setProperty("votedFor", metadata.getVotedFor().toString());
        DurableFiles.LOCAL.replace(file, AtomicFileOutputStream.TMP_EXTENSION, out -> values.store(out, ""));
    }
}
