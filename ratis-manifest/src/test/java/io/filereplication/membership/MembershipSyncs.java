package io.filereplication.membership;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.config.Identity;
import io.filereplication.durability.Trace;
import io.filereplication.ids.MemberName;
import io.filereplication.log.NodeLog;
import io.filereplication.manifest.Manifest;
import io.filereplication.plugin.EmbeddedMember;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.time.ManualScheduler;
import io.filereplication.workaround.ConfigurationFileFix;
import io.filereplication.workaround.ElectionPause;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.impl.BaseStateMachine;

/** The scenarios of {@code DurabilityTest} for the files that say who a node is, and whether it may vote. */
public final class MembershipSyncs {
    private static final Duration TIMEOUT = Duration.ofMinutes(1);
    private static final NodeId SELF = NodeId.of("n1");
    private static final RaftGroupId GROUP = RaftGroupId.valueOf(new UUID(1, 2));
    private static final NodeLog LOG = NodeLog.of(SELF, null, System::nanoTime);

    private MembershipSyncs() {}

    public static void theLostLogIsAsideBeforeTheNewIdIsStored(Trace trace) throws Exception {
        trace.write("current/log_0-9", "rest");
        trace.of(() -> Identity.renew(trace.directory(), new MemberName("n1"), RaftPeerId.valueOf("n1")))
                .is("""
                mkdir lost-n1-*
                rename current lost-n1-*/current
                fsync lost-n1-*
                fsync .
                create node-id.new
                write node-id.new
                fsync node-id.new
                rename node-id.new node-id
                fsync .
                """);
        trace.of(() -> Identity.forget(trace.directory())).is("""
                delete node-id
                fsync .
                """);
    }

    public static void theMarkerOfAJoinIsDurableBeforeTheRequest(Trace trace) throws Exception {
        trace.of(() -> join(trace, /* mayChangeId= */ false)).is("""
                create joining
                fsync joining
                fsync .
                request
                """);
        trace.of(() -> join(trace, /* mayChangeId= */ true)).is("""
                create joining.new
                write joining.new
                fsync joining.new
                rename joining.new joining
                fsync .
                request
                """);
    }

    private static void join(Trace trace, boolean mayChangeId) throws IOException {
        RaftPeer self = RaftPeer.newBuilder().setId("n1").build();
        Path marker = trace.directory().resolve("joining");
        Enrollment settings =
                new Enrollment(self, new MemberName("n1"), RaftGroup.valueOf(GROUP), true, mayChangeId, marker);
        Joining joining = new Joining(
                settings,
                () -> List.of(NodeId.of("n2")),
                (member, request) -> {
                    trace.note("request");
                    return new CompletableFuture<>();
                },
                () -> false,
                new ManualScheduler(),
                LOG);
        joining.begin(/* isNew= */ true);
    }

    public static void theMarkerOfAFirstReplayIsDurable(Trace trace) throws Exception {
        FirstReplay replay = new FirstReplay(new ElectionPause());
        BaseStateMachine machine = new BaseStateMachine() {
            @Override
            public void initialize(RaftServer raft, RaftGroupId id, RaftStorage storage) throws IOException {
                super.initialize(raft, id, storage);
                replay.start(raft.getDivision(id), /* isEstablished= */ false);
            }
        };
        try (RaftServer server = onlyVoter(trace, machine)) {
            trace.ofAllThreads(server::start).madeBy("FirstReplay.start").is("""
                    create n1/raft/<uuid>/current/replaying
                    fsync n1/raft/<uuid>/current/replaying
                    fsync n1/raft/<uuid>/current
                    """);
            LocalLog log = awaitLog(server);
            long term = log.division.getInfo().getCurrentTerm();

            replay.onLeader(term + 1, 100, /* hasHistory= */ false);
            trace.of(() -> replay.check(log, true)).is("""
                    create n1/raft/<uuid>/current/replaying.tmp
                    write n1/raft/<uuid>/current/replaying.tmp
                    fsync n1/raft/<uuid>/current/replaying.tmp
                    rename n1/raft/<uuid>/current/replaying.tmp n1/raft/<uuid>/current/replaying
                    fsync n1/raft/<uuid>/current
                    """);

            replay.onLeader(term + 2, 0, /* hasHistory= */ false);
            trace.of(() -> replay.check(log, true)).is("""
                    delete n1/raft/<uuid>/current/replaying
                    fsync n1/raft/<uuid>/current
                    """);
        }
    }

