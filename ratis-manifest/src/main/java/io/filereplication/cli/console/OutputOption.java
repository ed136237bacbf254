package io.filereplication.cli.console;

import picocli.CommandLine.Option;

/** The options for a command's output. */
public final class OutputOption {
    @Option(names = "--json", description = "Prints results as JSON, one object per line, and no progress.")
    public boolean json;

    @Option(
            names = {"-q", "--quiet"},
            description = "Hides progress, and the lines that say what was changed.")
    public boolean quiet;

    @Option(names = "--verbose", description = "Prints the log, and the stack trace of a failure.")
    boolean verbose;

    public Progress progress(Streams streams) {
        if (json || quiet) {
            return Progress.NONE;
        }
        return streams.terminal() ? new BarProgress(streams.err()) : new LineProgress(streams.err(), System::nanoTime);
    }
}
