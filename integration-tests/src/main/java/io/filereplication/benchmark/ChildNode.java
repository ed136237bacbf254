package io.filereplication.benchmark;

import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The benchmark's side of a node in another process. Each method sends a command to {@link NodeMain}. Not thread-safe.
 */
final class ChildNode {
    static final List<String> OPTIONS = options();

    private final Workspace workspace;
    private final String peer;
    private final Path home;
    private final List<String> command;
    private final ChildProcess process;

    /**
     * Starts the node.
     *
     * @param home the node's directory, which is created
     * @param peer the node in the form of {@link NodeMain}
     * @param founders the group's initial members in the same form. Empty if the node joins later
     * @param launcher the words before the node's command
     */
    ChildNode(Workspace workspace, Path home, String peer, List<String> founders, List<String> launcher)
            throws IOException {
        this(workspace, Files.createDirectories(home), peer, command(home, peer, founders, launcher));
    }

    private ChildNode(Workspace workspace, Path home, String peer, List<String> command) throws IOException {
        this.workspace = workspace;
        this.peer = peer;
        this.home = home;
        this.command = command;
        this.process = new ChildProcess(workspace, command, home.resolve("log"));
    }

    private static List<String> command(Path home, String peer, List<String> founders, List<String> launcher) {
        List<String> arguments = new ArrayList<>(List.of(home.toString(), peer));
        arguments.addAll(founders);
        List<String> command = new ArrayList<>(launcher);
        command.addAll(Workspace.java(OPTIONS, NodeMain.class, arguments));
        return command;
    }

    /** Starts the node again after its {@link #end}. */
    ChildNode again() throws IOException {
        return new ChildNode(workspace, home, peer, command);
    }

    /**
     * JVM options of every node, with those of {@code fr node} for the compiler. {@code -Dbenchmark.node.options} adds
     * options, for example for a profiler.
     */
    private static List<String> options() {
        List<String> options = new ArrayList<>(List.of(
                "-XX:FreqInlineSize=50",
                "-XX:InlineSmallCode=500",
                "-Xmx1g",
                "-XX:MaxDirectMemorySize=1g",
                "-Dorg.slf4j.simpleLogger.log.io.filereplication=warn"));
        String more = System.getProperty("benchmark.node.options", "");
        options.addAll(more.isEmpty() ? List.of() : List.of(more.split(" +")));
        return options;
    }

    static String newPeer(int number) {
        return "n" + number + "," + FreePorts.next() + "," + FreePorts.next();
    }

    String peer() {
        return peer;
    }

    /** The directory of the node's published files. */
    Path files() {
        return home.resolve("files");
    }

    long pid() {
        return process.pid();
    }

    boolean leads() throws IOException {
        return Boolean.parseBoolean(process.send("leader"));
    }

    /**
     * Puts files and waits until they are registered and published on this node. The list alternates paths and sources.
     */
    void put(List<String> pathsAndSources) throws IOException {
        done("put " + String.join(" ", pathsAndSources));
    }

    /** Puts one file with this number of copies. */
    Submitted submit(String path, Path source, int copies) throws IOException {
        return timed("submit " + path + " " + source + " " + copies);
    }

    /** Returns the p99 of puts, while other threads put groups of files: atomically, or as single puts. */
    double besideP99Millis(String prefix, Path source, boolean isAtomic, int samples) throws IOException {
        return Long.parseLong(process.send("beside " + prefix + " " + source + " " + isAtomic + " " + samples)) / 1e6;
    }

    /** Puts one file as a client behind a link of this rate would, in parts of at most {@code partBytes}. */
    Submitted stream(String path, Path source, long partBytes, int mbit, int atOnce) throws IOException {
        return timed("stream " + path + " " + source + " " + partBytes + " " + mbit + " " + atOnce);
    }

    void serveS3(String host, int port, Path keys) throws IOException {
        done("s3 " + host + " " + port + " " + keys);
    }

    /** Begins one change of these files, whose names are their paths. */
    void beginChange(List<Path> sources, int copies) throws IOException {
        done("change " + copies + " " + sources.stream().map(Path::toString).collect(Collectors.joining(" ")));
    }

