package io.filereplication.example;

import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.StorageException;
import io.filereplication.plugin.FileReplicationPlugin;
import io.filereplication.plugin.FileReplicationServer;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.retry.RetryPolicy;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.TimeDuration;

/**
 * A Ratis server that copies replicated files into its state, and whose log entries name these files. The example
 * "large-values" is simpler, if the data can stay in the files. When a member applies such an entry, the file may not
 * have arrived yet, and a replay may find a newer version. This class and {@link BulkLoadStateMachine} keep the
 * replicas equal with the following procedure:
 *
 * <ol>
 *   <li><b>Never use a path twice.</b> Put the file under a new path, such as {@code loads/<UUID>}, and submit your
 *       entry after {@code put} has returned. No filter may exclude the path.
 *   <li><b>Wait without a time limit.</b> In {@code applyTransaction}, repeat {@code awaitLocal} until it succeeds, and
 *       then open the {@code FileEntry} that it returns. Your later entries wait too, but the file group continues.
 *       Never skip the log entry after a timeout or a disk error.
 *   <li><b>End the wait before you close the server</b>, because Ratis waits until every committed entry is applied.
 *       From then on, return a failed future for each entry, leave your applied index unchanged, and take no snapshot.
 *       The next start replays the entry.
 *   <li><b>Copy the data into your state</b>, because a member that loads a snapshot never applies the entries that it
 *       covers. Also store the loaded paths, so that a repeated entry has no effect.
 *   <li><b>Delete a file only when every member has applied its entry and purged it from the log.</b> Until then, a
 *       restart or a new member can replay the entry. Do not delete files while a member is unreachable or is being
 *       added.
 * </ol>
 *
 * <p>If you do not know whether your entry was committed, submit it again and keep the file. If a file was deleted too
 * early, a member that needs it waits until you put the same bytes at that path again.
 */
final class BulkLoadServer implements AutoCloseable {
    private static final RetryPolicy FOR_30_SECONDS =
            RetryPolicies.retryUpToMaximumCountWithFixedSleep(300, TimeDuration.ONE_SECOND.multiply(0.1));
    /** A busy member may miss the client's timeout. One that is down must not delay the caller for long. */
    private static final RetryPolicy TEN_TIMES =
            RetryPolicies.retryUpToMaximumCountWithFixedSleep(10, TimeDuration.ONE_SECOND.multiply(0.1));

    private final BulkLoadStateMachine stateMachine = new BulkLoadStateMachine();
    private final FileReplicationServer server;
    private final FileReplication files;
    private final RaftGroupId group;
    private final Parameters tlsOfClients;

    /** Starts the server. {@code directory} has the secret, and gets the files. */
    BulkLoadServer(RaftPeerId id, RaftGroup members, RaftProperties properties, Path directory, int dataPort)
            throws IOException {
        group = members.getGroupId();
        tlsOfClients = FileReplicationPlugin.tlsParameters(ClusterSecrets.fromFile(directory.resolve("secret")), "");
        server = FileReplicationServer.newBuilder()
                .setServerId(id)
                .setGroup(members)
                .setProperties(properties)
                .setStateMachine(stateMachine)
                .setFiles(directory, dataPort)
                .configurePlugin(plugin -> plugin.tlsFromSecret())
                .build();
        files = server.files(group);
        stateMachine.readFrom(files);
        server.start();
    }

    /**
     * Replicates a file under a name that is never used again, so that its log entry means the same bytes on every
     * member and in every replay.
     */
    FilePath upload(Path source) throws IOException, StorageException, InterruptedException {
        FilePath path = FilePath.of("loads/" + UUID.randomUUID());
        files.put(path, source);
        return path;
    }

    /**
     * Loads a file that {@link #upload} has returned. After an exception, the entry may still be committed, so call
     * this again and never delete the file. A repeated entry has no effect.
     */
    void load(FilePath uploaded) throws IOException {
        try (RaftClient client = client(members(), FOR_30_SECONDS)) {
            requireSuccess(client.io().send(Message.valueOf(uploaded.value())));
        }
    }

    /**
     * Deletes the files whose entries no member can apply again, and returns their number. Only the leader does so,
     * because it has the newest members. Do not call this while a member is being added, which gets entries before it
     * is in the configuration.
     *
     * @throws IOException if a member does not reply. It may need every file
     */
    int deleteLoadedFiles() throws IOException, StorageException, InterruptedException {
        if (!division().getInfo().isLeaderReady()) {
            return 0;
        }
        List<RaftPeer> members = members();
        long firstNeeded = Long.MAX_VALUE;
        try (RaftClient client = client(members, TEN_TIMES)) {
            for (RaftPeer member : members) {
                RaftClientReply reply = requireSuccess(client.io().sendStaleRead(Message.EMPTY, 0, member.getId()));
                firstNeeded = Math.min(
                        firstNeeded,
                        Long.parseLong(reply.getMessage().getContent().toStringUtf8()));
            }
        }
        int deleted = 0;
        for (FilePath path : stateMachine.loadedBefore(firstNeeded)) {
            if (files.get(path) != null && files.delete(path)) {
                deleted++;
            }
        }
        return deleted;
    }

    /** Voters and listeners, also those of a change that is under way. */
    private List<RaftPeer> members() throws IOException {
        RaftConfiguration configuration = division().getRaftConf();
        List<RaftPeer> members = new ArrayList<>(configuration.getAllPeers(RaftPeerRole.FOLLOWER));
        members.addAll(configuration.getAllPeers(RaftPeerRole.LISTENER));
        return members;
    }

    private RaftServer.Division division() throws IOException {
        return server.server().getDivision(group);
    }

    private RaftClient client(List<RaftPeer> members, RetryPolicy retries) {
        return RaftClient.newBuilder()
                .setRaftGroup(RaftGroup.valueOf(group, members))
                .setProperties(server.server().getProperties())
                .setParameters(tlsOfClients)
                .setRetryPolicy(retries)
                .build();
    }

    private static RaftClientReply requireSuccess(RaftClientReply reply) throws IOException {
        if (!reply.isSuccess()) {
            throw reply.getException();
        }
        return reply;
    }

    BulkLoadStateMachine stateMachine() {
        return stateMachine;
    }

    FileReplicationServer server() {
        return server;
    }

    @Override
    public void close() {
        stateMachine.stopWaiting();
        server.close();
    }
}
