package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.StorageException;
import io.filereplication.disk.Arrival;
import io.filereplication.disk.PartialFile;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.FetchItem;
import io.filereplication.fetch.FetchOutcome;
import io.filereplication.fetch.Fetcher;
import io.filereplication.fetch.ResumableFile;
import io.filereplication.fetch.Route;
import io.filereplication.fetch.SignOfLife;
import io.filereplication.fetch.Stripes;
import io.filereplication.pull.Job.Ending;
import io.filereplication.store.PublishedFile;
import io.filereplication.store.PullStore;
import io.filereplication.time.Backoff;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One attempt to get the bytes of a file. The attempt checks this node's disk, requests the missing bytes from one peer
 * after another, and reports an {@link Ending}. Its decisions depend on the kind of an exception, never on the message.
 *
 * <p>A checksum mismatch ends the attempt, and the next one starts at another peer. Going on quietly with the next peer
 * would hide an integrity problem.
 *
 * <p>Used by one thread at a time: another worker may keep the complete file. Blocks on the disk and the network.
 */
final class PullAttempt {
    private static final Logger LOG = LoggerFactory.getLogger(PullAttempt.class);
    /** The pauses between the requests to a relay that has not started to receive the file. */
    private static final Backoff RELAY_POLL = new Backoff(Duration.ofMillis(2), Duration.ofMillis(50));

    private final PullParts parts;
    private final Route route;
    private final Job.Item item;
    private final FileEntry entry;
    /** The members before the first request. One that leaves meanwhile may pass the file to one that has denied it. */
    private final Set<NodeId> membersAtStart;
    /** The peers to try, in order. Those that have sent corrupt bytes of this version come last. */
    private List<NodeId> peers;
    /** The failure of each peer that was tried. */
    private final Map<NodeId, FetchException.Kind> peerFailures = new LinkedHashMap<>();
    /** The peers that have denied the file while their storage roots were not confirmed. */
    private final Set<NodeId> unconfirmed = new HashSet<>();

    // The next four fields are passed on to the next attempt, as Job.Findings.
    private final Set<NodeId> sentBadBytes;
    private final Set<NodeId> withoutFile;
    private final Set<NodeId> unreachable = new HashSet<>();
    private boolean fromPeer;

    /** True if the file at the path or the kept file could not be hashed, and so may be intact. */
    private boolean hasUnreadableCopy;
    /** True if this attempt has checked this node's disk, and has tried all peers. */
    private boolean hasTriedAll;

    private int peerIndex;
    /** True if the last request went to a relay that has not started to receive the file. */
    private boolean awaitsRelay;

    private Duration relayPause = Duration.ZERO;

    private @Nullable ResumableFile file;
    private @Nullable Arrival arrival;
    /** The peers that share the current fetch; null if it has one peer. */
    private @Nullable Stripes stripes;

    private @Nullable PrefixDigests digests;
    private @Nullable Ending ending;
    private String reason = "not begun";

    PullAttempt(PullParts parts, Job.Item item, Route route, Set<NodeId> membersAtStart) {
        this.parts = parts;
        this.route = route;
        this.item = item;
        this.entry = item.entry();
        this.membersAtStart = membersAtStart;
        this.sentBadBytes = new HashSet<>(item.findings().sentBadBytes());
        this.withoutFile = new HashSet<>(item.findings().withoutFile());
        this.fromPeer = item.findings().fromPeer();
        this.peers = choosePeers();
    }

    private List<NodeId> choosePeers() {
        return route.peers().stream()
                .sorted(Comparator.comparing(sentBadBytes::contains))
                .toList();
    }

    // Step 1: check this node's disk.

    /** Ends the attempt if the file is already at its path, or if a file there must be hashed first. */
    void lookUp() {
        try {
            PullStore.Presence presence = parts.files().lookUp(entry);
            if (presence == PullStore.Presence.HERE) {
                end(Ending.HERE, "it is here");
            } else if (presence == PullStore.Presence.UNKNOWN
                    && !item.findings().skipsPath()) {
                end(Ending.UNKNOWN_CONTENT, "the content of the file at its path is unknown");
            } else if (presence == PullStore.Presence.UNKNOWN) {
                hasUnreadableCopy = true;
                item.mayExist().set(true);
            }
        } catch (StorageException e) {
            pathFailed(e);
        }
    }

