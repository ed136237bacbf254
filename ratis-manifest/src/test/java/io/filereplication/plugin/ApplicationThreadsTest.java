package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.FollowedViews;
import io.filereplication.OpenFile;
import io.filereplication.StorageException;
import io.filereplication.s3.Call;
import io.filereplication.s3.S3Endpoint;
import io.filereplication.time.Callbacks;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The application blocks or interrupts its threads, and the node keeps working for the others. */
@Tag("long")
class ApplicationThreadsTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(90);
    private static final FilePath FILE = FilePath.of("bucket/file");
    private static final int MORE_THAN_THREADS = Callbacks.MAX_THREADS + 20;

    @TempDir
    Path directory;

    private final RaftGroupId id = RaftGroupId.randomId();
    private final CompletableFuture<Void> released = new CompletableFuture<>();
    private FileReplicationServer server;
    private FileReplication files;
    private Path source;

    @BeforeEach
    void start() throws Exception {
        EmbeddedMember member = EmbeddedMember.of("n1", directory);
        server = member.builder(RaftGroup.valueOf(id, member.peer())).build();
        server.start();
        await().atMost(TIMEOUT).until(() -> server.group(id).fullyCaughtUp());
        files = server.files(id);
        source = Files.writeString(directory.resolve("source"), "content");
    }

    @AfterEach
    void stop() throws Exception {
        released.complete(null);
        server.close();
    }

    /** Occupies a set of threads with callbacks that wait for {@link #released}, and then run {@code rest}. */
    private CompletableFuture<Void> blockCallbacks(FilePath path, Consumer<FileEntry> rest) throws Exception {
        AtomicInteger blocked = new AtomicInteger();
        CompletableFuture<?>[] callbacks = new CompletableFuture<?>[MORE_THAN_THREADS];
        Arrays.setAll(
                callbacks,
                i -> files.awaitLocal(path, TIMEOUT).thenAccept(entry -> {
                    blocked.incrementAndGet();
                    released.join();
                    rest.accept(entry);
                }));
        files.put(path, source, Attributes.NONE);
        await().atMost(TIMEOUT).until(() -> blocked.get() == Callbacks.MAX_THREADS);
        return CompletableFuture.allOf(callbacks);
    }

    private static <T> T resultOf(CompletableFuture<T> future) throws Exception {
        return future.get(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
    }

    @Test
    void moreCallbacksThanThreadsMayWaitForOtherCalls() throws Exception {
        CompletableFuture<Void> all = blockCallbacks(FILE, entry -> {
            CompletableFuture.allOf(files.awaitCurrent(), files.awaitLocal(FILE, TIMEOUT))
                    .join();
            files.awaitCurrent()
                    .thenCompose(current -> files.awaitCopies(entry, 1, TIMEOUT))
                    .join();
        });

        released.complete(null);

        assertThat(all).succeedsWithin(TIMEOUT);
    }

    @Test
    void blockedCallbacksStopNeitherCallsNorTimeoutsNorViews() throws Exception {
        CompletableFuture<Void> all = blockCallbacks(FILE, entry -> {});
        CompletableFuture<Void> reserve = blockCallbacks(FilePath.of("reserve"), entry -> {});
        CompletableFuture.delayedExecutor(0, TimeUnit.SECONDS, Runnable::run).execute(released::join);

        assertThatThrownBy(() -> resultOf(files.awaitLocal(FilePath.of("absent"), Duration.ofMillis(1))))
                .hasCauseInstanceOf(TimeoutException.class);
        assertThat(resultOf(files.awaitLocal(FILE, TIMEOUT)).path()).isEqualTo(FILE);
        assertThat(resultOf(server.group(id).members().nodes(TIMEOUT))).hasSize(1);
        resultOf(server.group(id).acceptManifestAsync());
        try (FollowedViews views = files.follow("", directory.resolve("views"));
                FollowedViews.Lease lease = views.acquire(TIMEOUT)) {
            assertThat(lease.directory().resolve(FILE.value())).hasContent("content");
        }
        assertS3Works();
        assertThat(resultOf(files.deleteAsync(FILE))).isTrue();
        assertThat(all).isNotDone();
        assertThat(reserve).isNotDone();
    }

    @Test
    void theStatusReportsCallbacksThatGetNoThread() throws Exception {
        CompletableFuture<Void> all = blockCallbacks(FILE, entry -> {});
        await().atMost(TIMEOUT)
                .until(() -> server.group(id).members().here().toString().contains("callbacks_stalled"));

        released.complete(null);

        assertThat(all).succeedsWithin(TIMEOUT);
        assertThat(server.group(id).members().here().toString()).doesNotContain("callbacks_stalled");
    }

    @Test
    void anInterruptedReaderLeavesADeletedFileOpenForTheOthers() throws Exception {
        try (OpenFile file = files.open(files.put(FILE, source, Attributes.NONE))) {
            files.delete(FILE);
            ByteBuffer bytes = ByteBuffer.allocate(100);

            assertThat(whileInterrupted(() -> file.read(bytes, 0)))
                    .isInstanceOfSatisfying(
                            StorageException.class,
                            e -> assertThat(e.kind()).isEqualTo(StorageException.Kind.INTERRUPTED));

            file.read(bytes, 0);
            assertThat(StandardCharsets.UTF_8.decode(bytes.flip()).toString()).isEqualTo("content");
        }
    }

    @Test
    void interruptedCallsLeaveTheNodeIntact() throws Exception {
        FileEntry entry = files.put(FILE, source, Attributes.NONE);
        FilePath other = FilePath.of("other");
        try (FollowedViews views = files.follow("", directory.resolve("views"));
                FileChange filled = files.change().put(other, source, Attributes.NONE);
                FileChange copy = files.change()) {
            List<ThrowingCallable> calls = List.of(
                    filled::commit,
                    () -> copy.copy(entry, other, Attributes.NONE).commit(),
                    () -> files.put(FILE, source, Attributes.NONE),
                    () -> files.delete(other),
                    () -> files.open(FILE).close(),
                    () -> files.verify(entry, 0),
                    () -> files.view("", directory.resolve("view"), TIMEOUT),
                    () -> files.follow("", directory.resolve("views")).close(),
                    () -> views.acquire(TIMEOUT).close(),
                    () -> files.deleted(""),
                    files::emptyTrash);
            for (ThrowingCallable call : calls) {
                var _ = whileInterrupted(call);

                files.open(FILE).close();
                files.put(FilePath.of("next/" + calls.indexOf(call)), source, Attributes.NONE);
                try (FollowedViews.Lease lease = views.acquire(TIMEOUT)) {
                    assertThat(lease.directory().resolve(FILE.value())).hasContent("content");
                }
            }
        }
    }

    /** Returns the failure of {@code call}, or null. */
    private static Throwable whileInterrupted(ThrowingCallable call) {
        Thread.currentThread().interrupt();
        try {
            return catchThrowable(call);
        } finally {
            Thread.interrupted();
        }
    }

    private void assertS3Works() throws Exception {
        String secret = "5a".repeat(20);
        Path keys = Files.write(
                directory.resolve("keys"),
                List.of("[a]", "aws_access_key_id = a", "aws_secret_access_key = " + secret));
        Files.setPosixFilePermissions(keys, PosixFilePermissions.fromString("rw-------"));
        InetSocketAddress anyPort = new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
        try (S3Endpoint s3 = S3Endpoint.newBuilder(files, anyPort, keys).start()) {
            for (String method : List.of("PUT", "GET", "DELETE")) {
                Call call = new Call(s3.address(), Instant.now(), method, "/bucket/object").key("a", secret);
                assertThat(call.send().status()).as(method).isIn(200, 204);
            }
        }
    }
}
