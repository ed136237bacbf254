package io.filereplication.cli.read;

import io.filereplication.cli.console.Progress;
import io.filereplication.cli.console.Streams;
import io.filereplication.cli.session.ControlCommand;
import io.filereplication.node.control.Amounts;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ControlClient;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.Json;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import io.filereplication.node.control.proto.ControlProtocol.ViewProto;
import io.filereplication.view.ViewLoop;
import io.filereplication.view.ViewLoop.Made;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "view",
        description = {
            "Makes a directory with the files of one log index, as hard links. Only read these files.",
            "With --follow, DIRECTORY/current always points to the newest such directory."
        })
public final class ViewCommand extends ControlCommand {
    private static final Duration MAX_DOUBLED = Duration.ofHours(12);

    @Parameters(
            index = "0",
            paramLabel = "PREFIX",
            description = "Only files whose paths begin with PREFIX, such as 'sales/'; '' for all.")
    private String prefix = "";

    @Parameters(
            index = "1",
            paramLabel = "DIRECTORY",
            description = "A new directory outside the node's files, on the same file system.")
    private Path directory = Path.of("");

    @Option(
            names = "--follow",
            description =
                    "Makes a new directory after each change, until you stop the command. Old ones are deleted after an hour.")
    private boolean follow;

    @Option(
            names = "--interval",
            paramLabel = "DURATION",
            defaultValue = "1s",
            description = "With --follow: how often to check for changed files; default: ${DEFAULT-VALUE}.")
    private Duration interval = Duration.ofSeconds(1);

    @Option(
            names = "--wait",
            paramLabel = "DURATION",
            defaultValue = "60s",
            description =
                    "How long to wait for missing files; --follow doubles it after a timeout. Default: ${DEFAULT-VALUE}.")
    private Duration wait = Duration.ofSeconds(60);

    public ViewCommand(Streams streams) {
        super(streams);
    }

    @Override
    public Integer call() throws CommandFailure, IOException {
        Path target = directory.toAbsolutePath().normalize();
        if (!follow) {
            print(target, view(target, 0, 0, wait));
            return ExitCode.OK.number();
        }
        LinkedViews views = new LinkedViews(target, System::nanoTime);
        ViewLoop<Map<String, Long>> loop = new ViewLoop<>(views, streams::notice);
        RemoteSource source = new RemoteSource(views.current());
        while (!Thread.currentThread().isInterrupted()) {
            Made<Map<String, Long>> made = loop.pass(source);
            if (made != null) {
                print(made.directory(), made.view());
            }
            pause();
        }
        return ExitCode.OK.number();
    }

    /** Requests views through the control socket. The description of a view is the totals of the reply. */
    private final class RemoteSource implements ViewLoop.Source<Map<String, Long>, CommandFailure> {
        private final Path current;
        private long lastSwitch;
        private Duration timeout = wait;
        private boolean isAway;

        RemoteSource(Path current) {
            this.current = current;
        }

        @Override
        public @Nullable Made<Map<String, Long>> make(Path next, long unless) throws CommandFailure {
            try {
                Map<String, Long> totals = view(next, lastSwitch, unless, timeout);
                timeout = wait;
                lastSwitch = totals.getOrDefault("switch", 0L);
                isAway = false;
                return totals.containsKey("files")
                        ? new Made<>(next, totals, totals.getOrDefault("fingerprint", 0L))
                        : null;
            } catch (CommandFailure e) {
                // The node is down or catching up. The current view stays valid.
                if (e.code() != ExitCode.NO_NODE && e.code() != ExitCode.TIMED_OUT && e.code() != ExitCode.UNKNOWN) {
                    throw e;
                }
                if (e.code() == ExitCode.TIMED_OUT && timeout.compareTo(MAX_DOUBLED) < 0) {
                    // Otherwise a file that is rewritten often, and takes longer than the timeout, would stop the views
                    // for good.
                    timeout = timeout.multipliedBy(2).plusSeconds(1);
                }
                if (!isAway) {
                    streams.notice(e.getMessage() + ". " + current + " stays as it is");
                }
                isAway = true;
                return null;
            }
        }
    }

    private Map<String, Long> view(Path target, long unlessSwitch, long unlessFingerprint, Duration timeout)
            throws CommandFailure {
        try (ControlClient client = node.connectToWrite(target);
                Progress progress = output.progress(streams)) {
            DoneProto done = client.run(
                    RequestProto.newBuilder()
                            .setView(ViewProto.newBuilder()
                                    .setPrefix(prefix)
                                    .setDirectory(target.toString())
                                    .setUnless(unlessSwitch)
                                    .setUnlessFingerprint(unlessFingerprint)
                                    .setWaitMillis(timeout.toMillis()))
                            .build(),
                    reply -> progress.show(reply.getProgress()));
            return done.getTotalsMap();
        }
    }

    private void print(Path view, Map<String, Long> made) throws CommandFailure {
        long files = made.getOrDefault("files", 0L);
        Json json =
                ViewTotals.of(made).addTo(Json.of("directory", view.toString()).put("files", files));
        report(
                json,
                view + " shows " + Amounts.files(files) + ViewTotals.of(made).text());
        streams.requireWritten();
    }

    private void pause() {
        try {
            Thread.sleep(interval.toMillis());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
