package io.filereplication.snapshot;

import static io.filereplication.store.StoreFixture.bytes;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.OpenFile;
import io.filereplication.PrefixDigests;
import io.filereplication.PrefixHasher;
import io.filereplication.Sha256;
import io.filereplication.SnapshotId;
import io.filereplication.SnapshotOffer;
import io.filereplication.StorageException;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.PartialFile;
import io.filereplication.disk.SimulatedCrash;
import io.filereplication.log.NodeLog;
import io.filereplication.snapshot.SnapshotStore.OwnFile;
import io.filereplication.store.FileSource;
import io.filereplication.store.StoreFixture;
import io.filereplication.time.ManualScheduler;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * The process is killed, or the power fails, at each step: while snapshots are added, received and deleted. After each
 * crash, every offered snapshot is whole, nothing durable is lost, and what is left over is deleted.
 */
final class SnapshotCrashTest {
    private static final Path ROOT = Path.of("/group");
    private static final byte[] SHARED = bytes(1_000, 1);
    private static final byte[] RECEIVED = bytes((1 << 20) + 5, 2);
    private static final byte[] SMALL = bytes(10, 3);

    enum Crash {
        KILL,
        POWER_LOSS,
        PARTIAL_POWER_LOSS;

        MemoryDisk of(MemoryDisk disk) {
            return switch (this) {
                case KILL -> disk.kill();
                case POWER_LOSS -> disk.losePower();
                case PARTIAL_POWER_LOSS ->
                    disk.losePower(new Random(disk.steps().size()));
            };
        }
    }

    /** Hashing takes most of the time of this test. */
    private static final IdentityHashMap<byte[], PrefixDigests> DIGESTS = new IdentityHashMap<>();

    private static PrefixDigests digests(byte[] content) {
        return DIGESTS.computeIfAbsent(content, StoreFixture::digests);
    }

    /** The state that this process has reached. */
    private int done;

    private static SnapshotStore open(MemoryDisk disk) throws StorageException {
        ManualScheduler scheduler = new ManualScheduler();
        NodeLog log = NodeLog.of(NodeId.of("self"), GroupId.of("11111111-2222-3333-4444-555555555555"), scheduler);
        return new SnapshotStore(disk, ROOT, ROOT, scheduler, () -> Instant.parse("2026-11-22T10:00:00Z"), log);
    }

    private static MemoryDisk newDisk() {
        MemoryDisk disk = new MemoryDisk();
        disk.place(FilePath.of("sm/shared"), SHARED);
        for (int i = 1; i <= 3; i++) {
            disk.place(FilePath.of("sm/own" + i), bytes(100, 10 + i));
        }
        return disk;
    }

    private static OwnFile own(String name) {
        return new OwnFile(name, ROOT.resolve("sm").resolve(name), null);
    }

    private static SnapshotFile file(String name, byte[] content) {
        return new SnapshotFile(name, digests(content).whole(), content.length, null);
    }

    private void live(SnapshotStore store) throws StorageException, InterruptedException {
        for (int i = 1; i <= 3; i++) {
            store.add(new SnapshotId(1, i), List.of(own("shared"), own("own" + i)));
            done = i;
        }
        SnapshotId id = new SnapshotId(1, 9);
        List<SnapshotFile> files = List.of(file("d/received", RECEIVED), file("shared", SHARED), file("small", SMALL));
        byte[] list = SnapshotList.of(id, files).toBytes();
        receive(store, list);
        assertThat(store.begin(id, file("list", list).entry())).hasSize(3);
        receive(store, RECEIVED);
        done = 4;
        receive(store, SMALL);
        store.complete(id, files, ROOT.resolve("new"));
        done = 5;
    }

    private static void receive(SnapshotStore store, byte[] content) throws StorageException {
        if (store.has(file("f", content).entry())) {
            return;
        }
        PartialFile file = store.receive(file("f", content).entry());
        ByteBuffer here = ByteBuffer.allocate((int) file.length());
        while (here.hasRemaining() && file.read(here, here.position()) > 0) {}
        PrefixHasher hasher = new PrefixHasher();
        hasher.update(here.flip());
        if (!hasher.digestSoFar().equals(digests(content).whole())) {
            file.truncate(0);
            file.append(ByteBuffer.wrap(content));
        }
        store.finish(file, digests(content));
    }

    @ParameterizedTest
    @EnumSource(Crash.class)
    void everyCrashLeavesWholeSnapshotsAndNoGarbage(Crash crash) throws Exception {
        MemoryDisk whole = newDisk();
        live(open(whole));
        int steps = whole.steps().size();
        assertThat(steps).isGreaterThan(60);
        List<String> left = everything(whole);

        for (int step = 1; step <= steps; step++) {
            MemoryDisk disk = newDisk();
            disk.crashAtStep(step);
            done = 0;
            try {
                live(open(disk));
            } catch (SimulatedCrash e) {
                assertThat(done).isLessThan(6);
            }
            MemoryDisk after = crash.of(disk);
            String when = crash + " at step " + step + " of " + steps;
            SnapshotStore store = open(after);
            assertOffered(store, when);
            if (done == 4 && crash == Crash.KILL) {
                assertThat(store.has(file("f", RECEIVED).entry())).as(when).isTrue();
            }
            if (done == 5) {
                assertThat(after.bytes("new/d/received")).as(when).isEqualTo(RECEIVED);
            }
            live(store);
            assertThat(everything(after)).as(when).isEqualTo(left);
            store.close();
        }
    }

    private void assertOffered(SnapshotStore store, String when) throws StorageException {
        List<SnapshotOffer> offers = store.offered(NodeId.of("peer"), null);
        long newest = offers.isEmpty() ? 0 : offers.get(0).id().index();
        assertThat(newest).as(when).isGreaterThanOrEqualTo(done == 5 ? 9 : Math.min(done, 3));
        for (SnapshotOffer offer : offers) {
            SnapshotList list = SnapshotList.parse(read(store, offer.list(), offer.listBytes()));
            for (SnapshotFile file : list.files()) {
                assertThat(StoreFixture.digests(read(store, file.sha256(), file.sizeBytes()))
                                .whole())
                        .as(when + ": " + file.name())
                        .isEqualTo(file.sha256());
            }
        }
    }

    private static byte[] read(SnapshotStore store, Sha256 sha256, long size) throws StorageException {
        if (store.open(FilePath.of("f"), sha256, size) instanceof FileSource.Opening.Opened opened) {
            try (OpenFile file = opened.file()) {
                ByteBuffer all = ByteBuffer.allocate((int) size);
                while (all.hasRemaining() && file.read(all, all.position()) > 0) {}
                return all.array();
            }
        }
        return new byte[0];
    }

    private static List<String> everything(MemoryDisk disk) {
        List<String> all = new ArrayList<>();
        for (String directory : List.of("files", "partial", "lists", "digests")) {
            // Without the modification times of received files.
            disk.ownNames(directory).forEach(name -> all.add(directory + "/" + name.replaceFirst("^(.{64})-.*", "$1")));
        }
        return all;
    }
}
