package io.filereplication.cluster;

import io.filereplication.plugin.FileReplicationServer;
import io.filereplication.plugin.ReplicatedGroup;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.impl.BaseStateMachine;

/** An application's server from {@link FileReplicationServer}'s builder, whose own state machines do nothing. */
final class BuilderMember extends Member {
    FileReplicationServer built;
    /** The files of the group with which the server was started. */
    ReplicatedGroup replicated;

    BuilderMember(RaftPeer peer, Path directory, RaftProperties properties) {
        super(peer, directory, properties);
    }

    @Override
    public void start(RaftGroup group) throws IOException {
        RaftProperties settings = serverProperties();
        RaftServerConfigKeys.setStorageDir(settings, List.of(raftDirectory().toFile()));
        built = FileReplicationServer.newBuilder()
                .setServerId(peer().getId())
                .setGroup(group)
                .setProperties(settings)
                .setStateMachineRegistry(id -> new BaseStateMachine())
                .setFiles(storageRoot(), port(peer().getDataStreamAddress()))
                .configurePlugin(plugin -> plugin.setSecrets(TestCluster.secrets()))
                .build();
        adopt(built.server(), built);
        built.start();
        replicated = built.group(group.getGroupId());
    }
}
