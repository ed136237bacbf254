package io.filereplication.snapshot;

import io.filereplication.NodeId;
import io.filereplication.SnapshotId;
import io.filereplication.StorageException;
import io.filereplication.disk.PartialFile;
import io.filereplication.durability.Trace;
import io.filereplication.log.NodeLog;
import io.filereplication.store.StoreFixture;
import io.filereplication.time.ManualScheduler;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.List;

/** The scenarios of {@code DurabilityTest} for the files of shipped snapshots. */
public final class SnapshotSyncs {
    private static final SnapshotId ID = new SnapshotId(1, 5);

    private SnapshotSyncs() {}

    private static SnapshotStore open(Trace trace) throws StorageException {
        NodeLog log = NodeLog.of(NodeId.of("n1"), null, System::nanoTime);
        return SnapshotStore.open(trace.directory(), new ManualScheduler(), () -> Instant.EPOCH, log);
    }

    public static void theDirectoriesOfTheStoreAreDurable(Trace trace) throws Exception {
        trace.of(() -> open(trace).close()).containing("mkdir|sync").is("""
                mkdir .filereplication
                mkdir .filereplication/files
                mkdir .filereplication/partial
                mkdir .filereplication/digests
                mkdir .filereplication/lists
                fsync .filereplication
                fsync .
                """);
    }

    public static void theFilesAreDurableBeforeTheirListAndTheListsAreGoneBeforeTheHistoryChanges(Trace trace)
            throws Exception {
        try (SnapshotStore store = open(trace)) {
            SnapshotStore.OwnFile file = new SnapshotStore.OwnFile("state", trace.write("sm/state", "bytes"), null);
            trace.of(() -> store.add(ID, List.of(file))).is("""
                    link sm/state .filereplication/partial/own-0
                    fsync .filereplication/partial/own-0
                    rename .filereplication/partial/own-0 .filereplication/files/*
                    fsync .filereplication/files
                    create .filereplication/partial/own-1
                    write .filereplication/partial/own-1
                    fsync .filereplication/partial/own-1
                    rename .filereplication/partial/own-1 .filereplication/lists/1_5-*
                    fsync .filereplication/lists
                    """);
            trace.of(() -> store.changeHistory("next"))
                    .containing("lists|history|sync")
                    .is("""
                    delete .filereplication/lists/1_5-*
                    fsync .filereplication/lists
                    create .filereplication/history
                    write .filereplication/history
                    fsync .filereplication/history
                    fsync .filereplication
                    """);
        }
    }

    public static void aDownloadedSnapshotIsDurableBeforeItIsInstalled(Trace trace) throws Exception {
        byte[] content = StoreFixture.bytes("bytes");
        // The second name of the same content gets a copy.
        List<SnapshotFile> files = List.of(file("a", content), file("d/b", content));
        byte[] list = new SnapshotList(ID, files).toBytes();
        try (SnapshotStore store = open(trace)) {
            receive(store, list);
            trace.of(() -> store.begin(ID, file("list", list).entry())).is("""
                    rename .filereplication/files/* .filereplication/lists/1_5-*
                    fsync .filereplication/lists
                    """);
            trace.of(() -> receive(store, content)).is("""
                    create .filereplication/partial/*
                    write .filereplication/partial/*
                    fsync .filereplication/partial/*
                    rename .filereplication/partial/* .filereplication/files/*
                    """);
            trace.of(() -> store.complete(ID, files, trace.directory().resolve("downloaded")))
                    .is("""
                    mkdir downloaded
                    mkdir downloaded/d
                    link .filereplication/files/* downloaded/a
                    create downloaded/d/b
                    write downloaded/d/b
                    fsync downloaded/d/b
                    fsync downloaded/d
                    fsync downloaded
                    fsync .
                    fsync .filereplication/files
                    """);
        }
    }

    private static SnapshotFile file(String name, byte[] content) {
        return new SnapshotFile(name, StoreFixture.digests(content).whole(), content.length, null);
    }

    private static void receive(SnapshotStore store, byte[] content) throws StorageException {
        PartialFile file = store.receive(file("label", content).entry());
        file.append(ByteBuffer.wrap(content));
        store.finish(file, StoreFixture.digests(content));
    }
}
