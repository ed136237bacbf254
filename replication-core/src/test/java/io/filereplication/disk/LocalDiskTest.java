package io.filereplication.disk;

import static io.filereplication.store.StoreFixture.bytes;
import static io.filereplication.store.StoreFixture.entry;
import static io.filereplication.store.StoreFixture.publish;
import static io.filereplication.store.StoreFixture.served;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assumptions.assumeThat;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.StorageException.Kind;
import io.filereplication.store.FileSource;
import io.filereplication.store.PromiseResult;
import io.filereplication.store.PullStore;
import io.filereplication.store.PullStore.Evidence;
import io.filereplication.store.PullStore.Outcome;
import io.filereplication.store.Store;
import io.filereplication.store.StoreFixture;
import io.filereplication.testing.Modes;
import io.filereplication.time.Deadline;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The real file system keeps the contract of {@link Disk}, and a store never accesses files outside its root. */
final class LocalDiskTest extends DiskContract {
    private static final byte[] CONTENT = bytes("content");

    @TempDir
    Path temporary;

    private final StoreFixture fixture = new StoreFixture();
    private final Set<String> writable = new HashSet<>();

    private Path root() {
        return temporary.resolve("root");
    }

    @Override
    Disk disk() throws StorageException {
        return LocalDisk.open(root());
    }

    @Override
    AutoCloseable denyAccess(Disk disk, String directory) throws Exception {
        Path denied = root().resolve(directory);
        Files.setPosixFilePermissions(denied, PosixFilePermissions.fromString("rw-r--r--"));
        assumeThat(Files.isExecutable(denied)).as("root may enter anyway").isFalse();
        return () -> Files.setPosixFilePermissions(denied, PosixFilePermissions.fromString("rwxr-xr-x"));
    }

    @Test
    void aDeniedStatNamesTheDirectoryAndTheCommandThatHelps() throws Exception {
        try (Disk disk = disk()) {
            Files.createDirectories(root().resolve("d/e"));
            AutoCloseable denial = denyAccess(disk, "d");
            try (denial) {
                assertThatThrownBy(() -> disk.stat("d/e/a"))
                        .hasMessageContaining("chmod u+rwx " + root().toRealPath() + "/d\"");
            }
        }
    }

    @Test
    void noFileHasANameThatIsTooLongOrInALoopOfLinks() throws Exception {
        try (Disk disk = disk()) {
            Files.createSymbolicLink(root().resolve("loop"), Path.of("loop"));

            for (String name : List.of("loop/a", "n".repeat(2_000), "n/".repeat(3_000) + "a")) {
                assertThat(disk.stat(name)).isNull();
                assertThat(disk.read(name)).isNull();
            }
        }
    }

    /** A rename that has passed its check must not take effect in the root of the next node. */
    @Test
    void noNameChangesAfterTheCloseHasReturned() throws Exception {
        for (int round = 0; round < 50; round++) {
            Disk disk = disk();
            Files.deleteIfExists(root().resolve("b"));
            disk.write("a").close();
            CountDownLatch running = new CountDownLatch(1);
            FutureTask<Void> renames = new FutureTask<>(() -> {
                for (int i = 0; i < 100_000; i++) {
                    disk.rename("a", "b");
                    running.countDown();
                    disk.rename("b", "a");
                }
                return null;
            });
            new Thread(renames).start();
            assertThat(running.await(1, TimeUnit.MINUTES)).isTrue();

            disk.close();
            boolean existed = Files.exists(root().resolve("a"));

            assertThatThrownBy(() -> renames.get(1, TimeUnit.MINUTES)).hasMessageContaining("is closed");
            assertThat(Files.exists(root().resolve("a"))).isEqualTo(existed);
        }
    }

