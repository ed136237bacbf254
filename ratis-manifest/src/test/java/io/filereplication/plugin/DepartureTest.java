package io.filereplication.plugin;

import static io.filereplication.plugin.LocalCluster.addGroup;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FileEvents;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.NodeId;
import io.filereplication.beside.ApplicationLog;
import io.filereplication.disk.Trees;
import io.filereplication.manifest.LogEntries;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.RaftDirectory;
import io.filereplication.membership.LogWitness;
import io.filereplication.plugin.MemberChangeException.Kind;
import io.filereplication.testing.Modes;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.TimeDuration;
import org.apache.ratis.util.function.CheckedRunnable;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The files of a group that has left a server. {@code GroupCampaignIT} searches for further cases. */
@Timeout(600)
@Tag("slow")
class DepartureTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(2);
    /** Longer than any wait of a test. */
    private static final TimeDuration LONG = TimeDuration.valueOf(3, TimeUnit.MINUTES);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final Path directory = cluster.directory();
    private final List<Host> hosts = new ArrayList<>();
    private final RaftGroupId id = cluster.id();

    @Test
    void deletingTheFilesOfOneGroupSparesTheSecretAndTheOtherGroups() throws Exception {
        Host host = new Host();
        RaftGroupId other = RaftGroupId.randomId();
        host.builder.setGroup(RaftGroup.valueOf(id, host.member.peer()));
        host.start().add(other, host);
        host.put(id, "deleted");
        host.put(other, "kept");
        host.assertDeletionIsRejected(Kind.INVALID, "still has " + id);

        host.remove(id);
        host.server.deleteFiles(id, TIMEOUT);
        host.server.deleteFiles(id, Duration.ZERO);

        assertThat(host.member.data().toFile().list()).containsExactlyInAnyOrder("secret", "groups");
        host.awaitFile(other, "kept");
        host.remove(other);
        host.server.deleteFiles(other, TIMEOUT);
        assertThat(host.member.raft()).isEmptyDirectory();
        assertThat(host.member.data().resolve("groups")).isEmptyDirectory();

        host.add(id, host);
        host.put(id, "new");
        assertThat(host.server.files(id).get(FilePath.of("deleted"))).isNull();
        host.server.close();
        assertThatIllegalStateException().isThrownBy(() -> host.server.deleteFiles(other, TIMEOUT));
    }

    @Test
    void abandonedPartsRejectPutsAndKeepTheirFiles() throws Exception {
        Host host = new Host();
        host.start().add(id, host);
        host.put(id, "kept");
        ReplicatedGroup earlier = host.server.group(id);

        earlier.parts().beside().orElseThrow().hosted.abandonParts();

        Path source = cluster.source("rejected");
        assertThatThrownBy(() -> earlier.files().put(FilePath.of("rejected"), source, Attributes.NONE))
                .hasMessageContaining("closed");
        host.remove(id);
        host.add(id, host);
        host.awaitFile(id, "kept");
        assertThat(host.server.files(id).get(FilePath.of("rejected"))).isNull();
    }

    @Test
    void aGroupThatIsAddedWhileEarlierFilesStartDoesNotShowThem() throws Exception {
        Host host = new Host();
        RaftPeer absent = cluster.member("absent").peer();
        RaftGroupId slow = RaftGroupId.randomId();
        CompletableFuture<StateMachine> ofSlow = new CompletableFuture<>();
        host.builder.setStateMachineRegistry(group -> group.equals(slow) ? ofSlow.join() : new BaseStateMachine());
        host.start().add(id, host);
        host.put(id, "earlier");
        HostedGroup hosted = host.server.group(id).parts().beside().orElseThrow().hosted;
        host.remove(id);
        host.awaitSetAside();

        ReplicatedGroup earlier;
        CompletableFuture<?> addition;
        try {
            var _ = host.addAsync(RaftGroup.valueOf(slow));
            hosted.owner().recall(hosted, List.of(absent));
            await().atMost(TIMEOUT)
                    .untilAsserted(
                            () -> assertThat(host.server.server().getGroupIds()).contains(GroupBeside.idOf(id)));
            earlier = host.server.group(id);
            addition = host.addAsync(RaftGroup.valueOf(id, host.member.peer(), absent));
        } finally {
            ofSlow.complete(new BaseStateMachine());
        }

        assertThat(addition).succeedsWithin(TIMEOUT);
        assertThat(host.server.group(id)).isNotSameAs(earlier);
        assertThat(host.server.files(id).get(FilePath.of("earlier"))).isNull();
    }

    /** Like a snapshot, these entries come without the commit indexes of the members. */
    @Test
    void aServerThatReplaysItsEarlierMembershipHasNotCaughtUp() throws Exception {
        Host leader = new Host().start();
        Host returning = new Host().start();
        leader.add(id, leader);
        returning.add(id);
        setVoters(List.of(leader), leader, returning);
        long asMember = leader.division().getRaftConf().getLogEntryIndex();
        setVoters(List.of(leader, returning), leader);
        returning.remove(id);
        returning.add(id);

        leader.sendLog(returning, asMember);

        assertThat(ApplicationLog.of(returning.division(), true, false, peer -> peer)
                        .isCaughtUp())
                .isFalse();
    }

    @Test
    void aListenerThatJoinsWithoutPeersCatchesUp() throws Exception {
        Host leader = new Host().start();
        Host listener = new Host().start();
        leader.add(id, leader);
        listener.add(id);
        await().atMost(TIMEOUT).until(() -> leader.division().getInfo().isLeaderReady());
        RaftServer raft = leader.server.asRaftServer();

        var request =
                new SetConfigurationRequest(ClientId.randomId(), raft.getId(), id, 1, peers(leader), peers(listener));
        assertThat(raft.setConfiguration(request).isSuccess()).isTrue();

        await().atMost(TIMEOUT)
                .until(() -> ApplicationLog.of(listener.division(), true, false, peer -> peer)
                        .isCaughtUp());
    }

    @Test
    void aStorageRootThatContainsTheSecretIsNotDeleted() throws Exception {
        Host host = new Host();
        Path root = Files.createDirectory(directory.resolve("root"));
        Path secret = Files.copy(
                host.member.data().resolve("secret"), root.resolve("key"), StandardCopyOption.COPY_ATTRIBUTES);
        ClusterSecrets secrets = ClusterSecrets.fromFile(secret);
        // Like a function that needs the state machine, this one fails for a removed group.
        List<Path> roots = new CopyOnWriteArrayList<>(List.of(root));
        host.builder
                .configurePlugin(plugin -> plugin.setSecrets(secrets))
                .configureGroups(settings -> GroupSettings.of(id, roots.remove(0)));
        host.start().add(id, host);
        host.put(id, "a");
        host.remove(id);

        assertThatIOException()
                .isThrownBy(() -> host.server.deleteFiles(id, TIMEOUT))
                .withMessageContainingAll(secret.toString(), "Nothing was deleted");

        assertThat(root.resolve("a")).hasContent("a");
        assertThat(host.log(".removed")).isDirectory();
    }

    @Test
    void aStorageRootOnItsOwnVolumeCanBeUsedAgain() throws Exception {
        Host host = new Host();
        Path volume = Files.createDirectory(directory.resolve("volume"));
        Files.createSymbolicLink(host.member.files(), volume);
        host.builder.setGroup(RaftGroup.valueOf(id, host.member.peer()));
        host.start().put(id, "old");
        host.remove(id);
        host.server.deleteFiles(id, TIMEOUT);
        host.server.close();

        host.start().put(id, "new");

        assertThat(volume.toFile().list()).containsExactlyInAnyOrder(FilePath.RESERVED_SEGMENT, "new");
        Files.createDirectory(volume.resolve("lost+found"));
        host.remove(id);
        host.server.deleteFiles(id, TIMEOUT);
        assertThat(volume.toFile().list()).containsExactly("lost+found");
    }

    @Test
    void aStorageRootWithALinkToTheSecretIsNotDeleted() throws Exception {
        Path root = directory.resolve("files");
        Files.createDirectories(root.resolve(FilePath.RESERVED_SEGMENT));
        Path keys = Files.createSymbolicLink(root.resolve("keys"), Files.createDirectory(directory.resolve("vault")));
        Path secret = Files.createFile(keys.resolve("key"));
        GroupHomes homes = new GroupHomes(directory, id, settings -> settings);

        assertThatIOException()
                .isThrownBy(() -> homes.deletableRootOf(homes.settingsOf(id), List.of(secret)))
                .withMessageContaining(secret.toString());
    }

    @Test
    void theOnlyReferralToASilentMemberIsNotDeleted() throws Exception {
        Host first = new Host();
        first.builder.followMembers(false);
        Host second = new Host().start();
        Host third = new Host().start();
        first.start().add(id, first);
        first.put(id, "a");
        move(first, second);
        move(second, third);
        second.awaitSetAside();
        third.server.close();

        second.assertDeletionIsRejected(Kind.TIMED_OUT, "n3 may still have that group");
        first.assertDeletionIsRejected(Kind.TIMED_OUT, "n3 may still have that group");
    }

    @Test
    void theFilesOfAGroupThatReturnsAtTheNextStartOfAnotherServerAreNotDeleted() throws Exception {
        Host from = new Host();
        from.builder.followMembers(false);
        Host to = new Host().start();
        from.start().add(id, from);
        from.put(id, "a");
        move(from, to);
        to.manage(GroupManagementRequest.newRemove(ClientId.randomId(), to.member.id(), 1, id, false, false));
        hosts.forEach(Host::awaitSetAside);

        from.assertDeletionIsRejected(Kind.TIMED_OUT, "directory is still on n2");

        Trees.delete(to.member.raft().resolve(id.getUuid().toString()));
        from.server.deleteFiles(id, TIMEOUT);
    }

    /** Returns the new server, which is stopped and lacks the file "a". */
    private Host moveWithoutFilesAndStop(Host from) throws Exception {
        from.builder.followMembers(false);
        Host to = new Host().start();
        from.start().add(id, from);
        from.put(id, "a");
        move(from, to);
        to.server.close();
        return to;
    }

    @Test
    void anotherServerAtTheAddressOfAMemberEndsTheServingButAllowsNoDeletion() throws Exception {
        Host from = new Host(LONG);
        Host to = moveWithoutFilesAndStop(from);
        Host stranger = new Host(to).start();
        from.awaitSetAside();

        from.assertDeletionIsRejected(Kind.TIMED_OUT, "n2 may still have that group, and another server has its");

        assertThat(new Call(from.server::close).isInterruptedAtEnd).succeedsWithin(TIMEOUT);
        stranger.server.close();
        from.builder.followMembers(true);
        from.start();
        to.start().awaitFile(id, "a");
        from.server.deleteFiles(id, TIMEOUT);
    }

    /** Such a server repeats the id of each request, as a release that is too old does. */
    @Test
    void aServerWithoutThePluginAtTheAddressOfAMemberAllowsNoDeletion() throws Exception {
        Host from = new Host();
        EmbeddedMember stranger = new Host(moveWithoutFilesAndStop(from)).member;
        cluster.start(
                stranger.ratisBuilder(stranger.plainProperties(), new Parameters(), any -> new BaseStateMachine()));
        from.awaitSetAside();

        from.assertDeletionIsRejected(Kind.TIMED_OUT, "lacks the plugin or is too old");
    }

    @Test
    @Tag("long")
    void aForcedDeletionPassesAnotherServerAtTheAddressOfAMember() throws Exception {
        Host from = new Host();
        new Host(moveWithoutFilesAndStop(from)).start();
        from.assertDeletionIsRejected(Kind.TIMED_OUT, "forceDeleteFiles");

        from.server.forceDeleteFiles(id, TIMEOUT);

        assertThat(from.home()).doesNotExist();
    }

    @Test
    void aGroupThatIsDeletedInPlaceNeedsNoForceBesideAReusedAddress() throws Exception {
        Host first = new Host().start();
        Host gone = new Host().start();
        first.add(id, first, gone);
        gone.add(id, first, gone);
        first.put(id, "a");
        gone.server.close();
        new Host(gone).start();

        first.remove(id);
        first.server.deleteFiles(id, TIMEOUT);

        assertThat(first.home()).doesNotExist();
    }

    /** The founder waits for the reply of each server that its record names. */
    @Test
    @Tag("long")
    void aGroupBootstrapsBesideTheReusedAddressOfAFormerMember() throws Exception {
        Host former = new Host().start();
        Host gone = new Host().start();
        former.add(id, former);
        former.put(id, "old");
        move(former, gone);
        former.awaitSetAside();
        gone.server.close();
        new Host(gone).start();

        former.add(id, former);

        former.put(id, "new");
    }

    @Test
    @Tag("long")
    void aGroupReturnsWithItsFilesBesideAReusedAddress() throws Exception {
        Host first = new Host();
        Host second = new Host();
        Host gone = new Host();
        for (Host host : hosts) {
            host.start().add(id, first, second, gone);
        }
        first.put(id, "a");
        second.awaitFile(id, "a");
        gone.server.close();
        new Host(gone).start();
        first.remove(id);
        second.remove(id);
        first.awaitSetAside();
        second.awaitSetAside();

        first.add(id, first, second, gone);
        second.add(id, first, second, gone);

        first.awaitFile(id, "a");
        second.put(id, "b");
    }

    @Test
    void aServerWithoutItsRaftDirectoryDeletesFilesOnlyByForce() throws Exception {
        Host from = new Host();
        moveWithoutFilesAndStop(from);
        from.server.close();
        Trees.delete(from.member.raft());
        // As in a server that has no control socket.
        Files.delete(from.home().resolve("control.properties"));

        from.start().assertDeletionIsRejected(Kind.INVALID, "neither their log nor their last members");

        assertThat(from.home().resolve("files/a")).hasContent("a");
        from.server.forceDeleteFiles(id, TIMEOUT);
        assertThat(from.home()).doesNotExist();
    }

    @ParameterizedTest(name = "after the {0}")
    @ValueSource(strings = {"log", "record"})
    void anInterruptedDeletionCanBeRepeated(String lastStep) throws Exception {
        Host host = new Host().start();
        host.add(id, host);
        host.put(id, "a");
        host.remove(id);
        host.awaitSetAside();
        host.server.close();
        Trees.delete(host.log(".removed"));
        if (lastStep.equals("record")) {
            Trees.delete(host.home().resolve("files"));
            Files.delete(host.log(".members"));
        }

        host.start().server.deleteFiles(id, TIMEOUT);

        assertThat(host.home()).doesNotExist();
    }

    @ParameterizedTest(name = "manifest inside: {0}")
    @ValueSource(booleans = {false, true})
    void aRootThatNeverHadTheLogOfAFileGroupIsDeletedWithoutForce(boolean isInside) throws Exception {
        Host host = new Host();
        if (isInside) {
            host.builder.configureGroups(settings -> settings.withManifest(new Manifest(id)));
            host.start().add(id, host);
            await().atMost(TIMEOUT)
                    .until(() -> LogWitness.hasPosition(host.home().resolve("files")));
        } else {
            host.start().add(id);
        }
        host.remove(id);

        host.server.deleteFiles(id, TIMEOUT);

        assertThat(host.home()).doesNotExist();
    }

    @Test
    void theStatusNamesAFilterThatKeepsTheFilesFromMoving() throws Exception {
        Host from = new Host().start();
        Host to = new Host();
        to.builder.configureGroups(settings -> settings.withFilter((path, attributes) -> false));
        from.add(id, from);
        from.put(id, "a");

        move(from, to.start());

        from.awaitProblem("has left this server");
        from.awaitProblem("n2: its filter excludes the file");
        from.assertDeletionIsRejected(Kind.TIMED_OUT, "still on n2");
    }

    @Test
    void ratisNeverOpensALogThatAnEarlierReleaseHasLeft() throws Exception {
        Host host = new Host().start();
        host.add(id, host);
        host.put(id, "a");
        host.stopAndLeaveLogLikeRelease6();

        host.server = cluster.build(host.builder);

        assertThat(host.server.server().getGroupIds()).isEmpty();
        assertThat(host.log("")).doesNotExist();
        assertThat(host.log(".removed")).isDirectory();
        host.server.start();
        host.add(id, host);
        host.awaitFile(id, "a");
    }

    @Test
    void aServerKeepsServingAcrossARestartWhileAMemberIsSilent() throws Exception {
        List<String> events = new CopyOnWriteArrayList<>();
        Host leaving = new Host();
        leaving.builder.configureGroups(settings -> settings.withEvents(new FileEvents() {
            @Override
            public void onPublished(FileEntry entry) {
                events.add(entry.path().value());
            }
        }));
        Host silent = new Host().start();
        leaving.start().add(id, leaving, silent);
        silent.add(id, leaving, silent);
        leaving.put(id, "before");
        await().atMost(TIMEOUT).until(() -> events.contains("before"));
        silent.server.close();

        leaving.remove(id);
        leaving.server.close();
        leaving.start().awaitProblem("n2 may still have that group, and does not reply");

        assertThat(leaving.server.asRaftServer().getGroupIds()).isEmpty();
        leaving.assertDeletionIsRejected(Kind.TIMED_OUT, "n2 may still have that group");
        silent.start().put(id, "after");
        leaving.awaitFile(id, "after");
        leaving.assertDeletionIsRejected(Kind.TIMED_OUT, "still on n2");
        silent.remove(id);
        leaving.awaitSetAside();
        silent.awaitSetAside();
        assertThat(events).containsExactly("before");
    }

    @Test
    void theFilesFindAGroupThatWasMovedTwiceAndDeletedWhileTheirServerWasDown() throws Exception {
        Host first = new Host();
        first.builder.followMembers(false);
        Host second = new Host().start();
        Host third = new Host().start();
        first.start().add(id, first);
        first.put(id, "a");
        move(first, second);
        first.server.close();
        move(second, third);
        third.remove(id);
        first.builder.followMembers(true);
        first.start();
        hosts.forEach(Host::awaitSetAside);

        third.add(id, third);

        third.awaitFile(id, "a");
        first.server.deleteFiles(id, TIMEOUT);
        second.server.deleteFiles(id, TIMEOUT);
        third.put(id, "b");
    }

    @Test
    void filesThatLostTheirQuorumInAnEarlierReleaseRecover() throws Exception {
        Host from = new Host();
        Host to = new Host();
        for (Host host : hosts) {
            host.builder.followMembers(false);
            host.start().add(id, from, to);
        }
        from.put(id, "a");
        setVoters(List.of(from, to), to);
        to.server.close();
        from.stopAndLeaveLogLikeRelease6();
        Files.delete(to.log(".members"));
        hosts.forEach(host -> host.builder.followMembers(true));

        from.start().assertDeletionIsRejected(Kind.TIMED_OUT, "n2 may still have that group");
        to.start().awaitFile(id, "a");

        to.server.group(id).awaitRemoved(from.member.id(), TIMEOUT);
        from.awaitSetAside();
        to.put(id, "b");
    }

    @Test
    void aGroupWithAReusedIdGetsNoEarlierFileAndLosesNoneOfItsOwn() throws Exception {
        Host old = new Host().start();
        Host other = new Host().start();
        old.add(id, old);
        old.put(id, "old");
        old.remove(id);
        old.awaitSetAside();
        other.add(id, other);
        other.put(id, "new");

        move(other, old);
        other.server.deleteFiles(id, TIMEOUT);

        old.awaitFile(id, "new");
        assertThat(old.home().resolve("files").toFile().list()).containsOnly(FilePath.RESERVED_SEGMENT, "new");
        assertThat(Modes.of(old.home().resolve("files"))).isEqualTo("rwx------");
        old.awaitProblem("files of an earlier group");
        old.remove(id);
        old.server.deleteFiles(id, TIMEOUT);
        assertThat(RaftDirectory.list(old.home(), "*"))
                .singleElement()
                .satisfies(earlier -> assertThat(earlier.resolve("old")).hasContent("old"));
        assertThat(RaftDirectory.list(old.member.raft(), "*"))
                .singleElement()
                .asString()
                .contains("-earlier-");
    }

    @Test
    void theOnlyCopySurvivesAnAdditionThatIsAbortedInTheMiddleOfTheLog() throws Exception {
        Host founder = new Host().start();
        Host former = new Host().start();
        Host last = new Host();
        last.builder.chooseGroups(any -> false); // so that it does not learn the history yet
        founder.add(id, founder);
        founder.put(id, "a");
        move(founder, former);
        founder.server.deleteFiles(id, TIMEOUT);
        long asOnlyVoter = former.division().getRaftConf().getLogEntryIndex();
        move(former, last.start());

        former.add(id);
        last.sendLog(former, asOnlyVoter);
        former.remove(id);

        former.assertDeletionIsRejected(Kind.TIMED_OUT, "still on n3");
        last.server.close();
        last.builder.chooseGroups(any -> true);
        last.start().awaitFile(id, "a");
        former.server.deleteFiles(id, TIMEOUT);
    }

    @Test
    void aGroupThatIsAddedOnAFormerMemberBeginsWithoutFiles() throws Exception {
        Host former = new Host().start();
        Host last = new Host().start();
        former.add(id, former);
        former.put(id, "old");
        move(former, last);
        former.awaitSetAside();
        last.remove(id);

        former.add(id, former);

        former.put(id, "new");
        assertThat(former.server.files(id).get(FilePath.of("old"))).isNull();
    }

    @ParameterizedTest(name = "after a restart: {0}")
    @ValueSource(booleans = {false, true})
    void aGroupWhoseDirectoriesWereDeletedAsInRelease6BeginsEmpty(boolean restarts) throws Exception {
        Host host = new Host().start();
        host.add(id, host);
        host.put(id, "old");
        host.remove(id);
        host.awaitSetAside();
        if (restarts) {
            host.server.close();
            host.start();
        }
        Trees.delete(host.home());

        host.add(id, host);

        FileReplication files = host.server.files(id);
        files.put(FilePath.of("new"), cluster.source("new"), Attributes.NONE);
        assertThat(files.get(FilePath.of("old"))).isNull();
        assertThat(host.server.group(id).members().here().problems()).noneMatch(each -> each.contains("earlier"));
        assertThat(RaftDirectory.list(host.member.raft(), "*-earlier-*"))
                .as("the root may only be on a volume that is not mounted")
                .hasSize(1);
    }

    @Test
    void aServerThatIsClosedRightAfterAMoveHandsItsFilesOverAndKeepsTheProof() throws Exception {
        Host from = new Host(TimeDuration.valueOf(TIMEOUT.toSeconds(), TimeUnit.SECONDS)).start();
        Host to = new Host().start();
        from.add(id, from);
        from.put(id, "a");
        move(from, to);

        from.server.close();

        to.awaitFile(id, "a");
        to.put(id, "b");
        to.server.close();
        from.start().server.deleteFiles(id, Duration.ZERO);
        assertThat(from.home()).doesNotExist();
    }

    /** IoTDB closes its server from a task of a pool that it has just shut down. */
    @Test
    void anInterruptedCloseWaitsForTheFilesAndKeepsTheInterrupt() throws Exception {
        Host from = new Host(LONG).start();
        Host to = moveWhileFilesAreHeldBack(from);
        from.remove(id);

        Call close = new Call(() -> {
            Thread.currentThread().interrupt();
            from.server.close();
        });
        close.awaitWaitForFiles();
        close.thread.interrupt();
        close.awaitWaitForFiles();
        from.server.group(id).resumeServing();

        assertThat(close.isInterruptedAtEnd).succeedsWithin(TIMEOUT).isEqualTo(true);
        to.awaitFile(id, "a");
        to.put(id, "b");
    }

    @Test
    void aRemovalAfterAMoveWaitsForTheFilesAndBlocksNoOtherCall() throws Exception {
        Host from = new Host(TimeDuration.ZERO, LONG).start();
        Host to = moveWhileFilesAreHeldBack(from);

        Call removal = new Call(() -> from.remove(id));
        removal.awaitWaitForFiles();
        RaftGroupId other = RaftGroupId.randomId();
        from.add(other, from);
        from.put(other, "a");
        from.remove(other);
        assertThat(removal.isInterruptedAtEnd).isNotDone();
        from.server.group(id).resumeServing();

        assertThat(removal.isInterruptedAtEnd).succeedsWithin(TIMEOUT).isEqualTo(false);
        from.server.close();
        to.awaitFile(id, "a");
        to.put(id, "b");
    }

    @ParameterizedTest
    @ValueSource(strings = {"timeout", "interrupt", "close", "addition"})
    void aRemovalStopsWaitingAndSucceedsAfter(String event) throws Exception {
        Host from = new Host(LONG, event.equals("timeout") ? TimeDuration.ONE_SECOND : LONG).start();
        moveWhileFilesAreHeldBack(from);
        Call removal = new Call(() -> from.remove(id));

        if (!event.equals("timeout")) {
            removal.awaitWaitForFiles();
        }
        switch (event) {
            case "interrupt" -> removal.thread.interrupt();
            case "close" -> new Call(from.server::close).awaitWaitForFiles();
            case "addition" -> from.add(id);
            default -> {}
        }

        assertThat(removal.isInterruptedAtEnd).succeedsWithin(TIMEOUT).isEqualTo(event.equals("interrupt"));
        from.server.group(id).resumeServing();
    }

    @Test
    void anAsynchronousRemovalDoesNotWait() throws Exception {
        Host from = new Host(TimeDuration.ZERO, LONG).start();
        moveWhileFilesAreHeldBack(from);

        Call removal = new Call(() -> assertThat(from.server.asRaftServer().groupManagementAsync(from.removalOf(id)))
                .succeedsWithin(TIMEOUT));

        assertThat(removal.isInterruptedAtEnd).succeedsWithin(TIMEOUT);
    }

    /** The server has missed its removal, so only the other members know that the files are moving away. */
    @Test
    void theRemovalOfAGroupThatStillListsTheServerDoesNotWait() throws Exception {
        Host stale = new Host(TimeDuration.ZERO, LONG);
        Host second = new Host();
        Host third = new Host();
        for (Host host : hosts) {
            host.builder.followMembers(false);
            host.start().add(id, stale, second, third);
        }
        stale.put(id, "a");
        stale.division().close();
        setVoters(List.of(second, third), second, third);

        assertThat(new Call(() -> stale.remove(id)).isInterruptedAtEnd).succeedsWithin(TIMEOUT);
    }

    @Test
    void aCloseThatGivesUpLogsTheGroupAndDeletesNothing() throws Exception {
        Host from = new Host();
        from.builder.followMembers(false);
        Host to = new Host().start();
        from.start().add(id, from);
        from.put(id, "a");
        move(from, to);

        assertThat(GroupRemovalTest.logOf(from.server::close))
                .containsPattern("ERROR.*" + id + ".*Start this server again.*close.timeout");

        from.builder.followMembers(true);
        from.start();
        to.awaitFile(id, "a");
    }

    @Test
    void aForcedDeletionIgnoresOnlyTheSilentServers() throws Exception {
        Host first = new Host().start();
        Host second = new Host().start();
        Host lost = new Host().start();
        for (Host host : hosts) {
            host.add(id, first, second, lost);
        }
        first.put(id, "a");
        lost.server.close();
        assertThatThrownBy(() -> first.server.forceDeleteFiles(id, TIMEOUT)).hasMessageContaining("still has " + id);
        first.remove(id);
        assertThatThrownBy(() -> first.server.forceDeleteFiles(id, Duration.ZERO))
                .hasMessageContaining("still on n2");
        second.remove(id);
        first.assertDeletionIsRejected(Kind.TIMED_OUT, "forceDeleteFiles");

        first.server.forceDeleteFiles(id, TIMEOUT);

        assertThat(first.home()).doesNotExist();
        assertThat(first.member.raft()).isEmptyDirectory();
    }

    @Test
    void anExcludedGroupGetsNoFilesButOneThatHasFilesKeepsThem() throws Exception {
        Host host = new Host().start();
        host.add(id, host);
        host.put(id, "a");
        host.server.close();
        host.builder.chooseGroups(any -> false);
        RaftGroupId excluded = RaftGroupId.randomId();

        host.start().add(excluded, host);

        host.awaitFile(id, "a");
        assertThat(host.server.asRaftServer().getGroupIds()).containsExactlyInAnyOrder(id, excluded);
        assertThatIllegalArgumentException()
                .isThrownBy(() -> host.server.files(excluded))
                .withMessageContaining("chooseGroups");
        host.remove(excluded);
        host.server.deleteFiles(excluded, Duration.ZERO);
        assertThat(RaftDirectory.list(
                        host.member.raft(), GroupBeside.idOf(excluded).getUuid() + "*"))
                .isEmpty();
    }

    @Test
    void theStatusNamesAMemberThatHasExcludedTheGroup() throws Exception {
        Host with = new Host().start();
        Host without = new Host();
        without.builder.chooseGroups(any -> false);
        with.add(id, with);
        with.put(id, "a");

        without.start().add(id);
        setVoters(List.of(with), with, without);

        with.awaitProblem("chooseGroups excludes that group on n2");
        without.server.close();
        without.builder.chooseGroups(any -> true);
        without.start().awaitFile(id, "a");
    }

    @Test
    void aCallWaitsWhileAGroupReturnsToAFormerServer() throws Exception {
        Host former = new Host().start();
        Host present = new Host().start();
        former.add(id, former);
        former.put(id, "a");
        move(former, present);
        former.awaitSetAside();
        present.put(id, "missed");

        former.add(id);
        var arrival = former.server.files(id).awaitLocal(FilePath.of("missed"), Duration.ofDays(1));
        former.awaitProblem("not a member any more");
        assertThat(former.server.group(id).parts().raft.standstill()).isEmpty();
        setVoters(List.of(present), present, former);

        assertThat(arrival).succeedsWithin(TIMEOUT);
    }

    @Test
    void filesThatAnEarlierReleaseLeftBehindFollowTheirGroup() throws Exception {
        Host from = new Host();
        from.builder.followMembers(false);
        Host to = new Host().start();
        from.start().add(id, from);
        from.put(id, "a");
        move(from, to);
        from.stopAndLeaveLogLikeRelease6();
        from.builder.followMembers(true);

        from.start();

        to.awaitFile(id, "a");
        from.awaitSetAside();
    }

    /** A leader that has removed itself holds its lock for an election timeout, and then closes the group. */
    @Test
    void aWriteAtALeaderThatHasRemovedItselfDoesNotBlockTheServer() throws Exception {
        Host from = new Host();
        Host to = new Host().start();
        from.start().add(id, from);
        from.put(id, "a");
        RaftServer raft = from.server.server();
        RaftServer.Division files = raft.getDivision(GroupBeside.idOf(id));
        var write = new FutureTask<>(() -> raft.submitClientRequestAsync(RaftClientRequest.newBuilder()
                .setClientId(ClientId.randomId())
                .setServerId(raft.getId())
                .setGroupId(GroupBeside.idOf(id))
                .setMessage(Message.valueOf(LogEntries.open(NodeId.of("n3"), UUID.randomUUID(), 0)))
                .setType(RaftClientRequest.writeRequestType())
                .build()));
        Host third = new Host().start(); // The leader of two voters would hand over first.
        to.add(id);
        third.add(id);
        setVoters(List.of(from, to), from, to);
        setVoters(List.of(from, to, third), from, to, third);
        await().atMost(TIMEOUT)
                .until(() -> files.getRaftConf().getCurrentPeers().size() == 3);
        setVoters(List.of(from, to, third), to, third);
        await().atMost(TIMEOUT).until(() -> hasRemovedItself(files) || to.leadsFiles() || third.leadsFiles());

        new Thread(write).start();

        await().atMost(TIMEOUT).until(write::isDone);
        from.remove(id);
        from.awaitSetAside();
        from.add(RaftGroupId.randomId(), from);
    }

    private static boolean hasRemovedItself(RaftServer.Division leader) {
        var members = leader.getRaftConf();
        return members.getPeer(leader.getId()) == null
                && leader.getRaftLog().getLastCommittedIndex() >= members.getLogEntryIndex();
    }

    private void move(Host from, Host to) throws IOException {
        to.add(id);
        setVoters(List.of(from, to), from, to);
        setVoters(List.of(from, to), to);
        from.remove(id);
    }

    /** Returns the new server. The old one still has the group, and sends its file only after {@code resumeServing}. */
    private Host moveWhileFilesAreHeldBack(Host from) throws Exception {
        Host to = new Host().start();
        from.add(id, from);
        from.put(id, "a");
        from.server.group(id).pauseServing();
        to.add(id);
        setVoters(List.of(from, to), from, to);
        setVoters(List.of(from, to), to);
        await().atMost(TIMEOUT)
                .until(() -> from.division().getRaftConf().getCurrentPeers().size() == 1);
        return to;
    }

    private void setVoters(List<Host> possibleLeaders, Host... voters) {
        cluster.setVoters(possibleLeaders.stream().map(host -> host.server).toList(), peers(voters));
    }

    private static List<RaftPeer> peers(Host... members) {
        return Stream.of(members).map(host -> host.member.peer()).toList();
    }

    /** A call of the application on a thread of its own. */
    private static final class Call {
        final CompletableFuture<Boolean> isInterruptedAtEnd = new CompletableFuture<>();
        final Thread thread;

        Call(CheckedRunnable<IOException> body) {
            thread = new Thread(() -> {
                try {
                    body.run();
                    isInterruptedAtEnd.complete(Thread.interrupted());
                } catch (IOException | RuntimeException | AssertionError e) {
                    isInterruptedAtEnd.completeExceptionally(e);
                }
            });
            thread.start();
        }

        void awaitWaitForFiles() {
            await().atMost(TIMEOUT)
                    .failFast("the call has returned", () -> !thread.isAlive())
                    .until(() -> !thread.isInterrupted()
                            && Stream.of(thread.getStackTrace())
                                    .anyMatch(frame -> frame.getMethodName().equals("awaitMoves")));
        }
    }

    private final class Host {
        final EmbeddedMember member;
        final FileReplicationServer.Builder builder;
        FileReplicationServer server;

        /** Several tests close a server whose files cannot move. */
        Host() {
            this(TimeDuration.ONE_SECOND);
        }

        Host(TimeDuration closeTimeout) {
            this(closeTimeout, FileReplicationConfigKeys.REMOVE_TIMEOUT_DEFAULT);
        }

        Host(TimeDuration closeTimeout, TimeDuration removeTimeout) {
            this(cluster.member("n" + (hosts.size() + 1)), closeTimeout, removeTimeout);
        }

        /** A server with a new id and empty directories, at the addresses of a stopped one. */
        Host(Host predecessor) {
            this(
                    cluster.member("new-" + predecessor.member.id())
                            .with(peer -> peer.setAddress(
                                            predecessor.member.peer().getAddress())
                                    .setDataStreamAddress(
                                            predecessor.member.peer().getDataStreamAddress())),
                    TimeDuration.ONE_SECOND,
                    FileReplicationConfigKeys.REMOVE_TIMEOUT_DEFAULT);
        }

        private Host(EmbeddedMember member, TimeDuration closeTimeout, TimeDuration removeTimeout) {
            this.member = member;
            RaftProperties properties = member.properties();
            FileReplicationConfigKeys.setCloseTimeout(properties, closeTimeout);
            FileReplicationConfigKeys.setRemoveTimeout(properties, removeTimeout);
            builder = member.builder().setProperties(properties);
            hosts.add(this);
        }

        Host start() throws IOException {
            server = cluster.start(builder);
            return this;
        }

        /** Release 0.6.0 stored no members, and left the log of a deleted group under its own name. */
        void stopAndLeaveLogLikeRelease6() throws IOException {
            server.close();
            Trees.delete(member.raft().resolve(id.getUuid().toString()));
            Files.delete(log(".members"));
        }

        Path home() {
            return member.data().resolve("groups/" + id.getUuid());
        }

        Path log(String suffix) {
            return member.raft().resolve(GroupBeside.idOf(id).getUuid() + suffix);
        }

        void add(RaftGroupId group, Host... voters) throws IOException {
            addGroup(server.asRaftServer(), RaftGroup.valueOf(group, peers(voters)), true);
        }

        CompletableFuture<?> addAsync(RaftGroup group) throws IOException {
            return server.asRaftServer()
                    .groupManagementAsync(
                            GroupManagementRequest.newAdd(ClientId.randomId(), member.id(), 1, group, true));
        }

        void remove(RaftGroupId group) throws IOException {
            manage(removalOf(group));
        }

        GroupManagementRequest removalOf(RaftGroupId group) {
            return GroupManagementRequest.newRemove(ClientId.randomId(), member.id(), 1, group, true, false);
        }

        private void manage(GroupManagementRequest request) throws IOException {
            assertThat(server.asRaftServer().groupManagement(request).isSuccess())
                    .isTrue();
        }

        RaftServer.Division division() throws IOException {
            return server.server().getDivision(id);
        }

        /** Sends the beginning of the application's log, as a leader does to a server that it is adding. */
        void sendLog(Host to, long lastIndex) throws IOException {
            await().atMost(TIMEOUT).until(() -> division().getInfo().isLeaderReady());
            var request = AppendEntriesRequestProto.newBuilder()
                    .setLeaderTerm(division().getInfo().getCurrentTerm())
                    .setInitializing(true);
            request.getServerRequestBuilder()
                    .setRequestorId(member.id().toByteString())
                    .setReplyId(to.member.id().toByteString())
                    .getRaftGroupIdBuilder()
                    .setId(id.toByteString());
            for (long index = 0; index <= lastIndex; index++) {
                request.addEntries(division().getRaftLog().get(index));
            }
            assertThat(to.server.server().appendEntries(request.build()).getMatchIndex())
                    .isEqualTo(lastIndex);
        }

        void put(RaftGroupId group, String path) throws Exception {
            Path source = cluster.source(path);
            await().atMost(TIMEOUT).until(() -> server.group(group).fullyCaughtUp());
            server.files(group).put(FilePath.of(path), source, Attributes.NONE);
            awaitFile(group, path);
        }

        void awaitFile(RaftGroupId group, String path) {
            await().atMost(TIMEOUT).until(() -> server.files(group).get(FilePath.of(path)) != null);
            assertThat(server.files(group).awaitLocal(FilePath.of(path), TIMEOUT))
                    .succeedsWithin(TIMEOUT);
        }

        boolean leadsFiles() {
            return server.group(id).parts().context.isLeader();
        }

        void awaitProblem(String part) {
            await().atMost(TIMEOUT)
                    .ignoreException(IllegalArgumentException.class)
                    .untilAsserted(
                            () -> assertThat(server.group(id).members().here().problems())
                                    .anyMatch(problem -> problem.contains(part)));
        }

        void awaitSetAside() {
            await().atMost(TIMEOUT).untilAsserted(() -> {
                assertThat(log(".members")).content().doesNotContain("SERVING");
                assertThatIllegalArgumentException().isThrownBy(() -> server.group(id));
                assertThat(log("")).doesNotExist();
            });
        }

        void assertDeletionIsRejected(Kind kind, String reason) {
            assertThatThrownBy(() -> server.deleteFiles(id, Duration.ZERO))
                    .hasMessageContaining(reason)
                    .isInstanceOfSatisfying(
                            MemberChangeException.class,
                            e -> assertThat(e.kind()).isEqualTo(kind));
        }
    }
}
