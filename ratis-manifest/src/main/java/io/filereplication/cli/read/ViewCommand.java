package io.filereplication.cli.read;

import io.filereplication.cli.console.Progress;
import io.filereplication.cli.console.Streams;
import io.filereplication.cli.session.ControlCommand;
import io.filereplication.disk.Trees;
import io.filereplication.log.Reasons;
import io.filereplication.node.control.Amounts;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ControlClient;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.Json;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import io.filereplication.node.control.proto.ControlProtocol.ViewProto;
import io.filereplication.time.Backoff;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "view",
        description = {
            "Creates a directory with read-only hard links to the files of one log index.",
            "With --follow, DIRECTORY/current always points to the newest such directory."
        })
public final class ViewCommand extends ControlCommand {
    private static final Duration MAX_DOUBLED = Duration.ofHours(12);
    /** Each attempt on a full disk takes the last free space from the node for a moment. */
    private static final Backoff DISK_FULL = new Backoff(Duration.ofSeconds(1), Duration.ofMinutes(1));

    @Parameters(
            index = "0",
            paramLabel = "PREFIX",
            description = "Includes the files whose paths begin with PREFIX, such as 'sales/'; '' selects all files.")
    private String prefix = "";

    @Parameters(
            index = "1",
            paramLabel = "DIRECTORY",
            description = "A new directory outside the node's storage root, on the same mount.")
    private Path directory = Path.of("");

    @Option(names = "--follow", description = "Creates a new view after each change, until you stop the command.")
    private boolean follow;

    @Option(
            names = "--keep",
            paramLabel = "DURATION",
            defaultValue = "1h",
            description = "With --follow, how long a replaced view stays for its readers; default: ${DEFAULT-VALUE}.")
    private Duration keep = Duration.ofHours(1);

    @Option(
            names = "--interval",
            paramLabel = "DURATION",
            defaultValue = "1s",
            description = "With --follow, how often to check for changed files; default: ${DEFAULT-VALUE}.")
    private Duration interval = Duration.ofSeconds(1);

    @Option(
            names = "--wait",
            paramLabel = "DURATION",
            defaultValue = "60s",
            description =
                    "How long to wait for missing files; --follow doubles it after a timeout. Default: ${DEFAULT-VALUE}.")
    private Duration wait = Duration.ofSeconds(60);

    /** True until the node has admitted its readers to the directory that this command has created. */
    private boolean hasNewParent;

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
        hasNewParent = !Files.isDirectory(target);
        Trees.createPrivate(target);
        long diskBytes = Files.getFileStore(target).getTotalSpace();
        Follower follower = new Follower(new LinkedViews(target, keep, diskBytes, System::nanoTime, streams::notice));
        try {
            while (true) {
                follower.pass();
                Thread.sleep(interval.plus(follower.fullPause).toMillis());
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return ExitCode.OK.number();
        }
    }

    /** Requests views through the control socket. */
    private final class Follower {
        private final LinkedViews views;
        /** No node has this number, and 0 is for a single view. */
        private long lastSwitch = 1;

        private long fingerprint;
        private Duration timeout = wait;
        private Duration fullPause = Duration.ZERO;
        private boolean isAway;
        private boolean isSlowed;

        Follower(LinkedViews views) {
            this.views = views;
        }

        void pass() throws CommandFailure, IOException {
            views.deleteExpired();
            long delayMillis = views.delayMillis();
            if (delayMillis == 0) {
                if (isSlowed) {
                    views.deleteExpired(); // The view that has used up the budget may have expired just now.
                }
                request(views.next());
            } else if (!isSlowed) {
                isSlowed = true;
                streams.notice(
                        "Old views use more than half of their budget, which is a tenth of the disk's bytes and inodes."
                                + " So views are made less often, and the next one in " + Amounts.millis(delayMillis)
                                + " at the earliest: give a shorter --keep, or follow a prefix with fewer directories");
            }
        }

        private void request(Path next) throws CommandFailure, IOException {
            Map<String, Long> totals;
            try {
                totals = view(next, lastSwitch, fingerprint, timeout);
            } catch (CommandFailure e) {
                away(e);
                return;
            }
            timeout = wait;
            isAway = false;
            hasNewParent = false;
            if (totals.containsKey("disk_full")) {
                retryLater("The disk is full: delete old views, or give a shorter --keep");
                return;
            }
            if (totals.containsKey("files")) {
                Path view;
                try {
                    view = views.makeCurrent(next);
                } catch (IOException e) {
                    retryLater("Cannot show the new view: " + Reasons.of(e));
                    return;
                }
                fingerprint = totals.getOrDefault("fingerprint", 0L);
                print(view, totals);
                isSlowed &= views.delayMillis() > 0;
            }
            lastSwitch = totals.getOrDefault("switch", 0L);
            fullPause = Duration.ZERO;
        }

        private void retryLater(String why) throws IOException {
            if (fullPause.isZero()) {
                streams.notice(why + ". " + views.current() + " stays as it is, and the command tries again");
            }
            fullPause = DISK_FULL.after(fullPause);
            views.deleteExpired();
        }

        /** The node is down or catching up. The current view stays valid. */
        private void away(CommandFailure e) throws CommandFailure {
            if (e.code() != ExitCode.NO_NODE && e.code() != ExitCode.TIMED_OUT && e.code() != ExitCode.UNKNOWN) {
                throw e;
            }
            if (e.code() == ExitCode.TIMED_OUT && timeout.compareTo(MAX_DOUBLED) < 0) {
                // Otherwise a file that is rewritten often, and takes longer than the timeout, would stop the views
                // for good.
                timeout = timeout.multipliedBy(2).plusSeconds(1);
            }
            if (!isAway) {
                streams.notice(e.getMessage() + ". " + views.current() + " stays as it is");
            }
            isAway = true;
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
                                    .setHasNewParent(hasNewParent)
                                    .setUnless(unlessSwitch)
                                    .setUnlessFingerprint(unlessFingerprint)
                                    .setWaitMillis(timeout.toMillis())),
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
}
