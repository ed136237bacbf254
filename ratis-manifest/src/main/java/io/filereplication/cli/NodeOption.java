package io.filereplication.cli;

import io.filereplication.node.config.NodeKeys;
import io.filereplication.node.config.NodeProperties;
import io.filereplication.node.config.SettingText;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ControlClient;
import io.filereplication.node.control.ControlSocket;
import io.filereplication.node.control.ExitCode;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** The option that selects a node on this machine. */
final class NodeOption {
    @Mixin
    private final DirectoryOption directory = new DirectoryOption();

    @Option(
            names = "--socket",
            paramLabel = "FILE",
            description = "The node's control socket; default: " + NodeKeys.SOCKET + " in DIR/"
                    + NodeProperties.FILE_NAME + ", or else DIR/" + ControlSocket.DEFAULT_NAME + ".")
    private @Nullable String socket;

    ControlClient connect() throws CommandFailure {
        return ControlClient.connect(path());
    }

    private Path path() throws CommandFailure {
        if (socket != null) {
            return SettingText.path(Path.of(""), "--socket", socket);
        }
        String configured = NodeProperties.readIfThere(directory.path.resolve(NodeProperties.FILE_NAME))
                .getOrDefault(NodeKeys.SOCKET, ControlSocket.DEFAULT_NAME);
        if (configured.isBlank()) {
            throw new CommandFailure(
                    ExitCode.USAGE, NodeKeys.SOCKET + " is empty: name the control socket with --socket");
        }
        return SettingText.path(directory.path, NodeKeys.SOCKET, configured);
    }
}