    /** Fetching helps only a hold or another version, whose file can wait in {@code kept/} for its path. */
    private void pathFailed(StorageException e) {
        hasUnreadableCopy = true;
        item.mayExist().set(true);
        PublishedFile known = parts.files().published(entry.path());
        if (known == null) {
            diskFailed(e);
            return;
        }
        parts.counters().storageFailure(LOG, "{}: cannot look at its path; will retry", entry.version(), e);
        if (item.occasion() != Occasion.HOLD && known.entry().hasContentOf(entry)) {
            end(Ending.BLOCKED, String.valueOf(e.getMessage()));
        }
    }

    /**
     * Opens the partial file, with the chunks that a prefetch or earlier attempts have left. Ends the attempt if no
     * byte is missing.
     */
    void openPartial(Prefetches prefetches) throws InterruptedException {
        if (hasEnded()) {
            return;
        }
        try {
            file = prefetches.receive(entry, this::passOver);
            PartialFile partial = file.partial();
            PrefixDigests known = partial.digests();
            if (known == null) {
                if (parts.files().hasDoubtedCopy(entry.path(), entry.sha256())) {
                    hasUnreadableCopy = true;
                    item.mayExist().set(true);
                }
                if (item.occasion().isCatchingUp() && item.occasion() != Occasion.VIEW) {
                    partial.bypassCache();
                }
                if (route instanceof Route.Relayed relayed) {
                    arrival = partial.relay(relayed::feeds);
                }
                resume();
            } else {
                endComplete(known);
            }
        } catch (StorageException e) {
            diskFailed(e);
        }
    }

    private void passOver(Set<NodeId> relays) {
        if (route instanceof Route.Relayed relayed) {
            relayed.passOver(relays);
            peers = choosePeers();
        }
    }

    private boolean isRelay(NodeId peer) {
        return route instanceof Route.Relayed relayed && relayed.isRelay(peer);
    }

    private void resume() throws StorageException, InterruptedException {
        long startNanos = parts.nanoTime();
        OptionalLong hashed = file().position() > 0
                ? OptionalLong.of(0)
                : file().resume(item.progress()::incrementAndGet, this::isStopped);
        if (hashed.isEmpty()) {
            end(Ending.BUSY, "cancelled while its partial file was hashed");
            return;
        }
        if (hashed.getAsLong() > 0) {
            parts.counters().time(startNanos, (timings, elapsed) -> timings.verified(hashed.getAsLong(), elapsed));
        }
        if (file().isComplete()) {
            parts.counters().resumed(entry.sizeBytes());
            endComplete(file().digests());
        }
    }

    /** This node's disk failed, so another peer would not help. */
    private void diskFailed(StorageException e) {
        if (e.kind() == StorageException.Kind.NO_ROOM) {
            end(Ending.NO_ROOM, String.valueOf(e.getMessage()));
        } else if (e.kind() == StorageException.Kind.BUSY) {
            end(Ending.BUSY, String.valueOf(e.getMessage()));
        } else {
            parts.counters().storageFailure(LOG, "{}: storage failure; will retry", entry.version(), e);
            if (route instanceof Route.Relayed) {
                parts.files().relayFailed(entry);
            }
            end(Ending.FAILED, "storage failure");
        }
    }

    // Step 2: fetch from the peers. A peer that fails or dies is followed by the next one, which continues after the
    // last verified chunk.

    /** The peer to try next; null if none is left. */
    @Nullable
    NodeId peer() {
        return peerIndex < peers.size() ? peers.get(peerIndex) : null;
    }

    /**
     * Takes the next peer of the first attempt, and fetches from it for all attempts whose next peer is the same.
     * Afterwards each of these attempts has ended, has moved on to another peer, or will retry this peer.
     *
     * @param open the attempts for one large file or for several small ones
     */
    static void fetchFromNextPeer(PullParts parts, List<PullAttempt> open) throws InterruptedException {
        NodeId peer = open.get(0).peer();
        List<PullAttempt> batch = new ArrayList<>();
        for (PullAttempt attempt : open) {
            if (!Objects.equals(peer, attempt.peer())) {
                continue;
            }
            if (peer == null) {
                attempt.endWithoutPeers();
            } else if (attempt.isStopped()) {
                attempt.end(Ending.BUSY, "cancelled before the request");
            } else if (batch.size() < Fetcher.MAX_BATCH) {
                batch.add(attempt);
            }
        }
        if (peer != null && !batch.isEmpty()) {
            fetch(parts, peer, batch, open);
        }
    }

