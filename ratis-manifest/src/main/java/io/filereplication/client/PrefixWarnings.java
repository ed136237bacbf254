package io.filereplication.client;

import io.filereplication.FilePath;
import io.filereplication.InvalidFilePathException;
import io.filereplication.log.NodeLog;
import java.util.HashSet;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Warns once of each prefix that no path can have, such as {@code /geo/}. The call still succeeds with an empty result,
 * as it did in earlier releases. Thread-safe.
 */
final class PrefixWarnings {
    /** Further prefixes are not logged, because they may come from the clients of a program. */
    static final int MAX_PREFIXES = 16;

    private static final Logger LOG = LoggerFactory.getLogger(PrefixWarnings.class);

    private final NodeLog log;
    private final Set<String> warned = new HashSet<>();

    PrefixWarnings(NodeLog log) {
        this.log = log;
    }

    void check(String prefix) {
        // A prefix is either a complete path, or becomes one with another letter.
        if (isPath(prefix + "x")) {
            return;
        }
        try {
            var _ = FilePath.of(prefix);
        } catch (InvalidFilePathException e) {
            if (isFirst(prefix)) {
                log.warn(
                        LOG,
                        "a call has a prefix that no path can have, so it finds no files. {}. Use a prefix such as"
                                + " 'sales/', or '' for all files",
                        e.getMessage());
            }
        }
    }

    private static boolean isPath(String text) {
        try {
            var _ = FilePath.of(text);
            return true;
        } catch (InvalidFilePathException e) {
            return false;
        }
    }

    private synchronized boolean isFirst(String prefix) {
        return warned.size() < MAX_PREFIXES && warned.add(prefix);
    }
}
