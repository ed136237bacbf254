package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.HoldAnswer;
import io.filereplication.NodeId;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/**
 * The work that {@link Pulls} gives to one {@link PullWorker}: one large file, or several small ones. Each item gets a
 * {@link Result}.
 */
record Job(Purpose purpose, List<Item> items) {
    enum Purpose {
        /** Fetch registered files from the peers, and keep them. */
        FETCH,
        /** Fetch files from the member that is about to register them, keep them, and promise to hold them. */
        HOLD,
        /** Hash the file of unknown content at the path. */
        VERIFY
    }

    /**
     * One file of a job. Compare items by identity.
     *
     * @param progress the worker adds to it for a hold; see {@link Hold#progress}
     * @param inline the bytes of the file, if its hold request has carried them
     * @param isCancelled set when the pull ends. The worker then deletes the partial file
     * @param mayExist set by the worker at the first sign of a copy: a reply that is no denial, or a file on this disk
     *     that it cannot read. A transfer can take hours, so this does not wait for the result
     */
    record Item(
            FileEntry entry,
            Occasion occasion,
            long queuedAtNanos,
            Findings findings,
            AtomicLong progress,
            @Nullable ByteBuffer inline,
            AtomicBoolean isCancelled,
            AtomicBoolean mayExist) {
        Item(
                FileEntry entry,
                Occasion occasion,
                long queuedAtNanos,
                Findings findings,
                AtomicLong progress,
                @Nullable ByteBuffer inline) {
            this(entry, occasion, queuedAtNanos, findings, progress, inline, new AtomicBoolean(), new AtomicBoolean());
        }
    }

    /**
     * The results that one attempt passes to the next.
     *
     * @param sentBadBytes peers that sent bad bytes of this version. They are tried last
     * @param withoutFile peers whose last response was that they do not have the file
     * @param unreachable peers that the last attempt could not reach, if it has tried all peers
     * @param isUnavailable true if every other member is among {@code withoutFile}. The replies may be old, so this is
     *     for readiness and display, and a change of members uses {@link LostFiles}
     * @param fromPeer true if a peer sent some of the bytes
     * @param skipsPath true if the file at the path has other content or could not be read, so that the next try
     *     fetches from the peers. The try after that checks the path again: the disk may have recovered, or an operator
     *     may have restored the only good copy
     */
    record Findings(
            Set<NodeId> sentBadBytes,
            Set<NodeId> withoutFile,
            Set<NodeId> unreachable,
            boolean isUnavailable,
            boolean fromPeer,
            boolean skipsPath) {
        static final Findings NONE = new Findings(Set.of(), Set.of(), Set.of(), false, false, false);

        Findings skippingPath(boolean skips) {
            return new Findings(sentBadBytes, withoutFile, unreachable, isUnavailable, fromPeer, skips);
        }
    }

    /** How the attempt at one item has ended. */
    enum Ending {
        /** The bytes are verified, complete and durable, but have no path yet. */
        KEPT,
        /** The file is already at its path, with the right content. */
        HERE,
        /** The path has a file of unknown content, which must be hashed first. */
        UNKNOWN_CONTENT,
        /** The hash has shown that the path has other content. */
        OTHER_CONTENT,
        /** The file at the path could not be hashed. */
        UNREADABLE,
        /** The path of a published file cannot be looked at, for example because its directory gives errors. */
        BLOCKED,
        /**
         * The file was not fetched, because its preferred peer differs from that of the job. It is queued again, so
         * that it does not wait for the job's peer, which may be slow.
         */
        OTHER_PEER,
        /** No peer sent the file, or the disk failed. This counts as an attempt. */
        FAILED,
        /** The peers were busy or behind, or another worker has the partial file. */
        BUSY,
        /** No member is known that could be asked. */
        NO_PEER,
        /** The disk has too little free space for this file. */
        NO_ROOM
    }

    /**
     * The result for one item.
     *
     * @param reason for logs and the status
     * @param startsAt the peer to try first next time, if the ending is {@link Ending#OTHER_PEER}; otherwise null
     * @param promise the response to a hold request, if the worker has promised the file
     * @param denials null unless this attempt has found that no member has the file
     */
    record Result(
            Item item,
            Ending ending,
            String reason,
            Findings findings,
            @Nullable NodeId startsAt,
            @Nullable HoldAnswer promise,
            LostFiles.@Nullable Denials denials) {
        Result(Item item, Ending ending, String reason) {
            this(item, ending, reason, item.findings(), null, null, null);
        }

        Result withPromise(@Nullable HoldAnswer response) {
            return new Result(item, ending, reason, findings, startsAt, response, denials);
        }
    }
}
