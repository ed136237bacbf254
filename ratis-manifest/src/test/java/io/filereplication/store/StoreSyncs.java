package io.filereplication.store;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.PrefixDigests;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.LocalDisk;
import io.filereplication.disk.Names;
import io.filereplication.disk.Writeback;
import io.filereplication.durability.Trace;
import io.filereplication.log.NodeLog;
import io.filereplication.store.PullStore.Evidence;
import io.filereplication.time.ManualScheduler;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Map;

/** The scenarios of {@code DurabilityTest} for the store and its trash. */
public final class StoreSyncs {
    private static final byte[] BYTES = StoreFixture.bytes("bytes");

    private StoreSyncs() {}

    public static void aStartMakesTheChangesOfTheLastProcessDurable(Trace trace) throws Exception {
        StoreFixture fixture = new StoreFixture();
        LocalDisk first = LocalDisk.open(trace.directory());
        trace.of(() -> fixture.open(first).close()).is("""
                mkdir .filereplication/partial
                mkdir .filereplication/kept
                mkdir .filereplication/digests
                mkdir .filereplication/checksums
                fsync .
                create .filereplication/journal-1
                write .filereplication/journal-1
                fsync .filereplication/journal-1
                fsync .filereplication
                fsync .filereplication/kept
                """);

        try (Store store = fixture.start(LocalDisk.open(trace.directory()))) {
            fixture.pull(store, "a", BYTES, 1);
        }
        LocalDisk next = LocalDisk.open(trace.directory());
        trace.of(() -> fixture.open(next).close()).is("""
                fsync .
                create .filereplication/journal-1
                write .filereplication/journal-1
                fsync .filereplication/journal-1
                fsync .filereplication
                fsync .filereplication/kept
                fsync .
                """);
    }

    public static void aPutIsDurableBeforeItIsProposed(Trace trace) throws Exception {
        try (Store store = new StoreFixture().start(LocalDisk.open(trace.directory()))) {
            trace.of(() -> StoreFixture.put(store, "a", BYTES)).is("""
                    create .filereplication/partial/put-1
                    write .filereplication/partial/put-1
                    fsync .filereplication/partial/put-1
                    rename .filereplication/partial/put-1 .filereplication/kept/*
                    fsync .filereplication/kept
                    """);
        }
    }

    public static void aFileAndItsRecordAreDurableBeforeTheFileGetsItsPath(Trace trace) throws Exception {
        StoreFixture fixture = new StoreFixture();
        try (Store store = fixture.start(LocalDisk.open(trace.directory()))) {
            trace.of(() -> fixture.pull(store, "d/a", BYTES, 1)).is("""
                    create .filereplication/partial/*
                    write .filereplication/partial/*
                    fsync .filereplication/partial/*
                    rename .filereplication/partial/* .filereplication/kept/*
                    fsync .filereplication/kept
                    write .filereplication/journal-1
                    fdatasync .filereplication/journal-1
                    mkdir d
                    fsync .
                    rename .filereplication/kept/* d/a
                    """);
        }
    }

    public static void newSiblingsShareOneFsyncAndAreDurableBeforeTheOldJournalGoes(Trace trace) throws Exception {
        StoreFixture fixture = new StoreFixture();
        try (Store store = fixture.start(LocalDisk.open(trace.directory()))) {
            List<FileEntry> files = List.of(StoreFixture.entry("d/a", BYTES, 1), StoreFixture.entry("e/a", BYTES, 2));
            for (FileEntry file : files) {
                fixture.manifest.register(file);
                store.keep(List.of(StoreFixture.receive(store, file, BYTES)));
            }
            trace.of(() -> store.publish(files)).is("""
                    write .filereplication/journal-1
                    fdatasync .filereplication/journal-1
                    mkdir d
                    mkdir e
                    fsync .
                    rename .filereplication/kept/* d/a
                    rename .filereplication/kept/* e/a
                    """);

            StoreControls.syncEachDirectoryAhead(store, fixture.scheduler);
            StoreControls.makeCompactionDue(store);
            trace.of(() -> store.recordScrub("")).containing("fsync|delete").is("""
                    fsync .
                    fsync d
                    fsync e
                    fsync .filereplication/journal-2
                    fsync .filereplication
                    delete .filereplication/journal-1
                    """);
        }
    }

