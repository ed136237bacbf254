package io.filereplication.fetch;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;

final class InflowTest {
    private static final long STEP = Duration.ofMillis(100).toNanos();
    private static final Duration FOREVER = Duration.ofHours(2);

    private final Inflow inflow = new Inflow(new SilenceLimit(Duration.ofSeconds(3), Duration.ofSeconds(15)));
    private long now = -STEP;
    private final Inflow.Wait wait = inflow.startWait(now);

    /** Runs {@code step} ten times a second, and returns the time until the response is silent, or {@code max}. */
    private Duration untilSilent(Duration max, Runnable step) {
        long start = now;
        while (wait.nanosUntilSilent(now) > 0 && now - start < max.toNanos()) {
            now += STEP;
            step.run();
        }
        return Duration.ofNanos(now - start);
    }

    @Test
    void aConnectionWithoutBytesIsSilentAfterThreeSeconds() {
        assertThat(untilSilent(FOREVER, () -> {})).hasSeconds(3);
    }

    @Test
    void aFastMessageThatBreaksOffIsSilentThreeSecondsAfterItsLastByte() {
        untilSilent(Duration.ofMillis(300), () -> inflow.onBytes(300_000, now));

        assertThat(untilSilent(FOREVER, () -> {})).hasMillis(2_900);
    }

    @Test
    void aSlowMessageIsNotSilentUntilItsBytesEnd() {
        assertThat(untilSilent(Duration.ofMinutes(5), () -> inflow.onBytes(300, now)))
                .hasMinutes(5);
        assertThat(untilSilent(FOREVER, () -> {})).hasMillis(14_900);
    }

    @Test
    void theShortMessagesOfOtherResponsesDoNotHideALostRequest() {
        assertThat(untilSilent(FOREVER, () -> {
                    inflow.onBytes(5_000, now);
                    inflow.onMessageEnd();
                }))
                .hasSeconds(3);
    }

    @Test
    void bytesThatTrickleInDelayTheTimeoutOnlyBriefly() {
        assertThat(untilSilent(FOREVER, () -> inflow.onBytes(1, now))).isLessThan(Duration.ofSeconds(16));
    }

    @Test
    void aMessageThatNeverEndsTimesOutAfterHalfAnHour() {
        assertThat(untilSilent(FOREVER, () -> inflow.onBytes(200, now)))
                .isEqualTo(Duration.ofMinutes(30).plusSeconds(15));
    }

    @Test
    void aFloodOfBytesDelaysNoTimeout() {
        assertThat(untilSilent(FOREVER, () -> inflow.onBytes(1 << 20, now))).hasSeconds(15);
    }

    @Test
    void aPauseBeforeTheWaitDoesNotCountForIt() {
        inflow.onBytes(100_000, now);
        now += 100 * STEP;
        Inflow.Wait later = inflow.startWait(now);
        inflow.onBytes(100_000, now + STEP);

        assertThat(later.receivingNanos()).isEqualTo(STEP);
    }
}
