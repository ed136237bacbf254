package io.filereplication.membership;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.NodeId;
import io.filereplication.status.MemberLog.Commit;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.UUID;
import org.apache.ratis.server.protocol.TermIndex;
import org.junit.jupiter.api.Test;

/**
 * Tests conflict detection between the commit summaries of random logs, and the serialization of a {@link LogPosition}.
 */
final class CommitsTest {
    private final Random random = new Random(1);

    /**
     * Returns {@code log} with 30 more entries, starting in {@code term}. A log is modelled as the list of its entries'
     * terms.
     */
    private List<Long> withMoreEntries(List<Long> log, long term) {
        List<Long> terms = new ArrayList<>(log);
        long currentTerm = term;
        for (int i = 0; i < 30; i++) {
            terms.add(currentTerm);
            currentTerm += random.nextInt(6) == 0 ? 2 : 0;
        }
        return terms;
    }

    private List<Commit> summary(List<Long> terms, boolean purges) {
        List<Commit> known = List.of();
        for (int commit = 0; ; commit = Math.min(terms.size() - 1, commit + random.nextInt(12))) {
            int start = purges ? random.nextInt(commit + 1) : 0;
            known = Commits.extend(
                    known,
                    start,
                    commit,
                    index -> index < start ? null : TermIndex.valueOf(terms.get((int) index), index));
            if (commit == terms.size() - 1) {
                return known;
            }
        }
    }

    @Test
    void aLogNeverConflictsWithAPrefixOfItself() {
        for (int round = 0; round < 500; round++) {
            List<Long> log = withMoreEntries(List.of(), 1);
            assertThat(Commits.conflict(
                            summary(log, true), summary(log.subList(0, 1 + random.nextInt(log.size())), true)))
                    .isFalse();
        }
    }

    @Test
    void logsConflictIfTheyCommittedDifferentEntriesAfterACommonPrefix() {
        for (int round = 0; round < 500; round++) {
            List<Long> common = withMoreEntries(List.of(), 1);
            long term = common.get(common.size() - 1);
            List<Long> one = withMoreEntries(common, term).subList(0, common.size() + 1 + random.nextInt(30));

            assertThat(Commits.conflict(summary(one, false), summary(withMoreEntries(common, term + 1), false)))
                    .isTrue();
        }
    }

    @Test
    void logsConflictIfTheSameTermStartsWithDifferentEntries() {
        List<Commit> one = List.of(new Commit(3, 11, 5), new Commit(3, 20, 0));

        assertThat(Commits.conflict(one, List.of(new Commit(3, 11, 6)))).isTrue();
        assertThat(Commits.conflict(one, List.of(new Commit(3, 11, 5), new Commit(3, 12, 0))))
                .isFalse();
    }

    @Test
    void aLogPositionSurvivesSerializationAndIsRejectedIfCorruptOrTruncated() {
        LogPosition position = new LogPosition(
                NodeId.of("n1"),
                new UUID(1, 2),
                3,
                true,
                TermIndex.valueOf(3, 40),
                11,
                true,
                77,
                List.of(new Commit(2, 10, 0), new Commit(3, 11, -7)));
        byte[] bytes = position.toBytes();

        assertThat(LogPosition.parse(Arrays.copyOf(bytes, bytes.length + 9))).isEqualTo(position);
        for (int i = 0; i < bytes.length; i++) {
            byte[] damaged = bytes.clone();
            damaged[i] ^= 2;
            assertThat(LogPosition.parse(damaged)).isNull();
            assertThat(LogPosition.parse(Arrays.copyOf(bytes, i))).isNull();
        }
    }
}
