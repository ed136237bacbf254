package io.filereplication.operator;

import io.filereplication.Problem;
import io.filereplication.cluster.Member;
import io.filereplication.cluster.TestCluster;
import io.filereplication.plugin.FileReplicationServer;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.status.RaftHealth;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.StreamSupport;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.TransactionContext;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.LifeCycle;
import org.jspecify.annotations.Nullable;

/** A member of a {@link DiskTrial} in this process: a node, unless it is {@link Beside} an application. */
class DiskMember extends Member {
    DiskMember(RaftPeer peer, Path directory, RaftProperties properties) {
        super(peer, directory, properties);
    }

    @Override
    public void start(RaftGroup group) throws IOException {
        expectDeath();
        super.start(group);
    }

    ReplicatedGroup files() {
        return node().group();
    }

    /** Returns true if the member has ended, or if its program would restart it according to the checklist. */
    boolean needsRestart() {
        return server().getLifeCycleState() == LifeCycle.State.CLOSED
                || files().raftProblem()
                        .filter(RaftHealth.Problem::needsRestart)
                        .isPresent();
    }

    /** A server of an application whose state is a set of words, and whose files are in a group beside its own. */
    static final class Beside extends DiskMember {
        private volatile @Nullable Running running;

        private record Running(FileReplicationServer server, RaftGroupId group, Words words) {}

        Beside(RaftPeer peer, Path directory, RaftProperties properties) {
            super(peer, directory, properties);
        }

        @Override
        public void start(RaftGroup group) throws IOException {
            expectDeath();
            RaftProperties settings = serverProperties();
            RaftServerConfigKeys.setStorageDir(settings, List.of(raftDirectory().toFile()));
            // By default, the file group keeps the entries that a member lacks, so it would send no snapshot.
            RaftServerConfigKeys.Log.setPurgeUptoSnapshotIndex(settings, true);
            Words words = new Words();
            FileReplicationServer server = FileReplicationServer.newBuilder()
                    .setServerId(peer().getId())
                    .setGroup(group)
                    .setProperties(settings)
                    .setStateMachine(words)
                    .setFiles(directory(), port(peer().getDataStreamAddress()))
                    .configurePlugin(plugin -> plugin.setSecrets(TestCluster.secrets()))
                    .build();
            running = new Running(server, group.getGroupId(), words);
            adopt(server.server(), server);
            server.start();
        }

        /** Closes the server as its program does. */
        @Override
        public void stop() {
            if (isRunning()) {
                running().server().close();
            }
            super.stop();
        }

        /** A new member gets its file group only after the application's group has added it. */
        @Override
        public boolean leads(RaftGroupId group) {
            return isRunning()
                    && StreamSupport.stream(server().getGroupIds().spliterator(), false)
                            .anyMatch(group::equals)
                    && super.leads(group);
        }

        private Running running() {
            return Objects.requireNonNull(running);
        }

        @Override
        ReplicatedGroup files() {
            return running().server().group(running().group());
        }

        @Override
        boolean needsRestart() {
            return running().words().hasLogFailed || isApplicationClosed() || super.needsRestart();
        }

        /** Ratis 3.3.1 closes a group that cannot store its members. */
        private boolean isApplicationClosed() {
            return files().members().here().problemDetails().stream()
                    .anyMatch(problem -> problem.code() == Problem.Code.APPLICATION_GROUP_CLOSED);
        }

        Set<String> words() {
            return running().words().applied;
        }
    }

    private static final class Words extends BaseStateMachine {
        final Set<String> applied = ConcurrentHashMap.newKeySet();
        volatile boolean hasLogFailed;

        @Override
        public CompletableFuture<Message> applyTransaction(TransactionContext transaction) {
            LogEntryProto entry = transaction.getLogEntry();
            applied.add(entry.getStateMachineLogEntry().getLogData().toStringUtf8());
            updateLastAppliedTermIndex(entry.getTerm(), entry.getIndex());
            return CompletableFuture.completedFuture(Message.EMPTY);
        }

        @Override
        public void notifyLogFailed(Throwable cause, LogEntryProto failedEntry) {
            hasLogFailed = true;
        }
    }
}
