package io.filereplication.setup;

import io.filereplication.workaround.HostNames;
import java.net.UnknownHostException;
import java.util.List;
import java.util.Objects;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.util.NetUtils;
import org.jspecify.annotations.Nullable;

/** Validates the addresses of peers that a program passes in. */
public final class PeerAddresses {
    private PeerAddresses() {}

    /** Checks that every peer has both addresses, and that other members can find them. */
    public static void requireComplete(RaftGroup group) {
        group.getPeers().forEach(PeerAddresses::requireComplete);
        if (group.getPeers().size() > 1) {
            group.getPeers().forEach(peer -> hasPort("data stream address", peer.getId(), peer.getDataStreamAddress()));
        }
    }

    /** Checks that the peer has both addresses. A member without others may have any port for its data stream. */
    public static void requireComplete(RaftPeer peer) {
        address("address", peer.getId(), peer.getAddress());
        address("data stream address", peer.getId(), peer.getDataStreamAddress());
        hasPort("address", peer.getId(), peer.getAddress());
    }

    /** Checks that other members can connect to the data stream {@code address} of a peer. */
    public static void requireDataStream(RaftPeerId id, @Nullable String address) {
        address("data stream address", id, address);
        hasPort("data stream address", id, Objects.requireNonNull(address));
    }

    /** Checks that the hosts of {@link ServerPorts#listening} can be resolved. */
    public static void requireKnownHosts(RaftPeer listening) {
        for (String address : List.of(listening.getAddress(), listening.getDataStreamAddress())) {
            if (NetUtils.createSocketAddr(address).isUnresolved()) {
                String what = address.equals(listening.getAddress()) ? "address " : "data port ";
                String wayOut = " is unknown: use a host name that all members can resolve, or the IP address";
                throw new IllegalArgumentException(
                        "The host of this node's " + what + address + wayOut, new UnknownHostException(address));
            }
        }
    }

    private static void address(String what, RaftPeerId peer, @Nullable String address) {
        if (address == null || address.isEmpty()) {
            throw new IllegalArgumentException(
                    "Peer " + peer + " has no " + what + ": set it in its RaftPeer.Builder as host:port");
        }
        try {
            var _ = HostNames.parse(address);
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException(
                    "The " + what + " '" + address + "' of peer " + peer
                            + (address.contains("_")
                                    ? " has a host name with '_', which is not valid: give the host another name or alias, or use its IP address"
                                    : " is not host:port"),
                    e);
        }
    }

    private static void hasPort(String what, RaftPeerId peer, String address) {
        if (HostNames.parse(address).getPort() == 0) {
            throw new IllegalArgumentException("The " + what + " '" + address + "' of peer " + peer
                    + " has port 0, and no member can find a port that is chosen at the start: name a fixed port");
        }
    }
}
