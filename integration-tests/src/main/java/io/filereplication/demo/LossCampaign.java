package io.filereplication.demo;

import io.filereplication.cluster.Commands;
import io.filereplication.cluster.TestCluster;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * The losses campaign: {@code mvn -B -ntp -q -Pdemo -Ddemo.class=LossCampaign -Ddemo.args=200 verify}. As soon as a
 * {@code put} returns, its origin is killed and loses its files. Every tenth time, the origin also loses its Raft log,
 * and a new member replaces it. No file may be lost.
 */
public final class LossCampaign {
    private static final int REPLACED_EVERY = 10;

    private final PrintStream out;

    LossCampaign(PrintStream out) {
        this.out = out;
    }

    public static void main(String[] arguments) throws Exception {
        int lost = new LossCampaign(System.out)
                .run(Demo.temporaryCluster(), Integer.parseInt(arguments[0]), REPLACED_EVERY);
        System.exit(lost == 0 ? 0 : 1);
    }

    /** Runs the campaign {@code times} times. Returns the number of lost files. */
    int run(Commands nodes, int times, int replacedEvery) throws IOException, InterruptedException {
        List<String> members = new ArrayList<>(List.of("n1", "n2", "n3"));
        int lost = 0;

        for (String id : members) {
            nodes.startAmong(members, id, Demo.TLS);
        }
        nodes.awaitWell(members.get(0));
        for (int i = 1; i <= times; i++) {
            String origin = members.get(i % members.size());
            String other = members.get((i + 1) % members.size());
            String text = "file " + i + " of " + origin;
            Path source = Files.writeString(nodes.home().resolve("source"), text);
            nodes.on(origin, "put", source.toString(), "f/" + i).succeeds();
            nodes.kill(origin);
            TestCluster.wipe(nodes.directory(origin).resolve("files"));
            if (!nodes.on(other, "get", "f/" + i, "-", "--wait", "60s")
                    .succeeds()
                    .out()
                    .equals(text)) {
                out.println("LOST: " + text);
                lost++;
            }
            if (i % replacedEvery == 0) {
                TestCluster.wipe(nodes.directory(origin));
                String next = "n" + (3 + i / replacedEvery);
                nodes.on(other, "member", "remove", origin, "--wait", "60s").succeeds();
                nodes.startAmong(List.of(next), next, "--join", Demo.TLS);
                nodes.on(other, "member", "add", nodes.peer(next), "--wait", "60s")
                        .succeeds();
                members.set(members.indexOf(origin), next);
            } else {
                nodes.startAmong(members, origin, Demo.TLS);
                nodes.await(
                        origin + " accepts its new storage root",
                        () -> nodes.on(origin, "verify", "--accept").code() == 0);
            }
            nodes.awaitWell(other);
            if (i % REPLACED_EVERY == 0) {
                out.println(i + " losses of a disk, " + lost + " lost files");
            }
        }
        for (String member : members) {
            nodes.on(member, "verify").succeeds();
        }
        out.println(times + " times a file was put and its origin lost its disk at once. Files lost: " + lost);
        return lost;
    }
}
