package io.filereplication.benchmark;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.nio.file.StandardCopyOption.ATOMIC_MOVE;
import static java.nio.file.StandardOpenOption.CREATE_NEW;
import static java.nio.file.StandardOpenOption.WRITE;

import io.filereplication.Sha256;
import io.filereplication.cluster.S3Connection;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.WritableByteChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.client.DataStreamClient;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.client.api.DataStreamInput;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.rpc.CallId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.TransactionContext;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.thirdparty.io.netty.bootstrap.ServerBootstrap;
import org.apache.ratis.thirdparty.io.netty.buffer.ByteBufUtil;
import org.apache.ratis.thirdparty.io.netty.channel.Channel;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelHandlerContext;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelInitializer;
import org.apache.ratis.thirdparty.io.netty.channel.SimpleChannelInboundHandler;
import org.apache.ratis.thirdparty.io.netty.channel.nio.NioEventLoopGroup;
import org.apache.ratis.thirdparty.io.netty.channel.socket.nio.NioServerSocketChannel;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.DefaultFullHttpResponse;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.FullHttpRequest;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpObjectAggregator;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpResponseStatus;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpServerCodec;
import org.apache.ratis.thirdparty.io.netty.handler.codec.http.HttpVersion;

/**
 * The floor of small PUTs: one of three processes that send the messages and sync the files of our design with plain Ratis, and do nothing else.
 * There is no signature, MAC, manifest, limit or recovery, and a batch waits for every open connection. It is no store: a failure ends the process.
 *
 * <p>Arguments: the number of this node, its HTTP port, and the Raft port and the data port of each node.
 */
@SuppressWarnings("FutureReturnValueIgnored") // See async.
public final class PutFloorMain extends BaseStateMachine {
    private static final String HOST = "127.0.0.1";
    private static final int BYTES = S3Workload.SMALL_BYTES;
    private static final long TIMEOUT_SECONDS = 60;
    private static final long BATCH_WAIT_MILLIS = 100;

    private final int self;
    private final Path home;
    private final List<RaftPeer> peers = new ArrayList<>();
    private final List<DataStreamClient> streams = new ArrayList<>();
    private final RaftClient client;
    private final RaftServer server;
    private final FileChannel journal;
    private final Executor workers = Executors.newCachedThreadPool();
    private final Executor switching = Executors.newSingleThreadExecutor();
    private final AtomicInteger connections = new AtomicInteger();
    private final BlockingQueue<Put> waiting = new LinkedBlockingQueue<>();
    private final Map<String, Put> puts = new ConcurrentHashMap<>();
    /** By the names of a batch. Completes when its files are durable here. */
    private final Map<String, CompletableFuture<Boolean>> kept = new ConcurrentHashMap<>();

    @SuppressWarnings("ArrayRecordComponent") // Never compared.
    private record Put(String name, byte[] bytes, Channel channel) {}

    public static void main(String[] args) throws Exception {
        PutFloorMain node =
                new PutFloorMain(List.of(args).stream().map(Integer::valueOf).toList());
        node.server.start();
        // Returns when there is a leader.
        node.client.io().sendReadOnly(Message.EMPTY);
        node.listen(Integer.parseInt(args[1]));
        while (true) {
            node.commit(node.nextBatch());
        }
    }

