package io.filereplication.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.plugin.FileReplicationConfigKeys;
import java.io.IOException;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.thirdparty.com.google.protobuf.InvalidProtocolBufferException;
import org.apache.ratis.thirdparty.com.google.protobuf.Struct;
import org.apache.ratis.thirdparty.com.google.protobuf.Value;
import org.apache.ratis.thirdparty.com.google.protobuf.util.JsonFormat;
import org.awaitility.Awaitility;
import org.awaitility.pollinterval.PollInterval;

/**
 * Runs {@code fr} like a user, in a directory of the test. Nodes are the forked members of a {@link TestCluster}.
 * Commands run in a {@link CommandServer}, except those that {@link #command} describes. {@link #close} ends all nodes.
 * Every wait has a timeout.
 */
public final class Commands implements AutoCloseable {
    /** The default group, {@code files}. */
    public static final UUID GROUP = UUID.fromString("45b96339-7aa4-3d4a-8063-e0d85e4fe7a1");

    /** The option with which a node has no TLS, unless its settings name one. */
    public static final String TRUSTED_NETWORK = "-D" + FileReplicationConfigKeys.INSECURE_NETWORK_KEY + "=true";

    private static final Duration TIMEOUT = TestCluster.LONG_TIMEOUT;
    /** Grows to a second, because a command costs each member processor time. */
    private static final PollInterval POLL = (count, last) -> Duration.ofMillis(200L * Math.min(count, 5));

    /** Longest time that one command may take. */
    private static final Duration COMMAND_LIMIT = Duration.ofMinutes(3);

    private final Path home;
    /** The server for each jar. Guarded by itself. */
    private final Map<Path, CommandServer> servers = new HashMap<>();

    private volatile Path jar;
    /** Java's options for processes that run the jar of this build. */
    private final List<String> javaOptions;

    private final Path built;
    private final TestCluster cluster;
    private final List<Process> begun = new ArrayList<>();
    private final Map<String, String> environment = new LinkedHashMap<>();
    private final AtomicInteger commands = new AtomicInteger();

    /** Generates the secret that all nodes share. */
    public Commands(Path home) throws IOException, InterruptedException {
        this(home, NodeClassArchive.options(builtJar()));
    }

    /** Starts the JVMs with these options, instead of those for the {@link NodeClassArchive}. */
    public Commands(Path home, List<String> javaOptions) throws IOException, InterruptedException {
        this(home, javaOptions, Map.of());
    }

    /** Also gives all processes these environment variables. */
    public Commands(Path home, List<String> javaOptions, Map<String, String> variables)
            throws IOException, InterruptedException {
        this.home = home;
        cluster = new TestCluster(home, 0);
        this.javaOptions = javaOptions;
        built = builtJar();
        jar = built;
        environment.putAll(variables);
        environment.put("LC_ALL", "C.UTF-8");
        environment.put("JDK_JAVA_OPTIONS", Jvm.OPTIONS);
        run("secret", "generate", home.resolve("secret").toString()).succeeds();
    }

    /** The command-line jar of this build. The {@link NodeClassArchive} lies beside it. */
    public static Path archivedJar() throws IOException, InterruptedException {
        Path jar = builtJar();
        NodeClassArchive.options(jar);
        return jar;
    }

    private static Path builtJar() throws IOException {
        try (Stream<Path> files = Files.list(Path.of("../ratis-manifest/target"))) {
            return files.filter(file -> file.toString().endsWith("-cli.jar"))
                    .findFirst()
                    .orElseThrow()
                    .toAbsolutePath()
                    .normalize();
        }
    }

    /** Nodes and commands that start later run this command-line jar. Returns the one before. */
    public Path use(Path other) {
        Path before = jar;
        jar = other;
        return before;
    }

    /** Adds a Java option for all processes that start later. */
    public void javaOption(String option) {
        environment.merge("JDK_JAVA_OPTIONS", option, (options, more) -> options + " " + more);
    }

    public Path home() {
        return home;
    }

    /** The state of all nodes, with the ends of their logs. */
    public String describe() {
        return cluster.describe();
    }

    /**
     * The directory of node {@code id}. It contains the published files in {@code files} and the node's output in
     * {@code log}.
     */
    public Path directory(String id) {
        return home.resolve(id);
    }

    /** The published file {@code path} on node {@code id}. */
    public Path published(String id, String path) {
        return directory(id).resolve("files").resolve(path);
    }

    /**
     * The names in the directory {@code sm} or {@code current} of the Raft storage of node {@code id}. Unlike
     * {@link Files#walk}, this does not fail if the node deletes a file meanwhile.
     */
    public List<String> inRaftStorage(String id, String directory) throws IOException {
        try (Stream<Path> files = Files.list(directory(id).resolve("raft/" + GROUP + "/" + directory))) {
            return files.map(file -> file.getFileName().toString()).toList();
        }
    }

