package io.filereplication.membership;

import io.filereplication.disk.RecordCodec;
import io.filereplication.status.MemberLog;
import io.filereplication.status.MemberLog.Commit;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongFunction;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.jspecify.annotations.Nullable;

/**
 * A summary of a log's committed entries: the first and the last one of each recent term. It outlives a purge, and
 * shows if two logs have diverged, because terms never decrease along a log.
 *
 * <pre>
 *   n1    1:0 1:7 2:8 2:12            (term:index)
 *   n2    1:0 1:7 2:8 2:10 3:11 3:40  entry 11 is of term 3 here, so n1's entry 2:12 cannot be in this log
 * </pre>
 *
 * <p>Two diverged logs may also start the same term at the same index. To detect this, each term has a fingerprint: the
 * CRC of its first state machine entry.
 */
final class Commits {
    /**
     * Fingerprints are computed only for this many commits at the end of a summary, and each computation reads at most
     * this many entries past the start of its term.
     */
    private static final int FINGERPRINT_SEARCH_LIMIT = 8;

    private Commits() {}

    /** Returns true if no log can contain the entries of both summaries. */
    static boolean conflict(List<Commit> one, List<Commit> other) {
        return one.stream().anyMatch(a -> other.stream().anyMatch(b -> contradicts(a, b) || contradicts(b, a)));
    }

    private static boolean contradicts(Commit older, Commit newer) {
        return older.term() == newer.term()
                ? older.fingerprint() != 0 && newer.fingerprint() != 0 && older.fingerprint() != newer.fingerprint()
                : older.term() < newer.term() && older.index() >= newer.index();
    }

    /**
     * Returns {@code known}, extended up to the committed entry at {@code commitIndex}.
     *
     * @param log returns the entry at an index, or null if the log does not contain it
     */
    static List<Commit> extend(
            List<Commit> known, long startIndex, long commitIndex, LongFunction<@Nullable TermIndex> log) {
        TermIndex head = log.apply(commitIndex);
        TermIndex last = known.isEmpty() ? null : position(known.get(known.size() - 1));
        if (head == null || (last != null && last.getIndex() >= commitIndex)) {
            return known;
        }
        List<Commit> all = new ArrayList<>(known);
        while (last != null && last.getTerm() < head.getTerm()) {
            long first = firstAfter(last.getTerm(), Math.max(last.getIndex() + 1, startIndex), commitIndex, log);
            add(all, log.apply(first - 1));
            last = log.apply(first);
            add(all, last);
        }
        add(all, head);
        return List.copyOf(all.subList(Math.max(0, all.size() - MemberLog.MAX_COMMITS), all.size()));
    }

    private static TermIndex position(Commit commit) {
        return TermIndex.valueOf(commit.term(), commit.index());
    }

    /**
     * Adds the fingerprints of the last terms, as far as their entries are committed and not purged. May read the disk.
     */
    static List<Commit> withFingerprints(List<Commit> commits, RaftLog log) throws IOException {
        List<Commit> all = new ArrayList<>(commits);
        for (int i = Math.max(1, all.size() - FINGERPRINT_SEARCH_LIMIT); i < all.size(); i++) {
            Commit first = all.get(i);
            Commit before = all.get(i - 1);
            if (first.fingerprint() == 0 && before.term() < first.term() && before.index() + 1 == first.index()) {
                all.set(
                        i,
                        new Commit(
                                first.term(),
                                first.index(),
                                fingerprint(first, all.get(all.size() - 1).index(), log)));
            }
        }
        return List.copyOf(all);
    }

    private static int fingerprint(Commit first, long commitIndex, RaftLog log) throws IOException {
        for (long index = first.index();
                index <= Math.min(commitIndex, first.index() + FINGERPRINT_SEARCH_LIMIT);
                index++) {
            LogEntryProto entry = log.contains(TermIndex.valueOf(first.term(), index)) ? log.get(index) : null;
            if (entry == null) {
                return 0;
            }
            if (entry.hasStateMachineLogEntry()) {
                return RecordCodec.crc(
                        entry.getStateMachineLogEntry().getLogData().asReadOnlyByteBuffer());
            }
        }
        return 0;
    }

    /**
     * Returns the index of the first entry whose term is greater than {@code term}, by binary search. The entry at
     * {@code to} must have such a term.
     */
    private static long firstAfter(long term, long from, long to, LongFunction<@Nullable TermIndex> log) {
        long low = from;
        long high = to;
        while (low < high) {
            long middle = (low + high) >>> 1;
            TermIndex entry = log.apply(middle);
            if (entry != null && entry.getTerm() > term) {
                high = middle;
            } else {
                low = middle + 1;
            }
        }
        return high;
    }

    private static void add(List<Commit> all, @Nullable TermIndex entry) {
        int size = all.size();
        if (entry == null || (size > 0 && all.get(size - 1).index() >= entry.getIndex())) {
            return;
        }
        if (size >= 2 && all.get(size - 2).term() == entry.getTerm()) {
            all.remove(size - 1);
        }
        all.add(new Commit(entry.getTerm(), entry.getIndex(), 0));
    }
}