    public static void thePositionOfTheLogAndRestoredFilesAreDurable(Trace trace) throws Exception {
        Files.createDirectory(trace.directory().resolve(FilePath.RESERVED_SEGMENT));
        try (RaftServer server = onlyVoter(trace, new BaseStateMachine());
                LogWitness witness = new LogWitness(SELF, trace.directory(), null, LOG)) {
            server.start();
            LocalLog log = awaitLog(server);
            trace.of(() -> {
                        witness.record(log);
                        witness.sync();
                    })
                    .is("""
                    fsync n1/raft/<uuid>/current
                    create .filereplication/log-position
                    write .filereplication/log-position
                    fsync .filereplication
                    write .filereplication/log-position
                    fdatasync .filereplication/log-position
                    """);
            trace.of(() -> witness.recordLoss(log, 100)).is("""
                    write .filereplication/log-position
                    fdatasync .filereplication/log-position
                    """);

            Path current = log.division
                    .getRaftStorage()
                    .getStorageDir()
                    .getCurrentDir()
                    .toPath();
            Files.delete(current.resolve("raft-meta.conf"));
            trace.of(() -> ConfigurationFileFix.restore(log.division)).is("""
                    create n1/raft/<uuid>/current/raft-meta.conf.restored
                    write n1/raft/<uuid>/current/raft-meta.conf.restored
                    fsync n1/raft/<uuid>/current/raft-meta.conf.restored
                    rename n1/raft/<uuid>/current/raft-meta.conf.restored n1/raft/<uuid>/current/raft-meta.conf
                    fsync n1/raft/<uuid>/current
                    """);

            Files.delete(current.resolve("raft-meta"));
            try (LogWitness restarted = new LogWitness(SELF, trace.directory(), null, LOG)) {
                trace.of(() -> restarted.restoreTerm(current)).is("""
                        create n1/raft/<uuid>/current/raft-meta.tmp
                        write n1/raft/<uuid>/current/raft-meta.tmp
                        fsync n1/raft/<uuid>/current/raft-meta.tmp
                        rename n1/raft/<uuid>/current/raft-meta.tmp n1/raft/<uuid>/current/raft-meta
                        fsync n1/raft/<uuid>/current
                        """);
            }
        }
    }

    public static void aFileGroupStoresTheMembersThatItApplies(Trace trace) throws Exception {
        EmbeddedMember member = EmbeddedMember.of("n1", trace.directory());
        try (FileReplicationNode node =
                member.nodeBuilder(RaftGroup.valueOf(GROUP, member.peer())).build()) {
            trace.ofAllThreads(() -> {
                        node.start();
                        await().atMost(Duration.ofMinutes(1))
                                .until(node.server().getDivision(GROUP).getInfo()::isLeaderReady);
                    })
                    .madeBy("ConfigurationWriteFix.apply")
                    .containing("raft-meta.conf|fsync")
                    .is("""
                    create n1/raft/<uuid>/current/raft-meta.conf.applied
                    write n1/raft/<uuid>/current/raft-meta.conf.applied
                    fsync n1/raft/<uuid>/current/raft-meta.conf.applied
                    rename n1/raft/<uuid>/current/raft-meta.conf.applied n1/raft/<uuid>/current/raft-meta.conf
                    fsync n1/raft/<uuid>/current
                    """);
        }
    }

    public static void aDamagedListOfMembersIsRenamed(Trace trace) throws Exception {
        trace.write("current/raft-meta.conf", "");

        trace.of(() -> ConfigurationFileFix.removeDamaged(trace.directory())).is("""
                rename current/raft-meta.conf current/raft-meta.conf.damaged
                fsync current
                """);
    }

    public static void thePositionNamesOnlyADurableConfiguration(Trace trace) throws Exception {
        Files.createDirectory(trace.directory().resolve(FilePath.RESERVED_SEGMENT));
        try (RaftServer server = onlyVoter(trace, new BaseStateMachine());
                LogWitness witness = new LogWitness(SELF, trace.directory(), null, LOG)) {
            server.start();
            LocalLog log = awaitLog(server);
            // Ratis 3.3.0 applies a configuration although it could not store it.
            Path file = trace.directory().resolve("n1/raft/" + GROUP.getUuid() + "/current/raft-meta.conf");
            byte[] stored = Files.readAllBytes(file);
            Files.write(file, new byte[0]);
            witness.record(log);
            assertThat(recordedConfiguration(trace)).isEqualTo(-1);

            Files.write(file, stored);
            trace.of(() -> witness.record(log)).is("""
                    fsync n1/raft/<uuid>/current
                    write .filereplication/log-position
                    """);
            assertThat(recordedConfiguration(trace)).isZero();

            long flushed = log.flushedIndex();
            try (RaftClient client = RaftClient.newBuilder()
                    .setRaftGroup(log.division.getGroup())
                    .setProperties(new RaftProperties())
                    .build()) {
                assertThat(client.io().send(Message.valueOf("entry")).getLogIndex())
                        .isGreaterThan(flushed);
            }
            trace.of(() -> witness.record(log)).is("write .filereplication/log-position");
        }
    }

    private static long recordedConfiguration(Trace trace) {
        return Objects.requireNonNull(LogWitness.read(trace.directory(), LOG)).configurationIndex();
    }

    private static RaftServer onlyVoter(Trace trace, BaseStateMachine machine) throws IOException {
        EmbeddedMember member = EmbeddedMember.of("n1", trace.directory());
        return RaftServer.newBuilder()
                .setServerId(member.peer().getId())
                .setProperties(member.properties())
                .setGroup(RaftGroup.valueOf(GROUP, member.peer()))
                .setStateMachine(machine)
                .build();
    }

    /** Waits until the server has applied its configuration, and has written {@code raft-meta.conf}. */
    private static LocalLog awaitLog(RaftServer server) throws IOException {
        RaftServer.Division division = server.getDivision(GROUP);
        await().atMost(TIMEOUT)
                .until(() ->
                        division.getInfo().isLeaderReady() && division.getInfo().getLastAppliedIndex() >= 0);
        return Objects.requireNonNull(LocalLog.of(SELF, division, new Manifest(new GroupId(GROUP.getUuid()))));
    }
}
