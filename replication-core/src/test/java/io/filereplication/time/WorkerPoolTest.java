package io.filereplication.time;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class WorkerPoolTest {
    @Test
    void anExecutorAtItsLimitRecoversFromAThreadThatCouldNotStart() throws Exception {
        AtomicInteger starts = new AtomicInteger();
        WorkerPool pool = new WorkerPool("pool", (body, name) -> {
            if (starts.incrementAndGet() == 1) {
                throw new OutOfMemoryError("unable to create native thread");
            }
            return new Thread(body, name);
        });
        Executor serial = pool.newExecutor("serial", 1);
        List<String> ran = new CopyOnWriteArrayList<>();
        CountDownLatch done = new CountDownLatch(1);

        serial.execute(() -> ran.add("first"));
        serial.execute(() -> {
            ran.add("second");
            done.countDown();
        });

        assertThat(starts).hasValueGreaterThan(1);
        done.await();
        assertThat(ran).containsExactly("first", "second");
        pool.shutDown(Duration.ofSeconds(60));
    }
}
