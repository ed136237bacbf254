package io.filereplication.cli.console;

import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.plugin.FileReplicationConfigKeys;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDateTime;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.time.ZonedDateTime;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeFormatterBuilder;
import java.time.format.ResolverStyle;
import java.time.temporal.ChronoField;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.ratis.util.TimeDuration;
import picocli.CommandLine.TypeConversionException;

/**
 * Rejects command line arguments that Java could not decode.
 *
 * <p>Java decodes arguments with the charset of the locale. Without a UTF-8 locale, as in most cron jobs, each byte
 * beyond ASCII becomes U+FFFD, so {@code sensor-ä} and {@code sensor-ö} would be the same name. Under a UTF-8 locale
 * the same happens to names that are not valid UTF-8.
 */
public final class ArgumentCheck {
    private static final Path COMMAND_LINE = Path.of("/proc/self/cmdline");
    private static final String DIRECTORY = "FILEREPLICATION_DIR";
    private static final char REPLACEMENT = '\uFFFD';
    private static final int ASCII_END = 128;

    private ArgumentCheck() {}

    /**
     * Checks {@code arguments}, which must be all arguments of {@code main}, and the variable that names the node's
     * directory.
     */
    public static void requireReadable(List<String> arguments) throws CommandFailure {
        boolean utf8 = isUtf8Locale();
        String directory = System.getenv().getOrDefault(DIRECTORY, "");
        if (!utf8 && !isAscii(directory)) {
            throw notUtf8Locale("$" + DIRECTORY);
        }
        for (int i = 0; i < arguments.size(); i++) {
            String argument = arguments.get(i);
            if (isAscii(argument) || (utf8 && argument.indexOf(REPLACEMENT) < 0)) {
                continue;
            }
            byte[] typed = typed(arguments.size() - i);
            if (!utf8) {
                String shown = typed.length == 0 ? argument : new String(typed, StandardCharsets.UTF_8);
                throw notUtf8Locale("'" + Paths.printable(shown) + "'");
            }
            // The user may mean U+FFFD itself, for example to remove a file that was registered under such a name.
            if (!Arrays.equals(typed, argument.getBytes(StandardCharsets.UTF_8))) {
                throw ExitCode.USAGE.because("'" + Paths.printable(argument)
                        + "' is not valid UTF-8: choose another name; 'fr put - PATH < FILE' takes a file of any name");
            }
        }
    }

    /** Checks that Java can write all file names. A node needs this, because members can put files of any name. */
    public static void requireUtf8Locale() throws CommandFailure {
        if (!isUtf8Locale()) {
            throw ExitCode.USAGE.because(
                    "A node needs a UTF-8 locale for the names of its files: run 'export LC_ALL=C.UTF-8' first, or set this"
                            + " variable in the service manager, for example with Environment=LC_ALL=C.UTF-8");
        }
    }

    public static boolean isUtf8Locale() {
        return StandardCharsets.UTF_8.name().equalsIgnoreCase(System.getProperty("sun.jnu.encoding"));
    }

    private static boolean isAscii(String text) {
        return text.chars().allMatch(c -> c < ASCII_END);
    }

    private static CommandFailure notUtf8Locale(String what) {
        return ExitCode.USAGE.because(
                what + " cannot be read, because the locale is not UTF-8: run 'export LC_ALL=C.UTF-8' first");
    }

    /**
     * Returns the bytes of an argument. {@code fromEnd} counts from the last argument, which is 1. Empty if the
     * platform does not provide them.
     */
    private static byte[] typed(int fromEnd) {
        try {
            String[] all =
                    Files.readString(COMMAND_LINE, StandardCharsets.ISO_8859_1).split("\0", -1);
            return all[all.length - 1 - fromEnd].getBytes(StandardCharsets.ISO_8859_1);
        } catch (IOException e) {
            return new byte[0];
        }
    }

