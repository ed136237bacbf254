package io.filereplication.fetch;

import io.filereplication.HoldAnswer;
import io.filereplication.NodeId;
import io.filereplication.fetch.HoldRequest.Phase;
import io.filereplication.fetch.Need.Wanted;
import io.filereplication.log.MemoryShortages;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Judges from their responses whether the members make progress with their {@link HoldRequest}s. A put fails only
 * without progress, so a slow link or a long queue never ends it.
 *
 * <p>Guarded by the lock of the {@link WriteQuorum}.
 */
final class HoldProgress {
    /** If a voter makes no progress for this long, the file is also offered to another voter. */
    static final Duration SLOW = Duration.ofSeconds(3);
    /**
     * After a member has begun to fetch a file this often without a new byte, its progress on other files no longer
     * keeps the put waiting.
     */
    private static final int MAX_IDLE_TURNS = 3;
    /**
     * A member may lose its progress this often, and still count as making progress while it regains it. On a slow
     * link, that takes longer than the progress timeout.
     */
    private static final int MAX_RESTARTS = 3;
    /** Replaces the progress timeout for a member with which no files can be exchanged. */
    private static final Duration BLOCKED_TIMEOUT = Duration.ofSeconds(10);
    /** A request without progress for this long is reported. */
    private static final Duration STALLED = Duration.ofSeconds(10);
    /** A drained node serves no file, so it waits only this long for a member that may have the bytes already. */
    private static final Duration DRAINED_TIMEOUT = Duration.ofSeconds(1);

    private final NodeId self;
    private final PeerHealth health;
    private final Scheduler scheduler;
    private final Duration progressTimeout;
    private final Map<NodeId, Member> members = new HashMap<>();
    /** The members with which no files can be exchanged, each with the reason. */
    private Map<NodeId, String> blocked = Map.of();

    private static final class Member {
        /** The time of the member's last progress on any file. */
        long progressNanos;
        /** The total number of bytes that the member has pulled, as it last reported; see {@link HoldAnswer#queued}. */
        long allReceivedBytes;
        /** The time when the member last held a file of this node, or reported new bytes of one. */
        long receivedNanos;
        /** The time of the last busy response without progress, which is how a member reports a failed fetch. */
        long failedNanos;

        Member(long now) {
            this.receivedNanos = now;
            this.failedNanos = now - SLOW.toNanos();
            this.progressNanos = now;
        }
    }

    HoldProgress(NodeId self, PeerHealth health, Scheduler scheduler, Duration progressTimeout) {
        this.self = self;
        this.health = health;
        this.scheduler = scheduler;
        this.progressTimeout = progressTimeout;
    }

    /** Creates a request, and starts its timeouts. Those of the member start with its first request. */
    HoldRequest newRequest(Wanted wanted, NodeId member) {
        long now = scheduler.nanoTime();
        members.computeIfAbsent(member, _ -> new Member(now));
        return new HoldRequest(wanted, member, now);
    }

    private Member member(NodeId id) {
        return Objects.requireNonNull(members.get(id));
    }

    void setBlocked(Map<NodeId, String> withoutFiles) {
        blocked = Map.copyOf(withoutFiles);
    }

    void onResponse(HoldRequest request, HoldAnswer response) {
        Member member = member(request.member);
        long now = scheduler.nanoTime();
        long bytes = response.receivedBytes();
        switch (response.state()) {
            case HELD -> {
                member.progressNanos = now;
                member.receivedNanos = now;
            }
            case FETCHING -> onFetching(request, bytes, now);
            case BUSY -> {
                if (bytes == 0) {
                    member.failedNanos = now;
                } else if (bytes > 0 && bytes != member.allReceivedBytes) {
                    member.allReceivedBytes = bytes;
                    member.progressNanos = now;
                }
            }
            case NO_ROOM, NOT_WANTED -> {}
        }
        request.isQueued = response.state() == HoldAnswer.State.BUSY;
    }

    private void onFetching(HoldRequest request, long bytes, long now) {
        Member member = member(request.member);
        if (bytes < request.received && request.restarts < MAX_RESTARTS) {
            request.restarts++;
            request.received = bytes;
        }
        if (bytes > Math.max(0, request.received)) {
            member.receivedNanos = now;
        }
        if (bytes > request.received) {
            request.received = bytes;
            request.progressNanos = now;
            member.progressNanos = now;
            request.idleTurns = 0;
        } else if (request.isQueued && request.idleTurns < MAX_IDLE_TURNS) {
            request.idleTurns++;
            request.progressNanos = now;
        }
    }

