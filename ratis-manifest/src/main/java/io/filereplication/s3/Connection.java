package io.filereplication.s3;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLException;
import org.apache.ratis.thirdparty.io.netty.buffer.ByteBuf;
import org.apache.ratis.thirdparty.io.netty.buffer.Unpooled;
import org.apache.ratis.thirdparty.io.netty.channel.Channel;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelHandlerContext;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelInboundHandlerAdapter;
import org.apache.ratis.thirdparty.io.netty.channel.socket.ChannelInputShutdownEvent;
import org.apache.ratis.thirdparty.io.netty.handler.codec.DecoderException;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpContent;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpMessage;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpObject;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpRequest;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpRequestDecoder;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.LastHttpContent;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.TooLongHttpHeaderException;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.SslCloseCompletionEvent;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.SslHandler;
import org.apache.ratis.thirdparty.io.netty.util.AsciiString;
import org.apache.ratis.thirdparty.io.netty.util.ReferenceCountUtil;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One client's connection. Runs its requests one after another, each as an {@link S3Exchange}, and closes the
 * connection if the client is idle or too slow. A client that closes only its own side still gets its replies. Only the
 * connection's event loop calls this class.
 */
@SuppressWarnings("FutureReturnValueIgnored") // A failed write closes the connection.
final class Connection extends ChannelInboundHandlerAdapter implements S3Exchange.Events {
    static final int MAX_LINE_BYTES = 12 * 1024;
    static final int MAX_HEADER_BYTES = 16 * 1024;
    /** A header takes over 100 bytes of heap, however short it is. */
    static final int MAX_HEADERS = 200;

    private static final Logger LOG = LoggerFactory.getLogger(Connection.class);

    /** A client must receive this many bytes in each timeout, on average. That is 4 KiB/s by default. */
    private static final int RECEIVED_BYTES_PER_TIMEOUT = 240 * 1024;
    /**
     * The socket's buffers hide the progress of a client, who may have to read megabytes before the next write is
     * possible.
     */
    private static final int MAX_UNREAD_BYTES = 4 << 20;

    /**
     * A client that has closed its side may be gone, so its request waits only this long for bytes from other nodes.
     */
    private static final int HALF_CLOSED_TICKS = 2;

    /**
     * The limits of connections.
     *
     * @param tick the interval in which timeouts are checked, and a long operation sends a blank
     * @param timeoutTicks the time of a client for each step: the head of a request, or a piece of a body
     * @param connections the most connections with a valid signature
     */
    record Limits(Duration tick, int timeoutTicks, int connections) {
        static final Limits DEFAULT = new Limits(Duration.ofSeconds(5), 12, 2_048);
    }

    /** Netty's decoder, with the limits of a request's head. */
    static final class Decoder extends HttpRequestDecoder {
        private int headers;

        Decoder() {
            super(MAX_LINE_BYTES, MAX_HEADER_BYTES, Integer.MAX_VALUE);
        }

        @Override
        protected HttpMessage createMessage(String[] line) throws Exception {
            headers = 0;
            return super.createMessage(line);
        }

        @Override
        protected AsciiString splitHeaderName(byte[] line, int start, int length) {
            if (++headers > MAX_HEADERS) {
                throw new TooLongHttpHeaderException();
            }
            return super.splitHeaderName(line, start, length);
        }

        /** Depending on its version and a system property, Netty would remove {@code Content-Length} and continue. */
        @Override
        protected void handleTransferEncodingChunkedWithContentLength(HttpMessage message) {
            throw new DecoderException(PayloadVerifier.ambiguousEnd("chunked"));
        }
    }

    /**
     * Holds back the TLS records that follow a complete request, until its reply is sent. The next record may be
     * {@code close_notify}, after which the native engine, and every engine with TLS 1.2, sends nothing. Unlike
     * {@code SslContext.newHandler}, this handler decodes one record at a time.
     */
    final class Tls extends SslHandler {
        Tls(SSLEngine engine) {
            super(engine);
            // The handshake counts as part of the first request's head. Netty's 10 s can be too short in a burst.
            setHandshakeTimeoutMillis(0);
        }

        @Override
        protected void decode(ChannelHandlerContext context, ByteBuf in, List<Object> out) throws SSLException {
            holdsRecords = exchange != null && exchange.isReceived();
            if (holdsRecords) {
                updateReading();
            } else {
                super.decode(context, in, out);
            }
        }

