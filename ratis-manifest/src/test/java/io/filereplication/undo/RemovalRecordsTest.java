package io.filereplication.undo;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.Names;
import io.filereplication.log.NodeLog;
import io.filereplication.manifest.Change;
import io.filereplication.manifest.LogEntries;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.Session;
import io.filereplication.testing.Tier;
import io.filereplication.time.ManualScheduler;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The records of one member, with a real manifest, a fake disk and virtual time. */
class RemovalRecordsTest {
    private static final GroupId GROUP = GroupId.of("02511d47-d67c-49a3-9011-abb3109a44c1");
    private static final NodeId WRITER = NodeId.of("n1");
    private static final Instant NOON = Instant.parse("2026-03-01T12:00:00Z");

    private final World world = new World();

    /** A log, and a member that applies it while it is up and connected. */
    private static final class World {
        final List<ByteString> log = new ArrayList<>();
        Manifest leader = new Manifest(GROUP);
        MemoryDisk disk = new MemoryDisk();
        byte[] snapshot = new byte[0];
        RemovalRecords.Limits limits = new RemovalRecords.Limits(Duration.ofDays(1), 0);
        boolean isTrusted = true;
        boolean isSnapshotOnApplyThread;
        boolean isUp;
        boolean isConnected = true;
        /** The process does nothing. */
        boolean isSuspended;
        /** After a suspension, the member believes that it has a leader until it is connected again. */
        boolean isMisled;

        final List<CompletableFuture<Void>> barriers = new ArrayList<>();
        long trueMillis;
        long clockOffset;
        long heardMillis;

        Manifest manifest = leader;
        ManualScheduler scheduler = new ManualScheduler();
        RemovalRecords records = newRecords();

        World() {
            try {
                disk.makeDirectory(Names.OWN);
                disk.sync("");
            } catch (StorageException e) {
                throw new AssertionError(e);
            }
            bootstrap(1);
            start();
            pass(10);
        }

        void bootstrap(long history) {
            log.clear();
            leader = new Manifest(GROUP);
            append(LogEntries.open(WRITER, new UUID(history, history), Session.NONE));
            commit(List.of(), 2);
        }

        Instant clock() {
            return NOON.plusMillis(trueMillis + clockOffset);
        }

        private RemovalRecords newRecords() {
            return new RemovalRecords(
                    manifest, disk, limits, () -> isTrusted, scheduler, this::clock, NodeLog.of(GROUP, () -> 0));
        }

        void start() {
            manifest = new Manifest(GROUP);
            scheduler = new ManualScheduler();
            records = newRecords();
            records.subscribe(isSnapshotOnApplyThread, () -> {
                throw new CancellationException();
            });
            if (snapshot.length > 0) {
                load(snapshot);
            }
            isUp = true;
            isConnected = true;
            catchUp();
            records.opened();
        }

        void load(byte[] bytes) {
            try {
                manifest.loadSnapshot(new ByteArrayInputStream(bytes));
                snapshot = bytes;
            } catch (IOException e) {
                throw new AssertionError(e);
            }
        }

        void takeSnapshot() throws IOException {
            snapshot = snapshotOf(manifest);
        }

        void stop() {
            records.close();
            isUp = false;
        }

        void crash(MemoryDisk left) {
            disk = left;
            isUp = false;
        }

        void catchUp() {
            for (long index = manifest.appliedIndex() + 1; isUp && isConnected && index < log.size(); index++) {
                var _ = manifest.apply(index, log.get((int) index));
            }
            if (isConnected) {
                isMisled = false;
                barriers.forEach(barrier -> barrier.complete(null));
                barriers.clear();
            }
        }

        CompletableFuture<Void> barrier() {
            CompletableFuture<Void> barrier = new CompletableFuture<>();
            barriers.add(barrier);
            catchUp();
            return barrier;
        }

        void suspend() {
            isSuspended = true;
            isConnected = false;
        }

        void resume() {
            isSuspended = false;
            isMisled = true;
        }

        void connect() {
            isConnected = true;
            catchUp();
        }

        private void append(ByteString entry) {
            var _ = leader.apply(log.size(), entry);
            log.add(entry);
            catchUp();
        }

        void commit(List<Change> changes, int enablesFormat) {
            Session session = Objects.requireNonNull(leader.session(WRITER));
            List<LogEntries.Encoded> encoded =
                    changes.stream().map(LogEntries::encode).toList();
            append(LogEntries.changes(WRITER, session.epoch(), session.sequence() + 1, encoded, 0, enablesFormat));
        }

