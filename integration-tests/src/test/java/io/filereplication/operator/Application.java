package io.filereplication.operator;

import io.filereplication.cluster.TestCluster;
import io.filereplication.manifest.Manifest;
import io.filereplication.plugin.FileReplicationServer;
import io.filereplication.s3.S3Endpoint;
import java.io.File;
import java.io.IOException;
import java.io.Serializable;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.TransactionContext;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.TimeDuration;

/**
 * The main class of an embedded server: a replicated counter that has files. An {@link ApplicationProcess} sends
 * {@link Request}s to the standard input, and reads replies and observations from the standard output. The server
 * closes at the end of its input, so it never outlives the campaign.
 */
public final class Application {
    static final RaftGroupId GROUP = RaftGroupId.valueOf(UUID.fromString("c0c0a000-0000-4000-8000-000000000001"));
    static final String INCREMENT = "increment";

    private final Pipe replies;
    private final Executor threads = Executors.newCachedThreadPool();
    private volatile FileReplicationServer server;

    /** Code that runs in this process. */
    interface Command<T> extends Serializable {
        CompletableFuture<T> start(Application application) throws Exception;
    }

    record Request(long number, Command<?> command) implements Serializable {}

    /** {@code failure} is null after a success. */
    record Reply(long number, Object result, String failure) implements Serializable {}

    /**
     * @param peers the Raft address of each first member. No peer has a data stream address, as after {@code ratis sh
     *     peer add}
     */
    record Settings(
            String id,
            Map<String, String> peers,
            int port,
            int dataPort,
            Duration electionTimeout,
            String raft,
            String data,
            String s3Keys)
            implements Serializable {}

    /** Takes no snapshots, and ends the process if it gets an entry of the files. */
    private static final class Counter extends BaseStateMachine {
        private long count;

        @Override
        public CompletableFuture<Message> applyTransaction(TransactionContext transaction) {
            LogEntryProto entry = transaction.getLogEntry();
            if (!entry.getStateMachineLogEntry().getLogData().toStringUtf8().equals(INCREMENT)) {
                halt("The application got a foreign log entry: " + entry);
            }
            updateLastAppliedTermIndex(entry.getTerm(), entry.getIndex());
            return CompletableFuture.completedFuture(Message.valueOf(Long.toString(++count)));
        }
    }

    private Application(Pipe replies) {
        this.replies = replies;
    }

    public static void main(String[] arguments) throws IOException {
        Application application = new Application(new Pipe(System.out));
        System.setOut(System.err);
        Exception end = Pipe.receive(System.in, request -> application.execute((Request) request));
        if (application.server != null) {
            application.server.close();
        }
        System.err.println("The input has ended: " + end);
        Runtime.getRuntime().halt(0);
    }

    /** Starts the server, and returns the port of its S3 endpoint. */
    int start(Settings settings) throws IOException {
        RaftProperties properties = TestCluster.propertiesWithSnapshots(Machines.SNAPSHOT_ENTRIES);
        TimeDuration timeout = TimeDuration.valueOf(settings.electionTimeout().toMillis(), TimeUnit.MILLISECONDS);
        RaftServerConfigKeys.Rpc.setTimeoutMin(properties, timeout);
        RaftServerConfigKeys.Rpc.setTimeoutMax(properties, timeout.multiply(2));
        RaftServerConfigKeys.LeaderElection.setLeaderStepDownWaitTime(properties, timeout.multiply(2));
        RaftServerConfigKeys.setStorageDir(properties, List.of(new File(settings.raft())));
        GrpcConfigKeys.Server.setHost(properties, "127.0.0.1");
        GrpcConfigKeys.Server.setPort(properties, settings.port());
        List<RaftPeer> peers = settings.peers().entrySet().stream()
                .map(peer -> RaftPeer.newBuilder()
                        .setId(peer.getKey())
                        .setAddress(peer.getValue())
                        .build())
                .toList();
        server = FileReplicationServer.newBuilder()
                .setServerId(RaftPeerId.valueOf(settings.id()))
                .setGroup(RaftGroup.valueOf(GROUP, peers))
                .setProperties(properties)
                .setStateMachine(new Counter())
                .setFiles(Path.of(settings.data()), settings.dataPort())
                .build();
        Manifest manifest = server.group(GROUP).manifest();
        new ManifestRecorder(settings::id, () -> manifest, this::send).start();
        server.start();
        InetSocketAddress anyPort = new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
        return S3Endpoint.newBuilder(server.files(GROUP), anyPort, Path.of(settings.s3Keys()))
                .start()
                .address()
                .getPort();
    }

    FileReplicationServer server() {
        return server;
    }

    private void execute(Request request) {
        threads.execute(() -> {
            CompletableFuture<?> started;
            try {
                started = request.command().start(this);
            } catch (Exception e) {
                e.printStackTrace();
                started = CompletableFuture.failedFuture(e);
            }
            var _ = started.whenComplete((result, failure) ->
                    send(new Reply(request.number(), result, failure == null ? null : failure.toString())));
        });
    }

    private void send(Object message) {
        try {
            replies.send(message);
        } catch (IOException e) {
            halt("The campaign gets no messages: " + e);
        }
    }

    private static void halt(String reason) {
        System.err.println(reason);
        Runtime.getRuntime().halt(1);
    }
}
