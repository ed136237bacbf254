package io.filereplication.manifest;

import static io.filereplication.manifest.ManifestFixture.delete;
import static io.filereplication.manifest.ManifestFixture.put;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import java.io.ByteArrayInputStream;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

class ManifestReadsTest {
    private final ManifestFixture log = new ManifestFixture();

    private List<String> scan(String prefix, int limit) {
        List<String> seen = new ArrayList<>();
        FilePath after = null;
        while (true) {
            List<FileEntry> page = log.manifest.page(prefix, after, limit);
            if (page.isEmpty()) {
                return seen;
            }
            page.forEach(entry -> seen.add(entry.path().value()));
            after = page.get(page.size() - 1).path();
        }
    }

    @Test
    void pagesAreInTheOrderOfCodePoints() {
        log.apply(put("b", "1").put("a/z", "1").put("a-b", "1").put("ä", "1").put("😀", "1"));
        assertThat(scan("", 2)).containsExactly("a-b", "a/z", "b", "ä", "😀");
    }

    @Test
    void aPrefixNeedNotEndAtASegment() {
        log.apply(put("a/b/1", "1")
                .put("a/b/2", "1")
                .put("a/bc", "1")
                .put("a/.x", "1")
                .put("a-", "1")
                .put("b/b", "1"));
        assertThat(scan("a/b", 1)).containsExactly("a/b/1", "a/b/2", "a/bc");
        assertThat(scan("a/b/", 1)).containsExactly("a/b/1", "a/b/2");
        assertThat(scan("a/.", 1)).containsExactly("a/.x");
        assertThat(scan("a", 4)).containsExactly("a-", "a/.x", "a/b/1", "a/b/2", "a/bc");
        assertThat(scan("a//", 4)).isEmpty();
        assertThat(scan("/", 4)).isEmpty();
        assertThat(scan("c", 4)).isEmpty();
    }

    /** Reading page by page takes no lock, and still shows every entry that exists all the time. */
    @Test
    void anEntryThatExistsThroughoutAScanIsNeverSkipped() {
        for (int i = 0; i < 500; i += 2) {
            log.apply(put("kept-%03d".formatted(i), "x"));
        }
        Set<String> seen = new HashSet<>();
        FilePath after = null;
        int step = 0;
        while (true) {
            List<FileEntry> page = log.manifest.page(after, 7);
            if (page.isEmpty()) {
                break;
            }
            page.forEach(entry -> seen.add(entry.path().value()));
            after = page.get(page.size() - 1).path();
            log.apply(put("kept-%03d".formatted((step * 31) % 500 | 1), "y" + step));
            log.apply(delete("kept-%03d".formatted((step * 17) % 500 | 1)));
            step++;
        }
        for (int i = 0; i < 500; i += 2) {
            assertThat(seen).contains("kept-%03d".formatted(i));
        }
    }

    /** The next page is found even if the last entry of the page before is deleted or the manifest is replaced. */
    @Test
    void pagingContinuesAfterAPathThatWasDeleted() throws Exception {
        ManifestFixture log = new ManifestFixture();
        log.apply(put("a", "1").put("b", "1").put("c", "1"));
        FilePath at = log.manifest.page(null, 2).get(1).path();
        log.apply(delete("b"));
        assertThat(log.manifest.page(at, 10))
                .extracting(entry -> entry.path().value())
                .containsExactly("c");

        ManifestFixture other = new ManifestFixture();
        other.apply(put("d", "1"));
        log.manifest.loadSnapshot(new ByteArrayInputStream(other.snapshot()));
        assertThat(log.manifest.page(at, 10))
                .extracting(entry -> entry.path().value())
                .containsExactly("d");
        assertThat(log.manifest.page(FilePath.of("z"), 10)).isEmpty();
    }

    @Test
    void aPageIsBounded() {
        assertThatThrownBy(() -> log.manifest.page(null, 0)).isInstanceOf(IllegalArgumentException.class);
        assertThat(log.manifest.page(null, Integer.MAX_VALUE)).isEmpty();
    }
}
