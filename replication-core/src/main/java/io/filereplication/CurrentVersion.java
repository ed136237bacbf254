package io.filereplication;

import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.io.IOException;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/** One call of {@link FileReplication#openCurrent}. A node and the fake share it. */
@Internal
public final class CurrentVersion {
    /** {@code awaitLocal} does not end if the file is deleted, so the manifest is read again after this time. */
    private static final long POLL_NANOS = Duration.ofMillis(100).toNanos();

    private final FileReplication files;
    private final FilePath path;
    private final Duration timeout;
    private final Host host;
    private final long startNanos;

    /** The node's filter and its time, which a simulation replaces. */
    @FunctionalInterface
    public interface Host {
        /** Returns true if this node never fetches the file. */
        boolean excludes(FileEntry entry) throws InterruptedException;

        default long nanoTime() {
            return System.nanoTime();
        }

        /** Waits for {@code future}. A timeout leaves it unfinished. */
        default <T> T get(CompletableFuture<T> future, long nanos)
                throws ExecutionException, InterruptedException, TimeoutException {
            return future.get(nanos, NANOSECONDS);
        }
    }

    public CurrentVersion(FileReplication files, FilePath path, Duration timeout, Host host) {
        this.files = files;
        this.path = Objects.requireNonNull(path, "path");
        this.timeout = Objects.requireNonNull(timeout, "timeout");
        this.host = host;
        this.startNanos = host.nanoTime();
    }

    /** Opens the file when {@code current} has completed, which means that the manifest has all earlier commits. */
    public OpenFile openAfter(CompletableFuture<?> current) throws IOException, StorageException, InterruptedException {
        try {
            var _ = await(current, nanosLeft());
        } catch (TimeoutException e) {
            throw new StorageException(
                    StorageException.Kind.BUSY,
                    "Cannot open " + path + ", because no quorum has confirmed its current version within "
                            + timeout.toMillis() + " ms: try again later",
                    e);
        } finally {
            current.cancel(false);
        }
        while (true) {
            FileEntry entry = registered();
            OpenFile file = openIfLocal(entry);
            if (file == null) {
                file = openNextArrival(entry);
            }
            if (file != null) {
                return file;
            }
        }
    }

    /**
     * Opens the first version that arrives and is not older than {@code oldest}, because the newest version of a path
     * that is replaced all the time may never be here. Returns null if its bytes have left again.
     */
    private @Nullable OpenFile openNextArrival(FileEntry oldest)
            throws IOException, StorageException, InterruptedException {
        requireWanted(oldest);
        CompletableFuture<FileEntry> arrival = files.awaitLocal(path, Duration.ofNanos(nanosLeft()));
        try {
            for (FileEntry newest = oldest; nanosLeft() > 0; ) {
                try {
                    FileEntry here = await(arrival, Math.min(POLL_NANOS, nanosLeft()));
                    // A change of the attributes alone brings no new bytes, so their entry can be the older one.
                    return openIfLocal(here.lsn().isAfter(oldest.lsn()) ? here : oldest);
                } catch (TimeoutException notYet) {
                    FileEntry before = newest;
                    newest = registered();
                    // The bytes can be readable long before a large change gets its paths.
                    OpenFile file = openIfLocal(newest);
                    if (file != null) {
                        return file;
                    }
                    if (!newest.equals(before)) {
                        requireWanted(newest);
                    }
                }
            }
        } finally {
            arrival.cancel(false);
        }
        throw new FileNotLocalException(
                oldest.version(), "its bytes have not arrived within " + timeout.toMillis() + " ms");
    }

    private FileEntry registered() throws FileNotRegisteredException {
        FileEntry entry = files.get(path);
        if (entry == null) {
            throw new FileNotRegisteredException(path);
        }
        return entry;
    }

    private void requireWanted(FileEntry entry) throws FileNotLocalException, InterruptedException {
        if (host.excludes(entry)) {
            throw new FileNotLocalException(entry.version(), "this node's filter excludes it, so use another member");
        }
    }

    private @Nullable OpenFile openIfLocal(FileEntry entry) throws IOException, StorageException, InterruptedException {
        awaitChecksums(entry);
        try {
            return OpenFile.of(entry, files.open(entry));
        } catch (FileNotLocalException e) {
            return null;
        }
    }

    /** Waits here, because {@code open} would wait without a timeout. */
    private void awaitChecksums(FileEntry entry) throws FileNotLocalException, StorageException, InterruptedException {
        CompletableFuture<Void> hashed = files.awaitChecksums(entry, Duration.ofNanos(nanosLeft()));
        try {
            if (hashed.state() != Future.State.SUCCESS) {
                await(hashed, nanosLeft());
            }
        } catch (TimeoutException _) {
            throw new FileNotLocalException(
                    entry.version(), "its lost checksums are still being rebuilt after " + timeout.toMillis() + " ms");
        }
    }

    private <T> T await(CompletableFuture<T> future, long nanos)
            throws StorageException, InterruptedException, TimeoutException {
        try {
            return host.get(future, nanos);
        } catch (ExecutionException | CancellationException e) {
            Throwable cause = Objects.requireNonNullElse(e.getCause(), e);
            if (cause instanceof TimeoutException late) {
                throw late;
            }
            throw new StorageException("Cannot open " + path + ". " + cause.getMessage(), cause);
        }
    }

    private long nanosLeft() {
        long elapsedNanos = host.nanoTime() - startNanos;
        return Math.max(elapsedNanos, NANOSECONDS.convert(timeout)) - elapsedNanos;
    }
}
