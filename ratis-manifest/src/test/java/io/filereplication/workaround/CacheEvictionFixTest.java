package io.filereplication.workaround;

import static org.assertj.core.api.Assertions.assertThat;

import org.apache.ratis.server.raftlog.segmented.SegmentedRaftLog;
import org.apache.ratis.util.AwaitToRun;
import org.junit.jupiter.api.Test;

/** {@code ClosingServerIT} has the real deadlock. No test can hold a thread in the constructor of a log. */
class CacheEvictionFixTest {
    @Test
    void aLogThatClosesWaitsForItsEvictionThread() {
        assertThat(CacheEvictionFix.waitsForEviction(
                        frame(Object.class, "wait"),
                        frame(Thread.class, "join"),
                        frame(AwaitToRun.class, "close"),
                        frame(SegmentedRaftLog.class, "close")))
                .isTrue();
    }

    /** An interrupt would fail the start of that group. */
    @Test
    void aLogThatStartsItsEvictionThreadDoesNotWait() {
        assertThat(CacheEvictionFix.waitsForEviction(
                        frame(Thread.class, "start0"),
                        frame(Thread.class, "start"),
                        frame(AwaitToRun.class, "start"),
                        frame(SegmentedRaftLog.class, "<init>")))
                .isFalse();
    }

    private static StackTraceElement frame(Class<?> type, String method) {
        return new StackTraceElement(type.getName(), method, null, -1);
    }
}
