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
 * The state of one name in {@code kept/}: how far its bytes are trusted, and which claims prevent its deletion.
 * Immutable: each event is a method that returns the next state, and {@link KeptFiles} has the current one.
 * {@code KeptTest} has the tables of transitions.
 *
 * <p><b>The bytes</b> have a level of {@link Trust}. On a holder, an ordinary put causes the events {@link #arrived},
 * {@link #promised}, {@link #registered}, {@link #published} and {@link #collected}.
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
 * <p><b>The inode</b> of a large file may belong to another path too. The file is published only if its {@link Sharing}
 * is {@code NONE} or {@code CLAIMED}.
 *
 * <pre>
 *         linkedToEqualFile              hashed            copyBegun              foundShared
 *   NONE ------------------&gt; UNDECIDED ---------&gt; HASHED &lt;----------- REJECTED &lt;------------- any
 *                                |                  |
 *                                +-- inodeClaimed --+--&gt; CLAIMED        any --- arrived, published ---&gt; NONE
 * </pre>
 *
 * <p><b>The claims</b> are independent of each other. They belong to the name, so they survive a replacement of its
 * file.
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
 *
 * <p>The {@link Collector} also spares a file that a wanted entry, an unfinished change or a view needs.
 */
final class Kept {
    /** The round of files that were never promised. */
    static final long NEVER = -1;

    /** The state of the bytes. */
    enum Trust {
        /** There is no file with this name. A claim can exist before the file arrives and after it is gone. */
        ABSENT,
        /** The file must be hashed before any use, for example because an earlier process left it. */
        DOUBTED,
        /**
         * The file was verified earlier, and can be read. The scrub does not check {@code kept/}, so the file must be
         * hashed before it is promised or published again.
         */
        STALE,
        /**
         * The file was hashed, or linked to a registered file. Its {@link Proof} says for which entries the
         * verification is valid.
         */
        VERIFIED
    }

    /**
     * Records when and for which put a file was verified. The hash for an earlier put is never valid for a later one,
     * because the disk may have damaged the bytes unnoticed in between.
     *
     * @param index the applied log index when the last hash of the file started, or when the file was received
     * @param origin together with {@code putAt}, identifies the last put to which the file was promised; see
     *     {@link io.filereplication.FileToHold#putAt}
     */
    private record Proof(long index, @Nullable NodeId origin, Instant putAt) {
        private static final Proof NONE = new Proof(-1, null, Instant.EPOCH);

        boolean isOf(FileEntry put) {
            return put.originNodeId().equals(origin) && put.createdAt().equals(putAt) && !putAt.equals(Instant.EPOCH);
        }
    }

    /**
     * Tracks whether the file is a hard link to the file of another path. Two published paths must not share an inode,
     * so such a file may have to be copied before it is published; see {@link Reuse}.
     */
    enum Sharing {
        /** No other path is known to share the inode. */
        NONE,
        /**
         * The file needs no copy, because it takes over the inode, as in a move. No other kept file may claim that
         * inode.
         */
        CLAIMED,
        /**
         * A pull must decide whether to copy the file. The file has not been hashed, so a link to any equal file may
         * replace it.
         */
        UNDECIDED,
        /**
         * Like {@link #UNDECIDED}, but only a verified copy may replace the file, because a put may rely on its hash.
         */
        HASHED,
        /** A switch has found that the file needs a copy. */
        REJECTED
    }

    /**
     * The reasons for which the file must not be deleted. The {@link Collector} also checks the manifest and the views.
     *
     * @param uses the number of puts and other operations of this process that work with the name
     * @param round the last round in which this node promised, or may have promised, to hold the file
     * @param isExpected true if the file was promised to a put that may still be running, even if the round of the
     *     promise is over
     * @param unsyncedLink not 0 while the file is published through a link that a power loss could undo. Each link has
     *     its own number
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

        Claims inRound(long newRound) {
            return new Claims(uses, newRound, isExpected, unsyncedLink, entry, removed);
        }

        Claims expected(boolean expectsPut) {
            return new Claims(uses, round, expectsPut, unsyncedLink, entry, removed);
        }

        Claims withUnsyncedLink(long number) {
            return new Claims(uses, round, isExpected, number, entry, removed);
        }

        Claims registered(@Nullable FileEntry registration) {
            return new Claims(uses, round, isExpected, unsyncedLink, registration, removed);
        }

        Claims withRemoved(@Nullable Removed removal) {
            return new Claims(uses, round, isExpected, unsyncedLink, entry, removal);
        }
    }

    private final String name;
    private final @Nullable FilePath path;
    private final FileStamp lastSeen;
    private final Trust trust;
    private final Proof proof;
    private final Sharing sharing;
    private final boolean isLinked;
    private final Claims claims;

    private Kept(
            String name,
            @Nullable FilePath path,
            FileStamp lastSeen,
            Trust trust,
            Proof proof,
            Sharing sharing,
            boolean isLinked,
            Claims claims) {
        this.name = name;
        this.path = path;
        this.lastSeen = lastSeen;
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
    Kept arrived(@Nullable FilePath newPath, FileStamp stamp, Trust newTrust, boolean hasOtherName, long index) {
        return withFile(newPath, stamp, newTrust, hasOtherName).withProofAt(index);
    }

    /** A new link was unnecessary, because this name already refers to the same inode. Only the trust changes. */
    Kept arrivedAgain(Trust newTrust) {
        return withTrust(newTrust);
    }

    /** The name has become a hard link to a trusted file of another path. */
    Kept linkedToEqualFile(FilePath newPath, FileStamp stamp, Sharing newSharing, long index) {
        return arrived(newPath, stamp, Trust.VERIFIED, true, index).withSharing(newSharing);
    }

    // Events: the bytes gain or lose trust.

    /**
     * A hash has found the file intact. Has no effect if the file was replaced while it was hashed.
     *
     * @param before the state when the hash started
     * @param index the applied log index when the hash started
     */
    Kept hashed(Kept before, long index, FilePath newPath, FileStamp stamp, Trust minTrust) {
        if (!hasFile() || !isFile(before.lastSeen)) {
            return this;
        }
        return withFile(newPath, stamp, isVerified() ? Trust.VERIFIED : minTrust, isLinked)
                .withProofAt(index)
                .withSharing(sharing == Sharing.UNDECIDED ? Sharing.HASHED : sharing);
    }

    /**
     * A pull has verified the file for {@code entry}. The proof takes the entry's index, because the manifest announces
     * an entry before it advances its applied index.
     */
    Kept pulled(FileEntry entry) {
        return withProofAt(entry.contentLsn().index());
    }

    Kept doubted() {
        return withTrust(Trust.DOUBTED);
    }

    /**
     * The attributes of the entry have changed, so this node's filter may start to accept it. An unused, unpublished
     * file then needs a new hash, because it may be left over from a failed put.
     */
    Kept attributesChanged(boolean isPublished) {
        return isInUse() || isPublished ? this : stale();
    }

    /**
     * A snapshot was installed. The proof no longer names a put, because that put may have ended in the skipped log
     * entries. If the entry is newer than the last hash, it is treated like a change of attributes.
     *
     * @param entry the result of {@link #entryIn} for the new manifest
     */
    Kept snapshotInstalled(@Nullable FileEntry entry, boolean isPublished) {
        boolean isHashOlderThanEntry =
                entry != null && proof.index() < entry.lsn().index();
        return isHashOlderThanEntry ? attributesChanged(isPublished).withProof(Proof.NONE) : withoutPut(proof.index());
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

    /**
     * Assumes a promise until {@code round} is over. Such a promise may have been made without a record: by an earlier
     * process, or while the file was published.
     */
    Kept possiblyPromised(long round) {
        return withClaims(claims.inRound(round));
    }

    /** The collector has stopped waiting for the promised put. The promise still lasts for its round. */
    Kept abandoned() {
        return withClaims(claims.expected(false));
    }

    /**
     * The put of {@code ended} is over, so the proof keeps only its log index. A later restore may have the same origin
     * and creation time, and must not be mistaken for that put. A renewed entry has had several puts, none of them
     * later than its creation time.
     */
    Kept putEnded(FileEntry ended) {
        if (isPromisedTo(ended)) {
            return withoutPut(Math.max(proof.index(), ended.contentLsn().index()));
        }
        return proof.putAt().isAfter(ended.createdAt()) ? this : withoutPut(proof.index());
    }

    // Events: a shared inode.

    Kept inodeClaimed() {
        return withSharing(Sharing.CLAIMED);
    }

    /** A switch has found that another path keeps the inode. */
    Kept foundShared() {
        return withSharing(Sharing.REJECTED);
    }

    /**
     * A pull starts to copy the file. If the copy fails, the next attempt decides again whether a copy is needed,
     * because the other path may be gone by then.
     */
    Kept copyBegun() {
        return sharing == Sharing.UNDECIDED ? this : withSharing(Sharing.HASHED);
    }

    // Events: publishing.

    /** A switch is about to link the file to its path. */
    Kept linkBegun(FilePath target) {
        return withFile(target, lastSeen, trust, true).withSharing(sharing);
    }

    /**
     * A switch has tried to link the file to its path. The link may exist even if the call has failed. Each attempt has
     * a unique {@code number} above 0.
     */
    Kept linkAttempted(long number) {
        return withClaims(claims.withUnsyncedLink(number));
    }

    /**
     * Records that the path's directory was fsynced. {@code before} is the state when the fsync started. A link that
     * was created after that still needs an fsync.
     */
    Kept linkSynced(Kept before) {
        return claims.unsyncedLink() == before.claims.unsyncedLink() ? withClaims(claims.withUnsyncedLink(0)) : this;
    }

    /** The content is published at its path, and the file in {@code kept/} still exists. */
    Kept published() {
        return stale().withSharing(Sharing.NONE)
                .withClaims(claims.expected(false).registered(null));
    }

    /**
     * The file was renamed to its path. A non-null {@code spare} is a copy that has replaced the file in {@code kept/}.
     */
    Kept publishedByRename(@Nullable FileStamp spare) {
        return spare == null ? published().vanished() : published().withFile(path, spare, Trust.STALE, false);
    }

    // Events: the log.

    /** The log has registered the file as {@code entry}. Has no effect if the log has already removed that entry. */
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

    /**
     * A switch deletes or replaces the published file. Unlike {@link #removed}, this preserves the registration, which
     * may be newer.
     */
    Kept pathTaken(Removed removal) {
        return withPath(removal.entry().path()).withClaims(claims.withRemoved(removal));
    }

    /** The file was renamed out of the trash, and must return there unless it is restored. */
    Kept takenFromTrash(Removed removal) {
        return withClaims(claims.withRemoved(removal));
    }

    /** A user has emptied the trash, so {@code removal} can no longer be restored. A newer removal is not affected. */
    Kept discarded(Removed removal) {
        return removal.isSameAs(removal()) ? withClaims(claims.withRemoved(removal.discarded())) : this;
    }

    /** Forgets the removal, because the content is published again, or this node will never have the file. */
    Kept removalOutdated() {
        return withClaims(claims.withRemoved(null));
    }

    // Events: the name loses its file.

    /** The file is gone regardless of its claims, for example because it was damaged or an operator has deleted it. */
    Kept vanished() {
        return withTrust(Trust.ABSENT)
                .withClaims(claims.expected(false).withUnsyncedLink(0).registered(null));
    }

    /**
     * The collector has deleted the file or moved it to the trash, based on the state {@code before}. A removal that
     * was recorded since then is preserved.
     */
    Kept collected(Kept before) {
        return (hasSameRemovalAs(before) ? withClaims(claims.withRemoved(null)) : this).vanished();
    }

    // Queries: the name and its file.

    String name() {
        return name;
    }

    /**
     * Returns the path for which the file is kept, or null if an earlier process left the file and the journal does not
     * list it.
     */
    @Nullable
    FilePath path() {
        return path;
    }

    /** The name of the file below the storage root. */
    String place() {
        return Names.inKept(name);
    }

    long sizeBytes() {
        return lastSeen.sizeBytes();
    }

    long inode() {
        return lastSeen.inode();
    }

    /**
     * Parses the content's digest from the name. Must not be called for a foreign file, whose name has a different
     * format.
     */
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

    /**
     * Returns true if {@code entry}, which must have this file's path, has the same digest. This is cheaper than
     * comparing names, because computing a name hashes the path.
     */
    boolean hasContentOf(FileEntry entry) {
        return name.startsWith(entry.sha256().hex());
    }

    /** Returns true if this record can be dropped, because it has no file, no user and no removal. */
    boolean isVacant() {
        return trust == Trust.ABSENT && claims.uses() == 0 && claims.removed() == null;
    }

    boolean hasFile() {
        return trust != Trust.ABSENT;
    }

    /** The attributes of the file when this process last saw it, whether or not the file is trusted. */
    FileStamp lastSeen() {
        return lastSeen;
    }

    /** Returns true if this state describes the file with these attributes. */
    boolean isFile(FileStamp stamp) {
        return lastSeen.equals(stamp);
    }

    /**
     * Returns true if the file may have another name, through which a program can change it. It must be stat'ed before
     * it is trusted.
     */
    boolean isLinked() {
        return isLinked;
    }

    // Queries: trust.

    /** Returns true if the file can be read without a hash. */
    boolean isReadable() {
        return trust == Trust.STALE || trust == Trust.VERIFIED;
    }

    /** Returns true if there is a file, which must be hashed before any use. */
    boolean isDoubted() {
        return trust == Trust.DOUBTED;
    }

    /** The attributes of the file, or null if it must be hashed before use. */
    @Nullable
    FileStamp stamp() {
        return isReadable() ? lastSeen : null;
    }

    boolean isVerified() {
        return trust == Trust.VERIFIED;
    }

    /**
     * Returns true if the file was verified for the put of {@code entry}, or after its commit. An entry whose origin is
     * this node ({@code self}) needs no such proof, because a put always verifies its local copy.
     */
    boolean isVerifiedFor(FileEntry entry, NodeId self) {
        return isVerified() && hasProofFor(entry, self);
    }

    /**
     * Returns true if the file needs no pull for {@code entry}, although it may have become stale since it was
     * verified.
     */
    boolean isKeptFor(FileEntry entry, NodeId self) {
        return isReadable() && isDecided() && sizeBytes() == entry.sizeBytes() && hasProofFor(entry, self);
    }

    boolean isPublishableAs(FileEntry entry, NodeId self) {
        return isVerified() && isKeptFor(entry, self);
    }

    /**
     * Returns true if the result of {@link #isPublishableAs} may differ from its result in the state {@code before}.
     */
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

    /**
     * Returns true if the file can be published without first checking whether it shares its inode with another path.
     */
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

    /** Returns true if the file may have been promised in {@code round} or later. */
    boolean isPromisedIn(long round) {
        return claims.round() >= round;
    }

    /** The round that must end before the file may be deleted, or {@link #NEVER}. */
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

    /**
     * Returns true if no use, promise or unsynced link claims the file in {@code round}. The manifest or a view may
     * still need it.
     */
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

    /** Returns true if the file belongs in the trash, because a user has deleted or replaced it without moving it. */
    boolean goesToTrash() {
        Removed removal = removal();
        return removal != null && removal.goesToTrash();
    }

    /** Returns true if {@code entry} or a later registration of its content was removed. */
    boolean hasRemovalOf(FileEntry entry) {
        Removed removal = removal();
        return removal != null && removal.covers(entry);
    }

    boolean hasSameRemovalAs(Kept other) {
        return Objects.equals(removal(), other.removal());
    }

    // Methods that return a modified copy of this state.

    private Kept withFile(@Nullable FilePath newPath, FileStamp stamp, Trust newTrust, boolean hasOtherName) {
        return new Kept(name, newPath, stamp, newTrust, proof, Sharing.NONE, hasOtherName, claims);
    }

    private Kept withPath(FilePath newPath) {
        return new Kept(name, newPath, lastSeen, trust, proof, sharing, isLinked, claims);
    }

    private Kept withTrust(Trust newTrust) {
        return trust == Trust.ABSENT
                ? this
                : new Kept(name, path, lastSeen, newTrust, proof, sharing, isLinked, claims);
    }

    private Kept withSharing(Sharing newSharing) {
        return new Kept(name, path, lastSeen, trust, proof, newSharing, isLinked, claims);
    }

    private Kept withClaims(Claims newClaims) {
        return new Kept(name, path, lastSeen, trust, proof, sharing, isLinked, newClaims);
    }

    private Kept withProof(Proof newProof) {
        return new Kept(name, path, lastSeen, trust, newProof, sharing, isLinked, claims);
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
                && lastSeen.equals(other.lastSeen)
                && trust == other.trust
                && proof.equals(other.proof)
                && sharing == other.sharing
                && isLinked == other.isLinked
                && claims.equals(other.claims);
    }

    @Override
    public int hashCode() {
        return Objects.hash(name, path, lastSeen, trust, proof, sharing, isLinked, claims);
    }

    @Override
    public String toString() {
        return name + " of " + path + ": " + trust + ", sharing " + sharing + ", " + proof + ", " + claims;
    }
}
