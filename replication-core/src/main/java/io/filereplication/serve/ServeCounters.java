package io.filereplication.serve;

import io.filereplication.NodeId;
import io.filereplication.wire.ProofFailure;
import io.filereplication.wire.RefusalCode;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.LongAdder;
import java.util.stream.Collectors;

/** Counts the work of one group's server, in total and per member. Thread-safe. */
final class ServeCounters {
    /** Maximum number of members with their own counters, including former members. */
    private static final int MAX_PEERS = 1_024;

    final LongAdder requests = new LongAdder();
    final LongAdder files = new LongAdder();
    final LongAdder bytes = new LongAdder();
    final LongAdder waits = new LongAdder();
    final LongAdder stalledReaders = new LongAdder();
    final LongAdder hellos = new LongAdder();
    final LongAdder unanswered = new LongAdder();
    final AtomicInteger transfers = new AtomicInteger();
    private final Map<ProofFailure, LongAdder> authFailures = new ConcurrentHashMap<>();
    private final Map<RefusalCode, LongAdder> refusals = new ConcurrentHashMap<>();
    private final Map<NodeId, OfPeer> peers = new ConcurrentHashMap<>();
    /** Shared counters for all members beyond {@link #MAX_PEERS}. They are never reported. */
    private final OfPeer others = new OfPeer();

    /** Counts a message that failed authentication. */
    void unproven(ProofFailure failure) {
        authFailures.computeIfAbsent(failure, key -> new LongAdder()).increment();
    }

    /** Counts a request for its member. {@link #requests} already includes it. */
    void requestOf(NodeId member) {
        of(member).requests.increment();
    }

    /** Counts a rejected request of a non-member. Its name is not stored. */
    void rejectedNonMember(RefusalCode code) {
        count(refusals, code);
    }

    void rejected(NodeId member, RefusalCode code) {
        count(refusals, code);
        count(of(member).refusals, code);
    }

    private static void count(Map<RefusalCode, LongAdder> refusals, RefusalCode code) {
        refusals.computeIfAbsent(code, key -> new LongAdder()).increment();
    }

    void began(NodeId member) {
        transfers.incrementAndGet();
        of(member).transfers.incrementAndGet();
    }

    void ended(NodeId member) {
        transfers.decrementAndGet();
        of(member).transfers.decrementAndGet();
    }

    void sent(NodeId member, int count) {
        bytes.add(count);
        of(member).bytes.add(count);
    }

    long sentBytes(NodeId member) {
        return of(member).bytes.sum();
    }

    void file(NodeId member) {
        files.increment();
        of(member).files.increment();
    }

    private OfPeer of(NodeId member) {
        OfPeer known = peers.get(member);
        if (known != null) {
            return known;
        }
        return peers.size() < MAX_PEERS ? peers.computeIfAbsent(member, key -> new OfPeer()) : others;
    }

    /** Creates a snapshot of the counters, combined with the given values of the sessions and the node. */
    ServeStats snapshot(boolean paused, long unserved, Map<NodeId, Integer> provenSessions, int unprovenSessions) {
        Set<NodeId> names = new HashSet<>(peers.keySet());
        names.addAll(provenSessions.keySet());
        Map<NodeId, PeerServeStats> each = new HashMap<>();
        OfPeer none = new OfPeer();
        for (NodeId name : names) {
            each.put(name, peers.getOrDefault(name, none).snapshot(provenSessions.getOrDefault(name, 0)));
        }
        return new ServeStats(
                paused,
                transfers.get(),
                requests.sum(),
                files.sum(),
                bytes.sum(),
                waits.sum(),
                stalledReaders.sum(),
                hellos.sum(),
                unanswered.sum(),
                unserved,
                sums(authFailures),
                sums(refusals),
                each,
                provenSessions.values().stream().mapToInt(Integer::intValue).sum(),
                unprovenSessions);
    }

    private static <K> Map<K, Long> sums(Map<K, LongAdder> adders) {
        return adders.entrySet().stream()
                .collect(Collectors.toMap(
                        Map.Entry::getKey, entry -> entry.getValue().sum()));
    }

    /** The counters of one peer. */
    private static final class OfPeer {
        private final AtomicInteger transfers = new AtomicInteger();
        private final LongAdder requests = new LongAdder();
        private final LongAdder files = new LongAdder();
        private final LongAdder bytes = new LongAdder();
        private final Map<RefusalCode, LongAdder> refusals = new ConcurrentHashMap<>();

        PeerServeStats snapshot(int sessions) {
            return new PeerServeStats(
                    transfers.get(), sessions, requests.sum(), files.sum(), bytes.sum(), sums(refusals));
        }
    }
}
