package io.filereplication.serve;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.disk.DirectMemory;
import io.filereplication.time.ManualScheduler;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.Queue;
import org.junit.jupiter.api.Test;

class TransferBuffersTest {
    @Test
    void closedPoolsLeaveNothingToTheGarbageCollector() {
        long before = DirectMemory.usedBytes();
        for (int i = 0; i < 100; i++) {
            TransferBuffers pool = new TransferBuffers();
            ByteBuffer inUse = pool.take();
            pool.giveBack(pool.take());
            pool.close();
            pool.giveBack(inUse);
        }
        assertThat(DirectMemory.usedBytes() - before).isLessThan(3L * TransferBuffers.BYTES);
    }

    @Test
    void theBufferOfAFailedSendIsReusedOnlyAfterTheChannelHasReleasedIt() {
        Queue<Runnable> releases = new ArrayDeque<>();
        AnswerChannel stalled = new AnswerChannel() {
            @Override
            public void send(ByteBuffer message) {}

            @Override
            public void afterSends(Runnable action) {
                releases.add(action);
            }
        };
        TransferBuffers pool = new TransferBuffers();
        long before = DirectMemory.usedBytes();
        ByteBuffer failed = pool.take();
        for (int i = 0; i < 100; i++) {
            pool.giveBackLater(failed, new WatchedChannel(stalled, new ManualScheduler()));
            ByteBuffer next = pool.take();
            assertThat(next).isNotSameAs(failed);
            releases.remove().run();
            failed = next;
        }
        assertThat(DirectMemory.usedBytes() - before).isLessThan(3L * TransferBuffers.BYTES);
    }
}