    private PutFloorMain(List<Integer> numbers) throws IOException {
        self = numbers.get(0);
        home = Path.of("n" + self).toAbsolutePath();
        for (String directory : List.of("partial", "kept", "files")) {
            Files.createDirectories(home.resolve(directory));
        }
        journal = FileChannel.open(home.resolve("journal"), CREATE_NEW, WRITE);
        for (int node = 0; node < S3Stores.NODES; node++) {
            peers.add(RaftPeer.newBuilder()
                    .setId("n" + node)
                    .setAddress(HOST + ":" + numbers.get(2 + 2 * node))
                    .setDataStreamAddress(HOST + ":" + numbers.get(3 + 2 * node))
                    .build());
        }
        RaftGroup group = RaftGroup.valueOf(RaftGroupId.valueOf(new UUID(1, 1)), peers);
        RaftProperties properties = new RaftProperties();
        RaftServerConfigKeys.setStorageDir(
                properties, List.of(home.resolve("raft").toFile()));
        properties.set(RaftServerConfigKeys.Rpc.TIMEOUT_MIN_KEY, "1s");
        properties.set(RaftServerConfigKeys.Rpc.TIMEOUT_MAX_KEY, "2s");
        GrpcConfigKeys.Server.setHost(properties, HOST);
        GrpcConfigKeys.Server.setPort(properties, numbers.get(2 + 2 * self));
        RaftConfigKeys.DataStream.setType(properties, SupportedDataStreamType.NETTY);
        NettyConfigKeys.DataStream.setHost(properties, HOST);
        NettyConfigKeys.DataStream.setPort(properties, numbers.get(3 + 2 * self));
        Parameters parameters = new Parameters();
        RaftServerConfigKeys.DataStream.setServerApiResolver(parameters, request -> this::respond);
        server = RaftServer.newBuilder()
                .setServerId(peers.get(self).getId())
                .setGroup(group)
                .setStateMachine(this)
                .setProperties(properties)
                .setParameters(parameters)
                .build();
        client = RaftClient.newBuilder()
                .setRaftGroup(group)
                .setProperties(properties)
                .build();
        peers.forEach(peer -> streams.add(DataStreamClient.newBuilder()
                .setDataStreamServer(peer)
                .setGroupId(group.getGroupId())
                .setProperties(properties)
                .build()));
    }

    private void listen(int port) {
        new ServerBootstrap()
                .group(new NioEventLoopGroup(1))
                .channel(NioServerSocketChannel.class)
                .childHandler(new ChannelInitializer<>() {
                    @Override
                    protected void initChannel(Channel channel) {
                        connections.incrementAndGet();
                        channel.closeFuture().addListener(closed -> connections.decrementAndGet());
                        channel.pipeline().addLast(new HttpServerCodec(), new HttpObjectAggregator(BYTES), new Puts());
                    }
                })
                .bind(HOST, port)
                .syncUninterruptibly();
    }

    private final class Puts extends SimpleChannelInboundHandler<FullHttpRequest> {
        @Override
        protected void channelRead0(ChannelHandlerContext context, FullHttpRequest request) {
            Put put = new Put(
                    request.uri().replace('/', '_'), ByteBufUtil.getBytes(request.content()), context.channel());
            if (put.bytes().length == 0) {
                reply(put); // a bucket
            } else {
                puts.put(put.name(), put);
                waiting.add(put);
            }
        }
    }

    private static void reply(Put put) {
        var response = new DefaultFullHttpResponse(HttpVersion.HTTP_1_1, HttpResponseStatus.OK);
        response.headers()
                .set("etag", '"' + S3Connection.etagOf(put.bytes()) + '"')
                .set("content-length", 0);
        put.channel().writeAndFlush(response);
    }

    /** Returns the names of the puts, with blanks between them. */
    private String nextBatch() throws InterruptedException {
        List<String> names = new ArrayList<>();
        for (Put put = waiting.take(); put != null; ) {
            names.add(put.name());
            put = waiting.poll(names.size() < connections.get() ? BATCH_WAIT_MILLIS : 0, TimeUnit.MILLISECONDS);
        }
        return String.join(" ", names);
    }

    private void commit(String batch) throws Exception {
        CompletableFuture<?>[] holds = IntStream.of(1, 2)
                .mapToObj(step -> async(workers, () -> call((self + step) % peers.size(), self + batch)))
                .toArray(CompletableFuture[]::new);
        RaftPeerId leader = server.getDivision(getGroupId()).getInfo().getLeaderId();
        RaftPeerId polled =
                getId().equals(leader) ? peers.get((self + 1) % peers.size()).getId() : leader;
        CompletableFuture<?> poll = client.getClientRpc()
                .sendRequestAsyncUnordered(request(polled, "", RaftClientRequest.staleReadRequestType(-1)));
        keep(batch, bytesOf(batch));
        CompletableFuture.allOf(poll, CompletableFuture.anyOf(holds)).get(TIMEOUT_SECONDS, TimeUnit.SECONDS);
        RaftClientRequest entry = request(leader, batch, RaftClientRequest.writeRequestType());
        var reply = getId().equals(leader)
                ? server.submitClientRequestAsync(entry)
                : client.getClientRpc().sendRequestAsyncUnordered(entry);
        if (!reply.get(TIMEOUT_SECONDS, TimeUnit.SECONDS).isSuccess()) {
            throw reply.join().getException();
        }
    }

