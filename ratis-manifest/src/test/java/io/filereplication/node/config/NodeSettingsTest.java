package io.filereplication.node.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.config.NodeKeys;
import io.filereplication.config.NodeSettings;
import io.filereplication.config.PeerText;
import io.filereplication.config.SettingException;
import io.filereplication.disk.ReadAccess;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The settings of a node process, and the errors for wrong ones. */
class NodeSettingsTest {
    private static final Path DIR = Path.of("/some/dir");

    private final List<String> warnings = new ArrayList<>();

    private static Map<String, String> values(String... more) {
        Map<String, String> values = new HashMap<>();
        values.put(NodeKeys.ID, "n1");
        values.put(NodeKeys.PEERS, "n1=127.0.0.1:6001:6002,n2=[::1]:6003:6004");
        for (int i = 0; i < more.length; i += 2) {
            values.put(more[i], more[i + 1]);
        }
        return values;
    }

    private static NodeSettings read(Path directory, Map<String, String> values) throws CommandFailure {
        return ProcessSettings.of(directory, values).node();
    }

    private static NodeSettings read(Path directory, Map<String, String> values, Consumer<String> warnings)
            throws CommandFailure {
        return ProcessSettings.of(directory, values, warnings).node();
    }

    @Test
    void everythingHasADefaultBelowTheDirectoryButIdAndPeers() throws Exception {
        NodeSettings settings = read(DIR, values());

        assertThat(settings.self().getAddress()).isEqualTo("127.0.0.1:6001");
        assertThat(settings.self().getDataStreamAddress()).isEqualTo("127.0.0.1:6002");
        assertThat(settings.group().getPeers())
                .extracting(RaftPeer::getAddress)
                .containsExactlyInAnyOrder("127.0.0.1:6001", "[::1]:6003");
        assertThat(settings.files()).isEqualTo(DIR.resolve("files"));
        assertThat(settings.raft()).isEqualTo(DIR.resolve("raft"));
        assertThat(settings.secrets()).isEqualTo(DIR.resolve("secret"));
        assertThat(settings.socket()).isEqualTo(DIR.resolve("control.socket"));
        InetSocketAddress http = ProcessSettings.of(DIR, values()).http();
        assertThat(http.getPort()).isEqualTo(8470);
        assertThat(http.getAddress().isLoopbackAddress()).isTrue();
    }

    @ParameterizedTest
    @CsvSource({
        "node.secrets, files/private, false",
        "node.secrets, link, false",
        "node.socket, files/control.socket, false",
        "node.tls.key, files/private, false",
        "node.s3.keys, files/private, false",
        "node.s3.tls.key, files/private, false",
        "node.secrets, key, true"
    })
    void readersGetNoPermissionsIfAPrivateFileIsInTheStorageRoot(
            String key, String value, boolean isGranted, @TempDir Path home) throws Exception {
        Path root = Files.createDirectory(home.resolve("files"));
        Files.createSymbolicLink(home.resolve("link"), Files.createFile(root.resolve("private")));
        Files.createFile(home.resolve("key"));
        Map<String, String> values = values(NodeKeys.S3, "127.0.0.1:9000");
        List.of(NodeKeys.TLS_KEY, NodeKeys.TLS_CERTIFICATE, NodeKeys.TLS_TRUST)
                .forEach(file -> values.put(file, "key"));
        List.of(NodeKeys.S3_KEYS, NodeKeys.S3_TLS_KEY, NodeKeys.S3_TLS_CERTIFICATE)
                .forEach(file -> values.put(file, "key"));
        values.put(key, value);
        values.put(NodeKeys.READERS, "everyone");
        NodeSettings settings = read(home, values);

        settings.prepareDirectories();

        assertThat(settings.parameters().get(ReadAccess.PARAMETER, ReadAccess.class))
                .isEqualTo(isGranted ? ReadAccess.EVERYONE : null);
    }