    @Test
    void theReadersCanReadAFileThatGetsItsPathByALink() throws Exception {
        FileEntry entry = entry("d/a", CONTENT, 1);
        try (Store store = fixture.start(LocalDisk.open(root(), ReadAccess.EVERYONE, warning -> {}))) {
            store.keep(List.of(StoreFixture.receive(store, entry, CONTENT)));
            assertThat(store.promise(List.of(entry), Evidence.VERIFIED_FOR_PUT)).allMatch(PromiseResult::isPromised);
            Path kept = root().resolve(Names.inKept(Names.of(entry)));
            Files.setPosixFilePermissions(kept, PosixFilePermissions.fromString("r--------"));
            fixture.manifest.register(entry);
            store.publish(List.of(entry));

            assertThat(Files.isSameFile(kept, root().resolve("d/a"))).isTrue();
            assertThat(Files.getPosixFilePermissions(kept)).isEqualTo(PosixFilePermissions.fromString("r--r--r--"));
        }
    }

    /** One system call takes at most 1,024 parts. */
    @Test
    void appendsAnyNumberOfPartsAtTheEndOfAShortenedFile() throws Exception {
        byte[] content = bytes(6_000, 1);
        ByteBuffer[] parts = new ByteBuffer[4_000];
        for (int i = 0; i < parts.length; i++) {
            parts[i] = ByteBuffer.wrap(content, 2_000 + i, i % 2 == 0 ? 2 : 0);
        }
        try (Disk disk = disk();
                Disk.Writer file = disk.write("file")) {
            file.append(ByteBuffer.wrap(content, 0, 3_000));
            file.truncate(2_000);
            file.append(parts);

            assertThat(file.length()).isEqualTo(content.length);
        }
        assertThat(root().resolve("file")).hasBinaryContent(content);
    }

    /** A switch prunes empty directories while another thread walks the tree, or checks a path. */
    @Test
    void aConcurrentlyPrunedDirectoryCausesNoAccessError() throws Exception {
        try (Disk disk = disk()) {
            race(() -> makeAndPruneDirectory(disk), () -> {
                assertThat(disk.list("d")).isSubsetOf("file");
                disk.requireChangeable("d/file", new HashSet<>());
            });
        }
    }

    @Test
    void readsFindTheFileOrNothingWhileADirectoryAndAFileTakeTurnsAtOneName() throws Exception {
        try (Disk disk = disk()) {
            Step switches = () -> {
                makeAndPruneDirectory(disk);
                disk.write("d").close();
                disk.delete("d");
            };
            race(switches, () -> {
                try (Disk.Reader in = disk.read("d/file")) {
                    assertThat(in == null || in.stamp().sizeBytes() == 0).isTrue();
                }
                Disk.Seen seen = disk.stat("d/file");
                assertThat(seen == null || seen.isFile()).isTrue();
            });
        }
    }

    /**
     * The store serves a file under the digest of its stamp, and a path gets its old inode back when a content returns.
     */
    @Test
    void aReaderHasTheStampOfItsOwnBytesWhileTwoFilesTakeTurnsAtOneName() throws Exception {
        try (Disk disk = disk()) {
            Files.write(root().resolve("short"), new byte[1]);
            Files.write(root().resolve("long"), new byte[2]);
            disk.link("long", "file");
            Step switches = () -> {
                for (String version : List.of("short", "long")) {
                    disk.link(version, "kept");
                    disk.rename("kept", "file");
                }
            };
            race(switches, () -> {
                try (Disk.Reader in = disk.read("file")) {
                    assertThat(in.stamp().sizeBytes()).isEqualTo(in.read(ByteBuffer.allocate(3), 0));
                }
            });
        }
    }

    private static void makeAndPruneDirectory(Disk disk) throws StorageException {
        disk.makeDirectory("d");
        disk.write("d/file").close();
        disk.delete("d/file");
        disk.delete("d");
    }

    private interface Step {
        void run() throws StorageException;
    }

