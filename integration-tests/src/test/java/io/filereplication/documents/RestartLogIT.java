package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cluster.Jvm;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Checks the complete log of a {@link RollingRestart}, with the log levels of the manual. */
@Tag("long")
class RestartLogIT {
    private static final Pattern LOGGER = Pattern.compile("<logger name=\"(.+?)\" level=\"(\\w+)\"/>");
    private static final Pattern LINE = Pattern.compile("(?m)^\\S+ (INFO|WARN|ERROR) (\\S+) - (.*)");
    /**
     * These warnings report that several seconds have passed without progress, which is true on an overloaded machine.
     */
    private static final Pattern OVERLOAD = Pattern.compile(
            "The disk of .* hangs|A port is blocked|did not close within"
                    + "|still run.* after .*close|shutdown timeout|Failed to shut down EventLoopGroup|is not yet completed in"
                    + "|JvmPauseMonitor|JVM pause|Unexpected long sleep|Lost leadership|^Follower .*lastRpc|Failed to recognize");

    private static String manual;
    private static String log;

    private record Line(String level, String logger, String message) {
        boolean isOurs() {
            return logger.startsWith("io.filereplication.");
        }

        boolean isInManual() {
            return manual.contains("`" + logger.substring(logger.lastIndexOf('.') + 1) + "`");
        }
    }

    @BeforeAll
    static void restartEachServer(@TempDir Path directory) throws Exception {
        String page = Documents.read("docs/operations.md");
        int section = page.indexOf("\n## Logging");
        manual = page.substring(section, page.indexOf("\n#", section + 1));
        Path file = directory.resolve("log");
        Process servers = new ProcessBuilder(command(directory))
                .redirectErrorStream(true)
                .redirectOutput(file.toFile())
                .start();
        try {
            assertThat(servers.waitFor(10, TimeUnit.MINUTES)).isTrue();
        } finally {
            servers.destroyForcibly().waitFor(1, TimeUnit.MINUTES);
            log = Files.readString(file, StandardCharsets.ISO_8859_1);
            System.out.println(log);
        }
        assertThat(servers.exitValue()).isZero();
    }

    /** Translates the manual's configuration for the simple logger. */
    private static List<String> command(Path directory) {
        Stream<String> settings = Stream.concat(
                Stream.of("defaultLogLevel=info", "showShortLogName=false", "showThreadName=false"),
                LOGGER.matcher(manual).results().map(logger -> "log." + logger.group(1) + "=" + logger.group(2)));
        return Jvm.command(Stream.concat(
                        settings.map(setting -> "-Dorg.slf4j.simpleLogger." + setting),
                        Stream.of(RollingRestart.class.getName(), directory.toString()))
                .toArray(String[]::new));
    }

    /** The log of each of the three restarts. */
    private static List<String> restarts() {
        String all = log.substring(0, log.indexOf(RollingRestart.WRONG_SECRET));
        return List.of(all.split(RollingRestart.RESTART, -1)).subList(1, 4);
    }

    private static List<Line> lines(String text) {
        return LINE.matcher(text)
                .results()
                .map(line -> new Line(line.group(1), line.group(2), line.group(3)))
                .toList();
    }

    private static List<Line> warnings(String text) {
        return lines(text).stream()
                .filter(line -> !line.level().equals("INFO"))
                .filter(line -> !OVERLOAD.matcher(line.message()).find())
                .toList();
    }

    @Test
    void theLibraryDoesNotWarn() {
        assertThat(warnings(String.join("", restarts())))
                .filteredOn(Line::isOurs)
                .isEmpty();
    }

    /** Ratis also warns of many rare races, so only a logger that warns in all three restarts fails this test. */
    @Test
    void theManualHidesOrNamesTheWarningsOfRatis() {
        List<Line> unexplained = new ArrayList<>(warnings(log));
        unexplained.removeIf(line -> line.isOurs() || line.isInManual());
        for (String restart : restarts()) {
            List<String> loggers = warnings(restart).stream().map(Line::logger).toList();
            unexplained.removeIf(line -> !loggers.contains(line.logger()));
        }

        assertThat(unexplained).isEmpty();
    }

    @Test
    void aNewLeaderIsLogged() {
        assertThat(Pattern.compile("the leader is (n\\d)")
                        .matcher(log)
                        .results()
                        .map(line -> line.group(1))
                        .distinct())
                .hasSizeGreaterThan(1);
    }

    @Test
    void aWrongSecretIsAWarning() {
        assertThat(warnings(log.substring(log.indexOf(RollingRestart.WRONG_SECRET))))
                .anyMatch(line -> line.isOurs() && line.message().contains("another secret"));
    }
}
