package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static io.filereplication.pull.OneNode.PATH;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileToHold;
import io.filereplication.HoldAnswer;
import io.filereplication.HoldAnswer.State;
import io.filereplication.Lsn;
import io.filereplication.store.LocalFiles;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** A copy with unnoticed damage never takes the place of bytes that a caller has supplied. */
class GoodBytesTest {
    private static final int SMALL = 10;
    private static final int LARGE = (1 << 20) + 1;
    private static final Instant EARLIER = FakeManifest.CREATED.minusMillis(1);
    private static final Duration POLL = Duration.ofMillis(100);
    private static final FilePath OTHER = FilePath.of("other");

    private final OneNode node = new OneNode().started();
    private byte[] content = {};

    @AfterEach
    void leavesNothingOpen() {
        node.close();
    }

    private void publish(FilePath path, int size) {
        content = new byte[size];
        node.fetcher.has(A, content);
        node.manifest.register(path, content, A);
        node.run();
        node.fetcher.asked.clear();
    }

    private void damage(FilePath path, int size, boolean isDeleted) {
        publish(path, size);
        node.files.rot(path);
        if (isDeleted) {
            node.manifest.delete(path);
            node.run();
        }
    }

    private FileToHold file() {
        return new FileToHold(PATH, FakeManifest.digest(content), content.length, Attributes.NONE);
    }

    private FileToHold putAt(Instant time) {
        return new FileToHold(PATH, FakeManifest.digest(content), content.length, Attributes.NONE, false, false, time);
    }

    private void holdNewFile(int size, Instant putAt) {
        publish(FilePath.of("first"), 1); // uses up log index 0, which a held file never has in a real log
        content = new byte[size];
        node.fetcher.has(A, content);
        assertThat(hold(putAt(putAt))).isEqualTo(State.HELD);
        node.fetcher.asked.clear();
    }

    private void damageKeptFile() {
        node.files.disk.rot(
                ".filereplication/kept/" + node.files.disk.ownNames("kept").get(0), 0);
    }

    private HoldAnswer request(FileToHold file) {
        return node.puller.hold(A, List.of(file)).get(0);
    }

    private State hold(FileToHold file) {
        request(file);
        node.run();
        return request(file).state();
    }

    /** Commits the file while its origin can no longer send it, and checks that this node publishes intact bytes. */
    private void assertSurvivesTheOrigin() {
        node.fetcher.lose(A, content);
        FileEntry entry = node.manifest.get(PATH) == null
                ? node.manifest.register(PATH, content, A)
                : node.manifest.registerAgain(PATH, Attributes.NONE);
        node.advance(Duration.ofSeconds(5));
        node.assertHere(entry);
    }

    @ParameterizedTest
    @CsvSource({
        SMALL + ", true, true",
        SMALL + ", true, false",
        LARGE + ", true, true",
        LARGE + ", true, false",
        LARGE + ", false, true",
        LARGE + ", false, false"
    })
    void aHoldRequestFetchesTheFileIfTheLocalCopyIsDamaged(int size, boolean isSamePath, boolean isDeleted) {
        damage(isSamePath ? PATH : OTHER, size, isDeleted);

        assertThat(hold(file())).isEqualTo(State.HELD);

        assertSurvivesTheOrigin();
    }

    @ParameterizedTest
    @CsvSource({"true, true", "true, false", "false, true", "false, false"})
    void aHoldRequestFetchesNothingIfTheLocalCopyIsIntact(boolean isSamePath, boolean isDeleted) {
        FilePath path = isSamePath ? PATH : OTHER;
        publish(path, LARGE);
        if (isDeleted) {
            node.manifest.delete(path);
            node.run();
        }

        assertThat(hold(file())).isEqualTo(State.HELD);

        assertThat(node.fetcher.asked).isEmpty();
        assertSurvivesTheOrigin();
    }

    @Test
    void aHoldRequestFetchesTheFileIfTheLocalCopyIsUnreadable() {
        publish(PATH, LARGE);
        node.files.disk.failReads(PATH.value()::equals);

        hold(file());
        node.advance(Duration.ofSeconds(5));

        assertThat(node.fetcher.asked).isNotEmpty();
    }