        Change change(List<String> deletes, Change.Put... puts) {
            return new Change(
                    leader.round(),
                    deletes.stream()
                            .map(path -> new Change.Delete(FilePath.of(path), null))
                            .toList(),
                    List.of(puts),
                    ByteString.EMPTY);
        }

        Change.Put putOf(String path, String text) {
            return putOf(path, text, Attributes.NONE);
        }

        Change.Put putOf(String path, String text, Attributes attributes) {
            Sha256 sha256 = Sha256.of(Sha256.newDigest().digest(text.getBytes(StandardCharsets.UTF_8)));
            return new Change.Put(FilePath.of(path), sha256, 1, clock(), attributes, null, true);
        }

        void put(String path, String text) {
            commit(List.of(change(List.of(), putOf(path, text))), 0);
            pass(1);
        }

        void put(String path, String text, String version) {
            commit(List.of(change(List.of(), putOf(path, text, version(version)))), 0);
            pass(1);
        }

        void pass(long millis) {
            for (long left = millis; left > 0; ) {
                long step = Math.min(left, 25 - trueMillis % 25);
                left -= step;
                trueMillis += step;
                scheduler.skip(Duration.ofMillis(step));
                heardMillis = isConnected || isMisled ? trueMillis : heardMillis;
                if (isSuspended) {
                    continue;
                }
                if (isUp && trueMillis % 1_000 == 0) {
                    Duration silence = Duration.ofMillis(trueMillis - heardMillis);
                    records.poll(manifest.appliedIndex(), silence, silence.toMillis() <= 1_000, this::barrier);
                }
                if (isUp) {
                    scheduler.runAll();
                }
            }
        }

        /** Runs the next write before it is due. */
        void writeBlock() {
            scheduler.fireTimers();
            scheduler.runReady();
        }

        /** Returns a time between two changes. */
        Instant moment() {
            pass(1);
            Instant time = clock();
            pass(1);
            return time;
        }

        /** {@code found} gets the first record of each path. */
        Optional<String> asOf(Instant time, @Nullable Instant until, Map<FilePath, FileEntry> found) throws Exception {
            return records.forEachAsOf(time, until, (removal, _) -> {
                        FileEntry first = found.computeIfAbsent(removal.entry().path(), _ -> removal.entry());
                        assertThat(removal.entry().version()).isEqualTo(first.version());
                    })
                    .doubt();
        }

        boolean hasAttributes(Instant time) throws Exception {
            return records.forEachAsOf(time, null, (_, _) -> {}).hasAttributes();
        }

        Optional<String> doubt(Instant time) throws Exception {
            return asOf(time, null, new HashMap<>());
        }

        List<String> removals() throws Exception {
            List<String> all = new ArrayList<>();
            records.forEach((removal, at) -> all.add(removal.entry().path() + " " + removal.cause()));
            return all;
        }

        long storedBytes() throws StorageException {
            long bytes = 0;
            for (String name : disk.list(Names.REMOVALS)) {
                bytes += Objects.requireNonNull(disk.bytes(Names.REMOVALS + "/" + name)).length;
            }
            return bytes;
        }
    }

    private static Attributes version(String version) {
        return Attributes.of(Map.of("version", version));
    }

    private static byte[] snapshotOf(Manifest manifest) throws IOException {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        manifest.writeSnapshot(out);
        return out.toByteArray();
    }

    /** A random history. It knows the files of each moment, and whether the member must know them too. */
    private static final class History {
        final World world = new World();
        final Random random;
        final List<Moment> moments = new ArrayList<>();
        long settledAt;

        long durableAt;
        long writtenAt;
        long cutOffAt;
        /** The records begin again by this time. */
        long gapUntil;

        boolean hasLostStep;
        int answers;

        private static final class Moment {
            final long trueMillis;
            final Instant time;
            final List<FileEntry> files;
            boolean isKnown;

            Moment(long trueMillis, Instant time, List<FileEntry> files) {
                this.trueMillis = trueMillis;
                this.time = time;
                this.files = files;
            }
        }

        History(long seed) {
            random = new Random(seed);
            world.pass(1_100);
        }

