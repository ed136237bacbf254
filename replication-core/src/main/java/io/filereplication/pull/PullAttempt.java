package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.ManifestView;
import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.StorageException;
import io.filereplication.disk.Arrival;
import io.filereplication.disk.PartialFile;
import io.filereplication.fetch.Chain;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.FetchItem;
import io.filereplication.fetch.FetchOutcome;
import io.filereplication.fetch.Fetcher;
import io.filereplication.fetch.Races;
import io.filereplication.fetch.ResumableFile;
import io.filereplication.fetch.Routes;
import io.filereplication.fetch.Stripes;
import io.filereplication.log.NodeLog;
import io.filereplication.store.LocalFiles;
import io.filereplication.time.Scheduler;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One attempt to get the bytes of a file. The attempt checks this node's disk, requests the missing bytes from one peer after another, and
 * ends with a {@link Verdict}. Its decisions depend on the kind of an exception, never on the message.
 *
 * <p>A checksum mismatch ends the attempt, and the next one starts at another peer. Going on quietly with the next peer would hide an
 * integrity problem.
 *
 * <p>Used by one thread at a time: another worker may keep the complete file. Blocks on the disk and the network.
 */
final class PullAttempt {
    private static final Logger LOG = LoggerFactory.getLogger(PullAttempt.class);

    /** The result of an attempt. */
    enum Verdict {
        /** The partial file has all bytes, and they are verified. */
        COMPLETE,
        /** The version is already here. */
        HERE,
        /** The manifest no longer has this version. */
        GONE,
        /** The path has a file of unknown content, which must be hashed first. */
        VERIFY,
        /** The attempt failed, and counts against the limit of attempts. */
        RETRY,
        /** The attempt failed, but does not count against the limit of attempts. */
        RETRY_SOON,
        /** The disk has too little free space for this file. The file waits, and others continue. */
        NO_ROOM,
        /** Cancelled, because the version was superseded or deleted, or the puller is closing. */
        STOPPED
    }

    /**
     * The parts that all attempts use.
     *
     * @param isNeeded returns true if a change or view needs a version that is no longer registered
     */
    record Context(
            ManifestView manifest,
            LocalFiles files,
            Fetcher fetcher,
            @Nullable Routes routes,
            Predicate<FileEntry> isNeeded,
            Counters counters,
            Scheduler scheduler,
            ActiveThreads threads,
            NodeLog log) {}

    final Pull pull;

    private final Context context;
    private final FileEntry entry;
    /** The peers to try, in order. */
    private List<NodeId> peers;
    /** Null unless the file comes along its chain. */
    private final @Nullable Relaying relaying;
    /** The failure of each peer that was tried. */
    private final Map<NodeId, FetchException.Kind> peerFailures = new LinkedHashMap<>();

    private int peerIndex;
    /** True if the last request found a relay that has not begun yet. */
    private boolean awaitsRelay;

    private @Nullable ResumableFile file;
    private @Nullable Arrival arrival;
    /** The peers that share the current fetch; null if it has one peer. */
    private @Nullable Stripes stripes;

    private @Nullable PrefixDigests digests;
    private @Nullable Verdict verdict;
    private String reason = "not begun";

    /**
     * Creates an attempt.
     *
     * @param candidates in order of preference. Peers that sent bad bytes of this version are moved to the end
     * @param isRelayed true if the file, or its batch, comes along the {@link Chain}
     */
    PullAttempt(Context context, Pull pull, List<NodeId> candidates, boolean isRelayed) {
        this.context = context;
        this.pull = pull;
        this.entry = pull.entry;
        Routes routes = context.routes();
        this.relaying = routes != null && isRelayed
                ? new Relaying(routes, context.scheduler(), context.threads(), entry, candidates)
                : null;
        this.peers = badBytesLast(pull, relaying == null ? candidates : relaying.peers());
    }

    private static List<NodeId> badBytesLast(Pull pull, List<NodeId> candidates) {
        return pull.sentBadBytes.isEmpty()
                ? candidates
                : candidates.stream()
                        .sorted(Comparator.comparing(pull.sentBadBytes::contains))
                        .toList();
    }

    // Step 1: this node's disk.

