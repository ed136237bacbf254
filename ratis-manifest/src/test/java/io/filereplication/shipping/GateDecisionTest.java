package io.filereplication.shipping;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.shipping.GateDecision.Continue;
import io.filereplication.shipping.GateDecision.Install;
import io.filereplication.shipping.GateDecision.Situation;
import io.filereplication.shipping.GateDecision.Wait;
import org.junit.jupiter.api.Test;

/** Each test is a situation of a follower, seen when a leader asks it to install a snapshot. */
class GateDecisionTest {
    private static final long NONE = -1;

    @Test
    void aNewMemberTakesTheWholeLogIfThereIsOne() {
        assertThat(decide(0, NONE, NONE)).isEqualTo(new Install(0));
    }

    @Test
    void aNewMemberFetchesASnapshotThatTheLogContinues() {
        assertThat(decide(100, NONE, NONE)).isEqualTo(new Wait(99));
    }

    @Test
    void aDownloadedSnapshotIsInstalledIfTheLogContinuesIt() {
        assertThat(decide(100, 20, 99)).isEqualTo(new Install(100));
        assertThat(decide(100, 20, 250)).isEqualTo(new Install(251));
        assertThat(decide(100, NONE, 99)).isEqualTo(new Install(100));
    }

    @Test
    void aDownloadedSnapshotThatBecameTooOldIsReplaced() {
        assertThat(decide(100, 20, 98)).isEqualTo(new Wait(99));
    }

    @Test
    void aFollowerThatHasTheFirstEntryNeedsNoSnapshot() {
        assertThat(decide(100, 130, NONE)).isEqualTo(new Continue(130));
        assertThat(decide(0, 8, NONE)).isEqualTo(new Continue(8));
        assertThat(decide(100, 300, 250)).as("an old download").isEqualTo(new Continue(300));
    }

    /** After a rolling restart, Ratis 3.3.0 asks forever for a snapshot that the follower has. */
    @Test
    void aRepeatedQuestionForTheNextEntryNeedsANewerSnapshot() {
        assertThat(decide(100, 99, NONE)).isEqualTo(new Continue(99));
        assertThat(GateDecision.of(new Situation(100, 99, NONE, false, true))).isEqualTo(new Wait(100));
        assertThat(GateDecision.of(new Situation(100, 99, 140, false, true))).isEqualTo(new Install(141));
    }

    @Test
    void nothingIsDecidedWhileASnapshotIsLoaded() {
        assertThat(GateDecision.of(new Situation(100, 20, 140, true, false))).isEqualTo(new Wait(NONE));
    }

    private static GateDecision decide(long first, long durable, long ready) {
        return GateDecision.of(new Situation(first, durable, ready, false, false));
    }
}
