package io.filereplication.cluster;

import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.manifest.ManifestStateMachine;
import io.filereplication.manifest.StateMachineObserver;
import io.filereplication.rpc.GroupClient;
import io.filereplication.rpc.MemberConnections;
import io.filereplication.rpc.MemberPolls;
import io.filereplication.time.Callbacks;
import io.filereplication.time.Scheduler;
import io.filereplication.workaround.HostNames;
import io.filereplication.workaround.StaleConnectionFix;
import io.filereplication.write.Writer;
import io.filereplication.write.WriterSettings;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.StateMachine;
import org.jspecify.annotations.Nullable;

/** A member without files: a plain Ratis server with a manifest as the state machine of each group. */
public final class ManifestMember extends Member {
    private final Function<GroupId, ManifestStateMachine> stateMachines;
    private final Map<RaftGroupId, ManifestStateMachine> byGroup = new ConcurrentHashMap<>();
    private final List<Runnable> closers = new ArrayList<>();

    private ManifestMember(
            RaftPeer peer,
            Path directory,
            RaftProperties properties,
            Function<GroupId, ManifestStateMachine> stateMachines) {
        super(peer, directory, properties);
        this.stateMachines = stateMachines;
    }

    public static Kind<ManifestMember> kind(Function<GroupId, ManifestStateMachine> stateMachines) {
        return (peer, directory, properties) -> new ManifestMember(peer, directory, properties, stateMachines);
    }

    /** Creates a normal state machine, without test hooks. */
    public static ManifestStateMachine plain(GroupId group) {
        return new ManifestStateMachine(group, StateMachineObserver.NONE);
    }

    @Override
    public void start(RaftGroup group) throws IOException {
        RaftProperties own = serverProperties();
        RaftServerConfigKeys.Snapshot.setRetentionFileNum(own, 2);
        StateMachine.Registry registry = id -> {
            ManifestStateMachine made = stateMachines.apply(new GroupId(id.getUuid()));
            byGroup.put(id, made);
            return made;
        };
        serve(RaftServer.newBuilder().setGroup(group).setProperties(own).setStateMachineRegistry(registry), () -> {});
    }

    /** The present or last state machine of {@code group}. */
    public ManifestStateMachine stateMachine(RaftGroupId group) {
        ManifestStateMachine found = byGroup.get(group);
        if (found == null) {
            throw new IllegalStateException(id() + " has no state machine of " + group);
        }
        return found;
    }

    /** Starts a writer, which {@link #stop} closes. */
    public Writer writer(RaftGroup group, Scheduler scheduler, WriterSettings settings) {
        NodeId self = NodeId.of(id());
        RaftGroupId id = group.getGroupId();
        var names = new HostNames(id(), scheduler, scheduler::executeSoon);
        var staleConnections = new StaleConnectionFix(scheduler, names);
        var connections = new MemberConnections(
                properties, new Parameters(), names, staleConnections, scheduler::executeSoon, scheduler, () -> false);
        var polls = new MemberPolls(self, connections, scheduler);
        GroupClient client = new GroupClient(self, id, group::getPeers, connections, polls, scheduler::executeSoon);
        Writer writer = new Writer(
                self,
                UUID.randomUUID(),
                stateMachine(id).manifest(),
                client.log(() -> knownLeader(id), this::server),
                scheduler,
                new Callbacks(Runnable::run),
                settings);
        closers.add(writer::close);
        closers.add(client::close);
        closers.add(connections::close);
        writer.start();
        return writer;
    }

    private @Nullable RaftPeerId knownLeader(RaftGroupId group) {
        try {
            return division(group).getInfo().getLeaderId();
        } catch (IllegalStateException e) {
            return null;
        }
    }

    @Override
    public void stop() {
        closers.forEach(Runnable::run);
        closers.clear();
        super.stop();
    }
}
