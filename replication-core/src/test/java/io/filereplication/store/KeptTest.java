package io.filereplication.store;

import static io.filereplication.store.StoreFixture.OTHER;
import static io.filereplication.store.StoreFixture.SELF;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.Sha256;
import io.filereplication.disk.FileStamp;
import io.filereplication.disk.Names;
import io.filereplication.store.Kept.Sharing;
import io.filereplication.store.Kept.Trust;
import java.time.Instant;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * The transitions of a kept file. In the first two tables, each column is a state before the event, and a dot means
 * that the state stays.
 */
final class KeptTest {
    private static final FilePath PATH = FilePath.of("a");
    private static final Sha256 CONTENT = StoreFixture.digests(new byte[1]).whole();
    private static final FileStamp STAMP = new FileStamp(1, 1, 1);
    private static final FileStamp COPY = new FileStamp(1, 1, 2);
    private static final long ROUND = 3;
    private static final long BEFORE_COMMIT = 9;
    private static final long COMMIT = 10;
    private static final FileEntry PUT = put(COMMIT, 1);
    private static final FileEntry LATER_PUT = put(20, 2);
    private static final FileEntry RESTORE = put(20, 1);
    private static final Kept VACANT = Kept.vacant(Names.of(PUT));

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            # event           | ABSENT   DOUBTED  STALE    VERIFIED
            foundAtStart      | DOUBTED  .        DOUBTED  DOUBTED
            recovered         | VERIFIED VERIFIED VERIFIED .
            recoveredInDoubt  | DOUBTED  .        DOUBTED  DOUBTED
            arrived           | VERIFIED VERIFIED VERIFIED .
            arrivedAgain      | .        .        DOUBTED  DOUBTED
            linkedToEqualFile | VERIFIED VERIFIED VERIFIED .
            hashed            | .        VERIFIED VERIFIED .
            hashedForRead     | .        STALE    .        .
            doubted           | .        .        DOUBTED  DOUBTED
            attributesChanged | .        .        .        STALE
            snapshotInstalled | .        .        .        STALE
            published         | .        .        .        STALE
            publishedByRename | .        ABSENT   ABSENT   ABSENT
            publishedWithCopy | STALE    STALE    .        STALE
            vanished          | .        ABSENT   ABSENT   ABSENT
            collected         | .        ABSENT   ABSENT   ABSENT
            pulled            | .        .        .        .
            promised          | .        .        .        .
            registered        | .        .        .        .
            removed           | .        .        .        .
            linkBegun         | .        .        .        .
            """)
    void eachEventMovesAKeptFileToTheExpectedTrustLevel(String event, String row) {
        assertThat(Stream.of(Trust.values())
                        .map(before -> cell(
                                before,
                                trustOf(after(VACANT.arrived(PATH, STAMP, before, false, BEFORE_COMMIT), event)))))
                .containsExactly(row.split(" +"));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            # event           | NONE      CLAIMED   UNDECIDED HASHED    REJECTED
            arrived           | .         NONE      NONE      NONE      NONE
            linkedToEqualFile | UNDECIDED UNDECIDED .         UNDECIDED UNDECIDED
            hashed            | .         .         HASHED    .         .
            inodeClaimed      | CLAIMED   .         CLAIMED   CLAIMED   CLAIMED
            foundShared       | REJECTED  REJECTED  REJECTED  REJECTED  .
            copyBegun         | HASHED    HASHED    .         .         HASHED
            published         | .         NONE      NONE      NONE      NONE
            linkBegun         | .         .         .         .         .
            doubted           | .         .         .         .         .
            """)
    void eachEventMovesAKeptFileToTheExpectedInodeSharingState(String event, String row) {
        assertThat(Stream.of(Sharing.values())
                        .map(before -> cell(
                                before,
                                sharingOf(after(VACANT.linkedToEqualFile(PATH, STAMP, before, BEFORE_COMMIT), event)))))
                .containsExactly(row.split(" +"));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            # event           | begins           | ends
            used              | use              | ''
            released          | ''               | use
            promised          | promise expected | ''
            possiblyPromised  | promise          | ''
            foundAtStart      | promise          | ''
            abandoned         | ''               | expected
            linkAttempted     | link             | ''
            linkSynced        | ''               | link
            registered        | entry            | ''
            published         | ''               | expected entry
            publishedWithCopy | ''               | expected entry
            publishedByRename | ''               | expected link entry
            removed           | removal loss     | entry
            removalReplayed   | ''               | entry
            pathTaken         | removal loss     | ''
            takenFromTrash    | removal loss     | ''
            discarded         | ''               | loss
            removalOutdated   | ''               | removal loss
            vanished          | ''               | expected link entry
            collected         | ''               | expected link entry removal loss
            arrived           | ''               | ''
            hashed            | ''               | ''
            doubted           | ''               | ''
            putEnded          | ''               | ''
            snapshotInstalled | ''               | ''
            """)
    void eachEventAddsAndRemovesTheExpectedClaimsOnAKeptFile(String event, String begins, String ends) {
        Kept claimed = after(VACANT, "arrived used promised linkAttempted registered pathTaken");
        List<String> left = claimsOf(after(claimed, event));

        assertThat(String.join(" ", claimsOf(after(VACANT, "arrived " + event))))
                .isEqualTo(begins);
        assertThat(String.join(
                        " ",
                        claimsOf(claimed).stream()
                                .filter(claim -> !left.contains(claim))
                                .toList()))
                .isEqualTo(ends);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            # events                                | its put | a later put | a restore
            arrived                                 | false   | false       | false
            arrived promised                        | true    | false       | true
            arrived promised putEnded               | true    | false       | false
            arrived promised removed                | true    | false       | false
            arrived pulled                          | true    | false       | false
            foundAtStart hashed                     | true    | false       | false
            foundAtStart hashedForRead              | false   | false       | false
            arrived promised published              | false   | false       | false
            arrived pulled attributesChanged        | false   | false       | false
            arrived pulled used attributesChanged   | true    | false       | false
            arrived promised used snapshotInstalled | false   | false       | false
            arrived pulled snapshotInstalled        | true    | false       | false
            linkedToEqualFile pulled                | false   | false       | false
            linkedToEqualFile pulled inodeClaimed   | true    | false       | false
            """)
    void aFileIsPublishableOnlyForTheEntriesForWhichItWasVerified(
            String events, boolean put, boolean later, boolean restore) {
        Kept file = after(VACANT, events);

        assertThat(Stream.of(PUT, LATER_PUT, RESTORE).map(entry -> file.isPublishableAs(entry, SELF)))
                .containsExactly(put, later, restore);
    }

    /** The entry has the origin of its first put and the time of its last one, so it names neither of them. */
    @Test
    void theRemovalOfARenewedFileEndsItsEarlierPuts() {
        FileEntry renewed = new FileEntry(
                PUT.path(),
                PUT.sha256(),
                PUT.sizeBytes(),
                PUT.originNodeId(),
                PUT.createdAt().plusSeconds(1),
                PUT.attributes(),
                PUT.contentLsn(),
                PUT.lsn());

        Kept file = after(VACANT, "arrived promised").removed(lost(renewed));

        assertThat(file.isPublishableAs(RESTORE, SELF)).isFalse();
    }

    @Test
    void theResultOfAnOutdatedOperationDoesNotOverwriteNewerState() {
        Kept before = after(VACANT, "arrived linkAttempted removed");
        Kept now = before.arrived(PATH, COPY, Trust.DOUBTED, false, COMMIT)
                .linkAttempted(2)
                .removed(lost(LATER_PUT));

        assertThat(now).isNotEqualTo(before);
        assertThat(now.hashed(before, COMMIT, PATH, STAMP, Trust.VERIFIED)).isEqualTo(now);
        assertThat(now.linkSynced(before)).isEqualTo(now);
        assertThat(now.registered(PUT)).isEqualTo(now);
        assertThat(now.discarded(lost(PUT))).isEqualTo(now);
        assertThat(now.collected(before).removal()).isEqualTo(lost(LATER_PUT));
    }

    private static Kept after(Kept first, String events) {
        Kept file = first;
        for (String event : events.split(" ", -1)) {
            file = switch (event) {
                case "foundAtStart" -> file.foundAtStart(STAMP);
                case "recovered" -> file.recovered(new PublishedFile(PUT, STAMP, false));
                case "recoveredInDoubt" -> file.recovered(new PublishedFile(PUT, STAMP, true));
                case "arrived" -> file.arrived(PATH, STAMP, Trust.VERIFIED, false, BEFORE_COMMIT);
                case "arrivedAgain" -> file.arrivedAgain(Trust.DOUBTED);
                case "linkedToEqualFile" -> file.linkedToEqualFile(PATH, STAMP, Sharing.UNDECIDED, BEFORE_COMMIT);
                case "hashed" -> file.hashed(file, COMMIT, PATH, STAMP, Trust.VERIFIED);
                case "hashedForRead" -> file.hashed(file, COMMIT, PATH, STAMP, Trust.STALE);
                case "pulled" -> file.pulled(PUT);
                case "doubted" -> file.doubted();
                case "attributesChanged" -> file.attributesChanged(false);
                case "snapshotInstalled" -> file.snapshotInstalled(PUT, false);
                case "used" -> file.used();
                case "released" -> file.released();
                case "promised" -> file.promised(PUT, ROUND);
                case "possiblyPromised" -> file.possiblyPromised(ROUND);
                case "abandoned" -> file.abandoned();
                case "putEnded" -> file.putEnded(PUT);
                case "inodeClaimed" -> file.inodeClaimed();
                case "foundShared" -> file.foundShared();
                case "copyBegun" -> file.copyBegun();
                case "linkBegun" -> file.linkBegun(PATH);
                case "linkAttempted" -> file.linkAttempted(1);
                case "linkSynced" -> file.linkSynced(file);
                case "published" -> file.published();
                case "publishedByRename" -> file.publishedByRename(null);
                case "publishedWithCopy" -> file.publishedByRename(COPY);
                case "registered" -> file.registered(PUT);
                case "removed" -> file.removed(lost(PUT));
                case "removalReplayed" -> file.removalReplayed();
                case "pathTaken" -> file.pathTaken(lost(PUT));
                case "takenFromTrash" -> file.takenFromTrash(lost(PUT));
                case "discarded" -> file.discarded(lost(PUT));
                case "removalOutdated" -> file.removalOutdated();
                case "vanished" -> file.vanished();
                case "collected" -> file.collected(file);
                default -> throw new IllegalArgumentException(event);
            };
        }
        return file;
    }

    private static String cell(Enum<?> before, Enum<?> after) {
        return before.equals(after) ? "." : after.name();
    }

    private static Trust trustOf(Kept file) {
        if (file.isReadable()) {
            return file.isVerified() ? Trust.VERIFIED : Trust.STALE;
        }
        return file.hasFile() ? Trust.DOUBTED : Trust.ABSENT;
    }

    private static Sharing sharingOf(Kept file) {
        if (file.isDecided()) {
            return file.claimsInode() ? Sharing.CLAIMED : Sharing.NONE;
        }
        if (file.needsCopy()) {
            return Sharing.REJECTED;
        }
        return file.mayBeRelinked() ? Sharing.UNDECIDED : Sharing.HASHED;
    }

    private static List<String> claimsOf(Kept file) {
        return Stream.of(
                        file.isInUse() ? "use" : "",
                        file.isPromisedIn(ROUND) ? "promise" : "",
                        file.expectsPut() ? "expected" : "",
                        file.hasUnsyncedLink() ? "link" : "",
                        file.registration() != null ? "entry" : "",
                        file.isRemoved() ? "removal" : "",
                        file.goesToTrash() ? "loss" : "")
                .filter(claim -> !claim.isEmpty())
                .toList();
    }

    private static FileEntry put(long index, long createdSeconds) {
        Lsn lsn = new Lsn(index, 0);
        return new FileEntry(PATH, CONTENT, 1, OTHER, Instant.ofEpochSecond(createdSeconds), Attributes.NONE, lsn, lsn);
    }

    private static Removed lost(FileEntry entry) {
        return new Removed(new DeletedFile(entry, Instant.EPOCH), true);
    }
}
