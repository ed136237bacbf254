package io.filereplication.status;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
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

    /** The jar of release 0.6.0 wrote these bytes. */
    @Test
    void theRequestAndTheReplyHaveTheirReleasedBytes() {
        long id = 0x0102030405060708L;
        ByteString reply = ByteString.fromHex("d1020807060504030201");

        assertThat(RemovalNotice.REQUEST).isEqualTo(ByteString.fromHex("1d0151524db00101"));
        assertThat(new RemovalNotice(() -> nanos, () -> id).renew()).isEqualTo(reply);
        assertThat(RemovalNotice.idOf(reply)).hasValue(id);
    }

    @Test
    void theReplyOfAnOlderBuildHasNoId() {
        assertThat(RemovalNotice.idOf(StatusMessages.UNKNOWN_REQUEST)).isEmpty();
    }
}
