package io.filereplication.trash;

import io.filereplication.DeletedFile;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.Names;
import io.filereplication.log.NodeLog;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.Spliterators;
import java.util.TreeSet;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Merges the lists of the {@link Trash} into one sequence, sorted by path and then by time. A content that a path has
 * lost several times can appear several times. Not thread-safe.
 *
 * <p>A list is sorted only by path, the versions of one path may not fit into the heap, and a full disk has no space
 * for sorting them. So the listing selects a <i>window</i> of the next entries at a time, and reads the entries that
 * did not fit again for a later window. It skips the lists whose paths and times are all beyond the window.
 */
final class TrashListing extends Spliterators.AbstractSpliterator<DeletedFile> {
    static final Comparator<DeletedFile> BY_PATH =
            Comparator.comparing(file -> file.entry().path());

    private static final int WINDOW_FILES = 4_096;
    private static final Comparator<DeletedFile> IN_ORDER = BY_PATH.thenComparing(DeletedFile::at)
            .thenComparing(file -> file.entry().contentLsn())
            .thenComparing(file -> file.entry().sha256().hex());
    private static final Comparator<Listed> LISTED_ORDER =
            Comparator.comparing(Listed::file, IN_ORDER).thenComparingLong(listed -> listed.batch.number);
    private static final Comparator<Cursor> BY_BOUND =
            Comparator.comparing(Cursor::path).thenComparing(Cursor::at);
    private static final Logger LOG = LoggerFactory.getLogger(TrashListing.class);

    private final Disk disk;
    private final NodeLog log;
    private final String prefix;
    private final Queue<DeletedFile> waiting;
    private final NavigableSet<Listed> window = new TreeSet<>(LISTED_ORDER);
    /** Where the lists continue after the window, by their numbers. */
    private final Map<Long, Cursor> cursors = new HashMap<>();

    /** The last entry that has left the window for the caller. */
    private @Nullable Listed passed;

    private @Nullable IOException damage;

    /** The rest of a list, from the record at {@code position}. It has nothing left before this path and time. */
    private record Cursor(TrashBatch batch, long position, FilePath path, Instant at) {
        /** Returns the cursor that covers both. */
        Cursor with(Cursor other) {
            Cursor least = BY_BOUND.compare(this, other) <= 0 ? this : other;
            return new Cursor(batch, Math.min(position, other.position), least.path, least.at);
        }
    }

    /** An entry of the record at {@code position}. Its file may be gone. */
    private record Listed(DeletedFile file, TrashBatch batch, long position) {
        Cursor cursor() {
            return new Cursor(batch, position, file.entry().path(), file.at());
        }
    }

    /** {@code waiting} are the files with this prefix that are still in {@code kept/}. */
    TrashListing(Disk disk, NodeLog log, String prefix, List<DeletedFile> waiting, List<TrashBatch> batches) {
        super(Long.MAX_VALUE, ORDERED | NONNULL);
        this.disk = disk;
        this.log = log;
        this.prefix = prefix;
        this.waiting = new ArrayDeque<>(waiting.stream().sorted(IN_ORDER).toList());
        for (TrashBatch batch : batches) {
            if (batch.mayHave(prefix)) {
                postpone(new Cursor(batch, 0, batch.first, batch.oldest));
            }
        }
    }

    @Override
    public boolean tryAdvance(Consumer<? super DeletedFile> action) {
        while (true) {
            if (window.isEmpty()) {
                fillWindow();
            }
            if (!waiting.isEmpty()
                    && (window.isEmpty() || IN_ORDER.compare(waiting.element(), window.first().file) < 0)) {
                action.accept(waiting.remove());
                return true;
            }
            if (window.isEmpty()) {
                return false;
            }
            passed = window.removeFirst();
            if (isPresent(passed)) {
                action.accept(passed.file);
                return true;
            }
        }
    }

    private void fillWindow() {
        Queue<Cursor> unread = new PriorityQueue<>(BY_BOUND);
        unread.addAll(cursors.values());
        cursors.clear();
        while (!unread.isEmpty() && !isBeyondWindow(unread.element())) {
            Cursor rest = readRecord(unread.remove());
            if (rest != null) {
                unread.add(rest);
            }
        }
        unread.forEach(this::postpone);
    }

    private boolean isBeyondWindow(Cursor cursor) {
        return window.size() == WINDOW_FILES
                && BY_BOUND.compare(cursor, window.last().cursor()) > 0;
    }

    /** Offers the entries of one record to the window. Returns the cursor after that record, or null at the end. */
    private @Nullable Cursor readRecord(Cursor cursor) {
        TrashBatch batch = cursor.batch;
        TrashList list = new TrashList(disk, TrashBatch.place(batch.number, TrashBatch.LIST), cursor.position);
        List<DeletedFile> files;
        try {
            files = list.next();
        } catch (StorageException e) {
            failed(batch.number, e);
            return null;
        }
        if (files.isEmpty()) {
            return null;
        }
        for (DeletedFile file : files) {
            if (file.entry().path().startsWith(prefix)) {
                offer(new Listed(file, batch, cursor.position));
            }
        }
        FilePath reached = files.getLast().entry().path();
        return TrashBatch.compare(reached, prefix) > 0
                ? null
                : new Cursor(batch, list.position(), reached, batch.oldest);
    }

    private void offer(Listed listed) {
        if (passed == null || LISTED_ORDER.compare(listed, passed) > 0) {
            window.add(listed);
        }
        if (window.size() > WINDOW_FILES) {
            postpone(window.removeLast().cursor());
        }
    }

    private void postpone(Cursor cursor) {
        cursors.merge(cursor.batch.number, cursor, Cursor::with);
    }

    private boolean isPresent(Listed listed) {
        try {
            return disk.stat(TrashBatch.place(listed.batch.number, Names.of(listed.file.entry()))) != null;
        } catch (StorageException e) {
            failed(listed.batch.number, e);
            return false;
        }
    }

    /** Fails the listing, unless the directory's list is damaged, which must not block the other files for ever. */
    void failed(long number, StorageException cause) {
        IOException failure = new IOException(
                "Cannot list the trash completely. " + cause.getMessage() + ". Use another node, or delete "
                        + TrashBatch.directory(number) + " from the storage root to give up its files",
                cause);
        if (cause.kind() != TrashList.DAMAGED) {
            throw new UncheckedIOException(failure.getMessage(), failure);
        }
        log.failure(LOG, "cannot list a part of the trash", cause);
        damage = failure;
    }

    /** Throws if the listing has passed a damaged list. */
    void requireComplete() {
        if (damage != null) {
            throw new UncheckedIOException(damage.getMessage(), damage);
        }
    }
}
