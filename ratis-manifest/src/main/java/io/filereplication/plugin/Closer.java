package io.filereplication.plugin;

import java.util.ArrayDeque;
import java.util.Deque;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Closes parts that depend on one another, in the reverse order of their creation. Not thread-safe. */
final class Closer implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Closer.class);

    private final String owner;
    private final Deque<AutoCloseable> parts = new ArrayDeque<>();

    /** {@code owner} is the prefix of log lines about parts that fail to close. */
    Closer(String owner) {
        this.owner = owner;
    }

    <T extends AutoCloseable> T add(T part) {
        parts.push(part);
        return part;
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
