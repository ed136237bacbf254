package io.filereplication.cli.server;

import io.filereplication.cli.console.ArgumentCheck;
import io.filereplication.cli.console.Streams;
import io.filereplication.node.RunningNode;
import io.filereplication.node.config.NodeProperties;
import io.filereplication.node.config.NodeSettings;
import io.filereplication.node.control.Advice;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.plugin.FileReplicationNode;
import java.net.InetSocketAddress;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.thirdparty.io.netty.util.NetUtil;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

@Command(
        name = "node",
        description = {
            "Runs a node. SIGTERM or Ctrl-C stops it cleanly, with exit code 0.",
            "The node exits with 1 if only a restart helps, for example if the Raft log cannot be written. Let a service manager restart it.",
            "Settings come from DIR/" + NodeProperties.FILE_NAME
                    + " or another file. Options override the file. Relative paths in the file are resolved against DIR."
        },
        mixinStandardHelpOptions = true)
public final class NodeCommand implements Callable<Integer> {
    private final Streams streams;
    private final CountDownLatch terminated = new CountDownLatch(1);

    @Mixin
    private final SettingsOptions options = new SettingsOptions();

    @Option(names = "--verbose", description = "Prints more of the log, and the stack trace of a failure.")
    @SuppressWarnings("UnusedVariable") // Main reads it from the arguments, before anything is parsed
    private boolean verbose;

    public NodeCommand(Streams streams) {
        this.streams = streams;
    }

    @Override
    public Integer call() throws CommandFailure, InterruptedException {
        ArgumentCheck.requireUtf8Locale();
        NodeSettings settings = options.settings();
        Termination.listen(terminated::countDown);
        for (NodeSettings next = settings; next != null; next = run(next)) {
            settings = next;
        }
        streams.result(settings.self().getId() + " has stopped");
        return ExitCode.OK.number();
    }

    /**
     * Runs a node. Returns null after a termination signal, or the settings with which the node must join its group.
     */
    private @Nullable NodeSettings run(NodeSettings settings) throws CommandFailure, InterruptedException {
        Optional<FileReplicationNode.Refusal> refusal = serve(settings);
        if (refusal.isEmpty()) {
            return null;
        }
        boolean canJoin = refusal.get().canJoin();
        NodeSettings next = settings.next(canJoin);
        if (next == null) {
            throw ExitCode.USAGE.because(Advice.added(refusal.get().details()).toString());
        }
        streams.result("The group exists already: " + settings.self().getId() + " joins it"
                + (canJoin ? "" : " as " + next.self().getId() + ", because it has lost its log"));
        return next;
    }

    /**
     * Runs a node until a termination signal, or until the node must stay out of its group. The node is closed on
     * return.
     */
    private Optional<FileReplicationNode.Refusal> serve(NodeSettings settings)
            throws CommandFailure, InterruptedException {
        try (RunningNode node = RunningNode.start(settings)) {
            InetSocketAddress address = node.http();
            streams.result(settings.self().getId() + " is up: Raft at "
                    + settings.self().getAddress() + ", files at "
                    + settings.self().getDataStreamAddress()
                    + (address == null ? "" : ", HTTP at " + NetUtil.toSocketAddressString(address))
                    + ", commands with --dir " + options.directory());
            streams.out().flush();
            while (!terminated.await(1, TimeUnit.SECONDS)) {
                Optional<FileReplicationNode.Refusal> refusal = node.node().refused();
                if (refusal.isPresent()) {
                    return refusal;
                }
                Optional<String> reason = node.needsRestart();
                if (reason.isPresent()) {
                    throw ExitCode.FAILED.because(settings.self().getId() + " has ended: " + reason.get());
                }
            }
            return Optional.empty();
        }
    }
}