        void step() throws Exception {
            int choice = random.nextInt(100);
            if (choice < 45) {
                write();
            } else if (choice < 65) {
                Instant time = world.moment();
                Moment moment =
                        new Moment(world.trueMillis, time, world.leader.list("").entries());
                moment.isKnown = world.isUp && world.isConnected && world.trueMillis > settledAt;
                moments.add(moment);
            } else if (choice < 75) {
                world.pass(random.nextInt(1_500));
            } else if (!world.isUp) {
                world.start();
            } else if (world.isSuspended) {
                resume();
            } else if (!world.isConnected) {
                reconnect();
            } else if (choice < 90) {
                restore();
            } else {
                disturb();
            }
        }

        private String anyPath() {
            return "p" + random.nextInt(4);
        }

        /** There are few contents and attributes, so many puts are renewals, and both return to their paths. */
        private void write() {
            List<Change> changes = new ArrayList<>();
            for (int left = 1 + random.nextInt(2); left > 0; left--) {
                String path = anyPath();
                FileEntry source = world.leader.get(FilePath.of(anyPath()));
                int kind = random.nextInt(6);
                if (kind == 0) {
                    changes.add(world.change(List.of(path)));
                } else if (kind == 1 && source != null && !source.path().value().equals(path)) {
                    changes.add(world.change(List.of(source.path().value()), again(source, FilePath.of(path))));
                } else {
                    changes.add(world.change(
                            List.of(), world.putOf(path, "c" + random.nextInt(3), version("v" + random.nextInt(2)))));
                }
            }
            List<FileEntry> before = world.leader.list("").entries();
            world.commit(changes, 0);
            if (world.isUp && world.isConnected && random.nextBoolean()) {
                boolean hasChanged = world.leader.list("").entries().stream()
                        .anyMatch(now -> before.stream()
                                .noneMatch(old -> old.contentLsn().equals(now.contentLsn())
                                        && old.attributes().equals(now.attributes())));
                long at = world.trueMillis;
                world.pass(1_100);
                writtenAt = hasChanged ? at : writtenAt;
            }
        }

        private static Change.Put again(FileEntry entry, FilePath path) {
            return new Change.Put(path, entry.sha256(), 1, entry.createdAt(), entry.attributes(), null);
        }

        private void forgetAfter(long trueMillis) {
            moments.forEach(moment -> moment.isKnown &= moment.trueMillis <= trueMillis);
        }

        private void disturb() throws IOException {
            switch (random.nextInt(8)) {
                case 0, 1 -> {
                    world.stop();
                    durableAt = writtenAt = world.trueMillis;
                }
                case 2 -> {
                    world.crash(world.disk.kill());
                    forgetAfter(writtenAt);
                }
                case 3 -> {
                    world.crash(world.disk.losePower(random));
                    forgetAfter(durableAt);
                    writtenAt = durableAt;
                }
                case 4 -> {
                    world.isConnected = false;
                    cutOffAt = world.trueMillis;
                    forgetAfter(cutOffAt - 2_000); // the last poll that has confirmed the member
                }
                case 5 -> {
                    world.takeSnapshot();
                    durableAt = writtenAt = world.trueMillis;
                }
                case 6 -> {
                    world.suspend();
                    cutOffAt = world.trueMillis;
                    forgetAfter(cutOffAt - 2_000);
                }
                default -> stepClock();
            }
        }

        /** A shorter suspension is within the lag that a current member may have. */
        private void resume() {
            world.pass(Math.max(0, cutOffAt + 2_100 - world.trueMillis));
            world.resume();
            world.pass(random.nextInt(3_000));
        }

        private void stepClock() throws IOException {
            long step = random.nextInt(1_500, 5_000);
            hasLostStep |= world.trueMillis <= gapUntil;
            world.clockOffset += random.nextBoolean() ? step : -step;
            world.takeSnapshot();
            forgetAfter(-1);
            settledAt = Math.max(settledAt, world.trueMillis + 3_000) + step;
        }

        private void reconnect() throws IOException {
            world.pass(Math.max(0, cutOffAt + 4_000 - world.trueMillis));
            if (random.nextInt(3) == 0) {
                world.load(snapshotOf(world.leader));
                gapUntil = world.trueMillis + 3_000;
                hasLostStep |= world.clockOffset != 0;
                forgetAfter(-1);
            }
            world.isConnected = true;
            world.catchUp();
            settledAt = Math.max(settledAt, world.trueMillis + 3_000);
            if (random.nextBoolean()) {
                world.pass(3_000);
            }
        }

