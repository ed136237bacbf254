package io.filereplication.snapshot;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.SnapshotId;
import io.filereplication.SnapshotOffer;
import io.filereplication.fetch.FetchException;
import io.filereplication.log.NodeLog;
import io.filereplication.time.ManualScheduler;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A download that orders its snapshot from two members, which write checkpoints on demand. */
final class CheckpointSourceTest {
    private static final NodeId SELF = NodeId.of("self");
    private static final NodeId A = NodeId.of("a");
    private static final NodeId B = NodeId.of("b");
    private static final int MIB = 1 << 20;
    private static final InstantSource CLOCK = () -> Instant.parse("2100-01-01T00:00:00Z");
    private static final Map<String, byte[]> FILES = Map.of("db/1", bytes(2 * MIB + 5, 1), "db/2", bytes(MIB, 2));

    private final ManualScheduler scheduler = new ManualScheduler();
    private final NodeLog log = NodeLog.of(SELF, GroupId.of("11111111-2222-3333-4444-555555555555"), scheduler);
    private final FakePeers peers = new FakePeers();
    private final Map<NodeId, Member> members = new HashMap<>();
    /** The members that began a checkpoint, in this order. */
    private final List<NodeId> writers = new ArrayList<>();

    private SnapshotStore store;
    private SnapshotDownload download;
    private OfferFilter filter = (member, offers) -> OfferFilter.Result.accept(offers);

    @TempDir
    Path directory;

    private interface Step {
        void run(Path checkpoint) throws IOException;
    }

    private final class Member implements CheckpointSource.Database {
        final NodeId id;
        final SnapshotStore own;
        final CheckpointSource source;
        long applied = 50;
        String history = "";
        boolean isReceiving;
        Step whileWriting = checkpoint -> {};

        Member(NodeId id) throws Exception {
            this.id = id;
            own = SnapshotStore.open(directory.resolve(id.value()), scheduler, CLOCK, log);
            source = new CheckpointSource(own, this, () -> isReceiving, written(), scheduler, log);
            source.start();
            peers.stores.put(id, own);
            members.put(id, this);
        }

        Path written() {
            return directory.resolve(id.value()).resolve("written");
        }

        @Override
        public long appliedIndex() {
            return applied;
        }

        @Override
        public String history() {
            return history;
        }

        @Override
        public SnapshotId write(Path checkpoint) throws IOException {
            writers.add(id);
            writeAll(checkpoint, FILES);
            whileWriting.run(checkpoint);
            return new SnapshotId(1, applied);
        }
    }

    @BeforeEach
    void start() throws Exception {
        var unusedA = new Member(A);
        var unusedB = new Member(B);
        store = SnapshotStore.open(directory.resolve("self"), scheduler, CLOCK, log);
        download = SnapshotDownload.onDemand(
                new SnapshotDownload.Parts(
                        store,
                        peers,
                        this::offers,
                        (member, offers) -> filter.select(member, offers),
                        target(),
                        scheduler,
                        log),
                () -> List.of(A, B),
                () -> List.of(directory.resolve("missing"), live()));
    }

    private List<SnapshotOffer> offers(NodeId member, @Nullable SnapshotId needed) throws FetchException {
        if (peers.down.contains(member)) {
            throw new FetchException(FetchException.Kind.UNREACHABLE, member + " is down");
        }
        return members.get(member).source.offered(SELF, needed);
    }

    @AfterEach
    void close() {
        store.close();
        peers.stores.values().forEach(SnapshotStore::close);
    }

    private Path live() {
        return directory.resolve("live");
    }

    private Path target() {
        return directory.resolve("self/downloaded");
    }

    private static byte[] bytes(int size, int seed) {
        byte[] bytes = new byte[size];
        new Random(seed).nextBytes(bytes);
        return bytes;
    }

    private static void writeAll(Path in, Map<String, byte[]> files) throws IOException {
        for (Map.Entry<String, byte[]> file : files.entrySet()) {
            Files.createDirectories(in.resolve(file.getKey()).getParent());
            Files.write(in.resolve(file.getKey()), file.getValue());
        }
    }

    private void pass(Duration time) {
        for (long millis = 0; millis < time.toMillis(); millis += 500) {
            scheduler.advance(Duration.ofMillis(500));
            scheduler.runAll();
        }
    }

    private void assertDownloads(long least, long index) {
        download.need(least);
        pass(Duration.ofSeconds(5));
        assertThat(download.ready()).isEqualTo(new SnapshotId(1, index));
        FILES.forEach((name, content) -> assertThat(target().resolve(name)).hasBinaryContent(content));
    }

    @Test
    void onlyOneMemberWritesACheckpointAndOnlyOnAnOrder() {
        members.get(A).source.offered(SELF, new SnapshotId(0, 10));
        pass(Duration.ofSeconds(5));
        assertThat(writers).isEmpty();

        assertDownloads(10, 50);

        assertThat(writers).containsExactly(A);
        assertThat(members.get(A).written()).doesNotExist();
    }

