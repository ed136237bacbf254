package io.filereplication.time;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.time.Duration;
import java.util.Arrays;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.IntConsumer;
import java.util.function.Supplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

final class CallbacksTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(1);

    private static final int MORE_THAN_THREADS = Callbacks.MAX_THREADS + 20;

    private final WorkerPool pool = new WorkerPool("test");
    private final AtomicLong nanos = new AtomicLong();
    private final Callbacks callbacks = new Callbacks(pool, "test", nanos::get);
    private final Executor node = pool.newExecutor("node", 1);
    private final Executor application = pool.newExecutor("application", 1);
    private final CompletableFuture<Void> released = new CompletableFuture<>();

    @AfterEach
    void release() {
        released.complete(null);
        pool.releaseIdleWorkers();
    }

    private CompletableFuture<?> call() {
        return callbacks.handOver(CompletableFuture.runAsync(() -> {}, node), value -> null);
    }

    /** Occupies a set of threads with callbacks that wait for {@link #released}, and then get a seed each. */
    private CompletableFuture<Void> occupy(IntConsumer rest) {
        CompletableFuture<Void> event = new CompletableFuture<>();
        AtomicInteger begun = new AtomicInteger();
        CompletableFuture<?>[] all = new CompletableFuture<?>[MORE_THAN_THREADS];
        Arrays.setAll(
                all,
                seed -> callbacks.handOver(event, value -> null).thenRun(() -> {
                    begun.incrementAndGet();
                    released.join();
                    rest.accept(seed);
                }));
        event.complete(null);
        await().atMost(TIMEOUT).until(() -> begun.get() == Callbacks.MAX_THREADS);
        return CompletableFuture.allOf(all);
    }

    /** Returns a random composition of this many calls. */
    private CompletableFuture<?> chain(long seed, int calls, boolean usesOwnThreads) {
        if (calls == 1) {
            return call();
        }
        SplittableRandom random = new SplittableRandom(seed);
        int split = random.nextInt(1, calls);
        long seedOfRest = random.nextLong();
        Supplier<CompletableFuture<?>> head = () -> chain(seedOfRest + 1, split, usesOwnThreads);
        Supplier<CompletableFuture<Object>> rest =
                () -> chain(seedOfRest, calls - split, usesOwnThreads).thenApply(value -> value);
        return switch (random.nextInt(usesOwnThreads ? 9 : 7)) {
            case 0 -> head.get().thenCompose(value -> rest.get());
            case 1 -> head.get().thenCombine(rest.get(), (one, other) -> one);
            case 2 -> CompletableFuture.allOf(head.get(), rest.get());
            case 3 -> CompletableFuture.anyOf(head.get(), rest.get());
            case 4 ->
                head.get()
                        .thenCompose(value -> CompletableFuture.failedFuture(new TimeoutException()))
                        .exceptionallyCompose(failure -> rest.get());
            case 5 -> call().thenComposeAsync(value -> rest.get());
            case 6 -> call().thenCompose(value -> head.get()).thenComposeAsync(value -> rest.get(), application);
            case 7 -> CompletableFuture.allOf(head.get()).thenComposeAsync(value -> rest.get(), application);
            default -> CompletableFuture.runAsync(() -> {}, application).thenCompose(value -> rest.get());
        };
    }

    @Test
    void callbacksMayWaitForRandomChainsAlthoughAllThreadsAndTheReserveAreBusy() {
        CompletableFuture<Void> first =
                occupy(seed -> chain(seed, 2 + seed % 30, false).join());
        CompletableFuture<Void> second =
                occupy(seed -> chain(-seed, 2 + seed % 30, false).join());
        released.complete(null);

        assertThat(CompletableFuture.allOf(first, second)).succeedsWithin(TIMEOUT);
    }

    @Test
    void callbacksMayWaitForRandomChainsThroughTheApplicationsThreads() {
        CompletableFuture<Void> all =
                occupy(seed -> chain(seed, 2 + seed % 30, true).join());
        released.complete(null);

        assertThat(all).succeedsWithin(TIMEOUT);
    }

    @Test
    void theCallbacksThatACallbackAwaitsMayWaitForChainsToo() {
        Runnable outer = () -> {
            CompletableFuture<Void> all = occupy(seed -> chain(seed, 10, false).join());
            released.complete(null);
            all.join();
        };

        assertThat(CompletableFuture.runAsync(outer, callbacks.application())).succeedsWithin(TIMEOUT);
    }

    @Test
    void aChainOfAnyLengthEndsWhileAllOtherCallbacksStayBlocked() {
        CompletableFuture<Void> occupied = new CompletableFuture<>();
        Runnable waiter = () -> {
            occupied.join();
            CompletableFuture<?> chain = call();
            for (int i = 0; i < 2_000; i++) {
                chain = chain.thenCompose(value -> call());
            }
            chain.join();
        };
        CompletableFuture<Void> done = CompletableFuture.runAsync(waiter, callbacks.application());
        for (int i = 0; i < MORE_THAN_THREADS; i++) {
            callbacks.application().execute(released::join);
        }
        var _ = occupy(seed -> {});
        occupied.complete(null);

        assertThat(done).succeedsWithin(TIMEOUT);
        assertThat(call()).as("a waiter completes its future itself").succeedsWithin(TIMEOUT);
    }

    @Test
    void callbacksWithoutAThreadAreAProblemAfterThirtySeconds() {
        nanos.addAndGet(TIMEOUT.toNanos());
        CompletableFuture<Void> all = occupy(seed -> {});
        nanos.addAndGet(Duration.ofSeconds(29).toNanos());
        callbacks.application().execute(() -> {});
        assertThat(callbacks.problem()).isEmpty();

        nanos.addAndGet(Duration.ofSeconds(1).toNanos());
        assertThat(callbacks.problem()).get().asString().contains("30 s");

        released.complete(null);
        assertThat(all).succeedsWithin(TIMEOUT);
        assertThat(callbacks.problem()).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"cancel", "fail", "complete"})
    void aBlockedCallbackDelaysNoWaiterOfAFutureThatTheApplicationEnds(String end) {
        CompletableFuture<String> ours = new CompletableFuture<>();
        CompletableFuture<String> theirs = new Callbacks(Runnable::run).handOver(ours, value -> value);
        Thread waiter = new Thread(new FutureTask<>(theirs::join));
        CompletableFuture<Boolean> callback = theirs.handle((value, failure) -> {
            assertThat(ours).isCancelled();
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
        assertThat(theirs.isCancelled()).isEqualTo(end.equals("cancel"));
    }
}
