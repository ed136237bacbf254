package io.filereplication;

import java.util.List;

/**
 * Callbacks that notify the application of changes to the files on this node.
 *
 * <p><b>Threads:</b> the events of a group arrive one by one, in order, on threads that run only callbacks. A callback
 * may block and may call any method of this library, also {@code put} and {@code close}. The node never waits for a
 * callback. If a callback throws, the exception is logged and the next event follows.
 *
 * <p><b>Bounds:</b> the queue for a slow application is full when its events name {@value #MOST_WAITING} files. A file
 * counts once, whichever methods the application overrides, and a switch is queued or dropped as a whole. Later events
 * are dropped until the application has drained the queue, and {@link #onMissed} then reports how many. When the node
 * closes, queued events are dropped and no callback begins afterwards. {@code close()} neither interrupts nor awaits a
 * running callback. The next start calls {@link #onMissed} in their place.
 */
public interface FileEvents {
    /**
     * The number of files in queued events at which later events are dropped. A change of the readiness counts as one
     * file.
     */
    int MOST_WAITING = 65_536;

    /** Ignores all events. */
    FileEvents NONE = new FileEvents() {};

    /**
     * A switch is complete: this node's disk has these changes. Called once for each switch, after the calls of
     * {@link #onPublished}, {@link #onReplaced} and {@link #onRemoved} for its files.
     *
     * <p>The puts and deletes of a {@link FileChange} are in one event, which may have other changes too. So is the
     * difference after a restart or an installed snapshot. Several events bring a change only if the node publishes it
     * file by file: while a new node or one that is far behind catches up, and on a full or failing disk.
     *
     * <p>The lists lack hidden paths and files that this node's {@link ReplicationFilter} has kept away. At least one
     * list has a file. A start does not report the files that were published before, and new attributes alone cause no
     * switch. A file that another program has put at its path is reported when this node has verified it.
     *
     * <p>Later switches do not wait for this callback. To read several files that belong together, use
     * {@link FileReplication#follow}.
     *
     * @param published the files that got their path, also in place of another version
     * @param removed the files that lost their path and were not replaced
     */
    default void onSwitched(List<FileEntry> published, List<FileEntry> removed) {}

    /** {@code entry} is complete, verified, durable and visible here, at a path that had no file before. */
    default void onPublished(FileEntry entry) {}

    /** {@code entry} is published here and replaces {@code before}. */
    default void onReplaced(FileEntry before, FileEntry entry) {}

    /**
     * The local copy was removed from its path, because its version is no longer registered or not wanted here. There
     * is no such event for a file that another version replaces.
     */
    default void onRemoved(FileEntry entry) {}

    /** Called when {@code fullyCaughtUp()} has changed to {@code ready}. */
    default void onReadinessChanged(boolean ready) {}

    /**
     * Events may have been dropped, so state that the application derived from events may be wrong. The application
     * should read the files and {@code fullyCaughtUp()} again. Called after the application was too slow, and after
     * each start with stored data, once the node is ready.
     *
     * @param count the number of events that this process has dropped, so usually 0 after a start. A switch counts as
     *     one event for each of its files
     */
    default void onMissed(long count) {}
}
