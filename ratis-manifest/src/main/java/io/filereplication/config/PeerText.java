package io.filereplication.config;

import io.filereplication.NodeId;
import java.net.URI;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.thirdparty.io.netty.util.NetUtil;
import org.jspecify.annotations.Nullable;

/**
 * Parses a member as people type it: {@code ID=HOST:RAFT_PORT:DATA_PORT}. A host with colons is in brackets.
 *
 * <pre>
 *   n1=host1.example:6001:6002
 *   n1=[::1]:6001:6002
 * </pre>
 */
public final class PeerText {
    private static final String FORM = "write ID=HOST:RAFT_PORT:DATA_PORT, such as n1=127.0.0.1:6001:6002";
    private static final String QUOTE = "[" + SettingText.QUOTES + "]";
    /**
     * Quotes around the entire member are stripped. Quotes around the id alone belong to the id, as in earlier builds.
     */
    private static final Pattern MEMBER = Pattern.compile(
            QUOTE + "??(" + QUOTE + "[^=]+" + QUOTE + "|[^=" + SettingText.QUOTES + "][^=]*)=(.*?)" + QUOTE + "?");

    private static final Pattern ADDRESS =
            Pattern.compile("(\\[[^\\]]+\\]|[^:\\[\\]]+)(?::(\\d{1,9}))?(?::(\\d{1,9}))?");
    public static final int MAX_PORT = 65_535;

    /** Far above the longest id and host name. */
    private static final int MAX_CHARS = 2_000;

    private static final int MAX_MEMBERS = 1_000;

    private PeerText() {}

    /** Rejects a list of members that no group can have, before the rest of the list is parsed. */
    static void requireFew(int members) {
        if (members > MAX_MEMBERS) {
            throw new SettingException(NodeKeys.PEERS + " lists more than " + MAX_MEMBERS
                    + " members, which is the limit: list only the members of this group");
        }
    }

    private static void requireShort(String text) {
        if (text.length() > MAX_CHARS) {
            throw new SettingException("'" + text.substring(0, 40) + "...' has " + text.length()
                    + " characters, and the limit is " + MAX_CHARS + ": " + FORM);
        }
    }

    public static RaftPeer parse(String text) {
        String typed = SettingText.trimmed(text);
        requireShort(typed);
        Matcher member = MEMBER.matcher(typed);
        if (!member.matches()) {
            throw new SettingException("'" + typed + "' is not a member: " + FORM);
        }
        String what = "The member '" + typed + "'";
        Address address = address(what, member.group(2));
        if (address.streamPort() == null) {
            throw new SettingException(what + " needs two ports, a Raft port and a data port: " + FORM);
        }
        return RaftPeer.newBuilder()
                .setId(id(member.group(1)).value())
                .setAddress(NetUtil.toSocketAddressString(address.host(), fixed(what, address.raftPort())))
                .setDataStreamAddress(NetUtil.toSocketAddressString(address.host(), fixed(what, address.streamPort())))
                .build();
    }

    static NodeId id(String text) {
        try {
            return NodeId.of(text.strip());
        } catch (IllegalArgumentException e) {
            throw new SettingException(e.getMessage() + ": choose another id", e);
        }
    }

    /** Rejects a member with one port for Raft and the data stream. Such a member cannot start. */
    public static RaftPeer requireTwoPorts(RaftPeer peer) {
        if (peer.getAddress().equals(peer.getDataStreamAddress())) {
            throw new SettingException("Member " + peer.getId() + " has the address " + peer.getAddress()
                    + " for Raft and for files: give it two different ports");
        }
        return peer;
    }

    /** A listen address. A port is null if the text omits it. */
    record Address(
            String host,
            @Nullable Integer raftPort,
            @Nullable Integer streamPort) {}

    /** Parses {@code HOST:RAFT_PORT:DATA_PORT} or {@code HOST}. {@code what} begins the message of a failure. */
    static Address address(String what, String text) {
        String typed = SettingText.plain(text);
        requireShort(typed);
        Matcher parts = ADDRESS.matcher(typed);
        if (!parts.matches()) {
            throw new SettingException(
                    what
                            + " has no valid address: write HOST:RAFT_PORT:DATA_PORT, such as 127.0.0.1:6001:6002. An IPv6 address needs brackets: [::1]:6001:6002");
        }
        String host = parts.group(1).strip();
        if (!isHost(host)) {
            throw new SettingException(what + " has the host '" + host + "', which is not a valid host name"
                    + (host.contains("_") ? ", because it contains '_'" : "")
                    + ": give the host another name or alias, or write its IP address");
        }
        return new Address(host, port(what, parts.group(2)), port(what, parts.group(3)));
    }

    /** Returns true if Ratis can use the host. Ratis parses addresses with {@link URI}. */
    private static boolean isHost(String host) {
        try {
            return URI.create("ratis://" + host + ":1").getHost() != null;
        } catch (IllegalArgumentException e) {
            return false;
        }
    }

    private static @Nullable Integer port(String what, @Nullable String digits) {
        if (digits == null) {
            return null;
        }
        int port = Integer.parseInt(digits);
        if (port > MAX_PORT) {
            throw new SettingException(what + " has the port " + digits + ": choose one from 1 to " + MAX_PORT);
        }
        return port;
    }

    private static int fixed(String what, @Nullable Integer port) {
        if (port == null || port == 0) {
            throw new SettingException(
                    what + " has the port 0, which selects a different port at each start, so no member could find it: "
                            + "choose one from 1 to " + MAX_PORT);
        }
        return port;
    }
}
