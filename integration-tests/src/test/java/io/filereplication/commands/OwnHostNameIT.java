package io.filereplication.commands;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.filereplication.cluster.Commands;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/** Machines that map their own name to 127.0.1.1, as Debian and Ubuntu do. Each machine is a network namespace. */
@Tag("long")
@EnabledOnOs(value = OS.LINUX, disabledReason = "needs network namespaces")
class OwnHostNameIT {
    @TempDir
    Path home;

    /** Each of these processes keeps a namespace alive until its input ends. */
    private final List<Process> machines = new ArrayList<>();

    @AfterEach
    void removeMachines() {
        machines.forEach(Process::destroyForcibly);
    }

    @Test
    void machinesFormAGroupWithTlsEvenIfOneStartsBeforeTheOtherHasAName() throws Exception {
        Process first = newMachine("unshare --user --map-root-user --net");
        Process second = newMachine(enter(first) + " unshare --net");
        ip(first, "link add wire type veth peer name wire netns " + second.pid());
        for (Process machine : machines) {
            ip(machine, "address add 192.0.2." + (machines.indexOf(machine) + 1) + "/24 dev wire");
            ip(machine, "link set wire up");
            ip(machine, "link set lo up");
        }
        try (Commands commands = new Commands(home)) {
            commands.javaOption("-Dsun.net.inetaddr.negative.ttl=0");
            Path hostsOfFirst = commands.file("hosts-n1", "127.0.1.1 n1.example\n");
            Path hostsOfSecond = commands.file("hosts-n2", "192.0.2.1 n1.example\n127.0.1.1 n2.example\n");

            start(commands, "n1", first, hostsOfFirst);
            assertThat(log(commands, "n1"))
                    .contains("n1.example resolves to the loopback address 127.0.1.1", "listens at 0.0.0.0:6001");
            Files.writeString(hostsOfFirst, "127.0.1.1 n1.example\n192.0.2.2 n2.example\n");

            start(commands, "n2", second, hostsOfSecond, "--listen", "n2.example");
            assertThat(log(commands, "n2"))
                    .contains("listens at 127.0.1.1:6001", "cannot reach this node", "node.listen");
            commands.stop("n2");

            // With this setting, the group forms only if n1 has chosen TLS too.
            start(commands, "n2", second, hostsOfSecond, "-D", "node.tls=secret");
            commands.awaitWell("n2");
            commands.on("n1", "put", commands.file("source", "text").toString(), "a")
                    .succeeds();
            commands.awaitText("n2", "a", "text");
        }
    }

    /** Starts a node, and waits until it listens. */
    private void start(Commands commands, String name, Process machine, Path hosts, String... more) throws IOException {
        Path directory = Files.createDirectories(commands.directory(name));
        Files.deleteIfExists(directory.resolve("log"));
        Files.writeString(directory.resolve("node.properties"), """
                node.peers = n1=n1.example:6001:6002, n2=n2.example:6001:6002
                node.join = true
                node.secrets = ../secret
                node.http = off
                """);
        List<String> node = commands.command(List.of("node", "--dir", directory.toString(), "-Dnode.machine=" + name));
        node.add(1, "-Djdk.net.hosts.file=" + hosts);
        node.addAll(0, List.of(enter(machine).split(" ", -1)));
        node.addAll(List.of(more));
        commands.launch(name, node);
        commands.await(name + " is up", () -> log(commands, name).contains(" is up"));
    }

    private static String log(Commands commands, String name) throws IOException {
        return Files.readString(commands.directory(name).resolve("log"));
    }

    private Process newMachine(String unshare) throws IOException {
        Process machine = shell("command -v ip nsenter > /dev/null && exec " + unshare + " sh -c 'echo up; exec cat'");
        machines.add(machine);
        assumeTrue("up".equals(machine.inputReader().readLine()), "needs ip, nsenter and user namespaces");
        return machine;
    }

    private static String enter(Process machine) {
        return "nsenter --user --net --preserve-credentials --target " + machine.pid();
    }

    private static void ip(Process machine, String arguments) throws IOException, InterruptedException {
        Process ip = shell(enter(machine) + " ip " + arguments);
        assertThat(ip.waitFor(1, TimeUnit.MINUTES)).isTrue();
        assertThat(ip.exitValue())
                .as("ip %s: %s", arguments, ip.inputReader().readLine())
                .isZero();
    }

    private static Process shell(String command) throws IOException {
        return new ProcessBuilder("sh", "-c", "PATH=$PATH:/usr/sbin:/sbin; " + command)
                .redirectErrorStream(true)
                .start();
    }
}
