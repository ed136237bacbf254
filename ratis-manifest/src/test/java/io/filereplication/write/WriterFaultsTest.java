package io.filereplication.write;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.NodeId;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.Sha256;
import io.filereplication.manifest.Change;
import io.filereplication.manifest.Outcome;
import io.filereplication.time.Callbacks;
import io.filereplication.time.ManualScheduler;
import io.filereplication.write.FakeLog.Fate;
import io.filereplication.write.Writer.Pending;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * Random faults between a writer and its log. Each change takes effect once or not at all, and its caller gets the
 * right answer. No pending operations or timers remain.
 */
@Timeout(120)
@Tag("slow")
final class WriterFaultsTest {
    private static final int SEEDS = Integer.getInteger("writer.seeds", 60);
    private static final int STEPS = 60;
    private static final NodeId SELF = NodeId.of("n1");

    @Test
    void eachChangeTakesEffectAtMostOnceAndReportsItsActualOutcome() throws Exception {
        for (int seed = 0; seed < SEEDS; seed++) {
            int failing = seed;
            Throwable failure = catchThrowable(() -> new Run(failing).run());
            if (failure != null) {
                throw new AssertionError("Seed " + seed, failure);
            }
        }
    }

    private static final class Run {
        private final Random random;
        private final ManualScheduler time = new ManualScheduler();
        private final FakeLog log = new FakeLog();
        private final Writer writer = new Writer(
                SELF,
                new UUID(1, 1),
                log.manifest,
                log,
                time,
                new Callbacks(Runnable::run),
                new WriterSettings(10_000, 1 << 20, 16 * 1024, Duration.ofSeconds(30)));
        private final Map<FilePath, Pending> changes = new HashMap<>();
        private final List<CompletableFuture<Void>> reads = new ArrayList<>();
        private final Map<FilePath, Integer> effects = new HashMap<>();
        private boolean madeWay;
        private boolean skipped;
        private boolean closed;

        Run(int seed) {
            random = new Random(seed);
            time.chooseWith(random::nextInt);
            log.leader.addListener(new ManifestListener() {
                @Override
                public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {
                    puts.forEach(entry -> effects.merge(entry.path(), 1, Integer::sum));
                }

                @Override
                public void replaced() {}
            });
        }

        void run() throws Exception {
            writer.start();
            boolean closes = random.nextInt(4) == 0;
            boolean makesWay = random.nextInt(10) == 0;
            for (int step = 0; step < STEPS; step++) {
                if (closes && step == STEPS / 2) {
                    writer.close();
                    closed = true;
                }
                if (makesWay && step % 20 == 10) {
                    log.openThousandOthers();
                    madeWay = true;
                }
                step();
            }
            log.fates.clear();
            log.isBehind = false;
            log.catchUp();
            while (log.delayed() > 0) {
                log.deliver();
            }
            time.advance(Duration.ofMinutes(2));
            check();
        }

        private void step() throws IOException, InterruptedException {
            log.fates.add(fate());
            switch (random.nextInt(10)) {
                case 0, 1, 2 -> submit();
                case 3 -> read();
                case 4 -> log.meanwhile = this::submitMeanwhile;
                case 5 -> {
                    if (log.delayed() > 0) {
                        log.deliver();
                    }
                }
                case 6 -> log.isBehind = true;
                case 7 -> {
                    log.isBehind = false;
                    log.catchUp();
                }
                case 8 -> {
                    if (log.isBehind && random.nextInt(3) == 0) {
                        log.installSnapshot();
                        skipped = true;
                    }
                }
                default -> time.advance(Duration.ofMillis(random.nextInt(10) == 0 ? 40_000 : random.nextInt(1_500)));
            }
            for (int tasks = random.nextInt(4); tasks > 0 && time.runOne(); tasks--) {}
        }

        private Fate fate() {
            int number = random.nextInt(100);
            return number < 40
                    ? Fate.ANSWERED
                    : number < 55
                            ? Fate.LOST
                            : number < 70
                                    ? Fate.ANSWER_LOST
                                    : number < 85 ? Fate.DELAYED : number < 95 ? Fate.REFUSED : Fate.LEADER_STOPPED;
        }

        private void submitMeanwhile() {
            try {
                submit();
                time.advance(Duration.ofMillis(random.nextInt(5) == 0 ? 31_000 : 10));
                read();
            } catch (InterruptedException e) {
                throw new AssertionError(e);
            }
        }

        private void submit() throws InterruptedException {
            FilePath path = FilePath.of("file-" + changes.size());
            Change.Put put = new Change.Put(path, Sha256.OF_EMPTY, 0, Instant.EPOCH, Attributes.NONE, null);
            changes.put(
                    path, writer.submit(new Change(1, List.of(), List.of(put), ByteString.EMPTY), false, () -> false));
        }

        private void read() throws InterruptedException {
            long committed = log.leader.appliedIndex();
            reads.add(writer.awaitCurrent()
                    .thenAccept(
                            current -> assertThat(log.manifest.appliedIndex()).isGreaterThanOrEqualTo(committed)));
        }

        private void check() {
            changes.forEach((path, pending) -> {
                int effect = effects.getOrDefault(path, 0);
                assertThat(effect).as("effects of %s", path).isLessThanOrEqualTo(1);
                assertThat(pending.response()).as("answer of %s", path).isDone();
                if (pending.decided().isDone()) {
                    assertThat(isDone(pending.decided()))
                            .as("final outcome of %s", path)
                            .isEqualTo(effect == 1);
                } else {
                    assertThat(closed || (madeWay && skipped))
                            .as("%s is never decided", path)
                            .isTrue();
                }
                if (!(catchThrowable(pending.response()::join) != null
                        && catchThrowable(pending.response()::join).getCause() instanceof OutcomeUnknownException)) {
                    assertThat(isDone(pending.response()))
                            .as("answer of %s", path)
                            .isEqualTo(effect == 1);
                }
            });
            assertThat(reads).allMatch(CompletableFuture::isDone).allSatisfy(Run::assertNotStale);
            assertThat(writer.replaced()).isNotDone();
            assertThat(writer.pendingOperations()).isZero();
            assertThat(time.timers()).isZero();
        }

        /** Returns false if the change was refused or had another outcome. */
        private static boolean isDone(CompletableFuture<ChangeResult> result) {
            Throwable failure = catchThrowable(result::join);
            if (failure != null) {
                assertThat(failure).hasCauseInstanceOf(ChangeRefusedException.class);
                return false;
            }
            return result.join().outcome() == Outcome.DONE;
        }

        private static void assertNotStale(CompletableFuture<Void> read) {
            Throwable failure = catchThrowable(read::join);
            if (failure != null) {
                assertThat(failure).hasCauseInstanceOf(IOException.class);
            }
        }
    }
}
