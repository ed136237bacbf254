package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

/**
 * Documents contain shell blocks only where a test runs them: two in README.md (ReadmeTest), and all in docs/cli.md
 * (CommandLineIT), docs/operations.md and docs/runbook.md (OperationsIT, RunbookKeepsFilesIT), docs/reading.md
 * (ReadingIT), and docs/deploy/backups.md (BucketBackupIT). The exception is docs/internals/benchmarks.md.
 */
class ShellBlocksTest {
    private static final int IN_README = 2;
    private static final Set<String> RUN_WHOLE =
            Set.of("backups.md", "benchmarks.md", "cli.md", "operations.md", "reading.md", "runbook.md");

    @Test
    void everyShellBlockIsRunByATest() throws Exception {
        List<String> untested = new ArrayList<>();
        for (Path document : Documents.all()) {
            String name = document.getFileName().toString();
            if (!RUN_WHOLE.contains(name)) {
                int tested = name.equals("README.md") ? IN_README : 0;
                Documents.blocks(document, "sh").stream().skip(tested).forEach(block -> untested.add(block.toString()));
            }
        }

        assertThat(untested).isEmpty();
    }
}
