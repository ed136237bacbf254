package io.filereplication.store;

import static io.filereplication.store.StoreFixture.bytes;
import static io.filereplication.store.StoreFixture.served;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.disk.CountingDisk;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.store.PullStore.Changed;
import io.filereplication.store.PullStore.HashedCopy;
import io.filereplication.store.PullStore.Outcome;
import io.filereplication.store.PullStore.Presence;
import io.filereplication.store.PullStore.Result;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Tests the store on a case-insensitive disk, where paths such as {@code a} and {@code A} ("twins") collide.
 * {@link SwitchCrashTest} covers crashes during such renames of small files.
 */
final class TwinsTest {
    private final StoreFixture fixture = new StoreFixture();
    private MemoryDisk disk = new MemoryDisk().ignoreCase();
    private Store store;
    private long index;

    @BeforeEach
    void start() throws StorageException {
        store = fixture.start(disk);
    }

    private void restart() throws StorageException {
        disk = disk.kill();
        start();
    }

    private FileEntry pull(String path, String content) throws StorageException {
        return fixture.pull(store, path, bytes(content), ++index);
    }

    /** Registers a file and keeps its bytes. */
    private FileEntry keep(String path, String content) throws StorageException {
        FileEntry entry = StoreFixture.entry(path, bytes(content), ++index);
        fixture.manifest.register(entry);
        assertThat(store.keep(List.of(StoreFixture.receive(store, entry, bytes(content)))))
                .allMatch(Optional::isEmpty);
        return entry;
    }

    private List<FilePath> deregister(String... paths) {
        List<FilePath> all = Stream.of(paths).map(FilePath::of).toList();
        all.forEach(path -> fixture.manifest.delete(path, ++index));
        return all;
    }

    private Outcome publish(FileEntry entry) {
        return store.publish(List.of(entry)).files().get(0);
    }

    private Changed change(List<FilePath> removed, FileEntry... files) {
        return store.change(List.of(files), removed, () -> true);
    }

    private Map<String, String> onDisk() {
        Map<String, String> files = new TreeMap<>();
        disk.published().forEach((path, bytes) -> files.put(path.value(), new String(bytes, StandardCharsets.UTF_8)));
        return files;
    }

    private static void assertBlockedBy(String twin, Outcome outcome) {
        assertThat(outcome.failure()).hasMessageStartingWith(twin + " blocks ");
        assertThat(outcome.failure().kind()).isEqualTo(StorageException.Kind.IN_THE_WAY);
    }

    @ParameterizedTest
    @CsvSource({"a, A, a", "d/x, D/y, d", "e, E/x, e", "f/x, F, f", "g/h/x, g/H/x, g/h"})
    void aFileWithACaseCollisionIsServedButNotPublishedUntilTheOtherFileIsRemoved(
            String first, String second, String twin) throws Exception {
        FileEntry published = pull(first, "one");
        FileEntry blocked = keep(second, "two");

        assertBlockedBy(twin, publish(blocked));
        assertThat(served(store, blocked)).isEqualTo(bytes("two"));
        restart();
        store.collect();
        assertThat(onDisk()).isEqualTo(Map.of(first, "one"));
        assertThat(served(store, published)).isEqualTo(bytes("one"));
        assertThat(store.hashAndPromise(blocked, bytes -> {})).isNotEqualTo(HashedCopy.NONE);
        assertThat(served(store, blocked)).isEqualTo(bytes("two"));

        store.remove(deregister(first));
        assertThat(publish(blocked).result()).isEqualTo(Result.PUBLISHED);
        restart();
        assertThat(onDisk()).isEqualTo(Map.of(second, "two"));
    }

    @ParameterizedTest
    @CsvSource({"a, A", "d/x, D/x"})
    void aPathDifferingOnlyInCaseIsNotMistakenForThePublishedFileWithEqualContent(String first, String second)
            throws Exception {
        pull(first, "same");
        FileEntry twin = StoreFixture.entry(second, bytes("same"), ++index);
        fixture.manifest.register(twin);

        assertThat(store.lookUp(twin)).isEqualTo(Presence.ABSENT);
        assertThat(store.verify(twin, 0)).isEqualTo(Presence.ABSENT);
        assertThat(store.exists(twin.path())).isFalse();
        store.remove(deregister(second));
        assertThat(onDisk()).isEqualTo(Map.of(first, "same"));
    }

