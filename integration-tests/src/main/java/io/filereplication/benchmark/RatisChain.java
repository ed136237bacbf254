package io.filereplication.benchmark;

import io.filereplication.Sha256;
import io.filereplication.log.Closer;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.security.MessageDigest;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.client.RaftClientConfigKeys;
import org.apache.ratis.client.api.DataStreamOutput;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.io.StandardWriteOption;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.DataStreamReply;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.RoutingTable;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.TimeDuration;

/**
 * The alternative of the benchmarks {@code ingest} and {@code footprint}: a server without the plugin, which sends
 * files with Ratis's write stream along a chain that starts at this server. Each server hashes, syncs and renames each
 * file.
 */
final class RatisChain implements IngestMain.Server {
    private static final int MAX_BYTES_IN_FLIGHT = 16 << 20;

    private final Path files;
    private final RaftServer.Division division;
    private final RaftClient client;
    private final RoutingTable chain;
    private final boolean hasTls;
    private volatile int packetBytes = 1 << 20;

    RatisChain(
            Path files,
            RaftPeer self,
            RaftGroupId id,
            List<RaftPeer> peers,
            RaftProperties properties,
            Parameters parameters)
            throws IOException {
        this.files = Files.createDirectories(files);
        hasTls = NettyConfigKeys.DataStream.Client.tlsConf(parameters) != null;
        RaftConfigKeys.DataStream.setType(properties, SupportedDataStreamType.NETTY);
        // The last packet waits for the fsyncs of a large file on all servers.
        RaftClientConfigKeys.DataStream.setRequestTimeout(properties, TimeDuration.ONE_MINUTE);
        RaftGroup group = RaftGroup.valueOf(id, peers);
        RaftServer server = RaftServer.newBuilder()
                .setServerId(self.getId())
                .setGroup(group)
                .setProperties(properties)
                .setParameters(parameters)
                .setStateMachine(new Receiver(files))
                .build();
        server.start();
        division = server.getDivision(id);
        client = RaftClient.newBuilder()
                .setRaftGroup(group)
                .setProperties(properties)
                .setParameters(parameters)
                .setPrimaryDataStreamServer(self)
                .build();
        RoutingTable.Builder routes = RoutingTable.newBuilder();
        List<RaftPeerId> order =
                new ArrayList<>(peers.stream().map(RaftPeer::getId).toList());
        Collections.rotate(order, -order.indexOf(self.getId()));
        for (int i = 1; i < order.size(); i++) {
            routes.addSuccessor(order.get(i - 1), order.get(i));
        }
        chain = routes.build();
    }

    void setPacketBytes(int bytes) {
        packetBytes = bytes;
    }

    @Override
    public boolean isReady(RaftPeerId leader) {
        return leader.equals(division.getInfo().getLeaderId()) && hasAppliedAnEntry();
    }

    boolean hasAppliedAnEntry() {
        return division.getInfo().getLastAppliedIndex() >= 0;
    }

    @Override
    public void put(String name, Path source, boolean isStream) throws IOException {
        DataStreamOutput out = client.getDataStreamApi().stream(StandardCharsets.UTF_8.encode(name), chain);
        Queue<CompletableFuture<DataStreamReply>> inFlight = new ArrayDeque<>();
        long size = Files.size(source);
        for (long offset = 0; offset < size; offset += packetBytes) {
            if (inFlight.size() == MAX_BYTES_IN_FLIGHT / packetBytes) {
                requireSuccess(inFlight.remove().join());
            }
            inFlight.add(send(out, source, offset, Math.min(packetBytes, size - offset)));
        }
        inFlight.add(out.closeAsync());
        for (CompletableFuture<DataStreamReply> reply : inFlight) {
            requireSuccess(reply.join());
        }
        RaftClientReply commit = out.getRaftClientReplyFuture().join();
        if (!commit.isSuccess()) {
            throw new IOException("Ratis did not commit " + name, commit.getException());
        }
    }

    /** Sends a region of the file, which Ratis need not copy. Netty's TLS accepts only buffers. */
    private CompletableFuture<DataStreamReply> send(DataStreamOutput out, Path source, long offset, long length)
            throws IOException {
        if (!hasTls) {
            return out.writeAsync(source.toFile(), offset, length, StandardWriteOption.FLUSH);
        }
        try (InputStream in = Files.newInputStream(source)) {
            in.skipNBytes(offset);
            return out.writeAsync(ByteBuffer.wrap(in.readNBytes((int) length)), StandardWriteOption.FLUSH);
        }
    }

    private static void requireSuccess(DataStreamReply reply) throws IOException {
        if (!reply.isSuccess()) {
            throw new IOException("Ratis rejected a packet: " + reply);
        }
    }

    @Override
    public void clear() throws IOException {
        Workspace.delete(files);
        Files.createDirectory(files);
    }

    static void sync(Path path) throws IOException {
        try (FileChannel channel = FileChannel.open(path)) {
            channel.force(true);
        }
    }

    private static final class Receiver extends BaseStateMachine {
        private final Path files;

        Receiver(Path files) {
            this.files = files;
        }

        @Override
        public CompletableFuture<StateMachine.DataStream> stream(RaftClientRequest request) {
            try {
                return CompletableFuture.completedFuture(new ArrivingFile(
                        files, request.getMessage().getContent().toStringUtf8()));
            } catch (IOException e) {
                return CompletableFuture.failedFuture(e);
            }
        }
    }

    private static final class ArrivingFile implements StateMachine.DataStream, StateMachine.DataChannel {
        private final MessageDigest digest = Sha256.newDigest();
        private final Path files;
        private final String name;
        private final Path partial;
        private final FileChannel out;

        ArrivingFile(Path files, String name) throws IOException {
            this.files = files;
            this.name = name;
            partial = files.resolve(name + ".partial");
            out = FileChannel.open(partial, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE);
        }

        @Override
        public StateMachine.DataChannel getDataChannel() {
            return this;
        }

        @Override
        public int write(ByteBuffer bytes) throws IOException {
            ByteBuffer written = bytes.slice();
            int count = out.write(bytes);
            digest.update(written.limit(count));
            return count;
        }

        @Override
        public void force(boolean metadata) throws IOException {
            out.force(metadata);
        }

        @Override
        public boolean isOpen() {
            return out.isOpen();
        }

        @Override
        public void close() throws IOException {
            try (out) {
                var _ = digest.digest();
                out.force(false);
            }
            Files.move(partial, files.resolve(name), StandardCopyOption.ATOMIC_MOVE);
            sync(files);
        }

        @Override
        public CompletableFuture<?> cleanUp() {
            Closer.closeQuietly(out);
            return CompletableFuture.completedFuture(partial);
        }
    }
}
