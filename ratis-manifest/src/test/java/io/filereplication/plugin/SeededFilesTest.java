package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.disk.Names;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.protocol.RaftGroup;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** An operator has copied the files to each voter, and registers them on one. */
@Timeout(value = 3, unit = TimeUnit.MINUTES)
@Tag("slow")
class SeededFilesTest {
    private static final Duration BOUND = Duration.ofMinutes(1);
    private static final Map<String, String> SEEDS =
            Map.of("small", "equal", "large", "equal".repeat(300_000), "changed", "one");

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(BOUND);

    private final EmbeddedMember n1 = cluster.member("n1");
    private final EmbeddedMember n2 = cluster.member("n2");

    @Test
    void aHolderKeepsOnlyThoseOfItsOwnFilesThatDiffer() throws Exception {
        RaftGroup group = cluster.group(n1, n2);
        FileReplicationNode origin = cluster.start(n1.nodeBuilder(group));
        FileReplicationNode holder = cluster.start(n2.nodeBuilder(group));
        await().atMost(BOUND)
                .until(() -> origin.group().fullyCaughtUp() && holder.group().fullyCaughtUp());
        for (Map.Entry<String, String> seed : SEEDS.entrySet()) {
            Files.writeString(n1.files().resolve(seed.getKey()), seed.getValue());
            Files.writeString(n2.files().resolve(seed.getKey()), seed.getValue());
        }
        Files.writeString(n2.files().resolve("changed"), "two");

        try (FileChange change = origin.files().change()) {
            for (String path : SEEDS.keySet()) {
                change.register(FilePath.of(path), Attributes.NONE);
            }
            change.commit();
        }

        for (Map.Entry<String, String> seed : SEEDS.entrySet()) {
            holder.files().awaitLocal(FilePath.of(seed.getKey()), BOUND).get();
            assertThat(n2.files().resolve(seed.getKey())).hasContent(seed.getValue());
        }
        await().atMost(BOUND).until(() -> foreignFiles(n2).size() == 1);
        assertThat(foreignFiles(n2).getFirst()).hasContent("two");
    }

    private static List<Path> foreignFiles(EmbeddedMember member) throws IOException {
        List<Path> all = new ArrayList<>();
        try (var names = Files.newDirectoryStream(member.files().resolve(Names.KEPT), Names.FOREIGN + "*")) {
            names.forEach(all::add);
        }
        return all;
    }
}
