package io.filereplication.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.plugin.FileReplicationConfigKeys;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The keys that Spring binds to a map. */
class KnownSettingsTest {
    private final KnownSettings known = new KnownSettings(FileReplicationConfigKeys.class);

    private Map<String, String> canonical(Map<String, String> values) {
        return known.canonical(new TreeMap<>(values));
    }

    @ParameterizedTest
    @CsvSource({
        "file.replication.bandwidth.in.perpeer, file.replication.bandwidth.in.per-peer",
        "file.replication.catch.up.high.water, file.replication.catch-up.high-water",
        "raft.server.log.appender.buffer.bytelimit, raft.server.log.appender.buffer.byte-limit",
        "raft.netty.datastream.host, raft.netty.dataStream.host",
        "file.replication.pull.workers, file.replication.pull.workers",
        "file.replication.misspelt, file.replication.misspelt"
    })
    void theKeyOfAnEnvironmentVariableMeansTheRealKey(String bound, String real) {
        assertThat(canonical(Map.of(bound, "1"))).isEqualTo(Map.of(real, "1"));
    }

    @Test
    void theRealKeyWinsOverItsOtherSpellings() {
        String prefix = "file.replication.bandwidth.in.";

        assertThat(canonical(Map.of(prefix + "per-peer", "1", prefix + "per.peer", "2", prefix + "perpeer", "3")))
                .isEqualTo(Map.of(prefix + "per-peer", "1"));
    }

    @Test
    void aListOfMembersBecomesOneValue() {
        assertThat(canonical(Map.of("node.peers.0", "", "node.peers.1", "a=h:1:2", "node.peers[2]", "b=h:3:4")))
                .isEqualTo(Map.of("node.peers", "a=h:1:2,b=h:3:4"));
    }

    /** The union of both would bootstrap a group with members that nobody has meant. */
    @Test
    void aListBesideOneValueIsRejectedUnlessTheValueIsEmpty() {
        assertThatThrownBy(() -> canonical(Map.of("node.peers", "a=h:1:2", "node.peers.0", "b=h:3:4")))
                .isInstanceOf(SettingException.class)
                .hasMessageContainingAll("a=h:1:2", "b=h:3:4", "remove one");
        assertThat(canonical(Map.of("node.peers", "", "node.peers.0", "b=h:3:4")))
                .isEqualTo(Map.of("node.peers", "b=h:3:4"));
    }
}
