package io.filereplication.pull;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.Sha256;
import io.filereplication.pull.Job.Purpose;
import io.filereplication.pull.Pull.Queued;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** A much smaller file overtakes the large files that occupy all workers. Sizes are in MiB. */
class PullQueueTest {
    private static final long MIB = 1 << 20;

    private final PullQueue queue = new PullQueue(2, 0);
    private final List<PullQueue.Worker> busy = new ArrayList<>();

    /** Queues files of these sizes, and returns the sizes of all files that get a worker now. */
    private List<Long> start(Occasion occasion, long... sizes) {
        Purpose purpose = occasion == Occasion.HOLD ? Purpose.HOLD : Purpose.FETCH;
        for (long size : sizes) {
            long turn = queue.tail();
            Lsn at = new Lsn(turn, 0);
            FilePath path = FilePath.of("f" + turn);
            FileEntry entry = new FileEntry(
                    path, Sha256.of(new byte[32]), size * MIB, OneNode.A, Instant.EPOCH, Attributes.NONE, at, at);
            Pull pull = new Pull(entry, occasion, 0);
            Queued place = new Queued(purpose, turn, 0, null, purpose == Purpose.HOLD ? new Hold(entry, 0) : null);
            pull.state = place;
            queue.add(pull, place);
        }
        List<Long> started = new ArrayList<>();
        for (PullQueue.Line line = queue.next(purpose); line != null; line = queue.next(purpose)) {
            PullQueue.Worker worker = queue.take(line, 0);
            busy.add(worker);
            for (Pull pull : worker.pulls()) {
                queue.remove(pull, (Queued) pull.state);
                started.add(pull.entry.sizeBytes() / MIB);
            }
        }
        return started;
    }

    @ParameterizedTest
    @EnumSource(names = {"HOLD", "REGISTERED"})
    void smallerFilesOvertakeShardsOneAtATime(Occasion occasion) {
        assertThat(start(occasion, 5_000, 5_000, 5_000, 4_000)).containsExactly(5_000L, 5_000L);
        assertThat(start(occasion, 8, 8)).containsExactly(8L);

        queue.release(busy.remove(2));
        assertThat(start(occasion)).containsExactly(8L);
    }

    @ParameterizedTest
    @EnumSource(names = {"HOLD", "REGISTERED"})
    void aSmallShardIsOvertakenTooButTheExtraWorkersAreLimited(Occasion occasion) {
        assertThat(start(occasion, 5_000, 5_000, 5_000, 500)).containsExactly(5_000L, 5_000L, 500L);
        assertThat(start(occasion, 20)).containsExactly(20L);
        assertThat(start(occasion, 2)).isEmpty();
    }

    @Test
    void overtakingFilesDoNotStarveTheShards() {
        start(Occasion.HOLD, 5_000, 5_000, 4_000, 8, 8, 8);

        queue.release(busy.remove(2));
        queue.release(busy.remove(0));

        assertThat(start(Occasion.HOLD)).containsExactly(4_000L, 8L);
    }

    @Test
    void anOvertakingFileLeavesASmallFileItsWorker() {
        assertThat(start(Occasion.REGISTERED, 5_000, 5_000, 8)).hasSize(3);
        assertThat(start(Occasion.REGISTERED, 1)).containsExactly(1L);
    }

    @Test
    void aCatchUpGetsNoExtraWorker() {
        assertThat(start(Occasion.SCAN, 5_000, 5_000, 8)).containsExactly(5_000L, 5_000L);
        assertThat(start(Occasion.REGISTERED, 8)).containsExactly(8L);
    }
}
