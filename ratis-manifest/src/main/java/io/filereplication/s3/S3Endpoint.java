package io.filereplication.s3;

import static org.apache.ratis.thirdparty.io.netty.util.NetUtil.toSocketAddressString;

import io.filereplication.FileReplication;
import io.filereplication.Problem;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileSystemException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.time.InstantSource;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.ObjIntConsumer;
import java.util.stream.Stream;
import org.apache.ratis.thirdparty.io.netty.bootstrap.ServerBootstrap;
import org.apache.ratis.thirdparty.io.netty.channel.AdaptiveRecvByteBufAllocator;
import org.apache.ratis.thirdparty.io.netty.channel.Channel;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelFuture;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelInitializer;
import org.apache.ratis.thirdparty.io.netty.channel.EventLoopGroup;
import org.apache.ratis.thirdparty.io.netty.channel.nio.NioEventLoopGroup;
import org.apache.ratis.thirdparty.io.netty.channel.socket.SocketChannel;
import org.apache.ratis.thirdparty.io.netty.channel.socket.nio.NioServerSocketChannel;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpResponseEncoder;
import org.apache.ratis.thirdparty.io.netty.util.concurrent.DefaultThreadFactory;
import org.apache.ratis.thirdparty.io.netty.util.internal.PlatformDependent;
import org.jspecify.annotations.Nullable;

/**
 * Serves the files of a group with Amazon's S3 protocol. The file {@code sales/2026/a.parquet} is the key
 * {@code 2026/a.parquet} in the bucket {@code sales}. docs/s3.md lists the operations and the limits.
 *
 * <pre>{@code
 * InetSocketAddress address = new InetSocketAddress("127.0.0.1", 9000);
 * S3Endpoint s3 = S3Endpoint.newBuilder(node.files(), address, Path.of("s3-keys")).start();
 * }</pre>
 *
 * <p>Thread-safe. The endpoint has its own daemon threads. Close it before its group.
 */
@SuppressWarnings("FutureReturnValueIgnored") // The periodic tasks report their own failures.
public final class S3Endpoint implements AutoCloseable {
    private static final int REPLY_BYTES = 32 << 20;
    private static final int PUT_BYTES = 16 << 20;
    /** Small, because a parsed document and its reply take several times its size. */
    private static final int REQUEST_BYTES = 3 * Body.MAX_DOCUMENT_BYTES;

    private static final int MAX_NETWORK_THREADS = 8;
    private static final int CLOSE_SECONDS = 10;
    private static final Duration DRAIN_TIMEOUT = Duration.ofSeconds(10);
    static final int RELOAD_MILLIS = 500;
    private static final int SWEEP_MINUTES = 60;

    private final DirectMemory memory = DirectMemory.fitting(PlatformDependent.estimateMaxDirectMemory());
    private final EndpointParts shared;
    private final @Nullable TlsPair tls;
    private final EventLoopGroup network;
    private final Channel listener;
    private final ScheduledExecutorService timer;
    private final Duration drainTimeout;
    private final InetSocketAddress address;
    private final Runnable endReports;
    private volatile boolean isClosed;

    private S3Endpoint(Builder settings, KeysFile keys, @Nullable TlsPair tls) throws IOException {
        this.tls = tls;
        String name = "s3-" + settings.address.getPort();
        Workers workers = new Workers(name);
        shared = new EndpointParts(
                new OperationDispatcher(settings.files, settings.hosts, workers, settings.clock),
                keys,
                settings.hosts,
                new ConnectionLimit(settings.limits.connections()),
                new RunningRequests(),
                workers,
                new PutThrottle(settings.clock),
                settings.clock,
                new Budget(memory.budgetBytes()),
                new Budget(PUT_BYTES),
                new XmlMemoryLimit(REQUEST_BYTES, settings.clock),
                new XmlMemoryLimit(REPLY_BYTES, settings.clock),
                settings.replies);
        drainTimeout = settings.drainTimeout;
        int threads = Math.min(MAX_NETWORK_THREADS, Runtime.getRuntime().availableProcessors());
        network = new NioEventLoopGroup(threads, new DefaultThreadFactory(name + "-network", true));
        timer = Executors.newSingleThreadScheduledExecutor(new DefaultThreadFactory(name + "-timer", true));
        Connection.Limits limits = settings.limits;
        ChannelFuture bound = new ServerBootstrap()
                .group(network)
                .channel(NioServerSocketChannel.class)
                .childHandler(new ChannelInitializer<SocketChannel>() {
                    @Override
                    protected void initChannel(SocketChannel channel) {
                        accept(channel, limits);
                    }
                })
                .bind(settings.address)
                .awaitUninterruptibly();
        listener = bound.channel();
        endReports = settings.files.reportProblems(() -> problem().map(Problem.Code.S3_KEYS_REJECTED::problem));
        if (!bound.isSuccess()) {
            close();
            throw new IOException(
                    "Cannot listen at the S3 address " + toSocketAddressString(settings.address) + ": "
                            + bound.cause().getMessage() + ". Stop what uses the port, or choose another",
                    bound.cause());
        }
        address = (InetSocketAddress) listener.localAddress();
        timer.scheduleWithFixedDelay(keys::reload, 0, RELOAD_MILLIS, TimeUnit.MILLISECONDS);
        if (tls != null) {
            timer.scheduleWithFixedDelay(tls::reload, 0, RELOAD_MILLIS, TimeUnit.MILLISECONDS);
        }
        timer.scheduleWithFixedDelay(this::sweep, 1, SWEEP_MINUTES, TimeUnit.MINUTES);
    }

