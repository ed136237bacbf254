package io.filereplication.failover;

import io.filereplication.FileEntry;
import io.filereplication.time.Ticker;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Runs the program's code on the writer's thread, and shows other threads which call is running. It never interrupts
 * that code, because an interrupt closes the engine's channels.
 */
final class WatchedEngine<E> implements OneWriter.Engine<E> {
    /**
     * A call of the program's code.
     *
     * @param callers the calls for which it runs
     */
    record Running(String name, long beginNanos, List<? extends Call<?>> callers) {}

    @FunctionalInterface
    private interface Code<T, X extends Exception> {
        T run() throws X;
    }

    private static final Duration HANG = Duration.ofMinutes(1);

    private final OneWriter.Engine<E> engine;
    private final CallQueue<E> calls;
    private final Ticker clock;

    /** Guarded by this. */
    private @Nullable Running running;

    /** Only the writer's thread uses this field. */
    private boolean isInCallback;

    WatchedEngine(OneWriter.Engine<E> engine, CallQueue<E> calls, Ticker clock) {
        this.engine = engine;
        this.calls = calls;
        this.clock = clock;
    }

    void apply(Call.Callback<E, ?> callback, E opened) throws Exception {
        isInCallback = true;
        try {
            watch("A callback", List.of(callback), () -> {
                callback.apply(opened);
                return callback;
            });
        } finally {
            isInCallback = false;
        }
    }

    boolean isInCallback() {
        return isInCallback;
    }

    @Override
    public E open(Path directory) throws Exception {
        return watch("Engine.open", calls.begun(), () -> engine.open(directory));
    }

    @Override
    public Path checkpoint(E opened, Path scratch) throws Exception {
        return watch("Engine.checkpoint", calls.begun(), () -> engine.checkpoint(opened, scratch));
    }

    boolean keepsLogs() {
        return engine instanceof LogEngine;
    }

    /** See {@link LogEngine#addLog}. Returns false for any other engine. */
    boolean addLog(E opened, LogEngine.Sink sink) throws Exception {
        return engine instanceof LogEngine<E> logs
                && watch("Engine.checkpoint", calls.begun(), () -> logs.addLog(opened, sink));
    }

    /** See {@link LogEngine#skippedFiles}. Empty for any other engine. */
    List<FileEntry> skippedFiles(E opened) {
        return engine instanceof LogEngine<E> logs ? logs.skippedFiles(opened) : List.of();
    }

    @Override
    public void close(E opened) throws Exception {
        watch("Engine.close", List.of(), () -> {
            engine.close(opened);
            return opened;
        });
    }

    @Override
    public boolean isImmutable(String name) {
        return watch("Engine.isImmutable", calls.begun(), () -> engine.isImmutable(name));
    }

    private <T, X extends Exception> T watch(String name, List<? extends Call<?>> callers, Code<T, X> code) throws X {
        setRunning(new Running(name, clock.nanoTime(), callers));
        try {
            return code.run();
        } finally {
            setRunning(null);
            var _ = Thread.interrupted(); // a flag that the code has left would close the channels of other writes
        }
    }

    private synchronized void setRunning(@Nullable Running next) {
        running = next;
    }

    synchronized boolean isRunning() {
        return running != null;
    }

    /**
     * Returns the call that has run for a minute, or null. First passes it to {@code action}, during which the writer's
     * thread cannot continue, and so cannot commit. The action must not block.
     */
    synchronized @Nullable Running ifHanging(Consumer<Running> action) {
        if (running == null || clock.nanoTime() - running.beginNanos() < HANG.toNanos()) {
            return null;
        }
        action.accept(running);
        return running;
    }
}
