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

/** The status page links each problem to its section in docs/operations.md. */
class RunbookTest {
    private final Runbook runbook = read();

    private static Runbook read() {
        try {
            return new Runbook(Files.readString(Path.of("../docs/operations.md")));
        } catch (IOException e) {
            throw new AssertionError(e);
        }
    }

    @ParameterizedTest
    @EnumSource
    void eachCodeHasASection(Code code) {
        assertThat(runbook.page()).contains(" id=\"" + code.section() + "\">");
    }

    @Test
    void theTableOfCodesHasEachCodeWithItsSection() throws IOException {
        List<String> rows = Pattern.compile("(?m)^\\| `([a-z0-9_]+)` \\|.*\\(#([a-z0-9-]+)\\) \\|$")
                .matcher(Files.readString(Path.of("../docs/operations.md")))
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

    @Test
    void aRenamedSectionKeepsItsReleasedAnchor() {
        assertThat(runbook.page())
                .contains("<a id=\"all-nodes-get-a-newer-build\"></a>\n<h3 id=\"rolling-upgrade\">")
                .doesNotContain("&lt;a id");
    }

    @Test
    void commandsTablesAndListsAreReadable() {
        String page = new Runbook("""
                # Title
                Two `words` and
                a [link](#there) and [another](file.md).
                1. First
                   of two
                2. **Second**

                | a | b |
                | --- | --- |
                | c | < |

                ```sh
                # no heading
                fr rm <PATH>
                ```
                """).page();

        assertThat(page)
                .contains("<h1 id=\"title\">Title</h1>")
                .contains("<p>Two <code>words</code> and\na <a href=\"#there\">link</a> and another.</p>")
                .contains("<p class=\"item\">1. First\n   of two</p>", "<p class=\"item\">2. <b>Second</b></p>")
                .contains("<tr><td>a</td><td>b</td></tr>\n<tr><td>c</td><td>&lt;</td></tr>")
                .contains("<pre># no heading\nfr rm &lt;PATH&gt;</pre>");
    }
}
