package io.filereplication.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.pull.PullNumber;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.ratis.thirdparty.io.netty.buffer.PooledByteBufAllocator;
import org.apache.ratis.thirdparty.io.netty.util.internal.PlatformDependent;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Ratis's read-only stream has no flow control. Only the size of the requests limits the receiver's memory. */
@Tag("long")
class ReceiverMemoryIT {
    private static final int MIB = 1 << 20;

    @TempDir
    Path directory;

    /** The reader is much slower than the network, as with a slow disk. */
    @Test
    void aSlowReaderHoldsNoMoreThanItAskedForWhateverTheFilesSize() throws Exception {
        byte[] content = new byte[96 * MIB];
        new Random(1).nextBytes(content);
        Path source = Files.write(directory.resolve("large.bytes"), content);
        try (TestCluster cluster = new TestCluster(directory, 2)) {
            cluster.start();
            cluster.put(1, "warm-up", new byte[MIB]);
            cluster.node(2)
                    .files()
                    .awaitLocal(FilePath.of("warm-up"), TestCluster.TIMEOUT)
                    .join();
            cluster.node(2).limitIncoming(OptionalLong.of(24 * MIB), OptionalLong.empty());
            long heldBefore = held();
            long usedBefore = used();
            // The transfer begins during the put, and may also end during it.
            CompletableFuture<?> here = cluster.node(1)
                    .files()
                    .putAsync(FilePath.of("large"), source, Attributes.NONE)
                    .thenCompose(entry -> cluster.node(2).files().awaitLocal(entry.path(), TestCluster.TIMEOUT));
            long held = 0;
            long used = 0;
            while (!isDone(here)) {
                held = Math.max(held, held() - heldBefore);
                used = Math.max(used, used() - usedBefore);
            }
            here.join();
            assertThat(used).as("peak memory, which includes a waiting range").isGreaterThan(MIB);
            assertThat(used).isLessThanOrEqualTo(16 * MIB);
            assertThat(held).isLessThanOrEqualTo(32 * MIB);
            cluster.assertConverged(Map.of("warm-up", new byte[MIB], "large", content));
        }
    }

    /** The file is deleted during the fetch. Afterwards the worker, the permit and the memory are free. */
    @Test
    void aCancelledFetchGivesEverythingBack() throws Exception {
        byte[] content = new byte[64 * MIB];
        try (TestCluster cluster = new TestCluster(directory, 2)) {
            cluster.start();
            cluster.put(1, "warm-up", new byte[MIB]);
            cluster.assertConverged(Map.of("warm-up", new byte[MIB]));
            long before = used();
            cluster.node(2).limitIncoming(OptionalLong.of(MIB), OptionalLong.empty());
            cluster.put(1, "large", content);
            await().atMost(TestCluster.TIMEOUT)
                    .until(() -> cluster.node(2).group().pullStats().get(PullNumber.IN_FLIGHT) == 1
                            && cluster.node(1).group().serveStats().bytes() > 8 * MIB);

            cluster.node(1).files().deleteAsync(FilePath.of("large")).join();

            await().atMost(TestCluster.TIMEOUT).untilAsserted(() -> {
                assertThat(cluster.node(2).group().pullStats().get(PullNumber.IN_FLIGHT))
                        .isZero();
                assertThat(cluster.node(1).serveUsage().transfers()).isZero();
                assertThat(used()).isLessThanOrEqualTo(before + MIB);
            });
            cluster.node(2).limitIncoming(OptionalLong.empty(), OptionalLong.empty());
            cluster.assertConverged(Map.of("warm-up", new byte[MIB]));
        }
    }

    private static boolean isDone(CompletableFuture<?> future) throws Exception {
        try {
            future.get(2, TimeUnit.MILLISECONDS);
            return true;
        } catch (TimeoutException e) {
            return false;
        }
    }

    /** Direct memory in buffers that are in use. */
    private static long used() {
        return PooledByteBufAllocator.DEFAULT.pinnedDirectMemory();
    }

    /** Direct memory that the process holds. Netty allocates chunks of several megabytes and keeps them. */
    private static long held() {
        return Math.max(
                PlatformDependent.usedDirectMemory(),
                PooledByteBufAllocator.DEFAULT.metric().usedDirectMemory());
    }
}
