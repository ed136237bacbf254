package io.filereplication.plugin;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FilePath;
import io.filereplication.manifest.RaftDirectory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Tag("slow")
@Timeout(180)
class DamagedLogStartTest {
    @Test
    void aWrongChecksumNamesTheSectionOfTheRunbook(@TempDir Path directory) throws Exception {
        EmbeddedMember member = EmbeddedMember.of("n1", directory);
        RaftGroup group = RaftGroup.valueOf(RaftGroupId.randomId(), member.peer());
        try (FileReplicationNode node = member.nodeBuilder(group).build()) {
            node.start();
            node.files().put(FilePath.of("damaged"), Files.writeString(directory.resolve("a"), "a"));
        }
        Path current = member.raft().resolve(group.getGroupId().getUuid() + "/current");
        for (Path segment : RaftDirectory.list(current, "log_*")) {
            Files.writeString(segment, Files.readString(segment, ISO_8859_1).replace("damaged", "Damaged"), ISO_8859_1);
        }

        try (FileReplicationNode node = member.nodeBuilder(group).build()) {
            assertThatThrownBy(node::start)
                    .isInstanceOf(IOException.class)
                    .hasMessageContainingAll("checksum", "\"A Raft directory is damaged\"");
        }
    }
}
