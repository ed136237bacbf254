package io.filereplication.documents;

import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.cluster.TestCluster;
import io.filereplication.plugin.FileReplicationConfigKeys;
import io.filereplication.plugin.FileReplicationServer;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.testing.FreePorts;
import io.filereplication.wire.ProofFailure;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.concurrent.FutureTask;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.function.CheckedRunnable;

/**
 * The process of {@link RestartLogIT}. Restarts each of three embedded servers while the others put and delete files,
 * and all of them scrub. At last one server gets a wrong secret.
 */
final class RollingRestart {
    static final String RESTART = "=== The next server restarts";
    static final String WRONG_SECRET = "=== n3 starts with a wrong secret";

    private static final String SECRET = "the secret that all three servers share";
    private static final int FILE_BYTES = 10_000;

    private final List<Server> servers;
    private final RaftGroup group;
    private final Random random = new Random(1);
    private int writes;

    private RollingRestart(Path directory) {
        servers = Stream.of("n1", "n2", "n3")
                .map(id -> new Server(id, directory.resolve(id)))
                .toList();
        group = RaftGroup.valueOf(
                RaftGroupId.randomId(), servers.stream().map(each -> each.peer).toList());
    }

    public static void main(String[] args) throws Exception {
        // The servers' threads would keep the process alive.
        Thread.currentThread().setUncaughtExceptionHandler((thread, failure) -> {
            failure.printStackTrace();
            System.exit(1);
        });
        new RollingRestart(Path.of(args[0])).run();
        System.exit(0);
    }

    private void run() throws Exception {
        for (Server server : servers) {
            server.start(SECRET);
        }
        servers.forEach(Server::awaitReady);
        for (Server server : servers) {
            System.err.println(RESTART);
            write(servers, () -> true);
            List<Server> others =
                    servers.stream().filter(each -> each != server).toList();
            writeDuring(others, server::stop);
            writeDuring(others, () -> {
                server.start(SECRET);
                server.awaitReady();
            });
        }
        write(servers, () -> true);
        servers.get(2).stop();
        System.err.println(WRONG_SECRET);
        write(servers.subList(0, 2), () -> true);
        servers.get(2).start("not " + SECRET);
        write(servers.subList(0, 2), () -> servers.stream().anyMatch(Server::hasRejectedHello));
    }

    private void writeDuring(List<Server> writers, CheckedRunnable<IOException> step) throws Exception {
        FutureTask<Boolean> task = new FutureTask<>(() -> {
            step.run();
            return true;
        });
        new Thread(task, "restart").start();
        write(writers, task::isDone);
        task.get();
    }

    /** Each of the {@code writers} writes until the step is over, and once more afterwards. */
    private void write(List<Server> writers, BooleanSupplier isOver) {
        await().atMost(TestCluster.LONG_TIMEOUT)
                .pollInterval(Duration.ofMillis(300))
                .pollInSameThread()
                .ignoreExceptionsMatching(
                        e -> e instanceof ChangeRefusedException || e instanceof OutcomeUnknownException)
                .until(() -> {
                    boolean wasOver = isOver.getAsBoolean();
                    for (Server writer : writers) {
                        replaceAllFiles(writer.group().files());
                    }
                    return wasOver;
                });
    }

    /** Replaces one file, and deletes the other, so that each running scrub loses its file. */
    private void replaceAllFiles(FileReplication files) throws Exception {
        byte[] content = new byte[FILE_BYTES];
        random.nextBytes(content);
        try (FileChange change = files.change()) {
            change.write(FilePath.of("replaced"), Attributes.NONE, out -> out.write(content));
            change.delete(FilePath.of("deleted/" + writes++));
            change.write(FilePath.of("deleted/" + writes), Attributes.NONE, out -> out.write(content));
            change.commit();
        }
    }

    /** As in the manual, the peers have no data stream addresses, so the servers request them from each other. */
    private final class Server {
        private final int raftPort = FreePorts.next();
        private final int dataPort = FreePorts.next();
        private final RaftPeer peer;
        private final Path home;
        private FileReplicationServer running;

        Server(String id, Path home) {
            this.peer = RaftPeer.newBuilder()
                    .setId(id)
                    .setAddress("127.0.0.1:" + raftPort)
                    .build();
            this.home = home;
        }

        void start(String secret) throws IOException {
            Path secretFile = Files.writeString(Files.createDirectories(home).resolve("secret"), secret);
            Files.setPosixFilePermissions(secretFile, PosixFilePermissions.fromString("rw-------"));
            RaftProperties properties = TestCluster.withoutTls();
            GrpcConfigKeys.Server.setHost(properties, "127.0.0.1");
            GrpcConfigKeys.Server.setPort(properties, raftPort);
            RaftServerConfigKeys.setStorageDir(
                    properties, List.of(home.resolve("raft").toFile()));
            FileReplicationConfigKeys.applyRecommended(properties);
            // A leader spins until a follower that is down counts as slow.
            properties.set(RaftServerConfigKeys.Rpc.SLOWNESS_TIMEOUT_KEY, "100ms");
            // The scrub is nearly always inside a file, and uses little processor time.
            properties.set(FileReplicationConfigKeys.Scrub.INTERVAL_KEY, "100ms");
            properties.setInt(FileReplicationConfigKeys.Scrub.RATE_KEY, 2 * FILE_BYTES);
            running = FileReplicationServer.newBuilder()
                    .setServerId(peer.getId())
                    .setGroup(group)
                    .setProperties(properties)
                    .setStateMachine(new BaseStateMachine())
                    .setFiles(home, dataPort)
                    .build();
            running.start();
        }

        ReplicatedGroup group() {
            return running.group(group.getGroupId());
        }

        void awaitReady() {
            await().atMost(TestCluster.LONG_TIMEOUT).until(() -> group().fullyCaughtUp());
        }

        boolean hasRejectedHello() {
            return group().serveStats().authFailures().getOrDefault(ProofFailure.HELLO_TAG, 0L) > 0;
        }

        void stop() {
            running.close();
        }
    }
}
