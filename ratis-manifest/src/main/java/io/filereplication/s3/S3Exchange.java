package io.filereplication.s3;

import io.filereplication.StorageException;
import io.filereplication.s3.S3Exception.Code;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import org.apache.ratis.thirdparty.io.netty.buffer.ByteBuf;
import org.apache.ratis.thirdparty.io.netty.channel.Channel;
import org.apache.ratis.thirdparty.io.netty.handler.codec.TooLongFrameException;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpContent;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpMethod;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpRequest;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpUtil;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpVersion;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.LastHttpContent;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One request and its reply.
 *
 * <ol>
 *   <li>{@link #begin} verifies the signature, and waits until the manifest is current. Only then is it known which
 *       bucket a host name means. A small PUT without conditions waits later, with the other puts of its batch.
 *   <li>A worker passes the bytes that have arrived through {@link PayloadVerifier}, and returns. So no thread waits
 *       for a client.
 *   <li>After the last bytes are verified, the worker runs the operation.
 *   <li>{@link ReplySender} sends the result.
 * </ol>
 *
 * <p>Only the connection's event loop calls this class, except through its two interfaces. At most one worker at a time
 * uses the payload and the body.
 */
@SuppressWarnings("FutureReturnValueIgnored") // A failed write closes the connection.
final class S3Exchange implements OperationDispatcher.Caller, XmlMemoryLimit.Holder {
    private static final Logger LOG = LoggerFactory.getLogger(S3Exchange.class);
    private static final int READ_AHEAD_BYTES = 1 << 20;
    /** A client that sends fewer bytes within the timeout is too slow. */
    private static final int PROGRESS_BYTES = 32 * 1024;
    /** The memory that a piece of a body costs beside its bytes. */
    private static final int PIECE_BYTES = 256;
    /** A conditional put up to this size stays in memory, so that it can be committed again after a conflict. */
    private static final int MAX_REPEATABLE_BYTES = 1 << 20;
    /**
     * A put without conditions up to this size stays in memory, and needs no poll of its own. A larger body costs more
     * than the poll.
     */
    static final int MAX_UNPOLLED_BYTES = 128 * 1024;

    /** The calls to the connection. */
    interface Events {
        /**
         * The client has sent or received enough to get a new timeout, and needs the time to receive {@code replyBytes}
         * more.
         */
        void progressed(long replyBytes);

        /** {@link S3Exchange#wantsBytes} may have changed. */
        void updateReading();

        /** The reply is sent, and the next request may begin. */
        void ended();
    }

    /** A request whose head has passed all checks. */
    private record Admitted(Request request, AccessKey key, PayloadVerifier payload, boolean isInMemory) {}

    private final EndpointParts shared;
    private final Channel channel;
    private final HttpRequest head;
    private final Events events;
    private final ReplySender sender;

    private Operation operation = Operation.UNKNOWN;
    private @Nullable Signature signature;
    private @Nullable Admitted admitted;
    /** Follows the message of each error. */
    private String advice = "";

    private @Nullable Body body;
    private List<ByteBuf> queue = new ArrayList<>();
    private long queuedBytes;
    private long recentBytes;
    private long receivedBytes;
    private long putBytes;
    private boolean holdsDocument;
    private @Nullable S3Exception failure;
    private boolean owesContinue;
    /** True while a worker or the group works for this request. */
    private boolean isBusy;

    private volatile boolean isReceived;
    private volatile boolean isAnswered;
    private boolean isSent;
    private int workingTicks;
    private volatile boolean isAbandoned;

    S3Exchange(EndpointParts shared, Channel channel, HttpRequest head, Events events) {
        this.shared = shared;
        this.channel = channel;
        this.head = head;
        this.events = events;
        this.sender = new ReplySender(shared, channel, head.method().equals(HttpMethod.HEAD), events::progressed);
        this.owesContinue = HttpUtil.is100ContinueExpected(head);
    }

    void begin() {
        await(
                Workers.now(() -> {
                    Signature verified = verify();
                    signature = verified;
                    // Spares the wait below. With a bucket in the host name, only admit may know that this is a put.
                    requireCapacity();
                    admitted = admitUnpolled(verified);
                    return admitted != null
                            ? CompletableFuture.completedFuture(verified)
                            : shared.operations().awaitCurrent().thenApply(current -> verified);
                }),
                verified -> {
                    try {
                        admitted = admitted != null ? admitted : admit(verified);
                    } catch (S3Exception | RuntimeException e) {
                        failure = logged(e);
                    }
                });
    }

    private Signature verify() throws S3Exception {
        Throwable malformed = head.decoderResult().cause();
        if (malformed instanceof TooLongFrameException) {
            throw Code.REQUEST_HEADER_SECTION_TOO_LARGE.because("The head of the request is too large: send at most "
                    + Connection.MAX_LINE_BYTES + " bytes in the URL, and " + Connection.MAX_HEADER_BYTES + " in "
                    + Connection.MAX_HEADERS + " headers");
        }
        if (malformed != null) {
            throw malformed.getCause() instanceof S3Exception known
                    ? known
                    : Code.INVALID_REQUEST.because("The request is malformed: send HTTP/1.1");
        }
        if (head.headers().getAll("host").size() != 1) {
            throw Code.INVALID_REQUEST.because("The request has no single Host header: send one");
        }
        Request request = Request.parse(head.method().name(), head.uri(), head.headers());
        // Only for the metric. A client without a key learns nothing about buckets.
        operation = Operation.of(request);
        Signature verified =
                Signature.verify(request, shared.keys()::get, shared.clock().instant());
        shared.connections().admit(channel);
        shared.requests().begin(channel);
        return verified;
    }

    private Admitted admit(Signature verified) throws S3Exception {
        AccessKey key = verified.key();
        Request request = shared.hosts().resolve(verified.request(), shared.operations()::hasBucket);
        advice = shared.hosts()
                .advice(
                        request,
                        name -> key.mayRead(name) && shared.operations().hasBucket(name));
        operation = Operation.of(request);
        operation.requireSupported(request);
        key.authorize(operation, request);
        PayloadVerifier payload = new PayloadVerifier(request, operation, verified);
        requireCapacity();
        boolean isInMemory =
                !operation.storesBody() || (Conditions.areInWrite(request) && reservePut(payload.declaredBytes));
        return new Admitted(request, key, payload, isInMemory);
    }

    /** Returns null if the request must wait for the current manifest. So does each request that would be rejected. */
    private @Nullable Admitted admitUnpolled(Signature verified) {
        Request request = verified.request();
        if (!head.method().equals(HttpMethod.PUT)
                || Conditions.areInWrite(request)
                || shared.hosts().dependsOnBuckets(request)) {
            return null;
        }
        try {
            Admitted call = admit(verified);
            long bytes = call.payload().declaredBytes;
            // Half of the memory stays for conditional puts.
            boolean isUnpolled = operation == Operation.PUT_OBJECT
                    && bytes <= (shared.puts().isHalfFree() ? MAX_UNPOLLED_BYTES : Body.SMALL_DOCUMENT_BYTES)
                    && shared.operations().mayPutUnpolled(call.request())
                    && reservePut(bytes);
            return isUnpolled ? new Admitted(call.request(), call.key(), call.payload(), true) : null;
        } catch (S3Exception e) {
            return null;
        }
    }

    private void requireCapacity() throws S3Exception {
        if (operation.storesBody()) {
            shared.backlog().requireCapacity();
        }
    }

    private boolean reservePut(long bytes) {
        if (bytes > Body.SMALL_DOCUMENT_BYTES
                && bytes <= MAX_REPEATABLE_BYTES
                && shared.puts().tryReserve(bytes)) {
            putBytes = bytes;
        }
        return putBytes > 0 || (bytes >= 0 && bytes <= Body.SMALL_DOCUMENT_BYTES);
    }

    private boolean tryHold(XmlMemoryLimit documents, long bytes, boolean isUrgent) {
        holdsDocument |= bytes > Body.SMALL_DOCUMENT_BYTES;
        return bytes <= Body.SMALL_DOCUMENT_BYTES || documents.tryHold(this, bytes, isUrgent);
    }

    private void releaseMemory() {
        shared.puts().release(putBytes);
        putBytes = 0;
        if (holdsDocument) {
            shared.requestDocuments().release(this);
            shared.replyDocuments().release(this);
        }
    }

    private static S3Exception tooManyDocuments() {
        return Code.SLOW_DOWN.because("This node handles too many large requests and listings: retry");
    }

    /** Takes over the next piece of the body. {@code isCut} says that the body ends too early, or is malformed. */
    void receive(HttpContent content, boolean isCut) {
        int bytes = content.content().readableBytes();
        isReceived = content instanceof LastHttpContent;
        if (isCut && failure == null && signature != null) {
            failure = Code.INCOMPLETE_BODY.because("The body is truncated or malformed: send it again");
        }
        if (content instanceof LastHttpContent last
                && failure == null
                && signature != null
                && PayloadVerifier.hasChecksum(last.trailingHeaders())) {
            failure = Code.INVALID_REQUEST.because(
                    "A checksum in HTTP's trailer is not verified: send it as a header, or in an aws-chunked body");
        }
        if (isAnswered || signature == null || bytes == 0) {
            content.release();
        } else {
            queue.add(content.content());
            queuedBytes += bytes + PIECE_BYTES;
            shared.streams().reserve(bytes + PIECE_BYTES);
            receivedBytes += bytes;
            recentBytes += bytes;
            if (recentBytes >= PROGRESS_BYTES) {
                recentBytes = 0;
                events.progressed(0);
            }
        }
        if (isSent && isReceived) {
            channel.close();
        }
        proceed();
    }

    /**
     * Continues on the event loop when {@code work} is done. Never at once, so the rest of the current read arrives
     * first.
     */
    private <T> void await(CompletableFuture<T> work, Consumer<T> next) {
        isBusy = true;
        work.whenComplete((result, thrown) -> ReplySender.onLoop(channel, () -> {
            isBusy = false;
            if (thrown == null) {
                next.accept(result);
            } else {
                failure = failure == null ? logged(thrown) : failure;
            }
            proceed();
            events.updateReading();
        }));
    }

    private S3Exception logged(Throwable thrown) {
        S3Exception error = S3Exception.of(thrown);
        Object request = admitted == null ? operation.text : admitted.request();
        if (error.code() == Code.INTERNAL_ERROR) {
            LOG.error("The S3 request {} {} failed", sender.requestId, request, Workers.cause(thrown));
        } else {
            LOG.debug("The S3 request {} {} failed", sender.requestId, request, Workers.cause(thrown));
        }
        return error;
    }

    private void proceed() {
        if (isBusy || isAnswered) {
            return;
        }
        Admitted call = admitted;
        if (failure == null
                && call != null
                && !operation.storesBody()
                && !tryHold(shared.requestDocuments(), Math.min(receivedBytes, Body.MAX_DOCUMENT_BYTES), false)) {
            failure = tooManyDocuments();
        }
        if (failure != null) {
            answer(Reply.of(failure.withAdvice(advice), sender.requestId));
        } else if (call != null && (owesContinue || isReceived || !queue.isEmpty())) {
            work(call);
        }
    }

    private void work(Admitted call) {
        if (owesContinue) {
            // Also for an empty body: without the 100, the AWS CLI misreads the next reply on this connection.
            await(Workers.on(pool(), () -> CompletableFuture.completedFuture(body(call))), opened -> {
                owesContinue = false;
                sender.sendContinue();
            });
            return;
        }
        List<ByteBuf> pieces = queue;
        long bytes = queuedBytes;
        boolean isLast = isReceived;
        queue = new ArrayList<>();
        queuedBytes = 0;
        CompletableFuture<Optional<Reply>> work = Workers.on(pool(), () -> {
            requireAllowed();
            Body content = body(call);
            call.payload().accept(pieces.stream().map(ByteBuf::nioBuffer).toList(), content);
            if (!isLast) {
                return CompletableFuture.completedFuture(Optional.empty());
            }
            call.payload().end(content);
            requireAllowed();
            return shared.operations()
                    .run(operation, call.request(), call.key(), content, this)
                    .thenApply(Optional::of);
        });
        if (isLast && operation.storesBody() && receivedBytes <= PutThrottle.MAX_TIMED_BYTES) {
            shared.backlog().add(work);
        }
        await(work.whenComplete((reply, thrown) -> release(pieces, bytes)), reply -> reply.ifPresent(this::answer));
    }

    private Executor pool() {
        return shared.operations().poolOf(operation);
    }

    private Body body(Admitted call) throws S3Exception, StorageException {
        if (body == null) {
            body = shared.operations().openBody(operation, call.request(), call.payload(), call.isInMemory());
        }
        return body;
    }

    private void release(List<ByteBuf> pieces, long bytes) {
        pieces.forEach(ByteBuf::release);
        shared.streams().release(bytes);
    }

    /** Sends the reply, after the bytes of a failed put are deleted. */
    private void answer(Reply result) {
        isAnswered = true;
        release(queue, queuedBytes);
        queue = List.of();
        queuedBytes = 0;
        Body unused = body;
        body = null;
        if (unused != null && failure != null) {
            Runnable close = unused::close;
            await(
                    Workers.on(shared.workers().writing, () -> CompletableFuture.runAsync(close, Runnable::run))
                            .exceptionallyCompose(rejected -> CompletableFuture.runAsync(close, Runnable::run))
                            .handle((closed, thrown) -> result),
                    this::send);
        } else {
            send(result);
        }
    }

    private void send(Reply result) {
        releaseMemory();
        boolean fits = tryHold(shared.replyDocuments(), result.document().remaining(), !operation.isRead());
        Reply reply = fits ? result : Reply.of(tooManyDocuments(), sender.requestId);
        // After an unread or malformed body, the next bytes of the connection are not a request.
        boolean isReusable = isReceived
                && !owesContinue
                && admitted != null
                && HttpUtil.isKeepAlive(head)
                && head.protocolVersion().equals(HttpVersion.HTTP_1_1)
                && (failure == null || failure.code() != Code.INCOMPLETE_BODY);
        shared.replies().accept(operation.text, reply.status());
        sender.send(reply, isReusable, isComplete -> {
            releaseMemory();
            isSent = true;
            if (isComplete && isReusable) {
                events.ended();
            } else if (!isComplete || isReceived) {
                channel.close();
            }
            // Otherwise the rest of the body is discarded. Closing now would reset the connection before the client
            // reads the reply.
        });
    }

    @Override
    public boolean isAbandoned() {
        return isAbandoned;
    }

    @Override
    public void requireAllowed() throws S3Exception {
        Admitted call = Objects.requireNonNull(admitted);
        call.key().renewed(shared.keys()::get).authorize(operation, call.request());
    }

    @Override
    public boolean isDisplaceable() {
        return !isReceived || isAnswered;
    }

    @Override
    public void displace() {
        ReplySender.onLoop(channel, () -> {
            if (!isAnswered && !isReceived) {
                failure = failure == null ? tooManyDocuments() : failure;
                proceed();
            } else if (isAnswered && !isSent) {
                channel.close();
            }
        });
    }

    boolean isSigned() {
        return signature != null;
    }

    boolean isReceived() {
        return isReceived;
    }

    /** Returns false while the disk is behind the network. */
    boolean wantsBytes() {
        return isReceived
                || isAnswered
                || (!isBusy && queue.isEmpty())
                || (queuedBytes < READ_AHEAD_BYTES && !shared.streams().isExhausted());
    }

    boolean waitsForClient() {
        return !isBusy && !sender.isReading();
    }

    /**
     * Called at each tick while this node works. Clients give up on a connection that is silent for long. If the client
     * {@code mayBeGone}, the request stops waiting for missing bytes.
     */
    void keepAlive(boolean mayBeGone) {
        if (mayBeGone) {
            isAbandoned = true;
        }
        boolean knowsChunks = head.protocolVersion().equals(HttpVersion.HTTP_1_1);
        if (operation.mayReplyEarly()
                && knowsChunks
                && isReceived
                && !owesContinue
                && !isAnswered
                && ++workingTicks > 1) {
            sender.sendBlank();
        }
    }

    /** Tells a client that its body is too slow. Returns false if the reply has already begun. */
    boolean timeOut() {
        if (isAnswered) {
            return false;
        }
        failure = Code.REQUEST_TIMEOUT.because("The body arrives too slowly: send it again without pauses");
        proceed();
        return true;
    }

    /** The connection is closed. An operation that has begun still ends. */
    void abandon() {
        isAbandoned = true;
        if (failure == null) {
            failure = Code.INCOMPLETE_BODY.because("The client has closed the connection");
        }
        proceed();
    }
}
