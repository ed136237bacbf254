package io.filereplication.view;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FollowedViews;
import io.filereplication.FollowedViews.Lease;
import io.filereplication.StorageException;
import io.filereplication.disk.CopiedViews;
import io.filereplication.disk.Trees;
import io.filereplication.testing.Tier;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.function.BooleanSupplier;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Mixes ingest, compaction, retention, leases, backups, pauses and the loss of the leader on a disk that fills up, and
 * checks the promises of {@link FollowedViews} after each tick. {@code -Dreaders.seeds=500} searches longer.
 */
@Tag("slow")
class ReadersSearchTest {
    private static final int TICKS_PER_SECOND = 4;
    private static final Duration TICK = Duration.ofSeconds(1).dividedBy(TICKS_PER_SECOND);
    private static final int STEPS = 60;

    @TempDir
    Path directory;

    private SmallNode node;
    private SplittableRandom random;
    private final List<Reader> readers = new ArrayList<>();
    private int names;

    static IntStream seeds() {
        return IntStream.range(0, Integer.getInteger("readers.seeds", Tier.choose(3, 8)));
    }

    @AfterEach
    void close() {
        readers.forEach(reader -> reader.leases.forEach(Lease::close));
        readers.forEach(reader -> reader.views.close());
        node.close();
        assertThat(directory.resolve("views")).isEmptyDirectory();
    }

    @ParameterizedTest(name = "seed {0}")
    @MethodSource("seeds")
    void readersGetCompleteViewsAndNeverKeepTheDiskFull(int seed) throws Exception {
        random = new SplittableRandom(seed);
        node = new SmallNode(directory);
        for (int i = 0; i <= seed % 3; i++) {
            readers.add(new Reader(any(List.of("", "", "a/", "b/"))));
        }
        for (int step = 0; step < STEPS; step++) {
            step();
            run(random.nextInt(10) == 0 ? 14 * TICKS_PER_SECOND : random.nextInt(3));
        }

        node.hasLeader = true;
        retain(SmallNode.DISK_BLOCKS * 3 / 4);
        await(
                "stale views are reported",
                600,
                () -> isCurrent() || node.followers.problem().isPresent());

        Trees.delete(directory.resolve("backup"));
        await("the node recovers beside overlapping queries", 600, () -> {
            readers.forEach(Reader::nextQuery);
            return isCurrent() && node.registered("").stream().allMatch(node.store::isPublished);
        });
        run(TICKS_PER_SECOND);
        assertThat(node.followers.problem()).isEmpty();
    }

    private void step() throws Exception {
        Reader reader = any(readers);
        if (!node.hasLeader) {
            node.hasLeader = random.nextBoolean();
            reader.closeLeases();
            return;
        }
        List<FileEntry> files = node.registered("");
        List<FileEntry> some =
                files.stream().filter(file -> random.nextInt(4) == 0).toList();
        switch (random.nextInt(20)) {
            case 0, 1 -> {
                retain(random.nextInt(SmallNode.DISK_BLOCKS));
                node.hasLeader = random.nextInt(3) > 0;
            }
            case 2 -> put(some, newPath(), 1 + (int) blocks(some) / 2);
            case 3 ->
                put(List.of(), files.isEmpty() ? newPath() : any(files).path().value(), 2);
            case 4, 5 -> reader.openLease();
            case 6 -> reader.closeLeases();
            case 7 -> backUp();
            case 8 -> pause(reader);
            default -> put(List.of(), newPath(), 1 + random.nextInt(7));
        }
    }

    private <T> T any(List<T> all) {
        return all.get(random.nextInt(all.size()));
    }

    private String newPath() {
        return any(List.of("a/", "b/")) + names++;
    }

    private static long blocks(List<FileEntry> files) {
        return files.stream().mapToLong(FileEntry::sizeBytes).sum() / SmallNode.BLOCK_BYTES;
    }

    private void put(List<FileEntry> deletes, String path, int blocks) {
        node.change(deletes, Map.of(path, blocks));
    }

    /** Deletes the oldest files. */
    private void retain(int maxBlocks) {
        List<FileEntry> kept = new ArrayList<>(node.registered(""));
        kept.sort((one, other) -> one.lsn().compareTo(other.lsn()));
        while (blocks(kept) > maxBlocks) {
            node.change(List.of(kept.remove(0)), Map.of());
        }
    }

