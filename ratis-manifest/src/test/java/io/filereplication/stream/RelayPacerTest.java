package io.filereplication.stream;

import static io.filereplication.stream.RelayPacer.PERIOD;
import static io.filereplication.stream.RelayPacer.UNLIMITED;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.time.ManualScheduler;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The pacer on a link in virtual time. */
class RelayPacerTest {
    private static final int MIB = 1 << 20;
    private static final int RATE = 12_000_000;

    private final ManualScheduler time = new ManualScheduler();
    private final Link link = new Link();
    private final RelayPacer pacer = new RelayPacer(link);

    @ParameterizedTest
    @CsvSource({"262144, 12000000, 1.12", "1048576, 12000000, 1.03", "1048576, 1200000, 1.01"})
    void afterTwoTimingsChunksLeaveAtTheRateOfTheLinkOrSlightlyFaster(int bytes, int rate, double tolerance) {
        link.rate = rate;

        assertThat(relay(bytes)).isEqualTo(UNLIMITED);
        assertThat(relay(bytes)).isEqualTo(UNLIMITED);
        assertThat(relay(bytes)).isBetween(rate, (int) (rate * tolerance));
    }

    @Test
    void aFastLinkGetsNoLimit() {
        link.rate = 40_000_000;

        assertNoChunkIsLimited();
    }

    @Test
    void aDistantPeerGetsNoLimit() {
        link.roundTrip = Duration.ofMillis(3);

        assertNoChunkIsLimited();
    }

    /** After an idle time, TCP needs four round trips for a small chunk, however fast the link is. */
    @Test
    void aChunkThatTakesOnlyAFewRoundTripsSetsNoLimit() {
        int bytes = RelayPacer.MIN_MESSAGE_BYTES;
        link.roundTrip = Duration.ofMillis(2);
        link.rate = bytes * (1_000 / 8);

        for (int i = 0; i < 5; i++) {
            assertThat(relay(bytes)).isEqualTo(UNLIMITED);
        }
    }

    @Test
    void aSlowLinkWithTheSameRoundTripGetsALimit() {
        link.roundTrip = Duration.ofMillis(2);

        beginLimit();
    }

    /** Linux before 4.6 leaves this field empty, so the peer may be distant. */
    @Test
    void anUnknownRoundTripGetsNoLimit() {
        link.roundTrip = Duration.ZERO;

        assertNoChunkIsLimited();
    }

    @Test
    void aPeerThatPausesDuringTwoTimingsDoesNotMakeAFastLinkLookSlow() {
        for (int i = 0; i < 2; i++) {
            link.rate = 0;
            send(MIB, true);
            time.advance(Duration.ofMillis(200));
            link.rate = 10 * RATE;
            link.drain();
        }

        assertNoChunkIsLimited();
    }

    @Test
    void aMessageFromTheDiskIsNotTimedAndEndsTheLimit() {
        send(MIB, false);
        assertThat(time.timers()).isZero();
        link.drain();
        beginLimit();

        assertThat(send(MIB, false)).isEqualTo(UNLIMITED);
    }

    @Test
    void aConnectionThatIsAWholeMessageBehindGetsNoLimit() {
        beginLimit();
        send(MIB, true);
        time.advance(Duration.ofMillis(50));

        assertThat(send(MIB, true)).isLessThan(UNLIMITED);
        assertThat(send(MIB, true)).isEqualTo(UNLIMITED);
    }

    /** Otherwise the limit would stay for the small responses of all groups. */
    @Test
    void aLimitEndsWithoutAnotherMessageAndLeavesNoTimer() {
        beginLimit();
        time.advance(PERIOD);

        assertThat(link.limit).isEqualTo(UNLIMITED);
        assertThat(time.timers()).isZero();
    }

    @Test
    void aLinkThatHasBecomeFastLosesItsLimitAfterOnePeriod() {
        beginLimit();
        link.rate = 10 * RATE;
        time.advance(PERIOD);

        assertNoChunkIsLimited();
    }

    @Test
    void onlyTheSecondSlowTimingLowersTheLimit() {
        beginLimit();

        assertThat(limitAfterTimingAt(RATE / 4)).isGreaterThanOrEqualTo(RATE);
        assertThat(limitAfterTimingAt(RATE / 4)).isBetween(RATE / 4, RATE / 3);
    }

    @Test
    void aLatePollDoesNotMakeAFastLinkLookSlow() {
        link.rate = 10 * RATE;
        for (int i = 0; i < 3; i++) {
            assertThat(send(MIB, true)).isEqualTo(UNLIMITED);
            time.skip(Duration.ofMillis(200));
            link.drain();
        }
    }

    @Test
    void aPeerThatStopsReadingIsNeitherPolledForeverNorLimitedAfterwards() {
        beginLimit();
        time.advance(PERIOD);
        link.rate = 0;
        send(MIB, true);
        time.advance(PERIOD.multipliedBy(3));
        assertThat(time.timers()).isZero();

        link.rate = RATE;
        link.drain();
        relay(MIB);
        assertThat(relay(MIB)).isEqualTo(UNLIMITED);
    }

    private void beginLimit() {
        relay(MIB);
        relay(MIB);
        assertThat(relay(MIB)).isLessThan(UNLIMITED);
    }

    private int limitAfterTimingAt(int rate) {
        time.advance(PERIOD);
        link.rate = rate;
        assertThat(relay(MIB)).isEqualTo(UNLIMITED);
        return relay(MIB);
    }

    private void assertNoChunkIsLimited() {
        for (int i = 0; i < 5; i++) {
            assertThat(relay(MIB)).isEqualTo(UNLIMITED);
        }
    }

    /** Returns the limit of the chunk when the link is idle again. */
    private int relay(int bytes) {
        int limit = send(bytes, true);
        link.drain();
        return limit;
    }

    private int send(int bytes, boolean isRelayed) {
        pacer.beforeSend(bytes, isRelayed);
        link.writtenBytes += bytes;
        return link.limit;
    }

    private final class Link implements RelayPacer.Socket {
        int rate = RATE;
        int limit = UNLIMITED;
        Duration roundTrip = Duration.ofNanos(200_000);
        long writtenBytes;

        private long sentBytes;
        private long updatedNanos = time.nanoTime();

        void drain() {
            for (int i = 0; i < 1_000 && progress().unsentBytes() > 0; i++) {
                time.advance(Duration.ofMillis(10));
            }
            time.advance(Duration.ofMillis(10));
        }

        @Override
        public RelayPacer.Progress progress() {
            long possibleBytes = (long) ((nanoTime() - updatedNanos) / 1e9 * Math.min(rate, limit));
            sentBytes = Math.min(writtenBytes, sentBytes + possibleBytes);
            updatedNanos = nanoTime();
            return new RelayPacer.Progress(sentBytes, writtenBytes - sentBytes, roundTrip);
        }

        @Override
        public void limit(int newLimit) {
            limit = newLimit;
        }

        @Override
        public long nanoTime() {
            return time.nanoTime();
        }

        @Override
        public void schedule(Duration delay, Runnable task) {
            var _ = time.schedule(delay, task);
        }
    }
}