    /** Repeats {@code check} while another thread repeats {@code change}. */
    private static void race(Step change, Step check) throws Exception {
        FutureTask<Boolean> changes = new FutureTask<>(() -> {
            for (int i = 0; i < 3_000; i++) {
                change.run();
            }
            return true;
        });
        new Thread(changes).start();
        Deadline deadline = new Deadline(System::nanoTime, Duration.ofMinutes(1));
        try {
            while (!changes.isDone() && !deadline.isOver()) {
                check.run();
            }
        } finally {
            changes.get(1, TimeUnit.MINUTES);
        }
    }

    @Test
    void aFileIsMissingIfAFileHasReplacedItsDirectory() throws Exception {
        try (Disk disk = disk()) {
            disk.write("d").close();

            assertThat(disk.read("d/e/file")).isNull();
        }
    }

    @Test
    @Tag("root")
    void aDirectoryOfViewsGetsTheGroupOfTheRoot() throws Exception {
        assumeThat(Files.getAttribute(temporary, "unix:uid"))
                .as("only root can choose any group")
                .isEqualTo(0);
        Path view = temporary.resolve("view");
        try (Disk disk = disk()) {
            Files.setAttribute(Modes.set(root(), "rwxr-x---"), "unix:gid", 65_534);

            disk.copyRootAccess(Files.createDirectory(view));
        }

        assertThat(Files.getAttribute(view, "unix:gid")).isEqualTo(65_534);
        assertThat(Modes.of(view)).isEqualTo("rwxr-x---");
    }

    @Test
    void makeReadOnlyFollowsNoLinkAndIgnoresAFailure() throws Exception {
        try (Disk disk = disk()) {
            Path outside = Modes.set(Files.createFile(temporary.resolve("outside")), "rw-r--r--");
            Files.createSymbolicLink(root().resolve("link"), outside);

            List.of("link", "link/below", "missing").forEach(disk::makeReadOnly);

            assertThat(Modes.of(outside)).isEqualTo("rw-r--r--");
        }
    }

