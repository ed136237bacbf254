package io.filereplication.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import java.security.MessageDigest;
import java.util.Random;
import org.junit.jupiter.api.Test;

final class CachedSha256Test {
    @Test
    void theDigestsAreThoseOfTheJdkHoweverTheInputIsSplit() throws Exception {
        Random random = new Random(1);
        byte[] bytes = new byte[100_000];
        random.nextBytes(bytes);
        MessageDigest real = MessageDigest.getInstance("SHA-256", "SUN");
        CachedSha256 cached = new CachedSha256();
        for (int round = 0; round < 50; round++) {
            bytes[random.nextInt(bytes.length)] ^= 1;
            for (int at = 0; at < bytes.length; ) {
                int length = Math.min(bytes.length - at, random.nextInt(random.nextBoolean() ? 300 : 40_000));
                real.update(bytes, at, length);
                cached.engineUpdate(bytes, at, length);
                at += length;

                assertThat(((CachedSha256) cached.clone()).engineDigest())
                        .isEqualTo(((MessageDigest) real.clone()).digest());
            }
            assertThat(cached.engineDigest()).isEqualTo(real.digest());
        }
    }
}
