package io.filereplication.disk;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.PrefixHasher;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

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
}
