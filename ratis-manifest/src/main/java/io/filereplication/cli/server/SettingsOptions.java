package io.filereplication.cli.server;

import io.filereplication.cli.session.DirectoryOption;
import io.filereplication.config.NodeKeys;
import io.filereplication.config.NodeSettings;
import io.filereplication.config.SettingText;
import io.filereplication.node.config.NodeProperties;
import io.filereplication.node.config.ProcessSettings;
import io.filereplication.node.control.CommandFailure;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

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
            names = "-D",
            paramLabel = "KEY=VALUE",
            description = "Any setting: node.*, file.replication.* or raft.*; can be repeated.")
    private List<String> others = new ArrayList<>();

    private final Map<NodeKeys.Row, OptionSpec> options = new LinkedHashMap<>();

    /** Adds the option of each setting that has one. */
    @Spec
    void addOptions(CommandSpec command) {
        for (NodeKeys.Row row : NodeKeys.rows()) {
            if (row.hasOption()) {
                options.put(row, option(row));
                command.addOption(options.get(row));
            }
        }
    }

    private static OptionSpec option(NodeKeys.Row row) {
        String sentence = row.description().split("\\.( |$)", 2)[0].replace('`', '\'');
        String preset = row.preset().isEmpty() ? "" : "; default: " + row.shownPreset();
        OptionSpec.Builder option = OptionSpec.builder(row.option())
                .paramLabel(row.form())
                .description(sentence + preset + " (" + row.key() + ").")
                .type(String.class);
        if (row.key().equals(NodeKeys.PEERS)) {
            option.type(List.class).auxiliaryTypes(String.class);
        } else if (row.key().equals(NodeKeys.JOIN)) {
            option.arity("0..1").fallbackValue("true");
        }
        return option.build();
    }

    Path directory() {
        return directory.path;
    }

    ProcessSettings settings() throws CommandFailure {
        return ProcessSettings.of(directory.path, values());
    }

    /** Returns the settings of the file, overridden by the options. */
    Map<String, String> values() throws CommandFailure {
        Map<String, String> values = config != null
                ? NodeProperties.read(config)
                : NodeProperties.readIfThere(directory.path.resolve(NodeProperties.FILE_NAME));
        values.putAll(NodeProperties.of("-D", others));
        for (Map.Entry<NodeKeys.Row, OptionSpec> option : options.entrySet()) {
            NodeKeys.Row row = option.getKey();
            Object given = option.getValue().getValue();
            if (given != null) {
                String text = given instanceof List<?> all
                        ? all.stream().map(String::valueOf).collect(Collectors.joining(","))
                        : given.toString();
                boolean isPath =
                        row.isPath() && !(row.key().equals(NodeKeys.SECRETS) && text.equals(NodeSettings.ENVIRONMENT));
                // A relative path in an option starts at the working directory, and one in the file at DIR.
                Path here = Path.of("").toAbsolutePath();
                values.put(
                        row.key(),
                        isPath ? SettingText.path(here, row.option(), text).toString() : text);
            }
        }
        return values;
    }
}