    private static void fetch(PullParts parts, NodeId peer, List<PullAttempt> attempts, List<PullAttempt> open)
            throws InterruptedException {
        long[] offsets = attempts.stream()
                .mapToLong(attempt -> attempt.file().partial().length())
                .toArray();
        long startNanos = parts.nanoTime();
        List<FetchOutcome> outcomes;
        Route.Watch watch = watch(parts, peer, attempts);
        try (watch) {
            List<FetchItem> items = new ArrayList<>(attempts.size());
            for (PullAttempt attempt : attempts) {
                items.add(attempt.item(peer, watch));
            }
            items.set(0, items.get(0).watchedBy(sign -> attempts.get(0).onSignOfLife(peer, sign, open)));
            Fetcher fetcher = parts.peers().fetcher();
            outcomes = fetcher.fetch(peer, items);
        } finally {
            parts.counters().transferEnded(attempts.get(0).entry);
        }
        long bytes = outcomes.stream().mapToLong(FetchOutcome::receivedBytes).sum();
        parts.counters().time(startNanos, (timings, elapsed) -> timings.fetched(peer, outcomes.size(), bytes, elapsed));
        boolean hasBetterSource = watch != null && watch.hasBetterSource();
        for (int i = 0; i < attempts.size(); i++) {
            attempts.get(i).handleOutcome(peer, offsets[i], outcomes.get(i), hasBetterSource);
        }
        for (PullAttempt attempt : attempts) {
            if (attempt.awaitsRelay) {
                attempt.relayPause = RELAY_POLL.after(attempt.relayPause);
                parts.scheduler().sleep(attempt.relayPause);
                break;
            }
        }
    }

    /** Watches a fetch by the route of its largest relayed file. Returns null if no file is relayed. */
    private static Route.@Nullable Watch watch(PullParts parts, NodeId peer, List<PullAttempt> attempts) {
        FileEntry last = attempts.get(attempts.size() - 1).entry;
        Route.Workers workers = (delay, task) ->
                parts.scheduler().executeAfter(delay, () -> parts.owner().workHere(task::run));
        return attempts.stream()
                .filter(attempt -> attempt.route instanceof Route.Relayed)
                .max(Comparator.comparingLong(attempt -> attempt.entry.sizeBytes()))
                .map(largest -> ((Route.Relayed) largest.route)
                        .watch(peer, largest.file().partial().length(), last, workers))
                .orElse(null);
    }

    private FetchItem item(NodeId peer, Route.@Nullable Watch watch) {
        if (watch == null || !(route instanceof Route.Relayed)) {
            stripes = stripes(peer);
            return file().item(bytes -> count(sender(peer), bytes), this::isStopped)
                    .with(stripes)
                    .withInline(item.inline());
        }
        return file().item(
                        bytes -> {
                            if (arrival != null) {
                                file().announceTo(arrival);
                            }
                            watch.received(bytes);
                            count(peer, bytes);
                        },
                        () -> isStopped() || watch.hasBetterSource());
    }

    /**
     * Keeps the puts and the later members of the chain waiting for all {@code open} attempts of the job. Only a
     * relay's keep-alive counts, because a relay stops waiting when its own fetch shows no sign of life.
     */
    private void onSignOfLife(NodeId peer, SignOfLife sign, List<PullAttempt> open) {
        if (sign == SignOfLife.BYTES || isRelay(peer)) {
            for (PullAttempt attempt : open) {
                attempt.item.progress().incrementAndGet();
                if (attempt.arrival != null) {
                    attempt.arrival.expectMore();
                }
            }
            parts.counters().signOfLife();
        }
    }

    private void count(NodeId sender, long bytes) {
        item.mayExist().set(true);
        parts.counters().bytesFrom(sender, bytes);
        if (!PullQueue.isSmall(entry)) {
            parts.counters().transferring(entry, sender, file().partial().length());
        }
    }

    /**
     * Returns the peers that share the fetch of a large file, or null for a single peer. After a failure, only one peer
     * is used at a time, so that a second failure can be attributed to it.
     */
    private @Nullable Stripes stripes(NodeId peer) {
        if (PullQueue.isSmall(entry) || !peerFailures.isEmpty()) {
            return null;
        }
        List<NodeId> others = new ArrayList<>(route.stripePeers());
        others.removeAll(sentBadBytes);
        return Stripes.of(peer, others, entry.sizeBytes() - file().partial().length());
    }

