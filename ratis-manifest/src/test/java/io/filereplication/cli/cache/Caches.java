package io.filereplication.cli.cache;

import static org.assertj.core.api.Assumptions.assumeThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.cli.console.Streams;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Iterator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Reads and writes the files of a {@link DigestCache} for the tests of commands. */
public final class Caches {
    private Caches() {}

    /** Waits until a cache may remember the file. Skips the test on a file system that has no exact ctime. */
    public static void awaitSettled(Path file) throws IOException {
        Instant changed = Instant.EPOCH.plusNanos(Stamp.of(file).changedNanos());
        assumeThat(DigestCache.hasCtime(file) && changed.isAfter(changed.truncatedTo(ChronoUnit.SECONDS)))
                .isTrue();
        await().atMost(Duration.ofMinutes(1)).until(() -> Instant.now().isAfter(changed.plus(DigestCache.FINE_TICK)));
    }

    public static @Nullable Sha256 find(Path caches, Path root, String prefix, String name) throws IOException {
        try (DigestCache cache = new DigestCache(caches, root.toRealPath(), prefix, Instant.now())) {
            return cache.find(stamped(root, prefix, name));
        }
    }

    /** Makes the cache believe that the file has this digest, as if the disk had changed its bytes since. */
    public static void pretend(Path caches, Path root, String prefix, String name, Sha256 sha256) throws IOException {
        awaitSettled(root.resolve(name));
        try (DigestCache cache = new DigestCache(caches, root.toRealPath(), prefix, Instant.now())) {
            StampedFile file = stamped(root, prefix, name);
            cache.learn(file.path(), sha256);
            save(cache, List.of(file), DigestCache.Others.KEEP);
        }
    }

    static void save(DigestCache cache, List<StampedFile> files, DigestCache.Others others) {
        Iterator<StampedFile> rest = files.iterator();
        Streams streams = new Streams(InputStream.nullInputStream(), System.out, System.err, false);
        cache.save(() -> () -> rest.hasNext() ? rest.next() : null, others, streams);
    }

    private static StampedFile stamped(Path root, String prefix, String name) throws IOException {
        return new StampedFile(FilePath.of(prefix + name), Stamp.of(root.resolve(name)));
    }
}