    private void accept(SocketChannel channel, Connection.Limits limits) {
        shared.connections().add(channel);
        channel.config().setAllowHalfClosure(true);
        // Apart from the largest size, these are Netty's defaults.
        channel.config()
                .setRecvByteBufAllocator(
                        new AdaptiveRecvByteBufAllocator(64, 2_048, memory.readBytes()).maxMessagesPerRead(16));
        Connection connection = new Connection(shared, channel, limits);
        if (tls != null) {
            channel.pipeline().addLast(connection.new Tls(tls.newEngine(channel.alloc())));
        }
        channel.pipeline().addLast(new Connection.Decoder(), new HttpResponseEncoder(), connection);
    }

    /**
     * Begins the settings of an endpoint.
     *
     * @param address port 0 means any free port
     * @param keys a file in the format of {@code ~/.aws/credentials} that other users cannot read. It is read again
     *     when it changes
     */
    public static Builder newBuilder(FileReplication files, InetSocketAddress address, Path keys) {
        return new Builder(files, address, keys);
    }

    /** The address of the endpoint, with the actual port. */
    public InetSocketAddress address() {
        return address;
    }

    /**
     * Says in a sentence why the endpoint does not work as configured: its file of keys or a file for TLS has become
     * invalid, or its certificate has expired. Empty after {@link #close}. Never blocks.
     *
     * <p>The endpoint shows this problem in the status of its node. If it was built on your own wrapper around
     * {@link FileReplication}, pass this method to {@code ReplicatedGroup.addProblemSource} instead.
     */
    public Optional<String> problem() {
        if (isClosed) {
            return Optional.empty();
        }
        return Stream.concat(
                        shared.keys().problem().stream(), Stream.ofNullable(tls).flatMap(TlsPair::problems))
                .reduce((first, second) -> first + ". " + second);
    }

    CompletableFuture<Boolean> sweep() {
        return shared.operations().sweep();
    }

    /** Returns true if no request holds memory that the connections share. */
    boolean hasAllBuffersBack() {
        return shared.streams().isFree()
                && shared.puts().isFree()
                && shared.requestDocuments().isFree()
                && shared.replyDocuments().isFree();
    }

    /**
     * Stops listening, so that a load balancer takes another node. Then replies to new requests on open connections
     * with 503, waits at most 10 s for the running ones, and closes all connections. A write that has no reply yet may
     * still take effect. Blocks. Idempotent.
     */
    @Override
    public void close() {
        isClosed = true;
        endReports.run();
        if (listener.isOpen()) {
            listener.close().awaitUninterruptibly(CLOSE_SECONDS, TimeUnit.SECONDS);
        }
        shared.requests().drain(drainTimeout);
        timer.shutdown();
        network.shutdownGracefully(0, CLOSE_SECONDS, TimeUnit.SECONDS)
                .awaitUninterruptibly(CLOSE_SECONDS, TimeUnit.SECONDS);
        shared.workers().close();
    }

