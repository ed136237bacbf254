package io.filereplication.view;

import io.filereplication.disk.Trees;
import io.filereplication.log.Reasons;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The loop that follows a prefix: makes one view for all changes since the last one, swaps it in, and deletes the views that no reader
 * needs. Not for programs: {@link io.filereplication.FileReplication#follow} and {@code view --follow} both run it.
 *
 * <p>One thread at a time makes and deletes views. Any thread may acquire and release them, and never waits for the disk.
 *
 * @param <V> the description of a view
 */
public final class ViewLoop<V> {
    private final Directory directory;
    private final Consumer<String> warnings;
    private final Set<Path> undeletable = new HashSet<>();
    private final Map<Path, Integer> readers = new HashMap<>();
    private @Nullable Made<V> current;

    /** A view on the disk. Two views with the same {@linkplain PendingView#fingerprint fingerprint} have the same files, unless it is 0. */
    public record Made<V>(Path directory, V view, long fingerprint) {}

    /** Makes views: a node in this process, or one behind the control socket. */
    @FunctionalInterface
    public interface Source<V, E extends Exception> {
        /** Makes a view in the new {@code directory}. Returns null and makes none if it would have the fingerprint {@code unless}. */
        @Nullable
        Made<V> make(Path directory, long unless) throws E;
    }

    /** Names the views in one directory, and decides how long they stay for readers in other processes. */
    public interface Directory {
        /** Returns the free name for the next view. */
        Path next() throws IOException;

        /** Shows {@code view} to readers in other processes. */
        default void makeCurrent(Path view) throws IOException {}

        /** Returns the views that no reader in another process needs. */
        List<Path> expired() throws IOException;
    }

    /** {@code warnings} gets one sentence for each view that cannot be deleted. */
    public ViewLoop(Directory directory, Consumer<String> warnings) {
        this.directory = directory;
        this.warnings = warnings;
    }

    /** Runs one pass. Returns the new view, or null if there is none. After an exception, the current view is the same as before. */
    public <E extends Exception> @Nullable Made<V> pass(Source<V, E> source) throws E, IOException {
        deleteUnused();
        Made<V> before = current();
        Made<V> made = source.make(directory.next(), before == null ? 0 : before.fingerprint());
        if (made == null) {
            return null;
        }
        try {
            directory.makeCurrent(made.directory());
        } catch (IOException e) {
            delete(made.directory());
            throw e;
        }
        synchronized (this) {
            current = made;
        }
        if (before != null) {
            try {
                deleteUnused();
            } catch (IOException e) {
                // The caller must learn of the new view. The next pass begins with the same step, and reports the
                // failure.
            }
        }
        return made;
    }

    synchronized @Nullable Made<V> current() {
        return current;
    }

    /** Returns the current view, which stays until it is released. Null if there is none. */
    synchronized @Nullable Made<V> acquire() {
        if (current != null) {
            readers.merge(current.directory(), 1, Integer::sum);
        }
        return current;
    }

    /** Returns true if {@link #deleteUnused} can delete the view now. */
    synchronized boolean release(Made<V> view) {
        readers.computeIfPresent(view.directory(), (path, count) -> count == 1 ? null : count - 1);
        return !isUsed(view.directory());
    }

    /** Gives up the current view, so that it is deleted like a replaced one. Returns true if no view has a reader. */
    synchronized boolean retire() {
        current = null;
        return readers.isEmpty();
    }

    private synchronized boolean isUsed(Path view) {
        return readers.containsKey(view)
                || (current != null && current.directory().equals(view));
    }

    /** Only the current view gets new readers, so an unused view stays unused. */
    void deleteUnused() throws IOException {
        List<Path> expired = directory.expired();
        undeletable.retainAll(new HashSet<>(expired));
        for (Path view : expired) {
            if (!isUsed(view)) {
                delete(view);
            }
        }
    }

    /** A view that cannot be deleted is reported once, and does not stop newer views. */
    private void delete(Path view) {
        try {
            Trees.delete(view);
        } catch (IOException e) {
            if (undeletable.add(view)) {
                warnings.accept(
                        "The old view " + view + " cannot be deleted (" + Reasons.of(e) + "): delete it yourself");
            }
        }
    }
}
