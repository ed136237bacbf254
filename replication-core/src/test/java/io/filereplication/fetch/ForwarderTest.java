package io.filereplication.fetch;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.FileToHold;
import io.filereplication.HoldAnswer;
import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.StorageException;
import io.filereplication.disk.Arrival;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.store.PutFile;
import io.filereplication.store.Store;
import io.filereplication.store.StoreFixture;
import io.filereplication.time.ManualScheduler;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;

/** Tests when an upload is offered. {@code ForwardingTest} tests what the voters do with the offers. */
final class ForwarderTest {
    private static final NodeId SELF = NodeId.of("a");
    private static final NodeId VOTER = NodeId.of("b");
    private static final FilePath PATH = FilePath.of("file");
    private static final int CHUNKS = 20;
    private static final Duration QUICK = Duration.ofMillis(50);

    private final ManualScheduler time = new ManualScheduler();
    private final List<Long> offeredChunks = new ArrayList<>();
    private final List<Long> expectedChunks = new ArrayList<>();
    /** By default, the voter ignores the expected size. */
    private HoldAnswer response = HoldAnswer.fetching(0);

    @AutoClose
    private final Store store = new StoreFixture().start(new MemoryDisk());

    @AutoClose
    private final PutFile file = store.beginPut(PATH, 0);

    ForwarderTest() throws StorageException {
        new Forwarder(SELF, () -> Set.of(SELF, VOTER), this::hold, time, 1)
                .forward(file, PATH, (long) CHUNKS * PrefixDigests.CHUNK_BYTES, Attributes.NONE, () -> false);
        time.advance(Duration.ofSeconds(1));
    }

    private List<HoldAnswer> hold(NodeId voter, List<FileToHold> offers) {
        assertThat(voter).isEqualTo(VOTER);
        offers.forEach(offer -> offeredChunks.add(offer.sizeBytes() / PrefixDigests.CHUNK_BYTES));
        offers.forEach(offer -> expectedChunks.add(offer.expectedBytes() / PrefixDigests.CHUNK_BYTES));
        return Collections.nCopies(offers.size(), response);
    }

    private void sendChunks(int count, Duration interval) throws StorageException {
        for (int i = 0; i < count; i++) {
            file.write(ByteBuffer.allocate(PrefixDigests.CHUNK_BYTES));
            time.runAll();
            time.advance(interval);
        }
    }

    @Test
    void theChunksOfAFastClientShareOffersAndTheLastOneIsOfferedToo() throws Exception {
        sendChunks(8, Duration.ofMillis(10));
        time.runAll();

        assertThat(offeredChunks).containsExactly(1L, 4L, 8L);
    }

    @Test
    void eachChunkOfASlowClientIsOfferedAtOnce() throws Exception {
        sendChunks(2, Duration.ofMillis(50));
        sendChunks(1, Duration.ZERO);

        assertThat(offeredChunks).containsExactly(1L, 2L, 3L);
        assertThat(expectedChunks).containsOnly(0L);
    }

    @Test
    void aQuickClientIsOfferedAheadOnceAndAgainAfterAPause() throws Exception {
        response = HoldAnswer.prefetching(0);
        sendChunks(8, QUICK);
        time.advance(Duration.ofMillis(500));
        sendChunks(8, QUICK);

        assertThat(offeredChunks).containsExactly(1L, 2L, 9L, 10L);
        assertThat(expectedChunks).containsExactly(0L, 20L, 0L, 20L);
    }

    @Test
    void theRepeatedOfferOfAPausedClientIsNotAhead() throws Exception {
        response = HoldAnswer.prefetching(0);
        sendChunks(3, QUICK);
        time.advance(Forwarder.REPEAT);
        time.runAll();

        assertThat(offeredChunks).containsExactly(1L, 2L, 3L);
        assertThat(expectedChunks).containsExactly(0L, 20L, 0L);
    }

    @Test
    void aBusyVoterGetsTheOfferAgainWithTheNextChunk() throws Exception {
        response = HoldAnswer.prefetching(0);
        sendChunks(1, QUICK);
        response = HoldAnswer.BUSY;
        sendChunks(1, QUICK);
        response = HoldAnswer.prefetching(0);
        sendChunks(4, QUICK);

        assertThat(offeredChunks).containsExactly(1L, 2L, 3L);
    }

    @Test
    void aSourceThatOutgrowsItsSizeIsOfferedWithoutOne() throws Exception {
        response = HoldAnswer.prefetching(0);
        sendChunks(CHUNKS + 1, QUICK);

        assertThat(offeredChunks).containsExactly(1L, 2L, 21L);
        assertThat(expectedChunks).endsWith(Arrival.UNKNOWN_SIZE / PrefixDigests.CHUNK_BYTES);
    }
}
