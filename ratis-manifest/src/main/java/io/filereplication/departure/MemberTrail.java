package io.filereplication.departure;

import io.filereplication.departure.KnownServers.State;
import io.filereplication.log.NodeLog;
import io.filereplication.log.Reasons;
import io.filereplication.setup.FileGroupDirectories;
import io.filereplication.workaround.ConfigurationHistory;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.UnaryOperator;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the {@link KnownServers} of an open file group up to date.
 *
 * <p>Thread-safe. The lock is held while the file is written, which happens only after a change of members.
 */
public final class MemberTrail implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(MemberTrail.class);

    private final FileGroupDirectories directories;
    private final UnaryOperator<RaftPeer> where;
    private final NodeLog log;
    private KnownServers stored;
    private KnownServers known;
    /** The application's group at the last update. It still has its last members after the server has removed it. */
    private RaftServer.@Nullable Division application;

    private boolean isClosed;

    /** {@code where} returns a peer with the addresses that this node uses for it. */
    public MemberTrail(FileGroupDirectories directories, UnaryOperator<RaftPeer> where, NodeLog log)
            throws IOException {
        this.directories = directories;
        this.where = where;
        this.log = log;
        stored = KnownServers.read(directories).orElse(KnownServers.NONE);
        known = stored.in(State.SERVING);
    }

    public synchronized List<RaftPeer> servers() {
        return known.servers();
    }

    /** Call this if the application's group may have a new log, in which the stored index means nothing. */
    public synchronized void onNewLog() {
        known = new KnownServers(State.SERVING, -1, known.servers());
    }

    /** Adds the members of both groups. An argument is null if the server lacks that group. */
    public synchronized void add(RaftServer.@Nullable Division own, @Nullable RaftConfiguration ofFiles) {
        addMembersOf(ofFiles);
        addHistoryOf(application);
        addHistoryOf(own);
        application = own;
        if (own == null && !known.servers().isEmpty()) {
            store(directories.id());
        } else if (own != null && own.getInfo().getCurrentRole() != null) {
            // Ratis has chosen the group's disk by now.
            store(own.getMemberId().getGroupId());
        }
    }

    /** Forgets all former members. Call this only while this server is a current member of both groups. */
    public synchronized void restartAt(
            RaftServer.Division own, RaftConfiguration committed, RaftConfiguration ofFiles) {
        known = new KnownServers(State.SERVING, committed.getLogEntryIndex(), List.of());
        application = own;
        add(own, ofFiles);
    }

    /** The members from before this server's time are left out, because its fellow members refer to them. */
    private void addHistoryOf(RaftServer.@Nullable Division own) {
        if (own == null) {
            return;
        }
        for (RaftConfiguration earlier : ConfigurationHistory.of(own)) {
            if (earlier.getLogEntryIndex() >= known.index()
                    && earlier.getPeer(own.getId(), RaftPeerRole.FOLLOWER, RaftPeerRole.LISTENER) != null) {
                addMembersOf(earlier);
            }
        }
        addMembersOf(own.getRaftConf());
    }

    private void addMembersOf(@Nullable RaftConfiguration configuration) {
        if (configuration != null) {
            List<RaftPeer> members = new ArrayList<>(configuration.getAllPeers(RaftPeerRole.FOLLOWER));
            members.addAll(configuration.getAllPeers(RaftPeerRole.LISTENER));
            members.replaceAll(where);
            known = known.with(members);
        }
    }

    private void store(RaftGroupId beside) {
        if (isClosed || known.isSame(stored)) {
            return;
        }
        Path file = directories.membersFileBeside(beside);
        try {
            known.write(file);
            stored = known;
        } catch (IOException e) {
            if (!Thread.currentThread().isInterrupted()) {
                log.failure(LOG, "cannot write {}: {}", file, Reasons.of(e));
            }
        }
    }

    /** Stores the last members of the application's group. */
    @Override
    public synchronized void close() {
        if (application != null) {
            add(null, null);
        }
        isClosed = true;
    }
}
