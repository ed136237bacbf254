package example.store;

import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.io.Reader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.UUID;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;

/** The file {@code store.properties} in a node's directory. It can also have settings of Ratis and of the library. */
record Settings(Path home, RaftProperties properties) {
    private static final RaftGroupId GROUP =
            RaftGroupId.valueOf(UUID.fromString("5702e000-0000-4000-8000-000000000001"));

    static Settings load(Path home) throws IOException {
        Properties file = new Properties();
        try (Reader reader = Files.newBufferedReader(home.resolve("store.properties"))) {
            file.load(reader);
        }
        RaftProperties properties = new RaftProperties();
        file.stringPropertyNames().forEach(key -> properties.set(key, file.getProperty(key)));
        return new Settings(home, properties);
    }

    /** A node that is not one of the voters joins them as a read replica, which Ratis calls a listener. */
    FileReplicationNode buildNode() throws IOException {
        List<String> ids = List.of(get("voters").split("\\s*,\\s*"));
        List<RaftPeer> voters =
                ids.stream().map(id -> peer(id, RaftPeerRole.FOLLOWER)).toList();
        boolean isReplica = !ids.contains(get("id"));
        return FileReplicationNode.newBuilder()
                .setPeer(peer(get("id"), isReplica ? RaftPeerRole.LISTENER : RaftPeerRole.FOLLOWER))
                .setGroup(isReplica ? RaftGroup.valueOf(GROUP) : RaftGroup.valueOf(GROUP, voters))
                .setAddresses(voters)
                .setJoining(isReplica)
                .setProperties(properties)
                .setStorageRoot(home.resolve("data/files"))
                .setRaftDirectory(home.resolve("raft"))
                .setSecrets(ClusterSecrets.fromFile(home.resolve("secret")))
                .tlsFromSecret()
                .build();
    }

    private RaftPeer peer(String id, RaftPeerRole role) {
        return RaftPeer.newBuilder()
                .setId(id)
                .setAddress(get(id + ".raft"))
                .setDataStreamAddress(get(id + ".data"))
                .setStartupRole(role)
                .build();
    }

    String get(String key) {
        String value = properties.getTrimmed(key);
        if (value == null) {
            throw new IllegalArgumentException("Add the key " + key + " to store.properties");
        }
        return value;
    }

    Duration seconds(String key, Duration fallback) {
        long seconds = properties.getLong(key, fallback.toSeconds());
        if (seconds < 1) {
            throw new IllegalArgumentException(key + " must be at least 1, but is " + seconds);
        }
        return Duration.ofSeconds(seconds);
    }
}