    /** Ends the attempt if the version is not needed or may be here. Otherwise {@link #openPartial} is next. */
    void lookUp() {
        FileEntry registered = context.manifest().get(entry.path());
        boolean isRegistered = registered != null && registered.version().equals(entry.version());
        if (!isRegistered && !context.isNeeded().test(entry)) {
            end(Verdict.GONE, "the manifest no longer has this version");
            return;
        }
        try {
            LocalFiles.Presence presence = context.files().lookUp(entry);
            if (presence == LocalFiles.Presence.HERE) {
                end(Verdict.HERE, "it is here");
            } else if (presence == LocalFiles.Presence.UNKNOWN && !pull.skipsPath) {
                end(Verdict.VERIFY, "the content of the file at its path is unknown");
            }
        } catch (StorageException e) {
            diskFailed(e);
        }
    }

    /** Opens the partial file, and hashes the complete chunks that earlier attempts have left. Ends the attempt if no byte is missing. */
    void openPartial() throws InterruptedException {
        try {
            PartialFile partial = context.files().receive(entry);
            file = new ResumableFile(partial);
            PrefixDigests known = partial.digests();
            if (known == null) {
                if (pull.isCatchingUp() && pull.occasion != Pull.Occasion.VIEW) {
                    partial.bypassCache();
                }
                offerToLaterMembers(partial);
                resume();
            } else {
                endComplete(known);
            }
        } catch (StorageException e) {
            diskFailed(e);
        }
    }

    private void offerToLaterMembers(PartialFile partial) {
        Routes routes = context.routes();
        if (routes != null && relaying != null) {
            arrival = partial.relay(peer -> routes.chain().feeds(peer, entry.originNodeId()));
        }
    }

    private void resume() throws StorageException, InterruptedException {
        long begun = context.scheduler().nanoTime();
        OptionalLong hashed = file().resume(() -> pull.cancelled);
        if (hashed.isEmpty()) {
            end(Verdict.STOPPED, "cancelled while its partial file was hashed");
            return;
        }
        if (hashed.getAsLong() > 0) {
            context.counters().time(begun, (timings, took) -> timings.verified(hashed.getAsLong(), took));
        }
        if (file().isComplete()) {
            context.counters().resumed(entry.sizeBytes());
            endComplete(file().digests());
        }
    }

    /** This node's disk failed, so another peer would not help. */
    private void diskFailed(StorageException e) {
        if (e.kind() == StorageException.Kind.NO_ROOM) {
            end(Verdict.NO_ROOM, String.valueOf(e.getMessage()));
        } else if (e.kind() == StorageException.Kind.BUSY) {
            end(Verdict.RETRY_SOON, String.valueOf(e.getMessage()));
        } else {
            context.counters().storageFailure(LOG, "{}: storage failure; will retry", entry.version(), e);
            end(Verdict.RETRY, "storage failure");
        }
    }

    // Step 2: the peers.

    /** The peer to try next; null if none is left. */
    @Nullable
    NodeId peer() {
        return peerIndex < peers.size() ? peers.get(peerIndex) : null;
    }

    /**
     * Sends one request to the next peer of the first attempt, for all attempts that have this peer next. Afterwards each of them has
     * ended, has another peer, or starts again from zero.
     *
     * @param open the attempts for one large file or for several small ones
     */
    static void fetchFromNextPeer(Context context, Deque<PullAttempt> open) throws InterruptedException {
        NodeId peer = open.getFirst().peer();
        List<PullAttempt> batch = new ArrayList<>();
        for (PullAttempt attempt : open) {
            if (!Objects.equals(peer, attempt.peer())) {
                continue;
            }
            if (peer == null) {
                attempt.endWithoutPeers();
            } else if (attempt.pull.cancelled) {
                attempt.end(Verdict.STOPPED, "cancelled before the request");
            } else if (batch.size() < Fetcher.MAX_BATCH) {
                batch.add(attempt);
            }
        }
        if (peer != null && !batch.isEmpty()) {
            fetch(context, peer, batch);
        }
    }

