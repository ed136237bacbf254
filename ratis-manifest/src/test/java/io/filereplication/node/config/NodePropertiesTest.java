package io.filereplication.node.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.config.NodeKeys;
import io.filereplication.config.PeerText;
import io.filereplication.config.SettingText;
import io.filereplication.node.control.CommandFailure;
import java.io.RandomAccessFile;
import java.io.StringReader;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Random;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Settings files as people and editors save them. */
class NodePropertiesTest {
    private static final String TEXT = "node.id = n1\nnode.http=off\n";
    private static final Map<String, String> VALUES = Map.of("node.id", "n1", "node.http", "off");

    @TempDir
    Path home;

    private final List<String> warnings = new ArrayList<>();

    private Map<String, String> read(String text, Charset charset) throws Exception {
        return NodeProperties.read(Files.write(home.resolve("node.properties"), text.getBytes(charset)), warnings::add);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                TEXT,
                "\ufeff" + TEXT,
                "\ufeff# comment\n" + TEXT,
                "node.id = n1\r\nnode.http=off\r\n",
                "\tnode.id\t=\tn1\t\n\n  node.http : off  ",
                "\u00a0node.id\u00a0= n1\nnode.http off"
            })
    void aFileMeansTheSameHoweverItIsSaved(String text) throws Exception {
        assertThat(read(text, StandardCharsets.UTF_8)).isEqualTo(VALUES);
        assertThat(warnings).isEmpty();
    }

    @Test
    void aFileInUtf16IsReadAndOneInLatin1IsRejected() throws Exception {
        assertThat(read("\ufeff" + TEXT, StandardCharsets.UTF_16LE)).isEqualTo(VALUES);
        assertThat(read("\ufeff" + TEXT, StandardCharsets.UTF_16BE)).isEqualTo(VALUES);
        assertThatThrownBy(() -> read("node.group = \u00e4", StandardCharsets.ISO_8859_1))
                .isInstanceOf(CommandFailure.class)
                .hasMessageContaining("is not UTF-8 text: save it as UTF-8");
    }

    @Test
    void linesOfMembersAddUp() throws Exception {
        Map<String, String> values = new TreeMap<>(read(
                "node.id = n1\nnode.peers = n1=h1:1:2, n2=old:1:2\nnode.peers = n2=h2:1:2\nnode.peers =\nnode.peers = n3=h3:1:2",
                StandardCharsets.UTF_8));

        assertThat(warnings).isEmpty();
        assertThat(ProcessSettings.of(home, values, warnings::add).node().peers())
                .extracting(peer -> peer.getId() + "=" + peer.getAddress())
                .containsExactly("n1=h1:1", "n2=h2:1", "n3=h3:1");
        assertThat(warnings).singleElement().asString().contains("n2", "h2:1", "old:1");
    }

    @Test
    void anyOtherRepeatedKeyIsReported() throws Exception {
        assertThat(read("node.http = off\nnode.id = n1\nnode.http = 127.0.0.1:1", StandardCharsets.UTF_8))
                .containsEntry("node.http", "127.0.0.1:1");
        assertThat(warnings)
                .singleElement()
                .asString()
                .startsWith("node.http is set more than once")
                .contains("127.0.0.1:1", "line 3 of ");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "/big\t# hunter2",
                "/big #hunter2",
                "/big# hunter2",
                "/big\u00a0#hunter2",
                "/big2 ; hunter2",
                "/big // hunter2",
                "# hunter2",
                "'/big' # hunter2"
            })
    void aCommentAfterAValueStaysInItAndItsLineIsNamed(String value) throws Exception {
        String before = "# ends with \\\r\nnode.peers = n1=h:1:2, \\\r\n  n2=h:3:4\r\n\r\n";

        assertThat(read(before + "node.files = " + value, StandardCharsets.UTF_8))
                .containsEntry("node.files", value);
        assertThat(warnings)
                .singleElement()
                .asString()
                .startsWith("node.files in line 5 of " + home.resolve("node.properties"))
                .contains("a line of its own")
                .doesNotContain("hunter2");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "node.files = /media/Disk #1",
                "node.files = \"/media/a #b\"",
                "node.files = //a#b;c",
                "node.peers = n1=h:1:2 ; n2=h:3:4",
                "file.replication.trash.time = 0",
                "file.replication.trash.time = 7 day",
                "file.replication.pull.workers = 7"
            })
    void aClearValueGetsNoWarning(String line) throws Exception {
        assertThat(read(line, StandardCharsets.UTF_8)).hasSize(1);
        assertThat(warnings).isEmpty();
    }

    @Test
    void aDurationWithoutAUnitKeepsItsMeaningAndItsLineIsNamed() throws Exception {
        Map<String, String> values =
                read("file.replication.trash.time = 3600\nraft.server.rpc.timeout.min = 3", StandardCharsets.UTF_8);

        assertThat(values.values()).containsExactly("3600day", "3");
        assertThat(warnings)
                .satisfiesExactly(
                        first -> assertThat(first).contains("trash.time in line 1 of ", "means 3600day"),
                        second -> assertThat(second).contains("timeout.min in line 2 of ", "means 3ms"));
    }

    /** The lines are split before Properties gets them, which must not change any released meaning. */
    @Test
    void backslashesAndLineEndsMeanWhatTheyMeanToProperties() throws Exception {
        List<String> parts = List.of("\\", "\\", "\n", "\r\n", "\r", " ", "#", "!", "=", "a", "b");
        Random random = new Random(1);
        for (int i = 0; i < 2_000; i++) {
            String text = random.ints(12, 0, parts.size()).mapToObj(parts::get).collect(Collectors.joining());
            Map<String, String> expected = new TreeMap<>();
            new Properties() {
                private static final long serialVersionUID = 1L;

                @Override
                public synchronized Object put(Object key, Object value) {
                    expected.put(
                            SettingText.trimmed(key.toString()),
                            value.toString().strip());
                    return value;
                }
            }.load(new StringReader(text + "\nz=1"));

            assertThat(read(text + "\nz=1", StandardCharsets.UTF_8))
                    .as("%s", text)
                    .isEqualTo(expected);
        }
    }

    @Test
    void theSpellingsOfSpringWorkButAKeyThatRatisIgnoredStaysIgnored() throws Exception {
        String text = """
                node.peers.0 = n1=h:1:2
                node.peers[1] = n2=h:3:4
                file.replication.bandwidth.in.perpeer = 5MB
                raft.server.log.appender.buffer.byte.limit = 1GB
                """;

        assertThat(read(text, StandardCharsets.UTF_8))
                .isEqualTo(Map.of(
                        "node.peers", "n1=h:1:2\nn2=h:3:4",
                        "file.replication.bandwidth.in.per-peer", "5MB",
                        "raft.server.log.appender.buffer.byte.limit", "1GB"));
    }

    /** The file that comes with the distribution: all settings of a node, most of them as comments. */
    @Test
    void theExampleHasEverySettingOfANodeAndNoOther() throws Exception {
        String example = Files.readString(Path.of("../docs/deploy/node.properties"));

        Map<String, String> all = read(example.replaceAll("(?m)^#(?=\\S+ = ?)", ""), StandardCharsets.UTF_8);

        assertThat(warnings).isEmpty();
        assertThat(all.keySet()).containsAll(NodeKeys.KNOWN).allMatch(ProcessSettings.KNOWN::has);
        assertThat(NodeKeys.rows())
                .as("the example shows the defaults, and an address for S3")
                .filteredOn(row -> !row.preset().isEmpty() && !row.key().equals(NodeKeys.S3))
                .allSatisfy(row -> assertThat(all).containsEntry(row.key(), row.preset()));
        assertThat(read(example, StandardCharsets.UTF_8)).containsOnlyKeys(NodeKeys.PEERS, NodeKeys.TLS);
    }

    @Test
    void aHugeFileIsRejectedWithoutBeingRead() throws Exception {
        Path file = home.resolve("huge");
        try (RandomAccessFile sparse = new RandomAccessFile(file.toFile(), "rw")) {
            sparse.setLength(3L << 30);
        }
        assertThatThrownBy(() -> NodeProperties.read(file)).hasMessageContaining("more than 1 MiB");
    }

    @ParameterizedTest
    @ValueSource(strings = {", ", "\nnode.peers="})
    @Tag("slow")
    void tooManyPeersAreRejected(String separator) throws Exception {
        Map<String, String> values = read(
                IntStream.range(0, 20_000)
                        .mapToObj(i -> "n" + i + "=h" + i + ":1:2")
                        .collect(Collectors.joining(separator, "node.peers=", "")),
                StandardCharsets.UTF_8);
        assertThatThrownBy(() -> ProcessSettings.of(home, values)).hasMessageContaining("more than 1000 members");
    }

    @Test
    void anEndlessMemberIsRejectedInOneLine() {
        assertThatThrownBy(() -> PeerText.parse("n1=" + " ".repeat(500_000) + "x"))
                .hasMessageContaining("has 500004 characters");
    }
}
