package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.HoldAnswer;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/**
 * Another member's request to keep a file that it is about to register, while a {@link Pull} serves the request.
 * Repeated requests share this object. Only the {@link Owner} uses it, except for the final fields.
 */
final class Hold {
    /**
     * The put counts as ended if its request is not repeated for this long. A requester repeats its request about once
     * a second, until its put has a quorum or has failed.
     */
    private static final Duration REPEAT_TIMEOUT = Duration.ofSeconds(10);

    /** The file, with the origin and the time of the first put that has requested it. */
    final FileEntry entry;
    /**
     * The work that has added no verified bytes: the hashed bytes of older copies, and one for each sign of life and
     * each hashed piece of a partial file.
     */
    final AtomicLong progress = new AtomicLong();

    final long createdNanos;
    long requestedNanos;
    boolean isRunning;
    /**
     * The bytes from the request. Set only for a hold that starts at once, so that waiting holds need little memory.
     */
    @Nullable
    ByteBuffer inline;
    /** Completes when the pull has finished or dropped this request. */
    final CompletableFuture<Outcome> ended = new CompletableFuture<>();

    /**
     * The end of a hold.
     *
     * @param ending null if the hold was dropped, for example because its file was registered
     * @param promise the response, if the worker has promised the file
     */
    record Outcome(Job.@Nullable Ending ending, @Nullable HoldAnswer promise) {}

    Hold(FileEntry entry, long nowNanos) {
        this.entry = entry;
        this.createdNanos = nowNanos;
        this.requestedNanos = nowNanos;
    }

    @Nullable
    Outcome outcome() {
        return ended.getNow(null);
    }

    Job.@Nullable Ending ending() {
        Outcome outcome = outcome();
        return outcome == null ? null : outcome.ending();
    }

    /** Hands the inline bytes to the job, because this object is remembered for minutes. */
    @Nullable
    ByteBuffer takeInline() {
        ByteBuffer bytes = inline;
        inline = null;
        return bytes;
    }

    /** Returns true if a put still waits for this file. */
    boolean isAwaited(long nowNanos) {
        return nowNanos - requestedNanos < REPEAT_TIMEOUT.toNanos();
    }
}