    private static void fetch(Context context, NodeId peer, List<PullAttempt> attempts) throws InterruptedException {
        long[] offsets = attempts.stream()
                .mapToLong(attempt -> attempt.file().partial().length())
                .toArray();
        long begun = context.scheduler().nanoTime();
        List<FetchOutcome> outcomes;
        try (Relaying.Review review = review(peer, attempts)) {
            List<FetchItem> items = new ArrayList<>(attempts.size());
            for (PullAttempt attempt : attempts) {
                items.add(attempt.item(
                        peer, review == null || attempt.relaying == null ? null : attempt.relaying.join(review)));
            }
            outcomes = context.fetcher().fetch(peer, items);
        } finally {
            context.counters().transferEnded(attempts.get(0).pull);
        }
        long bytes = outcomes.stream().mapToLong(FetchOutcome::receivedBytes).sum();
        context.counters().time(begun, (timings, took) -> timings.fetched(peer, outcomes.size(), bytes, took));
        for (int i = 0; i < attempts.size(); i++) {
            attempts.get(i).handleOutcome(peer, offsets[i], outcomes.get(i));
        }
        for (PullAttempt attempt : attempts) {
            if (attempt.awaitsRelay && attempt.relaying != null) {
                attempt.relaying.pause();
                break;
            }
        }
    }

    /** Begins the review of the largest relayed file; null if no file is relayed. */
    private static Relaying.@Nullable Review review(NodeId peer, List<PullAttempt> attempts) {
        return attempts.stream()
                .filter(attempt -> attempt.relaying != null)
                .max(Comparator.comparingLong(attempt -> attempt.entry.sizeBytes()))
                .map(largest -> Objects.requireNonNull(largest.relaying)
                        .review(peer, largest.file().partial().length()))
                .orElse(null);
    }

    private FetchItem item(NodeId peer, Races.@Nullable Leg leg) {
        if (leg == null) {
            stripes = stripes(peer);
            return file().item(bytes -> count(sender(peer), bytes), () -> pull.cancelled)
                    .with(stripes);
        }
        return file().item(
                        bytes -> {
                            if (arrival != null) {
                                file().announceTo(arrival);
                            }
                            leg.received(bytes);
                            count(peer, bytes);
                        },
                        () -> pull.cancelled || leg.hasBetterSource());
    }

    private void count(NodeId sender, long bytes) {
        context.counters().bytesFrom(sender, bytes);
        if (!PullQueue.isSmall(entry)) {
            context.counters().transferring(pull, sender, file().partial().length());
        }
    }

    /** After a failure, one peer at a time sends the file, so that a second failure has one cause. */
    private @Nullable Stripes stripes(NodeId peer) {
        Routes routes = context.routes();
        if (routes == null || PullQueue.isSmall(entry) || !peerFailures.isEmpty()) {
            return null;
        }
        List<NodeId> others = new ArrayList<>(routes.leastBusy().well(peers, entry));
        others.removeAll(pull.sentBadBytes);
        return Stripes.of(peer, others, entry.sizeBytes() - file().partial().length());
    }

    /** The peer that sent the latest chunk in a fetch from {@code peer}. */
    private NodeId sender(NodeId peer) {
        return stripes == null ? peer : stripes.sender();
    }

    private void handleOutcome(NodeId peer, long offset, FetchOutcome outcome) throws InterruptedException {
        awaitsRelay = false;
        if (outcome.receivedBytes() > 0) {
            pull.fromPeer = true;
            context.counters().resumed(offset);
        }
        if (outcome instanceof FetchOutcome.NotStored failure) {
            diskFailed(failure.reason());
            return;
        }
        pull.withoutFile.remove(peer);
        if (outcome instanceof FetchOutcome.Failed failure) {
            FetchException why = failure.reason();
            LOG.debug("{}: {} did not send it: {}", entry.version(), peer, why.getMessage());
            if (relaying != null && !pull.cancelled && staysInChain(relaying, peer, failure)) {
                return;
            }
            switch (why.kind()) {
                case CANCELLED -> end(Verdict.STOPPED, "cancelled during the fetch");
                case CHECKSUM_MISMATCH -> mismatch(sender(peer), String.valueOf(why.getMessage()));
                default -> peerFailed(peer, why.kind());
            }
        } else if (file().isComplete()) {
            context.counters().fileFrom(sender(peer));
            endComplete(file().digests());
        } else {
            mismatch(sender(peer), "the checksum of the whole file is wrong");
        }
    }

