package io.filereplication.s3;

import static io.filereplication.s3.S3Exception.quote;
import static io.filereplication.time.Callbacks.forPlugin;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.StorageException;
import io.filereplication.s3.S3Exception.Code;
import io.filereplication.time.Timeouts;
import io.filereplication.write.WriteOrder;
import java.time.Duration;
import java.time.InstantSource;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The manifest as buckets and keys. Thread-safe.
 *
 * <p>Each request begins with {@link #awaitCurrent}. Every later read of the manifest therefore shows a state that the
 * group had during the request, so a 404 or a 412 from such a read is linearizable. A write that depends on a read
 * expects the entry that was read, and is {@linkplain #untilDecided decided again} if the log rejects it. Only a small
 * PUT without conditions {@linkplain #commitIf waits later}, beside the replication of its bytes.
 */
final class Namespace {
    static final int MAX_PAGE = 1_000;

    /** A page ends early when its keys are this long together, so that a small request gets no huge reply. */
    static final int MAX_PAGE_CHARS = 256 * 1024;

    /**
     * Like any marker, this file makes every node keep Last-Modified from going back. {@code write.S3Files} has that
     * rule.
     */
    private static final FilePath SERVED = FilePath.of(FilePath.HIDDEN_PREFIX + "s3/served");

    private static final Logger LOG = LoggerFactory.getLogger(Namespace.class);
    private static final int NOTE_RETRY_MILLIS = 60_000;
    /**
     * Requests wait until the node has been without a quorum for this long, and from then on only for
     * {@link #MIN_QUORUM_MILLIS}.
     */
    private static final long QUORUM_MILLIS = 10_000;

    private static final long MIN_QUORUM_MILLIS = 1_000;
    private static final long NEVER = Long.MAX_VALUE;
    private static final int MAX_ATTEMPTS = 20;
    private static final Comparator<String> UTF8_ORDER =
            (one, other) -> Arrays.compareUnsigned(one.getBytes(UTF_8), other.getBytes(UTF_8));

    private final FileReplication files;
    private final Workers workers;
    private final InstantSource clock;
    private final AtomicLong nextNoteMillis = new AtomicLong();
    /** The time of the first wait for a quorum since the last success. */
    private final AtomicLong waitsSinceMillis = new AtomicLong(NEVER);

    Namespace(FileReplication files, Workers workers, InstantSource clock) {
        this.files = files;
        this.workers = workers;
        this.clock = clock;
    }

    CompletableFuture<Void> awaitCurrent() {
        CompletableFuture<Void> wait = beginWait();
        var _ = Workers.now(() -> forPlugin(files.awaitCurrent()))
                .handle((current, failure) -> failure == null ? endWait(wait) : wait.completeExceptionally(failure));
        return orNoQuorum(wait);
    }

    /**
     * Commits and closes a change that was made without {@link #awaitCurrent}. Without a quorum, it fails like that
     * method and has no effect.
     */
    CompletableFuture<List<FileEntry>> commitIf(FileChange change, BooleanSupplier condition) {
        CompletableFuture<Void> wait = beginWait();
        CompletableFuture<List<FileEntry>> commit =
                forPlugin(files.commitIf(change, () -> endWait(wait) && condition.getAsBoolean()));
        var _ = commit.whenComplete((entries, failure) -> wait.complete(null));
        return orNoQuorum(wait).thenCompose(current -> commit);
    }

    /** Returns false once requests have waited for a quorum for a while. */
    boolean seemsToHaveQuorum() {
        return clock.millis() - waitsSinceMillis.get() < MIN_QUORUM_MILLIS;
    }

    private CompletableFuture<Void> beginWait() {
        long now = clock.millis();
        long waited = now - waitsSinceMillis.accumulateAndGet(now, Math::min);
        return Timeouts.failAfter(
                Duration.ofMillis(Math.max(MIN_QUORUM_MILLIS, QUORUM_MILLIS - waited)), new CompletableFuture<>());
    }

    /** Notes that the node has a quorum. Returns false if {@code wait} has timed out. */
    private boolean endWait(CompletableFuture<Void> wait) {
        waitsSinceMillis.set(NEVER);
        return wait.complete(null);
    }

    private static CompletableFuture<Void> orNoQuorum(CompletableFuture<Void> wait) {
        return wait.exceptionallyCompose(failure -> CompletableFuture.failedFuture(S3Exception.noQuorum()));
    }

    /**
     * Runs {@code attempt} on this thread, and again on {@code pool} after each conflict. An unknown outcome is never
     * retried.
     */
    <T> CompletableFuture<T> untilDecided(Executor pool, Workers.Step<T> attempt) {
        return untilDecided(pool, attempt, MAX_ATTEMPTS);
    }

    private <T> CompletableFuture<T> untilDecided(Executor pool, Workers.Step<T> attempt, int left) {
        return Workers.now(attempt)
                .exceptionallyCompose(failure -> Workers.isConflict(failure) && left > 1
                        ? awaitCurrent().thenComposeAsync(current -> untilDecided(pool, attempt, left - 1), pool)
                        : CompletableFuture.failedFuture(failure));
    }

    /** Returns true if the bucket was created or has an object. */
    boolean hasBucket(String name) {
        return ObjectName.isBucket(name)
                && !(files.list(ObjectName.toMarker(name + "/"), null, 1).isEmpty()
                        && files.list(name + "/", null, 1).isEmpty());
    }

    void requireBucket(String bucket) throws S3Exception {
        if (files.get(new ObjectName(bucket, "").path()) != null) {
            return;
        }
        if (!hasBucket(bucket)) {
            throw Code.NO_SUCH_BUCKET.because("There is no bucket " + quote(bucket) + ": create it, or check its name");
        }
        if (files.get(SERVED) == null && files.list(ObjectName.MARKERS, null, 1).isEmpty()) {
            long now = clock.millis();
            if (nextNoteMillis.getAndUpdate(next -> next <= now ? now + NOTE_RETRY_MILLIS : next) <= now) {
                var _ = tryPutEmpty(SERVED);
            }
        }
    }

    /**
     * Runs a delete like {@link #untilDecided}. A bucket that exists only by its files gets a marker first, so that it
     * stays. That is a change of its own and may fail, because a delete must work on a full disk.
     */
    CompletableFuture<Reply> keepingBucket(String bucket, Workers.Step<Reply> delete) throws S3Exception {
        FilePath marker = new ObjectName(bucket, "").path();
        return files.get(marker) != null || !hasBucket(bucket)
                ? untilDecided(workers.writing, delete)
                : tryPutEmpty(marker).thenComposeAsync(done -> untilDecided(workers.writing, delete), workers.writing);
    }

    private CompletableFuture<Boolean> tryPutEmpty(FilePath path) {
        return Workers.on(workers.writing, () -> {
                    try (FileChange change = WriteOrder.asBlocking(files.change())) {
                        putEmpty(change, path, Attributes.NONE);
                        return forPlugin(change.commitAsync());
                    }
                })
                .handle((done, failure) -> {
                    if (failure != null) {
                        LOG.debug("Cannot write {}", path, Workers.cause(failure));
                    }
                    return failure == null;
                });
    }

    static void putEmpty(FileChange change, FilePath path, Attributes attributes) throws StorageException {
        try (FileChange.NewFile file = change.create(path, 0)) {
            file.finish(attributes);
        }
    }

    FileEntry require(ObjectName name) throws S3Exception {
        FileEntry entry = files.get(name.path());
        if (entry == null) {
            requireBucket(name.bucket());
            throw name.missing();
        }
        return entry;
    }

    /**
     * Returns the entry that {@code request} would replace. Throws if a condition fails, or if {@code path} cannot be a
     * file.
     */
    @Nullable
    FileEntry replaceable(Request request, FilePath path) throws S3Exception {
        FileEntry present = files.get(path);
        Conditions.requireForWrite(request, present);
        if (present == null) {
            for (FilePath above = path.parent(); above != null; above = above.parent()) {
                if (files.get(above) != null) {
                    throw clash(above, path);
                }
            }
            List<FileEntry> below = files.list(path.value() + "/", null, 1);
            if (!below.isEmpty()) {
                throw clash(path, below.get(0).path());
            }
        }
        return present;
    }

    private static S3Exception clash(FilePath file, FilePath below) {
        return Code.PATH_CONFLICT.because(quote(file.value()) + " cannot be both a file and the directory of "
                + quote(below.value()) + ": delete one of them, or choose another key");
    }

    /**
     * Commits {@code change}. If the request has conditions, the log decides whether {@code path} still has
     * {@code present}.
     */
    static CompletableFuture<FileEntry> commit(
            FileChange change, Request request, FilePath path, @Nullable FileEntry present) {
        if (Conditions.areInWrite(request)) {
            change.expect(path, present);
        }
        return forPlugin(change.commitAsync()).thenApply(entries -> entries.get(0));
    }

    /**
     * An object, or a common prefix.
     *
     * @param name {@code BUCKET/KEY}
     * @param entry the object; for a common prefix, one of its objects
     */
    record Item(String name, boolean isPrefix, FileEntry entry) {}

    /** Returns the first items after {@code after}, in the order of their names' bytes. Names begin with the bucket. */
    List<Item> list(String prefix, String delimiter, String after, int limit) {
        SortedMap<String, Item> markers = markers(prefix, delimiter, after, limit);
        List<FileEntry> entries;
        // The markers are read before and after the files, so that both are from one moment.
        for (int attempt = 1; ; attempt++) {
            entries = files.list(prefix, delimiter, after, limit);
            SortedMap<String, Item> before = markers;
            markers = markers(prefix, delimiter, after, limit);
            if (markers.equals(before) || attempt == MAX_ATTEMPTS) {
                break;
            }
        }
        Stream<Item> items = entries.stream().map(entry -> item(entry.path().value(), prefix, delimiter, entry));
        if (markers.isEmpty()) {
            return items.toList();
        }
        SortedMap<String, Item> merged = markers;
        items.forEach(item -> merged.putIfAbsent(item.name(), item));
        return merged.values().stream().limit(limit).toList();
    }

    private SortedMap<String, Item> markers(String prefix, String delimiter, String after, int limit) {
        SortedMap<String, Item> items = new TreeMap<>(UTF8_ORDER);
        String from = ObjectName.toMarker(after);
        while (items.size() < limit) {
            // Only a slash means the same in the path of a marker.
            List<FileEntry> page =
                    files.list(ObjectName.toMarker(prefix), delimiter.equals("/") ? "/" : "", from, limit);
            for (FileEntry entry : page) {
                String name = ObjectName.fromMarker(entry.path());
                Item item = item(name, prefix, delimiter, entry);
                boolean isOwnBucket = name.equals(prefix) && name.indexOf('/') == name.length() - 1;
                if (!isOwnBucket && UTF8_ORDER.compare(item.name(), after) > 0) {
                    items.putIfAbsent(item.name(), item);
                }
                from = entry.path().value();
            }
            if (page.size() < limit) {
                break;
            }
        }
        return items;
    }

    private static Item item(String name, String prefix, String delimiter, FileEntry entry) {
        String common = commonPrefix(name, prefix, delimiter);
        return new Item(common == null ? name : common, common != null, entry);
    }

    /** Returns {@code name} up to the end of the first delimiter after the prefix, or null. */
    static @Nullable String commonPrefix(String name, String prefix, String delimiter) {
        int at = delimiter.isEmpty() ? -1 : name.indexOf(delimiter, prefix.length());
        return at < 0 ? null : name.substring(0, at + delimiter.length());
    }
}
