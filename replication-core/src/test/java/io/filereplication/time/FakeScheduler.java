package io.filereplication.time;

import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;

/** A scheduler of tests. It runs the steps of a loop in order on the caller's thread, and each check on time. */
public interface FakeScheduler extends Scheduler {
    @Override
    default void executeAgain(Duration interval, Runnable check) {
        executeAfter(interval, check);
    }

    @Override
    default <T> void forEach(List<T> items, int maxThreads, Consumer<T> step) {
        items.forEach(step);
    }

    @Override
    default <T> void forEachLong(List<T> items, int maxThreads, Consumer<T> step) {
        items.forEach(step);
    }
}