    @Test
    void aCheckpointStaysUntilItsLastReceiverIsDoneOrSilent() {
        assertDownloads(10, 50);
        Member sender = members.get(A);
        assertThat(sender.source.offered(B, new SnapshotId(Long.MAX_VALUE, 20))).isNotEmpty();

        download.forget();
        download.endLease();
        pass(CheckpointSource.INTEREST_TIMEOUT.dividedBy(2));
        assertThat(sender.own.hasSnapshots()).isTrue();

        pass(CheckpointSource.INTEREST_TIMEOUT);
        assertThat(directory.resolve("a/.filereplication/files")).isEmptyDirectory();
        assertThat(writers).containsExactly(A);
    }

    @Test
    void aMemberThatDownloadsKeepsItsStore() {
        assertDownloads(10, 50);
        members.get(A).isReceiving = true;
        download.forget();

        pass(CheckpointSource.INTEREST_TIMEOUT.multipliedBy(2));

        assertThat(members.get(A).own.hasSnapshots()).isTrue();
    }

    @Test
    void aCheckpointThatIsTooOldIsFollowedByANewOne() {
        assertDownloads(10, 50);
        members.get(A).applied = 70;

        assertDownloads(60, 70);
    }

    @Test
    void aMemberThatIsBehindDeclines() {
        members.get(A).applied = 9;

        assertDownloads(10, 50);

        assertThat(writers).containsExactly(B);
    }

    @Test
    void anotherMemberWritesIfTheSenderGoesAwayDuringTheDownload() {
        members.get(B).applied = 60;
        peers.breaksAfter.put(A, 2 * MIB);
        peers.onChunk = () -> peers.down.add(A);

        assertDownloads(10, 60);

        assertThat(writers).containsExactly(A, B);
        assertThat(peers.sentBytes).as("no byte twice").isLessThan(3 * MIB + 1_000);
    }

    @Test
    void anotherMemberWritesIfTheOffersOfTheFirstAreRejected() {
        filter = (member, offers) -> member.equals(A)
                ? OfferFilter.Result.reject("belongs to another history")
                : OfferFilter.Result.accept(offers);
        members.get(B).applied = 60;

        assertDownloads(10, 60);
    }

    @Test
    void aFailedCheckpointIsDeletedAndAnotherMemberWrites() {
        assertFirstCheckpointIsNotOffered(checkpoint -> {
            throw new IllegalStateException("expected by the test");
        });
    }

    @Test
    void aCheckpointWithASymbolicLinkIsNotOffered() {
        assertFirstCheckpointIsNotOffered(
                checkpoint -> Files.createSymbolicLink(checkpoint.resolve("link"), checkpoint.resolve("db/1")));
    }

    @Test
    void aCheckpointWithoutTheAppliedEntriesIsNotOffered() {
        assertFirstCheckpointIsNotOffered(checkpoint -> members.get(A).applied = 9);
    }

    @Test
    void aCheckpointIsNotOfferedIfTheHistoryChangesMeanwhile() {
        assertFirstCheckpointIsNotOffered(checkpoint -> members.get(A).history = "another");
    }

    private void assertFirstCheckpointIsNotOffered(Step whileWriting) {
        members.get(A).whileWriting = whileWriting;
        members.get(B).applied = 60;

        assertDownloads(10, 60);

        assertThat(writers).containsExactly(A, B);
        assertThat(members.get(A).own.hasSnapshots()).isFalse();
        assertThat(members.get(A).written()).doesNotExist();
    }

    @Test
    void aRestartKeepsACompleteCheckpointForAWhileAndDeletesAnIncompleteOne() throws Exception {
        assertDownloads(10, 50);
        download.forget();
        members.get(A).isReceiving = true; // The former process must not sweep.
        members.get(A).own.close();
        writeAll(members.get(A).written(), FILES);

        Member restarted = new Member(A);

        assertThat(restarted.written()).doesNotExist();
        pass(CheckpointSource.RESTART_TIMEOUT.dividedBy(2));
        assertThat(restarted.own.hasSnapshots()).isTrue();
        pass(CheckpointSource.RESTART_TIMEOUT);
        assertThat(restarted.own.hasSnapshots()).isFalse();
    }

    @Test
    void localFilesAreCopiedInsteadOfFetchedAndMayChangeAfterwards() throws Exception {
        writeAll(live(), Map.of("other/name", FILES.get("db/1"), "db/2", bytes(MIB, 3)));

        assertDownloads(10, 50);
        Files.write(live().resolve("other/name"), bytes(10, 4));

        assertThat(peers.sentBytes).isBetween((long) MIB, MIB + 1_000L);
        assertThat(target().resolve("db/1")).hasBinaryContent(FILES.get("db/1"));
    }

    @Test
    void aLocalFileThatChangesAfterItWasHashedIsFetched() throws Exception {
        writeAll(live(), Map.of("1", FILES.get("db/1")));
        assertDownloads(10, 50);
        download.forget();
        scheduler.runAll();
        store.changeHistory("");
        Path file = live().resolve("1");
        Files.setLastModifiedTime(file, changeInPlace(file));

        assertDownloads(10, 50);
    }

    /** Returns the former modification time. */
    private static FileTime changeInPlace(Path file) throws IOException {
        FileTime before = Files.getLastModifiedTime(file);
        Files.write(file, bytes((int) Files.size(file), 9));
        return before;
    }
}