    public static void aPublishedLinkIsDurableBeforeTheKeptOneIsDeleted(Trace trace) throws Exception {
        StoreFixture fixture = new StoreFixture();
        try (Store store = fixture.start(LocalDisk.open(trace.directory()))) {
            FileEntry entry = StoreFixture.entry("d/a", BYTES, 1);
            trace.of(() -> store.keep(List.of(StoreFixture.receive(store, entry, BYTES))))
                    .containing("rename|kept")
                    .is("""
                    rename .filereplication/partial/* .filereplication/kept/*
                    fsync .filereplication/kept
                    """);
            store.promise(List.of(entry), Evidence.VERIFIED_FOR_PUT);

            fixture.manifest.register(entry);
            store.publish(List.of(entry));
            fixture.manifest.round(fixture.manifest.round() + 1);
            trace.of(store::collect).is("""
                    fsync d
                    delete .filereplication/kept/*
                    """);
        }
    }

    public static void aPromisedLinkIsDurableBeforeTheReply(Trace trace) throws Exception {
        StoreFixture fixture = new StoreFixture();
        try (Store store = fixture.start(LocalDisk.open(trace.directory()))) {
            FileEntry entry = fixture.pull(store, "a", BYTES, 1);
            trace.of(() -> store.promise(List.of(entry), Evidence.REGISTERED_OR_PROMISED))
                    .is("""
                    link a .filereplication/kept/*
                    fsync .filereplication/kept
                    """);
        }
    }

    public static void aFileOfAnotherProgramIsDurableBeforeItIsKeptOrAdopted(Trace trace) throws Exception {
        StoreFixture fixture = new StoreFixture();
        try (Store store = fixture.start(LocalDisk.open(trace.directory()))) {
            trace.write("d/placed", "bytes");
            trace.of(() -> store.keepPlaced(FilePath.of("d/placed"))).is("""
                    fsync d/placed
                    fsync d
                    fsync .
                    link d/placed .filereplication/kept/*
                    fsync .filereplication/kept
                    """);

            trace.write("d/found", "bytes");
            FileEntry entry = StoreFixture.entry("d/found", BYTES, 1);
            fixture.manifest.register(entry);
            trace.of(() -> store.verify(entry, 0)).is("""
                    fsync d/found
                    fsync d
                    fsync .
                    write .filereplication/journal-1
                    fdatasync .filereplication/journal-1
                    """);
        }
    }

    public static void aCopyIsDurableBeforeItIsKept(Trace trace) throws Exception {
        StoreFixture fixture = new StoreFixture();
        byte[] large = new byte[PrefixDigests.CHUNK_BYTES + 1];
        try (Store store = fixture.start(LocalDisk.open(trace.directory()))) {
            fixture.pull(store, "a", large, 1);
            FileEntry copy = StoreFixture.entry("b", large, 2);
            fixture.manifest.register(copy);
            trace.of(() -> store.receive(copy).close()).is("""
                    link a .filereplication/kept/*
                    create .filereplication/partial/*
                    write .filereplication/partial/*
                    fsync .filereplication/partial/*
                    rename .filereplication/partial/* .filereplication/kept/*
                    """);
        }
    }

    /** The sync reports a failed write, which the fetch of the rest would not notice. */
    public static void concatenatedPartsAreSyncedBeforeAFetchContinuesThem(Trace trace) throws Exception {
        StoreFixture fixture = new StoreFixture();
        byte[] part = new byte[PrefixDigests.CHUNK_BYTES];
        try (Store store = fixture.start(LocalDisk.open(trace.directory()))) {
            List<FileEntry> parts = List.of(
                    fixture.pull(store, Names.S3_PARTS + "u/00001", part, 1),
                    StoreFixture.entry(Names.S3_PARTS + "u/00002", new byte[1], 2));
            FileEntry object = StoreFixture.entry("object", new byte[part.length + 1], 3);
            fixture.manifest.register(parts.get(1));
            store.deregistered(List.of(), parts);
            fixture.manifest.register(object);
            parts.forEach(each -> fixture.manifest.delete(each.path(), 4));
            store.deregistered(parts, List.of());

            trace.of(() -> store.receive(object).close())
                    .containing("sync|rename")
                    .is("""
                    fsync .filereplication/partial/copy-*
                    rename .filereplication/partial/copy-* .filereplication/partial/*
                    """);
        }
    }

    public static void aPlacedFileThatCannotBeLinkedIsCopiedDurably(Trace trace) throws Exception {
        LocalDisk disk = LocalDisk.open(trace.directory());
        try (Store store = new StoreFixture().start(withoutLinks(disk))) {
            trace.write("a", "bytes");
            trace.of(() -> store.keepPlaced(FilePath.of("a"))).is("""
                    fsync a
                    fsync .
                    create .filereplication/partial/copy-*
                    write .filereplication/partial/copy-*
                    fsync .filereplication/partial/copy-*
                    rename .filereplication/partial/copy-* .filereplication/kept/*
                    fsync .filereplication/kept
                    """);
        }
    }

