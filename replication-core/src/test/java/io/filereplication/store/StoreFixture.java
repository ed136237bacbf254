package io.filereplication.store;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.OpenFile;
import io.filereplication.PrefixDigests;
import io.filereplication.PrefixHasher;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.PartialFile;
import io.filereplication.store.FileSource.Opening;
import io.filereplication.store.PullStore.Outcome;
import io.filereplication.store.PullStore.Whole;
import io.filereplication.testing.MapManifest;
import io.filereplication.time.ManualScheduler;
import io.filereplication.trash.TrashLimits;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;

/** Shared by the tests of the store: a manifest, a manual clock, entries and their bytes. */
public final class StoreFixture {
    static final GroupId GROUP = GroupId.of("11111111-2222-3333-4444-555555555555");
    static final NodeId SELF = NodeId.of("self");
    static final NodeId OTHER = NodeId.of("other");

    /** Runs once, before the store next reads the round. */
    Runnable beforeRound = () -> {};

    /** Runs each time that the store reads the clock. */
    volatile Runnable onClock = () -> {};

    public final MapManifest manifest = new MapManifest() {
        @Override
        public long round() {
            Runnable once = beforeRound;
            beforeRound = () -> {};
            once.run();
            return super.round();
        }
    };
    final ManualScheduler scheduler = manualScheduler();
    Instant now = Instant.parse("2026-11-22T10:00:00Z");
    /** True if this node wants files of other nodes. */
    boolean wantsAll = true;

    TrashLimits limits = TrashLimits.DEFAULT;

    final List<Long> endedRounds = new ArrayList<>();

    /** The files of unfinished changes. */
    final List<FileEntry> awaited = new ArrayList<>();

    /**
     * The files whose verification the store has requested. They are only recorded, because these tests have no puller.
     */
    final List<FileEntry> toVerify = new CopyOnWriteArrayList<>();

    Store open(Disk disk) throws StorageException {
        StoreHost host = new StoreHost(
                GROUP,
                SELF,
                manifest,
                new StoreHost.Wanted() {
                    @Override
                    public boolean wants(FileEntry entry) {
                        return wantsAll || entry.originNodeId().equals(SELF);
                    }

                    @Override
                    public boolean verifySoon(FileEntry entry) {
                        toVerify.add(entry);
                        return StoreHost.Wanted.super.verifySoon(entry);
                    }

                    @Override
                    public List<FileEntry> awaited(FilePath path) {
                        return awaited.stream()
                                .filter(entry -> entry.path().equals(path))
                                .toList();
                    }
                },
                round -> {
                    endedRounds.add(round);
                    manifest.round(round + 1);
                    return CompletableFuture.completedFuture(null);
                },
                scheduler,
                () -> {
                    onClock.run();
                    return now;
                });
        return Store.open(disk, host, Store.MAX_PUTS, limits);
    }

    /** Opens a store and its writer session. */
    public Store start(Disk disk) throws StorageException {
        Store store = open(disk);
        store.opened();
        return store;
    }

    public static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    public static byte[] bytes(int size, int seed) {
        byte[] bytes = new byte[size];
        new Random(seed).nextBytes(bytes);
        return bytes;
    }

    public static PrefixDigests digests(byte[] content) {
        PrefixHasher hasher = new PrefixHasher();
        hasher.update(ByteBuffer.wrap(content));
        return hasher.digests();
    }

    public static FileEntry entry(String path, byte[] content, long index, NodeId origin) {
        Lsn lsn = new Lsn(index, 0);
        return new FileEntry(
                FilePath.of(path),
                digests(content).whole(),
                content.length,
                origin,
                Instant.EPOCH,
                Attributes.NONE,
                lsn,
                lsn);
    }

    public static FileEntry entry(String path, byte[] content, long index) {
        return entry(path, content, index, OTHER);
    }

    /** Simulates the download of {@code content}, unless the store already has the bytes. */
    public static Whole receive(LocalFiles files, FileEntry entry, byte[] content) throws StorageException {
        PartialFile file = files.receive(entry);
        PrefixDigests known = file.digests();
        if (known == null) {
            try {
                file.truncate(0);
                file.append(ByteBuffer.wrap(content));
            } catch (StorageException e) {
                file.close();
                throw e;
            }
        }
        return new Whole(file, known == null ? digests(content) : known);
    }

    public static Outcome publish(LocalFiles files, FileEntry entry, byte[] content) throws StorageException {
        return publish(files, List.of(receive(files, entry, content))).get(0);
    }

    /** Keeps and publishes the files in two steps, like the puller. */
    public static List<Outcome> publish(LocalFiles files, List<Whole> whole) {
        List<FileEntry> entries =
                whole.stream().map(file -> file.file().entry()).toList();
        List<Optional<StorageException>> failures = files.keep(whole);
        List<Outcome> outcomes = new ArrayList<>(files.publish(entries).files());
        for (int i = 0; i < outcomes.size(); i++) {
            StorageException failure = failures.get(i).orElse(null);
            if (failure != null) {
                outcomes.set(i, Outcome.failed(failure));
            }
        }
        return outcomes;
    }

    /** Registers a file and publishes it. */
    public FileEntry pull(LocalFiles files, String path, byte[] content, long index) throws StorageException {
        FileEntry entry = entry(path, content, index);
        manifest.register(entry);
        Outcome outcome = publish(files, entry, content);
        if (outcome.result() != PullStore.Result.PUBLISHED) {
            throw new AssertionError(outcome);
        }
        return entry;
    }

    public static PendingFile put(LocalFiles files, String path, byte[] content) throws StorageException {
        try (PutFile put = files.beginPut(FilePath.of(path), content.length)) {
            put.write(ByteBuffer.wrap(content, 0, content.length / 2));
            put.write(ByteBuffer.wrap(content, content.length / 2, content.length - content.length / 2));
            PendingFile file = put.finish();
            file.sync();
            return file;
        }
    }

    /** Returns the bytes that a peer would get. Hashes the file again if the store requires this. */
    public static byte[] served(LocalFiles files, FileEntry entry) throws StorageException, InterruptedException {
        Opening opening = files.open(entry.path(), entry.sha256(), entry.sizeBytes());
        if (opening instanceof Opening.NotReady) {
            files.verify(entry, 0);
            opening = files.open(entry.path(), entry.sha256(), entry.sizeBytes());
        }
        if (!(opening instanceof Opening.Opened opened)) {
            throw new AssertionError(entry + ": " + opening);
        }
        try (OpenFile file = opened.file()) {
            ByteBuffer buffer = ByteBuffer.allocate((int) file.sizeBytes());
            int read = 0;
            while (buffer.hasRemaining() && read >= 0) {
                read = file.read(buffer, buffer.position());
            }
            return buffer.array();
        }
    }

    /** Returns a scheduler that runs tasks immediately, and fires timers only when a test tells it to. */
    private static ManualScheduler manualScheduler() {
        ManualScheduler scheduler = new ManualScheduler();
        scheduler.executeWith(Runnable::run);
        scheduler.whileAsleep(scheduler::skip);
        return scheduler;
    }
}
