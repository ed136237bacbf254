package io.filereplication.fetch;

import io.filereplication.ChangeRefusedException;
import io.filereplication.FileToHold;
import io.filereplication.HoldAnswer;
import io.filereplication.NodeId;
import io.filereplication.TooFewCopiesException;
import io.filereplication.log.MemoryShortages;
import io.filereplication.wire.Protocol;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The files of one change, which get their quorum or fail together. One thread adds the files and then passes the need
 * on to the {@link WriteQuorum}, whose lock then guards it.
 */
public final class Need {
    final int copies;
    final boolean isBulk;
    /** True if a write waits for these copies. */
    final boolean isPut;

    final CompletableFuture<Long> held = new CompletableFuture<>();
    final List<Wanted> files = new ArrayList<>();
    final long earlierShortages = MemoryShortages.count();

    /** While this is true, silent members do not time out, because the caller has its own timeout. */
    BooleanSupplier hasOwnTimeout = () -> false;
    /** Responds for this node, if it wants the file and does not have it yet. Otherwise null. */
    @Nullable
    Supplier<HoldAnswer> ownCopy;

    /** For each member, the latest reason why it does not hold a file. */
    final Map<NodeId, String> reasons = new TreeMap<>();

    Set<NodeId> voters = Set.of();
    long round;
    long begunNanos;
    long remindedNanos;
    /** The number of files that still lack holders. */
    int missing;

    Batch batch = new Batch();
    /** The previous attempt of the same change. Cleared when the requests of this attempt start. */
    @Nullable
    Need earlier;

    /**
     * Creates a need without files.
     *
     * @param copies the number of voters that must hold each file; 0 means a majority
     * @param isBulk true for one of very many needs, or for very many files
     */
    public Need(int copies, boolean isBulk) {
        this(copies, isBulk, true);
    }

    private Need(int copies, boolean isBulk, boolean isPut) {
        this.copies = copies;
        this.isBulk = isBulk;
        this.isPut = isPut;
    }

    /** Creates a need that no write waits for. The caller adds {@code files} files to it. */
    static Need withoutPut(int copies, int files) {
        return new Need(copies, files > Protocol.MAX_HELD_FILES, false);
    }

    /** Adds a file. {@code isHere} is true if this node holds the file, and will keep it. */
    public void add(FileToHold file, boolean isHere) {
        files.add(new Wanted(this, file, isHere, false));
    }

    /** Adds a file whose content only this node has, so that the first request to each voter may carry it. */
    public void addNew(FileToHold file) {
        files.add(new Wanted(this, file, true, true));
    }

    /**
     * Marks this need as the retry of a change whose round has ended. The earlier holders renew their promises without
     * hashing again, because hashing a large file could take longer than every round.
     */
    public Need after(@Nullable Need expired) {
        earlier = expired;
        return this;
    }

    public boolean isBulk() {
        return isBulk;
    }

    /**
     * Completes when a quorum holds each file, with the round of the holders' promises. Fails with
     * {@link TooFewCopiesException} if too few voters can hold a file, or with {@link ChangeRefusedException} if the
     * reason is that this node is not a member. Cancelling ends the requests.
     */
    public CompletableFuture<Long> held() {
        return held;
    }

    /** The needs of one call of {@link WriteQuorum#hold(List)}. */
    static final class Batch {
        /** The members that have yet to respond for the first time. */
        final Set<NodeId> silent = new HashSet<>();

        final CompletableFuture<Void> answered = new CompletableFuture<>();
    }

    /** One file of a need. */
    static final class Wanted {
        final Need need;
        final FileToHold file;
        final boolean isHere;
        final boolean isNew;
        /** Voters that have not been sent a request for this file yet. */
        final Deque<NodeId> next = new ArrayDeque<>();

        final List<HoldRequest> requests = new ArrayList<>();
        final Set<NodeId> holders = new HashSet<>();
        /** The members that have hashed the file for an earlier attempt of this change. */
        Set<NodeId> verified = Set.of();

        /** The number of holders besides this node. Known when the requests begin. */
        int needed;
        /** True if the voters have changed, and the file is being requested again from the new voters. */
        boolean isSuperseded;

        Wanted(Need need, FileToHold file, boolean isHere, boolean isNew) {
            this.need = need;
            this.file = file;
            this.isHere = isHere;
            this.isNew = isNew;
        }

        boolean isOver() {
            return isSuperseded || holders.size() >= needed || need.held.isDone();
        }
    }
}
