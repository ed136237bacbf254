package io.filereplication.benchmark;

import java.io.BufferedReader;
import java.io.BufferedWriter;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** A process with the benchmark's class path that replies to each line of input with one line. Not thread-safe. */
final class ChildProcess {
    /** Prefix of a reply. The JVM may print other lines. */
    private static final String REPLY = "= ";

    private final Workspace workspace;
    private final Path log;
    private final Process process;
    private final BufferedWriter requests;
    private final BufferedReader replies;

    /** Starts {@code main} and writes its log to {@code log}. */
    ChildProcess(Workspace workspace, List<String> options, Class<?> main, List<String> arguments, Path log)
            throws IOException {
        this(workspace, Workspace.java(options, main, arguments), log);
    }

    /** Starts {@code command} and writes its log to {@code log}. */
    ChildProcess(Workspace workspace, List<String> command, Path log) throws IOException {
        this.workspace = workspace;
        this.log = log;
        this.process = workspace.start(new ProcessBuilder(command).redirectError(log.toFile()));
        this.requests = process.outputWriter(StandardCharsets.UTF_8);
        this.replies = process.inputReader(StandardCharsets.UTF_8);
    }

    /**
     * Sends a request and returns the reply. If the reply is missing or an error, throws an exception with the
     * process's log.
     */
    String send(String request) throws IOException {
        requests.write(request + "\n");
        requests.flush();
        String line = replies.readLine();
        while (line != null && !line.startsWith(REPLY)) {
            line = replies.readLine();
        }
        if (line == null || line.startsWith(REPLY + "failed")) {
            throw new IOException("'" + request + "' was answered " + line + "; log: " + Files.readString(log));
        }
        return line.substring(REPLY.length());
    }

    long pid() {
        return process.pid();
    }

    double cpuSeconds() {
        return process.info().totalCpuDuration().orElseThrow().toMillis() / 1e3;
    }

    /** Ends the process at once, as after a power loss. */
    void kill() throws InterruptedException {
        process.destroyForcibly();
        workspace.end(process);
    }

    void end() throws InterruptedException {
        workspace.end(process);
    }

    /** Handles one request, which is split into words. */
    @FunctionalInterface
    interface Handler {
        String handle(List<String> words) throws Exception;
    }

    /** Runs in the child process. Replies to each line of standard input until the input ends. */
    static void serve(PrintStream replies, Handler handler) throws IOException {
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            String reply;
            try {
                reply = handler.handle(List.of(line.split(" ", -1)));
            } catch (Exception e) {
                reply = "failed " + e;
            }
            replies.println(REPLY + reply);
            replies.flush();
        }
    }
}
