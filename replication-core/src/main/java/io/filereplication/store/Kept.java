package io.filereplication.store;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.ManifestView;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.disk.FileStamp;
import io.filereplication.disk.Names;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

/**
 * The state of one name in {@code kept/}: what is known about its bytes, and who claims it. Immutable. {@link KeptFiles} has the current record.
 *
 * @param path null if an earlier process left the file and the journal does not know it
 * @param seen the attributes of the file when this process last saw it
 * @param isLinked true if the file may have another name, through which a program can change it. It must be stat'ed before it is trusted
 */
record Kept(
        String name,
        @Nullable FilePath path,
        FileStamp seen,
        Trust trust,
        Proof proof,
        Sharing sharing,
        boolean isLinked,
        Claims claims) {
    /** The round of files that were never promised. */
    static final long NEVER = -1;

    /** In ascending order. */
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
    record Proof(long index, @Nullable NodeId origin, Instant putAt) {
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
    record Claims(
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

    static Kept vacant(String name) {
        return new Kept(name, null, new FileStamp(0, 0, 0), Trust.ABSENT, Proof.NONE, Sharing.NONE, false, Claims.NONE);
    }

    /** Returns true if the record says nothing that must be remembered. */
    boolean isVacant() {
        return trust == Trust.ABSENT && claims.uses() == 0 && claims.removed() == null;
    }

    Kept withFile(@Nullable FilePath of, FileStamp stamp, Trust known, boolean hasOtherName) {
        return new Kept(name, of, stamp, known, proof, Sharing.NONE, hasOtherName, claims);
    }

    Kept withoutFile() {
        return with(Trust.ABSENT)
                .with(claims.expected(false).withUnsyncedLink(0).registered(null));
    }

    Kept with(FilePath of) {
        return new Kept(name, of, seen, trust, proof, sharing, isLinked, claims);
    }

    Kept with(Trust known) {
        return trust == Trust.ABSENT ? this : new Kept(name, path, seen, known, proof, sharing, isLinked, claims);
    }

    Kept with(Sharing now) {
        return new Kept(name, path, seen, trust, proof, now, isLinked, claims);
    }

    Kept with(Claims now) {
        return new Kept(name, path, seen, trust, proof, sharing, isLinked, now);
    }

    Kept with(Proof now) {
        return new Kept(name, path, seen, trust, now, sharing, isLinked, claims);
    }

    Kept verifiedAt(long index) {
        return index > proof.index() ? with(new Proof(index, proof.origin(), proof.putAt())) : this;
    }

    Kept promisedTo(FileEntry put, long round) {
        return with(new Proof(proof.index(), put.originNodeId(), put.createdAt()))
                .with(claims.inRound(round).expected(true));
    }

    /** A restore of {@code ended} may have the same origin and creation time, so only the index tells the two apart. */
    Kept afterPut(FileEntry ended) {
        long index = Math.max(proof.index(), ended.contentLsn().index());
        return proof.isOf(ended) ? withoutPut(index) : this;
    }

    Kept withoutPut(long index) {
        return with(new Proof(index, null, Instant.EPOCH));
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

    Kept stale() {
        return trust == Trust.VERIFIED ? with(Trust.STALE) : this;
    }

    boolean hasFile() {
        return trust != Trust.ABSENT;
    }

    /** The attributes of the file, or null if it must be hashed before use. */
    @Nullable
    FileStamp stamp() {
        return trust == Trust.STALE || trust == Trust.VERIFIED ? seen : null;
    }

    /** Returns true if no pull must look at the file before it is published. */
    boolean isDecided() {
        return sharing == Sharing.NONE || sharing == Sharing.CLAIMED;
    }

    boolean isPublishable() {
        return trust == Trust.VERIFIED && isDecided();
    }

    /** Returns true if only the manifest or a view can still need the name, now that the rounds before {@code round} are over. */
    boolean isFree(long round) {
        return claims.uses() == 0 && claims.round() < round && claims.unsyncedLink() == 0;
    }

    @Nullable
    Removed removed() {
        return claims.removed();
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
}
