package io.filereplication.cluster;

import io.filereplication.plugin.FileReplicationNode;
import java.io.IOException;
import java.nio.file.Path;
import java.util.UUID;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;

/**
 * One of two nodes with their own IP addresses. Also a main class, whose process ends at the end of standard input.
 * Arguments: number, directory, group id, and the first three bytes of the addresses.
 */
public final class NamespacedNode {
    private NamespacedNode() {}

    public static void main(String[] args) throws Exception {
        try (FileReplicationNode node = build(
                Integer.parseInt(args[0]), Path.of(args[1]), RaftGroupId.valueOf(UUID.fromString(args[2])), args[3])) {
            node.start();
            while (System.in.read() >= 0) {
                // Waits until the test closes standard input.
            }
        }
    }

    static FileReplicationNode build(int number, Path directory, RaftGroupId group, String network) throws IOException {
        RaftProperties properties = TestCluster.properties();
        return new Member(peer(number, network), directory.resolve("n" + number), properties)
                .nodeBuilder(RaftGroup.valueOf(group, peer(1, network), peer(2, network)))
                .setCopies(1) // the other node pulls the file
                .build();
    }

    /** Fixed ports are safe here, because only this test uses these addresses. */
    private static RaftPeer peer(int number, String network) {
        return RaftPeer.newBuilder()
                .setId("n" + number)
                .setAddress(network + "." + number + ":7001")
                .setDataStreamAddress(network + "." + number + ":7002")
                .build();
    }
}
