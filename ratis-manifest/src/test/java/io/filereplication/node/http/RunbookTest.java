package io.filereplication.node.http;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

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
    @CsvSource(delimiter = '|', textBlock = """
                    n3 does not answer: no answer within 2000 ms              | a-member-does-not-respond
                    n2 is 74 log entries behind and does not catch up: look   | a-member-is-behind
                    but the manifest has the history null: the Raft directory was lost or restored, or | the-files-belong-to-another-history
                    The Raft directory is empty, but n3 has written to this   | a-first-start-ends-with-exit-code-2
                    n1: n3 belongs to another history of this group: the      | split-brain-a-group-was-bootstrapped-twice
                    n1: 2 missing files do not fit on this disk: free some    | the-disk-is-full
                    n1: Paths that are blocked on this disk: 1. Remove what   | a-path-is-blocked
                    n1: The Raft log cannot be written: No space left         | a-node-exits-by-itself
                    n1: A workaround for Ratis is off, because RoleInfo.get   | a-workaround-for-ratis-is-off
                    n1: No leader for 12 s: check that a majority runs        | there-is-no-leader
                    """)
    void aProblemLeadsToItsSection(String problem, String section) {
        assertThat(runbook.section(problem)).hasValue(section);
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
