package io.filereplication.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.Supplier;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.FieldSource;

/**
 * The checkers find what they are there for: with one part replaced by one that has a deliberate bug, some seed out of
 * 400 violates what it should.
 */
@Tag("long")
final class CheckersBiteTest {
    private static final int SEEDS = 400;
    private static final int KERNELS = 2;
    /** The complaint about a change of members that has left a file with too few copies. */
    private static final String LOSS = "no voter has its file|must be on";

    /**
     * A part with a bug.
     *
     * @param complaint what the checkers say about it, a regular expression
     * @param seed the first seed to try: the one that found it last time. Any other will do, and takes longer
     */
    record Bug(String description, Supplier<Variant> variant, String complaint, long seed) {
        Bug(String description, Supplier<Variant> variant, String complaint) {
            this(description, variant, complaint, 1);
        }

        SeedRange.Result search() {
            return new SeedRange(seed, SEEDS, variant).runUntil(complaint, 1);
        }

        @Override
        public String toString() {
            return description;
        }
    }

    private static final List<Bug> BUGS = List.of(
            new Bug(
                    "bad bytes stay in the partial file and are the file next time",
                    BrokenPeers::keepsBadBytes,
                    "bytes of no registered version",
                    4),
            new Bug("(trash) each delete is taken for a move", BrokenPromises::takesLossesForMoves, "is in no trash"),
            new Bug(
                    "(trash) an emptying reports success and deletes nothing",
                    BrokenPromises::onlyReportsEmptying,
                    "after it was emptied",
                    3),
            new Bug(
                    "(hash) a holder promises the bytes of an earlier put",
                    BrokenPromises::promisesEarlierBytes,
                    "too few members have it",
                    2),
            new Bug(
                    "(hash) a member publishes the bytes of an earlier put",
                    BrokenPromises::publishesEarlierBytes,
                    "had rotted before its put began"),
            new Bug(
                    "(stalls) the probe of the disk never writes",
                    BrokenPromises::probesWithoutWriting,
                    "it does not say so"),
            new Bug(
                    "(stalls) a silent connection is never replaced",
                    BrokenPromises::keepsSilentConnections,
                    "a put is not acknowledged"),
            new Bug(
                    "(members) a voter that is behind by more than its queue counts as a copy",
                    BrokenMembership::infersFromCounters,
                    LOSS),
            new Bug("(members) a holder denies a file that it cannot read", BrokenMembership::deniesAfterErrors, LOSS),
            new Bug("(members) a denial outlasts a change of the members", BrokenMembership::trustsOldDenials, LOSS),
            new Bug(
                    "(members) a member that has returned is replaced",
                    BrokenMembership::checksSilenceOnce,
                    "although it has returned"),
            new Bug(
                    "(members) the copies below a mount point count for a removal",
                    BrokenMembership::hidesItsUnconfirmedRoot,
                    LOSS,
                    2),
            new Bug(
                    "(members) a denial from an unconfirmed root is taken for a sure one",
                    BrokenMembership::forgetsUnconfirmedDenials,
                    "it has every file"),
            new Bug("a pull without candidates is dropped", BrokenFiles::withoutPeersItIsHere, "but lacks", 2),
            new Bug(
                    "an older version's bytes are continued with a newer one's",
                    BrokenFiles::mixesVersions,
                    "bytes of no registered version",
                    4),
            new Bug(
                    "a file of the right size is taken for present",
                    BrokenFiles::sizeIsEnough,
                    "but lacks|other bytes|its bytes differ",
                    28),
            new Bug(
                    "publishing does not look at the manifest again",
                    BrokenManifest::doesNotHearOfDeletes,
                    "it came back",
                    13),
            new Bug(
                    "a late delete removes what is registered anew",
                    BrokenManifest::deletesByPath,
                    "although it is registered",
                    5),
            new Bug(
                    "what is in the way is moved away before there is anything in its place",
                    BrokenFiles::makesRoomFirst,
                    "emptied although",
                    4),
            new Bug("an installed snapshot triggers nothing", BrokenManifest::ignoresInstalls, "but lacks", 25),
            new Bug("the origin never repairs itself", BrokenFiles::originTrustsItself, "does not come to rest", 2),
            new Bug(
                    "no fsync before the rename",
                    BrokenFiles::doesNotSyncFiles,
                    "no registered version after a restart",
                    25),
            new Bug(
                    "a drop looks like an enqueue to the scan",
                    BrokenManifest::scanLosesWhatFindsNoRoom,
                    "but lacks",
                    4),
            new Bug(
                    "(views) a view links a file that is not registered yet",
                    BrokenViews::linksWhateverThePathHas,
                    "a followed view is not the manifest"),
            new Bug(
                    "(views) a follower misses the deletes of a change",
                    BrokenViews::missesDeletes,
                    "a followed view is not the manifest",
                    2),
            new Bug(
                    "(views) a follower takes its first view for current",
                    BrokenViews::staysAtItsFirstView,
                    "acquireCurrent lacks"),
            new Bug("a page error ends the scans", BrokenManifest::pageErrorEndsScans, "does not come to rest"),
            new Bug("staleness looks like corruption", BrokenFiles::servesWhatItHas, "taken for corrupt"),
            new Bug(
                    "a copy that was found to be bad is only busy",
                    BrokenFiles::isBusyWithBadCopies,
                    "peers are told to ask again",
                    4),
            new Bug(
                    "(changes) the manifest shows a change before the puller has heard of it",
                    BrokenManifest::actsBeforeItHears,
                    "a part of a change",
                    77),
            new Bug(
                    "a deleted file is asked for for ever",
                    BrokenManifest::doesNotHearOfDeletes,
                    "does not come to rest",
                    29),
            new Bug("each attempt begins at zero", BrokenFiles::truncatesAtEachAttempt, "begins at 0 again", 2),
            new Bug("each peer begins at zero", BrokenPeers::beginsAgainAtEachPeer, "begins at 0 again", 19),
            new Bug("what finds no room waits for a restart", BrokenManifest::dropsWhatFindsNoRoom, "but lacks"),
            new Bug("closing waits for fetches", BrokenPeers::ignoresInterrupts, "closing the puller took", 4),
            new Bug("deletes are forgotten at a restart", BrokenFiles::forgetsWhatToRemove, "too much"),
            new Bug("what was received in vain leaks", BrokenFiles::neverCollects, "left over in"),
            new Bug("empty files never replicate", BrokenFiles::refusesEmptyFiles, "it lacks .*\\(0 bytes", 2),
            new Bug("retries sleep inside the worker", BrokenPeers::sleepsOnRetries, "A worker sleeps"),
            new Bug("the origin is asked first by everybody", BrokenPeers::originFirstAlways, "is asked first", 4),
            new Bug(
                    "(operating) a pause is ignored",
                    BrokenOperations::ignoresPauses,
                    "although pulling is paused",
                    11),
            new Bug(
                    "(operating) a node whose log has failed says that it is caught up",
                    BrokenOperations::ignoresFailedLogs,
                    "although its log has failed",
                    9),
            new Bug(
                    "(operating) a node whose log has failed serves nothing",
                    BrokenOperations::stopsServingWhenTheLogFails,
                    "whose log has failed",
                    4),
            new Bug(
                    "(application) the node waits while a callback runs",
                    BrokenOperations::waitsForTheApplication,
                    "although no worker has one|closing the puller took",
                    2),
            new Bug(
                    "(application) a file is published without an event",
                    BrokenFiles::publishesSilently,
                    "the last event of",
                    32),
            new Bug(
                    "(operating) a bandwidth limit is ignored",
                    BrokenOperations::ignoresLimits,
                    "allowed by a limit",
                    8),
            new Bug(
                    "(operating) a secret goes before its successor is known",
                    BrokenOperations::rotatesCarelessly,
                    "does not come to rest",
                    2),
            new Bug(
                    "(operating) the filter is ignored",
                    BrokenOperations::ignoresTheFilter,
                    "although it is not wanted",
                    9),
            new Bug(
                    "(operating) an own file stays for ever that others have replaced by an unwanted one",
                    BrokenOperations::keepsWhatIsLeftBehind,
                    "still shows an older version",
                    16),
            new Bug(
                    "(operating) a file registered in place is overlooked",
                    BrokenOperations::overlooksFilesInPlace,
                    "does not come to rest"),
            new Bug(
                    "the node does not wait for its own opening",
                    BrokenOperations::doesNotWaitForItsOpening,
                    "before the writer session was open",
                    2),
            new Bug(
                    "files are removed after the log was lost",
                    BrokenManifest::hidesItsHistory,
                    "was removed although its file belongs to another history"),
            new Bug(
                    "kept files are deleted after the log was lost",
                    BrokenManifest::hidesItsHistory,
                    "deleted although it belongs to another history",
                    9),
            new Bug(
                    "a kept file is deleted that a registered file needs",
                    BrokenFiles::collectsNeededFiles,
                    "its kept bytes were deleted",
                    5),
            new Bug(
                    "a kept file is deleted in the round in which it was promised",
                    BrokenFiles::collectsPromisedFiles,
                    "in which it was promised",
                    2),
            new Bug(
                    "(store) the bytes of a put are not held until its outcome is known",
                    BrokenFiles::doesNotHoldPuts,
                    "is registered, and too few members have it",
                    13),
            new Bug(
                    "(put) a file is registered when one disk has it",
                    BrokenFiles::asksNobodyToHoldPuts,
                    "is registered, and too few members have it",
                    3),
            new Bug(
                    "(store) names change before the journal is durable",
                    BrokenFiles::doesNotSyncJournal,
                    "too much",
                    5),
            new Bug(
                    "(store) forgets a directory too early",
                    BrokenFiles::forgetsDirectoriesEarly,
                    "before these names were durable",
                    41),
            new Bug(
                    "(store) a file gets its path before its name in kept/ is durable",
                    BrokenFiles::doesNotSyncReceivedNames,
                    "a part of a change",
                    31),
            new Bug(
                    "the files of a change appear one by one",
                    BrokenManifest::tellsOnePathAtATime,
                    "sees a part of a change",
                    5),
            new Bug(
                    "after a start the files of a change appear one by one",
                    BrokenFiles::showsFilesAsTheyComeAfterAStart,
                    "sees a part of a change",
                    5));

    private static final Map<Bug, Future<SeedRange.Result>> SEARCHES = new HashMap<>();
    private static final ExecutorService SEARCHERS = Executors.newFixedThreadPool(KERNELS);

    @BeforeAll
    static void searchForAllAtOnce() {
        Simulation.prepare();
        BUGS.forEach(bug -> SEARCHES.put(bug, SEARCHERS.submit(bug::search)));
    }

    @AfterAll
    static void end() {
        SEARCHERS.shutdown();
    }

    @ParameterizedTest(name = "{0}")
    @FieldSource("BUGS")
    void findsTheBug(Bug bug) throws Exception {
        SeedRange.Result found = SEARCHES.get(bug).get();
        assertThat(found.reports()).isNotEmpty();
        if (found.seeds() > 1) {
            System.out.println("Update the seed of '" + bug + "' to " + (bug.seed() + found.seeds() - 1));
        }
    }
}