    /** Makes hard links that the node cannot give up. */
    private void backUp() throws Exception {
        Trees.delete(directory.resolve("backup"));
        try (PendingView pending = node.beginView(any(List.of("", "a/")))) {
            var _ = pending.poll(directory.resolve("backup"));
        }
    }

    /** Empty files need no space, so only the rest after the pause delays the reader. */
    private void pause(Reader reader) {
        if (isCurrent()) {
            node.pause = Duration.ofSeconds(30);
            put(List.of(), reader.prefix + names++, 0);
            await("a view is made", 2, this::isCurrent);
            put(List.of(), reader.prefix + names++, 0);
            await("a waiting reader ends the rest", 1, reader::isCurrent);
        }
    }

    private boolean isCurrent() {
        return readers.stream().filter(Reader::isCurrent).count() == readers.size();
    }

    private void await(String promise, int seconds, BooleanSupplier isKept) {
        for (int ticks = 0; !isKept.getAsBoolean(); ticks++) {
            assertThat(ticks)
                    .as("%s; %s", promise, node.followers.problem())
                    .isLessThanOrEqualTo(seconds * TICKS_PER_SECOND);
            tick();
        }
    }

    private void run(int ticks) {
        for (int i = 0; i < ticks; i++) {
            tick();
            await(
                    "a view is given up only if the next one fits",
                    2,
                    () -> readers.stream().noneMatch(reader -> reader.isGivenUp));
        }
    }

    private void tick() {
        node.time.advance(TICK);
        readers.forEach(Reader::check);
    }

    private final class Reader {
        final String prefix;
        final FollowedViews views;
        final List<Lease> leases = new ArrayList<>();
        boolean isGivenUp;
        private @Nullable Lease last;
        private int withheldTicks;

        Reader(String prefix) throws StorageException {
            this.prefix = prefix;
            this.views = node.follow(prefix);
            node.time.advance(TICK);
            check();
        }

        private @Nullable Lease tryAcquire(boolean mustBeCurrent) {
            try {
                return mustBeCurrent ? views.acquireCurrent(Duration.ZERO) : views.acquire(Duration.ZERO);
            } catch (StorageException e) {
                assertThat(e.kind()).as("readers wait: %s", e).isEqualTo(StorageException.Kind.BUSY);
                return null;
            } catch (InterruptedException e) {
                throw new AssertionError(e);
            }
        }

        void check() {
            try (Lease lease = tryAcquire(false)) {
                isGivenUp = lease == null && !Files.exists(last.directory());
                withheldTicks = lease == null && !isGivenUp ? withheldTicks + 1 : 0;
                assertThat(withheldTicks).as("ticks without leases").isLessThanOrEqualTo(10 * TICKS_PER_SECOND);
                assertThat(isGivenUp && !node.hasLeader)
                        .as("given up without a leader")
                        .isFalse();
                if (lease != null && (last == null || !lease.directory().equals(last.directory()))) {
                    assertComplete(lease);
                    assertThat(lease.view().logIndex())
                            .isGreaterThanOrEqualTo(
                                    last == null ? -1 : last.view().logIndex());
                    last = lease;
                }
            }
        }

        boolean isCurrent() {
            try (Lease lease = tryAcquire(true)) {
                if (lease != null) {
                    assertThat(lease.view().files()).isEqualTo(node.registered(prefix));
                }
                return lease != null;
            }
        }

        void openLease() {
            Lease lease = tryAcquire(false);
            if (lease != null) {
                leases.add(lease);
            }
        }

        void closeLeases() {
            leases.forEach(this::assertComplete);
            leases.forEach(Lease::close);
            leases.clear();
        }

        /** Begins a query before the earlier ones end, so the view is never without a lease by chance. */
        void nextQuery() {
            Lease next = tryAcquire(false);
            closeLeases();
            if (next != null) {
                leases.add(next);
            }
        }

        private void assertComplete(Lease lease) {
            List<FileEntry> files = node.history.floorEntry(lease.view().logIndex()).getValue().stream()
                    .filter(file -> file.path().isListedWith(prefix))
                    .toList();
            assertThat(lease.view().files()).isEqualTo(files);
            Map<String, byte[]> found = CopiedViews.read(lease.directory());
            assertThat(found).hasSameSizeAs(files);
            files.forEach(
                    file -> assertThat(found.get(file.path().value())).isEqualTo(node.contents.get(file.sha256())));
        }
    }
}
