package io.filereplication.s3;

import static io.filereplication.time.Callbacks.forPlugin;

import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.write.WriteOrder;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BiPredicate;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Deletes the files of uploads that have ended or were abandoned. Any number of nodes may do so at once. Thread-safe.
 */
final class UploadCleaner {
    /** An upload is abandoned if it got no part for this long. */
    static final Duration ABANDONED = Duration.ofDays(7);
    /** Complete can be repeated for this long. */
    static final Duration REPEATABLE = Duration.ofDays(1);

    private static final Logger LOG = LoggerFactory.getLogger(UploadCleaner.class);

    private final FileReplication files;
    private final Workers workers;
    private final InstantSource clock;
    /** The highest log index among the files that the previous sweep saw. */
    private volatile long sweptIndex = -1;

    UploadCleaner(FileReplication files, Workers workers, InstantSource clock) {
        this.files = files;
        this.workers = workers;
        this.clock = clock;
    }

    /** Deletes the parts of an upload that has ended. Never fails, because {@link #sweep} tries again. */
    CompletableFuture<Boolean> deleteParts(Upload upload) {
        return orLater(delete(upload.partsPrefix(), null, part -> true));
    }

    /** Aborts the uploads of a deleted bucket. Never fails, because the uploads are abandoned otherwise. */
    CompletableFuture<Boolean> abortAll(String bucket) {
        return orLater(delete(Upload.OPEN + bucket + "/", null, open -> true)
                .thenCompose(done -> delete(Upload.PARTS + bucket + "/", null, this::isOrphan)));
    }

    /**
     * Deletes everything that is due. Files that are newer than the previous sweep are never due, so a wrong clock does
     * not end an upload that gets parts. Call {@link Namespace#awaitCurrent} first. Never fails.
     */
    CompletableFuture<Boolean> sweep() {
        Instant now = clock.instant();
        long previous = sweptIndex;
        AtomicLong highest = new AtomicLong(previous);
        BiPredicate<FileEntry, Duration> isOlder = (file, age) -> {
            highest.accumulateAndGet(file.lsn().index(), Math::max);
            return file.lsn().index() <= previous && file.createdAt().isBefore(now.minus(age));
        };
        return orLater(delete(Upload.OPEN, null, open -> isAbandoned(open, file -> isOlder.test(file, ABANDONED)))
                        .thenCompose(done -> delete(Upload.PARTS, null, this::isOrphan))
                        .thenCompose(done -> delete(Upload.COMPLETED, null, file -> isOlder.test(file, REPEATABLE))))
                .whenComplete((done, failure) -> sweptIndex = highest.get());
    }

    /** Passes every file of the upload to {@code isOld}. */
    private boolean isAbandoned(FileEntry open, Predicate<FileEntry> isOld) {
        Upload upload = Upload.of(open.path());
        return upload != null
                && Stream.concat(Stream.of(open), files.list(upload.partsPrefix(), null, FileChange.MAX_PARTS).stream())
                                .filter(isOld.negate())
                                .count()
                        == 0;
    }

    /** An upload is opened before its first part and never again, so a part without an open upload has no use. */
    private boolean isOrphan(FileEntry part) {
        Upload upload = Upload.of(part.path());
        return upload != null && files.get(upload.open()) == null;
    }

    /** Deletes the files with {@code prefix} that are due, with one change for each page. */
    private CompletableFuture<Boolean> delete(String prefix, @Nullable FilePath after, Predicate<FileEntry> isDue) {
        return Workers.on(workers.writing, () -> {
            List<FileEntry> page = files.list(prefix, after, Namespace.MAX_PAGE);
            if (page.isEmpty()) {
                return CompletableFuture.completedFuture(true);
            }
            List<FileEntry> due = page.stream().filter(isDue).toList();
            try (FileChange change = WriteOrder.asBlocking(files.change())) {
                due.forEach(entry -> change.delete(entry.path()));
                return (due.isEmpty() ? CompletableFuture.completedFuture(due) : forPlugin(change.commitAsync()))
                        .thenCompose(
                                done -> delete(prefix, page.get(page.size() - 1).path(), isDue));
            }
        });
    }

    private static CompletableFuture<Boolean> orLater(CompletableFuture<Boolean> deletion) {
        return deletion.exceptionally(failure -> {
            LOG.debug("The files of an S3 upload are deleted later", failure);
            return false;
        });
    }
}
