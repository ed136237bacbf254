package io.filereplication.commands;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cluster.Commands;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/**
 * Listen addresses, and nodes that restart at another address, like pods. On Linux, all of 127.0.0.0/8 is the local
 * machine.
 */
@Tag("long")
class AddressesIT {
    @TempDir
    Path home;

    private int puts;

    @Test
    @EnabledOnOs(value = OS.LINUX, disabledReason = "needs 127.0.0.2")
    void nodesThatComeBackUnderOtherAddressesFindOneAnother() throws Exception {
        Path hosts = home.resolve("hosts");
        try (Commands commands = new Commands(home)) {
            commands.javaOption("-Djdk.net.hosts.file=" + hosts);
            // By default, Java caches resolved names for 30 s.
            commands.javaOption("-Dsun.net.inetaddr.ttl=1 -Dnetworkaddress.cache.ttl=1");
            String others = "127.0.0.1 localhost " + InetAddress.getLocalHost().getHostName() + " n1.example\n";
            Files.writeString(hosts, others + "127.0.0.1 n2.example\n");
            String[] named = {"--peer", at(commands, "n1", "n1.example"), "--peer", at(commands, "n2", "n2.example")};
            commands.start("n1", named);
            commands.start("n2", named);
            assertReplicates(commands, "n2", "n1");

            // One member gets a new address and keeps its host name. The other member keeps running.
            commands.stop("n2");
            Files.writeString(hosts, others + "127.0.0.2 n2.example\n");
            commands.start("n2", named);
            assertReplicates(commands, "n2", "n1");

            // All members get new addresses, which are in the settings.
            commands.stop("n1");
            commands.stop("n2");
            String n1 = at(commands, "n1", "127.0.0.3");
            String[] moved = {
                "--peer", n1, "--peer", at(commands, "n2", "127.0.0.3"), "--peer", at(commands, "n3", "127.0.0.3")
            };
            commands.start("n1", "--peer", moved[1], "--peer", moved[3]);
            commands.start("n2", "--peer", moved[1], "--peer", moved[3]);
            List<String> joining = new ArrayList<>(List.of(moved));
            joining.add("--join");
            commands.start("n3", joining.toArray(String[]::new));
            assertReplicates(commands, "n2", "n1");

            // The next change of members writes the new addresses to the group's configuration.
            commands.on("n1", "member", "add", moved[5]).succeeds();
            commands.stop("n1");
            commands.start("n1", "--join", "--peer", n1);
            assertReplicates(commands, "n1", "n3");
        }
    }

    private static String at(Commands commands, String id, String host) {
        return commands.peer(id).replace("127.0.0.1", host);
    }

    /** Puts a file on {@code from} and waits until {@code to} has it. */
    private void assertReplicates(Commands commands, String from, String to) throws Exception {
        String name = "file-" + puts++;
        String file = commands.file(name, name).toString();
        commands.await(
                from + " takes " + name,
                () -> commands.on(from, "put", file, name).code() == 0);
        commands.awaitText(to, name, name);
    }

    @Test
    void theAddressThatIsListenedOnIsTheOneThatIsChecked() throws Exception {
        try (Commands commands = new Commands(home);
                ServerSocket taken = new ServerSocket()) {
            taken.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
            String port = String.valueOf(taken.getLocalPort());
            // No machine has the address 192.0.2.1.
            String published = at(commands, "n1", "192.0.2.1");

            assertThat(refusal(commands, published)).contains("192.0.2.1", "node.listen");
            assertThat(refusal(commands, published, "--listen", "127.0.0.1:" + port + ":1"))
                    .contains("Cannot listen at the address 127.0.0.1:" + port);
        }
    }

    /** Starts a node with wrong arguments. Returns its output. */
    private static String refusal(Commands commands, String peer, String... more) throws Exception {
        Path log = commands.directory("n1").resolve("log");
        Files.deleteIfExists(log);
        List<String> arguments = new ArrayList<>(List.of("--peer", peer));
        arguments.addAll(List.of(more));
        commands.start("n1", arguments.toArray(String[]::new));
        assertThat(commands.awaitExit("n1")).isPositive();
        return Files.readString(log);
    }
}
