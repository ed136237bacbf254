package example.sqlite;

import io.filereplication.FollowedViews;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLTimeoutException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.slf4j.LoggerFactory;

/** Runs queries on two copies. A copy stays as it is while it has queries, so later ones use the other. */
final class Readers {
    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    private final Copy first;
    /** Has no file until a query needs it. */
    private final Copy second;

    Readers(Path directory) {
        first = new Copy(directory.resolve("first.db"));
        second = new Copy(directory.resolve("second.db"));
    }

    <R> R query(FollowedViews views, Database.Work<R> work) throws Exception {
        views.acquireCurrent(TIMEOUT).close(); // each later view has every acknowledged write too
        Copy copy = acquire(views);
        try (Connection connection = DriverManager.getConnection("jdbc:sqlite:" + copy.file.toUri() + "?immutable=1")) {
            return work.apply(connection);
        } finally {
            release(copy);
        }
    }

    private synchronized Copy acquire(FollowedViews views) throws Exception {
        long deadline = System.nanoTime() + TIMEOUT.toNanos();
        for (long left = TIMEOUT.toNanos(); left > 0; left = deadline - System.nanoTime()) {
            try (FollowedViews.Lease lease = views.acquire(TIMEOUT)) {
                Checkpoint newest = Checkpoint.of(lease);
                for (Copy copy : List.of(first, second)) {
                    if (copy.queries == 0) {
                        copy.advance(newest);
                    }
                    if (newest.last().equals(copy.last)) {
                        copy.queries++;
                        return copy;
                    }
                }
            }
            TimeUnit.NANOSECONDS.timedWait(this, left);
        }
        throw new SQLTimeoutException("Older queries still use both copies after " + TIMEOUT.toSeconds() + " s");
    }

    private synchronized void release(Copy copy) {
        copy.queries--;
        notifyAll();
    }

    /** Keeps the copies current, so that neither a query nor a new writer has many logs to apply. */
    synchronized void follow(FollowedViews views) {
        try (FollowedViews.Lease lease = views.acquire(TIMEOUT)) {
            for (Copy copy : second.last == null ? List.of(first) : List.of(first, second)) {
                if (copy.queries == 0) {
                    copy.advance(Checkpoint.of(lease));
                }
            }
        } catch (Exception e) {
            LoggerFactory.getLogger(Readers.class).warn("Cannot update a copy of the database: {}", e.toString());
        }
    }

    /** Gives a new writer its start. */
    synchronized void copyTo(Copy target) throws IOException {
        target.delete();
        if (first.last != null) {
            Files.copy(first.file, target.file);
            target.last = first.last;
        }
    }
}
