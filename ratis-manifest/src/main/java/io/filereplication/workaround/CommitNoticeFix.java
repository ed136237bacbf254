package io.filereplication.workaround;

import io.filereplication.time.Backoff;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.leader.FollowerInfo;
import org.apache.ratis.server.leader.LogAppender;
import org.jspecify.annotations.Nullable;

/**
 * Makes a leader tell its followers of a commit at once, if {@code log-metadata.enabled} is false.
 *
 * <p>In Ratis, the metadata entry is the only prompt notice of a commit. Without it, a follower's puts, reads and pulls
 * wait for the next heartbeat. A follower accepts a commit only for entries on its disk, so the notice is repeated for
 * a slow one. Thread-safe.
 */
public final class CommitNoticeFix {
    /** After the longest pause, a follower is left to the periodic heartbeats. */
    private static final Backoff REPEATS = new Backoff(Duration.ofMillis(2), Duration.ofSeconds(30));

    private final Supplier<RaftServer.@Nullable Division> running;
    private final Scheduler scheduler;
    private final AtomicBoolean isDue = new AtomicBoolean();
    private volatile Scheduler.Cancellable repeat = () -> {};

    /** {@code running} returns null unless the server runs the group. {@code scheduler} has one worker. */
    public CommitNoticeFix(Supplier<RaftServer.@Nullable Division> running, Scheduler scheduler) {
        this.running = running;
        this.scheduler = scheduler;
    }

    /** Call this after each applied entry. Never blocks. */
    public void onApplied() {
        if (isDue.compareAndSet(false, true)) {
            scheduler.executeSoon(() -> {
                isDue.set(false);
                announce(REPEATS.first());
            });
        }
    }

    private void announce(Duration nextPause) {
        repeat.cancel();
        RaftServer.Division division = running.get();
        if (division == null) {
            return;
        }
        List<LogAppender> appenders = new ArrayList<>();
        PrivateAccess.COMMIT_NOTICE.use(division, ratis -> appenders.addAll(ratis.appenders(division)));
        boolean isKnownToAll = true;
        for (LogAppender appender : appenders) {
            FollowerInfo follower = appender.getFollower();
            if (follower.getCommitIndex() < division.getRaftLog().getLastCommittedIndex()) {
                isKnownToAll = false;
                if (follower.getCommitIndex() < follower.getMatchIndex()) {
                    appender.triggerHeartbeat();
                    // The appender misses a signal just before its wait, and a second trigger gives none.
                    appender.notifyLogAppender();
                }
            }
        }
        if (!isKnownToAll && nextPause.compareTo(REPEATS.max()) < 0) {
            repeat = scheduler.executeAfter(nextPause, () -> announce(REPEATS.after(nextPause)));
        }
    }
}