    @Test
    void aPathInsideACaseVariantOfTheInternalDirectoryIsRejected() throws Exception {
        pull("old", "old");
        FileEntry inside = keep(".FILEREPLICATION/partial", "x");

        assertBlockedBy(".filereplication", publish(inside));
        assertBlockedBy(
                ".filereplication", change(deregister("old"), inside).files().get(0));
        assertThat(store.keepPlaced(List.of(FilePath.of(".FILEREPLICATION/journal-1")))
                        .get(0)
                        .failure())
                .isNotNull();
    }

    @Test
    void anotherProgramsFileIsNeitherMovedNorRegisteredThroughACaseVariantOfItsPath() throws Exception {
        disk.place(FilePath.of("d/placed"), bytes("foreign"));
        pull("d/x", "x");

        assertThat(store.keepPlaced(List.of(FilePath.of("d/PLACED"), FilePath.of("D/placed"))))
                .allSatisfy(placed -> assertThat(placed.failure()).hasMessageContaining("does not exist"));
        assertBlockedBy("d/placed", publish(keep("d/PLACED", "new")));
        assertBlockedBy("d", change(deregister("d/x"), keep("D/x", "x")).files().get(0));
        assertThat(onDisk()).isEqualTo(Map.of("d/placed", "foreign", "d/x", "x"));
    }

    @ParameterizedTest
    @CsvSource({"a, A", "d/x, D/y"})
    void aChangeWithTwoPathsThatCollideInCaseHasNoEffect(String first, String second) throws Exception {
        pull("old", "old");

        Changed changed = change(deregister("old"), keep(first, "one"), keep(second, "two"));

        assertBlockedBy(first.substring(0, 1), changed.files().get(1));
        assertThat(onDisk()).isEqualTo(Map.of("old", "old"));
    }

    @ParameterizedTest
    @CsvSource({"a, A", "ss, ß", "ss/x, ß/x"})
    void onlyTheFirstOfTwoCaseCollidingFilesInABatchIsPublished(String first, String second) throws Exception {
        FileEntry blocked = keep(second, "two");

        List<Outcome> outcomes =
                store.publish(List.of(keep(first, "one"), blocked)).files();

        assertThat(outcomes.get(0).result()).isEqualTo(Result.PUBLISHED);
        assertThat(outcomes.get(1).failure()).hasMessageContaining("spelling");
        assertThat(onDisk()).isEqualTo(Map.of(first, "one"));
        restart();
        assertThat(onDisk()).isEqualTo(Map.of(first, "one"));
        assertThat(store.lookUp(blocked)).isEqualTo(Presence.ABSENT);
        assertThat(store.hashAndPromise(blocked, bytes -> {})).isNotEqualTo(HashedCopy.NONE);
        assertThat(served(store, blocked)).isEqualTo(bytes("two"));
    }

    @Test
    void aFileWhoseRemovalFailsIsNotOverwrittenByACaseVariantOfItsPath() throws Exception {
        pull("a", "one");
        FileEntry next = keep("A", "two");
        disk.failWhen(StorageException.Kind.FAILED, "delete a"::equals);

        assertBlockedBy("a", change(deregister("a"), next).files().get(0));
        assertThat(onDisk()).isEqualTo(Map.of("a", "one"));
    }

    @Test
    void aDirectoryChangesCaseOnlyOnceAllItsFilesAreRenamed() throws Exception {
        pull("d/x", "x");
        pull("d/sub/y", "y");
        FileEntry x = keep("D/x", "x");
        List<FilePath> first = deregister("d/x");
        assertBlockedBy("d", change(first, x).files().get(0));

        // Each change renames a part of the directory. They must not wait for each other forever.
        FileEntry y = keep("D/sub/y", "y");
        List<FilePath> second = deregister("d/sub/y");
        change(first, x);
        change(second, y);

        assertThat(onDisk()).isEqualTo(Map.of("D/x", "x", "D/sub/y", "y"));
        assertThat(store.page(null, 10)).extracting(PublishedFile::entry).containsExactly(y, x);
    }