        private void restore() throws Exception {
            Moment moment = moments.isEmpty() ? null : moments.get(random.nextInt(moments.size()));
            if (moment == null || moment.time.isAfter(world.clock())) {
                return;
            }
            if (hasLostStep && moment.trueMillis <= gapUntil) {
                return; // The member takes such a time for the later one with the same reading.
            }
            Map<FilePath, FileEntry> found = new HashMap<>();
            Optional<String> doubt = world.asOf(moment.time, null, found);
            if (doubt.isPresent()) {
                assertThat(moment.isKnown).as(doubt.get()).isFalse();
                return;
            }
            answers++;
            Change.Put[] puts = found.values().stream()
                    .map(entry -> again(entry, entry.path()))
                    .toArray(Change.Put[]::new);
            world.commit(List.of(world.change(List.of(), puts)), 0);
            assertThat(moment.files).extracting(FileEntry::path).containsAll(found.keySet());
            for (FileEntry file : moment.files) {
                assertThat(world.leader.get(file.path()))
                        .as("%s", file)
                        .matches(now -> now != null
                                && now.hasContentOf(file)
                                && now.attributes().equals(file.attributes()));
            }
        }
    }

    @Test
    @Tag("slow")
    void aRandomHistoryGivesTheFilesOfAMomentOrADoubtThatHasAReason() {
        int seeds = Tier.choose(100, 500);
        int answers = 0;
        for (int seed = 0; seed < seeds; seed++) {
            History history = new History(seed);
            try {
                for (int step = 0; step < 150; step++) {
                    history.step();
                }
            } catch (AssertionError | Exception e) {
                throw new AssertionError("seed " + seed, e);
            }
            answers += history.answers;
        }
        assertThat(answers).isGreaterThan(4 * seeds);
    }

    @Test
    void aReplayCompletesTheRecordsWithoutRepeatingAny() throws Exception {
        Instant time = world.moment();
        world.put("a", "1");
        world.put("a", "2");
        world.pass(1_100);
        FileEntry moved = Objects.requireNonNull(world.leader.get(FilePath.of("a")));
        world.commit(List.of(world.change(List.of("a"), History.again(moved, FilePath.of("b")))), 0);
        world.crash(world.disk.kill());
        world.commit(List.of(world.change(List.of("b"))), 0);
        world.start();

        assertThat(world.removals()).containsExactly("a REPLACED", "a RELABELED", "b DELETED");
        assertThat(world.doubt(time)).isEmpty();
    }

    @Test
    void anUpperBoundIsInDoubtWhileTheMemberWasDown() throws Exception {
        world.put("early", "good");
        Instant time = world.moment();
        Instant until = world.clock();
        world.put("early", "wrong");
        world.stop();
        world.put("early", "missed");
        Instant down = world.moment();
        world.start();

        Map<FilePath, FileEntry> found = new HashMap<>();
        assertThat(world.asOf(time, until, found)).isEmpty();
        assertThat(found).containsOnlyKeys(FilePath.of("early"));
        assertThat(world.asOf(time, down, new HashMap<>())).get().asString().contains("not current");
    }

    @Test
    void aMemberThatAppliesSlowlyIsNotCurrent() throws Exception {
        world.put("a", "1");
        world.isConnected = false;
        world.put("a", "2");
        Instant time = world.moment();
        for (int poll = 0; poll < 2; poll++) {
            world.records.poll(world.leader.appliedIndex(), Duration.ZERO, true, world::barrier);
        }
        world.isConnected = true;
        world.catchUp();

        assertThat(world.doubt(time)).get().asString().contains("not current");
    }

    @Test
    void aSuspendedLeaderIsNotCurrentUntilItHasAppliedWhatItMissed() throws Exception {
        world.put("a", "1");
        world.suspend();
        world.pass(5_000);
        world.put("a", "2");
        Instant suspended = world.moment();
        world.resume();
        world.pass(3_000);
        assertThat(world.barriers).hasSize(1);
        world.barriers.removeFirst().completeExceptionally(new IOException("no quorum"));
        world.pass(3_000);
        world.connect();
        world.pass(2_000);
        Instant later = world.moment();
        world.put("a", "3");

        assertThat(world.doubt(suspended)).get().asString().contains("not current");
        assertThat(world.doubt(later)).isEmpty();
    }

