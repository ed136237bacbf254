package io.filereplication.fetch;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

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

    /** Lets a request time out, and returns the connection that replaces this one. */
    private Inflow afterTimeout(int requestBytes) {
        Inflow.Wait request = inflow.startWait(requestBytes, now);
        now += request.nanosUntilSilent(now);
        request.timeOut(now);
        return new Inflow(inflow.nextSilenceLimit());
    }

    private Duration timeout(Inflow connection) {
        return Duration.ofNanos(connection.startWait(now).nanosUntilSilent(now));
    }

    @Test
    void theTimeoutOfAShortRequestChangesNothing() {
        assertThat(timeout(afterTimeout(1_000))).hasSeconds(3);
    }

    @Test
    void theTimeoutOfALongRequestGivesOnlyTheNextConnectionMoreTime() {
        Inflow next = afterTimeout(20_000);

        assertThat(timeout(next)).hasSeconds(15);
        assertThat(timeout(inflow)).hasSeconds(3);
        assertThat(next.nextSilenceLimit().isLinkSlow(now)).isFalse();
    }

    @ParameterizedTest
    @CsvSource({"2, 3", "4, 15"})
    void thatTimeLastsOnlyWhileLongRequestsNeedIt(int requestSeconds, int timeoutSeconds) {
        Inflow next = afterTimeout(20_000);

        for (int i = 0; i < 20; i++) {
            Inflow.Wait request = next.startWait(20_000, now);
            now += Duration.ofSeconds(requestSeconds).toNanos();
            request.end(100, now);
        }

        assertThat(timeout(next)).hasSeconds(timeoutSeconds);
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
