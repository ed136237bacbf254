package io.filereplication.benchmark;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.manifest.Change;
import io.filereplication.manifest.LogEntries;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.Session;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.SplittableRandom;
import java.util.UUID;
import java.util.function.LongFunction;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/** Registrations for the manifest benchmarks: paths of 85 bytes, and 20 origins with one writer session each. */
final class ManifestEntries {
    static final GroupId GROUP = new GroupId(new UUID(7, 7));
    private static final int ORIGINS = 20;
    private static final int FILES_PER_DIRECTORY = 1_000;
    private static final int SHARED = 1_000;
    private static final Instant CREATED = Instant.parse("2026-01-01T00:00:00Z");

    private final Manifest manifest;
    private final LongFunction<Attributes> attributes;
    private final long[] epochs = new long[ORIGINS];
    private final long[] sequences = new long[ORIGINS];

    /** Opens a session for each origin in {@code manifest}. */
    ManifestEntries(Manifest manifest) {
        this(manifest, number -> Attributes.NONE);
    }

    /** Gives each file the {@code attributes} of its number. */
    ManifestEntries(Manifest manifest, LongFunction<Attributes> attributes) {
        this.attributes = attributes;
        this.manifest = manifest;
        for (int i = 0; i < ORIGINS; i++) {
            NodeId origin = origin(i);
            Session before = manifest.session(origin);
            manifest.apply(
                    manifest.appliedIndex() + 1,
                    LogEntries.open(
                            origin, new UUID(1, i + manifest.appliedIndex()), before == null ? 0 : before.epoch()));
            epochs[i] = Objects.requireNonNull(manifest.session(origin)).epoch();
        }
    }

    private static NodeId origin(long number) {
        return NodeId.of("node-" + number % ORIGINS);
    }

    /** The change that registers {@code number}. */
    static Change register(long number) {
        return register(number, Attributes.NONE);
    }

    private static Change register(long number, Attributes attributes) {
        // Paths have 85 characters. Files with adjacent numbers are in the same directory.
        FilePath path = path(number);
        byte[] digest = new byte[Sha256.BYTES];
        SplittableRandom random = new SplittableRandom(number);
        ByteBuffer words = ByteBuffer.wrap(digest);
        while (words.hasRemaining()) {
            words.putLong(random.nextLong());
        }
        Change.Put put = new Change.Put(path, Sha256.of(digest), 1 + number % 10_000_000, CREATED, attributes, null);
        return new Change(1, List.of(), List.of(put), ByteString.EMPTY);
    }

    static FilePath path(long number) {
        return FilePath.of(String.format(
                Locale.ROOT,
                "database-1/measurements/table-%08d/2026/part-%012d-of-a-measurement.parquet",
                number / FILES_PER_DIRECTORY,
                number));
    }

    /** Creates the next log entry, which registers {@code number}. Entries must be applied in this order. */
    ByteString entry(long number) {
        return entry(number, List.of(LogEntries.encode(register(number, attributes.apply(number)))));
    }

    private ByteString entry(long number, List<LogEntries.Encoded> changes) {
        int origin = (int) (number % ORIGINS);
        return LogEntries.changes(origin(origin), epochs[origin], ++sequences[origin], changes, 0, 0);
    }

    /** Applies the registrations from {@code first} to {@code end}, exclusive, with many in each log entry. */
    void fill(long first, long end) {
        for (long from = first; from < end; from += SHARED * ORIGINS) {
            for (int origin = 0; origin < ORIGINS; origin++) {
                List<LogEntries.Encoded> changes = new ArrayList<>(SHARED);
                for (long number = from + origin; number < Math.min(end, from + SHARED * ORIGINS); number += ORIGINS) {
                    changes.add(LogEntries.encode(register(number, attributes.apply(number))));
                }
                manifest.apply(manifest.appliedIndex() + 1, entry(from + origin, changes));
            }
        }
        if (manifest.count() < end - first) {
            throw new IllegalStateException(
                    "Of the registrations " + first + " to " + end + " only " + manifest.count() + " are there");
        }
    }
}