        /** Netty would read on until it has decoded something. */
        @Override
        public void channelReadComplete(ChannelHandlerContext context) throws Exception {
            if (!holdsRecords) {
                super.channelReadComplete(context);
            }
        }
    }

    private final EndpointParts shared;
    private final Channel channel;
    private final int timeoutTicks;
    /** Messages of pipelined requests. Nothing is read while there are some. */
    private final Deque<HttpObject> backlog = new ArrayDeque<>();

    private @Nullable S3Exchange exchange;
    private boolean holdsRecords;
    private boolean hasInputEnded;
    private int waitedTicks;
    /** The bytes of the reply that the slowest allowed client would not have read yet. */
    private long unreadBytes;

    Connection(EndpointParts shared, Channel channel, Limits limits) {
        Duration tick = limits.tick();
        this.timeoutTicks = limits.timeoutTicks();
        this.shared = shared;
        this.channel = channel;
        Future<?> ticks = channel.eventLoop()
                .scheduleWithFixedDelay(this::tick, tick.toNanos(), tick.toNanos(), TimeUnit.NANOSECONDS);
        channel.closeFuture().addListener(closed -> ticks.cancel(false));
    }

    @Override
    public void channelRead(ChannelHandlerContext context, Object message) {
        // The connection ends with a rejected request, so a client without a key never fills the backlog.
        if (message instanceof HttpObject http && (exchange == null || exchange.isSigned() || !exchange.isReceived())) {
            backlog.add(http);
            dispatch();
        } else {
            ReferenceCountUtil.release(message);
        }
    }

    @Override
    public void userEventTriggered(ChannelHandlerContext context, Object event) {
        if (event instanceof ChannelInputShutdownEvent || event instanceof SslCloseCompletionEvent) {
            hasInputEnded = true;
            dispatch();
        }
    }

    private void dispatch() {
        while (!backlog.isEmpty() && (exchange == null || !exchange.isReceived())) {
            HttpObject next = backlog.remove();
            if (next instanceof HttpRequest head) {
                waitedTicks = 0;
                exchange = new S3Exchange(shared, channel, head, this);
                exchange.begin();
            }
            if (next instanceof HttpContent content) {
                if (exchange == null) {
                    content.release();
                } else {
                    exchange.receive(content, content.decoderResult().isFailure());
                }
            }
        }
        if (hasInputEnded && exchange != null && !exchange.isReceived()) {
            exchange.receive(LastHttpContent.EMPTY_LAST_CONTENT, true);
        } else if (hasInputEnded && exchange == null) {
            channel.close();
        }
        updateReading();
    }

    @Override
    public void progressed(long replyBytes) {
        waitedTicks = 0;
        unreadBytes = Math.min(MAX_UNREAD_BYTES, unreadBytes + replyBytes);
    }

    @Override
    public void ended() {
        shared.requests().end(channel);
        exchange = null;
        unreadBytes = 0;
        waitedTicks = 0;
        dispatch();
        if (holdsRecords) {
            // Later, because the TLS handler may be in the middle of a write.
            ReplySender.onLoop(channel, this::releaseRecords);
        }
    }

    private void releaseRecords() {
        holdsRecords = false;
        channel.pipeline().fireChannelRead(Unpooled.EMPTY_BUFFER);
        updateReading();
    }

    @Override
    public void updateReading() {
        channel.config().setAutoRead(backlog.isEmpty() && !holdsRecords && (exchange == null || exchange.wantsBytes()));
    }

    private void tick() {
        if (exchange != null && !exchange.waitsForClient()) {
            exchange.keepAlive((hasInputEnded || holdsRecords) && ++waitedTicks > HALF_CLOSED_TICKS);
        } else if (unreadBytes >= RECEIVED_BYTES_PER_TIMEOUT / timeoutTicks) {
            unreadBytes -= RECEIVED_BYTES_PER_TIMEOUT / timeoutTicks;
        } else if (++waitedTicks > timeoutTicks) {
            if (exchange == null || !exchange.timeOut()) {
                channel.close();
            }
        }
    }

    @Override
    public void channelInactive(ChannelHandlerContext context) {
        shared.requests().end(channel);
        backlog.forEach(ReferenceCountUtil::release);
        backlog.clear();
        if (exchange != null) {
            exchange.abandon();
        }
    }

    @Override
    public void exceptionCaught(ChannelHandlerContext context, Throwable failure) {
        DirectMemory.reportShortage(failure);
        LOG.debug("The S3 connection of {} failed and is closed", channel.remoteAddress(), failure);
        context.close();
    }
}
