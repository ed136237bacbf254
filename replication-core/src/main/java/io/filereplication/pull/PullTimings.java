package io.filereplication.pull;

import io.filereplication.NodeId;
import java.time.Duration;

/**
 * Receives the duration of each step of a pull, for example for histograms.
 *
 * <p>Several workers call this at once, outside all locks. Implementations must be thread-safe and fast, and must not
 * block. The first exception is logged, and exceptions have no other effect.
 */
public interface PullTimings {
    /** Ignores all durations. */
    PullTimings NONE = new PullTimings() {};

    /** A pull waited this long for a worker. After a failed attempt it waits again. */
    default void waitedInQueue(Duration took) {}

    /**
     * One exchange with {@code peer} for {@code files} files brought {@code bytes} bytes. Failed exchanges are
     * included.
     */
    default void fetched(NodeId peer, int files, long bytes, Duration took) {}

    /** {@code bytes} on this node's disk were hashed: a file at its path, or the partial file of an earlier attempt. */
    default void verified(long bytes, Duration took) {}

    /** A file of {@code bytes} bytes was published. */
    default void published(long bytes, Duration took) {}

    /**
     * The time from when this node applied a registration until the file was published here. Only for files that other
     * nodes wrote and that were pulled because of this registration. For files that a scan found, the time of
     * registration is unknown.
     */
    default void registeredToPublished(Duration took) {}
}