    /** The peer that sent the latest chunk in a fetch from {@code peer}. */
    private NodeId sender(NodeId peer) {
        return stripes == null ? peer : stripes.sender();
    }

    private void handleOutcome(NodeId peer, long offset, FetchOutcome outcome, boolean hasBetterSource)
            throws InterruptedException {
        awaitsRelay = false;
        if (suggestsCopy(outcome)) {
            item.mayExist().set(true);
        }
        if (outcome.receivedBytes() > 0) {
            fromPeer = true;
            parts.counters().resumed(offset);
        }
        if (outcome instanceof FetchOutcome.NotStored failure) {
            diskFailed(failure.reason());
            return;
        }
        withoutFile.remove(peer);
        if (outcome instanceof FetchOutcome.Failed failure) {
            FetchException why = failure.reason();
            LOG.debug("{}: {} did not send it: {}", entry.version(), peer, why.getMessage());
            if (why.isUnconfirmedDenial()) {
                unconfirmed.add(peer);
            }
            if (route instanceof Route.Relayed relayed
                    && !isStopped()
                    && staysOnRoute(relayed, peer, failure, hasBetterSource)) {
                return;
            }
            switch (why.kind()) {
                case CANCELLED -> end(Ending.BUSY, "cancelled during the fetch");
                case CHECKSUM_MISMATCH -> onChecksumMismatch(sender(peer), String.valueOf(why.getMessage()));
                case UNREACHABLE, BUSY, FILE_NOT_ON_PEER, BAD_OFFSET, AUTHENTICATION, UNSUPPORTED_VERSION ->
                    peerFailed(peer, why.kind()); // a dead or silent peer is unreachable
            }
        } else if (file().isComplete()) {
            parts.counters().fileFrom(sender(peer));
            endComplete(file().digests());
        } else {
            onChecksumMismatch(sender(peer), "the checksum of the whole file is wrong");
        }
    }

    /** Returns false for a denial, and if the peer has not replied to the request. */
    private static boolean suggestsCopy(FetchOutcome outcome) {
        if (outcome.receivedBytes() > 0 || !(outcome instanceof FetchOutcome.Failed failure)) {
            return true;
        }
        return switch (failure.reason().kind()) {
            case BUSY, BAD_OFFSET, CHECKSUM_MISMATCH -> true;
            case FILE_NOT_ON_PEER, UNREACHABLE, AUTHENTICATION, UNSUPPORTED_VERSION, CANCELLED -> false;
        };
    }

    /** Returns true if the fetch has not really failed: there is a better source, or the relay has not begun yet. */
    private boolean staysOnRoute(
            Route.Relayed relayed, NodeId peer, FetchOutcome.Failed failure, boolean hasBetterSource) {
        FetchException.Kind kind = failure.reason().kind();
        boolean hasNotBegun = kind == FetchException.Kind.FILE_NOT_ON_PEER && failure.receivedBytes() == 0;
        if (hasBetterSource && (hasNotBegun || kind == FetchException.Kind.CANCELLED)) {
            parts.counters().add(PullNumber.REROUTED);
            relayed.reroute();
            peers = choosePeers();
            peerIndex = 0;
            return true;
        }
        awaitsRelay = hasNotBegun && relayed.awaitsBegin(peer);
        return awaitsRelay;
    }

