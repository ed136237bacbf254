package io.filereplication.workaround;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.function.IntUnaryOperator;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** The timeout of an addition, with one poll for each second of a day. */
final class StalledAdditionFixTest {
    private static final int COMMITTED = 1_000_000;

    /** Returns the seconds at which the first three attempts end. Both arguments are functions of the second. */
    private static int[] failures(IntUnaryOperator written, IntUnaryOperator ofSnapshot) {
        var addition = new StalledAdditionFix.Addition();
        return IntStream.range(0, 86_400)
                .filter(second ->
                        addition.isOverdue(written.applyAsInt(second), COMMITTED, ofSnapshot.applyAsInt(second)))
                .limit(3)
                .toArray();
    }

    @Test
    void eachFurtherAttemptGetsTwiceTheTime() {
        assertThat(failures(second -> -1, second -> 0)).containsExactly(60, 60 + 120, 60 + 120 + 240);
    }

    @Test
    void aLongCatchUpContinues() {
        assertThat(failures(second -> second / 50, second -> 0)).isEmpty();
    }

    @Test
    void aNodeWithTheCompleteLogMayWaitForAnother() {
        assertThat(failures(second -> COMMITTED, second -> 0)).isEmpty();
    }

    @Test
    void aLongSnapshotContinuesUntilItStalls() {
        assertThat(failures(second -> -1, second -> Math.min(second, 5_000) / 50))
                .startsWith(5_060);
    }

    @Test
    void eachFurtherSnapshotContinuesToo() {
        assertThat(failures(second -> second / 500, second -> second % 500)).isEmpty();
    }

    @Test
    void aTransferThatKeepsStartingAgainIsNoProgress() {
        assertThat(failures(second -> -1, second -> second % 10)).startsWith(69);
    }
}