    /** Creates a source file with this text. */
    public Path file(String name, String text) throws IOException {
        return Files.writeString(home.resolve(name), text);
    }

    /** The node as a Ratis client addresses it. */
    public RaftPeer raftPeer(String id) {
        return cluster.member(id).peer();
    }

    /** {@code ID=HOST:RAFT_PORT:DATA_PORT}, with free loopback ports that stay the same. */
    public String peer(String id) {
        RaftPeer peer = raftPeer(id);
        return id + "=" + peer.getAddress() + ":" + Member.port(peer.getDataStreamAddress());
    }

    /**
     * Starts the nodes {@code ids} as the first members of one group, and waits until each has a leader and all files.
     */
    public void startAll(String... ids) throws IOException {
        startMembers(ids);
        for (String id : ids) {
            awaitWell(id);
        }
    }

    /**
     * Starts the nodes {@code ids} as the first members of one group. Does not wait for a leader, because {@code put}
     * does.
     */
    public void startMembers(String... ids) throws IOException {
        for (String id : ids) {
            startAmong(List.of(ids), id);
        }
    }

    /** Starts node {@code id} with the addresses of {@code peers}, and these arguments. */
    public void startAmong(List<String> peers, String id, String... arguments) throws IOException {
        List<String> all = new ArrayList<>(List.of(arguments));
        peers.forEach(peer -> all.addAll(List.of("--peer", peer(peer))));
        start(id, all.toArray(String[]::new));
    }

    /**
     * Starts node {@code id} with these arguments besides its directory, id, secret and {@link #TRUSTED_NETWORK}. Does
     * not wait.
     */
    public Process start(String id, String... arguments) throws IOException {
        List<String> command = new ArrayList<>(List.of(
                "node",
                "--dir",
                Files.createDirectories(directory(id)).toString(),
                "--id",
                id,
                "--secrets",
                home.resolve("secret").toString(),
                TRUSTED_NETWORK));
        if (!List.of(arguments).contains("--http")) {
            command.addAll(List.of("--http", "off"));
        }
        command.addAll(List.of(arguments));
        return launch(id, command(command));
    }

    /**
     * Starts {@code command}, which runs node {@code id}. {@link #close} ends the process. Its output is appended to
     * the node's log.
     */
    public Process launch(String id, List<String> command) throws IOException {
        ProcessBuilder builder = new ProcessBuilder(command).redirectErrorStream(true);
        builder.environment().putAll(environment);
        Member member = cluster.member(id);
        return member.fork(builder.redirectOutput(
                ProcessBuilder.Redirect.appendTo(member.log().toFile())));
    }

    /** The full command that runs the jar with these arguments, as a process of its own. */
    public List<String> command(List<String> arguments) {
        List<String> command = java();
        command.addAll(List.of("-jar", jar.toString()));
        command.addAll(arguments);
        return command;
    }

    /** The program {@code java} with the options for the jar in use. The caller may add more. */
    public List<String> java() {
        List<String> command = new ArrayList<>();
        command.add(Jvm.java().toString());
        if (jar.equals(built)) {
            command.addAll(javaOptions);
        }
        // As in bin/fr. Java writes a warning to the standard error otherwise.
        command.add("--sun-misc-unsafe-memory-access=allow");
        return command;
    }

    /** Ends node {@code id} with SIGTERM and waits for its exit. */
    public void stop(String id) {
        cluster.member(id).stop();
    }

    /** Ends node {@code id} with SIGKILL and waits for its exit. */
    public void kill(String id) {
        cluster.member(id).kill();
    }

    /** Lets node {@code id} end by itself without failing the test, until the test stops it or awaits its exit. */
    public void expectDeath(String id) {
        cluster.member(id).expectDeath();
    }

    /** Waits until node {@code id} ends by itself, and returns its exit code. */
    public int awaitExit(String id) throws InterruptedException {
        return cluster.member(id).awaitExit();
    }

    /** Runs a command of node {@code id}: {@code on("n1", "put", "a", "b")}. */
    public Result on(String id, String... arguments) throws IOException, InterruptedException {
        List<String> all = new ArrayList<>(List.of(arguments));
        all.addAll(List.of("--dir", directory(id).toString()));
        return run(all.toArray(String[]::new));
    }

    /** Starts a command of node {@code id} that runs until {@link #close}. */
    public Process begin(String id, String... arguments) throws IOException {
        List<String> all = new ArrayList<>(List.of(arguments));
        all.addAll(List.of("--dir", directory(id).toString()));
        ProcessBuilder builder = new ProcessBuilder(command(all)).redirectErrorStream(true);
        builder.environment().putAll(environment);
        Process process = builder.redirectOutput(nextOutput().toFile()).start();
        begun.add(process);
        return process;
    }

