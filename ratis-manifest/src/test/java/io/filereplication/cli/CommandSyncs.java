package io.filereplication.cli;

import static org.awaitility.Awaitility.await;

import io.filereplication.disk.Names;
import io.filereplication.durability.Trace;
import io.filereplication.plugin.EmbeddedMember;
import io.filereplication.plugin.FileReplicationServer;
import java.time.Duration;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;

/** The scenarios of {@code DurabilityTest} for commands, and for the start of the server that they need. */
public final class CommandSyncs {
    private static final Duration TIMEOUT = Duration.ofMinutes(1);

    private CommandSyncs() {}

    public static void aNewSecretIsDurable(Trace trace) throws Exception {
        trace.of(() -> fr("secret", "generate", trace.directory().resolve("secret")))
                .is("""
                create secret
                write secret
                fsync secret
                fsync .
                """);
    }

    public static void theFilesOfAServerOfGetAndOfARecoveryAreDurable(Trace trace) throws Exception {
        EmbeddedMember member = EmbeddedMember.of("n1", trace.directory());
        RaftGroup group = RaftGroup.valueOf(RaftGroupId.randomId(), member.peer());
        Trace.Calls life = trace.ofAllThreads(() -> {
            try (FileReplicationServer server = member.builder(group).build()) {
                server.start();
                await().atMost(TIMEOUT).untilAsserted(() -> fr("status", "--check", "--dir", member.data()));
                fr("put", trace.write("source", "bytes"), "d/a", "--dir", member.data());
                fr("get", "d/a", trace.directory().resolve("one"), "--wait", "1m", "--dir", member.data());
                fr("get", "-r", "d/", trace.directory().resolve("tree"), "--dir", member.data());
            }
        });
        life.madeBy("GroupTable.mark").is("""
                create n1/raft/<uuid>/file-group
                fsync n1/raft/<uuid>/file-group
                fsync n1/raft/<uuid>
                """);
        life.madeBy("ControlDirectory.store").is("""
                create n1/data/control.properties.new
                write n1/data/control.properties.new
                fsync n1/data/control.properties.new
                rename n1/data/control.properties.new n1/data/control.properties
                fsync n1/data
                """);
        life.containing("\\.partial").is("""
                create .fr-*.partial
                write .fr-*.partial
                fsync .fr-*.partial
                rename .fr-*.partial one
                create tree/.fr-*.partial
                write tree/.fr-*.partial
                fsync tree/.fr-*.partial
                rename tree/.fr-*.partial tree/a
                """);

        trace.write("n1/data/files/" + Names.inKept("ab".repeat(32) + "-" + "cd".repeat(8)), "without a log entry");
        Trace.Action recover = () -> fr("member", "recover", "--force", "--dir", member.data());
        String savingAndCommit = "^(mkdir|link|fsync) n1/data/|rename .*/current/raft-meta ";
        trace.of(recover)
                .madeBy("Survivor.save|LogReplacement.commit")
                .containing(savingAndCommit)
                .is("""
                mkdir n1/data/files/.filereplication/unclaimed
                link n1/data/files/.filereplication/kept/* n1/data/files/.filereplication/unclaimed/*
                fsync n1/data/files/.filereplication/unclaimed
                fsync n1/data/files/.filereplication
                rename n1/raft/<uuid>/current/raft-meta n1/raft/<uuid>/before-recovery-*/current/raft-meta
                """);
        // The second recovery finds the link, and copies the file.
        trace.of(recover)
                .madeBy("Survivor.save|LogReplacement.commit")
                .containing(savingAndCommit)
                .is("""
                fsync n1/data/files/.filereplication/unclaimed/*
                fsync n1/data/files/.filereplication/unclaimed
                fsync n1/data/files/.filereplication
                rename n1/raft/<uuid>/current/raft-meta n1/raft/<uuid>/before-recovery-*/current/raft-meta
                """);
    }

    private static void fr(Object... words) {
        Said.run("", Stream.of(words).map(Object::toString).toList()).succeeds();
    }
}
