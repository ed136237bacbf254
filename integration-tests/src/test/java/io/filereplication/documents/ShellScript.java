package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cluster.CommandServer;
import io.filereplication.cluster.Commands;
import io.filereplication.cluster.Jvm;
import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Runs shell blocks of a document as one script, in a temporary directory and with free ports. The script ends at the
 * first command that fails, or when a node dies. The command {@code fr} is in the path, and uses a
 * {@link CommandServer}. Nodes that the script has started end with the script.
 */
final class ShellScript implements AutoCloseable {
    /** A port in the documents, such as 6203: 6, number of the node, 0, number of the port. */
    private static final Pattern PORT = Pattern.compile("\\b6[1-9]0[1-9]\\b");

    /** Ends a script that hangs. */
    private static final long TIMEOUT_MINUTES = 20;

    private final Path home;
    private final String documented;
    private final Path cluster;
    /** Contains the program {@code java} of the script. */
    private final Path programs;

    private final Map<String, String> ports = new HashMap<>();
    private final StringBuilder script = new StringBuilder("""
            set -euo pipefail
            trap 'kill -9 $(jobs -pr) 2> /dev/null || true; wait' EXIT
            # The documents poll with sleep. A node that has died would keep them waiting.
            sleep() {
              jobs > "$0.jobs"
              if grep ' Exit [0-9]' "$0.jobs"; then tail -n 20 -- */log; exit 1; fi
              command sleep "$@"
            }
            """);

    /** Replaces the directory {@code documented} in all commands with a directory below {@code home}. */
    ShellScript(Path home, String documented) {
        this.home = home;
        this.documented = documented;
        this.cluster = home.resolve("cluster");
        this.programs = home.resolve("programs");
    }

    /** The directory that the script works in. */
    Path cluster() {
        return cluster;
    }

    ShellScript add(Documents.Block block) {
        return add(block.toString(), block.text());
    }

    ShellScript add(String name, String commands) {
        script.append("echo '# ").append(name).append("'\n").append(commands);
        return this;
    }

    /** Replaces the document's ports and directory in {@code text} with those of this script. */
    String here(String text) {
        Matcher port = PORT.matcher(text);
        return port.replaceAll(
                        found -> ports.computeIfAbsent(found.group(), each -> Integer.toString(FreePorts.next())))
                .replace(documented, cluster.toString());
    }

    /** Runs the script with {@code shell} in the repository's root. Returns its output. Fails if the script fails. */
    String run(String... shell) throws IOException, InterruptedException {
        CommandServer.install(Files.createDirectory(programs));
        Path said = home.resolve("said");
        List<String> command = new ArrayList<>(List.of(shell));
        command.add(Files.writeString(home.resolve("script"), here(script.toString()))
                .toString());
        ProcessBuilder builder = new ProcessBuilder(command)
                .directory(Documents.root().toFile())
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(said.toFile()));
        builder.environment().put("JDK_JAVA_OPTIONS", Jvm.OPTIONS);
        builder.environment().remove("JAVA_HOME");
        builder.environment().merge("PATH", programs + ":" + install(), (path, ours) -> ours + ":" + path);
        Process process = builder.start();
        boolean ended = process.waitFor(TIMEOUT_MINUTES, TimeUnit.MINUTES);
        if (!ended) {
            process.descendants().forEach(ProcessHandle::destroyForcibly);
            process.destroyForcibly();
        }

        String output = Files.readString(said);
        assertThat(ended).as(output).isTrue();
        assertThat(process.exitValue()).as(output).isZero();
        return output;
    }

    /** Puts {@code fr} and its jar where they are in an installation. Returns the directory of {@code fr}. */
    private Path install() throws IOException, InterruptedException {
        Path module = Documents.root().resolve("ratis-manifest");
        Path commands = Files.createDirectories(home.resolve("installation/bin"));
        Path libraries = Files.createDirectories(home.resolve("installation/lib"));
        Files.copy(
                module.resolve("src/distribution/bin/fr"), commands.resolve("fr"), StandardCopyOption.COPY_ATTRIBUTES);
        Files.createSymbolicLink(libraries.resolve("file-replication.jar"), Commands.archivedJar());
        return commands;
    }

    @Override
    public void close() throws IOException {
        CommandServer.endAll(programs);
    }
}
