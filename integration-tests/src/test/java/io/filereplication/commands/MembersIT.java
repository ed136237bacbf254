package io.filereplication.commands;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cluster.Commands;
import io.filereplication.cluster.FaultyProxy;
import io.filereplication.testing.FreePorts;
import java.nio.file.Path;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests {@code member add} and {@code member remove} on an idle group that consists of n1. */
@Tag("long")
class MembersIT {
    @TempDir
    static Path home;

    private static Commands commands;

    @BeforeAll
    static void startOneNode() throws Exception {
        commands = new Commands(home);
        commands.start("n1", "--peer", commands.peer("n1"), "-D", "raft.server.rpc.request.timeout=500ms");
    }

    @AfterAll
    static void stopAll() throws Exception {
        commands.close();
    }

    /** Proxies stand for the published ports of a container. */
    @Test
    void aNodeBehindPublishedPortsJoinsAnIdleGroupAlthoughAnswersWereLost() throws Exception {
        int raftPort = FreePorts.next();
        int streamPort = FreePorts.next();
        try (FaultyProxy raft = new FaultyProxy("127.0.0.1:" + raftPort);
                FaultyProxy stream = new FaultyProxy("127.0.0.1:" + streamPort)) {
            String atRaft = "n2=" + raft.address() + ":";
            String n2 = atRaft + stream.address().substring("127.0.0.1:".length());
            commands.start("n2", "--join", "--peer", n2, "--listen", "127.0.0.1:" + raftPort + ":" + streamPort);
            awaitCommands("n1");
            awaitCommands("n2");
            assertThat(commands.on("n2", "status").out()).contains("not in a group yet", "'fr member add'");
            int nobody = FreePorts.next();
            // On a busy machine, n2 does not answer at its other port either for a moment.
            commands.await("only the port for files does not answer", () -> {
                Commands.Result noFiles = commands.on("n1", "member", "add", atRaft + nobody, "--wait", "1s");
                assertThat(noFiles.code()).isEqualTo(1);
                return noFiles.err().contains("n2 does not answer at 127.0.0.1:" + nobody);
            });

            // The first connection comes from the command. The next ones come from the leader and lose the answers of
            // n2.
            raft.spare(1);
            raft.inject(FaultyProxy.Fault.HALF_OPEN, 100, Integer.MAX_VALUE);
            FutureTask<Commands.Result> adding =
                    new FutureTask<>(() -> commands.on("n1", "member", "add", n2, "--json"));
            new Thread(adding, "member-add").start();
            commands.await("answers of n2 are lost", () -> raft.touched() > 0);
            raft.healByBreaking();

            assertThat(members(adding.get(120, TimeUnit.SECONDS))).isEqualTo(2);
            commands.on("n2", "put", commands.file("file", "text").toString(), "file.txt")
                    .succeeds();
            commands.awaitText("n1", "file.txt", "text");
            // If the answer to a command is lost, the user repeats the command. The repetition must succeed.
            assertThat(members(commands.on("n1", "member", "add", n2, "--json")))
                    .isEqualTo(2);
            commands.expectDeath("n2"); // A removed node may end by itself.
            assertThat(members(commands.on("n1", "member", "remove", "n2", "--json")))
                    .isEqualTo(1);
            assertThat(members(commands.on("n1", "member", "remove", "n2", "--json")))
                    .isEqualTo(1);
        }
    }

    @Test
    void aMemberThatCannotJoinIsNamedWithItsAddressAndTheCause() throws Exception {
        commands.startMembers("alone");
        awaitCommands("n1");
        awaitCommands("alone");
        String silent = "127.0.0.1:" + FreePorts.next();
        String address = commands.peer("alone").substring("alone=".length());

        refused(
                "1s",
                1,
                "n3=" + silent + ":1",
                "n3 does not answer at " + silent,
                "Connection refused",
                "Nothing was changed");
        refused("60s", 2, "n3=" + address, "is alone, not n3");
        refused("60s", 1, "alone=" + address, "alone at", "has a group of its own");
        refused("60s", 2, "n1=" + address, "n1 is already a member", "node.peers");
    }

    /** Only a silent member takes the whole {@code wait}. */
    private static void refused(String wait, int code, String member, String... sentence) throws Exception {
        Commands.Result result = commands.on("n1", "member", "add", member, "--wait", wait);
        assertThat(result.code()).isEqualTo(code);
        assertThat(result.err()).contains(sentence);
    }

    private static void awaitCommands(String id) {
        commands.await(
                id + " takes commands", () -> commands.on(id, "ls", "--local").code() == 0);
    }

    private static double members(Commands.Result result) throws Exception {
        return result.succeeds().json().get(0).get("members").getNumberValue();
    }
}
