package io.filereplication.fetch;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;

final class SilenceLimitTest {
    private static final long SECOND = Duration.ofSeconds(1).toNanos();

    private final SilenceLimit limit = new SilenceLimit(Duration.ofSeconds(3), Duration.ofSeconds(15));

    @Test
    void theTimeoutIsThreeTimesTheLongestRecentWaitWithinItsBounds() {
        limit.waited(SECOND / 10, 0);
        assertThat(limit.nanos(0)).isEqualTo(3 * SECOND);
        limit.waited(2 * SECOND, 0);
        limit.waited(SECOND / 10, SECOND);
        assertThat(limit.nanos(SECOND)).isEqualTo(6 * SECOND);
        limit.waited(9 * SECOND, SECOND);
        assertThat(limit.nanos(SECOND)).isEqualTo(15 * SECOND);
    }

    @Test
    void aTimeoutRaisedByASlowChunkReturnsToItsMinimumAfterThirtySeconds() {
        limit.waited(4 * SECOND, 0);
        assertThat(limit.nanos(30 * SECOND)).isEqualTo(3 * SECOND);
        limit.waited(2 * SECOND, 30 * SECOND);
        assertThat(limit.nanos(31 * SECOND)).isEqualTo(6 * SECOND);
    }
}
