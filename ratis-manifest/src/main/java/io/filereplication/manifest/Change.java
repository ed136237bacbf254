package io.filereplication.manifest;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.Sha256;
import java.time.Instant;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * Puts and deletes of a log entry that take effect together or not at all. Internal: applications use
 * {@link io.filereplication.FileChange}. Each path occurs at most once.
 *
 * @param round the {@link Manifest#round()} in which the bytes of the puts were promised
 * @param fences puts of the entries that they expect. They change nothing, so they need no bytes. They follow the other
 *     puts in the log
 * @param application bytes for an application that contains the manifest inside its own state machine. The application
 *     gets them if and only if the change takes effect, see {@link ApplyOutcome.Applied}. Usually empty
 */
public record Change(long round, List<Delete> deletes, List<Put> puts, List<Put> fences, ByteString application) {
    /** Maximum number of puts and deletes in one change. */
    public static final int MAX_OPERATIONS = 10_000;

    public Change {
        deletes = List.copyOf(deletes);
        puts = List.copyOf(puts);
        fences = List.copyOf(fences);
        Objects.requireNonNull(application, "application");
        int operations = deletes.size() + puts.size() + fences.size();
        if (operations > MAX_OPERATIONS) {
            throw new IllegalArgumentException("The change has " + operations + " puts and deletes, but at most "
                    + MAX_OPERATIONS + " are allowed");
        }
        if (operations > 1) {
            Set<FilePath> named = new HashSet<>();
            paths(deletes, puts, fences).forEach(path -> {
                if (!named.add(path)) {
                    throw new IllegalArgumentException("A change names " + path + " twice");
                }
            });
        }
    }

    /** Creates a change without fences. */
    public Change(long round, List<Delete> deletes, List<Put> puts, ByteString application) {
        this(round, deletes, puts, List.of(), application);
    }

    /** The number of puts and deletes in the log. */
    public int operations() {
        return deletes.size() + puts.size() + fences.size();
    }

    /** The path of each operation. */
    public Stream<FilePath> paths() {
        return paths(deletes, puts, fences);
    }

    private static Stream<FilePath> paths(List<Delete> deletes, List<Put> puts, List<Put> fences) {
        return Stream.concat(
                deletes.stream().map(Delete::path),
                Stream.concat(puts.stream(), fences.stream()).map(Put::path));
    }

    /** Returns the same change with bytes that were promised in the round {@code present}. */
    public Change inRound(long present) {
        return new Change(present, deletes, puts, fences, application);
    }

    /** A condition on the current state of a path. */
    public record Expected(@Nullable Lsn version) {
        /** The path is not registered. */
        public static final Expected ABSENT = new Expected(null);

        /** The path was last written at {@code version}; see {@link io.filereplication.FileEntry#lsn()}. */
        public static Expected version(Lsn version) {
            return new Expected(Objects.requireNonNull(version, "version"));
        }
    }

    /**
     * Registers content at a path. If the path already has this content, the entry keeps its origin and its
     * {@link io.filereplication.FileEntry#contentLsn()}.
     *
     * @param expected condition on the path; null: none
     * @param renews true if such an entry gets this creation time, unless its own is later, and always a new version.
     *     Otherwise only its attributes can change
     */
    public record Put(
            FilePath path,
            Sha256 sha256,
            long sizeBytes,
            Instant createdAt,
            Attributes attributes,
            @Nullable Expected expected,
            boolean renews) {
        /** Creates a put that does not renew. */
        public Put(
                FilePath path,
                Sha256 sha256,
                long sizeBytes,
                Instant createdAt,
                Attributes attributes,
                @Nullable Expected expected) {
            this(path, sha256, sizeBytes, createdAt, attributes, expected, false);
        }

        public Put {
            Objects.requireNonNull(path, "path");
            Objects.requireNonNull(sha256, "sha256");
            Objects.requireNonNull(createdAt, "createdAt");
            Objects.requireNonNull(attributes, "attributes");
            if (sizeBytes < 0) {
                throw new IllegalArgumentException("Size " + sizeBytes + " of " + path + " is negative");
            }
            if (sizeBytes == 0 && !sha256.equals(Sha256.OF_EMPTY)) {
                throw new IllegalArgumentException("Empty file " + path + " cannot have the SHA-256 " + sha256);
            }
        }
    }

    /**
     * Removes a path. Without a condition, deleting an unregistered path is not a conflict.
     *
     * @param expected condition on the path; null: none
     */
    public record Delete(FilePath path, @Nullable Expected expected) {
        public Delete {
            Objects.requireNonNull(path, "path");
        }
    }
}
