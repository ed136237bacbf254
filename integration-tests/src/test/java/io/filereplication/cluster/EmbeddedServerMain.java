package io.filereplication.cluster;

import io.filereplication.plugin.FileReplicationConfigKeys;
import io.filereplication.plugin.FileReplicationServer;
import java.io.IOException;
import java.io.Reader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.UUID;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.impl.BaseStateMachine;

/**
 * An application's server with files, for {@code network.py faults}. The argument is a directory with the secret and
 * {@code server.properties}, which has Ratis's settings, {@code node.id} and {@code node.peers}. The last peer is a
 * listener.
 */
public final class EmbeddedServerMain {
    private EmbeddedServerMain() {}

    public static void main(String[] arguments) throws IOException, InterruptedException {
        System.setProperty("org.slf4j.simpleLogger.log.org.apache.ratis", "warn");
        System.setProperty("org.slf4j.simpleLogger.showDateTime", "true");
        System.setProperty("org.slf4j.simpleLogger.dateTimeFormat", "HH:mm:ss.SSS");
        Path home = Path.of(arguments[0]);
        Properties file = new Properties();
        try (Reader reader = Files.newBufferedReader(home.resolve("server.properties"))) {
            file.load(reader);
        }
        RaftProperties settings = new RaftProperties();
        FileReplicationConfigKeys.setInsecureNetwork(settings, true);
        file.stringPropertyNames().forEach(key -> settings.set(key, file.getProperty(key)));
        RaftServerConfigKeys.setStorageDir(
                settings, List.of(home.resolve("ratis").toFile()));
        FileReplicationConfigKeys.applyRecommendedExceptSnapshots(settings);

        FileReplicationServer.Builder builder = FileReplicationServer.newBuilder();
        String[] listed = file.getProperty("node.peers").split(",", -1);
        List<RaftPeer> peers = new ArrayList<>();
        for (String peer : listed) {
            String[] parts = peer.split("[=:]", -1); // ID=HOST:RAFT_PORT:DATA_PORT
            RaftPeerRole role = peers.size() == listed.length - 1 ? RaftPeerRole.LISTENER : RaftPeerRole.FOLLOWER;
            peers.add(RaftPeer.newBuilder()
                    .setId(parts[0])
                    .setAddress(parts[1] + ":" + parts[2])
                    .setStartupRole(role)
                    .build());
            if (parts[0].equals(file.getProperty("node.id"))) {
                GrpcConfigKeys.Server.setHost(settings, parts[1]);
                GrpcConfigKeys.Server.setPort(settings, Integer.parseInt(parts[2]));
                builder.setServerId(RaftPeerId.valueOf(parts[0])).setFiles(home, Integer.parseInt(parts[3]));
            }
        }
        builder.setGroup(RaftGroup.valueOf(RaftGroupId.valueOf(new UUID(1, 1)), peers))
                .setProperties(settings)
                .setStateMachine(new BaseStateMachine())
                .build()
                .start();
        Thread.currentThread().join();
    }
}