    @Test
    void onlyARenewalWithOtherAttributesIsRecorded() throws Exception {
        world.put("a", "1", "v1");
        world.pass(1_100);
        long bytes = world.storedBytes();
        world.put("a", "1", "v1");
        world.pass(1_100);
        assertThat(world.storedBytes()).isEqualTo(bytes);

        world.put("a", "1", "v2");
        assertThat(world.removals()).containsExactly("a RELABELED");
    }

    @Test
    void noTimeLiesBetweenTheRecordsOfOneChange() throws Exception {
        world.put("pointer", "", "v1");
        world.put("v1", "1");
        Instant time = world.clock().plusMillis(1);
        world.manifest.addListener(new ManifestListener() {
            @Override
            public void relabeled(Lsn at, List<FileEntry> before) {
                world.clockOffset += 2;
            }

            @Override
            public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {}

            @Override
            public void replaced() {}
        });
        world.commit(List.of(world.change(List.of("v1"), world.putOf("pointer", "", version("v2")))), 0);

        Map<FilePath, FileEntry> found = new HashMap<>();
        assertThat(world.asOf(time, null, found)).isEmpty();
        assertThat(found).isEmpty();
    }

    @Test
    void aFullDiskDelaysTheRecordsAndLosesThemOnlyBehindASnapshot() throws Exception {
        world.put("a", "1");
        Instant time = world.moment();
        world.pass(1_100);
        world.disk.failWhen(StorageException.Kind.NO_ROOM, step -> step.startsWith("write"));
        world.put("a", "2");
        world.pass(2_000);
        assertThat(world.removals()).containsExactly("a REPLACED");

        world.disk.failWhen(StorageException.Kind.NO_ROOM, step -> false);
        world.pass(2_000);
        world.takeSnapshot();
        world.crash(world.disk.losePower());
        world.start();
        assertThat(world.removals()).containsExactly("a REPLACED");

        world.disk.failWhen(StorageException.Kind.NO_ROOM, step -> step.startsWith("write"));
        world.put("a", "3");
        world.takeSnapshot();
        world.crash(world.disk.kill());
        world.start();
        assertThat(world.doubt(time)).get().asString().contains("complete only after");
    }

    /** The same happens after a build without records has run here. */
    @Test
    void aSnapshotBeyondTheRecordsEndsThemAndTheReplayAfterItIsNotRecorded() throws Exception {
        world.put("a", "1");
        Instant time = world.moment();
        world.stop();
        world.put("a", "2");
        world.snapshot = snapshotOf(world.leader);
        world.put("a", "3");
        world.start();

        assertThat(world.doubt(time)).get().asString().contains("complete only after");
        assertThat(world.removals()).isEmpty();
    }

    @Test
    void noSnapshotCoversAChangeAfterTheClose() throws Exception {
        world.records.close();
        world.manifest.advanceTo(world.log.size());
        world.log.add(ByteString.EMPTY);
        world.takeSnapshot();

        world.put("a", "1");

        assertThatThrownBy(world::takeSnapshot).isInstanceOf(CancellationException.class);
    }

    @Test
    void aSnapshotOnTheApplyThreadLeavesTheDiskToTheWorker() throws Exception {
        world.stop();
        world.isSnapshotOnApplyThread = true;
        world.start();
        world.put("a", "1");
        Instant time = world.moment();
        world.put("a", "2");
        List<String> steps = new ArrayList<>();
        world.disk.failWhen(StorageException.Kind.NO_ROOM, step -> !steps.add(step));

        world.takeSnapshot();
        assertThat(steps).isEmpty();

        world.scheduler.runReady();
        world.crash(world.disk.losePower());
        world.start();
        assertThat(world.doubt(time)).isEmpty();
        assertThat(world.removals()).containsExactly("a REPLACED");
    }

    @Test
    void theRecordsOfAnotherLogAreDeleted() throws Exception {
        for (long history : new long[] {1, 2}) {
            IntStream.range(0, 5).forEach(version -> world.put("a", "v" + version));
            world.stop();
            world.bootstrap(history);
            // The same history is shorter now, and the other one is longer.
            IntStream.range(0, history == 1 ? 0 : 20).forEach(version -> world.put("b", "v" + version));
            world.start();

            assertThat(world.removals()).isEmpty();
        }
        world.put("b", "last");
        assertThat(world.removals()).hasSize(1);

        world.isTrusted = false;
        assertThat(world.removals()).isEmpty();
        world.pass(2_000);
        assertThat(world.storedBytes()).isZero();
    }

