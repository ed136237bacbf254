package io.filereplication.cli.console;

import java.util.concurrent.Callable;

/** A command of {@code fr} that can run. Its result is the exit code. */
public abstract class Subcommand implements Callable<Integer> {
    /** Set before {@link #call}, like the fields of the options. */
    @SuppressWarnings("NullAway.Init")
    public Streams streams;
}
