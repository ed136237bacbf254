package io.filereplication.cli;

import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import java.io.InputStream;
import java.io.PrintStream;

/**
 * The input and output of a command.
 *
 * @param out results only
 * @param err everything else
 * @param terminal true if a person is watching; only then bars move and the screen is cleared
 */
record Streams(InputStream in, PrintStream out, PrintStream err, boolean terminal) {

    /** Fails if the results could not be written. A {@code PrintStream} does not report this by itself. */
    void requireWritten() throws CommandFailure {
        if (out.checkError()) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The results are incomplete, because the standard output was closed or cannot be written: send them elsewhere");
        }
    }
}