    @Test
    void recordsExpireWithTheTrashAndLaterTimesStayKnown() throws Exception {
        world.stop();
        world.limits = new RemovalRecords.Limits(Duration.ofMinutes(5), 0);
        world.start();
        world.put("a", "1");
        Instant old = world.moment();
        world.put("a", "2");
        world.pass(Duration.ofMinutes(4).toMillis());
        assertThat(world.removals()).hasSize(1);
        Instant recent = world.moment();
        world.pass(Duration.ofMinutes(3).toMillis());
        assertThat(world.removals()).isEmpty();
        world.put("a", "3");

        Map<FilePath, FileEntry> found = new HashMap<>();
        assertThat(world.asOf(recent, null, found)).isEmpty();
        assertThat(found).hasSize(1);
        assertThat(world.doubt(old)).isPresent();
    }

    @Test
    void theSizeIsBounded() throws Exception {
        Instant early = world.moment();
        Instant late = early;
        for (int version = 0; version < 60; version++) {
            late = world.moment();
            String text = "v" + version;
            Change.Put[] puts = IntStream.range(0, 500)
                    .mapToObj(file -> world.putOf("directory/file-" + file, text))
                    .toArray(Change.Put[]::new);
            world.commit(List.of(world.change(List.of(), puts)), 0);
            world.pass(1_100);
        }

        assertThat(world.storedBytes()).isBetween(800_000L, 1L << 20);
        assertThat(world.doubt(early)).isPresent();
        assertThat(world.doubt(late)).isEmpty();
    }

    /** Half an hour stands for a day, in a trash that is as much smaller. The snapshots must not add a second timer. */
    @Test
    void aDayOfTwentyPutsASecondFitsOnAVolumeOfTenGiB() throws Exception {
        Duration time = Duration.ofMinutes(30);
        long trashBytes = (10L << 30) / 10 / Duration.ofDays(1).dividedBy(time);
        world.stop();
        world.limits = new RemovalRecords.Limits(time, trashBytes);
        world.start();
        Instant first = world.moment();
        int puts = (int) time.toSeconds() * 20;
        for (int put = 0; put < puts; put++) {
            world.put("file-" + put, "1");
            world.pass(49);
            if (put < 200 && put % 7 == 0) {
                world.takeSnapshot();
            }
        }
        world.stop();

        RecordFiles stored = new RecordFiles(world.disk, time, trashBytes);
        var _ = stored.load();
        List<AppliedChange> changes = new ArrayList<>();
        try (RecordFiles.Reading reading = stored.read()) {
            var _ = reading.forEach(changes::add);
        }
        assertThat(changes.size()).isEqualTo(puts);
        world.start();
        assertThat(world.doubt(first)).isEmpty();
    }

    @Test
    void aKillBeforeTheFirstSecondIsOverKeepsTheBeginningOfTheRecords() throws Exception {
        world.put("a", "1");
        world.put("a", "2");
        world.pass(100);
        world.crash(world.disk.kill());
        world.start();

        assertThat(world.removals()).containsExactly("a REPLACED");
    }

    /** No replay repeats a step. */
    @Test
    void aKillSoonAfterAStepOfTheClockKeepsTheStep() throws Exception {
        world.pass(2_100);
        Instant skipped = world.clock().plusSeconds(30);
        world.clockOffset += 60_000;
        world.put("a", "1");
        world.pass(100);
        world.crash(world.disk.kill());
        world.start();

        assertThat(world.doubt(skipped)).get().asString().contains("clock has stepped");
    }

    /** The queue has a limit, which a mass delete could pass within a second. */
    @Test
    void aFullBlockDoesNotWaitForTheNextSecond() throws Exception {
        List<String> paths = IntStream.range(0, Change.MAX_OPERATIONS)
                .mapToObj(file -> "file-" + file)
                .toList();
        Change.Put[] puts = paths.stream().map(path -> world.putOf(path, "1")).toArray(Change.Put[]::new);
        world.commit(List.of(world.change(List.of(), puts)), 0);
        world.pass(2_100);
        long before = world.storedBytes();

        world.commit(List.of(world.change(paths)), 0);
        world.pass(100);

        assertThat(world.storedBytes()).isGreaterThan(before);
    }

