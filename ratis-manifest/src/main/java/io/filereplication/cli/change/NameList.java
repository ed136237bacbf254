package io.filereplication.cli.change;

import io.filereplication.Utf8;
import io.filereplication.cli.console.Paths;
import io.filereplication.cli.console.Streams;
import io.filereplication.cli.session.Spool.Sink;
import io.filereplication.config.SettingText;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Pattern;

/**
 * Reads a list of names, one at a time. The names are lines, or end with NUL as {@code find -print0} writes them.
 *
 * <p>The beginning of the list decides which separator applies. So a line break in a NUL-separated list is a part of a
 * name, and never makes two names of one. Quotes and spaces are a part of a name too, so the first lines that have them
 * around a name get a warning.
 */
public final class NameList {
    /** Linux's limit for the path of a file, twice: {@code change} lists a source and a path together. */
    static final int MAX_NAME_BYTES = 8_192;
    /** Counts empty lines too, so that every endless list ends. */
    public static final long MAX_NAMES = 50_000_000;

    private static final int BUFFER_BYTES = 64 << 10;
    private static final int MAX_WARNINGS = 10;
    /** At either end of a line, or of a side of {@code SOURCE=PATH}. */
    private static final Pattern PADDED =
            Pattern.compile("(?:^|=)[%1$s]|[%1$s](?:=|$)".formatted(SettingText.QUOTES + SettingText.BLANKS));

    private static final Pattern BLANK = Pattern.compile("[" + SettingText.BLANKS + "]+");

    private final String list;
    private final Streams streams;
    private final Sink<String> names;
    private final Sink<String> invalid;
    private final byte[] name = new byte[MAX_NAME_BYTES];
    private int length;
    private long number = 1;
    private boolean hasLines = true;
    private byte previous;
    private int warnings;

    private NameList(String list, Streams streams, Sink<String> names, Sink<String> invalid) {
        this.list = list;
        this.streams = streams;
        this.names = names;
        this.invalid = invalid;
    }

    /**
     * Reads the file {@code list}, or the standard input if {@code list} is '-'. Fails at a name that is not valid
     * UTF-8.
     */
    static void each(String list, Streams streams, Sink<String> names) throws CommandFailure, IOException {
        each(list, streams, names, name -> {
            throw ExitCode.USAGE.because(
                    "The list has the name '" + Paths.printable(name) + "', which is not valid UTF-8: leave it out");
        });
    }

    /**
     * Like the other {@code each}, but goes on after a name that is not valid UTF-8.
     *
     * @param names receives the names in their order. Empty names and blank lines are skipped
     * @param invalid receives the names that are not valid UTF-8, with U+FFFD in place of the invalid bytes
     */
    public static void each(String list, Streams streams, Sink<String> names, Sink<String> invalid)
            throws CommandFailure, IOException {
        if (list.equals(ChangeStep.STANDARD_INPUT)) {
            new NameList("the standard input", streams, names, invalid).read(streams.in());
            return;
        }
        ChangeStep.requireFile(Path.of(list));
        try (InputStream bytes = Files.newInputStream(Path.of(list))) {
            new NameList(list, streams, names, invalid).read(bytes);
        }
    }

    private void read(InputStream bytes) throws CommandFailure, IOException {
        byte[] buffer = new byte[BUFFER_BYTES];
        int filled = bytes.readNBytes(buffer, 0, buffer.length);
        for (int i = 0; i < filled; i++) {
            hasLines &= buffer[i] != 0;
        }
        for (; filled > 0; filled = bytes.readNBytes(buffer, 0, buffer.length)) {
            for (int i = 0; i < filled; i++) {
                if (!hasLines || previous != '\r' || buffer[i] != '\n') {
                    take(buffer[i]);
                }
                previous = buffer[i];
            }
        }
        if (length > 0) {
            endName();
        }
    }

    private void take(byte next) throws CommandFailure, IOException {
        if (hasLines ? next == '\n' || next == '\r' : next == 0) {
            endName();
        } else if (next == 0) {
            throw ExitCode.USAGE.because(
                    "The list begins with lines, but later has a NUL character: use one separator");
        } else if (length == MAX_NAME_BYTES) {
            throw ExitCode.USAGE.because(
                    "The list has a name of more than " + MAX_NAME_BYTES + " bytes, which begins with '"
                            + Paths.printable(new String(name, 0, 40, StandardCharsets.UTF_8))
                            + "': separate the names by line breaks or by NUL");
        } else {
            name[length++] = next;
        }
    }

    private void endName() throws CommandFailure, IOException {
        if (number > MAX_NAMES) {
            throw ExitCode.USAGE.because("The list has more than " + MAX_NAMES + " names: split it");
        }
        String text = new String(name, 0, length, StandardCharsets.UTF_8);
        text = number == 1 ? Utf8.withoutByteOrderMark(text) : text;
        text = hasLines && BLANK.matcher(text).matches() ? "" : text;
        if (hasLines && warnings < MAX_WARNINGS && PADDED.matcher(text).find()) {
            String warning = "Warning: line " + number + " of " + list + ", <" + text + ">, has quotes or spaces that"
                    + " count as a part of a name: remove them, or separate the names by NUL if they are intended";
            streams.notice(++warnings < MAX_WARNINGS ? warning : warning + ". Further lines are not checked");
        }
        if (text.indexOf('\uFFFD') >= 0 && !isUtf8()) {
            invalid.accept(text);
        } else if (!text.isEmpty()) {
            names.accept(Utf8.unlisted(text));
        }
        length = 0;
        number++;
    }

    private boolean isUtf8() {
        try {
            StandardCharsets.UTF_8.newDecoder().decode(ByteBuffer.wrap(name, 0, length));
            return true;
        } catch (CharacterCodingException e) {
            return false;
        }
    }
}