    /** Other users must not read unverified or deleted files. */
    @Test
    void onlyTheOwnerCanAccessTheReservedDirectory() throws Exception {
        try (Disk disk = disk()) {
            assertThat(disk).isNotNull();
            Path own = root().resolve(FilePath.RESERVED_SEGMENT);
            assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(own)))
                    .isEqualTo("rwx------");
        }
    }

    /** A symbolic link can lead out of the root. The store reads, writes and deletes nothing behind a link. */
    @Test
    void aStoreFollowsNoSymbolicLink() throws Exception {
        Path outside = Files.createDirectory(temporary.resolve("outside"));
        Files.write(outside.resolve("secret"), CONTENT);
        try (Store store = fixture.start(disk())) {
            Files.createSymbolicLink(root().resolve("link"), outside);
            Files.createSymbolicLink(root().resolve("file"), outside.resolve("secret"));
            Files.createSymbolicLink(root().resolve("nowhere"), outside.resolve("none"));
            for (String path : new String[] {"link/secret", "link/new", "file", "nowhere"}) {
                FileEntry entry = entry(path, CONTENT, 1);
                fixture.manifest.register(entry);
                assertThat(store.open(entry.path(), entry.sha256(), entry.sizeBytes()))
                        .as(path)
                        .isNotInstanceOf(FileSource.Opening.Opened.class);
                assertThat(store.verify(entry, 0)).as(path).isEqualTo(PullStore.Presence.ABSENT);
                assertThatThrownBy(() -> store.keepPlaced(entry.path()))
                        .as(path)
                        .isInstanceOf(StorageException.class);
                Outcome outcome = publish(store, entry, CONTENT);
                assertThat(outcome.failure()).as(path).isNotNull();
                assertThat(outcome.failure().kind()).isEqualTo(Kind.IN_THE_WAY);
            }
            store.unpublished("", (path, sizeBytes) -> assertThat(path).isNull());
            assertThat(outside).isDirectoryContaining("glob:**secret");
            assertThat(outside.toFile().list()).containsExactly("secret");
        }
    }

    /** A symbolic link blocks one file of the change. */
    @Test
    void aChangeWithOneBlockedPathLeavesAllFilesUnchanged() throws Exception {
        try (Store store = fixture.start(disk())) {
            FileEntry old = fixture.pull(store, "old", CONTENT, 1);
            List<FileEntry> files = List.of(entry("a", CONTENT, 2), entry("link/b", CONTENT, 2));
            for (FileEntry file : files) {
                assertThat(store.keep(List.of(StoreFixture.receive(store, file, CONTENT))))
                        .allMatch(Optional::isEmpty);
            }
            Files.createSymbolicLink(root().resolve("link"), temporary);
            PullStore.Changed refused = store.change(files, List.of(old.path()), () -> true);
            assertThat(refused.hasChanged()).isFalse();
            assertThat(refused.files().get(1).failure()).hasMessageContaining("remove link");
            assertThat(root().resolve("a")).doesNotExist();
            assertThat(root().resolve("old")).exists();

            Files.delete(root().resolve("link"));
            assertThat(store.change(files, List.of(old.path()), () -> true).files())
                    .allMatch(outcome -> outcome.result() == PullStore.Result.PUBLISHED);
            assertThat(root().resolve("link/b")).hasBinaryContent(CONTENT);
            assertThat(root().resolve("old")).doesNotExist();
        }
    }

    @Test
    void aFailedRemovalIsReportedUntilItSucceeds() throws Exception {
        MemoryDisk disk = new MemoryDisk();
        try (Store store = fixture.start(disk)) {
            FileEntry file = fixture.pull(store, "stuck", CONTENT, 1);
            fixture.manifest.clear();
            disk.failWhen(Kind.FAILED, step -> step.contains("stuck"));
            assertThat(store.remove(List.of(file.path())).get(0).file()).isNull();
            assertThat(store.undeleted()).containsOnlyKeys(file.path());

            disk.failWhen(Kind.FAILED, step -> false);
            assertThat(store.remove(List.of(file.path())).get(0).file()).isNotNull();
            assertThat(store.undeleted()).isEmpty();
        }
    }

    @Test
    void detectsUnsupportedFileNamesInAdvance() throws Exception {
        try (Disk disk = disk()) {
            disk.makeDirectory(Names.DIGESTS);
            // A registry of containers names its files after their digests, as the store names its own files.
            String digest = Names.DIGESTS + "/" + Sha256.OF_EMPTY.hex();
            disk.write(digest).close();
            disk.requireChangeable("registry:5000/" + Sha256.OF_EMPTY.hex(), writable);
            assertThat(disk.delete(digest)).isTrue();

            disk.requireChangeable("at 12:00/a?", writable);
            assertThatThrownBy(() -> disk.requireChangeable("a/" + ":".repeat(256), writable))
                    .isInstanceOfSatisfying(
                            StorageException.class, e -> assertThat(e.kind()).isEqualTo(Kind.IN_THE_WAY));
            assertThat(disk.list(Names.DIGESTS)).isEmpty();
        }
    }

    @Test
    void detectsAReadOnlyDirectoryInAdvance() throws Exception {
        try (Disk disk = disk()) {
            Path directory = Files.createDirectory(root().resolve("locked"));
            Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("r-xr-xr-x"));
            assumeThat(Files.isWritable(directory)).as("root may write anyway").isFalse();
            assertThatThrownBy(() -> disk.requireChangeable("locked/a/b", writable))
                    .hasMessageContaining("write permission");
            Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
            disk.requireChangeable("locked/a/b", writable);
        }
    }

    @Test
    void aViewLinksPublishedAndKeptFilesAndNeverChanges() throws Exception {
        Path view = temporary.resolve("view");
        try (Store store = fixture.start(disk())) {
            FileEntry replaced = entry("sales/a", CONTENT, 1);
            FileEntry published = entry("sales/b", CONTENT, 2);
            register(store, replaced, CONTENT);
            register(store, published, CONTENT);
            register(store, entry("sales/a", bytes("new"), 3), bytes("new"));
            long before = store.lastSwitch();
            assertThat(store.link(List.of(published, entry("sales/c", CONTENT, 4)), view, new HashSet<>()))
                    .isPresent();
            assertThat(view).doesNotExist();
            assertThat(store.link(List.of(replaced, published), view, new HashSet<>()))
                    .isEmpty();
            assertThat(store.lastSwitch()).isEqualTo(before);

            register(store, entry("sales/b", bytes("new"), 5), bytes("new"));
            assertThat(store.lastSwitch()).isGreaterThan(before);
            assertThat(view.resolve("sales/a")).hasBinaryContent(CONTENT);
            assertThat(view.resolve("sales/b")).hasBinaryContent(CONTENT);
            assertThat(root().resolve("sales/a")).hasContent("new");
        }
    }

    @Test
    void aViewThatCannotBeMadeLeavesNothing() throws Exception {
        try (Store store = fixture.start(disk())) {
            register(store, entry("a", CONTENT, 1), CONTENT);
            register(store, entry("b", CONTENT, 2), CONTENT);
            List<FileEntry> all = store.allPublished();
            assertThatThrownBy(() -> store.link(all, root().resolve("view"), new HashSet<>()))
                    .hasMessageContaining("cannot be inside the storage root");
            assertThatThrownBy(() -> store.link(all, temporary, new HashSet<>()))
                    .hasMessageContaining("already");
            assertThatThrownBy(() -> store.link(all, temporary.resolve("none/view"), new HashSet<>()))
                    .hasMessageContaining("none");
            assertThatThrownBy(() -> store.link(all, temporary.resolve("x".repeat(300)), new HashSet<>()))
                    .hasMessageContaining("Cannot create")
                    .hasMessageNotContaining("hard links");
            Files.delete(root().resolve("b"));
            assertThatThrownBy(() -> store.link(all, temporary.resolve("view"), new HashSet<>()))
                    .isInstanceOf(StorageException.class);
            assertThat(temporary.resolve("view")).doesNotExist();
        }
    }

    private void register(Store store, FileEntry entry, byte[] content) throws Exception {
        fixture.manifest.register(entry);
        publish(store, entry, content);
    }

    /** Even a link to the published file itself is not opened. */
    @Test
    void opensNoPublishedFileBehindALink() throws Exception {
        try (Store store = fixture.start(disk())) {
            FileEntry entry = fixture.pull(store, "a", CONTENT, 1);
            Files.move(root().resolve("a"), temporary.resolve("a"));
            Files.createSymbolicLink(root().resolve("a"), temporary.resolve("a"));
            assertThat(store.open(entry.path(), entry.sha256(), entry.sizeBytes()))
                    .isInstanceOf(FileSource.Opening.NotReady.class);

            assertThat(store.verify(entry, 0)).isEqualTo(PullStore.Presence.ABSENT);
            assertThat(store.open(entry.path(), entry.sha256(), entry.sizeBytes()))
                    .isInstanceOf(FileSource.Opening.NotHere.class);
        }
    }

    /** An unmounted disk must not look like an empty disk. */
    @Test
    void rejectsARootThatWasReplaced() throws Exception {
        try (Store store = fixture.start(disk())) {
            FileEntry entry = fixture.pull(store, "a", CONTENT, 1);
            Files.move(root(), temporary.resolve("unmounted"));
            Files.createDirectories(root().resolve(Names.PARTIAL));

            assertThatThrownBy(() -> store.lookUp(entry)).hasMessageContaining("was the disk unmounted?");
            assertThatThrownBy(() -> store.beginPut(entry.path(), 0)).isInstanceOf(StorageException.class);
            assertThat(root().resolve(Names.PARTIAL)).isEmptyDirectory();
            Files.delete(root().resolve(Names.PARTIAL));
            Files.delete(root().resolve(Names.OWN));
            Files.delete(root());
            Files.move(temporary.resolve("unmounted"), root());
            assertThat(served(store, entry)).isEqualTo(CONTENT);
        }
    }

    @Test
    void rejectsARootThatIsInUse() throws Exception {
        try (Disk disk = disk()) {
            assertThat(disk).isNotNull();
            assertThatThrownBy(() -> LocalDisk.open(root())).hasMessageContaining("in use");
        }
        disk().close();
    }

    @Test
    void rejectsARootBelowWhichTheLongestPathDoesNotFit() throws Exception {
        Path deep = temporary.toRealPath();
        while (deep.toString().length() + 101 <= RootChecks.MAX_ROOT_BYTES) {
            deep = deep.resolve("d".repeat(100));
        }
        Path longest = deep.resolve(
                "e".repeat(RootChecks.MAX_ROOT_BYTES - deep.toString().length() - 1));

        assertThatThrownBy(() -> LocalDisk.open(longest.resolveSibling(longest.getFileName() + "e")))
                .hasMessageContaining("limit of 4096");
        try (Store store = fixture.start(LocalDisk.open(longest))) {
            String path = ("p".repeat(255) + "/").repeat(12);
            fixture.pull(store, path.substring(0, path.length() - 1), CONTENT, 1);
        }
    }

    @Test
    void rejectsFileNamesThatAreNotUtf8() {
        assertThatThrownBy(() -> RootChecks.nameEncoding("ANSI_X3.4-1968")).hasMessageContaining("UTF-8 locale");
        assertThatThrownBy(() -> RootChecks.nameEncoding(null)).isInstanceOf(StorageException.class);
    }

    @Test
    void distinguishesAnInterruptFromAReadError() throws Exception {
        try (Disk disk = disk()) {
            write(disk, "a", "one");
            try (Disk.Reader in = Objects.requireNonNull(disk.read("a"))) {
                Thread.currentThread().interrupt();
                assertThatThrownBy(() -> in.read(ByteBuffer.allocate(1), 0))
                        .isInstanceOfSatisfying(
                                StorageException.class,
                                e -> assertThat(e.kind()).isEqualTo(Kind.INTERRUPTED));
                assertThat(Thread.interrupted()).isTrue();
            }
        }
    }

    @Test
    void aLargeHeapBufferLeavesLittleDirectMemoryWithItsThread() throws Exception {
        byte[] content = new byte[32 << 20];
        new Random(1).nextBytes(content);
        ByteBuffer read = ByteBuffer.allocate(content.length + 1);
        long before = DirectMemory.usedBytes();
        try (Disk disk = disk();
                Disk.Writer out = disk.write("a")) {
            out.write(ByteBuffer.wrap(content), 0);
            try (Disk.Reader in = Objects.requireNonNull(disk.read("a"))) {
                assertThat(in.read(read, 0)).isEqualTo(content.length);
                assertThat(read.flip().mismatch(ByteBuffer.wrap(content))).isNegative();
                assertThat(in.read(read, content.length)).isNegative();
            }
        }
        assertThat(DirectMemory.usedBytes() - before).isLessThan(1 << 20);
    }

    /** A thread of the application can write the journal. An interrupt aborts neither the write nor the fsync. */
    @Test
    void anInterruptDoesNotCloseTheJournal() throws Exception {
        try (Store store = fixture.start(disk())) {
            for (int i = 0; i < 3; i++) {
                Thread.currentThread().interrupt();
                store.recordScrub("at " + i);
                assertThat(Thread.interrupted()).isTrue();
            }
        }
        try (Store store = fixture.start(disk())) {
            assertThat(store.scrub()).isEqualTo("at 2");
        }
    }
}
