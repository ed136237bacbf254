package io.filereplication.log;

import java.util.ArrayDeque;
import java.util.Deque;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Closes parts that depend on one another, in the reverse order of their creation. Not thread-safe. */
public final class Closer implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Closer.class);

    private final String owner;
    private final Deque<AutoCloseable> parts = new ArrayDeque<>();

    /** {@code owner} is the prefix of log lines about parts that fail to close. */
    public Closer(String owner) {
        this.owner = owner;
    }

    public <T extends AutoCloseable> T add(T part) {
        parts.push(part);
        return part;
    }

    /**
     * Closes something whose failure to close has no consequence, for example after another failure that is reported.
     */
    public static void closeQuietly(AutoCloseable part) {
        try {
            part.close();
        } catch (Exception e) {
            LOG.debug("{} did not close cleanly", part, e);
        }
    }

    /** Closes all parts, even if some of them throw. Idempotent. */
    @Override
    public void close() {
        for (AutoCloseable part = parts.poll(); part != null; part = parts.poll()) {
            try {
                part.close();
            } catch (Exception e) {
                LOG.warn("{}: {} did not close cleanly", owner, part, e);
            }
        }
    }
}
