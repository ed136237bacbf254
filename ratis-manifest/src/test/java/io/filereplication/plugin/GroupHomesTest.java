package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import io.filereplication.FileEvents;
import io.filereplication.NodeId;
import io.filereplication.ids.RaftIds;
import io.filereplication.manifest.Manifest;
import io.filereplication.pull.Puller;
import io.filereplication.pull.PullerConfig;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.apache.ratis.protocol.RaftGroupId;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class GroupHomesTest {
    private final RaftGroupId id = RaftGroupId.randomId();

    @TempDir
    Path home;

    @Test
    void onlyARootWithTheJournalOfTheGroupOrOfItsFileGroupIsDeletable() throws Exception {
        assertThat(deletableRootWithJournalOf(id)).isPresent();
        assertThat(deletableRootWithJournalOf(GroupBeside.idOf(id))).isPresent();
        assertThatIOException()
                .isThrownBy(() -> deletableRootWithJournalOf(RaftGroupId.randomId()))
                .withMessageContainingAll("belongs to another group", "Nothing was deleted");
    }

    private Optional<Path> deletableRootWithJournalOf(RaftGroupId owner) throws Exception {
        Path root = home.resolve(owner.getUuid().toString());
        PullerConfig config = PullerConfig.defaults()
                .selfNodeId(NodeId.of("n1"))
                .group(RaftIds.groupId(owner))
                .build();
        Puller.open(
                        config,
                        new Manifest(owner),
                        root,
                        (peer, items) -> List.of(),
                        (origin, path) -> List.of(),
                        FileEvents.NONE)
                .close();
        return new GroupHomes(home, id, settings -> settings).deletableRootOf(GroupSettings.of(id, root), List.of());
    }
}
