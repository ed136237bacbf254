package io.filereplication.store;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;

/** The names in {@code partial/} that are being written. The collector deletes the others. Thread-safe. */
final class PartialNames {
    /** Prefix of copies and links. */
    static final String COPY = "copy-";

    private final Set<String> writing = ConcurrentHashMap.newKeySet();
    private final AtomicLong lastCopy = new AtomicLong();

    /** Protects the name until {@link #end}. Returns false if another thread has it. */
    boolean begin(String name) {
        return writing.add(name);
    }

    /** Begins a name that is used once, and that the next start deletes. */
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
