package io.filereplication.cli.sync;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.node.control.CommandFailure;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

class ExcludesTest {
    private static List<String> covered(String pattern, String... names) throws CommandFailure {
        return List.of(names).stream()
                .filter(new Excludes(List.of(pattern))::covers)
                .toList();
    }

    @Test
    void patternsMeanWhatTheyMeanToRsync() throws CommandFailure {
        assertThat(covered("*.tmp", "a.tmp", "d/.tmp", "d.tmp/a", "a.tmpx"))
                .containsExactly("a.tmp", "d/.tmp", "d.tmp/a");
        assertThat(covered("/build", "build", "build/a", "d/build", "builder")).containsExactly("build", "build/a");
        assertThat(covered("cache/", "cache", "d/cache/a", "mycache/a")).containsExactly("d/cache/a");
        assertThat(covered("logs/*.gz", "d/logs/a.gz", "logs/d/a.gz")).containsExactly("d/logs/a.gz");
        assertThat(covered("/a/**/z", "a/z", "a/b/c/z", "a/bz")).containsExactly("a/b/c/z");
        assertThat(covered("**/z", "z", "a/z", "az")).containsExactly("z", "a/z");
        assertThat(covered("/**/z", "z", "a/z")).containsExactly("a/z");
        assertThat(covered("a/***/", "a", "a/z", "d/a/b/z")).containsExactly("a/z", "d/a/b/z");
        assertThat(covered("[z-a]", "a", "m", "z")).containsExactly("z");
        assertThat(covered("/a**z", "ab/cz", "b/az")).containsExactly("ab/cz");
        assertThat(covered("p?[!a-c]", "p😀d", "pxb", "p/d")).containsExactly("p😀d");
        assertThat(covered("a\\\\\\*", "a\\*", "a\\b")).containsExactly("a\\*");
    }

    @Test
    void anIncompletePatternIsRejected() {
        for (String pattern : List.of("", "/", "a[b", "a\\", "x".repeat(5_000))) {
            assertThatThrownBy(() -> new Excludes(List.of(pattern))).isInstanceOf(CommandFailure.class);
        }
    }

    @Test
    void aPatternThatRsyncWouldReadDifferentlyIsRejected() {
        for (String pattern : List.of("part-[[:digit:]]", "[!a[:upper:]]", "./build", "- a", "+ a", "!", "a\\b")) {
            assertThatThrownBy(() -> new Excludes(List.of(pattern)), "%s", pattern)
                    .isInstanceOf(CommandFailure.class)
                    .hasMessageContaining(pattern);
        }
    }

    @Test
    @Timeout(120)
    void manyStarsDoNotBacktrack() throws CommandFailure {
        assertThat(covered("*a".repeat(100) + "b", "a".repeat(255))).isEmpty();
    }
}
