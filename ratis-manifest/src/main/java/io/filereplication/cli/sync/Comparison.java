package io.filereplication.cli.sync;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.cli.session.Registered;
import io.filereplication.cli.session.Spool;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Deque;
import org.jspecify.annotations.Nullable;

/**
 * Compares a source, which is a directory or a backup, with the registered files, in one pass over both. Changes
 * nothing. Not thread-safe.
 *
 * <p>In path order, {@code a.txt} lies between the file {@code a} and the file {@code a/b} that conflicts with it. So a
 * path that only one side has stays <i>open</i> until the pass has left its directory.
 *
 * @param <F> a file of the source
 */
public final class Comparison<F> {
    private final Source<F> source;
    private final Spool.Sink<Step<F>> steps;
    private final Deque<Step<F>> open = new ArrayDeque<>();
    private final byte[] current = new byte[FilePath.MAX_BYTES];
    private final byte[] earlier = new byte[FilePath.MAX_BYTES];
    private long passed;

    /** Files in path order. */
    @FunctionalInterface
    public interface Listing<T> {
        /** Returns the next file, or null at the end. */
        @Nullable
        T next() throws CommandFailure, IOException;
    }

    /** Decides about single paths. The comparison adds what follows from the paths above and below them. */
    public interface Source<F> {
        FilePath path(F file);

        /**
         * Returns the step for {@code file}, at this position or at one of its own. Returns null if the file is
         * rejected.
         */
        @Nullable
        Step<F> compare(F file, @Nullable Registered registered, long position) throws CommandFailure, IOException;

        /**
         * Returns the action for a registered file that the source lacks, or null if the comparison ignores that file.
         */
        @Nullable
        Action absent(FilePath path);
    }

    /** The result for a path. */
    public enum Action {
        NEW,
        CHANGED,
        UNCHANGED,
        /** Unchanged, but put again: the node lacks the bytes, or more members shall hold them. */
        AGAIN,
        DELETED,
        /** Deleted before the put at the same position, because a file becomes a directory or the reverse. */
        IN_THE_WAY,
        /** Only registered, and not deleted because the user has not asked for that. */
        STAYS,
        /** Excluded or left out, so never deleted. */
        PROTECTED,
        /** Not deleted, because its directory has no files in the source, and may be a volume that is not mounted. */
        UNSEEN;

        boolean puts() {
            return this == NEW || this == CHANGED || this == AGAIN;
        }

        boolean deletes() {
            return this == DELETED || this == IN_THE_WAY;
        }
    }

    /**
     * The result for one path.
     *
     * @param position the place in the list, or else in path order
     * @param entry the registered file, if there is one
     * @param sha256 the digest of the source, if it is known
     */
    public record Step<F>(
            Action action,
            long position,
            FilePath path,
            @Nullable F source,
            @Nullable FileEntry entry,
            @Nullable Sha256 sha256) {}

    /**
     * @param steps receives the puts and the unchanged files in path order, and the step of an open path when it is
     *     closed
     */
    public Comparison(Source<F> source, Spool.Sink<Step<F>> steps) {
        this.source = source;
        this.steps = steps;
    }

    /** Compares the files that should be registered with those that are. */
    public void run(Listing<F> files, Listing<Registered> inventory) throws CommandFailure, IOException {
        F wanted = files.next();
        Registered file = inventory.next();
        while (wanted != null || file != null) {
            passed++;
            int order =
                    wanted == null ? 1 : file == null ? -1 : source.path(wanted).compareTo(file.path());
            if (wanted != null && order <= 0) {
                closeBefore(source.path(wanted));
                visitWanted(wanted, order == 0 ? file : null);
                wanted = files.next();
            } else if (file != null) {
                closeBefore(file.path());
                visitAbsent(file);
            }
            file = order >= 0 ? inventory.next() : file;
        }
        while (!open.isEmpty()) {
            closeLast();
        }
    }

    private void visitWanted(F wanted, @Nullable Registered file) throws CommandFailure, IOException {
        Step<F> step = source.compare(wanted, file, passed);
        if (step == null) {
            return;
        }
        if (step.action == Action.NEW) {
            Step<F> above = openAbove(step.path);
            if (above != null && above.entry != null) {
                open.remove(above);
                clear(above, step);
            }
            steps.accept(step);
            open.push(step);
        } else if (step.action.puts() || step.action == Action.UNCHANGED) {
            steps.accept(step);
        } else {
            open.push(step); // a link or a directory, which protects the files below it
        }
    }

    private void visitAbsent(Registered file) throws CommandFailure, IOException {
        Action action = source.absent(file.path());
        if (action == null) {
            return;
        }
        Step<F> above = openAbove(file.path());
        if (above != null
                && action != Action.PROTECTED
                && (above.action == Action.PROTECTED || above.action == Action.UNSEEN)) {
            action = above.action;
        }
        Step<F> step = new Step<>(action, passed, file.path(), null, file.entry(), null);
        if (above != null && above.action == Action.NEW) {
            clear(step, above);
        } else {
            open.push(step);
        }
    }

    private void clear(Step<F> obstacle, Step<F> put) throws CommandFailure, IOException {
        if (obstacle.action != Action.DELETED) {
            throw ExitCode.REFUSED.because((obstacle.path.isAbove(put.path)
                            ? obstacle.path + " is a file, so " + put.path + " cannot be below it"
                            : put.path + " is a directory that contains " + obstacle.path)
                    + ". Nothing was done: "
                    + (obstacle.action == Action.STAYS ? "use 'fr sync --delete', or " : "") + "remove "
                    + obstacle.path + " first");
        }
        steps.accept(new Step<>(Action.IN_THE_WAY, put.position, obstacle.path, null, obstacle.entry, null));
    }

    private @Nullable Step<F> openAbove(FilePath path) {
        for (Step<F> step : open) {
            if (step.path.isAbove(path)) {
                return step;
            }
        }
        return null;
    }

    /** Closes the open paths whose directories end before {@code path}. */
    private void closeBefore(FilePath path) throws CommandFailure, IOException {
        while (!open.isEmpty()) {
            int length = path.copyUtf8To(current);
            int end = open.getFirst().path.copyUtf8To(earlier);
            if (length > end
                    && Byte.toUnsignedInt(current[end]) <= '/'
                    && Arrays.equals(current, 0, end, earlier, 0, end)) {
                return;
            }
            closeLast();
        }
    }

    private void closeLast() throws CommandFailure, IOException {
        Step<F> step = open.pop();
        if (step.entry != null) {
            steps.accept(step);
        }
    }
}
