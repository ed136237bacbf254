package io.filereplication.log;

import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.StorageException;
import io.filereplication.time.Ticker;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;

/**
 * The logger of one group on one node (not the Raft log). Each line begins with the node and the group, as in Ratis:
 * {@code n1@group-0123456789AB: ...}. The logging library's diagnostic context would be visible only where it is
 * configured.
 *
 * <p>Changes of state are always logged. A repeated failure is logged at most once per {@link #SUMMARY_INTERVAL}, with
 * the number of occurrences since the last line. The occurrences in between are logged at DEBUG. Two failures are the
 * same if their message text without the arguments is the same.
 *
 * <p>Thread-safe. No lock is held while a line is written.
 */
public final class NodeLog {
    /** Minimum time between two lines about the same failure. */
    public static final Duration SUMMARY_INTERVAL = Duration.ofMinutes(1);

    private final String name;
    private final Ticker ticker;
    /** Keyed by message text, so its size is bounded by the number of log statements in the code. */
    private final Map<String, Repeated> repeated = new ConcurrentHashMap<>();

    NodeLog(String name, Ticker ticker) {
        this.name = name;
        this.ticker = ticker;
    }

    /** Creates the logger of {@code group} on {@code node}. Without a group, the lines name only the node. */
    public static NodeLog of(NodeId node, @Nullable GroupId group, Ticker ticker) {
        return new NodeLog(group == null ? node.toString() : node + "@" + group.shortName(), ticker);
    }

    /** Creates the logger of {@code group} where the node is not known. */
    public static NodeLog of(GroupId group, Ticker ticker) {
        return new NodeLog(group.shortName(), ticker);
    }

    /** Logs a change of state. */
    public void info(Logger logger, String text, @Nullable Object... arguments) {
        logger.info("{}: " + text, prefixed(arguments));
    }

    /** Logs a change of state that an operator should check. */
    public void warn(Logger logger, String text, @Nullable Object... arguments) {
        logger.warn("{}: " + text, prefixed(arguments));
    }

    /**
     * Logs an expected failure that the code handles. Repetitions are summarized. Interrupted work on the disk is
     * logged at DEBUG, because a node that closes interrupts its workers.
     */
    public void failure(Logger logger, String text, @Nullable Object... arguments) {
        boolean wasInterrupted = arguments.length > 0
                && arguments[arguments.length - 1] instanceof StorageException cause
                && cause.kind() == StorageException.Kind.INTERRUPTED;
        int before = wasInterrupted ? SILENT : repeated(text);
        if (before == SILENT) {
            logger.debug("{}: " + text, prefixed(arguments));
        } else {
            logger.warn("{}: " + text + summary(before), prefixed(arguments));
        }
    }

    /**
     * Logs an unexpected failure: a bug in the application, in this code or in a library. Repetitions are summarized.
     */
    public void error(Logger logger, String text, @Nullable Object... arguments) {
        int before = repeated(text);
        if (before == SILENT) {
            logger.debug("{}: " + text, prefixed(arguments));
        } else {
            logger.error("{}: " + text + summary(before), prefixed(arguments));
        }
    }

    private static final int SILENT = -1;

    /** Returns the number of suppressed lines before this one, or {@link #SILENT} if this one is suppressed too. */
    private int repeated(String text) {
        return repeated.computeIfAbsent(text, key -> new Repeated()).occurred(ticker.nanoTime());
    }

    private static String summary(int before) {
        return before == 0 ? "" : " (and " + before + " more since the last such line)";
    }

    private @Nullable Object[] prefixed(@Nullable Object[] arguments) {
        @Nullable Object[] more = new @Nullable Object[arguments.length + 1];
        more[0] = name;
        System.arraycopy(arguments, 0, more, 1, arguments.length);
        return more;
    }

    /** The prefix of every line. */
    @Override
    public String toString() {
        return name;
    }

    /** Counts the repetitions of one failure. */
    private static final class Repeated {
        private boolean hasOccurred;
        private long writtenAt;
        private int silent;

        synchronized int occurred(long now) {
            if (hasOccurred && now - writtenAt < SUMMARY_INTERVAL.toNanos()) {
                silent++;
                return SILENT;
            }
            hasOccurred = true;
            writtenAt = now;
            int before = silent;
            silent = 0;
            return before;
        }
    }
}
