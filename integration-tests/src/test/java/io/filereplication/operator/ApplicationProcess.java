package io.filereplication.operator;

import io.filereplication.cluster.Jvm;
import io.filereplication.operator.Application.Command;
import io.filereplication.operator.Application.Reply;
import io.filereplication.operator.Application.Request;
import io.filereplication.operator.Ledger.Observation;
import io.filereplication.operator.Ledger.Sample;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;

/**
 * One run of the {@link Application} in a JVM of its own. It is a violation if the process ends by itself. Thread-safe.
 */
final class ApplicationProcess extends NodeProcess {
    private static final Duration TIMEOUT = Duration.ofMinutes(3);

    private final Process process;
    private final Pipe requests;
    private final Thread reader;
    private final AtomicLong numbers = new AtomicLong();
    private final Map<Long, CompletableFuture<Object>> pending = new ConcurrentHashMap<>();
    /** Fails when no more replies can come. */
    private final CompletableFuture<Object> end = new CompletableFuture<>();

    private volatile boolean isEnding;

    /** Starts the JVM, which then waits for {@link #start}. */
    ApplicationProcess(String id, Workload.Shared shared, Path log) throws IOException {
        super(id, shared);
        // The standard output must have only the messages.
        process = new ProcessBuilder(Jvm.command(
                        "-Xmx400m",
                        "-Xmn64m",
                        "-XX:+DisplayVMOutputToStderr",
                        "-Xlog:disable",
                        "-XX:+UnlockDiagnosticVMOptions",
                        "-XX:-BytecodeVerificationRemote",
                        Application.class.getName()))
                .redirectError(ProcessBuilder.Redirect.appendTo(log.toFile()))
                .start();
        requests = new Pipe(process.getOutputStream());
        reader = new Thread(this::read, "campaign-reader-" + id);
        reader.setDaemon(true);
        reader.start();
    }

    /** Starts the server and its clients. */
    void start(Application.Settings settings, Path scratch, long seed) throws IOException, InterruptedException {
        int s3Port = await(application -> CompletableFuture.completedFuture(application.start(settings)));
        startClients(s3Port, scratch, file -> true, seed);
    }

    private void read() {
        Exception cause = Pipe.receive(process.getInputStream(), message -> {
            if (!(message instanceof Reply reply)) {
                saw((Observation) message);
            } else if (reply.failure() == null) {
                pending.remove(reply.number()).complete(reply.result());
            } else {
                pending.remove(reply.number()).completeExceptionally(new IOException(this + ": " + reply.failure()));
            }
        });
        if (!isEnding) {
            shared.ledger.get().violations.add(this + " has ended by itself, and its log says why: " + cause);
        }
        end.completeExceptionally(new IOException(this + " has ended", cause));
    }

    @Override
    <T> CompletableFuture<T> call(Task<T> task) {
        return send(application -> task.start(application.server().group(Application.GROUP)));
    }

    /** Runs a command, and throws a {@link Violation} if it fails. */
    <T> T await(Command<T> command) throws InterruptedException {
        try {
            return send(command).get(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        } catch (ExecutionException | TimeoutException e) {
            throw new Violation("A call to " + this + " failed: " + e);
        }
    }

    @SuppressWarnings("unchecked") // The reply has the result of this command.
    <T> CompletableFuture<T> send(Command<T> command) {
        long number = numbers.incrementAndGet();
        CompletableFuture<Object> reply = new CompletableFuture<>();
        pending.put(number, reply);
        try {
            requests.send(new Request(number, command));
        } catch (IOException e) {
            reply.completeExceptionally(e);
        }
        return reply.applyToEither(end, result -> (T) result);
    }

    @Override
    UUID history() {
        return lastSample().map(Sample::history).orElse(null);
    }

    /** Closes the server or sends SIGKILL, and waits until the ledger has everything that the process has reported. */
    void end(boolean isKilled) throws IOException, InterruptedException {
        isEnding = true;
        if (workload() != null) {
            workload().end();
        }
        try {
            if (!isKilled) {
                process.getOutputStream().close();
                if (!process.waitFor(TIMEOUT.toSeconds(), TimeUnit.SECONDS)) {
                    throw new Violation(this + " does not stop");
                }
            }
        } finally {
            // The same method of Process would discard the output that is not read yet.
            process.toHandle().destroyForcibly();
            reader.join(TIMEOUT.toMillis());
            process.waitFor(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        }
        if (workload() != null) {
            workload().awaitEnd();
        }
    }
}
