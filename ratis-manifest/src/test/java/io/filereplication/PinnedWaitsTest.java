package io.filereplication;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnJre;
import org.junit.jupiter.api.condition.JRE;

/** {@link PinnedWaits} notices each kind of wait inside a monitor. */
@EnabledOnJre(JRE.JAVA_21)
@Tag("slow")
class PinnedWaitsTest {
    private final PinnedWaits pinned = new PinnedWaits();
    private final Object monitor = new Object();

    @Test
    void aWaitOnAMonitorFails() throws Exception {
        callInsideMonitor(() -> {
            TimeUnit.MILLISECONDS.timedWait(monitor, 1);
            return true;
        });

        assertThatThrownBy(pinned::close).hasMessageContaining("timedWait");
    }

    @Test
    void aWaitForInputFails() throws Exception {
        callInsideMonitor(() -> {
            PinnedWaits.awaitInput();
            return true;
        });

        assertThatThrownBy(pinned::close).hasMessageContaining("awaitInput");
    }

    @Test
    void aWaitForALockFails() throws Exception {
        ReentrantLock lock = new ReentrantLock();
        lock.lock();
        callInsideMonitor(() -> !lock.tryLock(100, TimeUnit.MILLISECONDS));

        assertThatThrownBy(pinned::close).hasMessageContaining("tryLock");
    }

    private void callInsideMonitor(Callable<Boolean> wait) throws Exception {
        FutureTask<Boolean> call = new FutureTask<>(() -> {
            synchronized (monitor) {
                return wait.call();
            }
        });
        pinned.newCaller(call).start();
        assertThat(call.get(1, TimeUnit.MINUTES)).isTrue();
    }
}
