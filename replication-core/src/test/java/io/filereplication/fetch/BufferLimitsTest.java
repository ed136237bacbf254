package io.filereplication.fetch;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.loopback.MemoryPartialFile;
import io.filereplication.loopback.SampleFiles;
import io.filereplication.loopback.ServingNode;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class BufferLimitsTest extends FetchFixture {
    @ParameterizedTest
    @CsvSource({
        "10,    2, 8,  2, 2, false",
        "128,   2, 8,  2, 2, false",
        "256,   3, 22, 7, 3, false",
        "274,   4, 24, 8, 4, true",
        "65536, 4, 24, 8, 4, true"
    })
    void theBoundsGrowWithTheMemoryUpToTheTotalOfTheManual(
            long memoryMib, int workers, int transfers, int uploads, int requestMib, boolean hasDirectIo) {
        assertThat(BufferLimits.fitting(memoryMib * MIB))
                .isEqualTo(new BufferLimits(workers, transfers, uploads, requestMib * MIB, hasDirectIo));
    }

    @ParameterizedTest
    @CsvSource({"128, 4, true", "274, 2, false"})
    void aFetchKeepsToTheBounds(long memoryMib, int requests, boolean usesCache) throws Exception {
        byte[] content = SampleFiles.content(1, 8 * MIB);
        FileEntry entry = peer.hold("large", 1, content);
        FetchItem item = item(entry, content, 0);

        List<FetchOutcome> outcomes = fetcher(ServingNode.credentials(ME), BufferLimits.fitting(memoryMib * MIB))
                .fetch(PEER, List.of(item));

        assertThat(outcomes).singleElement().isInstanceOf(FetchOutcome.Received.class);
        assertThat(peer.server().stats().requests()).isEqualTo(requests);
        assertThat(((MemoryPartialFile) item.destination()).usesCache()).isEqualTo(usesCache);
    }
}