    /**
     * A rename from {@code a} to {@code A} keeps the inode, so recovery cannot tell from the stamp if the rename has
     * happened.
     */
    @ParameterizedTest
    @CsvSource({"a, A", "d/x, D/x"})
    void aCaseOnlyRenameOfALargeFileMatchesTheJournalAfterAKillAtAnyStep(String from, String to) throws Exception {
        FileEntry old = fixture.pull(store, from, bytes((1 << 20) + 1, 1), ++index);
        long inode = disk.inode(old.path());
        store.keepLinked(old, FilePath.of(to)).sync();
        FileEntry moved = StoreFixture.entry(to, bytes((1 << 20) + 1, 1), ++index);
        fixture.manifest.register(moved);
        List<MemoryDisk> killed = new ArrayList<>();
        disk.watch(new MemoryDisk.Watcher() {
            @Override
            public void changed(MemoryDisk changed) {
                killed.add(changed.now());
            }

            @Override
            public void syncs(MemoryDisk unused) {}
        });

        assertThat(change(deregister(from), moved).files().get(0).result()).isEqualTo(Result.PUBLISHED);

        assertThat(disk.inode(moved.path())).isEqualTo(inode);
        assertThat(killed).hasSizeGreaterThan(3).allSatisfy(crashedDisk -> {
            List<FilePath> journaled = fixture.start(crashedDisk).page(null, 10).stream()
                    .map(PublishedFile::path)
                    .toList();
            assertThat(crashedDisk.publishedPaths()).hasSize(1).isEqualTo(journaled);
        });
    }

    @Test
    void aCaseOnlyRenameDuringHashingDoesNotBringBackTheOldPath() throws Exception {
        byte[] large = bytes((1 << 20) + 1, 1);
        FileEntry old = fixture.pull(store, "a", large, ++index);
        store.keepLinked(old, FilePath.of("A")).sync();
        FileEntry moved = StoreFixture.entry("A", large, ++index);
        fixture.manifest.register(moved);

        store.hashAndPromise(old, hashed -> change(deregister("a"), moved));

        assertThat(onDisk()).containsOnlyKeys("A");
        assertThat(store.page(null, 10)).extracting(PublishedFile::entry).containsExactly(moved);
    }

    @Test
    void aLargeCopyToACaseVariantOfItsSourceIsNotPublishedAsAHardLink() throws Exception {
        byte[] large = bytes((1 << 20) + 1, 1);
        FileEntry source = fixture.pull(store, "a", large, ++index);
        store.keepLinked(source, FilePath.of("A")).sync();
        FileEntry copy = StoreFixture.entry("A", large, ++index);
        fixture.manifest.register(copy);

        assertThat(publish(copy).result()).isEqualTo(Result.POSTPONED);
        assertThat(store.isKept(copy)).as("its pull makes a copy").isFalse();
    }

    @Test
    void aViewDoesNotLinkACaseVariantInPlaceOfAMissingFile(@TempDir Path view) throws Exception {
        FileEntry removed = pull("a", "one");
        disk.remove(removed.path());
        pull("A", "two");

        assertThat(store.link(List.of(removed), view, new HashSet<>())).isPresent();
        store.remove(deregister("a"));
        assertThat(onDisk()).isEqualTo(Map.of("A", "two"));
    }

    /**
     * Verification cannot open a file whose name differs in case. It must report ABSENT, or the file would stay UNKNOWN
     * forever.
     */
    @Test
    void verificationReportsAFileAsAbsentIfAnOperatorHasChangedTheCaseOfItsName() throws Exception {
        FileEntry entry = pull("a", "one");
        disk.rename("a", "b");
        disk.rename("b", "A");
        store.doubt(entry.path(), entry.sha256());

        assertThat(store.verify(entry, 0)).isEqualTo(Presence.ABSENT);
    }

    @Test
    void aCaseSensitiveDiskNeedsNoDirectoryListingsToPublishVerifyOrRemoveFiles() throws Exception {
        CountingDisk counting = new CountingDisk(new MemoryDisk());
        store = fixture.start(counting);
        int atStart = counting.count("list");

        pull("d/a", "one");
        store.verify(pull("d/a", "two"), 0);
        store.remove(deregister("d/a"));

        assertThat(counting.count("list")).isEqualTo(atStart);
    }

    @Test
    void aRestartDoesNotRemoveARegisteredFileForItsTwin() throws Exception {
        pull("x", "deleted");
        FileEntry missing = keep("a", "one");
        disk.failWhen(StorageException.Kind.FAILED, step -> step.matches("rename .* a"));
        change(deregister("x"), missing);
        pull("A", "two");

        restart();

        assertThat(onDisk()).isEqualTo(Map.of("A", "two"));
    }
}
