package io.filereplication.s3;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.OpenFile;
import io.filereplication.StorageException;
import java.util.HexFormat;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import org.apache.ratis.thirdparty.io.netty.buffer.ByteBuf;
import org.apache.ratis.thirdparty.io.netty.buffer.Unpooled;
import org.apache.ratis.thirdparty.io.netty.channel.Channel;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.DefaultFullHttpResponse;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.DefaultHttpContent;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.DefaultHttpResponse;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.DefaultLastHttpContent;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpResponse;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpResponseStatus;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpVersion;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends one reply. A file is sent piece by piece: a worker reads the next piece when the network has taken the previous
 * one. Only the connection's event loop calls this class.
 */
@SuppressWarnings("FutureReturnValueIgnored") // A failed write closes the connection.
final class ReplySender {
    private static final Logger LOG = LoggerFactory.getLogger(ReplySender.class);
    /** The size of a piece while half of the budget is free. Large, because each piece wakes two threads. */
    private static final int LARGE_PIECE_BYTES = 1 << 20;
    /** The size of a piece otherwise. */
    private static final int PIECE_BYTES = 256 * 1024;
    /** The size of a piece if the budget is exhausted. */
    private static final int SMALL_PIECE_BYTES = 16 * 1024;

    final String requestId = HexFormat.of()
            .withUpperCase()
            .toHexDigits(ThreadLocalRandom.current().nextLong());
    private final EndpointParts shared;
    private final Channel channel;
    private final boolean isHead;
    /** Gets the size of each piece that is handed to the network. */
    private final LongConsumer sending;

    /** True once the status is sent. */
    private boolean hasBegun;

    private boolean isReading;

    ReplySender(EndpointParts shared, Channel channel, boolean isHead, LongConsumer sending) {
        this.shared = shared;
        this.channel = channel;
        this.isHead = isHead;
        this.sending = sending;
    }

    /**
     * Runs {@code task} on the event loop. After the loop has ended, runs it here, because it releases files and
     * buffers.
     */
    static void onLoop(Channel channel, Runnable task) {
        try {
            channel.eventLoop().execute(task);
        } catch (RejectedExecutionException e) {
            task.run();
        }
    }

    /** Returns true while the sender waits for the disk. */
    boolean isReading() {
        return isReading;
    }

    void sendContinue() {
        channel.writeAndFlush(new DefaultFullHttpResponse(HttpVersion.HTTP_1_1, HttpResponseStatus.CONTINUE));
    }

    /**
     * Sends the status 200 and the beginning of a document, or one more blank. The result or the error follows in the
     * same body.
     */
    void sendBlank() {
        if (!hasBegun) {
            HttpResponse head = head(200, Map.of("content-type", "application/xml", "transfer-encoding", "chunked"));
            channel.write(head);
        }
        String text = hasBegun ? " " : Xml.DECLARATION;
        hasBegun = true;
        channel.writeAndFlush(new DefaultHttpContent(Unpooled.copiedBuffer(text, UTF_8)));
    }

    private HttpResponse head(int status, Map<String, String> headers) {
        HttpResponse head = new DefaultHttpResponse(HttpVersion.HTTP_1_1, HttpResponseStatus.valueOf(status));
        head.headers()
                .set("x-amz-request-id", requestId)
                .set("Date", Conditions.formatDate(shared.clock().instant()));
        headers.forEach((name, value) -> head.headers().set(spelled(name), value));
        return head;
    }

    private HttpResponse head(Reply reply, boolean isReusable) {
        HttpResponse head = head(reply.status(), reply.headers());
        if (reply.status() != 204 && reply.status() != 304) {
            head.headers().set("Content-Length", reply.sizeBytes());
        }
        if (!isReusable) {
            head.headers().set("Connection", "close");
        }
        return head;
    }

