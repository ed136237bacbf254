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
        WorkerFailure failure = new WorkerFailure();
        AtomicInteger starts = new AtomicInteger();
        WorkerPool pool = new WorkerPool("pool", failure::record, (body, name) -> {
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
        assertThat(failure.get()).isEmpty();
        pool.shutDown(Duration.ofSeconds(60));
    }

    /** With a full heap, even the log line about a failed task fails, and takes the worker with it. */
    @Test
    void anErrorOutsideOfATaskIsRecorded() throws InterruptedException {
        WorkerFailure failure = new WorkerFailure();
        WorkerPool pool = new WorkerPool("pool", failure::record);
        Error full = new OutOfMemoryError("Java heap space");

        pool.newExecutor("serial", 1).execute(() -> {
            throw new IllegalStateException() {
                private static final long serialVersionUID = 1L;

                @Override
                public String getMessage() {
                    throw full;
                }
            };
        });

        pool.shutDown(Duration.ofSeconds(60));
        assertThat(failure.get()).containsSame(full);
    }
}
