import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.PathMatcher;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Runs the commands of the README in the current directory as they are written, but with free ports. .ci/example starts
 * this program in its copy of each example, and names the jar of {@code fr} in the variable {@code FR_JAR}.
 *
 * <p>The arguments are the URL that reports the readiness of the README's server, and a text that the README's requests
 * must print. A third argument {@code --skip-demo} leaves out the demo.
 */
public final class ReadmeCheck {
    private static final Duration TIMEOUT = Duration.ofMinutes(15);
    private static final Duration START_TIMEOUT = Duration.ofMinutes(3);

    /** A console block with its output, an indented block, or a command within a sentence. */
    private static final Pattern COMMANDS =
            Pattern.compile("(?m)^```console\n\\$ (.*)\n([^`]*)```|((?:^ {4}.*\n)+)|`((?:mvn|fr) [^`]*)`");
    /** The block before these words starts the server, and does not return. */
    private static final String OTHER_TERMINAL = "\nIn another terminal";
    /** .ci/example has installed the library in a temporary repository instead. */
    private static final String INSTALL = "mvn -B -ntp -q -Plibrary install";

    /** Java's own warnings, and those of java.util.logging. The lines of SLF4J have WARN. */
    private static final String WARNING = "WARNING: ";

    private static final Pattern PORT = Pattern.compile("\\b[678]0\\d\\d\\b");
    private static final String PRELUDE = """
            set -euo pipefail
            export SERVER_PORT=8080 # Spring's default
            curl() { command curl --silent --show-error --fail --noproxy '*' --max-time 120 "$@"; }
            fr() { java --sun-misc-unsafe-memory-access=allow -jar "$FR_JAR" "$@"; } # as bin/fr
            """;

    private final Path directory = Files.createTempDirectory(Path.of("..").toRealPath(), "readme");
    private final Map<String, String> ports = new HashMap<>();

    private ReadmeCheck() throws IOException {}

    public static void main(String[] args) throws Exception {
        Runtime.getRuntime().addShutdownHook(new Thread(ReadmeCheck::killChildren));
        new ReadmeCheck().run(args[0], args[1], List.of(args).contains("--skip-demo"));
    }

    private void run(String readinessUrl, String expected, boolean skipsDemo) throws Exception {
        String readme = Files.readString(Path.of("README.md"));
        StringBuilder responses = new StringBuilder();
        for (MatchResult found : COMMANDS.matcher(readme).results().toList()) {
            if (found.group(1) != null) {
                if (skipsDemo) {
                    continue;
                }
                Shell demo = start(found.group(1));
                String output = withoutNumbers(demo.finish());
                demo.require(withoutNumbers(found.group(2)).lines().allMatch(output::contains), "print other lines");
            } else if (found.group(4) != null) {
                if (!found.group(4).equals(INSTALL)) {
                    start(found.group(4)).finish();
                }
            } else if (readme.startsWith(OTHER_TERMINAL, found.end())) {
                awaitReady(start(found.group(3)), readinessUrl);
            } else {
                responses.append(start(found.group(3)).finish());
            }
        }
        if (!responses.toString().contains(expected)) {
            throw new AssertionError("The README's requests have not printed " + expected + ", but:\n" + responses);
        }
        requireNoWarnings();
    }

    /** Reads the output of all commands, and the logs of the demo's servers. */
    private void requireNoWarnings() throws IOException {
        PathMatcher ofDemo = directory.getFileSystem().getPathMatcher("glob:target/cluster*/*.log");
        try (Stream<Path> outputs =
                        Files.list(directory).filter(file -> file.toString().endsWith(".log"));
                Stream<Path> logs = Files.walk(Path.of("target"), 2).filter(ofDemo::matches)) {
            for (Path log : Stream.concat(outputs, logs).toList()) {
                String text = Files.readString(log, StandardCharsets.ISO_8859_1);
                if (text.contains(WARNING)) {
                    throw new AssertionError("Java has warned in " + log + ":\n" + text);
                }
            }
        }
    }

    /** The directory, the leader and the times of a demo differ between runs, and Maven prints escape sequences. */
    private static String withoutNumbers(String text) {
        return text.replace("\033[0m", "").replaceAll("(?<=cluster|\\bn|after )[\\d.]*\\d", "");
    }

    private void awaitReady(Shell server, String url) throws Exception {
        Instant deadline = Instant.now().plus(START_TIMEOUT);
        while (start("curl " + url).process().waitFor() != 0) {
            server.require(!server.process().waitFor(300, TimeUnit.MILLISECONDS), "have ended");
            server.require(Instant.now().isBefore(deadline), "start a server that does not become ready");
        }
    }

    private Shell start(String commands) throws IOException {
        String script = PORT.matcher(PRELUDE + commands).replaceAll(port -> freePortFor(port.group()));
        Path log = Files.createTempFile(directory, "output", ".log");
        ProcessBuilder builder = new ProcessBuilder("bash", "-c", script)
                .redirectErrorStream(true)
                .redirectOutput(log.toFile());
        // Tomcat and DuckDB leave temporary files behind. The other options make a JVM start faster.
        String options = "-Djava.io.tmpdir=" + directory + " -XX:TieredStopAtLevel=1 -XX:+UseSerialGC";
        builder.environment().put("JDK_JAVA_OPTIONS", options);
        return new Shell(commands, builder.start(), log);
    }

    private String freePortFor(String documented) {
        while (!ports.containsKey(documented)) {
            try (ServerSocket socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
                String port = Integer.toString(socket.getLocalPort());
                if (!ports.containsValue(port)) {
                    ports.put(documented, port);
                }
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
        return ports.get(documented);
    }

    private static void killChildren() {
        List<ProcessHandle> children = ProcessHandle.current().descendants().toList();
        children.forEach(ProcessHandle::destroyForcibly);
        children.forEach(child ->
                child.onExit().completeOnTimeout(child, 10, TimeUnit.SECONDS).join());
    }

    private record Shell(String commands, Process process, Path log) {
        /** Waits until the commands have succeeded, and returns their output. */
        String finish() throws Exception {
            require(process.waitFor(TIMEOUT.toSeconds(), TimeUnit.SECONDS), "do not end");
            require(process.exitValue() == 0, "have failed");
            return Files.readString(log);
        }

        void require(boolean condition, String failure) throws IOException {
            if (!condition) {
                throw new AssertionError(
                        "These commands of the README %s:\n%s\n%s".formatted(failure, commands, Files.readString(log)));
            }
        }
    }
}