    private RaftClientRequest request(RaftPeerId to, String text, RaftClientRequest.Type type) {
        return RaftClientRequest.newBuilder()
                .setClientId(client.getId())
                .setServerId(to)
                .setGroupId(getGroupId())
                .setCallId(CallId.getAndIncrement())
                .setMessage(Message.valueOf(text))
                .setType(type)
                .build();
    }

    private ByteBuffer call(int node, String text) throws Exception {
        try (DataStreamInput input = streams.get(node).streamReadOnly(UTF_8.encode(text))) {
            var reply = input.readAsync().get(TIMEOUT_SECONDS, TimeUnit.SECONDS);
            ByteBuffer bytes = ByteBuffer.allocate((int) reply.get().getDataLength());
            List.of(reply.get().nioBuffers()).forEach(bytes::put);
            reply.release();
            return bytes.flip();
        }
    }

    /** A fetch is 'F' and a batch. A hold request is the number of its sender and a batch. */
    private long respond(Message request, WritableByteChannel out) throws IOException {
        String text = request.getContent().toStringUtf8();
        String batch = text.substring(1);
        try (out) {
            return out.write(
                    text.startsWith("F")
                            ? bytesOf(batch)
                            : orExit(() -> {
                                keep(batch, call(text.charAt(0) - '0', "F" + batch));
                                return ByteBuffer.allocate(1);
                            }));
        }
    }

    private ByteBuffer bytesOf(String batch) throws IOException {
        String[] names = batch.split(" ", -1);
        ByteBuffer bytes = ByteBuffer.allocate(names.length * BYTES);
        for (String name : names) {
            Put put = puts.get(name);
            bytes.put(put != null ? put.bytes() : Files.readAllBytes(home.resolve("files/" + name)));
        }
        return bytes.flip();
    }

    private void keep(String batch, ByteBuffer bytes) throws Exception {
        String[] names = batch.split(" ", -1);
        CompletableFuture<?>[] synced = new CompletableFuture<?>[names.length];
        for (int i = 0; i < names.length; i++) {
            var digest = Sha256.newDigest();
            digest.update(bytes.slice(i * BYTES, BYTES));
            FileChannel file = FileChannel.open(home.resolve("partial/" + names[i]), CREATE_NEW, WRITE);
            file.write(bytes.slice(i * BYTES, BYTES));
            synced[i] = async(workers, () -> {
                try (file) {
                    file.force(true);
                    return digest.digest();
                }
            });
        }
        CompletableFuture.allOf(synced).get(TIMEOUT_SECONDS, TimeUnit.SECONDS);
        for (String name : names) {
            Files.move(home.resolve("partial/" + name), home.resolve("kept/" + name), ATOMIC_MOVE);
        }
        try (FileChannel directory = FileChannel.open(home.resolve("kept"))) {
            directory.force(true);
        }
        whenKept(batch).complete(true);
    }

    private CompletableFuture<Boolean> whenKept(String batch) {
        return kept.computeIfAbsent(batch, unknown -> new CompletableFuture<>());
    }

    @Override
    public CompletableFuture<Message> query(Message request) {
        return CompletableFuture.completedFuture(Message.EMPTY);
    }

    @Override
    public CompletableFuture<Message> applyTransaction(TransactionContext transaction) {
        LogEntryProto entry = transaction.getLogEntry();
        String batch = entry.getStateMachineLogEntry().getLogData().toStringUtf8();
        updateLastAppliedTermIndex(entry.getTerm(), entry.getIndex());
        whenKept(batch).thenRun(() -> async(switching, () -> publish(batch)));
        return CompletableFuture.completedFuture(Message.EMPTY);
    }

    private boolean publish(String batch) throws IOException {
        kept.remove(batch);
        journal.write(UTF_8.encode(batch), 0); // in place, because our journal is preallocated
        journal.force(false);
        for (String name : batch.split(" ", -1)) {
            Files.move(home.resolve("kept/" + name), home.resolve("files/" + name), ATOMIC_MOVE);
            Put put = puts.remove(name);
            if (put != null) {
                reply(put);
            }
        }
        return true;
    }

    private static <T> CompletableFuture<T> async(Executor executor, Callable<T> task) {
        return CompletableFuture.supplyAsync(() -> orExit(task), executor);
    }

    private static <T> T orExit(Callable<T> task) {
        try {
            return task.call();
        } catch (Exception e) {
            LOG.error("The floor has failed", e);
            Runtime.getRuntime().halt(1);
            throw new IllegalStateException(e);
        }
    }
}
