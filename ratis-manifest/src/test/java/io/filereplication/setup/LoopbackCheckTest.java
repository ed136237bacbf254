package io.filereplication.setup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.filereplication.ids.RaftIds;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.thirdparty.io.netty.util.NetUtil;
import org.apache.ratis.util.NetUtils;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The addresses that a node listens on if its own host is on loopback. Opens no socket. */
class LoopbackCheckTest {
    private final Map<String, String> hosts = new HashMap<>(Map.of(
            "own", "127.0.1.1",
            "alias", "127.0.0.2",
            "localhost", "127.0.0.1",
            "localhost.localdomain", "127.0.0.1",
            "n1.localhost", "127.0.0.1",
            "ip6-localhost", "::1",
            "public", "203.0.113.1",
            "far", "203.0.113.2"));
    private final RaftProperties properties = new RaftProperties();
    private final List<String> warnings = new ArrayList<>();
    private boolean isNetworkTrusted;

    @ParameterizedTest
    @ValueSource(strings = {"far", "203.0.113.2", "unknown", "unknown unknown2", "own far", "alias unknown far"})
    void aNodeListensOnEveryInterfaceIfAnotherMemberIsElsewhere(String others) throws Exception {
        RaftPeer listening = listening("own", others.split(" ", -1));

        assertThat(listening.getAddress()).isEqualTo("0.0.0.0:6001");
        assertThat(listening.getDataStreamAddress()).isEqualTo("0.0.0.0:6002");
        assertThat(warnings).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"own, own", "own, alias", "own, localhost", "own, 127.0.0.1", "127.0.0.1, own", "public, far"})
    void aClusterOnOneMachineOrWithoutLoopbackDoesNotChange(String self, String other) throws Exception {
        assertThat(listening(self, other).getAddress()).isEqualTo(self + ":6001");
        assertThat(warnings).isEmpty();
    }

    @Test
    void aMemberAtTheNetworkAddressOfThisMachineIsNotElsewhere() throws Exception {
        Optional<InetAddress> own = NetworkInterface.networkInterfaces()
                .filter(each -> each.inetAddresses().noneMatch(InetAddress::isLoopbackAddress))
                .flatMap(NetworkInterface::inetAddresses)
                .filter(address -> !address.isLinkLocalAddress())
                .findFirst();
        assumeTrue(own.isPresent(), "needs a network interface");
        hosts.put("lan", NetUtil.toAddressString(own.orElseThrow()));

        assertThat(listening("own", "lan").getAddress()).isEqualTo("own:6001");
        assertThat(warnings).isEmpty();
    }

    @Test
    void aClusterOnOneMachineWithAStaleEntryDoesNotChange() throws Exception {
        assertThat(listening("own", "alias", "unknown").getAddress()).isEqualTo("own:6001");
        assertCause("127.0.1.1", "member n3 at unknown");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {"localhost", "localhost.localdomain", "n1.localhost", "ip6-localhost", "127.0.1.1", "[::1]"})
    void localhostAndLiteralAddressesStayOnLoopback(String self) throws Exception {
        assertThat(resolve(listening(self, "far").getAddress()).getAddress().isLoopbackAddress())
                .isTrue();
        assertThat(warnings)
                .singleElement()
                .asString()
                .contains("loopback", "member n2 at far", "give this node a host");
    }

    @ParameterizedTest
    @CsvSource({
        "raft.grpc.server.host, own",
        "raft.grpc.server.port, 6001",
        "raft.netty.dataStream.host, own",
        "raft.netty.dataStream.port, 7002"
    })
    void listeningSettingsAreNeverOverridden(String key, String value) throws Exception {
        properties.set(key, value);

        assertThat(listening("own", "far").getAddress()).isEqualTo("own:6001");
        assertCause("own resolves to the loopback address 127.0.1.1");
    }

    @Test
    void portsWithoutTlsAreNeverOpened() throws Exception {
        isNetworkTrusted = true;

        assertThat(listening("own", "far").getAddress()).isEqualTo("own:6001");
        assertCause("127.0.1.1", "file.replication.insecure.network");
    }

    @Test
    void aNodeThatListsOnlyItselfStaysOnLoopbackAndWarnsOfItsName() throws Exception {
        assertThat(listening("localhost").getAddress()).isEqualTo("localhost:6001");
        assertThat(warnings).isEmpty();

        assertThat(listening("own").getAddress()).isEqualTo("own:6001");
        assertCause("127.0.1.1", "Before you add a member");
    }

    private void assertCause(String... words) {
        assertThat(warnings).singleElement().asString().contains(words).contains("node.listen");
    }

    private RaftPeer listening(String self, String... others) throws IOException {
        List<RaftPeer> members = new ArrayList<>(List.of(peer(1, self)));
        for (String other : others) {
            members.add(peer(members.size() + 1, other));
        }
        return new LoopbackCheck(this::resolve, warnings::add)
                .reachable(members.get(0), members, properties, isNetworkTrusted);
    }

    private static RaftPeer peer(int number, String host) {
        return RaftPeer.newBuilder()
                .setId("n" + number)
                .setAddress(host + ":6001")
                .setDataStreamAddress(host + ":6002")
                .build();
    }

    private InetSocketAddress resolve(String address) {
        String host = RaftIds.host(address);
        int port = Integer.parseInt(address.substring(address.lastIndexOf(':') + 1));
        if (NetUtil.createByteArrayFromIpAddressString(host) != null) {
            return NetUtils.createSocketAddr(address);
        }
        String number = hosts.get(host);
        try {
            return number == null
                    ? InetSocketAddress.createUnresolved(host, port)
                    : new InetSocketAddress(
                            InetAddress.getByAddress(host, NetUtil.createByteArrayFromIpAddressString(number)), port);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
