package io.filereplication.store;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;

/** The names in {@code partial/} that are being written. The collector deletes the others. Thread-safe. */
final class PartialNames {
    /** Name prefix of temporary copies and hard links in {@code partial/}. */
    static final String COPY = "copy-";

    private final Set<String> writing = ConcurrentHashMap.newKeySet();
    private final AtomicLong lastCopy = new AtomicLong();

    /** Reserves the name until {@link #end}. Returns false if another thread has reserved it. */
    boolean begin(String name) {
        return writing.add(name);
    }

    /** Reserves and returns a unique name for a temporary file. The next start deletes any such file that is left. */
    String beginCopy() {
        String name = COPY + lastCopy.incrementAndGet();
        begin(name);
        return name;
    }

    void end(String name) {
        writing.remove(name);
    }

    boolean isInUse(String name) {
        return writing.contains(name);
    }
}
