package io.filereplication.pull;

import io.filereplication.FilePath;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * The FIFO queue of pulls that are ready to publish: their files are kept and wait for no other file. Thread-safe. Calls no other part
 * while it holds its lock.
 */
final class PublishLine {
    private static final int AT_A_TIME = 1_000;

    private final int capacity;
    private final Set<Pull> waiting = new LinkedHashSet<>();
    /** True from {@link #take} until {@link #takenAreDone}. */
    private volatile boolean hasTaken;

    PublishLine(int capacity) {
        this.capacity = capacity;
    }

    /** Adds the pull, unless it has ended. The capacity is a soft limit and is not enforced here. */
    synchronized void add(Pull pull) {
        if (pull.become(Pull.State.PUBLISHING, "its file is kept")) {
            waiting.add(pull);
        }
    }

    /** Forgets a pull that has ended. */
    synchronized void remove(Pull pull) {
        waiting.remove(pull);
    }

    synchronized boolean isFull() {
        return waiting.size() >= capacity;
    }

    synchronized boolean isEmpty() {
        return waiting.isEmpty() && !hasTaken;
    }

    /** Takes the files of the next switch, each with a different path. */
    synchronized List<Pull> take() {
        Map<FilePath, Pull> taken = new LinkedHashMap<>();
        for (Iterator<Pull> each = waiting.iterator(); each.hasNext() && taken.size() < AT_A_TIME; ) {
            Pull pull = each.next();
            if (taken.putIfAbsent(pull.path(), pull) == null) {
                each.remove();
            }
        }
        hasTaken = !taken.isEmpty();
        return new ArrayList<>(taken.values());
    }

    /** Records that the pulls from {@link #take} have ended or moved to another queue. */
    void takenAreDone() {
        hasTaken = false;
    }
}
