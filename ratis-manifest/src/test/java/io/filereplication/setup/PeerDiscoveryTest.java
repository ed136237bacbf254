package io.filereplication.setup;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import org.apache.ratis.protocol.RaftPeer;
import org.junit.jupiter.api.Test;

class PeerDiscoveryTest {
    @Test
    void aServerThatListensOnAllInterfacesIsReachedAtItsRaftHost() throws IOException {
        RaftPeer peer = RaftPeer.newBuilder().setId("a").setAddress("host:6001").build();

        assertThat(PeerDiscovery.reachable("0.0.0.0:6002", peer, any -> true)).isEqualTo("host:6002");
        assertThat(PeerDiscovery.reachable("[0:0:0:0:0:0:0:0]:6002", peer, any -> true))
                .isEqualTo("host:6002");
        assertThat(PeerDiscovery.reachable("10.0.0.0:6002", peer, any -> true)).isEqualTo("10.0.0.0:6002");
        assertThat(PeerDiscovery.reachable("inner:6002", peer, any -> false)).isEqualTo("host:6002");
    }
}
