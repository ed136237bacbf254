package io.filereplication.upgrade;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.plugin.FileReplicationServer;
import io.filereplication.plugin.MemberChangeException;
import io.filereplication.wire.ClusterSecrets;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.statemachine.impl.BaseStateMachine;

/**
 * A server whose groups come and go. It runs with a released jar too, so it may use only the released API. Each line of
 * the standard input is a call, and appends one line to the file {@value #REPLIES} in the server's directory:
 *
 * <pre>
 *   add GROUP PEER...           a server that will join a group gets no peers
 *   remove GROUP                with its directory
 *   voters GROUP PEER...        fails unless this server leads the group
 *   put GROUP SOURCE            under the name of the source, which lies beside the server's directory
 *   list GROUP                  replies with the paths
 *   deleteFiles GROUP SECONDS   replies with "deleted", or with the kind of the rejection
 * </pre>
 *
 * <p>A peer is {@code ID=HOST:RAFT_PORT:DATA_PORT}. A reply begins with {@value #SUCCESS}, or is an exception.
 */
final class GroupHost {
    static final String REPLIES = "replies";
    static final String SUCCESS = "+";

    private static final int REPLY_TIMEOUT_SECONDS = 10;

    private final Path directory;
    private final FileReplicationServer server;
    private final RaftServer raft;

    private GroupHost(Path directory, String self) throws IOException {
        this.directory = directory;
        String[] parts = self.split("[=:]", -1);
        RaftProperties properties = new RaftProperties();
        properties.set("raft.server.storage.dir", directory.resolve("raft").toString());
        properties.set("raft.grpc.server.host", parts[1]);
        properties.set("raft.grpc.server.port", parts[2]);
        properties.set("file.replication.insecure.network", "true");
        properties.set("raft.server.rpc.timeout.min", "1s");
        properties.set("raft.server.rpc.timeout.max", "2s");
        properties.set("raft.server.rpc.slowness.timeout", "100ms");
        ClusterSecrets secrets = ClusterSecrets.fromFile(directory.resolveSibling("secret"));
        server = FileReplicationServer.newBuilder()
                .setServerId(peer(self).getId())
                .setProperties(properties)
                .setStateMachineRegistry(id -> new BaseStateMachine())
                .setFiles(directory, Integer.parseInt(parts[3]))
                .configurePlugin(plugin -> plugin.setSecrets(secrets))
                .build();
        raft = server.asRaftServer();
    }

    /** The arguments are the server's directory and its peer. SIGTERM closes the server. */
    public static void main(String[] arguments) throws IOException {
        GroupHost host = new GroupHost(Path.of(arguments[0]), arguments[1]);
        host.server.start();
        Runtime.getRuntime().addShutdownHook(new Thread(host.server::close));
        BufferedReader calls = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        for (String call = calls.readLine(); call != null; call = calls.readLine()) {
            Files.writeString(
                    host.directory.resolve(REPLIES),
                    host.reply(List.of(call.split(" ", -1))) + "\n",
                    StandardOpenOption.APPEND);
        }
        System.exit(0);
    }

    static RaftGroupId groupId(String name) {
        return RaftGroupId.valueOf(new UUID(70, name.hashCode()));
    }

    private String reply(List<String> words) {
        try {
            return SUCCESS + execute(words.get(0), groupId(words.get(1)), words.subList(2, words.size()));
        } catch (Exception | LinkageError e) {
            return e.toString().replace('\n', ' ');
        }
    }

    private String execute(String call, RaftGroupId group, List<String> arguments) throws Exception {
        switch (call) {
            case "add" ->
                manage(GroupManagementRequest.newAdd(
                        ClientId.randomId(), raft.getId(), 1, RaftGroup.valueOf(group, peers(arguments)), true));
            case "remove" ->
                manage(GroupManagementRequest.newRemove(ClientId.randomId(), raft.getId(), 1, group, true, false));
            case "voters" -> setVoters(group, peers(arguments));
            case "put" -> {
                String name = arguments.get(0);
                server.files(group).put(FilePath.of(name), directory.resolveSibling(name), Attributes.NONE);
            }
            case "list" -> {
                return list(server.files(group));
            }
            case "deleteFiles" -> {
                return deleteFiles(group, Duration.ofSeconds(Long.parseLong(arguments.get(0))));
            }
            default -> throw new IllegalArgumentException(call);
        }
        return "";
    }

    private void manage(GroupManagementRequest request) throws Exception {
        await(raft.groupManagementAsync(request));
    }

    /** The write comes first, because Ratis may never finish a change of an idle group that has lost a reply. */
    private void setVoters(RaftGroupId group, List<RaftPeer> voters) throws Exception {
        await(raft.submitClientRequestAsync(RaftClientRequest.newBuilder()
                .setClientId(ClientId.randomId())
                .setServerId(raft.getId())
                .setGroupId(group)
                .setMessage(Message.valueOf("a write"))
                .setType(RaftClientRequest.writeRequestType())
                .build()));
        await(raft.setConfigurationAsync(
                new SetConfigurationRequest(ClientId.randomId(), raft.getId(), group, 1, voters)));
    }

    private static void await(CompletableFuture<RaftClientReply> pending) throws Exception {
        RaftClientReply reply = pending.get(REPLY_TIMEOUT_SECONDS, TimeUnit.SECONDS);
        if (!reply.isSuccess()) {
            throw new IOException(reply.toString());
        }
    }

    private static String list(FileReplication files) throws Exception {
        files.awaitCurrent().get(REPLY_TIMEOUT_SECONDS, TimeUnit.SECONDS);
        return files.list("", null, 100).stream()
                .map(entry -> entry.path().value())
                .collect(Collectors.joining(" "));
    }

    private String deleteFiles(RaftGroupId group, Duration timeout) throws IOException, InterruptedException {
        try {
            server.deleteFiles(group, timeout);
            return "deleted";
        } catch (MemberChangeException e) {
            return e.kind() + ": " + e.getMessage();
        }
    }

    private static List<RaftPeer> peers(List<String> texts) {
        return texts.stream().map(GroupHost::peer).toList();
    }

    private static RaftPeer peer(String text) {
        String[] parts = text.split("[=:]", -1);
        return RaftPeer.newBuilder()
                .setId(parts[0])
                .setAddress(parts[1] + ":" + parts[2])
                .build();
    }
}
