package io.filereplication.cli.server;

import io.filereplication.cli.session.DirectoryOption;
import io.filereplication.node.config.NodeKeys;
import io.filereplication.node.config.NodeProperties;
import io.filereplication.node.config.NodeSettings;
import io.filereplication.node.config.SettingText;
import io.filereplication.node.control.CommandFailure;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** The options that give a node its settings. */
final class SettingsOptions {
    @Mixin
    private final DirectoryOption directory = new DirectoryOption();

    @Option(
            names = "--config",
            paramLabel = "FILE",
            description = "The settings file; default: DIR/" + NodeProperties.FILE_NAME + ", if it exists.")
    private @Nullable Path config;

    @Option(
            names = "--peer",
            paramLabel = "ID=HOST:RAFT_PORT:STREAM_PORT",
            description = "The addresses of a member. Repeat this for each member, this node included ("
                    + NodeKeys.PEERS + ", with commas). A new group begins with these members.")
    private List<String> peers = new ArrayList<>();

    @Option(
            names = "-D",
            paramLabel = "KEY=VALUE",
            description = "Any setting: node.*, file.replication.* or raft.*; can be repeated.")
    private List<String> others = new ArrayList<>();

    /** The settings from the options below. */
    private final Map<String, String> given = new LinkedHashMap<>();
    /** The options that are paths. Relative paths start at the working directory. */
    private final Map<String, String> givenPaths = new LinkedHashMap<>();

    @Option(
            names = "--id",
            paramLabel = "ID",
            description = "This node's id; default: the member in --peer with the name of this machine (" + NodeKeys.ID
                    + ").")
    void id(@Nullable String id) {
        give(NodeKeys.ID, id);
    }

    @Option(
            names = "--join",
            arity = "0..1",
            fallbackValue = "true",
            description =
                    "Joins the group if it exists already. If --peer names only this node, it waits for 'member add' ("
                            + NodeKeys.JOIN + ").")
    void join(@Nullable String join) {
        give(NodeKeys.JOIN, join);
    }

    @Option(
            names = "--role",
            paramLabel = "ROLE",
            description =
                    "The role with which this node joins: voter (default), or listener, which has every file but no vote ("
                            + NodeKeys.ROLE + ").")
    void role(@Nullable String role) {
        give(NodeKeys.ROLE, role);
    }

    @Option(
            names = "--listen",
            paramLabel = "HOST[:RAFT_PORT:STREAM_PORT]",
            description =
                    "The address to listen at, if other members use another address, for example behind NAT or in a container; "
                            + "default: the address in --peer (" + NodeKeys.LISTEN + ").")
    void listen(@Nullable String listen) {
        give(NodeKeys.LISTEN, listen);
    }

    @Option(
            names = "--group",
            paramLabel = "NAME",
            description = "The group, a UUID or a name; default: " + NodeSettings.DEFAULT_GROUP + " (" + NodeKeys.GROUP
                    + ").")
    void group(@Nullable String group) {
        give(NodeKeys.GROUP, group);
    }

    @Option(
            names = "--cluster",
            paramLabel = "NAME",
            description = "Distinguishes clusters that share a secret (" + NodeKeys.CLUSTER + ").")
    void cluster(@Nullable String cluster) {
        give(NodeKeys.CLUSTER, cluster);
    }

    @Option(
            names = "--files",
            paramLabel = "DIR",
            description = "The directory for the files; default: DIR/files (" + NodeKeys.FILES + ").")
    void files(@Nullable String files) {
        givePath(NodeKeys.FILES, files);
    }

    @Option(
            names = "--raft",
            paramLabel = "DIR",
            description = "The directory for the Raft log; default: DIR/raft (" + NodeKeys.RAFT + ").")
    void raft(@Nullable String raft) {
        givePath(NodeKeys.RAFT, raft);
    }

    @Option(
            names = "--secrets",
            paramLabel = "FILE",
            description = "The cluster's secrets, or '" + NodeSettings.ENVIRONMENT
                    + "' for $FILEREPLICATION_SECRETS; default: DIR/secret (" + NodeKeys.SECRETS + ").")
    void secrets(@Nullable String secrets) {
        if (NodeSettings.ENVIRONMENT.equals(secrets)) {
            give(NodeKeys.SECRETS, secrets);
        } else {
            givePath(NodeKeys.SECRETS, secrets);
        }
    }

    @Option(
            names = "--socket",
            paramLabel = "FILE",
            description = "The control socket; default: DIR/control.socket (" + NodeKeys.SOCKET + ").")
    void socket(@Nullable String socket) {
        givePath(NodeKeys.SOCKET, socket);
    }

    @Option(
            names = "--http",
            paramLabel = "HOST:PORT",
            description = "The address for health, readiness and metrics, or '" + NodeSettings.OFF + "'; default: "
                    + NodeSettings.DEFAULT_HTTP + " (" + NodeKeys.HTTP + ").")
    void http(@Nullable String http) {
        give(NodeKeys.HTTP, http);
    }

    @Option(
            names = "--s3",
            paramLabel = "HOST:PORT",
            description = "The address for S3 clients, whose keys are in DIR/s3-keys; default: " + NodeSettings.OFF
                    + " (" + NodeKeys.S3 + ").")
    void s3(@Nullable String s3) {
        give(NodeKeys.S3, s3);
    }

    /** Stores an option's value. The parser also calls this for missing options, with null. */
    private void give(String key, @Nullable String value) {
        if (value != null) {
            given.put(key, value);
        }
    }

    private void givePath(String key, @Nullable String path) {
        if (path != null) {
            givenPaths.put(key, path);
        }
    }

    Path directory() {
        return directory.path;
    }

    NodeSettings settings() throws CommandFailure {
        return NodeSettings.of(directory.path, values());
    }

    /** Returns the settings of the file, overridden by the options. */
    private Map<String, String> values() throws CommandFailure {
        Map<String, String> values = config != null
                ? NodeProperties.read(config)
                : NodeProperties.readIfThere(directory.path.resolve(NodeProperties.FILE_NAME));
        values.putAll(NodeProperties.of("-D", others));
        if (!peers.isEmpty()) {
            values.put(NodeKeys.PEERS, String.join(",", peers));
        }
        values.putAll(given);
        Path here = Path.of("").toAbsolutePath();
        for (Map.Entry<String, String> path : givenPaths.entrySet()) {
            values.put(
                    path.getKey(),
                    SettingText.path(here, "--" + path.getKey().substring("node.".length()), path.getValue())
                            .toString());
        }
        return values;
    }
}
