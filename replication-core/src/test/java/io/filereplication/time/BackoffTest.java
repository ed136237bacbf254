package io.filereplication.time;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

final class BackoffTest {
    private final Backoff backoff = new Backoff(Duration.ofSeconds(1), Duration.ofSeconds(5));

    @Test
    void doublesUpToTheMaximum() {
        assertThat(IntStream.of(0, 1, 2, 3, 4, Integer.MAX_VALUE)
                        .mapToObj(backoff::pause)
                        .map(Duration::toSeconds))
                .containsExactly(1L, 2L, 4L, 5L, 5L, 5L);
    }

    @Test
    void continuesFromThePreviousPause() {
        assertThat(Stream.iterate(Duration.ZERO, backoff::after).limit(6).map(Duration::toSeconds))
                .containsExactly(0L, 1L, 2L, 4L, 5L, 5L);
    }
}
