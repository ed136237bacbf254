package io.filereplication.testing;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.List;

/** Collects the log until it is closed. The simple logger looks up {@link System#err} for each line. */
public final class CapturedLog implements AutoCloseable {
    private final ByteArrayOutputStream written = new ByteArrayOutputStream();
    private final PrintStream before = System.err;

    public CapturedLog() {
        System.setErr(new PrintStream(written, true, StandardCharsets.UTF_8));
    }

    public List<String> lines() {
        return written.toString(StandardCharsets.UTF_8).lines().toList();
    }

    public List<String> warnings() {
        return lines().stream().filter(line -> line.contains(" WARN ")).toList();
    }

    @Override
    public void close() {
        System.setErr(before);
    }
}
