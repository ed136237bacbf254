package io.filereplication.setup;

import io.filereplication.NodeId;
import java.util.LinkedHashSet;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The results of {@link Rules}. A <i>mistake</i> certainly prevents transfers. A <i>doubt</i> may be intended, such as
 * a forwarded port. Not thread-safe.
 */
public final class Findings {
    /** The manual names this logger. */
    static final Logger LOG = LoggerFactory.getLogger("io.filereplication.plugin.SetupCheck");

    private final Set<String> mistakes = new LinkedHashSet<>();
    private final Set<String> doubts = new LinkedHashSet<>();

    void mistake(String message) {
        mistakes.add(message);
    }

    void doubt(String message) {
        doubts.add(message);
    }

    void add(boolean isCertain, String message) {
        (isCertain ? mistakes : doubts).add(message);
    }

    public void addAll(Findings more) {
        mistakes.addAll(more.mistakes);
        doubts.addAll(more.doubts);
    }

    public boolean hasMistake() {
        return !mistakes.isEmpty();
    }

    /** Returns an error that names all mistakes. */
    public IllegalArgumentException rejection() {
        return new IllegalArgumentException(String.join(". ", mistakes));
    }

    /** Logs mistakes as errors, and doubts as warnings. */
    public void log(NodeId self) {
        mistakes.forEach(message -> LOG.error("{}: {}", self, message));
        doubts.forEach(message -> LOG.warn("{}: {}", self, message));
    }
}
