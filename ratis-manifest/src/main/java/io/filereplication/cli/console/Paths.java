package io.filereplication.cli.console;

import io.filereplication.FilePath;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import java.util.regex.Pattern;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/** Converts file paths between arguments and messages. */
public final class Paths {
    private static final Pattern CONTROL = Pattern.compile("\\p{Cc}");

    private Paths() {}

    public static FilePath file(String path) throws CommandFailure {
        try {
            return FilePath.of(path);
        } catch (IllegalArgumentException e) {
            throw ExitCode.USAGE.because(e.getMessage() + ". Choose another path", e);
        }
    }

    public static ByteString bytes(String path) throws CommandFailure {
        return ByteString.copyFrom(file(path).toUtf8());
    }

    /** Returns a printable path. If the bytes are not a valid path, control characters are replaced. */
    public static String printable(ByteString utf8) {
        try {
            return FilePath.ofUtf8(utf8.toByteArray()).toString();
        } catch (IllegalArgumentException e) {
            return printable(utf8.toStringUtf8());
        }
    }

    /**
     * Returns {@code text} with its control characters replaced. The text may come from an untrusted source and must
     * not control the terminal.
     */
    public static String printable(String text) {
        return CONTROL.matcher(text).replaceAll("?");
    }
}
