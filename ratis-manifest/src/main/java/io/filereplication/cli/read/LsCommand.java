package io.filereplication.cli.read;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.cli.console.Paths;
import io.filereplication.cli.console.Streams;
import io.filereplication.cli.session.ControlCommand;
import io.filereplication.cli.session.RegisteredFiles;
import io.filereplication.node.control.Amounts;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.Json;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "ls",
        description = {
            "Lists the registered files, sorted by path. Each line has the size, the time of registration and the path.",
            "To list the files in pages, give --limit. For each further page, also give --after with the last path of the previous page."
        })
public final class LsCommand extends ControlCommand {

    @Parameters(
            arity = "0..1",
            paramLabel = "PREFIX",
            defaultValue = "",
            description = "Lists only the paths that begin with PREFIX; default: all.")
    private String prefix = "";

    @Option(names = "--after", paramLabel = "PATH", description = "Lists only the paths after this one.")
    private @Nullable String after;

    @Option(
            names = {"-n", "--limit"},
            paramLabel = "N",
            description = "The maximum number of files to list; default: all.")
    private @Nullable Long limit;

    @Mixin
    private final LocalOption local = new LocalOption();

    public LsCommand(Streams streams) {
        super(streams);
    }

    @Override
    public Integer call() throws CommandFailure, IOException, InterruptedException {
        if (limit != null && limit < 1) {
            throw ExitCode.USAGE.because("--limit is " + limit + ": give at least 1, or leave it out for all");
        }
        if (prefix.startsWith("/")) {
            streams.notice("No path begins with '/': leave it out to list the files below " + prefix);
        }
        try (RegisteredFiles files = local.connect(this)) {
            FilePath start = after == null ? null : Paths.file(after);
            files.list(prefix, start, limit == null ? Long.MAX_VALUE : limit, this::print);
        }
        return ExitCode.OK.number();
    }

    private void print(List<FileEntry> page) throws CommandFailure {
        StringBuilder lines = new StringBuilder();
        for (FileEntry entry : page) {
            lines.append(
                            output.json
                                    ? Json.of(entry)
                                    : String.format(
                                            "%10s  %s  %s",
                                            Amounts.size(entry.sizeBytes()), entry.createdAt(), entry.path()))
                    .append('\n');
        }
        streams.out().print(lines.toString());
        streams.requireWritten();
    }
}
