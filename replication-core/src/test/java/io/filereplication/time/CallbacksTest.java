package io.filereplication.time;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

final class CallbacksTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(1);

    @ParameterizedTest
    @ValueSource(strings = {"cancel", "fail", "complete"})
    void aBlockedCallbackDelaysNoWaiterOfAFutureThatTheApplicationEnds(String end) {
        CompletableFuture<String> ours = new CompletableFuture<>();
        CompletableFuture<String> theirs = new Callbacks(Runnable::run).handOver(ours, value -> value);
        Thread waiter = new Thread(new FutureTask<>(theirs::join));
        CompletableFuture<Boolean> callback = theirs.handle((value, failure) -> {
            // Like each waiter of a CompletableFuture, ours may help to run the callbacks.
            if (!Thread.currentThread().equals(waiter)) {
                await().atMost(TIMEOUT).until(() -> !waiter.isAlive());
            }
            return true;
        });
        waiter.start();
        await().atMost(TIMEOUT).until(() -> waiter.getState() == Thread.State.WAITING);

        switch (end) {
            case "cancel" -> theirs.cancel(false);
            case "fail" -> theirs.completeExceptionally(new TimeoutException());
            default -> theirs.complete("fallback");
        }

        assertThat(callback).succeedsWithin(TIMEOUT);
        await().atMost(TIMEOUT).until(ours::isCancelled);
    }
}
