package io.filereplication.cluster;

import io.filereplication.Problem;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.status.RaftHealth;
import io.filereplication.workaround.CacheEvictionFix;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.util.LifeCycle;
import org.apache.ratis.util.NetUtils;
import org.jspecify.annotations.Nullable;

/**
 * One member of a {@link TestCluster}, running or stopped: an id, two ports and a directory. {@link #start} runs it in
 * this process, and {@link #fork} in a process of its own.
 *
 * <p>In this process, a member is a {@link FileReplicationNode}. A subclass overrides {@link #start} to run another
 * Ratis server.
 */
public class Member {
    private static final int SHOWN_LOG_CHARS = 4_000;

    /** The settings that all members of the cluster share. */
    protected final RaftProperties properties;

    private final RaftPeer peer;
    private final Path directory;
    private Consumer<FileReplicationNode.Builder> customization = unchanged -> {};
    private int copies = 1;
    private volatile @Nullable Run run;
    private volatile boolean mayDie;

    /** A constructor of this class or a subclass. */
    @FunctionalInterface
    public interface Kind<M extends Member> {
        M create(RaftPeer peer, Path directory, RaftProperties properties);
    }

    private sealed interface Run {}

    private record AsNode(FileReplicationNode node) implements Run {}

    private record AsServer(RaftServer server, AutoCloseable companion) implements Run {}

    private record Forked(Process process) implements Run {}

    public Member(RaftPeer peer, Path directory, RaftProperties properties) {
        this.peer = peer;
        this.directory = directory;
        this.properties = properties;
    }

    public String id() {
        return peer.getId().toString();
    }

    /** The addresses at which this member listens. */
    public RaftPeer peer() {
        return peer;
    }

    public Path directory() {
        return directory;
    }

    public Path storageRoot() {
        return directory.resolve("files");
    }

    public Path raftDirectory() {
        return directory.resolve("raft");
    }

    public static int port(String address) {
        return NetUtils.createSocketAddr(address).getPort();
    }

    // In this process.

    /** Changes the builder of the node at its next starts. */
    public void customize(Consumer<FileReplicationNode.Builder> change) {
        customization = change;
    }

    void holdWithMajority() {
        copies = 0;
    }

    /**
     * Starts the member with the data on its disk. If {@code group} has no peers, the member waits until the others add
     * it.
     */
    public void start(RaftGroup group) throws IOException {
        FileReplicationNode.Builder builder = nodeBuilder(group).setCopies(copies);
        customization.accept(builder);
        FileReplicationNode node = builder.build();
        run = new AsNode(node);
        node.start();
    }

    /** The builder of this member's node. */
    public FileReplicationNode.Builder nodeBuilder(RaftGroup group) {
        return FileReplicationNode.newBuilder()
                .setPeer(peer)
                .setGroup(group)
                .setStorageRoot(storageRoot())
                .setRaftDirectory(raftDirectory())
                .setSecrets(TestCluster.secrets())
                .setProperties(new RaftProperties(properties));
    }

    /** The settings of a plain Ratis server at this member's addresses, with its storage in {@link #directory}. */
    protected RaftProperties serverProperties() {
        RaftProperties own = new RaftProperties(properties);
        RaftServerConfigKeys.setStorageDir(own, List.of(directory.toFile()));
        RaftServerConfigKeys.Log.setAppendEntriesComposeEnabled(own, false); // as in every node
        GrpcConfigKeys.Server.setHost(own, "127.0.0.1");
        GrpcConfigKeys.Server.setPort(own, port(peer.getAddress()));
        NettyConfigKeys.DataStream.setHost(own, "127.0.0.1");
        NettyConfigKeys.DataStream.setPort(own, port(peer.getDataStreamAddress()));
        return own;
    }

    /** Builds and starts a server with this member's id. {@link #stop} closes {@code companion} after the server. */
    protected RaftServer serve(RaftServer.Builder builder, AutoCloseable companion) throws IOException {
        RaftServer server = builder.setServerId(peer.getId())
                .setOption(RaftStorage.StartupOption.RECOVER)
                .build();
        adopt(server, companion);
        server.start();
        return server;
    }

    /** Like {@link #serve}, for a server that the subclass builds and starts. */
    protected void adopt(RaftServer server, AutoCloseable companion) {
        run = new AsServer(server, companion);
    }

    public FileReplicationNode node() {
        if (run instanceof AsNode running) {
            return running.node();
        }
        throw new IllegalStateException(id() + " is not running in this process");
    }

    public RaftServer server() {
        return run instanceof AsServer running ? running.server() : node().server();
    }

    public RaftServer.Division division(RaftGroupId group) {
        try {
            return server().getDivision(group);
        } catch (IOException e) {
            throw new IllegalStateException(e);
        }
    }

    public boolean leads(RaftGroupId group) {
        return isRunning() && division(group).getInfo().isLeaderReady();
    }

    /** The first index in this member's log. */
    public long logStart(RaftGroupId group) {
        return division(group).getRaftLog().getStartIndex();
    }

    public long logEnd(RaftGroupId group) {
        return division(group).getRaftLog().getNextIndex() - 1;
    }

    // In a process of its own.