    /** Returns true if the fetch has not really failed: a review has found a better source, or the relay has not begun yet. */
    private boolean staysInChain(Relaying chain, NodeId peer, FetchOutcome.Failed failure) {
        FetchException.Kind kind = failure.reason().kind();
        if (kind == FetchException.Kind.CANCELLED && chain.hasBetterSource()) {
            context.counters().add(PullNumber.REROUTED);
            peers = badBytesLast(pull, chain.reroute());
            peerIndex = 0;
            return true;
        }
        awaitsRelay =
                kind == FetchException.Kind.FILE_NOT_ON_PEER && failure.receivedBytes() == 0 && chain.awaitsBegin(peer);
        return awaitsRelay;
    }

    private void peerFailed(NodeId peer, FetchException.Kind kind) {
        context.counters().failureOf(peer, kind);
        boolean isRepeated = peerFailures.put(peer, kind) == kind;
        if (kind == FetchException.Kind.FILE_NOT_ON_PEER) {
            pull.withoutFile.add(peer);
        }
        try {
            if (kind == FetchException.Kind.BAD_OFFSET && !isRepeated) {
                // A peer may reject a resume offset, but has no reason to reject offset 0.
                file().restart();
            } else {
                peerIndex++;
                file().restartUnlessResumable();
            }
        } catch (StorageException e) {
            diskFailed(e);
        }
    }

    private void mismatch(NodeId peer, String why) throws InterruptedException {
        context.counters().failureOf(peer, FetchException.Kind.CHECKSUM_MISMATCH);
        context.log().failure(LOG, "{}: {} sent corrupt bytes; will retry: {}", entry.version(), peer, why);
        if (stripes != null || (relaying != null && relaying.isRelay(peer))) {
            // The next peer compares its prefix digest with the earlier chunks before it continues them.
            closePartial();
        } else {
            discardPartial();
        }
        pull.sentBadBytes.add(peer);
        end(Verdict.RETRY, peer + " sent corrupt bytes");
        context.fetcher().reportMismatch(peer, entry);
    }

    // Step 3: the verdict.

    private void endWithoutPeers() {
        String summary = peerFailures.entrySet().stream()
                .map(failure -> failure.getKey() + ": " + failure.getValue().documentedName())
                .collect(Collectors.joining(", "));
        if (peerFailures.containsValue(FetchException.Kind.BUSY)) {
            end(Verdict.RETRY_SOON, "peers were busy or behind (" + summary + ")");
        } else if (!peers.isEmpty()) {
            end(Verdict.RETRY, "no peer sent the file (" + summary + ")");
        } else {
            context.counters().add(PullNumber.PEER_LOOKUP_FAILURE);
            end(
                    Verdict.RETRY_SOON,
                    "there is no peer to ask: no other member is known, or authentication with all of them failed");
        }
    }

    private void endComplete(PrefixDigests all) {
        digests = all;
        end(Verdict.COMPLETE, "whole");
    }

    void end(Verdict how, String why) {
        verdict = how;
        reason = why;
    }

    boolean hasEnded() {
        return verdict != null;
    }

    Verdict verdict() {
        return Objects.requireNonNull(verdict, "not ended");
    }

    String reason() {
        return reason;
    }

    /** The file, if the verdict is {@link Verdict#COMPLETE}. */
    LocalFiles.Whole complete() {
        return new LocalFiles.Whole(file().partial(), Objects.requireNonNull(digests, "not verified"));
    }

    /** Closes the partial file. Its bytes stay for the next attempt. */
    void closePartial() {
        if (file != null) {
            file.partial().close();
            file = null;
        }
    }

    /** Deletes the partial file. If that fails, the next scan tries again. */
    void discardPartial() {
        try {
            if (file != null) {
                file.partial().discard();
            }
        } catch (StorageException e) {
            context.log()
                    .failure(
                            LOG, "cannot delete the partial file of {}; the next scan tries again", entry.version(), e);
        } finally {
            closePartial();
        }
    }

    private ResumableFile file() {
        return Objects.requireNonNull(file, "not open");
    }
}
