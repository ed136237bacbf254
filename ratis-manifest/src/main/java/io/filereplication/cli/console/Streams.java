package io.filereplication.cli.console;

import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import java.io.InputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import org.jspecify.annotations.Nullable;

/**
 * The input and output of a command.
 *
 * @param out results only
 * @param err everything else
 * @param terminal true if a person is watching; only then bars move and the screen is cleared
 */
public record Streams(InputStream in, PrintStream out, PrintStream err, boolean terminal) {
    public Streams {
        out = escaping(out);
        err = escaping(err);
    }

    /** Prints a line on the standard output. */
    public void result(Object line) {
        out.println(line);
    }

    /** Prints a line on the standard error. */
    public void notice(@Nullable String line) {
        err.println(line);
    }

    /**
     * Returns a stream that escapes control characters in printed text, so that no name or argument can control the
     * terminal.
     */
    public static PrintStream escaping(PrintStream stream) {
        return stream instanceof Escaping ? stream : new Escaping(stream);
    }

    /** Returns the stream below {@link #escaping}, for the command's own control sequences. */
    public static PrintStream unfiltered(PrintStream stream) {
        return stream instanceof Escaping escaping ? escaping.target : stream;
    }

    /**
     * Escapes control characters other than tabs and line feeds in the form of JSON, so that JSON keeps its meaning.
     */
    static String escaped(String text) {
        if (text.chars().noneMatch(Streams::isControl)) {
            return text;
        }
        StringBuilder escaped = new StringBuilder();
        text.chars()
                .forEach(c -> escaped.append(isControl(c) ? String.format("\\u%04x", c) : String.valueOf((char) c)));
        return escaped.toString();
    }

    private static boolean isControl(int c) {
        return Character.isISOControl(c) && c != '\n' && c != '\t';
    }

    /**
     * In a subclass, {@code println} and {@code printf} call {@link #print(String)}. Bytes, such as those of a file,
     * pass unchanged.
     */
    private static final class Escaping extends PrintStream {
        private final PrintStream target;

        Escaping(PrintStream target) {
            super(target, true, StandardCharsets.UTF_8);
            this.target = target;
        }

        @Override
        public void print(@Nullable String text) {
            super.print(escaped(String.valueOf(text)));
        }
    }

    /** Fails if the results could not be written. A {@code PrintStream} does not report this by itself. */
    public void requireWritten() throws CommandFailure {
        if (out.checkError()) {
            throw ExitCode.FAILED.because(
                    "The results are incomplete, because the standard output was closed or cannot be written: send them elsewhere");
        }
    }
}