    /** Returns false if Java could not read the name of the working directory. Relative paths fail there. */
    public static boolean isWorkingDirectoryReadable() {
        try {
            return Files.isDirectory(Path.of(System.getProperty("user.dir", "")));
        } catch (InvalidPathException e) {
            return false;
        }
    }

    /**
     * Parses a duration such as {@code 500ms}, {@code 30s} or {@code 5min}, with Ratis's units. A number without a unit
     * means seconds.
     */
    public static Duration duration(String text) {
        try {
            TimeDuration duration = TimeDuration.valueOf(text.strip(), TimeUnit.SECONDS);
            if (!duration.isNegative()) {
                return Duration.ofNanos(duration.toLong(TimeUnit.NANOSECONDS));
            }
        } catch (IllegalArgumentException e) {
            // The error below says what to write.
        }
        throw new TypeConversionException("'" + text + "' is not a duration: write 500ms, 30s, 5m, 2h or 1d");
    }

    /** Parses a time as {@code date} prints it. The zone is required, because a guess could select other files. */
    public static Instant time(String text) {
        return time(text, ZoneId.systemDefault());
    }

    static Instant time(String text, ZoneId machineZone) {
        String plain = text.strip()
                .replaceAll("\\h+", " ")
                .replaceFirst("(?<=\\d),(?=\\d)", ".")
                .toUpperCase(Locale.ROOT);
        if (plain.matches("@\\d{1,11}(\\.\\d{1,9})?")) {
            return Instant.EPOCH.plus(Duration.parse("PT" + plain.substring(1) + "S"));
        }
        // The zone follows the time of day, and only the year may follow the zone.
        Matcher parts = Pattern.compile("(.*[\\dM]) ?(Z|(?<= )[A-Z]{3,5}|[+-][\\d:]+)( \\d{4}|)")
                .matcher(plain);
        try {
            if (parts.matches()) {
                LocalDateTime local = LocalDateTime.parse(parts.group(1) + parts.group(3), localTimes());
                return local.toInstant(offset(parts.group(2), local, machineZone));
            }
        } catch (DateTimeException e) {
            // The error below says what to write.
        }
        throw new TypeConversionException(
                "'" + text
                        + "' is not a time with a zone: write 2026-03-01T14:05:09.120Z or 2026-03-01T15:05+01:00, as 'date -Iseconds' does");
    }

    /** ISO 8601, and the English forms of {@code date} with 12 and 24 hours. */
    private static DateTimeFormatter localTimes() {
        return new DateTimeFormatterBuilder()
                .parseCaseInsensitive()
                .appendPattern("[uuuu-MM-dd][EEE[,] [MMM d][d MMM]][ uuuu][ ]['T'][hh:mm:ss a][HH[:mm[:ss")
                .appendFraction(ChronoField.NANO_OF_SECOND, 0, 9, true)
                .appendPattern("]]][ uuuu]")
                .toFormatter(Locale.US)
                .withResolverStyle(ResolverStyle.STRICT);
    }

    /** An abbreviation such as CST has several meanings, so only those of UTC and of the machine's zone are known. */
    private static ZoneOffset offset(String zone, LocalDateTime local, ZoneId machineZone) {
        DateTimeFormatter abbreviation = DateTimeFormatter.ofPattern("zzz", Locale.US);
        for (ZoneOffset offset : machineZone.getRules().getValidOffsets(local)) {
            if (abbreviation
                    .format(ZonedDateTime.ofStrict(local, offset, machineZone))
                    .equalsIgnoreCase(zone)) {
                return offset;
            }
        }
        return zone.equals("UTC") || zone.equals("GMT") ? ZoneOffset.UTC : ZoneOffset.of(zone);
    }

    /** Parses a size such as {@code 20MB} or {@code 1.5GiB}. */
    public static long bytes(String text) {
        try {
            return FileReplicationConfigKeys.parseSize(text).getSize();
        } catch (IllegalArgumentException e) {
            throw new TypeConversionException("'" + text + "' is not a size: write 500KB, 20MB or 1GB");
        }
    }
}