    /** The settings of an endpoint. Not thread-safe. */
    public static final class Builder {
        private final FileReplication files;
        private final InetSocketAddress address;
        private final Path keys;
        private @Nullable Path tlsKey;
        private @Nullable Path tlsCertificate;
        private boolean isInsecure;
        private BucketDomains hosts = new BucketDomains(List.of());
        private ObjIntConsumer<String> replies = (operation, status) -> {};
        private InstantSource clock = InstantSource.system();
        private Connection.Limits limits = Connection.Limits.DEFAULT;
        private Duration drainTimeout = DRAIN_TIMEOUT;

        private Builder(FileReplication files, InetSocketAddress address, Path keys) {
            this.files = Objects.requireNonNull(files, "files");
            this.address = Objects.requireNonNull(address, "address");
            this.keys = Objects.requireNonNull(keys, "keys");
        }

        /**
         * Serves HTTPS. Both files are PEM: a private key without a password, and the certificate with its chain. They
         * are read again when they change.
         */
        public Builder setTls(Path key, Path certificate) {
            tlsKey = Objects.requireNonNull(key, "key");
            tlsCertificate = Objects.requireNonNull(certificate, "certificate");
            return this;
        }

        /**
         * Sets the host names of the endpoint, such as {@code s3.example.com}. {@code BUCKET.s3.example.com} then
         * addresses a bucket, as most SDKs expect. Without any name, a request is rejected if its host name begins with
         * one bucket and its path with another.
         *
         * @throws IllegalArgumentException if an element is no host name
         */
        public Builder setDomains(Collection<String> domains) {
            hosts = new BucketDomains(domains);
            return this;
        }

        /**
         * Allows plain HTTP beyond loopback. Anybody on the network can then read the objects in transit, and repeat
         * requests.
         */
        public Builder setInsecure(boolean insecure) {
            isInsecure = insecure;
            return this;
        }

        /**
         * Reports each reply with S3's name of its operation, or {@code Unknown}, and its HTTP status. The listener
         * runs on network threads, and must not block or throw.
         */
        public Builder setReplyListener(ObjIntConsumer<String> listener) {
            replies = Objects.requireNonNull(listener, "listener");
            return this;
        }

        Builder setClock(InstantSource source) {
            clock = source;
            return this;
        }

        Builder setDrainTimeout(Duration timeout) {
            drainTimeout = timeout;
            return this;
        }

        Builder setLimits(Duration tick, int timeoutTicks, int connections) {
            limits = new Connection.Limits(tick, timeoutTicks, connections);
            return this;
        }

        /**
         * Listens, and serves requests at once.
         *
         * @throws IllegalArgumentException if a setting is wrong, or the content of a file; the message names it
         * @throws IOException if the endpoint cannot listen at its address
         */
        public S3Endpoint start() throws IOException {
            if (address.isUnresolved()) {
                throw new IOException(
                        "Cannot listen at the S3 address " + toSocketAddressString(address) + ": the host is unknown");
            }
            if (tlsKey == null && !isInsecure && !address.getAddress().isLoopbackAddress()) {
                throw new IllegalArgumentException("The S3 address " + toSocketAddressString(address)
                        + " is beyond loopback, and has no TLS: set node.s3.tls.key and node.s3.tls.certificate, or"
                        + " node.s3.insecure = true in a trusted network (in Java: setTls or setInsecure)");
            }
            return new S3Endpoint(this, readKeys(), readTls());
        }

        private KeysFile readKeys() {
            try {
                return new KeysFile(keys);
            } catch (NoSuchFileException e) {
                throw new IllegalArgumentException(
                        "There is no file of S3 keys " + keys
                                + ": write one in the format of AWS's credentials file, with random keys",
                        e);
            } catch (AccessDeniedException e) {
                throw new IllegalArgumentException(
                        "This user may not read the S3 keys " + keys + ": change their owner", e);
            } catch (IOException e) {
                throw new IllegalArgumentException("The S3 keys are rejected: " + e.getMessage(), e);
            }
        }

        private @Nullable TlsPair readTls() {
            if (tlsKey == null || tlsCertificate == null) {
                return null;
            }
            try {
                return new TlsPair(tlsKey, tlsCertificate, clock);
            } catch (IOException | GeneralSecurityException | IllegalArgumentException e) {
                throw new IllegalArgumentException(
                        "The S3 endpoint cannot use the key " + tlsKey + " with the certificate " + tlsCertificate
                                + " (" + (e instanceof FileSystemException ? "cannot read " : "") + e.getMessage()
                                + "): name a private key and its certificate, both as PEM",
                        e);
            }
        }
    }
}