    /** Spells a name as Amazon does. Its SDK 1 for Java sends headers back, and recognizes them only in that form. */
    private static String spelled(String name) {
        if (name.startsWith("x-amz-")) {
            return name;
        }
        if (name.equals("etag")) {
            return "ETag";
        }
        char[] letters = name.toCharArray();
        for (int i = 0; i < letters.length; i++) {
            if (i == 0 || letters[i - 1] == '-') {
                letters[i] = Character.toUpperCase(letters[i]);
            }
        }
        return new String(letters);
    }

    /** Sends {@code reply}, and closes its file. {@code done} gets false if the client did not get all of it. */
    void send(Reply reply, boolean isReusable, Consumer<Boolean> done) {
        OpenFile file = reply.file();
        if (!channel.isActive()) {
            finish(file, false, done);
        } else if (file != null) {
            sendPiece(reply, file, reply.range().start(), isReusable, done);
        } else {
            ByteBuf document = isHead ? Unpooled.EMPTY_BUFFER : Unpooled.wrappedBuffer(reply.document());
            if (hasBegun) {
                document.skipBytes(Xml.DECLARATION.length());
            } else {
                channel.write(head(reply, isReusable));
            }
            sending.accept(document.readableBytes());
            channel.writeAndFlush(new DefaultLastHttpContent(document))
                    .addListener(sent -> done.accept(sent.isSuccess()));
        }
    }

    private void sendPiece(Reply reply, OpenFile file, long position, boolean isReusable, Consumer<Boolean> done) {
        long rest = reply.range().end() - position;
        int large = (int) Math.min(rest, shared.streams().isHalfFree() ? LARGE_PIECE_BYTES : PIECE_BYTES);
        int reserved = large > SMALL_PIECE_BYTES && shared.streams().tryReserve(large) ? large : 0;
        int bytes = reserved > 0 ? large : Math.min(large, SMALL_PIECE_BYTES);
        isReading = true;
        Workers.on(shared.workers().reading, () -> CompletableFuture.completedFuture(read(file, position, bytes)))
                .whenComplete((piece, failure) -> onLoop(channel, () -> {
                    isReading = false;
                    if (failure != null) {
                        shared.streams().release(reserved);
                        fail(file, failure, done);
                        return;
                    }
                    if (!hasBegun) {
                        hasBegun = true;
                        channel.write(head(reply, isReusable));
                    }
                    sending.accept(bytes);
                    channel.writeAndFlush(
                                    bytes == rest ? new DefaultLastHttpContent(piece) : new DefaultHttpContent(piece))
                            .addListener(sent -> {
                                shared.streams().release(reserved);
                                if (sent.isSuccess() && bytes < rest) {
                                    sendPiece(reply, file, position + bytes, isReusable, done);
                                } else {
                                    finish(file, sent.isSuccess(), done);
                                }
                            });
                }));
    }

    private ByteBuf read(OpenFile file, long position, int bytes) throws StorageException {
        ByteBuf piece = channel.alloc().directBuffer(bytes, bytes);
        try {
            Range.readFully(file, position, piece.nioBuffer(0, bytes));
            return piece.writerIndex(bytes).retain();
        } finally {
            piece.release();
        }
    }

    /** After the status is sent, only a closed connection tells the client that bytes are missing. */
    private void fail(OpenFile file, Throwable failure, Consumer<Boolean> done) {
        if (channel.isActive() && !DirectMemory.reportShortage(failure)) {
            LOG.warn("The S3 request {} cannot read {}", requestId, file.path(), Workers.cause(failure));
        }
        if (hasBegun) {
            finish(file, false, done);
        } else {
            send(Reply.of(S3Exception.of(failure), requestId), false, isComplete -> finish(file, false, done));
        }
    }

    /** A worker closes the file, because closing a deleted file frees its blocks. */
    private void finish(@Nullable OpenFile file, boolean isComplete, Consumer<Boolean> done) {
        if (file != null) {
            try {
                shared.workers().reading.execute(file::close);
            } catch (RejectedExecutionException e) {
                file.close();
            }
        }
        done.accept(isComplete);
    }
}