    /** Runs a command without input. Several threads may call this at once. */
    public Result run(String... arguments) throws IOException, InterruptedException {
        Path out = nextOutput();
        Path err = nextOutput();
        try (Socket connection = server().send(out, err, List.of(arguments))) {
            return result(List.of(arguments), CommandServer.exitCode(connection), out, err);
        }
    }

    private CommandServer server() throws IOException {
        synchronized (servers) {
            CommandServer server = servers.get(jar);
            if (server == null) {
                server = CommandServer.start(process(environment, java()), jar, nextOutput());
                servers.put(jar, server);
            }
            return server;
        }
    }

    /** Runs {@code command} with exactly this environment. Several threads may call this at once. */
    public Result run(Map<String, String> variables, List<String> command) throws IOException, InterruptedException {
        Path out = nextOutput();
        Path err = nextOutput();
        Process process = process(variables, command)
                .redirectOutput(out.toFile())
                .redirectError(err.toFile())
                .start();
        try {
            return result(command, process.onExit().thenApply(Process::exitValue), out, err);
        } finally {
            process.destroyForcibly();
        }
    }

    private ProcessBuilder process(Map<String, String> variables, List<String> command) {
        ProcessBuilder builder = new ProcessBuilder(command).directory(home.toFile());
        builder.environment().clear();
        builder.environment().putAll(variables);
        return builder;
    }

    private Path nextOutput() {
        return home.resolve("command-" + commands.incrementAndGet() + ".out");
    }

    /** Waits for the end of a command. */
    private Result result(List<String> command, Future<Integer> code, Path out, Path err)
            throws IOException, InterruptedException {
        long begin = System.nanoTime();
        while (System.nanoTime() - begin < COMMAND_LIMIT.toNanos()) {
            try {
                int ended = code.get(200, TimeUnit.MILLISECONDS);
                cluster.assertNobodyDied();
                String messages = Files.readString(err);
                // On a busy machine, any read can take long enough for this notice.
                String withoutNotice = messages.replaceFirst("\\AWaiting until this node is current.*\n", "");
                return new Result(command, ended, Files.readString(out), ended == 0 ? withoutNotice : messages);
            } catch (TimeoutException e) {
                cluster.assertNobodyDied();
            } catch (ExecutionException e) {
                throw new IOException(command + " has no exit code", e.getCause());
            }
        }
        throw new AssertionError(command + " has not ended within " + COMMAND_LIMIT);
    }

    /** The ids of the members, according to the node {@code id}. */
    public List<String> members(String id) throws IOException, InterruptedException {
        Value members = Objects.requireNonNull(
                on(id, "status", "--json").succeeds().json().get(0).get("members"));
        return members.getListValue().getValuesList().stream()
                .map(member -> member.getStructValue().getFieldsOrThrow("id").getStringValue())
                .toList();
    }

    /**
     * Waits until {@code status --check} on this node succeeds. All members have then applied what was committed
     * before, but may still pull its files.
     */
    public void awaitWell(String id) {
        Awaitility.await(id + " is well")
                .atMost(TIMEOUT)
                .pollInterval(POLL)
                .untilAsserted(() -> on(id, "status", "--check").succeeds());
    }

    /** Waits until {@code path} has this text on node {@code id}. */
    public void awaitText(String id, String path, String text) {
        Awaitility.await(path + " on " + id + " is " + text)
                .atMost(TIMEOUT)
                .until(() -> Files.exists(published(id, path))
                        && Files.readString(published(id, path)).equals(text));
    }

    public void await(String what, Callable<Boolean> condition) {
        cluster.await(Awaitility.await(what).atMost(TIMEOUT).pollInterval(POLL), condition);
    }

    @Override
    public void close() throws IOException, InterruptedException {
        synchronized (servers) {
            servers.values().forEach(server -> begun.add(server.process()));
        }
        begun.forEach(Process::destroyForcibly);
        cluster.close();
        for (Process command : begun) {
            assertThat(command.waitFor(TIMEOUT.toSeconds(), TimeUnit.SECONDS))
                    .as("a command has ended")
                    .isTrue();
        }
    }

    /** Output and exit code of a command. */
    public record Result(List<String> command, int code, String out, String err) {
        public Result succeeds() {
            assertThat(code).as("%s: %s%s", command, out, err).isZero();
            return this;
        }

        /** The output of a command with {@code --json}: one object for each line. */
        public List<Map<String, Value>> json() throws InvalidProtocolBufferException {
            List<Map<String, Value>> objects = new ArrayList<>();
            for (String line : out.lines().toList()) {
                Struct.Builder object = Struct.newBuilder();
                JsonFormat.parser().merge(line, object);
                objects.add(object.build().getFieldsMap());
            }
            return objects;
        }
    }
}
