package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.disk.Names;
import io.filereplication.fetch.WriteQuorum;
import io.filereplication.time.Ticker;
import java.time.Duration;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.Map;

/**
 * The unregistered files that a member has recently asked this node to hold. A scan spares their kept and partial
 * files, because their change is still running. This is no promise: it only saves a second transfer. Thread-safe.
 */
final class RequestedFiles {
    /** A put has ended if it misses three reminders. */
    private static final Duration TIMEOUT = WriteQuorum.REMINDER_INTERVAL.multipliedBy(3);

    private static final int MAX_FILES = 4 * Pulls.MAX_HOLDS;

    private final Ticker ticker;
    /** The time of the last request for each {@linkplain Names#of name}, the oldest first. */
    private final Map<String, Long> requestedNanos = new LinkedHashMap<>();

    RequestedFiles(Ticker ticker) {
        this.ticker = ticker;
    }

    synchronized void add(FileEntry entry) {
        remove(entry);
        requestedNanos.put(Names.of(entry), ticker.nanoTime());
        dropOldest();
    }

    synchronized void remove(FileEntry entry) {
        if (!requestedNanos.isEmpty()) {
            requestedNanos.remove(Names.of(entry));
        }
    }

    synchronized boolean contains(String name) {
        dropOldest();
        return requestedNanos.containsKey(name);
    }

    private void dropOldest() {
        for (Iterator<Long> oldest = requestedNanos.values().iterator(); oldest.hasNext(); oldest.remove()) {
            if (ticker.nanoTime() - oldest.next() < TIMEOUT.toNanos() && requestedNanos.size() <= MAX_FILES) {
                break;
            }
        }
    }
}