    @Test
    void aListenerBeginsNoGroup() throws Exception {
        NodeSettings settings = read(DIR, values(NodeKeys.ROLE, "Listener"));

        assertThat(settings.self().getStartupRole()).isEqualTo(RaftPeerRole.LISTENER);
        assertThat(settings.group().getPeers()).isEmpty();
        assertThatThrownBy(() -> read(DIR, values(NodeKeys.ROLE, "reader")))
                .hasMessage("node.role is 'reader': write voter or listener");
    }

    @ParameterizedTest
    @ValueSource(strings = {"\"a.test, b\"", "'a.test', 'b'", "\u201c a.test b \u201d"})
    void theDomainsOfS3MayBeQuoted(String typed) throws Exception {
        Map<String, String> values = values(NodeKeys.S3, "127.0.0.1:9000", NodeKeys.S3_DOMAINS, typed);

        assertThat(ProcessSettings.of(DIR, values).s3().domains()).containsExactly("a.test", "b");
    }

    @Test
    void otherKeysGoToRatis() throws Exception {
        NodeSettings settings = read(DIR, values("file.replication.pull.workers", "7"));

        assertThat(settings.properties().get("file.replication.pull.workers")).isEqualTo("7");
        assertThat(settings.properties().get("raft.server.rpc.timeout.min")).isEqualTo("1s");
        assertThat(settings.properties().get("node.id")).isNull();
    }

    @Test
    void aNameIsTheSameGroupOnEveryNodeAndAnUuidIsItself() throws Exception {
        String uuid = "02511d47-d67c-49a3-9011-abb3109a44c1";

        assertThat(read(DIR, values("node.group", "a")).group().getGroupId())
                .isEqualTo(read(DIR, values("node.group", "a")).group().getGroupId())
                .isNotEqualTo(read(DIR, values("node.group", "b")).group().getGroupId());
        assertThat(read(DIR, values("node.group", uuid)).group().getGroupId().getUuid())
                .hasToString(uuid);
    }

