package io.filereplication.node.http;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static org.apache.ratis.thirdparty.io.netty.util.NetUtil.toSocketAddressString;

import io.filereplication.Problem;
import io.filereplication.metrics.PrometheusText;
import io.filereplication.node.control.Json;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.plugin.ReplicatedGroup;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.thirdparty.io.netty.bootstrap.ServerBootstrap;
import org.apache.ratis.thirdparty.io.netty.buffer.Unpooled;
import org.apache.ratis.thirdparty.io.netty.channel.Channel;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelFuture;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelFutureListener;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelHandlerContext;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelInitializer;
import org.apache.ratis.thirdparty.io.netty.channel.EventLoopGroup;
import org.apache.ratis.thirdparty.io.netty.channel.SimpleChannelInboundHandler;
import org.apache.ratis.thirdparty.io.netty.channel.nio.NioEventLoopGroup;
import org.apache.ratis.thirdparty.io.netty.channel.socket.ChannelInputShutdownEvent;
import org.apache.ratis.thirdparty.io.netty.channel.socket.SocketChannel;
import org.apache.ratis.thirdparty.io.netty.channel.socket.nio.NioServerSocketChannel;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.DefaultFullHttpResponse;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.FullHttpRequest;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.FullHttpResponse;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpHeaderNames;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpHeaderValues;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpHeaders;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpMethod;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpObjectAggregator;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpResponseStatus;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpServerCodec;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpVersion;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.QueryStringDecoder;
import org.apache.ratis.thirdparty.io.netty.util.concurrent.DefaultEventExecutorGroup;
import org.apache.ratis.thirdparty.io.netty.util.concurrent.DefaultThreadFactory;
import org.apache.ratis.thirdparty.io.netty.util.concurrent.EventExecutorGroup;
import org.apache.ratis.thirdparty.io.netty.util.concurrent.Future;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The HTTP endpoint of a stand-alone node: status, health, readiness and metrics.
 *
 * <ul>
 *   <li>{@code GET /}: the status of the group for people: HTML for a browser, otherwise text.
 *   <li>{@code GET /runbook}: what to do about problems, for a browser.
 *   <li>{@code GET /health}: 503 and the reasons if only a restart of the process helps, otherwise 200.
 *   <li>{@code GET /ready}: 200 while the node is fully caught up, otherwise 503 and the reasons.
 *   <li>{@code GET /metrics}: the text format of Prometheus.
 * </ul>
 *
 * <p>Health and readiness are JSON: {@code {"ok":false,"reasons":["..."]}}. There is no authentication and no
 * encryption. Anybody who can reach the address sees numbers and the names of peers and of the group, but no names of
 * files and no file content. So let it listen on loopback, or in a network where everybody may see these.
 *
 * <p>There is no authentication of our own, because every scraper would have to support it. The server is Ratis's
 * Netty, because the limits of the JDK's server are system properties of the whole JVM.
 *
 * <p><b>Limits:</b> at most {@value #CONNECTIONS} connections are open. A further one closes the oldest, so idle or
 * slow clients cannot keep a probe out. Each connection gets one response, and is closed after {@value #SECONDS} s at
 * the latest. These limits apply to each endpoint separately.
 *
 * <p>Thread-safe.
 */
@SuppressWarnings("FutureReturnValueIgnored") // A response that cannot be sent closes its connection.
public final class HttpEndpoint implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(HttpEndpoint.class);
    private static final int THREADS = 2;
    static final int CONNECTIONS = 256;
    private static final int SECONDS = 10;
    private static final int REQUEST_BYTES = 8 * 1024;
    private static final String TEXT = "text/plain; charset=utf-8";
    private static final String HTML = "text/html; charset=utf-8";

    private final FileReplicationNode node;
    private final String groupName;
    private final NodeProbe probe;
    private final GroupWatch watch;
    private final Runbook runbook = Runbook.load();
    private final EventLoopGroup network;
    private final EventExecutorGroup handlers;
    /** Oldest first. Only the network thread uses this set. */
    private final Set<Channel> connections = new LinkedHashSet<>();

    private final Channel server;

    private HttpEndpoint(FileReplicationNode node, String groupName, InetSocketAddress address) throws IOException {
        this.node = node;
        this.groupName = groupName;
        this.probe = new NodeProbe(node.group());
        ReplicatedGroup group = node.group();
        this.watch = new GroupWatch(group::members, group::hasOtherHistory, group::sinceAnswer, System::nanoTime);
        this.network = new NioEventLoopGroup(1, threads("-http"));
        // Own threads, because reading the status may wait for a lock, and that must not block the network threads.
        this.handlers = new DefaultEventExecutorGroup(THREADS, threads("-http-answer"));
        ChannelFuture bound = new ServerBootstrap()
                .group(network)
                .channel(NioServerSocketChannel.class)
                .childHandler(new Connection())
                .bind(address)
                .awaitUninterruptibly();
        this.server = bound.channel();
        if (!bound.isSuccess()) {
            close();
            throw new IOException(
                    "Cannot listen at the HTTP address " + toSocketAddressString(address) + ": "
                            + bound.cause().getMessage() + ". Stop what uses the port, or choose another",
                    bound.cause());
        }
    }

    private DefaultThreadFactory threads(String name) {
        return new DefaultThreadFactory(node.server().getId() + name, true);
    }

    /**
     * Listens at {@code address} and serves requests at once, even before {@code node} is started. Close the endpoint
     * before the node.
     *
     * @throws IOException if it cannot listen at the address; the message names it
     */
    public static HttpEndpoint open(FileReplicationNode node, String groupName, InetSocketAddress address)
            throws IOException {
        if (address.isUnresolved()) {
            throw new IOException(
                    "Cannot listen at the HTTP address " + toSocketAddressString(address) + ": the host is unknown");
        }
        HttpEndpoint endpoint = new HttpEndpoint(node, groupName, address);
        if (!address.getAddress().isLoopbackAddress()) {
            LOG.warn("{}: metrics are open to everybody who reaches {}", node, toSocketAddressString(address));
        }
        return endpoint;
    }

    /** The address of the endpoint, with the actual port. */
    public InetSocketAddress address() {
        return (InetSocketAddress) server.localAddress();
    }

    private record Reply(HttpResponseStatus status, String type, String text) {}

    private CompletableFuture<Reply> reply(FullHttpRequest request) {
        if (request.decoderResult().isFailure()) {
            return completedFuture(new Reply(HttpResponseStatus.BAD_REQUEST, TEXT, "This is not a valid request\n"));
        }
        if (!request.method().equals(HttpMethod.GET) && !request.method().equals(HttpMethod.HEAD)) {
            return completedFuture(new Reply(HttpResponseStatus.METHOD_NOT_ALLOWED, TEXT, "Use GET or HEAD\n"));
        }
        String uri = request.uri().replaceAll("%(?!\\p{XDigit}{2})", "%25"); // Netty throws for a malformed escape
        try {
            return route(new QueryStringDecoder(uri).path(), request.headers()).exceptionally(this::failed);
        } catch (RuntimeException e) {
            return completedFuture(failed(e));
        }
    }

    private Reply failed(Throwable failure) {
        LOG.error("{}: a request failed", this, failure);
        return new Reply(HttpResponseStatus.INTERNAL_SERVER_ERROR, TEXT, "The request failed: see the node's log\n");
    }

    private CompletableFuture<Reply> route(String path, HttpHeaders headers) {
        return switch (path) {
            // The page needs the other members' replies, which can take seconds. No thread blocks meanwhile.
            case "/" -> watch.sample().thenApplyAsync(sample -> page(sample, headers), handlers);
            case "/health" -> completedFuture(reasons(probe.needsRestart()));
            case "/ready" -> completedFuture(reasons(probe.notReady()));
            case "/metrics" ->
                completedFuture(
                        new Reply(HttpResponseStatus.OK, PrometheusText.CONTENT_TYPE, node.prometheusMetrics()));
            case "/runbook" ->
                completedFuture(
                        runbook.isEmpty() ? notFound() : new Reply(HttpResponseStatus.OK, HTML, runbook.page()));
            default -> completedFuture(notFound());
        };
    }

    private static Reply notFound() {
        return new Reply(HttpResponseStatus.NOT_FOUND, TEXT, "Use /, /health, /ready or /metrics\n");
    }

    private Reply page(GroupWatch.Sample sample, HttpHeaders headers) {
        StatusPage page = new StatusPage(
                node.server().getId() + "@" + groupName,
                node.group().members().here(),
                probe.notReady().stream().map(Problem::sentence).toList(),
                sample,
                Instant.now(),
                runbook);
        return headers.get(HttpHeaderNames.ACCEPT, "").contains("text/html")
                ? new Reply(HttpResponseStatus.OK, HTML, page.html())
                : new Reply(HttpResponseStatus.OK, TEXT, page.text());
    }

    private static Reply reasons(List<Problem> reasons) {
        Json reply = Json.of("ok", reasons.isEmpty())
                .put("reasons", reasons.stream().map(Problem::sentence).toList())
                .put("codes", reasons.stream().map(reason -> reason.code().id()).toList());
        return new Reply(
                reasons.isEmpty() ? HttpResponseStatus.OK : HttpResponseStatus.SERVICE_UNAVAILABLE,
                "application/json",
                reply + "\n");
    }

    private static FullHttpResponse response(boolean withBody, Reply reply) {
        byte[] body = reply.text().getBytes(StandardCharsets.UTF_8);
        FullHttpResponse response = new DefaultFullHttpResponse(
                HttpVersion.HTTP_1_1, reply.status(), Unpooled.wrappedBuffer(withBody ? body : new byte[0]));
        response.headers()
                .set(HttpHeaderNames.CONTENT_TYPE, reply.type())
                .set(HttpHeaderNames.CONTENT_LENGTH, body.length)
                .set(HttpHeaderNames.CACHE_CONTROL, HttpHeaderValues.NO_STORE)
                .set(HttpHeaderNames.VARY, HttpHeaderNames.ACCEPT)
                .set(HttpHeaderNames.CONTENT_SECURITY_POLICY, Html.SECURITY_POLICY)
                .set("x-content-type-options", "nosniff")
                .set("referrer-policy", "no-referrer")
                .set(HttpHeaderNames.CONNECTION, HttpHeaderValues.CLOSE);
        if (reply.status().equals(HttpResponseStatus.METHOD_NOT_ALLOWED)) {
            response.headers().set(HttpHeaderNames.ALLOW, "GET, HEAD");
        }
        return response;
    }

    /** Prepares a new connection for a single request. */
    private final class Connection extends ChannelInitializer<SocketChannel> {
        @Override
        protected void initChannel(SocketChannel channel) {
            if (connections.size() >= CONNECTIONS) {
                Channel oldest = connections.iterator().next();
                connections.remove(oldest);
                oldest.close();
            }
            connections.add(channel);
            channel.closeFuture().addListener(closed -> connections.remove(channel));
            Future<?> limit = channel.eventLoop().schedule(() -> channel.close(), SECONDS, TimeUnit.SECONDS);
            channel.closeFuture().addListener(closed -> limit.cancel(false));
            channel.config().setAllowHalfClosure(true);
            channel.pipeline()
                    .addLast(new HttpServerCodec())
                    .addLast(new HttpObjectAggregator(REQUEST_BYTES, true))
                    .addLast(handlers, new RequestHandler());
        }
    }

    private final class RequestHandler extends SimpleChannelInboundHandler<FullHttpRequest> {
        private boolean hasRequest;

        @Override
        protected void channelRead0(ChannelHandlerContext context, FullHttpRequest request) {
            // Further requests of a connection, and those of closed ones, would only delay the probes.
            if (hasRequest || !context.channel().isActive()) {
                return;
            }
            hasRequest = true;
            context.channel().config().setAutoRead(false);
            boolean withBody = !request.method().equals(HttpMethod.HEAD);
            reply(request)
                    .thenAccept(reply ->
                            context.writeAndFlush(response(withBody, reply)).addListener(ChannelFutureListener.CLOSE));
        }

        /** A client may close its side after its request, and still wait for the response. */
        @Override
        public void userEventTriggered(ChannelHandlerContext context, Object event) {
            if (event instanceof ChannelInputShutdownEvent && !hasRequest) {
                context.close();
            }
        }

        @Override
        public void exceptionCaught(ChannelHandlerContext context, Throwable failure) {
            LOG.debug("{}: a connection failed and is closed", HttpEndpoint.this, failure);
            context.close();
        }
    }

    /** Closes all connections and stops listening. Idempotent. */
    @Override
    public void close() {
        server.close().awaitUninterruptibly();
        network.shutdownGracefully(0, SECONDS, TimeUnit.SECONDS).awaitUninterruptibly(SECONDS, TimeUnit.SECONDS);
        handlers.shutdownGracefully(0, SECONDS, TimeUnit.SECONDS);
    }

    @Override
    public String toString() {
        return node + " over HTTP";
    }
}