    public static void theJournalOfAFailedCompactionIsGoneBeforeTheNextRecord(Trace trace) throws Exception {
        try (Disk disk = failingToSync(".filereplication/journal-2", LocalDisk.open(trace.directory()));
                Journal journal = Journal.open(disk, StoreFixture.GROUP, NodeLog.of(StoreFixture.GROUP, () -> 0))) {
            trace.of(() -> {
                        assertThatThrownBy(journal::renew).isInstanceOf(StorageException.class);
                        journal.note(Map.of(), 1, 1);
                    })
                    .is("""
                    create .filereplication/journal-2
                    write .filereplication/journal-2
                    delete .filereplication/journal-2
                    fsync .filereplication
                    write .filereplication/journal-1
                    fdatasync .filereplication/journal-1
                    """);
        }
    }

    private static Disk failingToSync(String name, Disk disk) {
        InvocationHandler handler = (proxy, method, arguments) -> {
            if (method.getName().equals("sync") && arguments[0].equals(name)) {
                throw new StorageException("Cannot sync " + name);
            }
            return method.invoke(disk, arguments);
        };
        return (Disk) Proxy.newProxyInstance(Disk.class.getClassLoader(), new Class<?>[] {Disk.class}, handler);
    }

    private static Disk withoutLinks(Disk disk) {
        InvocationHandler handler = (proxy, method, arguments) -> {
            if (method.getName().equals("link")) {
                throw new StorageException(StorageException.Kind.NO_LINKS, "This disk has no hard links");
            }
            return method.invoke(disk, arguments);
        };
        return (Disk) Proxy.newProxyInstance(Disk.class.getClassLoader(), new Class<?>[] {Disk.class}, handler);
    }

    public static void theTrashListsAFileBeforeItArrivesAndStaysEmpty(Trace trace) throws Exception {
        StoreFixture fixture = new StoreFixture();
        try (Store store = fixture.start(LocalDisk.open(trace.directory()))) {
            List<FileEntry> files = List.of(fixture.pull(store, "a", BYTES, 1), fixture.pull(store, "b", BYTES, 2));
            files.forEach(file -> fixture.manifest.delete(file.path(), 3));
            store.deregistered(files, List.of());
            store.remove(files.stream().map(FileEntry::path).toList());
            fixture.manifest.round(fixture.manifest.round() + 1);

            trace.of(store::collect).containing("trash|sync").is("""
                    mkdir .filereplication/trash
                    mkdir .filereplication/trash/1
                    create .filereplication/trash/1/list
                    write .filereplication/trash/1/list
                    fsync .filereplication/trash/1/list
                    fsync .filereplication/trash/1
                    fsync .filereplication/trash
                    fsync .filereplication
                    rename .filereplication/kept/* .filereplication/trash/1/*
                    rename .filereplication/kept/* .filereplication/trash/1/*
                    fsync .filereplication/trash/1
                    fsync .filereplication/kept
                    """);
            trace.of(() -> store.emptyTrash("a", Duration.ZERO)).is("""
                    fsync .
                    delete .filereplication/trash/1/*
                    fsync .filereplication/trash/1
                    fsync .filereplication/trash/1
                    fsync .filereplication/trash
                    fsync .filereplication/kept
                    write .filereplication/journal-1
                    fdatasync .filereplication/journal-1
                    fsync .
                    create .filereplication/journal-2
                    write .filereplication/journal-2
                    fsync .filereplication/journal-2
                    fsync .filereplication
                    delete .filereplication/journal-1
                    """);
            trace.of(() -> store.emptyTrash("b", Duration.ZERO))
                    .containing("trash|kept")
                    .is("""
                    delete .filereplication/trash/1/*
                    fsync .filereplication/trash/1
                    delete .filereplication/trash/1/list
                    delete .filereplication/trash/1
                    fsync .filereplication/trash
                    fsync .filereplication/trash
                    fsync .filereplication/kept
                    """);
        }
    }

    public static void aGrowingFileIsSyncedEarly(Trace trace) throws Exception {
        ManualScheduler scheduler = new ManualScheduler();
        try (LocalDisk disk = LocalDisk.open(trace.directory());
                Disk.Writer out = new Writeback(disk, scheduler, BYTES.length).write("file")) {
            out.append(ByteBuffer.wrap(BYTES));
            trace.of(scheduler::runAll).is("fsync file");
        }
    }
}
