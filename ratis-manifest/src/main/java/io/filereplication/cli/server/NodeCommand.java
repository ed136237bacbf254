package io.filereplication.cli.server;

import io.filereplication.cli.console.ArgumentCheck;
import io.filereplication.cli.console.Streams;
import io.filereplication.node.RunningNode;
import io.filereplication.node.config.NodeProperties;
import io.filereplication.node.config.ProcessSettings;
import io.filereplication.node.control.Advice;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.plugin.FileReplicationNode;
import java.net.InetSocketAddress;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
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
        ProcessSettings settings = options.settings();
        Termination.listen(terminated::countDown);
        RaftPeerId id;
        try (RunningNode running = RunningNode.start(settings)) {
            id = serve(running, settings.node().self());
        }
        streams.result(id + " has stopped");
        return ExitCode.OK.number();
    }

    /** Watches the node until a termination signal, and returns its last id. */
    private RaftPeerId serve(RunningNode running, RaftPeer self) throws CommandFailure, InterruptedException {
        FileReplicationNode node = running.node();
        RaftServer server = node.server();
        printAddresses(server.getId(), self, running.http());
        while (!terminated.await(1, TimeUnit.SECONDS)) {
            RaftServer next = node.server();
            if (!next.equals(server)) {
                streams.result("The group exists already: " + server.getId() + " joins it"
                        + (next.getId().equals(server.getId())
                                ? ""
                                : " as " + next.getId() + ", because it has lost its log"));
                printAddresses(next.getId(), self, running.http());
                server = next;
            }
            Optional<FileReplicationNode.Refusal> refusal = node.refused();
            if (refusal.isPresent()) {
                throw ExitCode.USAGE.because(
                        Advice.added(refusal.get().details()).toString());
            }
            Optional<String> reason = running.needsRestart();
            if (reason.isPresent()) {
                throw ExitCode.FAILED.because(server.getId() + " has ended: " + reason.get());
            }
        }
        return node.server().getId();
    }

    private void printAddresses(RaftPeerId id, RaftPeer self, @Nullable InetSocketAddress http) {
        streams.result(id + " is up: Raft at " + self.getAddress() + ", files at " + self.getDataStreamAddress()
                + (http == null ? "" : ", HTTP at " + NetUtil.toSocketAddressString(http))
                + ", commands with --dir " + options.directory());
        streams.out().flush();
    }
}
