package io.filereplication.benchmark;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.FollowedViews;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/**
 * The operations of one member in {@link SoakIT}. They use ever new paths and contents, but leave a constant number of
 * registered files. The changes of a cycle run at once, which is several times cheaper. Not thread-safe.
 */
final class SoakWorkload {
    private static final int HOT_PUTS = 2;
    private static final int RENEWALS = 5;
    private static final int SHORT_LIVED_FILES = 15;
    /** The last three are the checkpoint and its two readers. */
    static final int OPERATIONS_PER_CYCLE = HOT_PUTS + RENEWALS + 2 * SHORT_LIVED_FILES + 3;

    private static final int SMALL_BYTES = 100;
    /** Such a file has digests and checksums on the disk. */
    private static final int LARGE_BYTES = (1 << 20) + 1;
    /** After this many cycles, the writer takes a new token, and its checkpoint has a large file. */
    private static final int CYCLES_PER_TOKEN = 10;

    private static final Attributes ATTRIBUTES = Attributes.of(Map.of("kind", "soak"));
    private static final Duration TIMEOUT = Duration.ofMinutes(2);

    private final FileReplication files;
    private final String prefix;
    private final Path sources;
    private final Path viewDirectory;
    /** Follows all files of this workload for the life of the process. */
    private final FollowedViews all;

    private FileEntry token;
    private long cycle;

    /** Writes only paths that begin with {@code prefix}, and keeps its sources and views in {@code home}. */
    SoakWorkload(FileReplication files, String prefix, Path home) throws Exception {
        this.files = files;
        this.prefix = prefix;
        this.sources = Files.createDirectory(home.resolve("sources"));
        this.viewDirectory = home.resolve("views");
        this.all = files.follow(prefix, viewDirectory);
        this.token = takeToken();
    }

    void runCycle() throws Exception {
        cycle++;
        boolean hasNewToken = cycle % CYCLES_PER_TOKEN == 0;
        if (hasNewToken) {
            token = takeToken();
        }
        List<CompletableFuture<?>> changes = new ArrayList<>();
        for (int i = 0; i < HOT_PUTS; i++) {
            changes.add(files.putAsync(path("hot"), source("hot" + i, cycle * HOT_PUTS + i), ATTRIBUTES));
        }
        Path unchanged = source("unchanged", 0);
        for (int i = 0; i < RENEWALS; i++) {
            changes.add(files.putAsync(path("renewed/" + i), unchanged, ATTRIBUTES));
        }
        // Each cycle has a directory, which must disappear with its files.
        Path fresh = source("fresh", cycle);
        for (int i = 0; i < SHORT_LIVED_FILES; i++) {
            changes.add(files.putAsync(path("short/" + cycle + "/" + i), fresh, ATTRIBUTES));
            changes.add(files.deleteAsync(path("short/" + (cycle - 1) + "/" + i)));
        }
        publishCheckpoint(hasNewToken ? LARGE_BYTES : SMALL_BYTES);
        for (CompletableFuture<?> change : changes) {
            change.get();
        }
        readCheckpoint(all);
        try (FollowedViews brief = files.follow(prefix + "db/", viewDirectory)) {
            readCheckpoint(brief);
        }
    }

    private FileEntry takeToken() throws Exception {
        return files.put(path("token"), source("token", cycle));
    }

    private void publishCheckpoint(int tableBytes) throws Exception {
        try (FileChange change = files.change()) {
            change.write(path("db/" + cycle + ".sst"), Attributes.NONE, out -> out.write(content(cycle, tableBytes)))
                    .put(path("db/CURRENT"), source("CURRENT", cycle))
                    .delete(path("db/" + (cycle - 1) + ".sst"))
                    .expect(token.path(), token)
                    .commit();
        }
    }

    private void readCheckpoint(FollowedViews views) throws Exception {
        try (FollowedViews.Lease lease = views.acquireCurrent(TIMEOUT)) {
            Path current = lease.directory().resolve(path("db/CURRENT").value());
            long found = ByteBuffer.wrap(Files.readAllBytes(current)).getLong();
            if (found != cycle) {
                throw new IOException("The view has checkpoint " + found + " instead of " + cycle);
            }
        }
    }

    /** Adds half a MiB to the log in one entry, which changes no file. */
    void lengthenLog() throws Exception {
        try (FileChange change = files.change()) {
            change.delete(path("absent")).attach(new byte[1 << 19]).commit();
        }
    }

    private FilePath path(String name) {
        return FilePath.of(prefix + name);
    }

    private Path source(String name, long number) throws IOException {
        return Files.write(sources.resolve(name), content(number, SMALL_BYTES));
    }

    private static byte[] content(long number, int sizeBytes) {
        return ByteBuffer.allocate(sizeBytes).putLong(number).array();
    }
}
