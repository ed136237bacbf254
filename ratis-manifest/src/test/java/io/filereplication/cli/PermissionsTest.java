package io.filereplication.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assumptions.assumeThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.node.control.ExitCode;
import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/**
 * A node with the umask 077 and without privileges. If root runs the test, the node's process gives up all
 * capabilities.
 */
@EnabledOnOs(value = OS.LINUX, disabledReason = "needs setgid directories, and names that are not UTF-8")
@Tag("slow")
class PermissionsTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(2);
    private static final Path SETPRIV = Path.of("/usr/bin/setpriv");
    private static final int OTHER_USER = 65_534;

    @TempDir
    static Path home;

    private static Path files;
    private static boolean isRoot;
    private static Process node;

    @BeforeAll
    static void startNode() throws Exception {
        isRoot = Files.getAttribute(home, "unix:uid").equals(0);
        assumeThat(!isRoot || Files.isExecutable(SETPRIV)).isTrue();
        files = home.resolve("files");
        chmod(write("older/file"), 0600);
        chmod(files.resolve("older"), 0700);
        chmod(files, 02775);
        Said.run("", List.of("secret", "generate", home.resolve("secret").toString()))
                .succeeds();
        List<String> command = new ArrayList<>(List.of("sh", "-c", "umask 077 && exec \"$@\"", "sh"));
        if (isRoot) {
            command.addAll(List.of(SETPRIV.toString(), "--bounding-set=-all", "--inh-caps=-all"));
        }
        command.addAll(
                List.of(Path.of(System.getProperty("java.home"), "bin", "java").toString(), "-XX:TieredStopAtLevel=1"));
        command.addAll(List.of("-cp", System.getProperty("java.class.path"), Main.class.getName()));
        command.addAll(List.of("node", "--dir", home.toString(), "--id", "n1", "--http", "off"));
        command.addAll(List.of("--peer", "n1=127.0.0.1:" + FreePorts.next() + ":" + FreePorts.next()));
        command.addAll(List.of("-D", "node.files.readers=group"));
        ProcessBuilder builder = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(home.resolve("log").toFile());
        builder.environment().put("LC_ALL", "C.UTF-8");
        node = builder.start();
        await("the node is ready")
                .atMost(TIMEOUT)
                .until(() -> !node.isAlive() || ask("status", "--check").code() == 0);
        assertThat(node.isAlive()).as(Files.readString(home.resolve("log"))).isTrue();
    }

    /** Copies the node's log to the test's output, because the temporary directory is deleted after a failure too. */
    @AfterAll
    static void stopNode() throws InterruptedException, IOException {
        if (node != null) {
            node.destroyForcibly().waitFor();
            Files.copy(home.resolve("log"), System.out);
        }
    }

    private static Said ask(String... arguments) {
        List<String> all = new ArrayList<>(List.of(arguments));
        all.addAll(List.of("--dir", home.toString()));
        return Said.run("bytes", all);
    }

    private static Path write(String name) throws IOException {
        Path file = files.resolve(name);
        Files.createDirectories(file.getParent());
        return Files.writeString(file, name);
    }

    private static void chmod(Path path, int mode) throws IOException {
        Files.setAttribute(path, "unix:mode", mode);
    }

    private static String mode(String name) throws IOException {
        return Integer.toOctalString((Integer) Files.getAttribute(files.resolve(name), "unix:mode") & 07777);
    }

    @Test
    void theGroupCanReadEveryFileAndTheRootKeepsItsOtherBits() throws Exception {
        ask("put", "-", "new/file").succeeds();
        chmod(write("placed/file"), 0600);
        chmod(files.resolve("placed"), 0700);
        ask("register", "placed/").succeeds();

        assertThat(mode("")).isEqualTo("2770");
        assertThat(List.of(mode("new"), mode("new/file"))).containsExactly("2750", "440");
        assertThat(List.of(mode("placed"), mode("placed/file"))).containsExactly("750", "440");
        await().atMost(TIMEOUT)
                .until(() -> mode("older").equals("750") && mode("older/file").equals("640"));
        assertThat(mode(".filereplication")).endsWith("700");
    }

    @Test
    void aNewDirectoryOfViewsAdmitsTheReadersOfTheRoot() throws Exception {
        ask("put", "-", "shown/file").succeeds();
        Path followed = home.resolve("followed");
        Path existing = Files.createDirectory(home.resolve("existing"));
        chmod(existing, 0711);

        ask("view", "shown/", home.resolve("view").toString()).succeeds();
        follow(followed);
        follow(existing);

        assertThat(List.of(mode("../view"), mode("../view/shown"))).containsExactly("770", "700");
        assertThat(List.of(mode("../followed"), mode("../followed/current"))).containsExactly("770", "700");
        assertThat(List.of(mode("../existing"), mode("../existing/current"))).containsExactly("711", "700");
    }

    /** Runs {@code view --follow} until it has made a view. */
    private static void follow(Path directory) throws InterruptedException {
        Thread command = new Thread(() -> ask("view", "shown/", directory.toString(), "--follow"));
        command.start();
        try {
            await().atMost(TIMEOUT).until(() -> Files.exists(directory.resolve("current")));
        } finally {
            command.interrupt();
            command.join(TIMEOUT.toMillis());
        }
    }

    @Test
    void walksNameAndPassUnreadableDirectoriesAndImpossibleNames() throws Exception {
        write("walk/good");
        write("walk/back\\slash");
        Path closed = write("walk/closed/file").getParent();
        Path listable = write("walk/listable/file").getParent();
        String latin = "walk/$(printf 'latin\\344')";
        shell("echo x > " + latin);
        chmod(closed, 0);
        chmod(listable, 0400);
        try {
            Said verified = ask("verify", "walk/").succeeds();
            Said registered = ask("register", "walk/");

            assertThat(verified.out()).contains("walk/good: unregistered");
            assertThat(registered.code()).isEqualTo(ExitCode.NOT_FOUND.number());
            assertThat(registered.out()).contains("1 file is newly registered, 4 could not be registered");
            assertThat(List.of(verified.out(), registered.out()))
                    .allSatisfy(out -> assertThat(out)
                            .contains("chmod u+rwx " + closed.toRealPath(), "chmod u+rwx " + listable.toRealPath())
                            .contains("walk/back\\slash", "walk/latin\uFFFD"));
        } finally {
            chmod(closed, 0700);
            chmod(listable, 0700);
            shell("rm " + latin);
        }
    }

    /** Java cannot name a file whose name is not UTF-8. */
    private static void shell(String command) throws Exception {
        assertThat(new ProcessBuilder("sh", "-c", command)
                        .directory(files.toFile())
                        .start()
                        .waitFor())
                .isZero();
    }

    @Test
    void aFileThatCouldNotBeDeletedIsNotRegistered() throws Exception {
        Path directory = write("fixed/file").getParent();
        chmod(directory, 0555);
        try {
            Said refused = ask("register", "fixed/");

            assertThat(refused.code()).isEqualTo(ExitCode.NOT_FOUND.number());
            assertThat(refused.out()).contains("fixed/file is not registered", "chmod u+rwx");
        } finally {
            chmod(directory, 0755);
        }
    }

    @Test
    @Tag("root")
    void filesOfAnotherUserAreRefusedWithTheChown() throws Exception {
        assumeThat(isRoot).as("only root can give files away").isTrue();
        Path secret = write("foreign/secret");
        chmod(secret, 0600);
        Path directory = write("foreign/directory/file").getParent();
        chmod(directory, 0755);
        Files.setAttribute(secret, "unix:uid", OTHER_USER);
        Files.setAttribute(directory, "unix:uid", OTHER_USER);

        Said refused = ask("register", "foreign/");

        assertThat(refused.code()).isEqualTo(ExitCode.NOT_FOUND.number());
        assertThat(refused.out())
                .contains("chown root " + secret.toRealPath(), "chown -R root " + directory.toRealPath());
        assertThat(ask("ls", "foreign/").out()).isEmpty();
    }

    @Test
    void aDeleteThatTheDiskRefusesIsAProblemUntilTheFileIsGone() throws Exception {
        ask("put", "-", "stuck/file").succeeds();
        chmod(files.resolve("stuck"), 0400);
        try {
            ask("rm", "stuck/file").succeeds();
            await().atMost(TIMEOUT)
                    .untilAsserted(() -> assertThat(ask("status").out())
                            .contains("cannot be removed from this disk: 1, such as stuck/file", "chmod u+rwx"));
            assertThat(ask("status", "--check").code()).isEqualTo(ExitCode.NOT_WELL.number());
        } finally {
            chmod(files.resolve("stuck"), 0700);
        }
        ask("catch-up").succeeds();

        await().atMost(TIMEOUT).until(() -> ask("status", "--check").code() == 0);
        assertThat(files.resolve("stuck/file")).doesNotExist();
    }
}
