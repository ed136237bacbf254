package io.filereplication.groups;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.disk.Trees;
import io.filereplication.plugin.MemberChangeException;
import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.function.CheckedFunction;

/**
 * Takes the steps of a plan. A change of a group waits only for Ratis's replies. After each change, the program writes
 * to that group, and starts a put for which it does not wait.
 */
final class Program {
    private static final int REPLY_TIMEOUT_SECONDS = 5;

    final List<MultiGroupServer> servers;
    final List<Group> groups = new ArrayList<>();
    final boolean hasFiles;
    private final Path directory;
    private final ExecutorService background = Executors.newCachedThreadPool();
    private final AtomicInteger puts = new AtomicInteger();

    /** One group, with everything that was acknowledged in it. */
    static final class Group {
        final RaftGroupId id;
        final Layout layout;
        /** Each file contains its own name. */
        final Set<String> files = ConcurrentHashMap.newKeySet();
        /** The acknowledged files of the earlier groups with this id. */
        final Set<String> earlierFiles = new HashSet<>();

        volatile int writes;

        Group(RaftGroupId id, List<Integer> voters) {
            this.id = id;
            layout = new Layout(voters);
        }
    }

    Program(Path directory, MultiGroupServer.Habits habits) {
        this.directory = directory;
        hasFiles = habits.hasFiles();
        servers = IntStream.range(0, GroupPlan.SERVERS)
                .mapToObj(number -> new MultiGroupServer(number, directory, habits, FreePorts.next(), FreePorts.next()))
                .toList();
    }

    void start() throws IOException {
        for (MultiGroupServer server : servers) {
            server.start();
        }
    }

    void take(GroupStep step) throws IOException, InterruptedException {
        switch (step) {
            case GroupStep.Create create -> {
                groups.add(new Group(RaftGroupId.randomId(), create.voters()));
                addToMembers(groups.get(create.group()));
            }
            case GroupStep.Join join -> join(groups.get(join.group()), join.server(), join.asListener());
            case GroupStep.Leave leave -> leave(groups.get(leave.group()), leave.server(), leave.keepsDirectory());
            case GroupStep.Delete delete -> delete(groups.get(delete.group()), delete.keepsDirectory());
            case GroupStep.AddAgain again -> addToMembers(groups.get(again.group()));
            case GroupStep.Reuse reuse -> reuse(reuse.group(), reuse.voters());
            case GroupStep.DeleteFiles delete
            when delete.isAlone() -> deleteFilesAlone(groups.get(delete.group()), delete.server());
            case GroupStep.DeleteFiles delete -> deleteFiles(groups.get(delete.group()), servers.get(delete.server()));
            case GroupStep.Put put -> awaitPut(groups.get(put.group()));
            case GroupStep.Stop stop -> servers.get(stop.server()).stop();
            case GroupStep.Start start -> restart(start.server());
            case GroupStep.Kill _, GroupStep.Check _, GroupStep.CheckFiles _ ->
                throw new IllegalArgumentException(step + " is no step of the program");
        }
    }

    private void addToMembers(Group group) throws IOException {
        group.layout.isDeleted = false;
        for (MultiGroupServer member : membersOf(group)) {
            member.add(withPeers(group));
        }
        work(group);
    }

    private void join(Group group, int number, boolean asListener) throws IOException {
        MultiGroupServer server = servers.get(number);
        Trees.delete(server.directoryOf(group.id));
        group.layout.add(number, asListener);
        server.add(asListener ? withPeers(group) : RaftGroup.valueOf(group.id));
        configure(group, membersOf(group));
        work(group);
    }

    private void leave(Group group, int number, boolean keepsDirectory) throws IOException {
        List<MultiGroupServer> before = membersOf(group);
        group.layout.remove(number);
        configure(group, before);
        servers.get(number).remove(group.id, keepsDirectory);
        work(group);
    }

    private void delete(Group group, boolean keepsDirectory) throws IOException {
        group.layout.isDeleted = true;
        for (MultiGroupServer member : membersOf(group)) {
            member.remove(group.id, keepsDirectory);
        }
        if (!keepsDirectory) {
            deleteDirectories(group);
        }
    }

    /** The log of a former member must not meet the new log of this group. */
    private void deleteDirectories(Group group) throws IOException {
        group.writes = 0;
        for (MultiGroupServer server : servers) {
            Trees.delete(server.directoryOf(group.id));
        }
    }

    private void reuse(int number, List<Integer> voters) throws IOException {
        Group earlier = groups.get(number);
        deleteDirectories(earlier);
        Group group = new Group(earlier.id, voters);
        group.earlierFiles.addAll(earlier.earlierFiles);
        group.earlierFiles.addAll(earlier.files);
        groups.set(number, group);
        addToMembers(group);
    }

    private void deleteFiles(Group group, MultiGroupServer server) throws IOException, InterruptedException {
        if (group.layout.isDeleted) {
            deleteDirectories(group);
        } else {
            Trees.delete(server.directoryOf(group.id));
        }
        if (hasFiles) {
            server.deleteFiles(group.id);
        }
    }