    private void peerFailed(NodeId peer, FetchException.Kind kind) {
        parts.counters().failureOf(peer, kind);
        boolean isRepeated = peerFailures.put(peer, kind) == kind;
        if (kind == FetchException.Kind.FILE_NOT_ON_PEER) {
            withoutFile.add(peer);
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

    private void onChecksumMismatch(NodeId peer, String why) throws InterruptedException {
        parts.counters().failureOf(peer, FetchException.Kind.CHECKSUM_MISMATCH);
        parts.log().failure(LOG, "{}: {} sent corrupt bytes; will retry: {}", entry.version(), peer, why);
        if (stripes != null || isRelay(peer)) {
            // Keeps the earlier chunks, which are checked against the next peer's prefix digest before the fetch
            // resumes.
            closePartial();
        } else {
            discardPartial();
        }
        if (!sentBadBytes.add(peer)) {
            // This peer sent corrupt bytes again, so the other suspects are cleared: they may have a good copy by now.
            // Otherwise every later attempt would fail at this peer.
            sentBadBytes.retainAll(Set.of(peer));
        }
        end(Ending.FAILED, peer + " sent corrupt bytes");
        parts.peers().fetcher().reportMismatch(peer, entry);
    }

    // Step 3: decide the result of the attempt.

    private void endWithoutPeers() {
        hasTriedAll = true;
        peerFailures.forEach((peer, kind) -> {
            if (kind == FetchException.Kind.UNREACHABLE) {
                unreachable.add(peer);
            }
        });
        String summary = peerFailures.entrySet().stream()
                .map(failure -> failure.getKey() + ": " + failure.getValue().documentedName())
                .collect(Collectors.joining(", "));
        if (peerFailures.containsValue(FetchException.Kind.BUSY)) {
            end(Ending.BUSY, "peers were busy or behind (" + summary + ")");
        } else if (!peers.isEmpty()) {
            String own = hasUnreadableCopy ? "this node cannot read its copy, and " : "";
            end(Ending.FAILED, own + "no peer sent the file (" + summary + ")");
        } else {
            parts.counters().add(PullNumber.PEER_LOOKUP_FAILURE);
            end(
                    Ending.NO_PEER,
                    "there is no peer to ask: no other member is known, or authentication with all of them failed");
        }
    }

    private void endComplete(PrefixDigests all) {
        digests = all;
        end(Ending.KEPT, "complete");
    }

    private void end(Ending how, String why) {
        ending = how;
        reason = why;
    }

    boolean hasEnded() {
        return ending != null;
    }

    /**
     * Returns true if the partial file has all bytes, and they are verified. The worker must now keep it, and call
     * {@link #onKept}.
     */
    boolean isComplete() {
        return ending == Ending.KEPT;
    }

    /** Returns true if the pull has ended, or the puller closes. */
    boolean isStopped() {
        return item.isCancelled().get() || parts.owner().isClosed();
    }

    PullStore.Whole whole() {
        return new PullStore.Whole(file().partial(), Objects.requireNonNull(digests, "not verified"));
    }

    void onKept(@Nullable StorageException failure) {
        closePartial();
        if (failure != null && failure.kind() == StorageException.Kind.NO_ROOM) {
            diskFailed(failure);
        } else if (failure != null) {
            parts.counters().storageFailure(LOG, "cannot publish {}; will retry", entry.version(), failure);
            end(Ending.FAILED, PublishWorker.describe(failure));
        }
    }

    /** The result of an attempt that has ended. {@code members} is called only if the file is still missing. */
    Job.Result result(Supplier<Set<NodeId>> members) {
        Set<NodeId> all = withoutFile.isEmpty() || item.occasion() == Occasion.HOLD ? Set.of() : members.get();
        boolean isUnavailable =
                !all.isEmpty() && !hasUnreadableCopy && others(all).allMatch(withoutFile::contains);
        Job.Findings findings = new Job.Findings(
                Set.copyOf(sentBadBytes),
                Set.copyOf(withoutFile),
                Set.copyOf(unreachable),
                isUnavailable,
                fromPeer,
                item.findings().skipsPath());
        boolean isLost = hasTriedAll
                && !item.mayExist().get()
                && others(membersAtStart)
                        .allMatch(peer -> peerFailures.get(peer) == FetchException.Kind.FILE_NOT_ON_PEER)
                && membersAtStart.equals(members.get());
        var denials = isLost && !membersAtStart.isEmpty()
                ? new LostFiles.Denials(membersAtStart, Set.copyOf(unconfirmed))
                : null;
        return new Job.Result(item, Objects.requireNonNull(ending, "not ended"), reason, findings, null, null, denials);
    }

    private Stream<NodeId> others(Set<NodeId> members) {
        return members.stream().filter(member -> !member.equals(parts.config().selfNodeId()));
    }

    /** Closes the partial file. Its bytes stay for the next attempt, unless the pull has ended. Idempotent. */
    void close() {
        if (item.isCancelled().get()) {
            discardPartial();
        } else {
            closePartial();
        }
    }

    private void closePartial() {
        if (file != null) {
            file.partial().close();
            file = null;
        }
    }

    /** Deletes the partial file. If that fails, the next scan tries again. */
    private void discardPartial() {
        try {
            if (file != null) {
                file.partial().discard();
            }
        } catch (StorageException | RuntimeException e) {
            parts.log()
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
