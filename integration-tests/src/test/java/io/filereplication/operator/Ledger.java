package io.filereplication.operator;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.Sha256;
import java.io.Serializable;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.UUID;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Predicate;

/** Everything that the nodes showed and that the clients were told in one round. Thread-safe. */
final class Ledger {
    final Queue<Commit> commits = new ConcurrentLinkedQueue<>();
    final Queue<Sample> samples = new ConcurrentLinkedQueue<>();
    final Queue<View> views = new ConcurrentLinkedQueue<>();
    final Queue<Call> calls = new ConcurrentLinkedQueue<>();
    /** Violations that a node's thread saw at once. They count whatever the damage is. */
    final Queue<String> violations = new ConcurrentLinkedQueue<>();

    private final AtomicLong clock = new AtomicLong();

    /** Returns a time that is later than all times before. */
    long now() {
        return clock.incrementAndGet();
    }

    /** A report of a {@link ManifestRecorder}. */
    sealed interface Observation extends Serializable {}

    /** A change that a node applied. */
    record Commit(String node, UUID history, Lsn at, List<FileEntry> puts, List<FileEntry> deletes)
            implements Observation {}

    /** The manifest of a node after a log entry. */
    record Sample(String node, UUID history, long index, Map<FilePath, FileEntry> files) implements Observation {}

    /**
     * The files in a view or a backup, with the digests of their bytes. It must have the files of the manifest that are
     * {@code wanted}.
     */
    record View(String name, UUID history, long index, Map<FilePath, Sha256> files, Predicate<FileEntry> wanted) {}

    /** A request of a client. */
    sealed interface Request {}

    /** A request that changes files. No two of them put the same content. */
    sealed interface Write extends Request {
        Map<FilePath, Sha256> puts();
    }

    /**
     * A change through the Java API.
     *
     * @param expected the entry that each named path must have; empty if the path must be unregistered
     */
    record Change(Map<FilePath, Sha256> puts, List<FilePath> deletes, Map<FilePath, Optional<FileEntry>> expected)
            implements Write {}

    /** PutObject, or DeleteObject if there is no content. A delete has a condition. */
    record ObjectWrite(FilePath path, Optional<Sha256> content, Optional<Condition> condition) implements Write {
        @Override
        public Map<FilePath, Sha256> puts() {
            return content.map(digest -> Map.of(path, digest)).orElse(Map.of());
        }
    }

    /** {@code If-Match} with the ETag of a content, or {@code If-None-Match: *} if there is none. */
    record Condition(Optional<Sha256> content) {
        static final Condition ABSENT = new Condition(Optional.empty());
    }

    /** GetObject or ListObjects, with the contents of all objects whose paths begin with {@code prefix}. */
    record ObjectRead(String prefix, Map<FilePath, Sha256> found) implements Request {}

    /** A read after {@code awaitCurrent}, with its result. */
    record Read(FilePath path, Optional<FileEntry> found) implements Request {}

    enum Outcome {
        DONE,
        CONFLICT,
        /** The client was told that the change has no effect, and never will have one. */
        REJECTED,
        UNKNOWN
    }

    /**
     * A request with its outcome. The times come from {@link #now}. {@code history} is that of the node at the end, or
     * null.
     */
    record Call(String node, UUID history, Request request, Outcome outcome, long begin, long end) {}
}