    private void deleteFilesAlone(Group group, int number) throws IOException, InterruptedException {
        MultiGroupServer server = servers.get(number);
        Trees.delete(server.directoryOf(group.id));
        for (MultiGroupServer each : servers) {
            each.stop();
        }
        restart(number);
        try {
            deleteFiles(group, server);
        } catch (MemberChangeException e) {
            throw new AssertionError("Rule 6: " + server + " needs no other server. " + e.getMessage(), e);
        } finally {
            for (int other = 0; other < servers.size(); other++) {
                if (other != number) {
                    restart(other);
                }
            }
        }
    }

    /** Ratis starts each group whose directory it finds, so the program removes such groups again. */
    private void restart(int number) throws IOException {
        servers.get(number).start();
        removeLeftGroups(number);
    }

    void removeLeftGroups(int number) throws IOException {
        MultiGroupServer server = servers.get(number);
        for (Group group : groups) {
            if (!group.layout.livesOn(number) && Files.exists(server.directoryOf(group.id))) {
                server.remove(group.id, true);
            }
        }
    }

    private void work(Group group) {
        if (hasFiles) {
            MultiGroupServer writer = nextWriter(group);
            var _ = background.submit(() -> put(writer, group));
        }
        write(group);
    }

    /** The lock keeps the numbers of concurrent writes in order. */
    void write(Group group) {
        synchronized (group) {
            int next = group.writes + 1;
            group.writes = next;
            Message number = Message.valueOf(Integer.toString(next));
            sendToLeader(
                    "accepts a write",
                    group,
                    () -> membersOf(group),
                    raft -> raft.submitClientRequestAsync(RaftClientRequest.newBuilder()
                            .setClientId(ClientId.randomId())
                            .setServerId(raft.getId())
                            .setGroupId(group.id)
                            .setMessage(number)
                            .setType(RaftClientRequest.writeRequestType())
                            .build()),
                    client -> client.io().send(number));
        }
    }

    private void configure(Group group, List<MultiGroupServer> candidates) {
        List<RaftPeer> voters = peers(group.layout.voters, RaftPeerRole.FOLLOWER);
        List<RaftPeer> listeners = peers(group.layout.listeners, RaftPeerRole.LISTENER);
        sendToLeader(
                "changes its members",
                group,
                () -> candidates,
                raft -> raft.setConfigurationAsync(
                        new SetConfigurationRequest(ClientId.randomId(), raft.getId(), group.id, 1, voters, listeners)),
                client -> client.admin().setConfiguration(voters, listeners));
    }

    private static void sendToLeader(
            String purpose,
            Group group,
            Supplier<List<MultiGroupServer>> candidates,
            CheckedFunction<RaftServer, CompletableFuture<RaftClientReply>, IOException> request,
            CheckedFunction<RaftClient, RaftClientReply, IOException> remoteRequest) {
        GroupChecks.await("Rule 1: " + group.id + " " + purpose, () -> {
            List<MultiGroupServer> all = candidates.get();
            for (MultiGroupServer server : all) {
                var state = server.isRemote()
                        ? null
                        : server.raft().getDivision(group.id).getInfo();
                if (state != null && state.isAlive() && state.isLeaderReady()) {
                    RaftClientReply reply = request.apply(server.raft()).get(REPLY_TIMEOUT_SECONDS, TimeUnit.SECONDS);
                    assertThat(reply.isSuccess()).as("%s", reply).isTrue();
                    return;
                }
            }
            assertThat(all)
                    .as("There is no leader")
                    .anyMatch(server -> server.isRemote() && server.accepts(group.id, remoteRequest));
        });
    }

    void tryPut(Group group) {
        try {
            if (hasFiles) {
                put(nextWriter(group), group);
            }
        } catch (Exception e) {
            // Only an acknowledged put counts.
        }
    }

    void awaitPut(Group group) {
        if (hasFiles) {
            MultiGroupServer writer = nextWriter(group);
            GroupChecks.await("Rule 2: " + group.id + " accepts a put on " + writer, () -> put(writer, group));
        }
    }

    private MultiGroupServer nextWriter(Group group) {
        List<MultiGroupServer> members = membersOf(group);
        return members.get(group.writes % members.size());
    }

    private String put(MultiGroupServer writer, Group group) throws Exception {
        String name = "file-" + puts.incrementAndGet();
        Path source = Files.writeString(directory.resolve(name), name);
        writer.files(group.id).put(FilePath.of(name), source, Attributes.NONE);
        group.files.add(name);
        return name;
    }

    List<MultiGroupServer> membersOf(Group group) {
        return group.layout.members().stream().map(servers::get).toList();
    }

    private RaftGroup withPeers(Group group) {
        List<RaftPeer> peers = new ArrayList<>(peers(group.layout.voters, RaftPeerRole.FOLLOWER));
        peers.addAll(peers(group.layout.listeners, RaftPeerRole.LISTENER));
        return RaftGroup.valueOf(group.id, peers);
    }

    private List<RaftPeer> peers(Collection<Integer> numbers, RaftPeerRole role) {
        return numbers.stream()
                .map(number -> RaftPeer.newBuilder(servers.get(number).peer)
                        .setStartupRole(role)
                        .build())
                .toList();
    }

    void stop() throws IOException, InterruptedException {
        background.shutdownNow();
        for (MultiGroupServer server : servers) {
            server.stop();
        }
        assertThat(background.awaitTermination(1, TimeUnit.MINUTES))
                .as("all puts have ended")
                .isTrue();
    }
}
