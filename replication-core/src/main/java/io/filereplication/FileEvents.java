package io.filereplication;

/**
 * Callbacks that notify the application of changes to the files on this node.
 *
 * <p><b>Threads:</b> the events of a group arrive one by one, in order, on threads that run only callbacks. A callback may block and may call any method
 * of this library, also {@code put} and {@code close}. The node never waits for a callback. If a callback throws, the exception is logged
 * and the next event follows.
 *
 * <p><b>Bounds:</b> at most {@value #MOST_WAITING} events are queued for a slow application. Later events are dropped
 * until the application has drained the queue, and {@link #onMissed} then reports how many. When the node closes,
 * queued events are dropped and no callback begins afterwards. {@code close()} neither interrupts nor awaits a running
 * callback.
 */
public interface FileEvents {
    /** The maximum number of events that are queued for the application. */
    int MOST_WAITING = 65_536;

    /** Ignores all events. */
    FileEvents NONE = new FileEvents() {};

    /** {@code entry} is complete, verified, durable and visible here, at a path that had no file before. */
    default void onPublished(FileEntry entry) {}

    /** {@code entry} is published here and replaces {@code before}. */
    default void onReplaced(FileEntry before, FileEntry entry) {}

    /**
     * The local copy was removed from its path, because its version is no longer registered or not wanted here. There is no event if
     * another version was published at the path meanwhile.
     */
    default void onRemoved(FileEntry entry) {}

    /** Called when {@code fullyCaughtUp()} has changed to {@code ready}. */
    default void onReadinessChanged(boolean ready) {}

    /**
     * {@code count} events were dropped just before this one, because the application was too slow. State that the application derived from
     * events may be wrong. The application should read the files and {@code fullyCaughtUp()} again.
     */
    default void onMissed(long count) {}
}
