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

/**
 * A process with the benchmark's class path that replies to each line of input with one line. Not thread-safe.
 */
final class ChildProcess {
    /** Prefix of a reply. The JVM may print other lines. */
    private static final String ANSWER = "= ";

    private final Workspace workspace;
    private final Path log;
    private final Process process;
    private final BufferedWriter questions;
    private final BufferedReader answers;

    /** Starts {@code main} and writes its log to {@code log}. */
    ChildProcess(Workspace workspace, List<String> options, Class<?> main, List<String> arguments, Path log)
            throws IOException {
        this.workspace = workspace;
        this.log = log;
        this.process = workspace.start(
                new ProcessBuilder(Workspace.java(options, main, arguments)).redirectError(log.toFile()));
        this.questions = process.outputWriter(StandardCharsets.UTF_8);
        this.answers = process.inputReader(StandardCharsets.UTF_8);
    }

    /**
     * Sends a request and returns the reply. If the reply is missing or an error, throws an exception with the
     * process's log.
     */
    String ask(String question) throws IOException {
        questions.write(question + "\n");
        questions.flush();
        String line = answers.readLine();
        while (line != null && !line.startsWith(ANSWER)) {
            line = answers.readLine();
        }
        if (line == null || line.startsWith(ANSWER + "failed")) {
            throw new IOException("'" + question + "' was answered " + line + "; log: " + Files.readString(log));
        }
        return line.substring(ANSWER.length());
    }

    long pid() {
        return process.pid();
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
    interface Answerer {
        String answer(List<String> words) throws Exception;
    }

    /** Runs in the child process. Replies to each line of standard input until the input ends. */
    static void serve(PrintStream answers, Answerer answerer) throws IOException {
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            String answer;
            try {
                answer = answerer.answer(List.of(line.split(" ", -1)));
            } catch (Exception e) {
                answer = "failed " + e;
            }
            answers.println(ANSWER + answer);
            answers.flush();
        }
    }
}
