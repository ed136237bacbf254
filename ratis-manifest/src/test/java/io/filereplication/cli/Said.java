package io.filereplication.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cli.console.Streams;
import io.filereplication.node.control.ExitCode;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.apache.ratis.thirdparty.com.google.gson.JsonObject;
import org.apache.ratis.thirdparty.com.google.gson.JsonParser;

/** The exit code and the output of a command that ran in this JVM. */
public record Said(int code, String out, String err) {
    /** Runs a command with {@code input} as its standard input. */
    public static Said run(String input, List<String> arguments) {
        return run(input, arguments, false);
    }

    public static Said run(String input, List<String> arguments, boolean isTerminal) {
        return run(new ByteArrayInputStream(input.getBytes(StandardCharsets.UTF_8)), arguments, isTerminal);
    }

    public static Said run(InputStream input, List<String> arguments, boolean isTerminal) {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        ByteArrayOutputStream err = new ByteArrayOutputStream();
        Streams streams = new Streams(
                input,
                new PrintStream(out, true, StandardCharsets.UTF_8),
                new PrintStream(err, true, StandardCharsets.UTF_8),
                isTerminal);
        int code = Main.run(streams, arguments.toArray(String[]::new));
        String messages = err.toString(StandardCharsets.UTF_8);
        // On a busy machine, any read can take long enough for this notice.
        String withoutNotice = messages.replaceFirst("\\AWaiting until this node is current.*\n", "");
        return new Said(code, out.toString(StandardCharsets.UTF_8), code == 0 ? withoutNotice : messages);
    }

    public Said succeeds() {
        assertThat(code).as("%s%s", out, err).isEqualTo(ExitCode.OK.number());
        return this;
    }

    /** The objects that a command with {@code --json} printed, one for each line. */
    public List<JsonObject> json() {
        return json(out);
    }

    public static List<JsonObject> json(String lines) {
        return lines.lines()
                .map(line -> JsonParser.parseString(line).getAsJsonObject())
                .toList();
    }
}
