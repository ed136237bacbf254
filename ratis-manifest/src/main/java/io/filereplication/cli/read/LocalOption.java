package io.filereplication.cli.read;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import io.filereplication.cli.session.ControlCommand;
import io.filereplication.cli.session.RegisteredFiles;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.time.Deadline;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeoutException;
import picocli.CommandLine.Option;

/** Makes a command read every acknowledged change, or with {@code --local} the state that its node has. */
final class LocalOption {
    static final Duration TIMEOUT = Duration.ofSeconds(30);

    private static final long NOTICE_MILLIS = 3_000;
    private static final long RETRY_MILLIS = 500;
    private static final String WAY_OUT = "To read what this node has, which may be out of date, add --local";

    @Option(
            names = "--local",
            description =
                    "Works without a quorum, so the result may be out of date. By default, the command waits up to 30s until this node is current.")
    boolean isGiven;

    RegisteredFiles connect(ControlCommand command) throws CommandFailure, InterruptedException {
        return connect(command, new Deadline(System::nanoTime, Duration.ZERO));
    }

    /** Connects to the node, and waits until it is current: for {@link #TIMEOUT}, or until a later {@code deadline}. */
    RegisteredFiles connect(ControlCommand command, Deadline deadline) throws CommandFailure, InterruptedException {
        if (isGiven) {
            return command.registeredFiles();
        }
        long limitMillis = Math.max(TIMEOUT.toMillis(), deadline.left().toMillis());
        // A request has no timeout, so another thread sends it. An interrupt closes its connection.
        FutureTask<RegisteredFiles> current = new FutureTask<>(() -> awaitCurrent(command, deadline));
        new Thread(current, "await-current").start();
        try {
            try {
                return current.get(NOTICE_MILLIS, MILLISECONDS);
            } catch (TimeoutException e) {
                command.streams.notice("Waiting until this node is current. " + WAY_OUT);
                return current.get(limitMillis - NOTICE_MILLIS, MILLISECONDS);
            }
        } catch (TimeoutException e) {
            throw ExitCode.FAILED.because("This node is behind, or has no quorum: see 'fr status'. " + WAY_OUT, e);
        } catch (ExecutionException e) {
            if (e.getCause() instanceof CommandFailure failure) {
                throw failure;
            }
            throw e.getCause() instanceof RuntimeException unchecked ? unchecked : new IllegalStateException(e);
        } finally {
            current.cancel(true);
        }
    }

    /** The node gives up after its own timeout, so a longer wait takes several requests. */
    private static RegisteredFiles awaitCurrent(ControlCommand command, Deadline deadline)
            throws CommandFailure, IOException, InterruptedException {
        while (true) {
            RegisteredFiles files = command.registeredFiles();
            try {
                files.awaitCurrent();
                return files;
            } catch (CommandFailure e) {
                files.close();
                if (e.code() != ExitCode.FAILED) {
                    throw e;
                }
                if (deadline.isOver()) {
                    throw ExitCode.FAILED.because(e.getMessage() + ". " + WAY_OUT, e);
                }
            }
            Thread.sleep(RETRY_MILLIS);
        }
    }
}
