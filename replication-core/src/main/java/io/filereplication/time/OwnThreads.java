package io.filereplication.time;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Creates the threads and tracks them until they have ended. An executor reports its termination slightly earlier. */
final class OwnThreads {
    private static final Logger LOG = LoggerFactory.getLogger(OwnThreads.class);

    private final String name;
    private final AtomicInteger made = new AtomicInteger();
    /**
     * Weak, so that threads that have ended or could not start are forgotten. Overriding {@link Thread#start} would not track them, because
     * the executors of Java 21 do not call that method. Guarded by this.
     */
    private final Set<Thread> known = Collections.newSetFromMap(new WeakHashMap<>());

    OwnThreads(String name) {
        this.name = name;
    }

    Thread newWorker(Runnable body) {
        return newThread(body, name + "-worker-" + made.incrementAndGet());
    }

    Thread newTimer(Runnable body) {
        return newThread(body, name + "-timer");
    }

    private synchronized Thread newThread(Runnable body, String threadName) {
        Thread thread = new Thread(body, threadName);
        thread.setDaemon(true);
        known.add(thread);
        return thread;
    }

    private synchronized List<Thread> known() {
        return new ArrayList<>(known);
    }

    synchronized boolean includeCurrent() {
        return known.contains(Thread.currentThread());
    }

    void join(Duration timeout) throws InterruptedException {
        long deadline = System.nanoTime() + timeout.toNanos();
        for (Thread thread : known()) {
            thread.join(Math.max(1, (deadline - System.nanoTime()) / 1_000_000));
            if (thread.isAlive()) {
                LOG.warn("{} is still running {} after its scheduler was closed", thread.getName(), timeout);
            }
        }
    }
}
