package io.filereplication.s3;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.fetch.BufferLimits;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class DirectMemoryTest {
    @ParameterizedTest
    @CsvSource({
        "64, 4, 16",
        "272, 17, 16",
        "274, 32, 64",
        "512, 32, 64",
        "1024, 32, 128",
        "1298, 32, 256",
        "65536, 32, 256"
    })
    void theEndpointReducesItsBuffersWhenTheNodeDoes(long limitMib, long budgetMib, int readKib) {
        assertThat(DirectMemory.fitting(limitMib << 20)).isEqualTo(new DirectMemory(budgetMib << 20, readKib << 10));
        assertThat(BufferLimits.fitting(limitMib << 20).equals(BufferLimits.FULL))
                .isEqualTo(budgetMib == 32);
    }

    @Test
    void aClientMayRetryAfterAShortageOfDirectMemory() {
        Error direct = new OutOfMemoryError("Cannot reserve 1048576 bytes of direct buffer memory");

        S3Exception reply = S3Exception.of(new CompletionException(direct));

        assertThat(reply.code()).isEqualTo(S3Exception.Code.SERVICE_UNAVAILABLE);
        assertThat(reply).hasMessageContaining("direct memory of this node");
        assertThat(S3Exception.of(new OutOfMemoryError("Java heap space")).code())
                .isEqualTo(S3Exception.Code.INTERNAL_ERROR);
    }
}
