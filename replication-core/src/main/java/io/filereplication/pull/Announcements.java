package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.FileEvents;
import io.filereplication.FilePath;
import io.filereplication.Internal;
import io.filereplication.log.NodeLog;
import io.filereplication.store.PullStore.Switched;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.Executor;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Delivers events to the application's {@link FileEvents}, in order. A separate thread calls the application's code, so
 * a slow application delays only its own events. Thread-safe; adding an event never blocks.
 */
@Internal
public final class Announcements {
    private static final Logger LOG = LoggerFactory.getLogger(Announcements.class);

    /**
     * A queued event for {@code files} files. One event makes all per-file callbacks of a switch, so these need no
     * queue entries of their own.
     */
    private record Event(int files, Runnable calls) {}

    private final FileEvents events;
    private final Executor executor;
    private final NodeLog log;
    private final Queue<Event> waiting = new ArrayDeque<>();
    private long waitingFiles;
    /**
     * Number of files in dropped events that were not yet reported to the application. While this is above 0, new
     * events are dropped too.
     */
    private long missed;

    private boolean isDelivering;
    private volatile boolean closed;
    private boolean announcedReady;
    private BooleanSupplier isRestart = () -> false;

    /** {@code executor} runs the calls of {@code events}. */
    public Announcements(FileEvents events, Executor executor, NodeLog log) {
        this.events = events;
        this.executor = executor;
        this.log = log;
    }

    /**
     * Lets {@code onMissed} follow the first readiness if {@code isRestart} is true then, because an earlier process
     * may have dropped events. Call this before the first event.
     */
    void reportMissedIf(BooleanSupplier isRestart) {
        this.isRestart = isRestart;
    }

    /**
     * Queues the events for the files that a switch has published or removed. Must be called in the order of the
     * switches.
     */
    public void switched(Switched effect) {
        if (FileEvents.NONE.equals(events)) {
            return;
        }
        List<FileEntry> published = withoutHidden(effect.published());
        List<FileEntry> removed = withoutHidden(effect.removed());
        Map<FilePath, FileEntry> replaced = effect.replaced();
        int files = published.size() + removed.size();
        if (files > 0) {
            add(new Event(files, () -> deliverSwitch(published, replaced, removed)));
        }
    }

    private static List<FileEntry> withoutHidden(List<FileEntry> files) {
        return files.stream().filter(file -> !file.path().isHidden()).toList();
    }

    private void deliverSwitch(List<FileEntry> published, Map<FilePath, FileEntry> replaced, List<FileEntry> removed) {
        removed.forEach(file -> call("onRemoved", file.version(), () -> events.onRemoved(file)));
        for (FileEntry file : published) {
            FileEntry before = replaced.get(file.path());
            if (before == null) {
                call("onPublished", file.version(), () -> events.onPublished(file));
            } else {
                call("onReplaced", file.version(), () -> events.onReplaced(before, file));
            }
        }
        FileEntry first = (published.isEmpty() ? removed : published).get(0);
        call("onSwitched", first.version(), () -> events.onSwitched(published, removed));
    }

    /** Logs a change of readiness, and queues its event. Must not be called concurrently. */
    public void readiness(boolean ready) {
        if (ready == announcedReady) {
            return;
        }
        announcedReady = ready;
        if (ready) {
            log.info(LOG, "caught up: every registered file is here");
        } else {
            log.info(LOG, "not caught up any more: the status of this node says why");
        }
        if (!FileEvents.NONE.equals(events)) {
            add(new Event(1, () -> call("onReadinessChanged", ready, () -> events.onReadinessChanged(ready))));
            if (isRestart.getAsBoolean()) {
                add(missedEvent(0)); // a full queue drops this event, but then has its own
            }
            isRestart = () -> false;
        }
    }

    private Event missedEvent(long count) {
        return new Event(0, () -> call("onMissed", count, () -> events.onMissed(count)));
    }

    /**
     * Queues the event, or drops it if the queue is full. The last accepted event may exceed the limit, because a very
     * large change would otherwise be dropped even from an empty queue.
     */
    private void add(Event event) {
        boolean isFirstMissed = false;
        boolean wasDelivering;
        synchronized (this) {
            if (closed) {
                return;
            }
            if (missed > 0 || waitingFiles >= FileEvents.MOST_WAITING) {
                isFirstMissed = missed == 0;
                missed += event.files();
            } else {
                waiting.add(event);
                waitingFiles += event.files();
            }
            wasDelivering = isDelivering;
            isDelivering = true;
        }
        if (isFirstMissed) {
            log.warn(
                    LOG,
                    "the application's FileEvents are too slow: the events of {} files are waiting, and new events are dropped until these are delivered",
                    FileEvents.MOST_WAITING);
        }
        if (!wasDelivering) {
            executor.execute(this::deliverAll);
        }
    }

    private void deliverAll() {
        for (Event event = next(); event != null; event = next()) {
            event.calls().run();
        }
    }

    /**
     * Runs a callback of the application and logs its failure. {@code subject} is the file or value that the log line
     * names.
     */
    private void call(String method, Object subject, Runnable callback) {
        try {
            if (!closed) {
                callback.run();
            }
        } catch (Throwable e) { // includes errors such as NoClassDefFoundError
            log.error(LOG, "the application's {} failed for {}", method, subject, e);
        }
    }

    private synchronized @Nullable Event next() {
        Event next = closed ? null : waiting.poll();
        if (next != null) {
            waitingFiles -= next.files();
        } else if (missed > 0 && !closed) {
            next = missedEvent(missed);
            missed = 0;
        }
        isDelivering = next != null;
        return next;
    }

    /** Drops all waiting events. No callback begins afterwards. */
    synchronized void close() {
        closed = true;
        waiting.clear();
    }
}
