package io.filereplication.failover.sqlite;

import io.filereplication.FileEntry;
import io.filereplication.FollowedViews;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.log.Reasons;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.SQLException;
import java.sql.SQLTimeoutException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Objects;
import java.util.SequencedMap;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs queries on two copies. A copy stays as it is while it has queries, so later ones use the other. Thread-safe. */
final class Readers {
    private static final Logger LOG = LoggerFactory.getLogger(SqliteDatabase.class);
    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    /** Each session has a cache of up to 2 MB. */
    private static final int MAX_IDLE_SESSIONS = 16;

    @FunctionalInterface
    interface Verifier {
        /** Throws if {@code found} is not the digest of {@code file}. */
        void verify(FileEntry file, Sha256 found) throws IOException;
    }

    /** A copy, and the sessions that were opened on its present state. */
    private static final class Reader {
        final Copy copy;
        /** The files that the copy has applied, by their names. Meaningless without a valid copy. */
        final SequencedMap<String, FileEntry> applied = new LinkedHashMap<>();

        final Deque<Session> idle = new ArrayDeque<>();
        int queries;

        Reader(Path file) {
            copy = new Copy(file);
        }

        void closeSessions() throws SQLException {
            while (!idle.isEmpty()) {
                idle.pop().close();
            }
        }
    }

    private final String prefix;
    private final Verifier verifier;
    private final Reader first;
    /** Has no file until a query needs it. */
    private final Reader second;

    private boolean isClosed;

    Readers(String prefix, Path directory, Verifier verifier) {
        this.prefix = prefix;
        this.verifier = verifier;
        first = new Reader(directory.resolve("first.db"));
        second = new Reader(directory.resolve("second.db"));
    }

    /** Fails as {@link Session#transaction} does. */
    <R extends @Nullable Object> R query(FollowedViews views, SqliteDatabase.Work<R> work)
            throws SQLException, IOException, StorageException, InterruptedException {
        views.acquireCurrent(TIMEOUT).close(); // each later view has every acknowledged write too
        Reader reader = acquire(views);
        Session reusable = null;
        try {
            Session session = sessionOf(reader);
            try {
                R result = session.transaction("BEGIN", work);
                reusable = session.isReusable() ? session : null;
                return result;
            } finally {
                if (reusable == null) {
                    session.close();
                }
            }
        } finally {
            release(reader, reusable);
        }
    }

    private synchronized Reader acquire(FollowedViews views)
            throws SQLException, IOException, StorageException, InterruptedException {
        long deadline = System.nanoTime() + TIMEOUT.toNanos();
        for (long left = TIMEOUT.toNanos(); left > 0; left = deadline - System.nanoTime()) {
            try (FollowedViews.Lease lease = views.acquire(Duration.ofNanos(left))) {
                for (Reader reader : List.of(first, second)) {
                    if (catchUp(reader, lease)) {
                        reader.queries++;
                        return reader;
                    }
                }
            }
            TimeUnit.NANOSECONDS.timedWait(this, left);
        }
        throw new SQLTimeoutException("Older queries still use both copies of " + prefix + " after "
                + TIMEOUT.toSeconds() + " s: keep queries short, or repeat this one later");
    }

    private Session sessionOf(Reader reader) throws SQLException {
        Session idle;
        synchronized (this) {
            idle = reader.idle.poll();
        }
        return idle != null ? idle : new Session(reader.copy.connectReadOnly());
    }

    private synchronized void release(Reader reader, @Nullable Session reusable) throws SQLException {
        reader.queries--;
        notifyAll();
        if (reusable == null) {
            return;
        }
        if (isClosed || reader.idle.size() == MAX_IDLE_SESSIONS) {
            reusable.close();
        } else {
            reader.idle.push(reusable);
        }
    }

    /** Returns false if queries keep the copy at an older state. */
    private boolean catchUp(Reader reader, FollowedViews.Lease lease) throws IOException, SQLException {
        if (isClosed) {
            throw new IllegalStateException("The database " + prefix + " is closed");
        }
        if (lease.view().excluded() > 0) {
            throw new IOException("This node's filter excludes files below " + prefix + ": let it store all of them");
        }
        List<FileEntry> files = lease.view().files();
        if ((files.isEmpty() ? "" : nameOf(files.getLast())).equals(reader.copy.last)) {
            return true;
        }
        if (reader.queries > 0) {
            return false;
        }
        reader.closeSessions();
        SequencedMap<String, FileEntry> tail = filesFrom(reader.copy.last, files);
        if (!tail.containsKey(reader.copy.last)) {
            reader.applied.clear();
        }
        reader.copy.advance(new Checkpoint(
                lease.directory().resolve(prefix),
                List.copyOf(tail.keySet()),
                (name, found) -> verifier.verify(Objects.requireNonNull(tail.get(name)), found)));
        tail.forEach(reader.applied::putIfAbsent);
        return true;
    }

    /** Returns the file {@code start} and the later ones by their names, or all if none has that name. */
    private SequencedMap<String, FileEntry> filesFrom(@Nullable String start, List<FileEntry> files) {
        SequencedMap<String, FileEntry> tail = new LinkedHashMap<>();
        for (FileEntry file : files.reversed()) {
            tail.putFirst(nameOf(file), file);
            if (nameOf(file).equals(start)) {
                break;
            }
        }
        return tail;
    }

    private String nameOf(FileEntry file) {
        return file.path().value().substring(prefix.length());
    }

    /** Keeps the copies current, so that neither a query nor a new writer has many logs to apply. */
    synchronized void follow(FollowedViews views) {
        try (FollowedViews.Lease lease = views.acquire(Duration.ZERO)) {
            catchUp(first, lease);
            if (second.copy.last != null) {
                catchUp(second, lease);
            }
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        } catch (IllegalStateException _) {
            // The database is closed.
        } catch (IOException | SQLException | StorageException e) {
            LOG.warn("Cannot update this instance's copy of {}: {}", prefix, Reasons.of(e));
        }
    }

    /** Gives a new writer its start if {@code next} continues a copy, and returns the files that this copy includes. */
    synchronized List<FileEntry> copyTo(Copy target, Checkpoint next) throws IOException {
        target.delete();
        if (first.copy.last == null || !next.names().contains(first.copy.last)) {
            return List.of();
        }
        Files.copy(first.copy.file, target.file);
        target.last = first.copy.last;
        return List.copyOf(first.applied.values());
    }

    /** Deletes the files of an earlier process. The directory must be locked. */
    synchronized void deleteLeftovers() throws IOException {
        second.copy.delete();
    }

    /** Deletes the copies. A running query keeps its open file. */
    synchronized void close() {
        if (isClosed) {
            return; // the directory may have a new owner
        }
        isClosed = true;
        notifyAll();
        for (Reader reader : List.of(first, second)) {
            try {
                reader.closeSessions();
                reader.copy.delete();
            } catch (IOException | SQLException e) {
                LOG.warn("Cannot delete {}: {}", reader.copy.file, Reasons.of(e));
            }
        }
    }
}
