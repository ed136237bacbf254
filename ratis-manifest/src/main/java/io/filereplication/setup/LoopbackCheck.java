package io.filereplication.setup;

import io.filereplication.ids.RaftIds;
import io.filereplication.tls.SecretTls;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.RaftPeer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Detects a node that would listen only on loopback, although other members are on other machines. Debian and Ubuntu
 * cause this, because they map the machine's own name to 127.0.1.1.
 *
 * @param resolver looks up {@code HOST:PORT}
 */
record LoopbackCheck(Function<String, InetSocketAddress> resolver, Consumer<String> warnings) {
    private static final Logger LOG = LoggerFactory.getLogger(LoopbackCheck.class);
    private static final String EVERY_INTERFACE = "0.0.0.0";
    private static final String SET_LISTEN = "set " + ServerPorts.LISTEN_SETTINGS + " to " + EVERY_INTERFACE;
    /** The names that mean loopback on every machine. */
    private static final Pattern LOCALHOST =
            Pattern.compile("(.*\\.)?localhost[46]?(\\..*)?|ip6-localhost|ip6-loopback", Pattern.CASE_INSENSITIVE);

    /** See {@link ServerPorts#reachable}. {@code listening} has the addresses that the settings give this node. */
    RaftPeer reachable(
            RaftPeer listening, Collection<RaftPeer> members, RaftProperties properties, boolean isNetworkTrusted)
            throws IOException {
        InetSocketAddress raft = resolver.apply(listening.getAddress());
        InetSocketAddress stream = resolver.apply(listening.getDataStreamAddress());
        if (!isLoopback(raft) && !isLoopback(stream)) {
            return listening;
        }
        String cause = describe(isLoopback(raft) ? raft : stream);
        boolean isSet = hasListeningSettings(properties);
        boolean isName = isNameOfMachine(raft) && isNameOfMachine(stream);
        String wayOut = isSet || isName ? SET_LISTEN : "give this node a host name or an address in the network";
        if (isNetworkTrusted) {
            wayOut += ". With " + SecretTls.INSECURE_NETWORK_KEY + ", that opens its ports without TLS";
        }
        List<RaftPeer> others = members.stream()
                .filter(member -> !member.getId().equals(listening.getId()))
                .toList();
        if (others.isEmpty() && isName && !isSet) {
            warnings.accept(cause + ", so only this machine can reach the node. Before you add a member on another"
                    + " machine, " + wayOut);
        }
        Distant distant = findDistant(others);
        if (distant == null) {
            return listening;
        }
        if (isSet || !isName || isNetworkTrusted || distant.isDoubtful()) {
            warnings.accept(cause + ", so " + distant + " cannot reach this node from another machine: " + wayOut);
            return listening;
        }
        LOG.info("{}, which {} cannot reach, so this node listens on every interface, with TLS", cause, distant);
        return RaftPeer.newBuilder(listening)
                .setAddress(EVERY_INTERFACE + ":" + raft.getPort())
                .setDataStreamAddress(EVERY_INTERFACE + ":" + stream.getPort())
                .build();
    }

    /** A member that seems to be on another machine. */
    private record Distant(RaftPeer member, boolean isDoubtful) {
        @Override
        public String toString() {
            return "member " + member.getId() + " at " + RaftIds.host(member.getAddress());
        }
    }

    /**
     * Returns null if all members are on this machine. A host that does not resolve yet is probably a machine that has
     * not started. If another member is on this machine, that host may also be a stale entry of a local cluster.
     */
    private @Nullable Distant findDistant(List<RaftPeer> others) throws IOException {
        List<RaftPeer> unresolved = new ArrayList<>();
        for (RaftPeer member : others) {
            InetAddress host = resolver.apply(member.getAddress()).getAddress();
            if (host == null) {
                unresolved.add(member);
            } else if (!isHere(host)) {
                return new Distant(member, false);
            }
        }
        return unresolved.isEmpty() ? null : new Distant(unresolved.get(0), unresolved.size() < others.size());
    }

    /** An alias of the loopback interface does not identify this machine, because machines can share such addresses. */
    private static boolean isHere(InetAddress host) throws IOException {
        if (host.isLoopbackAddress() || host.isAnyLocalAddress()) {
            return true;
        }
        NetworkInterface own = NetworkInterface.getByInetAddress(host);
        return own != null && !own.isLoopback();
    }

    private static boolean hasListeningSettings(RaftProperties properties) {
        return Stream.of(
                        GrpcConfigKeys.Server.HOST_KEY,
                        GrpcConfigKeys.Server.PORT_KEY,
                        NettyConfigKeys.DataStream.HOST_KEY,
                        NettyConfigKeys.DataStream.PORT_KEY)
                .anyMatch(key -> !properties.get(key, "").isBlank());
    }

    /** Returns true for a name that means loopback here, but may have another address on other machines. */
    private static boolean isNameOfMachine(InetSocketAddress address) {
        return isLoopback(address)
                && !isLiteral(address)
                && !LOCALHOST.matcher(address.getHostString()).matches();
    }

    private static boolean isLoopback(InetSocketAddress address) {
        return !address.isUnresolved() && address.getAddress().isLoopbackAddress();
    }

    private static boolean isLiteral(InetSocketAddress address) {
        return address.getHostString().equals(address.getAddress().getHostAddress());
    }

    private static String describe(InetSocketAddress address) {
        String number = address.getAddress().getHostAddress();
        return "This node's host " + address.getHostString()
                + (isLiteral(address) ? " is a loopback address" : " resolves to the loopback address " + number);
    }
}
