package io.filereplication;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.Random;
import org.junit.jupiter.api.Test;

/** Bytes from peers are in direct memory, bytes from files in arrays. Both kinds must give the same digests. */
final class PrefixHasherTest {
    private static final int BEGIN = 7;

    private final byte[] content = new byte[2 * PrefixDigests.CHUNK_BYTES + 12_345];

    @Test
    void hashesAllKindsOfMemoryAlike() {
        new Random(1).nextBytes(content);
        ByteBuffer direct =
                ByteBuffer.allocateDirect(content.length).put(content).flip();
        ByteBuffer heap = ByteBuffer.wrap(content);
        byte[] wanted = Arrays.copyOfRange(content, BEGIN, content.length);
        Sha256 whole = Sha256.of(Sha256.newDigest().digest(wanted));
        Sha256 chunk = Sha256.of(Sha256.newDigest().digest(Arrays.copyOf(wanted, PrefixDigests.CHUNK_BYTES)));
        for (ByteBuffer buffer : new ByteBuffer[] {direct, heap, heap.asReadOnlyBuffer()}) {
            PrefixHasher hasher = new PrefixHasher();
            // A slice has an offset in its array, and a position of its own.
            ByteBuffer bytes = buffer.slice(3, content.length - 3).position(BEGIN - 3);
            hasher.update(bytes);
            assertThat(bytes.hasRemaining()).isFalse();
            assertThat(hasher.digests().whole()).isEqualTo(whole);
            assertThat(hasher.digests().upTo(PrefixDigests.CHUNK_BYTES)).isEqualTo(chunk);
        }
    }

    @Test
    void digestsThatAreRestoredFromTheirBytesEqualTheOriginal() {
        PrefixHasher hasher = new PrefixHasher();
        hasher.update(ByteBuffer.wrap(new byte[] {1, 2, 3}));
        PrefixDigests original = hasher.digests();

        assertThat(PrefixDigests.of(original.toBytes(), 3))
                .isEqualTo(original)
                .hasSameHashCodeAs(original)
                .isNotEqualTo(PrefixDigests.of(new byte[Sha256.BYTES], 3))
                .hasToString("prefix digests of 3 bytes");
    }
}
