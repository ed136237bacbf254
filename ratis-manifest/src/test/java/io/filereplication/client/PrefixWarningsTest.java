package io.filereplication.client;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.log.NodeLog;
import io.filereplication.testing.CapturedLog;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

final class PrefixWarningsTest {
    private static List<String> warnings(Stream<String> prefixes) {
        PrefixWarnings warnings = new PrefixWarnings(NodeLog.of(NodeId.of("n1"), null, () -> 0));
        try (CapturedLog log = new CapturedLog()) {
            prefixes.forEach(warnings::check);
            return log.warnings();
        }
    }

    @Test
    void theBeginningOfAPathCausesNoWarning() {
        String longest = "a".repeat(FilePath.MAX_SEGMENT_BYTES);

        assertThat(warnings(Stream.of("", "geo", "geo/", ".", "geo/..", FilePath.RESERVED_SEGMENT, longest)))
                .isEmpty();
    }

    @Test
    void eachBrokenRuleCausesAWarningOfOneLine() {
        List<String> prefixes = List.of("/", "/geo/", "./geo", "geo//", "geo\\", ".filereplication/", "a\nb");

        assertThat(warnings(prefixes.stream())).hasSameSizeAs(prefixes).allMatch(line -> line.endsWith("all files"));
    }

    @Test
    void theNumberOfWarningsIsLimited() {
        assertThat(warnings(IntStream.range(0, 100).mapToObj(i -> "/" + i))).hasSize(PrefixWarnings.MAX_PREFIXES);
    }
}
