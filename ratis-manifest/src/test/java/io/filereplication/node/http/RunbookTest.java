package io.filereplication.node.http;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Problem.Code;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** The status page links each problem to its section in docs/runbook.md. */
class RunbookTest {
    private static final Path RELEASED_ANCHORS = Path.of("src/test/resources/released/runbook-anchors.txt");

    private final Runbook runbook = Runbook.load();

    @ParameterizedTest
    @EnumSource
    void eachCodeHasASection(Code code) {
        assertThat(runbook.page()).contains(" id=\"" + code.section() + "\">");
    }

    @Test
    void theTableOfCodesHasEachCodeWithItsSection() throws IOException {
        List<String> rows = Pattern.compile("(?m)^\\| `([a-z0-9_]+)` \\|.*\\(#([a-z0-9-]+)\\) \\|$")
                .matcher(Files.readString(Path.of("../docs/runbook.md")))
                .results()
                .map(row -> row.group(1) + " " + row.group(2))
                .toList();

        assertThat(rows)
                .containsExactlyInAnyOrderElementsOf(Stream.of(Code.values())
                        .filter(code -> code != Code.UNKNOWN)
                        .map(code -> code.id() + " " + code.section())
                        .toList());
    }

    @Test
    void everyLinkLeadsToAHeading() {
        String page = runbook.page();
        List<String> links = Pattern.compile("href=\"#([^\"]+)\"")
                .matcher(page)
                .results()
                .map((MatchResult link) -> "id=\"" + link.group(1) + "\"")
                .toList();

        assertThat(links)
                .hasSizeGreaterThan(10)
                .allSatisfy(id -> assertThat(page).contains(id));
    }

    /** The problems of the last release name these sections. */
    @Test
    void everyReleasedAnchorIsStillThere() throws IOException {
        String page = runbook.page();

        assertThat(Files.readAllLines(RELEASED_ANCHORS))
                .isNotEmpty()
                .allSatisfy(anchor -> assertThat(page).containsOnlyOnce(" id=\"" + anchor + "\""));
    }

    @Test
    void linksBetweenTheTwoDocumentsStayOnThePage() {
        assertThat(runbook.page()).contains("href=\"#operations\"", "href=\"#runbook\"");
    }

    @Test
    void hasTablesAndCommandsButNoPictureAndNoLinkToAnotherDocument() {
        assertThat(runbook.page())
                .contains("<table>", "<pre><code")
                .doesNotContain("<img")
                .doesNotContainPattern("href=\"[^#]");
    }
}
