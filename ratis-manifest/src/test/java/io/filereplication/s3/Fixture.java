package io.filereplication.s3;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FileNotLocalException;
import io.filereplication.FilePath;
import io.filereplication.OpenFile;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.StorageException;
import io.filereplication.client.InMemoryFileReplication;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.channels.Channels;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.awaitility.Awaitility;

/** An endpoint with the bucket {@code sales}, on files in memory into which a test can inject faults and races. */
final class Fixture extends InMemoryFileReplication implements AutoCloseable {
    static final String SECRET = "0123456789abcdefghij";

    /** Runs once, before the next change is created. */
    final AtomicReference<Runnable> beforeChange = new AtomicReference<>(() -> {});
    /** Runs once, just before the next commit. */
    final AtomicReference<Callable<?>> beforeCommit = new AtomicReference<>();
    /** The next commit takes effect, but reports an unknown outcome. */
    final AtomicBoolean losesOutcome = new AtomicBoolean();
    /** Changes that are neither committed nor closed. */
    final AtomicInteger openChanges = new AtomicInteger();

    /** Commits take effect at once, but report that only when the future that this supplies has completed. */
    volatile Supplier<CompletableFuture<Void>> commitDelay = () -> CompletableFuture.completedFuture(null);

    final List<String> replies = new CopyOnWriteArrayList<>();
    final Path keys;
    final S3Endpoint endpoint;
    volatile Instant now;
    volatile Supplier<CompletableFuture<Void>> current = () -> CompletableFuture.completedFuture(null);
    /** Files whose bytes are not here, each with its arrival. */
    final Map<String, CompletableFuture<Void>> absent = new ConcurrentHashMap<>();

    /** The hashes of the files whose checksums are lost. */
    final Map<FileEntry, CompletableFuture<Void>> hashing = new ConcurrentHashMap<>();
    /** The timeout of each wait for such a hash. */
    final List<Duration> hashTimeouts = new CopyOnWriteArrayList<>();

    /** The bytes of all files are on their way, and never arrive. */
    volatile boolean isArriving;

    /** If set, only this version is ever here. */
    volatile CompletableFuture<FileEntry> onlyArrival;

    volatile StorageException diskFailure;

    /** Each change begins with this many bytes, which stands for a server that allows only smaller log entries. */
    volatile int usedEntryBytes;

    Fixture(Path directory) throws Exception {
        this(directory, builder -> builder);
    }

    Fixture(Path directory, UnaryOperator<S3Endpoint.Builder> settings) throws Exception {
        now = Instant.now();
        keys = Files.createTempFile(directory, "keys", "");
        Files.writeString(
                keys,
                profile("owner", "")
                        + profile("reader", "access = read")
                        + profile("clerk", "buckets = stock, spare")
                        + profile("auditor", "access = read\nbuckets = stock"));
        endpoint = settings.apply(
                        S3Endpoint.newBuilder(this, new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), keys)
                                .setClock(() -> now)
                                .setDrainTimeout(Duration.ZERO)
                                .setReplyListener((operation, status) -> replies.add(operation + " " + status)))
                .start();
        write(".s3-markers/sales/_", "");
    }

    static String profile(String id, String more) {
        return "[" + id + "]\naws_access_key_id = " + id + "\naws_secret_access_key = " + SECRET + "\n" + more + "\n";
    }

    Call call(String method, String target) {
        return new Call(endpoint.address(), now, method, target);
    }

    FileEntry write(String path, String content) throws Exception {
        return put(
                FilePath.of(path),
                Channels.newChannel(new ByteArrayInputStream(content.getBytes(UTF_8))),
                Attributes.NONE);
    }

    List<String> paths(String prefix) {
        return list(prefix, null, 10_000).stream()
                .map(entry -> entry.path().value())
                .toList();
    }

    @Override
    public CompletableFuture<Void> awaitCurrent() {
        return current.get();
    }

    @Override
    public OpenFile open(FileEntry entry) throws IOException, StorageException {
        if (onlyArrival != null && !entry.equals(onlyArrival.getNow(null))) {
            throw new FileNotLocalException(entry.version(), "not yet");
        }
        if (isArriving || absent.containsKey(entry.path().value())) {
            throw new FileNotLocalException(entry.version(), "not yet");
        }
        if (hashing.containsKey(entry)) {
            throw new IllegalStateException("A worker would wait for the hash of " + entry);
        }
        return super.open(entry);
    }

    @Override
    public CompletableFuture<Void> awaitChecksums(FileEntry entry, Duration timeout) {
        CompletableFuture<Void> hash = hashing.get(entry);
        if (hash == null) {
            return CompletableFuture.completedFuture(null);
        }
        hashTimeouts.add(timeout);
        return hash.thenRun(() -> hashing.remove(entry));
    }

    @Override
    public synchronized CompletableFuture<FileEntry> awaitLocal(FilePath path, Duration timeout) {
        if (onlyArrival != null) {
            FileEntry registered = get(path);
            return onlyArrival
                    .thenCompose(here -> registered.lsn().isAfter(here.lsn())
                            ? new CompletableFuture<FileEntry>()
                            : CompletableFuture.completedFuture(here))
                    .completeOnTimeout(registered, timeout.toMillis(), TimeUnit.MILLISECONDS);
        }
        if (isArriving) {
            return new CompletableFuture<FileEntry>()
                    .completeOnTimeout(get(path), timeout.toMillis(), TimeUnit.MILLISECONDS);
        }
        return absent.getOrDefault(path.value(), CompletableFuture.completedFuture(null))
                .thenApply(arrived -> {
                    absent.remove(path.value());
                    return get(path);
                });
    }

    @Override
    public Verified verify(FileEntry entry, long bytesPerSecond) {
        return Verified.UNWANTED;
    }

    @Override
    public FileChange change() {
        beforeChange.getAndSet(() -> {}).run();
        FileChange real = super.change().attach(new byte[usedEntryBytes]);
        AtomicBoolean isOpen = new AtomicBoolean(true);
        openChanges.incrementAndGet();
        return (FileChange) Proxy.newProxyInstance(
                getClass().getClassLoader(), new Class<?>[] {FileChange.class}, (proxy, method, arguments) -> {
                    boolean isCommit = method.getName().equals("commitAsync");
                    if ((isCommit || method.getName().equals("close")) && isOpen.getAndSet(false)) {
                        openChanges.decrementAndGet();
                    }
                    if (method.getName().equals("create") && diskFailure != null) {
                        throw diskFailure;
                    }
                    Callable<?> race = isCommit ? beforeCommit.getAndSet(null) : null;
                    if (race != null) {
                        race.call();
                    }
                    try {
                        Object result = method.invoke(real, arguments);
                        if (isCommit && losesOutcome.getAndSet(false)) {
                            return CompletableFuture.failedFuture(
                                    new OutcomeUnknownException("lost", new CompletableFuture<>()));
                        }
                        if (isCommit) {
                            return commitDelay.get().thenCompose(due -> (CompletableFuture<?>) result);
                        }
                        return result instanceof FileChange ? proxy : result;
                    } catch (InvocationTargetException e) {
                        throw e.getCause();
                    }
                });
    }

    @Override
    public void close() {
        endpoint.close();
        assertBuffersReturned(endpoint);
    }

    /** Memory that a request does not return is missing for all later ones, until the node restarts. */
    static void assertBuffersReturned(S3Endpoint endpoint) {
        Awaitility.await("the buffers are returned")
                .pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(5))
                .atMost(Duration.ofSeconds(30))
                .until(endpoint::hasAllBuffersBack);
    }
}
