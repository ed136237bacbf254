package io.filereplication.operator;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.time.Deadline;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.ratis.client.RaftClientConfigKeys;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.shell.cli.sh.RatisShell;
import org.apache.ratis.util.TimeDuration;

/**
 * The Raft group of the {@link Application}, as its operator sees it. Only Ratis's shell changes its members, and knows
 * nothing of files.
 */
final class ApplicationGroup {
    private static final String ID = Application.GROUP.getUuid().toString();

    private final Servers cluster;
    /** The members after the last command, oldest first. */
    private final List<Server> members = new ArrayList<>();
    /** The last change, which may have failed or may still run. */
    private Optional<Change> change = Optional.empty();
    /** The last value of the counter that a client was told. */
    private long count;

    private record Change(List<String> arguments, Server server, CompletableFuture<Optional<String>> failure) {}

    ApplicationGroup(Servers cluster) {
        this.cluster = cluster;
    }

    List<Server> members() {
        return List.copyOf(members);
    }

    /** Takes note of members that the group has without a change. */
    void assume(List<Server> servers) {
        members.clear();
        members.addAll(servers);
    }

    /** Begins {@code ratis sh peer add}, as in another terminal. */
    void add(Server server) throws InterruptedException {
        settle();
        members.add(server);
        begin(List.of("peer", "add", "-peerId", server.id(), "-address", server.address()), server);
    }

    /** Begins {@code ratis sh peer remove}, as in another terminal. */
    void remove(Server server) throws InterruptedException {
        settle();
        members.remove(server);
        begin(List.of("peer", "remove", "-peerId", server.id()), server);
    }

    private void begin(List<String> arguments, Server server) throws InterruptedException {
        // The shell derives the new members from the first server that replies, so that server must be current.
        List<String> all = new ArrayList<>(arguments);
        all.addAll(List.of("-groupid", ID, "-peers", awaitLeader().address()));
        change = Optional.of(new Change(
                arguments,
                server,
                CompletableFuture.supplyAsync(() -> shell(all), task -> new Thread(task, "campaign-shell").start())));
    }

    /** Waits until the last change is committed, and repeats it if a fault has disturbed it. */
    void settle() throws InterruptedException {
        Deadline deadline = Polling.deadline(cluster.settings.bound());
        Set<String> wanted = members.stream().map(Server::id).collect(Collectors.toSet());
        while (change.isPresent()) {
            Change last = change.get();
            last.failure().join().ifPresent(cluster.diary);
            if (settledMembers(awaitLeader()).equals(wanted)) {
                change = Optional.empty();
            } else if (deadline.isOver()) {
                throw new Violation("The application's group does not get the members " + members);
            } else {
                if (members.contains(last.server()) && !isAlive(last.server())) {
                    // Ratis closes the group on a server whose addition was interrupted.
                    cluster.restart(last.server());
                }
                begin(last.arguments(), last.server());
            }
        }
    }

    Optional<Server> leader() throws InterruptedException {
        for (Server server : cluster.running()) {
            if (!settledMembers(server).isEmpty()) {
                return Optional.of(server);
            }
        }
        return Optional.empty();
    }

    private Server awaitLeader() throws InterruptedException {
        return Polling.await(cluster.settings.bound(), "a leader of the application", this::leader);
    }

    /** Empty unless this server is the leader, and has committed its configuration. */
    private static Set<String> settledMembers(Server server) throws InterruptedException {
        return server.process().await(application -> {
            RaftServer.Division division = application.server().server().getDivision(Application.GROUP);
            RaftConfiguration configuration = division.getRaftConf();
            boolean isSettled = division.getInfo().isAlive()
                    && division.getInfo().isLeaderReady()
                    && configuration.getPreviousPeers().isEmpty()
                    && configuration.getPeer(division.getId()) != null
                    && configuration.getLogEntryIndex() <= division.getRaftLog().getLastCommittedIndex();
            return CompletableFuture.completedFuture(configuration.getCurrentPeers().stream()
                    .filter(peer -> isSettled)
                    .map(peer -> peer.getId().toString())
                    .collect(Collectors.toSet()));
        });
    }

    private static boolean isAlive(Server server) throws InterruptedException {
        return server.process()
                .await(application -> CompletableFuture.completedFuture(application
                        .server()
                        .server()
                        .getDivision(Application.GROUP)
                        .getInfo()
                        .isAlive()));
    }

    /**
     * Writes to the application's own log. Returns false if that fails, and throws if the log has lost an earlier
     * entry.
     */
    boolean increment() throws InterruptedException {
        Optional<CompletableFuture<Long>> reply = leader().map(leader -> leader.process()
                .send(application -> {
                    RaftServer server = application.server().server();
                    return server.submitClientRequestAsync(RaftClientRequest.newBuilder()
                                    .setClientId(ClientId.randomId())
                                    .setServerId(server.getId())
                                    .setGroupId(Application.GROUP)
                                    .setMessage(Message.valueOf(Application.INCREMENT))
                                    .setType(RaftClientRequest.writeRequestType())
                                    .build())
                            .thenApply(done ->
                                    Long.valueOf(done.getMessage().getContent().toStringUtf8()));
                }));
        if (reply.filter(Repair::succeeds).isEmpty()) {
            return false;
        }
        if (reply.get().join() <= count) {
            throw new Violation("The application's counter was " + count + ", and is "
                    + reply.get().join());
        }
        count = reply.get().join();
        return true;
    }

    /** Makes a stopped server the only member by Ratis's own means. Its log may lack the last increments. */
    void recover(Server survivor) throws IOException {
        Path current = survivor.raftDirectory().resolve(ID).resolve("current");
        require(
                "local",
                "raftMetaConf",
                "-peers",
                survivor.id() + "|" + survivor.address(),
                "-path",
                current.toString());
        Files.move(
                current.resolve("new-raft-meta.conf"),
                current.resolve("raft-meta.conf"),
                StandardCopyOption.ATOMIC_MOVE);
        assume(List.of(survivor));
        count = 0;
    }

    /** Runs a command of Ratis's shell that must succeed. */
    static void require(String... arguments) {
        shell(List.of(arguments)).ifPresent(failure -> {
            throw new IllegalStateException(failure);
        });
    }

    /**
     * Runs Ratis's shell in this JVM, and returns a failure. The shell's default pauses between attempts grow to
     * minutes.
     */
    static Optional<String> shell(List<String> arguments) {
        ByteArrayOutputStream output = new ByteArrayOutputStream();
        RaftProperties properties = new RaftProperties();
        RaftClientConfigKeys.Rpc.setRequestTimeout(properties, TimeDuration.ONE_SECOND.multiply(15));
        int code = RatisShell.newBuilder()
                .setPrintStream(new PrintStream(output, true, UTF_8))
                .setProperties(properties)
                .setRetryPolicy(RetryPolicies.retryUpToMaximumCountWithFixedSleep(10, TimeDuration.ONE_SECOND))
                .build()
                .run(arguments.toArray(String[]::new));
        return Stream.of("ratis sh " + String.join(" ", arguments) + " has failed. "
                        + output.toString(UTF_8).lines().findFirst().orElse(""))
                .filter(failure -> code != 0)
                .findAny();
    }
}
