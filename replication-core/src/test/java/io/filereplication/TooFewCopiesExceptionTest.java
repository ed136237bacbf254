package io.filereplication;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.HashMap;
import java.util.Map;
import org.junit.jupiter.api.Test;

class TooFewCopiesExceptionTest {
    @Test
    void keepsTheReasonsThatTheMembersHadWhenThePutFailed() {
        Map<NodeId, String> reasons = new HashMap<>(Map.of(NodeId.of("n2"), "its disk is full"));
        TooFewCopiesException failure = new TooFewCopiesException(FilePath.of("a"), 2, 1, reasons);

        reasons.clear();

        assertThat(failure.reasons()).isEqualTo(Map.of(NodeId.of("n2"), "its disk is full"));
        assertThat(failure).hasMessageContaining("n2: its disk is full");
    }
}
