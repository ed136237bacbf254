package io.filereplication.store;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.ManifestView;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.disk.FileStamp;
import io.filereplication.disk.Names;
import java.time.Instant;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * The state of one name in {@code kept/}: what is known about its bytes, and who claims it. Immutable: each event is a method that returns the next
 * state, and {@link KeptFiles} has the current one. {@code KeptTest} has the tables of transitions.
 *
 * <p><b>The bytes</b> have a level of {@link Trust}. On a holder, an ordinary put is {@link #arrived}, {@link #promised}, {@link #registered},
 * {@link #published} and {@link #collected}.
 *
 * <pre>
 *            arrived, linkedToEqualFile               published, attributesChanged
 *   ABSENT -----------------------------&gt; VERIFIED -------------------------------&gt; STALE
 *     |                                    ^    ^                                    |  ^
 *     | foundAtStart                       |    +--- hashed for a promise or path ---+  |
 *     v       hashed for a promise or path |                                            |
 *   DOUBTED -------------------------------+------------ hashed for a read -------------+
 *
 *   any file --- doubted ---&gt; DOUBTED        any file --- publishedByRename, collected, vanished ---&gt; ABSENT
 * </pre>
 *
 * <p>A file that loses its path arrives as {@code STALE}, and a file from the trash as {@code DOUBTED}.
 *
 * <p><b>The inode</b> of a large file may belong to another path too. The file is published only if its {@link Sharing} is {@code NONE} or {@code CLAIMED}.
 *
 * <pre>
 *         linkedToEqualFile              hashed            copyBegun              foundShared
 *   NONE ------------------&gt; UNDECIDED ---------&gt; HASHED &lt;----------- REJECTED &lt;------------- any
 *                                |                  |
 *                                +-- inodeClaimed --+--&gt; CLAIMED        any --- arrived, published ---&gt; NONE
 * </pre>
 *
 * <p><b>The claims</b> are independent of each other, and pass to a file that takes the place of this one.
 *
 * <pre>
 *   claim           begins with                          ends with
 *   use             used                                 released
 *   promise         promised, possiblyPromised           the end of its round
 *   expected put    promised                             published, abandoned, or the end of the file
 *   unsynced link   linkAttempted                        linkSynced, or the end of the file
 *   registration    registered                           published, removed, removalReplayed, or the end of the file
 *   removal         removed, pathTaken, takenFromTrash   collected, removalOutdated
 * </pre>
 */
final class Kept {
    /** The round of files that were never promised. */
    static final long NEVER = -1;

    /** The state of the bytes. */
    enum Trust {
        /** The name has no file. Claims can outlast a file, and can precede one. */
        ABSENT,
        /** The file must be hashed before any use, for example because an earlier process left it. */
        DOUBTED,
        /** The file was published. It can be read, but no scrub reads this name, so it is hashed before it is promised or published again. */
        STALE,
        /** The file was hashed, or linked to a registered file. Its {@link Proof} says for which entries that counts. */
        VERIFIED
    }

    /**
     * The entries for which a verified file may be published. The hash of an earlier put never counts for a later one, because no scrub reads
     * the bytes in between.
     *
     * @param index the log had reached this index when the last hash of the file began, or when it was received
     * @param origin with {@code putAt}, the last put to which the file was promised; see {@link io.filereplication.FileToHold#putAt}
     */
    private record Proof(long index, @Nullable NodeId origin, Instant putAt) {
        private static final Proof NONE = new Proof(-1, null, Instant.EPOCH);

        boolean isOf(FileEntry put) {
            return put.originNodeId().equals(origin) && put.createdAt().equals(putAt) && !putAt.equals(Instant.EPOCH);
        }
    }

    /** Says what must happen before a file is published that may be a hard link to the file of another path; see {@link Reuse}. */
    enum Sharing {
        /** Nothing, as far as this process knows. */
        NONE,
        /** Nothing. The file takes over its inode, so no other kept file should count on that inode. */
        CLAIMED,
        /** A pull must decide whether the file needs a copy. Nobody has hashed the link, so a link to an equal file is as good. */
        UNDECIDED,
        /** A pull must decide, but only a verified copy may replace the file, because a put may rely on its hash. */
        HASHED,
        /** A switch has found that the file needs a copy. */
        REJECTED
    }

    /**
     * The reasons for which the name must stay. The manifest and the views add theirs: see {@link Collector}.
     *
     * @param uses the number of puts and other operations of this process that work with the name
     * @param round the last round in which this node promised, or may have promised, to hold the file
     * @param isExpected true if the file was promised to a put that may still be under way, also if the round of the promise is over
     * @param unsyncedLink not 0 while the file is published through a link that a power loss could undo. Each link has its own number
     * @param entry the registration of these bytes, until they are published or the log has removed it
     * @param removed the last deletion or replacement of this content
     */
    private record Claims(
            int uses,
            long round,
            boolean isExpected,
            long unsyncedLink,
            @Nullable FileEntry entry,
            @Nullable Removed removed) {
        private static final Claims NONE = new Claims(0, NEVER, false, 0, null, null);

        Claims plusUses(int count) {
            return new Claims(uses + count, round, isExpected, unsyncedLink, entry, removed);
        }

        Claims inRound(long last) {
            return new Claims(uses, last, isExpected, unsyncedLink, entry, removed);
        }

        Claims expected(boolean is) {
            return new Claims(uses, round, is, unsyncedLink, entry, removed);
        }

        Claims withUnsyncedLink(long number) {
            return new Claims(uses, round, isExpected, number, entry, removed);
        }

        Claims registered(@Nullable FileEntry as) {
            return new Claims(uses, round, isExpected, unsyncedLink, as, removed);
        }

        Claims withRemoved(@Nullable Removed last) {
            return new Claims(uses, round, isExpected, unsyncedLink, entry, last);
        }
    }

    private final String name;
    private final @Nullable FilePath path;
    private final FileStamp seen;
    private final Trust trust;
    private final Proof proof;
    private final Sharing sharing;
    private final boolean isLinked;
    private final Claims claims;

    private Kept(
            String name,
            @Nullable FilePath path,
            FileStamp seen,
            Trust trust,
            Proof proof,
            Sharing sharing,
            boolean isLinked,
            Claims claims) {
        this.name = name;
        this.path = path;
        this.seen = seen;
        this.trust = trust;
        this.proof = proof;
        this.sharing = sharing;
        this.isLinked = isLinked;
        this.claims = claims;
    }

    static Kept vacant(String name) {
        return new Kept(name, null, new FileStamp(0, 0, 0), Trust.ABSENT, Proof.NONE, Sharing.NONE, false, Claims.NONE);
    }

    // Events: the name gets a file.

    /** An earlier process has left the file, and may have promised it in any round. */
    Kept foundAtStart(FileStamp stamp) {
        return withFile(null, stamp, Trust.DOUBTED, true).possiblyPromised(Long.MAX_VALUE);
    }

    /** The journal has a switch that was about to publish this file before a crash. */
    Kept recovered(PublishedFile file) {
        return withFile(file.path(), file.stamp(), file.isDoubted() ? Trust.DOUBTED : Trust.VERIFIED, true);
    }

    /** A file was renamed or linked to this name when the log was applied up to {@code index}. */
    Kept arrived(@Nullable FilePath of, FileStamp stamp, Trust known, boolean hasOtherName, long index) {
        return withFile(of, stamp, known, hasOtherName).withProofAt(index);
    }

    /** A file was to be linked to this name, which has its inode already. */
    Kept arrivedAgain(Trust known) {
        return withTrust(known);
    }

    /** The name has become a hard link to a trusted file of another path. */
    Kept linkedToEqualFile(FilePath of, FileStamp stamp, Sharing shared, long index) {
        return arrived(of, stamp, Trust.VERIFIED, true, index).withSharing(shared);
    }

    // Events: the bytes gain or lose trust.

    /** A hash has found the file intact. It began in the state {@code before} and at the applied {@code index}, and says nothing about a later file. */
    Kept hashed(Kept before, long index, FilePath of, FileStamp stamp, Trust least) {
        if (!hasFile() || !isFile(before.seen)) {
            return this;
        }
        return withFile(of, stamp, isVerified() ? Trust.VERIFIED : least, isLinked)
                .withProofAt(index)
                .withSharing(sharing == Sharing.UNDECIDED ? Sharing.HASHED : sharing);
    }

    /** A pull has verified the file for {@code entry}, which the manifest announces before its applied index reaches it. */
    Kept pulled(FileEntry entry) {
        return withProofAt(entry.contentLsn().index());
    }

    Kept doubted() {
        return withTrust(Trust.DOUBTED);
    }

    /** The filter may want the file only now, and the bytes may be those of an earlier, failed put. */
    Kept attributesChanged(boolean isPublished) {
        return isInUse() || isPublished ? this : stale();
    }

    /**
     * A snapshot can hide the end of the promised put, and a later put that has changed only the attributes.
     *
     * @param entry the result of {@link #entryIn} for the new manifest
     */
    Kept snapshotInstalled(@Nullable FileEntry entry, boolean isPublished) {
        boolean isOlder = entry != null && proof.index() < entry.lsn().index();
        return isOlder ? attributesChanged(isPublished).withProof(Proof.NONE) : withoutPut(proof.index());
    }

    // Events: uses and promises.

    Kept used() {
        return withClaims(claims.plusUses(1));
    }

    Kept released() {
        return withClaims(claims.plusUses(-1));
    }

    Kept promised(FileEntry put, long round) {
        return withProof(new Proof(proof.index(), put.originNodeId(), put.createdAt()))
                .withClaims(claims.inRound(round).expected(true));
    }

    /** The file may have been promised at its path or by an earlier process, at the latest in {@code round}. */
    Kept possiblyPromised(long round) {
        return withClaims(claims.inRound(round));
    }

    /** The collector has stopped waiting for the promised put. The promise still lasts for its round. */
    Kept abandoned() {
        return withClaims(claims.expected(false));
    }

    /** A restore of {@code ended} may have the same origin and creation time, so only the index tells the two apart. */
    Kept putEnded(FileEntry ended) {
        return isPromisedTo(ended)
                ? withoutPut(Math.max(proof.index(), ended.contentLsn().index()))
                : this;
    }

    // Events: a shared inode.

    Kept inodeClaimed() {
        return withSharing(Sharing.CLAIMED);
    }

    /** A switch has found that another path keeps the inode. */
    Kept foundShared() {
        return withSharing(Sharing.REJECTED);
    }

    /** If the copy fails, the next attempt decides again, because the other path may be gone by then. */
    Kept copyBegun() {
        return sharing == Sharing.UNDECIDED ? this : withSharing(Sharing.HASHED);
    }

    // Events: publishing.

    /** A switch is about to link the file to its path. */
    Kept linkBegun(FilePath to) {
        return withFile(to, seen, trust, true).withSharing(sharing);
    }

    /** The link may exist now, even after an error. Each attempt has its own {@code number} above 0. */
    Kept linkAttempted(long number) {
        return withClaims(claims.withUnsyncedLink(number));
    }

    /** An fsync of the path's directory has ended. It began in the state {@code before}, and does not cover a later link. */
    Kept linkSynced(Kept before) {
        return claims.unsyncedLink() == before.claims.unsyncedLink() ? withClaims(claims.withUnsyncedLink(0)) : this;
    }

    /** The path has this content, and the name keeps its file. */
    Kept published() {
        return stale().withSharing(Sharing.NONE)
                .withClaims(claims.expected(false).registered(null));
    }

    /** The file was renamed to its path. If {@code spare} is not null, that copy has taken the name. */
    Kept publishedByRename(@Nullable FileStamp spare) {
        return spare == null ? published().vanished() : published().withFile(path, spare, Trust.STALE, false);
    }

    // Events: the log.

    /** Has no effect if the log has removed {@code entry} already. */
    Kept registered(FileEntry entry) {
        return !hasFile() || hasRemovalOf(entry) ? this : withPath(entry.path()).withClaims(claims.registered(entry));
    }

    /** The log has deleted or replaced an entry of this content. */
    Kept removed(Removed removal) {
        return withPath(removal.entry().path())
                .putEnded(removal.entry())
                .withClaims(claims.registered(null).withRemoved(removal));
    }

    /** The log has repeated a removal that an earlier process has recorded. */
    Kept removalReplayed() {
        return withClaims(claims.registered(null));
    }

    /** A switch takes the path from this content. A later registration of the content stays. */
    Kept pathTaken(Removed removal) {
        return withPath(removal.entry().path()).withClaims(claims.withRemoved(removal));
    }

    /** The file was renamed out of the trash, and must return there unless it is restored. */
    Kept takenFromTrash(Removed removal) {
        return withClaims(claims.withRemoved(removal));
    }

    /** A user has emptied the trash of {@code removal}. A later removal stays. */
    Kept discarded(Removed removal) {
        return removal.isSameAs(removal()) ? withClaims(claims.withRemoved(removal.discarded())) : this;
    }

    /** The content is published again, or this node will never have it. */
    Kept removalOutdated() {
        return withClaims(claims.withRemoved(null));
    }

    // Events: the name loses its file.

    /** The file is gone regardless of its claims, for example because it was damaged or an operator has deleted it. */
    Kept vanished() {
        return withTrust(Trust.ABSENT)
                .withClaims(claims.expected(false).withUnsyncedLink(0).registered(null));
    }

    /** The collector has deleted the file or moved it to the trash. It decided in the state {@code before}, so a later removal stays. */
    Kept collected(Kept before) {
        return (hasSameRemovalAs(before) ? withClaims(claims.withRemoved(null)) : this).vanished();
    }

    // Queries: the name and its file.

    String name() {
        return name;
    }

    /** Null if an earlier process left the file and the journal does not know it. */
    @Nullable
    FilePath path() {
        return path;
    }

    /** The name of the file below the storage root. */
    String place() {
        return Names.inKept(name);
    }

    long sizeBytes() {
        return seen.sizeBytes();
    }

    long inode() {
        return seen.inode();
    }

    /** The digest in the name of a file that is not foreign. */
    Sha256 sha256() {
        return Sha256.parse(name.substring(0, 2 * Sha256.BYTES));
    }

    boolean isForeign() {
        return name.startsWith(Names.FOREIGN);
    }

    /** Returns the entry of the path if it has this content. */
    @Nullable
    FileEntry entryIn(ManifestView manifest) {
        FileEntry entry = path == null ? null : manifest.get(path);
        return entry != null && hasContentOf(entry) ? entry : null;
    }

    /** For an entry of {@link #path}. Cheaper than the entry's name, which needs a hash. */
    boolean hasContentOf(FileEntry entry) {
        return name.startsWith(entry.sha256().hex());
    }

    /** Returns true if the record says nothing that must be remembered. */
    boolean isVacant() {
        return trust == Trust.ABSENT && claims.uses() == 0 && claims.removed() == null;
    }

    boolean hasFile() {
        return trust != Trust.ABSENT;
    }

    /** The attributes of the file when this process last saw it, whether or not the file is trusted. */
    FileStamp lastSeen() {
        return seen;
    }

    /** Returns true if this state describes the file with these attributes. */
    boolean isFile(FileStamp stamp) {
        return seen.equals(stamp);
    }

    /** Returns true if the file may have another name, through which a program can change it. It must be stat'ed before it is trusted. */
    boolean isLinked() {
        return isLinked;
    }

    // Queries: trust.

    /** Returns true if the file can be read without a hash. */
    boolean isReadable() {
        return trust == Trust.STALE || trust == Trust.VERIFIED;
    }

    /** The attributes of the file, or null if it must be hashed before use. */
    @Nullable
    FileStamp stamp() {
        return isReadable() ? seen : null;
    }

    boolean isVerified() {
        return trust == Trust.VERIFIED;
    }

    /** Returns true if the file was verified for the put of {@code entry}, or after its commit. Each put of the node {@code self} verifies its own copy. */
    boolean isVerifiedFor(FileEntry entry, NodeId self) {
        return isVerified() && hasProofFor(entry, self);
    }

    /** Returns true if the file needs no pull for {@code entry}, although it may have become stale since it was verified. */
    boolean isKeptFor(FileEntry entry, NodeId self) {
        return isReadable() && isDecided() && sizeBytes() == entry.sizeBytes() && hasProofFor(entry, self);
    }

    boolean isPublishableAs(FileEntry entry, NodeId self) {
        return isVerified() && isKeptFor(entry, self);
    }

    /** Returns true if {@link #isPublishableAs} may have another result than in the state {@code before}. */
    boolean hasPublishabilityChangedSince(Kept before) {
        return isPublishable() != before.isPublishable() || (isPublishable() && !proof.equals(before.proof));
    }

    private boolean isPublishable() {
        return isVerified() && isDecided();
    }

    private boolean hasProofFor(FileEntry entry, NodeId self) {
        return isPromisedTo(entry)
                || proof.index() >= entry.contentLsn().index()
                || entry.originNodeId().equals(self);
    }

    // Queries: a shared inode.

    /** Returns true if no pull must look at the file before it is published. */
    boolean isDecided() {
        return sharing == Sharing.NONE || sharing == Sharing.CLAIMED;
    }

    boolean claimsInode() {
        return sharing == Sharing.CLAIMED;
    }

    boolean needsCopy() {
        return sharing == Sharing.REJECTED;
    }

    /** Returns true if a link to an equal file may replace this one without a hash. */
    boolean mayBeRelinked() {
        return sharing == Sharing.UNDECIDED;
    }

    // Queries: claims.

    boolean isInUse() {
        return claims.uses() > 0;
    }

    boolean isPromisedTo(FileEntry put) {
        return proof.isOf(put);
    }

    /** Returns true if a promise may still hold in {@code round}. */
    boolean isPromisedIn(long round) {
        return claims.round() >= round;
    }

    /** The round that must end before the file may go, or {@link #NEVER}. */
    long promisedUntil() {
        return claims.round();
    }

    /** Returns true if the promised put may still be under way, even after the round of the promise. */
    boolean expectsPut() {
        return claims.isExpected();
    }

    /** Returns true if another operation uses the name besides the caller. */
    boolean hasOtherUser() {
        return claims.uses() > 1;
    }

    boolean hasUnsyncedLink() {
        return claims.unsyncedLink() != 0;
    }

    /** Returns true if only the manifest or a view can still need the name, now that the rounds before {@code round} are over. */
    boolean isFree(long round) {
        return claims.uses() == 0 && claims.round() < round && claims.unsyncedLink() == 0;
    }

    /** The entry of these bytes, until they are published or the log has removed it. */
    @Nullable
    FileEntry registration() {
        return claims.entry();
    }

    /** The last deletion or replacement of this content. */
    @Nullable
    Removed removal() {
        return claims.removed();
    }

    boolean isRemoved() {
        return removal() != null;
    }

    /** Returns true if a user has lost the file, so that it belongs in the trash. */
    boolean isLost() {
        Removed removal = removal();
        return removal != null && removal.isLost();
    }

    /** Returns true if {@code entry} or a later registration of its content was removed. */
    boolean hasRemovalOf(FileEntry entry) {
        Removed removal = removal();
        return removal != null && removal.covers(entry);
    }

    boolean hasSameRemovalAs(Kept other) {
        return Objects.equals(removal(), other.removal());
    }

    // Copies, for the events.

    private Kept withFile(@Nullable FilePath of, FileStamp stamp, Trust known, boolean hasOtherName) {
        return new Kept(name, of, stamp, known, proof, Sharing.NONE, hasOtherName, claims);
    }

    private Kept withPath(FilePath of) {
        return new Kept(name, of, seen, trust, proof, sharing, isLinked, claims);
    }

    private Kept withTrust(Trust known) {
        return trust == Trust.ABSENT ? this : new Kept(name, path, seen, known, proof, sharing, isLinked, claims);
    }

    private Kept withSharing(Sharing now) {
        return new Kept(name, path, seen, trust, proof, now, isLinked, claims);
    }

    private Kept withClaims(Claims now) {
        return new Kept(name, path, seen, trust, proof, sharing, isLinked, now);
    }

    private Kept withProof(Proof now) {
        return new Kept(name, path, seen, trust, now, sharing, isLinked, claims);
    }

    private Kept withProofAt(long index) {
        return index > proof.index() ? withProof(new Proof(index, proof.origin(), proof.putAt())) : this;
    }

    private Kept withoutPut(long index) {
        return withProof(new Proof(index, null, Instant.EPOCH));
    }

    private Kept stale() {
        return isVerified() ? withTrust(Trust.STALE) : this;
    }

    @Override
    public boolean equals(@Nullable Object object) {
        return object instanceof Kept other
                && name.equals(other.name)
                && Objects.equals(path, other.path)
                && seen.equals(other.seen)
                && trust == other.trust
                && proof.equals(other.proof)
                && sharing == other.sharing
                && isLinked == other.isLinked
                && claims.equals(other.claims);
    }

    @Override
    public int hashCode() {
        return Objects.hash(name, path, seen, trust, proof, sharing, isLinked, claims);
    }

    @Override
    public String toString() {
        return name + " of " + path + ": " + trust + ", sharing " + sharing + ", " + proof + ", " + claims;
    }
}
