package io.filereplication.status;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class RemovalNoticeTest {
    private long nanos;
    private final RemovalNotice notice = new RemovalNotice(() -> nanos, new AtomicLong()::getAndIncrement);

    @Test
    void aNoticeKeepsItsIdUntilItExpires() {
        assertThat(notice.isActive()).isFalse();
        for (int i = 0; i < 3; i++) {
            assertThat(RemovalNotice.idOf(notice.renew())).hasValue(0);
            nanos += Duration.ofSeconds(59).toNanos();
            assertThat(notice.isActive()).isTrue();
        }

        nanos += Duration.ofSeconds(1).toNanos();

        assertThat(notice.isActive()).isFalse();
        assertThat(RemovalNotice.idOf(notice.renew())).hasValue(1);
    }

    @Test
    void theReplyOfAnOlderBuildHasNoId() {
        assertThat(RemovalNotice.idOf(StatusMessages.UNKNOWN_REQUEST)).isEmpty();
    }
}