    /** Starts the process that is this member from now on. */
    public Process fork(ProcessBuilder command) throws IOException {
        Files.createDirectories(directory);
        Process process = command.start();
        run = new Forked(process);
        return process;
    }

    /** The file for the output of a forked member. */
    public Path log() {
        return directory.resolve("log");
    }

    /** Ends a forked member with SIGKILL, and waits for its exit. Stops any other member. */
    public void kill() {
        expectDeath();
        if (run instanceof Forked forked) {
            forked.process().destroyForcibly();
        }
        stop();
    }

    // Both.

    public boolean isRunning() {
        return run != null;
    }

    /** Lets this member end by itself without failing the test, until {@link #stop}. */
    public void expectDeath() {
        mayDie = true;
    }

    /**
     * Returns the member's error if it has ended although the test has not stopped it.
     *
     * @param isListed true if the leader lists this member. Ratis also closes the group of a member that was removed.
     */
    @SuppressWarnings("ReferenceEquality") // Each start is a run of its own.
    Optional<String> death(RaftGroupId group, boolean isListed) {
        Run observed = run;
        Optional<String> error;
        try {
            error = error(observed, group, isListed);
        } catch (IllegalStateException e) {
            return Optional.empty(); // The member is starting or stopping, or does not have this group.
        }
        return error.filter(found -> !mayDie && observed == run).map(found -> id() + " has died: " + found);
    }

    private Optional<String> error(@Nullable Run observed, RaftGroupId group, boolean isListed) {
        if (observed instanceof Forked forked) {
            return forked.process().isAlive()
                    ? Optional.empty()
                    : Optional.of("exit code " + forked.process().exitValue() + ". " + describe(group));
        }
        if (server().getLifeCycleState() == LifeCycle.State.CLOSED || (isListed && hasClosed(group))) {
            return Optional.of("Ratis has closed its server or its group. The output of the test has the cause");
        }
        return observed instanceof AsNode running
                ? running.node()
                        .group()
                        .raftProblem()
                        .filter(problem -> problem.details().code() == Problem.Code.LOG_UNWRITABLE)
                        .map(RaftHealth.Problem::sentence)
                : Optional.empty();
    }

    private boolean hasClosed(RaftGroupId group) {
        RaftServer.Division division = division(group);
        // A group that is removed from the server leaves its table before it closes.
        return division.getInfo().getLifeCycleState() == LifeCycle.State.CLOSED && division.equals(division(group));
    }

    /** Waits until a forked member ends by itself, and returns its exit code. */
    int awaitExit() throws InterruptedException {
        expectDeath();
        if (run instanceof Forked forked
                && forked.process().waitFor(TestCluster.LONG_TIMEOUT.toSeconds(), TimeUnit.SECONDS)) {
            stop();
            return forked.process().exitValue();
        }
        throw new AssertionError(id() + " has not ended by itself");
    }

    /** Closes the server or sends SIGTERM, and waits for the end. Does nothing if the member is stopped. */
    public void stop() {
        Run ending = run;
        run = null;
        mayDie = false;
        if (ending == null) {
            return;
        }
        Duration timeout = ending instanceof AsServer ? TestCluster.TIMEOUT : TestCluster.LONG_TIMEOUT;
        try {
            TestCluster.inBackground("stop-" + id(), () -> end(ending))
                    .orTimeout(timeout.toSeconds(), TimeUnit.SECONDS)
                    .join();
        } catch (CompletionException e) {
            throw new IllegalStateException(id() + " has not stopped: " + closingThreads(), e.getCause());
        }
    }

    /**
     * The places at which threads wait within a method {@code close}, on one line, because a build's summary shows no
     * more.
     */
    private static List<String> closingThreads() {
        return Thread.getAllStackTraces().values().stream()
                .filter(stack ->
                        Stream.of(stack).anyMatch(frame -> frame.getMethodName().equals("close")))
                .map(stack -> Stream.of(stack)
                        .filter(frame -> frame.getModuleName() == null)
                        .limit(3)
                        .toList()
                        .toString())
                .toList();
    }

    private static void end(Run ending) throws Exception {
        if (ending instanceof AsNode running) {
            running.node().close();
        } else if (ending instanceof AsServer running) {
            try (AutoCloseable companion = running.companion()) {
                CacheEvictionFix.close(running.server());
            }
        } else if (ending instanceof Forked forked) {
            forked.process().destroy();
            forked.process().waitFor();
        }
    }

    /**
     * The state of this member, for the report of a failure. A log is deleted with the test's directory, so this quotes
     * its end.
     */
    public String describe(RaftGroupId group) {
        if (!isRunning()) {
            return id() + " is stopped";
        }
        try {
            if (run instanceof Forked) {
                String log = new String(Files.readAllBytes(log()), StandardCharsets.UTF_8);
                return "The log of " + id() + " ends with:\n"
                        + log.substring(Math.max(0, log.length() - SHOWN_LOG_CHARS));
            }
            return id() + " " + division(group).getInfo().getCurrentRole() + " term "
                    + division(group).getInfo().getCurrentTerm() + " log " + logStart(group) + ".." + logEnd(group);
        } catch (IOException | RuntimeException e) {
            return id() + " " + e;
        }
    }

    @Override
    public String toString() {
        return id();
    }
}
