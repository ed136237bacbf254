package io.filereplication.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FileNotLocalException;
import io.filereplication.FileNotRegisteredException;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.OpenFile;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.manifest.Change;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** {@code openCurrent} and the timeout of {@code awaitLocal} on a member that lacks the quorum or the bytes. */
@Timeout(60)
class OpenCurrentTest {
    private static final FilePath PATH = FilePath.of("hot");
    private static final Duration ENDLESS = Duration.ofSeconds(Long.MAX_VALUE);
    private static final Duration SHORT = Duration.ofMillis(20);

    private final Lagging files = new Lagging();

    @Test
    void aPathThatIsReplacedAllTheTimeDoesNotStarveTheReader() throws Exception {
        put("first");
        files.onWait = () -> {
            FileEntry arrived = put("second");
            put("third");
            return files.arrive(arrived);
        };

        try (OpenFile file = files.openCurrent(PATH, ENDLESS)) {
            assertThat(file.newInputStream()).hasContent("second");
            assertThat(file.entry().sha256()).isEqualTo(file.digests().whole());
        }
    }

    @Test
    void theEntryIsNeverOlderThanTheCallEvenIfOnlyTheAttributesHaveChanged() throws Exception {
        FileEntry old = put("text");
        try (FileChange change = files.change()) {
            change.copy(old, PATH, Attributes.of(Map.of("type", "new"))).commit();
        }
        files.onWait = () -> files.arrive(old);

        try (OpenFile file = files.openCurrent(PATH, ENDLESS)) {
            assertThat(file.entry()).isEqualTo(files.get(PATH)).isNotEqualTo(old);
        }
    }

    @Test
    void bytesThatHaveNoPathYetAreOpened() throws Exception {
        FileEntry entry = put("text");
        CompletableFuture<FileEntry> published = new CompletableFuture<>();
        files.onWait = () -> {
            files.here.add(entry.sha256());
            return published;
        };

        try (OpenFile file = files.openCurrent(PATH, ENDLESS)) {
            assertThat(file.entry()).isEqualTo(entry);
        }
        assertThat(published).isCancelled();
    }

    @Test
    void aDeleteEndsTheWaitForTheBytes() throws Exception {
        put("text");
        files.onWait = () -> {
            files.delete(PATH);
            return new CompletableFuture<>();
        };

        assertThatThrownBy(() -> files.openCurrent(PATH, ENDLESS)).isInstanceOf(FileNotRegisteredException.class);
    }

    @Test
    void aTimeoutSaysWhetherTheQuorumOrTheBytesWereMissing() throws Exception {
        put("text");
        assertThatThrownBy(() -> files.openCurrent(PATH, SHORT))
                .isInstanceOf(FileNotLocalException.class)
                .hasMessageContainingAll("hot", "bytes have not arrived within 20 ms");

        files.current = new CompletableFuture<>();
        assertThatThrownBy(() -> files.openCurrent(PATH, SHORT))
                .isInstanceOfSatisfying(
                        StorageException.class, e -> assertThat(e.kind()).isEqualTo(StorageException.Kind.BUSY))
                .hasMessageContainingAll("hot", "no quorum", "20 ms");
    }

    /** A program's own implementation may convert the timeout, and may not pass a cancellation on. */
    @Test
    void theWaitForTheBytesEndsWithTheCallsTimeout() throws Exception {
        put("text");
        files.onWait = () -> CompletableFuture.failedFuture(new TimeoutException());

        assertThatThrownBy(() -> files.openCurrent(PATH, SHORT)).isInstanceOf(FileNotLocalException.class);

        assertThat(files.waitNanos).isBetween(0L, SHORT.toNanos());
    }

    @Test
    void theDefaultFailsAtOnceForAnExcludedFileAlsoIfItIsExcludedDuringTheWait() throws Exception {
        put("text");
        files.onWait = () -> {
            put("excluded");
            files.verified = Lagging.Verified.UNWANTED;
            return new CompletableFuture<>();
        };

        for (int call = 0; call < 2; call++) {
            assertThatThrownBy(() -> files.openCurrent(PATH, ENDLESS))
                    .isInstanceOf(FileNotLocalException.class)
                    .hasMessageContaining("filter excludes");
        }
    }

    @Test
    void aNodeFailsAtOnceForAFileThatItsFilterExcludes() throws Exception {
        try (OneNodesFiles node = new OneNodesFiles((path, attributes) -> false)) {
            putElsewhere(node, PATH);
            node.barrier = () -> CompletableFuture.completedFuture(null);

            assertThatThrownBy(() -> node.files.openCurrent(PATH, ENDLESS))
                    .isInstanceOf(FileNotLocalException.class)
                    .hasMessageContaining("filter excludes");
        }
    }

    @Test
    void theTimeoutOfAwaitLocalNamesThePathAndTheCause() throws Exception {
        try (OneNodesFiles node = new OneNodesFiles((path, attributes) -> path.equals(PATH))) {
            putElsewhere(node, PATH);
            putElsewhere(node, FilePath.of("cold"));

            Map.of("hot", "bytes have not arrived", "cold", "filter excludes", "absent", "no such file")
                    .forEach((path, cause) -> {
                        CompletableFuture<FileEntry> local = node.files.awaitLocal(FilePath.of(path), SHORT);
                        node.time.advance(SHORT);
                        assertThatThrownBy(local::get)
                                .cause()
                                .isInstanceOf(TimeoutException.class)
                                .hasMessageContainingAll(path, cause);
                    });
        }
    }

    private static void putElsewhere(OneNodesFiles node, FilePath path) {
        NodeId other = NodeId.of("n2");
        node.log.open(other);
        Change.Put put = new Change.Put(path, Sha256.of(new byte[32]), 1, Instant.EPOCH, Attributes.NONE, null);
        node.log.write(other, new Change(node.log.leader.round(), List.of(), List.of(put), ByteString.EMPTY));
    }

    private FileEntry put(String text) throws Exception {
        try (FileChange change = files.change()) {
            return change.write(PATH, Attributes.NONE, out -> out.write(text.getBytes(UTF_8)))
                    .commit()
                    .get(0);
        }
    }

    /** Has only the bytes that a test lets arrive. */
    private static final class Lagging extends InMemoryFileReplication {
        final Set<Sha256> here = new HashSet<>();
        CompletableFuture<Void> current = CompletableFuture.completedFuture(null);
        Callable<CompletableFuture<FileEntry>> onWait = CompletableFuture::new;
        Verified verified = Verified.MISSING;
        long waitNanos;

        CompletableFuture<FileEntry> arrive(FileEntry entry) {
            here.add(entry.sha256());
            return CompletableFuture.completedFuture(entry);
        }

        @Override
        public OpenFile open(FileEntry entry) throws IOException, StorageException {
            if (!here.contains(entry.sha256())) {
                throw new FileNotLocalException(entry.version(), "its bytes are not here yet");
            }
            return super.open(entry);
        }

        @Override
        public CompletableFuture<Void> awaitCurrent() {
            return current;
        }

        @Override
        public CompletableFuture<FileEntry> awaitLocal(FilePath path, Duration timeout) {
            waitNanos = timeout.toNanos();
            try {
                return onWait.call();
            } catch (Exception e) {
                throw new AssertionError(e);
            }
        }

        @Override
        public Verified verify(FileEntry entry, long bytesPerSecond) {
            return verified;
        }
    }
}
