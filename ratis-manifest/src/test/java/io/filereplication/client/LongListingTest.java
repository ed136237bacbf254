package io.filereplication.client;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.manifest.Change;
import io.filereplication.manifest.Manifest;
import java.time.Instant;
import java.util.List;
import java.util.stream.IntStream;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.Test;

/**
 * Only the caller's limit ends a listing of a node. The files exist only in the manifest, which keeps this test cheap.
 */
final class LongListingTest {
    @Test
    void aListingMayBeLongerThanAPageOfTheManifest() throws Exception {
        OneNodesFiles node = new OneNodesFiles();
        for (String prefix : List.of("day/a", "day/b")) {
            List<Change.Put> puts = IntStream.range(0, 6_000)
                    .mapToObj(i -> new Change.Put(
                            FilePath.of(prefix + i), Sha256.of(new byte[32]), 1, Instant.EPOCH, Attributes.NONE, null))
                    .toList();
            node.log.write(NodeId.of("n2"), new Change(node.log.leader.round(), List.of(), puts, ByteString.EMPTY));
        }

        for (int limit : List.of(10_001, 100_000, Integer.MAX_VALUE)) {
            assertThat(node.files.list("day/", null, limit).size()).isEqualTo(Math.min(limit, 12_000));
            assertThat(node.files.list("day/", "/", "", limit).size()).isEqualTo(Math.min(limit, 12_000));
            assertThat(node.log.manifest.page("day/", null, limit).size()).isEqualTo(Manifest.MAX_PAGE);
        }
        node.close();
    }
}
