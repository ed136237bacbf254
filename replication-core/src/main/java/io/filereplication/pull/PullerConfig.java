package io.filereplication.pull;

import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.ReplicationFilter;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * The settings of a puller. An operator sets the values from {@code workers} to {@code scrubBytesPerSecond}: their defaults, limits and
 * meanings are in {@code FileReplicationConfigKeys}. Only tests change the values after them.
 *
 * @param group the group of these files, for log lines
 * @param timings receives the duration of each step of a pull
 * @param filter selects the files for this node
 * @param queueSize how many small files may wait for a worker, and also how many large files
 * @param waitingSize how many pulls may wait for a retry. A later scan finds the rest
 * @param attempts the number of attempts until a pull counts as failed
 * @param initialBackoff the pause after the first attempt. It doubles after each attempt, with jitter
 * @param maxBackoff the longest pause between attempts
 * @param maxFailedBackoff the longest pause after a pull counts as failed
 * @param catchUpHighWater a scan pauses while the queue is filled above this share
 */
public record PullerConfig(
        NodeId selfNodeId,
        @Nullable GroupId group,
        PullTimings timings,
        ReplicationFilter filter,
        int workers,
        boolean unavailableBlocksReadiness,
        Duration catchUpInterval,
        Duration scrubInterval,
        long scrubBytesPerSecond,
        int queueSize,
        int waitingSize,
        int attempts,
        Duration initialBackoff,
        Duration maxBackoff,
        Duration maxFailedBackoff,
        double catchUpHighWater) {
    /** Threads for background work: the owner, publishing, the scan, verification, removals, scrub, member changes, announcements, and fsyncs of files that grow. */
    public static final int BACKGROUND_THREADS = 9;

    /** Creates the settings with the fixed queue sizes and pauses. */
    public PullerConfig(
            NodeId selfNodeId,
            @Nullable GroupId group,
            PullTimings timings,
            ReplicationFilter filter,
            int workers,
            boolean unavailableBlocksReadiness,
            Duration catchUpInterval,
            Duration scrubInterval,
            long scrubBytesPerSecond) {
        this(
                selfNodeId,
                group,
                timings,
                filter,
                workers,
                unavailableBlocksReadiness,
                catchUpInterval,
                scrubInterval,
                scrubBytesPerSecond,
                /* queueSize= */ 1_024,
                /* waitingSize= */ 16_384,
                /* attempts= */ 3,
                /* initialBackoff= */ Duration.ofMillis(500),
                /* maxBackoff= */ Duration.ofSeconds(30),
                /* maxFailedBackoff= */ Duration.ofMinutes(10),
                /* catchUpHighWater= */ 0.8);
    }

    /**
     * How many small and how many large new files may wait beside the {@code queueSize}, in a group with a chain. A chain needs the order of the
     * log on all members, which a scan does not keep. A waiting pull needs about 300 bytes.
     */
    int newFileAllowance() {
        return 4 * waitingSize;
    }

    /** The number of workers that the scheduler should have. */
    public int threads() {
        return 2 * workers + 1 + PullQueue.SMALL_HOLD_WORKERS + Prefetches.MAX_UPLOADS + BACKGROUND_THREADS;
    }
}
