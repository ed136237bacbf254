package io.filereplication.cli;

import io.filereplication.cli.console.Streams;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import picocli.AutoComplete;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.ScopeType;

/** Writes the script with which bash and zsh complete commands and options. The build runs this. */
final class Completion {
    private Completion() {}

    /** Writes the file {@code args[0]}. */
    public static void main(String[] args) throws IOException {
        Path file = Path.of(args[0]);
        Files.createDirectories(file.getParent());
        Streams streams = new Streams(InputStream.nullInputStream(), System.out, System.err, false);
        Files.writeString(file, script(Main.commandLine(streams)));
    }

    static String script(CommandLine command) {
        return AutoComplete.bash("fr", sorted(command));
    }

    /**
     * Copies a command with its options in the order of their names. Reflection finds them in an order that differs
     * between runs.
     */
    private static CommandLine sorted(CommandLine command) {
        CommandSpec original = command.getCommandSpec();
        CommandSpec copy = CommandSpec.create().name(original.name());
        copy.usageMessage().hidden(original.usageMessage().hidden());
        original.options().stream()
                .sorted(Comparator.comparing(OptionSpec::longestName))
                .forEach(option -> copy.addOption(
                        option.toBuilder().scopeType(ScopeType.LOCAL).build()));
        original.positionalParameters()
                .forEach(parameter -> copy.addPositional(parameter.toBuilder().build()));
        original.subcommands().forEach((name, subcommand) -> copy.addSubcommand(name, sorted(subcommand)));
        return new CommandLine(copy);
    }
}