    @Test
    void damagedRecordsFailOneReadAndBeginAgain() throws Exception {
        world.put("a", "1");
        Instant time = world.moment();
        world.put("a", "2");
        world.pass(1_100);
        world.disk.rot(Names.REMOVALS + "/1", 120);

        assertThatThrownBy(world::removals).hasMessageContaining("damaged");
        world.pass(2_000);
        assertThat(world.doubt(time)).get().asString().contains("complete only after");
    }

    @Test
    void theRecordsOfRelease2TellContentsButNoAttributes() throws Exception {
        world.put("a", "1");
        Instant old = world.clock();
        world.put("a", "2");
        world.stop();
        try (Disk.Writer out = world.disk.write(Names.REMOVALS + "/1")) {
            out.truncate(0);
            out.write(
                    ByteBuffer.wrap(HexFormat.of()
                            .parseHex(
                                    "0000002943abea5d010000000000000001000000000000000100000000000000010000019ca9450a00000001"
                                            + "9ca9450a00000000454ffc126e010000000000000001000000000000000100000000000000020000019ca945"
                                            + "0a0a0000019ca9450a0b00000000000000020000019ca9450a0a0000019ca9450a0a00000000000000897cf9"
                                            + "f4da010000000000000001000000000000000100000000000000030000019ca9450a0b0000019ca9450a0c00"
                                            + "000000000000030000019ca9450a0b0000019ca9450a0b00000001010001616b86b273ff34fce19d6b804eff"
                                            + "5a3f5747ada4eaa22f1d49c01e52ddb7875b4b00000000000000010000000000000002000000000000019ca9"
                                            + "450a0a026e310000000029d79dad97010000000000000001000000000000000100000000000000030000019c"
                                            + "a9450a0c0000019ca9450a0c")),
                    0);
        }
        world.start();
        Instant upgraded = world.moment();
        world.put("a", "2", "v2");
        world.pass(1_100);

        Map<FilePath, FileEntry> found = new HashMap<>();
        assertThat(world.asOf(old, null, found)).isEmpty();
        assertThat(found.values())
                .extracting(FileEntry::sha256)
                .containsExactly(world.putOf("a", "1").sha256());
        assertThat(world.hasAttributes(old)).isFalse();
        assertThat(world.hasAttributes(upgraded)).isTrue();
    }

    @Test
    void theStoredFormatStays() {
        world.put("a", "1", "v1");
        world.writeBlock();
        world.put("a", "1", "v2");
        world.writeBlock();
        world.put("a", "2");
        world.writeBlock();
        world.stop();

        assertThat(HexFormat.of().formatHex(world.disk.bytes(Names.REMOVALS + "/1")))
                .isEqualTo("00000045b6d68614010000000000000001000000000000000100000000000000010000019ca9450a00000001"
                        + "9ca9450a00fffffffffffffffe000000000000000000000000000000000000000000000061942abfee010000"
                        + "000000000001000000000000000100000000000000020000019ca9450a0a0000019ca9450a0bffffffffffff"
                        + "fffe000000000000000000000000000000000000000000000000000000020000019ca9450a0a0000019ca945"
                        + "0a0a00000000000000b1bb7cd770010000000000000001000000000000000100000000000000030000019ca9"
                        + "450a0b0000019ca9450a0cfffffffffffffffe00000000000000000000000000000000000000000000000000"
                        + "0000030000019ca9450a0b0000019ca9450a0b00000001020001616b86b273ff34fce19d6b804eff5a3f5747"
                        + "ada4eaa22f1d49c01e52ddb7875b4b00000000000000010000000000000002000000000000019ca9450a0a02"
                        + "6e31010776657273696f6e00027631000000b12d9a929a010000000000000001000000000000000100000000"
                        + "000000040000019ca9450a0c0000019ca9450a0dfffffffffffffffe00000000000000000000000000000000"
                        + "0000000000000000000000040000019ca9450a0c0000019ca9450a0c00000001010001616b86b273ff34fce1"
                        + "9d6b804eff5a3f5747ada4eaa22f1d49c01e52ddb7875b4b0000000000000001000000000000000200000000"
                        + "0000019ca9450a0b026e31010776657273696f6e0002763200000045085bc233010000000000000001000000"
                        + "000000000100000000000000040000019ca9450a0d0000019ca9450a0dfffffffffffffffe00000000000000"
                        + "00000000000000000000000000");
    }
}
