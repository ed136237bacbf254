package io.filereplication.s3;

import static io.filereplication.time.Callbacks.forPlugin;

import io.filereplication.FileEntry;
import io.filereplication.FileNotLocalException;
import io.filereplication.FileReplication;
import io.filereplication.OpenFile;
import io.filereplication.StorageException;
import io.filereplication.s3.S3Exception.Code;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/** GetObject and HeadObject, and the source of a copy. Thread-safe. */
record ObjectReads(FileReplication files, Namespace namespace, Workers workers, InstantSource clock) {
    /** After this time a waiting read looks at the manifest again, because the object may have been deleted. */
    private static final Duration POLL = Duration.ofSeconds(1);

    private static final int MAX_POLLS = 300;

    /** Shorter than the read timeouts of clients, so that they get a reply, and retry. */
    private static final Duration CHECKSUMS_TIMEOUT = Duration.ofSeconds(20);

    /**
     * Work that needs the bytes of exactly {@code entry}. Throws {@link FileNotLocalException} before it has any
     * effect.
     */
    @FunctionalInterface
    interface Use {
        CompletableFuture<Reply> of(FileEntry entry)
                throws S3Exception, IOException, StorageException, InterruptedException;
    }

    /**
     * Runs {@code use} with the object. If the bytes or their checksums are not here, waits without a thread, and runs
     * it again on {@code pool}.
     */
    CompletableFuture<Reply> whenLocal(ObjectName name, Executor pool, OperationDispatcher.Caller caller, Use use) {
        return whenLocal(name, pool, caller, use, 0);
    }

    private CompletableFuture<Reply> whenLocal(
            ObjectName name, Executor pool, OperationDispatcher.Caller caller, Use use, int polls) {
        return Workers.now(() -> {
            caller.requireAllowed();
            FileEntry entry = namespace.require(name);
            return withChecksums(entry, pool, caller, () -> {
                try {
                    return use.of(entry);
                } catch (FileNotLocalException e) {
                    if (polls == MAX_POLLS || caller.isAbandoned()) {
                        throw e;
                    }
                    return forPlugin(files.awaitLocal(entry.path(), POLL))
                            .exceptionallyCompose(
                                    _ -> polls == 0 ? requireWanted(entry) : CompletableFuture.completedFuture(entry))
                            .thenComposeAsync(_ -> whenLocal(name, pool, caller, use, polls + 1), pool);
                }
            });
        });
    }

    /** Runs {@code step} when the file can be opened without a hash. Waits for that without a thread. */
    private CompletableFuture<Reply> withChecksums(
            FileEntry entry, Executor pool, OperationDispatcher.Caller caller, Workers.Step<Reply> step)
            throws StorageException {
        CompletableFuture<Void> hashed = files.awaitChecksums(entry, CHECKSUMS_TIMEOUT);
        if (hashed.state() == Future.State.SUCCESS) {
            return Workers.now(step);
        }
        return hashed.exceptionallyComposeAsync(failure -> CompletableFuture.failedFuture(explain(failure)), pool)
                .thenCompose(_ -> Workers.on(pool, () -> {
                    caller.requireAllowed();
                    return step.run();
                }));
    }

    private static Throwable explain(Throwable failure) {
        return Workers.cause(failure) instanceof TimeoutException
                ? Code.SERVICE_UNAVAILABLE.because(
                        "This node is rebuilding the checksums of the object: retry, or use another node")
                : failure;
    }

    private CompletableFuture<FileEntry> requireWanted(FileEntry entry) {
        return Workers.on(workers.writing, () -> {
            if (files.verify(entry, 0) == FileReplication.Verified.UNWANTED) {
                throw Code.SERVICE_UNAVAILABLE.because("The filter of this node excludes the object: use another node");
            }
            return CompletableFuture.completedFuture(entry);
        });
    }

    /**
     * The newest version of a hot object may never be here, so the first one that arrives after the request began will
     * do.
     */
    CompletableFuture<Reply> get(Request request, OperationDispatcher.Caller caller) {
        CompletableFuture<FileEntry> first = new CompletableFuture<>();
        CompletableFuture<Reply> reply = whenLocal(ObjectName.of(request), workers.reading, caller, newest -> {
            try {
                return get(request, newest);
            } catch (FileNotLocalException e) {
                if (first.isDone()) {
                    return get(request, first.join());
                }
                var arrival = forPlugin(files.awaitLocal(newest.path(), POLL.multipliedBy(MAX_POLLS)));
                CompletableFuture<?> unused = first.whenComplete((here, failure) -> arrival.cancel(false));
                unused = arrival.thenApply(here -> first.complete(here.lsn().isAfter(newest.lsn()) ? here : newest));
                throw e;
            }
        });
        var _ = reply.whenComplete((sent, failure) -> first.cancel(false));
        return reply;
    }

    private CompletableFuture<Reply> get(Request request, FileEntry entry)
            throws S3Exception, IOException, StorageException {
        Reply head = head(request, entry);
        Range range = head.range();
        if (range.sizeBytes() > Body.SMALL_DOCUMENT_BYTES) {
            return new Reply(head.status(), head.headers(), head.document(), files.open(entry), range).now();
        }
        return new Reply(head.status(), head.headers(), readAtOnce(entry, range), null, Range.NONE).now();
    }

    /**
     * Reads a few bytes on this thread. {@link ReplySender} would wake one worker to read them, and another to close
     * the file.
     */
    private ByteBuffer readAtOnce(FileEntry entry, Range range) throws IOException, StorageException {
        ByteBuffer bytes = ByteBuffer.allocate((int) range.sizeBytes());
        if (bytes.hasRemaining()) {
            try (OpenFile file = files.open(entry)) {
                Range.readFully(file, range.start(), bytes);
            }
        }
        return bytes.flip();
    }

    /** Returns the reply without its file. */
    Reply head(Request request, FileEntry entry) throws S3Exception {
        Instant now = clock.instant();
        Instant stored = Metadata.lastModified(entry);
        Map<String, String> headers = Metadata.of(entry).headersFor(request);
        headers.put("etag", ETag.of(entry).quoted());
        headers.put("last-modified", Conditions.formatDate(Conditions.isFarAhead(stored, now) ? now : stored));
        headers.put("date", Conditions.formatDate(now));
        headers.put("accept-ranges", "bytes");
        if (!Conditions.isModified(request, entry, now)) {
            headers.keySet().retainAll(Set.of("etag", "last-modified", "date", "cache-control", "expires"));
            return new Reply(304, headers, ByteBuffer.allocate(0), null, Range.NONE);
        }
        Range range = range(request, entry);
        if (range == null) {
            return new Reply(200, headers, ByteBuffer.allocate(0), null, new Range(0, entry.sizeBytes()));
        }
        headers.put("content-range", "bytes " + range.start() + "-" + (range.end() - 1) + "/" + entry.sizeBytes());
        return new Reply(206, headers, ByteBuffer.allocate(0), null, range);
    }

    private static @Nullable Range range(Request request, FileEntry entry) throws S3Exception {
        String header = request.header("range");
        if (request.query().containsKey("partNumber")) {
            if (request.number("partNumber", 1) != 1 || header != null) {
                throw Code.INVALID_PART_NUMBER.because(
                        "A stored object has one part: send partNumber=1, or only a range");
            }
            return entry.sizeBytes() == 0 ? null : new Range(0, entry.sizeBytes());
        }
        return header != null && Conditions.allowRange(request, entry) ? Range.parse(header, entry.sizeBytes()) : null;
    }
}