    /** Returns false if the member seems unable to fetch from this node. */
    boolean canFetch(NodeId id) {
        return !blocked.containsKey(id) && !isWithin(SLOW, member(id).failedNanos);
    }

    /** Returns why the file makes no progress towards its quorum; empty if it does, or has its quorum. */
    Optional<String> describeStall(Wanted wanted) {
        List<NodeId> idle = wanted.requests.stream()
                .filter(request -> !request.isHeld() && isIdle(request))
                .map(request -> request.member)
                .sorted()
                .toList();
        if (wanted.isOver() || wanted.next.size() + wanted.requests.size() - idle.size() >= wanted.needed) {
            return Optional.empty();
        }
        Map<NodeId, String> reasons = reasons(wanted);
        return Optional.of(Stream.concat(Stream.of(self).filter(reasons::containsKey), idle.stream())
                .map(id -> id + ": " + reasons.get(id))
                .collect(Collectors.joining("; ", "too few voters accept the files (", ")")));
    }

    private boolean isIdle(HoldRequest request) {
        Member member = member(request.member);
        return blocked.containsKey(request.member)
                ? !isWithin(SLOW, member.receivedNanos)
                : !isWithin(STALLED, request.progressNanos)
                        && !isBehindBytes(request)
                        && !(awaitsTurn(request) && isWithin(STALLED, member.progressNanos));
    }

    /** Returns false if the member has rejected the file or timed out. {@code isUnserved} is true on a drained node. */
    boolean mayHold(HoldRequest request, boolean isUnserved) {
        boolean isAlive = isUnserved
                ? isWithin(DRAINED_TIMEOUT, request.progressNanos)
                : isRecent(request.progressNanos)
                        || isBehindBytes(request)
                        || (awaitsTurn(request) && isRecent(member(request.member).progressNanos));
        // Established connections may still work where a firewall drops new ones.
        boolean isBlocked = blocked.containsKey(request.member)
                && !isWithin(BLOCKED_TIMEOUT, request.wanted.need.begunNanos)
                && !isWithin(BLOCKED_TIMEOUT, member(request.member).receivedNanos);
        return request.isHeld() || (isAlive && !isBlocked && request.phase != Phase.REJECTED);
    }

    /** Returns true if the response may be queued behind the files that this node fetches from the member. */
    private boolean isBehindBytes(HoldRequest request) {
        return request.phase.isPending() && health.wasSendingSlowly(request.member, STALLED);
    }

    /** Returns the members that keep the file from its quorum, each with the reason. */
    Map<NodeId, String> reasons(Wanted wanted) {
        Map<NodeId, String> reasons = new TreeMap<>(wanted.need.reasons);
        reasons.keySet().retainAll(wanted.need.voters);
        reasons.keySet().removeAll(wanted.holders);
        for (HoldRequest request : wanted.requests) {
            NodeId id = request.member;
            // A member is not blamed during the first seconds, because its reply may still be in flight.
            boolean isSuspect = blocked.containsKey(id)
                    || !isWithin(SLOW, wanted.need.begunNanos)
                    || !isRecent(request.progressNanos);
            if (!wanted.holders.contains(id) && isSuspect) {
                reasons.put(id, blocked.getOrDefault(id, reasons.getOrDefault(id, "it has not replied")));
            }
        }
        if (MemoryShortages.count() > wanted.need.earlierShortages) {
            reasons.put(self, "the direct memory of this node has run out, so " + MemoryShortages.ADVICE);
        }
        return reasons;
    }

    private boolean isRecent(long nanos) {
        return isWithin(progressTimeout, nanos);
    }

    /** Returns true if the member's progress on other files counts for this one. */
    private static boolean awaitsTurn(HoldRequest request) {
        return request.phase.isPending() || (request.isQueued && request.idleTurns < MAX_IDLE_TURNS);
    }

    private boolean isWithin(Duration time, long nanos) {
        return scheduler.nanoTime() - nanos < time.toNanos();
    }
}