    @Test
    void aMoveReusesARegisteredFileWithoutHashingIt() {
        publish(OTHER, LARGE);

        assertThat(request(file().trusting()).state()).isEqualTo(State.HELD);
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aMoveDoesNotReuseTheDamagedCopyOfADeletedFile(boolean isSamePath) {
        damage(isSamePath ? PATH : OTHER, LARGE, true);

        assertThat(hold(file().trusting())).isEqualTo(State.HELD);

        assertSurvivesTheOrigin();
    }

    /** A put might never finish if its file were hashed again in each round, so its retries set the trust flag. */
    @Test
    void aRetryOfAPutSkipsHashingButANewPutHashesTheFileAgain() {
        publish(PATH, LARGE);
        hold(file());
        node.manifest.round(9);
        assertThat(request(file().trusting())).isEqualTo(HoldAnswer.held(9, LARGE));

        node.files.rot(PATH);

        assertThat(hold(file())).isEqualTo(State.HELD);
        assertSurvivesTheOrigin();
    }

    @Test
    void aFileIsHashedAgainWhenAnotherMemberRequestsAHoldOfIt() {
        publish(PATH, LARGE);
        request(file());
        node.run();

        assertThat(node.puller.hold(OneNode.B, List.of(file())).get(0).state()).isEqualTo(State.FETCHING);
    }

    @Test
    void aFileIsHashedAgainIfItsLastHashEndedAfterTheRegistrationOrHasExpired() {
        publish(PATH, LARGE);
        request(file());
        node.manifest.registerAgain(PATH, Attributes.NONE);
        node.run();
        assertThat(request(file()).state()).isEqualTo(State.FETCHING);

        node.advance(Duration.ofHours(2));
        assertThat(request(file()).state()).isEqualTo(State.FETCHING);
    }

    @Test
    void aHoldRequestThatArrivesAfterTheCommitDoesNotLetTheNextPutSkipHashing() {
        publish(PATH, LARGE);
        request(file());
        node.manifest.registerAgain(PATH, Attributes.NONE);
        request(file());
        node.run();

        assertThat(request(file()).state()).isEqualTo(State.FETCHING);
    }

    enum Commit {
        ALONE,
        IN_A_CHANGE,
        IN_A_SNAPSHOT
    }

    private FileEntry commit(Commit how) {
        return switch (how) {
            case ALONE -> node.manifest.register(PATH, content, A);
            case IN_A_CHANGE ->
                node.manifest
                        .change(List.of(PATH.value(), OTHER.value()), content, A, List.of())
                        .get(0);
            case IN_A_SNAPSHOT -> {
                FileEntry entry = FakeManifest.entry(PATH, content, A, new Lsn(50, 0));
                node.manifest.install(50, List.of(entry));
                yield entry;
            }
        };
    }

    @ParameterizedTest
    @CsvSource({
        SMALL + ", ALONE",
        SMALL + ", IN_A_CHANGE",
        SMALL + ", IN_A_SNAPSHOT",
        LARGE + ", ALONE",
        LARGE + ", IN_A_CHANGE",
        LARGE + ", IN_A_SNAPSHOT"
    })
    void bytesLeftByAFailedPutAreVerifiedBeforeALaterCommitPublishesThem(int size, Commit how) {
        holdNewFile(size, EARLIER);
        damageKeptFile();

        commit(how);
        node.advance(Duration.ofSeconds(5));

        node.manifest.all().forEach(node::assertHere);
    }

    @Test
    void aHeldFileIsVerifiedAgainForAPutWithTheSameTimestampFromAnotherOrigin() {
        holdNewFile(SMALL, FakeManifest.CREATED);
        damageKeptFile();

        FileEntry entry = node.manifest.register(PATH, content, OneNode.B);
        node.run();

        node.assertHere(entry);
    }

    @Test
    void aRestoredFileIsVerifiedAgainAlthoughItHasTheOriginAndTimestampOfItsPut() {
        holdNewFile(SMALL, FakeManifest.CREATED);
        commit(Commit.ALONE);
        node.manifest.delete(PATH);
        node.run();
        damageKeptFile();

        FileEntry restored = commit(Commit.ALONE);
        node.run();

        node.assertHere(restored);
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aRestoredFileIsVerifiedAgainIfASnapshotSkippedItsPutAndDelete(boolean hidesRestore) {
        holdNewFile(SMALL, FakeManifest.CREATED);
        damageKeptFile();
        if (!hidesRestore) {
            node.manifest.install(40, List.of());
        }

        FileEntry restored = commit(hidesRestore ? Commit.IN_A_SNAPSHOT : Commit.ALONE);
        node.advance(Duration.ofSeconds(5));

        node.assertHere(restored);
    }

    @ParameterizedTest
    @ValueSource(ints = {SMALL, LARGE})
    void aHeldFileIsNotReadAgainWhenItsPutIsRetriedOrCommitted(int size) {
        holdNewFile(size, FakeManifest.CREATED);
        node.files.disk.failReads(name -> name.contains("kept/"));
        node.manifest.round(9);

        assertThat(request(putAt(FakeManifest.CREATED).withTrust(true))).isEqualTo(HoldAnswer.held(9, size));
        assertSurvivesTheOrigin();
    }

    @Test
    void intactBytesHeldForAPutFromAnOlderReleaseAreNotFetchedAgain() {
        holdNewFile(LARGE, Instant.EPOCH);

        assertSurvivesTheOrigin();
    }

    @Test
    void aMoveDoesNotReuseDamagedBytesLeftByAFailedPut() {
        holdNewFile(LARGE, EARLIER);
        damageKeptFile();

        assertThat(hold(putAt(FakeManifest.CREATED).trusting())).isEqualTo(State.HELD);

        assertSurvivesTheOrigin();
    }

    @Test
    void aFileHashedForAnAbandonedPutIsHashedAgainForTheNextPut() {
        publish(PATH, LARGE);
        request(putAt(EARLIER));
        node.run();

        assertThat(request(putAt(FakeManifest.CREATED)).state()).isEqualTo(State.FETCHING);
    }

    @Test
    void putsThatArriveDuringTheFetchForAnIdenticalPutShareOneNewVerification() {
        damage(PATH, LARGE, true);
        List<FileToHold> late = List.of(putAt(FakeManifest.CREATED), putAt(FakeManifest.CREATED.plusMillis(1)));
        List<HoldAnswer> meanwhile = new ArrayList<>();
        node.fetcher.hook = () -> late.forEach(put -> meanwhile.add(request(put)));
        request(putAt(EARLIER));
        node.run();
        assertThat(meanwhile).containsOnly(HoldAnswer.fetching(LARGE));
        node.fetcher.hook = () -> {};
        damageKeptFile();

        node.advance(POLL);
        late.forEach(this::request);
        node.run();

        assertThat(late).as("one hash serves both").allMatch(put -> request(put).state() == State.HELD);
        assertThat(node.files.disk.bytes(".filereplication/kept/"
                        + node.files.disk.ownNames("kept").get(0)))
                .isEqualTo(content);
    }

    @Test
    void aHoldRequestSucceedsEvenIfIdenticalPutsKeepArriving() {
        publish(PATH, LARGE);
        request(putAt(EARLIER));
        node.run();

        request(putAt(FakeManifest.CREATED));

        assertThat(request(putAt(EARLIER)).state()).isEqualTo(State.HELD);
    }

    @Test
    void theCommitOfAnIdenticalPutDoesNotForceAWaitingPutToHashAgain() {
        publish(PATH, LARGE);
        FileToHold later = putAt(FakeManifest.CREATED.plusMillis(1));
        request(later);

        node.manifest.registerAgain(PATH, Attributes.NONE);
        node.run();

        assertThat(request(later).state()).isEqualTo(State.HELD);
    }

    /**
     * Without a growing byte count, the origin would see no progress during the hash, and would time out on this
     * member.
     */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void theProgressReportedToAPutIncludesTheBytesOfAFetchThatWasAlreadyRunning(boolean isPullOfRegisteredFile) {
        content = new byte[LARGE];
        node.fetcher.has(A, content);
        FileToHold late = putAt(FakeManifest.CREATED.plusMillis(1));
        List<HoldAnswer> meanwhile = new ArrayList<>();
        node.before("sync .filereplication/partial", () -> meanwhile.add(request(late)));
        if (isPullOfRegisteredFile) {
            commit(Commit.ALONE);
        } else {
            request(putAt(EARLIER));
        }
        node.run();
        assertThat(meanwhile).containsExactly(HoldAnswer.fetching(LARGE));

        assertThat(request(late)).as("before its own hash has read a byte").isEqualTo(HoldAnswer.fetching(LARGE));
    }

    /**
     * If new attributes forced a new hash, frequent attribute updates could keep a change of many files from ever being
     * published.
     */
    @Test
    void anAttributeUpdateDoesNotDelayThePublicationOfAHeldFile() {
        holdNewFile(SMALL, FakeManifest.CREATED);
        node.files.disk.failReads(name -> name.startsWith(".filereplication/kept/") && !name.endsWith("/"));
        commit(Commit.ALONE);

        FileEntry entry = node.manifest.registerAgain(PATH, Attributes.NONE);
        node.run();

        assertThat(node.files.files().isPublished(entry)).isTrue();
    }

    @Test
    void aFileIsHashedAgainIfAnotherPutOfItIsCommittedDuringTheHash() {
        holdNewFile(LARGE, EARLIER);
        request(putAt(EARLIER.minusMillis(1)));
        AtomicInteger hashes = new AtomicInteger();
        node.files.disk.failReads(name -> {
            if (name.startsWith(".filereplication/kept/") && !name.endsWith("/") && hashes.incrementAndGet() == 1) {
                commit(Commit.ALONE);
            }
            return false;
        });

        node.advance(Duration.ofSeconds(5));

        assertThat(hashes).hasValue(2);
        node.assertHere(node.manifest.get(PATH));
    }

    @Test
    void identicalPutsWithTheSameTimestampShareOneVerification() {
        publish(PATH, LARGE);
        List<FileToHold> puts = List.of(putAt(EARLIER), putAt(EARLIER));
        node.puller.hold(A, puts);
        node.run();

        assertThat(node.puller.hold(A, puts)).extracting(HoldAnswer::state).containsOnly(State.HELD);
    }

    @Test
    void anIntactPublishedFileDoesNotHideDamageInASecondLocalCopy() {
        publish(PATH, SMALL);
        node.files.put(PATH, content);
        damageKeptFile();

        assertThat(hold(putAt(FakeManifest.CREATED))).isEqualTo(State.HELD);
        node.manifest.delete(PATH);
        node.run();

        assertSurvivesTheOrigin();
    }

    @Test
    void twoPutsOfTheSameFileAreBothHeldIfTheirRequestsInterleave() {
        publish(PATH, LARGE);
        request(putAt(EARLIER));
        node.run();
        request(putAt(FakeManifest.CREATED));
        node.run();

        assertThat(request(putAt(EARLIER)).state()).isEqualTo(State.HELD);
        assertThat(request(putAt(FakeManifest.CREATED)).state()).isEqualTo(State.HELD);
    }

    @Test
    void aViewOfADeletedVersionDoesNotUseUnverifiedBytesLeftByAFailedPut() {
        holdNewFile(SMALL, EARLIER);
        node.puller.pause();
        FileEntry entry = commit(Commit.ALONE);

        try (PinnedFiles view = node.puller.pin(List.of(entry))) {
            node.manifest.delete(PATH);
            node.run();
            assertThat(view.firstMissing()).isEqualTo(entry);
        }
    }

    /** If hashing did not count as progress, a put would time out on a member that hashes a huge file. */
    @Test
    void aHoldResponseReportsTheBytesHashedSoFarAsProgress() {
        damage(OTHER, LARGE, true);
        List<HoldAnswer> beforeFetch = new ArrayList<>();
        node.fetcher.hook = () -> beforeFetch.add(request(file()));

        hold(file());

        assertThat(beforeFetch).containsExactly(HoldAnswer.fetching(LARGE));
    }

    @ParameterizedTest
    @CsvSource({SMALL + ", true", LARGE + ", true", LARGE + ", false"})
    void aDamagedDeletedCopyIsNotPublishedWhenItsContentIsRegisteredAgain(int size, boolean isSamePath) {
        damage(isSamePath ? PATH : OTHER, size, true);

        FileEntry entry = node.manifest.register(PATH, content, A);
        try (PinnedFiles view = node.puller.pin(List.of(entry))) {
            assertThat(view.firstMissing()).isEqualTo(entry);
        }
        node.run();

        node.assertHere(entry);
    }

    @ParameterizedTest
    @CsvSource({SMALL + ", true", SMALL + ", false", LARGE + ", true", LARGE + ", false"})
    void theOriginPublishesTheBytesOfItsPutInsteadOfItsDamagedOlderCopy(int size, boolean isDeleted) {
        damage(PATH, size, isDeleted);
        node.fetcher.lose(A, content);

        node.files.put(PATH, content);

        assertSurvivesTheOrigin();
    }

    @Test
    void aPutReplacesAKeptCopyThatWasDamagedAfterItsLastVerification() {
        publish(PATH, SMALL);
        node.manifest.delete(PATH);
        node.run();
        hold(file());
        damageKeptFile();

        node.files.put(PATH, content);

        assertSurvivesTheOrigin();
    }

    @Test
    void aFileThatIsRegisteredInPlaceIsNotReplacedByItsDeletedCopy() throws Exception {
        damage(PATH, SMALL, true);
        node.files.write(PATH, content);

        try (var _ = node.files.files().keepPlaced(PATH)) {
            assertSurvivesTheOrigin();
        }
    }

    @Test
    void aDamagedFileCannotBeRestoredFromTheTrash() {
        damage(PATH, SMALL, true);
        LocalFiles files = node.files.files();

        assertThatThrownBy(() -> files.keepDeleted(files.deleted("").toList().get(0)))
                .hasMessageContaining("no longer kept");
    }
}
