package io.filereplication.s3;

import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.StorageException;
import java.time.InstantSource;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;

/**
 * Runs each operation with the class that implements it. All requests are authenticated, authorized and supported.
 * Thread-safe.
 */
final class OperationDispatcher {
    private final FileReplication files;
    private final Workers workers;
    private final Namespace namespace;
    private final Buckets buckets;
    private final ObjectReads reads;
    private final ObjectWrites writes;
    private final UploadCleaner cleaner;
    private final Uploads uploads;

    /** The client of a running operation. Any thread may call it. */
    interface Caller {
        /** Returns true if the connection is closed, or the client has probably left. */
        boolean isAbandoned();

        /**
         * Throws if the key was revoked or restricted meanwhile. An operation that can take long calls this just before
         * its commit.
         */
        void requireAllowed() throws S3Exception;
    }

    OperationDispatcher(FileReplication files, BucketDomains hosts, Workers workers, InstantSource clock) {
        this.files = files;
        this.workers = workers;
        this.namespace = new Namespace(files, workers, clock);
        this.buckets = new Buckets(files, namespace);
        this.reads = new ObjectReads(files, namespace, workers, clock);
        this.writes = new ObjectWrites(files, namespace, hosts, reads, workers, clock);
        this.cleaner = new UploadCleaner(files, workers, clock);
        this.uploads = new Uploads(files, namespace, reads, cleaner, workers, clock, new ConcurrentHashMap<>());
    }

    /**
     * Returns true if a PutObject without conditions may skip {@link #awaitCurrent}. Its body must then stay in memory.
     * Never blocks.
     */
    boolean mayPutUnpolled(Request request) {
        return writes.seemsToAccept(request);
    }

    private static boolean isUnpolled(Operation operation, Request request, boolean isInMemory) {
        return operation == Operation.PUT_OBJECT && isInMemory && !Conditions.areInWrite(request);
    }

    /** The first step of every other request. Never blocks. */
    CompletableFuture<Void> awaitCurrent() {
        return namespace.awaitCurrent();
    }

    /** Never blocks. */
    boolean hasBucket(String name) {
        return namespace.hasBucket(name);
    }

    /** Returns the threads for the other steps. */
    Executor poolOf(Operation operation) {
        if (operation == Operation.COMPLETE_MULTIPART_UPLOAD || operation == Operation.UPLOAD_PART_COPY) {
            return workers.copying;
        }
        return operation.isRead() ? workers.reading : workers.writing;
    }

    /** The second step: returns the receiver of the body, or rejects a request that needs no body to fail. Blocks. */
    Body openBody(Operation operation, Request request, PayloadVerifier payload, boolean isInMemory)
            throws S3Exception, StorageException {
        boolean isCurrent = !isUnpolled(operation, request, isInMemory);
        if (isCurrent && operation != Operation.LIST_BUCKETS && operation != Operation.CREATE_BUCKET) {
            namespace.requireBucket(request.bucket());
        }
        ObjectName.requireNoVersion(request.parameter("versionId"), operation.isRead());
        Body body = new Body(files, workers.hashing, payload.checksums());
        if (isCurrent && operation.storesBody()) {
            FilePath path = operation == Operation.PUT_OBJECT ? writes.target(request) : uploads.target(request);
            if (!isInMemory) {
                body.streamTo(path, payload.declaredBytes);
            }
        }
        return body;
    }

    /** The last step, after the body was verified. Blocks, but not for Raft or for bytes of other nodes. */
    CompletableFuture<Reply> run(Operation operation, Request request, AccessKey key, Body body, Caller caller)
            throws S3Exception, StorageException {
        return switch (operation) {
            case LIST_BUCKETS -> buckets.listBuckets(request, key).now();
            case CREATE_BUCKET -> buckets.create(request, body);
            case HEAD_BUCKET -> Reply.empty(200).now();
            case DELETE_BUCKET ->
                buckets.delete(request.bucket())
                        .thenCompose(done -> cleaner.abortAll(request.bucket()))
                        .thenApply(done -> Reply.empty(204));
            case LIST_OBJECTS, LIST_OBJECTS_V2, LIST_OBJECT_VERSIONS ->
                buckets.listObjects(operation, request).now();
            case LIST_MULTIPART_UPLOADS -> uploads.listUploads(request).now();
            case DELETE_OBJECTS -> writes.deleteAll(request, body);
            case PUT_OBJECT ->
                isUnpolled(operation, request, body.isInMemory())
                        ? writes.putUnpolled(request, body)
                        : writes.put(request, body);
            case COPY_OBJECT -> writes.copy(request, caller);
            case GET_OBJECT -> reads.get(request, caller);
            case HEAD_OBJECT ->
                reads.head(request, namespace.require(ObjectName.of(request))).now();
            case DELETE_OBJECT -> writes.delete(request);
            case CREATE_MULTIPART_UPLOAD -> uploads.create(request);
            case UPLOAD_PART -> uploads.putPart(request, body);
            case UPLOAD_PART_COPY -> uploads.copyPart(request, caller);
            case COMPLETE_MULTIPART_UPLOAD -> uploads.complete(request, body, caller);
            case ABORT_MULTIPART_UPLOAD -> uploads.abort(request);
            case LIST_PARTS -> uploads.listParts(request).now();
            default -> {
                if (!request.key().isEmpty()) {
                    namespace.require(ObjectName.of(request));
                }
                yield PrivateBucket.reply(operation, request, body).now();
            }
        };
    }

    /** Deletes abandoned uploads. */
    CompletableFuture<Boolean> sweep() {
        return namespace.awaitCurrent().thenCompose(current -> cleaner.sweep());
    }
}