    /** Waits for the change that was begun last, and returns the time of its end. */
    long changedNanos() throws IOException {
        return Long.parseLong(process.send("changed"));
    }

    private Submitted timed(String command) throws IOException {
        String[] nanos = process.send(command).split(" ", -1);
        return new Submitted(Long.parseLong(nanos[0]), Long.parseLong(nanos[1]));
    }

    /** Begin and end of a put. */
    record Submitted(long begunNanos, long doneNanos) {}

    /** Follows {@code prefix} instead of the last one, and waits for the first view. */
    void follow(String prefix, Path directory) throws IOException {
        done("follow " + prefix + " " + directory);
    }

    /** Puts one file with two copies, and waits until a reader has a followed view with it. */
    Viewed viewed(String path, Path source) throws IOException {
        String[] nanos = process.send("viewed " + path + " " + source).split(" ", -1);
        long begun = Long.parseLong(nanos[0]);
        return new Viewed(Long.parseLong(nanos[1]) - begun, Long.parseLong(nanos[2]) - begun);
    }

    /** The times from the call of a put until it returns, and until a reader has its view. */
    record Viewed(long putNanos, long viewNanos) {}

    /** Registers all files in place below {@code prefix} in {@link #files}. */
    void register(String prefix) throws IOException {
        done("register " + prefix);
    }

    /** The bytes of files that the node has sent to {@code receiver} since its start. */
    long sentBytes(ChildNode receiver) throws IOException {
        return Long.parseLong(
                process.send("sent " + NodeMain.peer(receiver.peer).getId()));
    }

    /** Deletes all registered files below {@code prefix}. */
    void delete(String prefix) throws IOException {
        delete(prefix, 1_000);
    }

    void delete(String prefix, int perChange) throws IOException {
        done("delete " + prefix + " " + perChange);
    }

    /** Runs a command of {@link PauseCommands}. */
    void pauses(Object... words) throws IOException {
        done("pauses " + Stream.of(words).map(String::valueOf).collect(Collectors.joining(" ")));
    }

    /** Runs a command of {@link PauseCommands} whose reply is a number. */
    long pausesNumber(String command) throws IOException {
        return Long.parseLong(process.send("pauses " + command));
    }

    /** Waits until {@code count} files were published since the last call. Returns the time of the last one. */
    long publishedNanos(int count) throws IOException {
        return Long.parseLong(process.send("published " + count));
    }

    /** Resets the count of published files. */
    void forgetPublished() throws IOException {
        done("forget");
    }

    /** Pauses pulling on a node that may not be a member yet. */
    void pauseAtOnce() throws IOException {
        done("pause now");
    }

    /** Waits until the node has applied the log, and pauses pulling until {@link #resumeNanos}. */
    void pause() throws IOException {
        done("pause");
    }

    /** Resumes pulling. Returns the time. */
    long resumeNanos() throws IOException {
        return Long.parseLong(process.send("resume"));
    }

    /** Changes the group's members. This node must be the leader. Returns the time of the request. */
    long membersNanos(List<String> members) throws IOException {
        return Long.parseLong(process.send("members " + String.join(" ", members)));
    }

    /** Starts to commit empty entries at this rate, until {@link #endCommits}. */
    void beginCommits(int perSecond) throws IOException {
        done("commits " + perSecond);
    }

    /** Stops the commits. Returns their latencies. */
    CommitProbe.Latencies endCommits() throws IOException {
        return CommitProbe.Latencies.parse(process.send("commits end"));
    }

    /** Peak memory since the last call. */
    MemoryPeaks.Peaks memoryPeaks() throws IOException {
        return MemoryPeaks.Peaks.parse(process.send("memory"));
    }

    private void done(String command) throws IOException {
        String reply = process.send(command);
        if (!reply.equals("ok")) {
            throw new IOException("'" + command + "' was answered " + reply);
        }
    }

    void kill() throws InterruptedException {
        process.kill();
    }

    void end() throws InterruptedException {
        process.end();
    }
}
