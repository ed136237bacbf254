package io.filereplication.disk;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FilePath;
import io.filereplication.PrefixDigests;
import io.filereplication.PrefixHasher;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

final class ArrivalTest {
    @Test
    void eachChangeWakesTheRelaysThatWait() {
        Arrival arrival = new Arrival(new MemoryDisk(), "file", 1, peer -> true);
        PrefixHasher hasher = new PrefixHasher();
        hasher.update(ByteBuffer.allocate(1));

        for (Runnable change :
                List.<Runnable>of(() -> arrival.verified(hasher), arrival::withdraw, arrival::doubt, arrival::close)) {
            CompletableFuture<?> next = arrival.nextChange();
            assertThat(next).isNotDone();
            change.run();
            assertThat(next).isDone();
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aReaderOfAClosedUploadContinuesOnlyIfTheFileIsComplete(boolean isComplete) throws Exception {
        MemoryDisk disk = new MemoryDisk();
        disk.place(FilePath.of("file"), new byte[PrefixDigests.CHUNK_BYTES]);
        Arrival upload = new Arrival(disk, "file", Arrival.UNKNOWN_SIZE, peer -> true);
        PrefixHasher hasher = new PrefixHasher();
        hasher.update(ByteBuffer.allocate(PrefixDigests.CHUNK_BYTES));
        upload.verified(hasher);

        try (Arrival.Reader reader = Objects.requireNonNull(upload.open())) {
            if (isComplete) {
                upload.complete();
            } else {
                upload.close();
            }

            assertThat(reader.digestUpTo(PrefixDigests.CHUNK_BYTES))
                    .isEqualTo(isComplete ? hasher.digestSoFar() : null);
        }
    }
}
