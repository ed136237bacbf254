package io.filereplication.failover;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.ChangeRefusedException.Reason;
import io.filereplication.FilePath;
import io.filereplication.FollowedViews;
import io.filereplication.StorageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicLong;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.assertj.core.api.ThrowableAssertAlternative;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The fixture of the tests whose writers run a {@link Journal} on one fake. */
@Timeout(120)
abstract class WritersOnFake {
    static final Duration TIMEOUT = Duration.ofMinutes(1);
    static final FilePath TOKEN = FilePath.of("db-writer");

    /** A test may replace it before it starts a writer. */
    ObservedFiles files = new ObservedFiles();

    final Journal.Engine engine = new Journal.Engine();
    final List<OneWriter<Journal>> started = new ArrayList<>();
    final AtomicLong nanos = new AtomicLong();

    @TempDir
    Path home;

    @AfterEach
    void closeWriters() {
        started.forEach(OneWriter::close);
    }

    OneWriter<Journal> start(String address, Journal.Engine itsEngine) throws StorageException {
        started.add(OneWriter.start(files, "db/", TOKEN, address, home.resolve(address), itsEngine));
        return started.getLast();
    }

    /** Starts the writer "a" with a clock that only {@link #advance} moves. */
    OneWriter<Journal> startWithManualClock() throws StorageException {
        started.add(OneWriter.start(files, "db/", TOKEN, "a", home.resolve("a"), engine, Journal::handle, nanos::get));
        return started.getLast();
    }

    void advance(Duration time) {
        nanos.addAndGet(time.toNanos());
    }

    static void eventually(Callable<Boolean> condition) {
        await().atMost(TIMEOUT).pollInterval(Duration.ofMillis(1)).until(condition);
    }

    static ThrowableAssertAlternative<ChangeRefusedException> assertRefused(Reason reason, ThrowingCallable call) {
        return assertThatExceptionOfType(ChangeRefusedException.class)
                .isThrownBy(call)
                .satisfies(failure -> assertThat(failure.reason()).isEqualTo(reason));
    }

    static void fail(OneWriter<Journal> writer) {
        assertRefused(
                Reason.NOT_SENT,
                () -> writer.write(_ -> {
                    throw new IOException("The row is invalid");
                }));
    }

    OneWriter<Journal> start(String address) throws StorageException {
        return start(address, started.isEmpty() ? engine : new Journal.Engine());
    }

    static int add(OneWriter<Journal> writer, String row) throws Exception {
        return writer.write(journal -> journal.add(row));
    }

    static List<String> rows(OneWriter<Journal> writer) throws Exception {
        return writer.write(Journal::rows);
    }

    static List<String> published(OneWriter<Journal> writer) throws Exception {
        try (FollowedViews.Lease lease = writer.views().acquireCurrent(TIMEOUT)) {
            return Journal.rows(lease.directory().resolve("db"));
        }
    }

    List<String> paths() {
        return files.list("db/", null, 100).stream()
                .map(file -> file.path().value())
                .toList();
    }

    void overwrite(String path, String text) throws Exception {
        files.put(FilePath.of(path), Files.writeString(home.resolve("source"), text), Attributes.NONE);
    }

    /** Stops the thread of the writer at one point. */
    static final class Gate {
        private final CountDownLatch reached = new CountDownLatch(1);
        private final CountDownLatch opened = new CountDownLatch(1);

        void pass() {
            reached.countDown();
            awaitLatch(opened);
        }

        void awaitArrival() {
            awaitLatch(reached);
        }

        void open() {
            opened.countDown();
        }

        private static void awaitLatch(CountDownLatch latch) {
            try {
                assertThat(latch.await(TIMEOUT.toSeconds(), SECONDS)).isTrue();
            } catch (InterruptedException e) {
                throw new IllegalStateException(e);
            }
        }
    }

    /** A call on its own thread. */
    record Caller<T>(Thread thread, FutureTask<T> task) {
        /** Returns when the call has ended, or waits for the writer. */
        static <T> Caller<T> of(Callable<T> call) {
            FutureTask<T> task = new FutureTask<>(call);
            Thread thread = Thread.ofPlatform().start(task);
            await().atMost(TIMEOUT)
                    .pollInterval(Duration.ofMillis(1))
                    .until(() -> task.isDone() || thread.getState() == Thread.State.WAITING);
            return new Caller<>(thread, task);
        }

        T get() throws Throwable {
            try {
                return task.get(TIMEOUT.toSeconds(), SECONDS);
            } catch (ExecutionException e) {
                throw e.getCause();
            }
        }
    }

    /** Adds the row "first", and holds its checkpoint, so that the next calls form one batch. */
    Gate holdCheckpoint(OneWriter<Journal> writer) {
        Gate gate = new Gate();
        engine.onCheckpoint = gate::pass;
        Caller.of(() -> add(writer, "first"));
        gate.awaitArrival();
        engine.onCheckpoint = () -> {};
        return gate;
    }
}
