package io.filereplication.setup;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.junit.jupiter.api.Test;

class LocalServerTest {
    private long nanos;
    private final LocalServer local = new LocalServer(() -> nanos);

    @Test
    void theServerIsExpectedForTenSecondsAfterEachBaseStateMachine() {
        for (int group = 0; group < 2; group++) {
            assertThat(local.isExpected()).isFalse();

            local.learnFrom(new BaseStateMachine());
            nanos += Duration.ofSeconds(10).toNanos() - 1;
            assertThat(local.isExpected()).isTrue();

            nanos++;
            assertThat(local.isExpected()).isFalse();
        }
    }
}
