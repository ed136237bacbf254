package io.filereplication.log;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.ClosedChannelException;
import java.nio.file.AccessDeniedException;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.Test;

final class ReasonsTest {
    @Test
    void wrappersAreLeftOut() {
        IOException busy = new IOException("n2 is busy", new IOException("queue full"));
        Throwable wrapped = new ExecutionException(new CompletionException(busy));

        assertThat(Reasons.of(wrapped)).isEqualTo("n2 is busy");
        assertThat(Reasons.of(new UncheckedIOException(busy))).isEqualTo("n2 is busy");
        assertThat(Reasons.ofRoot(wrapped)).isEqualTo("queue full");
        assertThat(Reasons.unwrap(wrapped)).isSameAs(busy);
    }

    /** A member of an older build sends such text. */
    @Test
    void classNamesInsideAMessageAreLeftOut() {
        String sent = "n2 failed: java.util.concurrent.CompletionException: java.io.IOException: closed\n\tat Main";

        assertThat(Reasons.of(new IOException(sent))).isEqualTo("n2 failed: closed");
        assertThat(Reasons.of(new IOException("finishConnect(..) failed with error(-111): Connection refused")))
                .isEqualTo("Connection refused");
    }

    @Test
    void aFailureWithoutAReasonIsNamedInWords() {
        assertThat(Reasons.of(new CompletionException(new TimeoutException()))).isEqualTo("timed out");
        assertThat(Reasons.of(new ClosedChannelException())).isEqualTo("closed channel");
        assertThat(Reasons.of(new AccessDeniedException("/data"))).isEqualTo("/data: access denied");
    }

    @Test
    void aCycleOfCausesEnds() {
        IOException first = new IOException("again");
        first.initCause(new IOException("again", first));

        assertThat(Reasons.ofRoot(first)).isEqualTo("again");
    }
}