    /** The node may be the first one, so it begins the group with the others if nobody has it. */
    @Test
    void aNodeThatMayJoinHasTheListedMembersButNeverBeginsAlone() throws Exception {
        NodeSettings settings = read(DIR, values(NodeKeys.JOIN, "true"));
        NodeSettings alone = read(DIR, values(NodeKeys.JOIN, "true", NodeKeys.PEERS, "n1=127.0.0.1:6001:6002"));

        assertThat(settings.joins()).isTrue();
        assertThat(settings.group().getPeers()).hasSize(2);
        assertThat(alone.group().getPeers()).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"0.0.0.0, 0.0.0.0, , ", "[::]:1:2, [::], 1, 2", "host:3:4, host, 3, 4"})
    void whereANodeListensIsASettingOfRatis(String text, String host, String raftPort, String streamPort)
            throws Exception {
        RaftProperties properties = read(DIR, values(NodeKeys.LISTEN, text)).properties();

        assertThat(properties.get("raft.grpc.server.host")).isEqualTo(host);
        assertThat(properties.get("raft.grpc.server.port")).isEqualTo(raftPort);
        assertThat(properties.get("raft.netty.dataStream.host")).isEqualTo(host);
        assertThat(properties.get("raft.netty.dataStream.port")).isEqualTo(streamPort);
    }

    @Test
    void aSettingOfRatisIsNotReplacedWithoutAWord() {
        rejected(
                "raft.grpc.server.host is '127.0.0.2'",
                values(NodeKeys.LISTEN, "127.0.0.1", "raft.grpc.server.host", "127.0.0.2"));
        rejected("node.listen is 'host:1'", values(NodeKeys.LISTEN, "host:1"));
        rejected("node.listen 'host:1:70000' has the port 70000", values(NodeKeys.LISTEN, "host:1:70000"));
    }

    @Test
    void whatIsMissingOrUnknownIsNamed() {
        Map<String, String> withoutId = values();
        withoutId.remove(NodeKeys.ID);
        Map<String, String> withoutPeers = values();
        withoutPeers.remove(NodeKeys.PEERS);

        rejected("-D or the settings file to set node.machine", withoutId);
        rejected("--peer", withoutPeers);
        rejected("--peer n9=", values(NodeKeys.ID, "n9"));
        rejected("node.peer", values("node.peer", "x"));
        rejected("file.replication.pull.workers", values("file.replication.pull.wokers", "9"));
        rejected("no setting rafft.server.port", values("rafft.server.port", "9"));
        rejected("twice", values(NodeKeys.PEERS, "n1=127.0.0.1:1:2,n1=127.0.0.1:3:4"));
        rejected("node.http", values(NodeKeys.HTTP, "8470"));
        rejected("node.tls.certificate", values("node.tls.key", "/dev/null"));
        rejected("node.tls is 'off': write secret", values("node.tls", "off"));
        rejected("needs no files", values("node.tls", "secret", "node.tls.key", "/dev/null"));
    }

    /** With {@code node.id}, the node would not return by itself after a lost disk. */
    @ParameterizedTest
    @ValueSource(strings = {"unlisted", "shared"})
    void aMachineThatIsNotExactlyOneMemberIsAdvisedToSetItsName(String machine) throws Exception {
        Map<String, String> values =
                values(NodeKeys.ID, "", NodeKeys.MACHINE, machine, NodeKeys.PEERS, "n1=shared:1:2, n2=shared:3:4");

        assertThatThrownBy(() -> read(DIR, values))
                .hasMessageContainingAll("'" + machine + "'", "set node.machine to one of [n1, n2]")
                .hasMessageNotContainingAny("node.id", "--id");

        values.put(NodeKeys.MACHINE, "n2");
        assertThat(read(DIR, values).self().getId()).hasToString("n2");
    }

    @Test
    void anIdWithASpaceIsReported() throws Exception {
        String typed = "n1=h:1:2,\u00a0n2=h:3:4";
        read(DIR, values(NodeKeys.PEERS, typed), warnings::add);
        assertThat(warnings).isEmpty();

        String ofSpring = new String(typed.getBytes(StandardCharsets.UTF_8), StandardCharsets.ISO_8859_1);
        read(DIR, values(NodeKeys.PEERS, ofSpring), warnings::add);

        assertThat(warnings).singleElement().asString().contains("<\u00c2\u00a0n2>", "no-break space");
    }

    @Test
    void aWrongKeyForTheMembersGetsNoAdviceAboutLines() {
        rejected("write each member as NAME=HOST", values("node.peers.n3", "host3.example:6001:6002"));
        rejected("known are [node.cluster", values("node.peer", "n3=host3.example:6001:6002"));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "n1=h:1:2,n2=[::1]:3:4",
                "\"n1=h:1:2, n2=[::1]:3:4\"",
                "'n1=h:1:2', 'n2=[::1]:3:4'",
                "n1=h:1:2; n2=[::1]:3:4;",
                "n1 = h:1:2\u00a0n2=[::1]:3:4",
                "n1=h:1:2,\u00a0n2=[::1]:3:4,"
            })
    void membersAreUnderstoodHoweverTheyAreSeparated(String text) throws Exception {
        assertThat(read(DIR, values(NodeKeys.PEERS, text)).peers())
                .extracting(peer -> peer.getId() + "=" + peer.getAddress() + "=" + peer.getDataStreamAddress())
                .containsExactly("n1=h:1=h:2", "n2=[::1]:3=[::1]:4");
    }

    /** Clusters of earlier builds have such ids. */
    @Test
    void quotesAndSpacesCanBelongToAnId() throws Exception {
        Map<String, String> values = values(NodeKeys.PEERS, "\"n1\"=h:1:2, my node=h:3:4");

        values.put(NodeKeys.ID, "\"n1\"");
        assertThat(read(DIR, values).self().getId()).hasToString("\"n1\"");
        values.put(NodeKeys.ID, "'my node'");
        assertThat(read(DIR, values).self().getId()).hasToString("my node");
    }

    @ParameterizedTest
    @CsvSource({
        "n1=fr_node1:1:2, contains '_'",
        "n1=h:0:2, port 0",
        "n1=h:1:65536, port 65536",
        "n1=h:1:1, two different ports",
        "n1=h:1, needs two ports",
        "n1=h, needs two ports",
        "n1=::1:6001:6002, needs brackets: [::1]:6001:6002",
        "n1=fd00::1:2, needs brackets",
        "n1:h:1:2, is not a member"
    })
    void aWrongMemberIsRejectedWithItsReason(String member, String reason) {
        rejected(reason, values(NodeKeys.PEERS, member));
    }

    /** Such a member never started, but the others run. */
    @Test
    void onePortForBothPurposesIsRejectedOnlyOnThatNode() throws Exception {
        assertThat(read(DIR, values(NodeKeys.PEERS, "n1=h:1:2,n2=h:3:3")).peers())
                .hasSize(2);
    }

    @Test
    void aListThatGoesOnInTheNextLineIsExplained() {
        rejected("end the line with a backslash", values("n3", "host3.example:6001:6002"));
    }

    @Test
    void joinIsUnderstoodOrRejected(@TempDir Path directory) throws Exception {
        assertThat(read(directory, values(NodeKeys.JOIN, "yes")).joins()).isTrue();
        Map<String, String> unclear = values(NodeKeys.JOIN, "false # a first member");
        assertThatThrownBy(() -> read(directory, unclear))
                .hasMessage("node.join is 'false # a first member': write true or false");

        // A node that has been started before starts again.
        String group = read(directory, values()).group().getGroupId().getUuid().toString();
        Files.createDirectories(directory.resolve("raft").resolve(group));
        assertThat(read(directory, unclear, warnings::add).group().getPeers()).hasSize(2);
        assertThat(warnings).singleElement().asString().startsWith("node.join");
    }

    @Test
    void yesAndNoAreTranslatedForFileReplicationAndReportedForRatis() throws Exception {
        String ofRatis = "raft.server.snapshot.auto.trigger.enabled";
        RaftProperties properties = read(
                        DIR,
                        values(
                                "file.replication.insecure.network",
                                "yes",
                                "file.replication.pull.workers",
                                "'1'",
                                "raft.server.rpc.timeout.min",
                                "\"3s\"",
                                ofRatis,
                                "no"),
                        warnings::add)
                .properties();

        assertThat(properties.get("file.replication.insecure.network")).isEqualTo("true");
        assertThat(properties.get("file.replication.pull.workers")).isEqualTo("1");
        assertThat(properties.get("raft.server.rpc.timeout.min")).isEqualTo("3s");
        assertThat(properties.get(ofRatis)).isEqualTo("no");
        assertThat(warnings).singleElement().asString().contains(ofRatis, "Ratis uses its default");
    }

    @Test
    void aSettingThatRatisDoesNotHaveIsReported() throws Exception {
        read(DIR, values("raft.sever.rpc.timeout.min", "3s"), warnings::add);

        assertThat(warnings).singleElement().asString().contains("raft.sever.rpc.timeout.min", "ignores");
    }

    /** All nodes must agree on these names, and nodes of earlier builds use every character. */
    @Test
    void namesOfGroupsAndClustersStayAsTheyAre() throws Exception {
        NodeSettings quoted = read(DIR, values(NodeKeys.GROUP, "\"files\"", NodeKeys.CLUSTER, "'prod'"), warnings::add);

        assertThat(quoted.cluster()).isEqualTo("'prod'");
        assertThat(quoted.group().getGroupId()).isEqualTo(NodeSettings.groupId("\"files\""));
        assertThat(warnings).hasSize(2);
    }

    @Test
    void theDocumentHasTheTableOfSettings() throws Exception {
        StringBuilder table =
                new StringBuilder("| setting | option | default | meaning |\n| --- | --- | --- | --- |\n");
        for (NodeKeys.Row row : NodeKeys.rows()) {
            String option = row.hasOption() ? row.option() : "-D";
            String preset = row.preset().isEmpty() ? "not set" : "`" + row.shownPreset() + "`";
            table.append("| `%s` | `%s` | %s | %s |\n".formatted(row.key(), option, preset, row.description()));
        }
        Path document = Path.of("../docs/cli.md");
        String updated = Files.readString(document)
                .replaceFirst(
                        "(?s)(<!-- begin node settings -->\n).*(<!-- end node settings -->)",
                        "$1" + Matcher.quoteReplacement(table.toString()) + "$2");
        if (System.getProperty("readme.update") != null) {
            Files.writeString(document, updated);
        }

        assertThat(Files.readString(document))
                .as("CONTRIBUTING.md has the command that updates the table")
                .contains(table)
                .isEqualTo(updated);
    }

    @Test
    void httpCanBeOff() throws Exception {
        assertThat(ProcessSettings.of(DIR, values(NodeKeys.HTTP, ProcessSettings.OFF))
                        .http())
                .isNull();
    }

    @Test
    void s3IsOffUnlessItHasAnAddress() throws Exception {
        assertThat(ProcessSettings.of(DIR, values()).s3()).isNull();
        assertThat(ProcessSettings.of(DIR, values(NodeKeys.S3, ProcessSettings.OFF))
                        .s3())
                .isNull();
        assertThat(ProcessSettings.of(DIR, values(NodeKeys.S3, "127.0.0.1:9000", NodeKeys.S3_DOMAINS, "a.test, b"))
                        .s3())
                .isEqualTo(new S3Settings(
                        new InetSocketAddress(InetAddress.getLoopbackAddress(), 9000),
                        List.of("a.test", "b"),
                        DIR.resolve("s3-keys"),
                        null,
                        null,
                        false));
        rejected(NodeKeys.S3, values(NodeKeys.S3, "9000"));
        rejected(NodeKeys.S3_TLS_CERTIFICATE, values(NodeKeys.S3, "127.0.0.1:9000", NodeKeys.S3_TLS_KEY, "a.pem"));
        rejected(NodeKeys.S3_INSECURE, values(NodeKeys.S3, "127.0.0.1:9000", NodeKeys.S3_INSECURE, "maybe"));
    }

    @Test
    void tlsIsMutualOnBothPorts(@TempDir Path directory) throws Exception {
        Path pem = Files.createFile(directory.resolve("a.pem"));

        NodeSettings settings = read(
                directory,
                values("node.tls.key", "a.pem", "node.tls.certificate", pem.toString(), "node.tls.trust", "a.pem"));

        assertThat(GrpcConfigKeys.TLS.conf(settings.parameters()).isMutualTls()).isTrue();
        assertThat(org.apache.ratis.netty.NettyConfigKeys.DataStream.Server.tlsConf(settings.parameters())
                        .isMutualTls())
                .isTrue();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {"", "n1", "n1=host", "n1=host:1", "n1=host:x:2", "n1=host:0:2", "n1=host:1:65536", "=host:1:2"})
    void aMemberThatIsNoneIsRejected(String text) {
        assertThatThrownBy(() -> PeerText.parse(text)).isInstanceOf(SettingException.class);
    }

    @ParameterizedTest
    @CsvSource({"a=h:1:2, a, h:1, h:2", "b=[::1]:3:4, b, [::1]:3, [::1]:4"})
    void aMemberIsReadWhole(String text, String id, String address, String dataStreamAddress) throws Exception {
        RaftPeer peer = PeerText.parse(text);

        assertThat(peer.getId()).hasToString(id);
        assertThat(peer.getAddress()).isEqualTo(address);
        assertThat(peer.getDataStreamAddress()).isEqualTo(dataStreamAddress);
    }

    private static void rejected(String word, Map<String, String> values) {
        assertThatThrownBy(() -> read(DIR, values))
                .isInstanceOfSatisfying(
                        CommandFailure.class,
                        failure -> assertThat(failure.code()).isEqualTo(ExitCode.USAGE))
                .hasMessageContaining(word);
    }

    @Test
    void ratisGetsASizeInAFormThatItReads() throws Exception {
        String key = RaftServerConfigKeys.Log.SEGMENT_SIZE_MAX_KEY;

        RaftProperties properties = read(DIR, values(key, "'1.5 MiB'")).properties();

        assertThat(RaftServerConfigKeys.Log.segmentSizeMax(properties).getSize())
                .isEqualTo(3 << 19);
    }
}
