package io.filereplication.trash;

import io.filereplication.DeletedFile;
import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.Names;
import io.filereplication.log.NodeLog;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Spliterators;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Merges the lists of the {@link Trash} into one sequence, sorted by path and then by time. A content that a path has
 * lost several times appears once, with the last time. The heap holds a few entries of each list. Not thread-safe.
 */
final class TrashListing extends Spliterators.AbstractSpliterator<DeletedFile> {
    static final Comparator<DeletedFile> BY_PATH =
            Comparator.comparing(file -> file.entry().path());

    private static final Logger LOG = LoggerFactory.getLogger(TrashListing.class);

    private final Disk disk;
    private final NodeLog log;
    private final String prefix;
    private final PriorityQueue<Cursor> cursors = new PriorityQueue<>(Comparator.comparing(cursor -> cursor.path));
    /** The remaining versions of the current path. */
    private final Deque<DeletedFile> versions = new ArrayDeque<>();

    private @Nullable IOException damage;

    /** {@code waiting} are the files with this prefix that are still in {@code kept/}. */
    TrashListing(Disk disk, NodeLog log, String prefix, List<DeletedFile> waiting, List<TrashBatch> batches) {
        super(Long.MAX_VALUE, ORDERED | NONNULL);
        this.disk = disk;
        this.log = log;
        this.prefix = prefix;
        if (!waiting.isEmpty()) {
            List<DeletedFile> sorted = waiting.stream().sorted(BY_PATH).toList();
            Cursor cursor = new Cursor(sorted.get(0).entry().path(), 0, null);
            cursor.read.addAll(sorted);
            cursors.add(cursor);
        }
        for (TrashBatch batch : batches) {
            if (batch.mayHave(prefix)) {
                TrashList list = new TrashList(disk, TrashBatch.place(batch.number, TrashBatch.LIST));
                cursors.add(new Cursor(batch.first, batch.number, list));
            }
        }
    }

    @Override
    public boolean tryAdvance(Consumer<? super DeletedFile> action) {
        while (versions.isEmpty() && !cursors.isEmpty()) {
            takeNextPath();
        }
        if (versions.isEmpty()) {
            return false;
        }
        action.accept(versions.remove());
        return true;
    }

    private void takeNextPath() {
        FilePath path = cursors.element().path;
        Map<Sha256, DeletedFile> latest = new LinkedHashMap<>();
        Comparator<DeletedFile> byTime = Comparator.comparing(DeletedFile::at)
                .thenComparing(file -> file.entry().contentLsn());
        while (!cursors.isEmpty() && cursors.element().path.equals(path)) {
            Cursor cursor = cursors.remove();
            DeletedFile file = cursor.read.poll();
            if (file != null) {
                latest.merge(file.entry().sha256(), file, (one, other) -> byTime.compare(one, other) > 0 ? one : other);
            }
            if (cursor.advance()) {
                cursors.add(cursor);
            }
        }
        latest.values().stream().sorted(byTime).forEachOrdered(versions::add);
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

    /** A position in one list. The list is first read when the merge reaches its first path. */
    private final class Cursor {
        private final long number;
        private final Deque<DeletedFile> read = new ArrayDeque<>();
        private @Nullable TrashList list;
        /** No remaining entry has an earlier path. */
        private FilePath path;

        Cursor(FilePath path, long number, @Nullable TrashList list) {
            this.path = path;
            this.number = number;
            this.list = list;
        }

        /** Returns false at the end. */
        boolean advance() {
            try {
                while (read.isEmpty() && list != null) {
                    add(list.next());
                }
            } catch (StorageException e) {
                list = null;
                failed(number, e);
            }
            if (!read.isEmpty()) {
                path = read.element().entry().path();
            }
            return !read.isEmpty();
        }

        private void add(List<DeletedFile> files) throws StorageException {
            boolean isOver = files.isEmpty();
            for (DeletedFile file : files) {
                int order = TrashBatch.compare(file.entry().path(), prefix);
                isOver |= order > 0;
                if (order == 0 && disk.stat(TrashBatch.place(number, Names.of(file.entry()))) != null) {
                    read.add(file);
                }
            }
            if (isOver) {
                list = null;
            }
        }
    }
}
