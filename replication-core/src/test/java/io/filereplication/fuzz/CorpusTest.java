package io.filereplication.fuzz;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.URISyntaxException;
import java.net.URL;
import java.nio.file.Path;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Runs the fuzz targets with their committed inputs. */
@Tag("slow")
class CorpusTest {
    static Stream<String> targets() {
        return FuzzTargets.all().keySet().stream();
    }

    @ParameterizedTest
    @MethodSource("targets")
    void holdsForEveryKnownInputAndWhatIsNearIt(String name) throws Exception {
        Corpus.run(FuzzTargets.all().get(name), corpus().resolve(name));
    }

    /** After a renaming, a corpus without its target would never run again. */
    @Test
    void everyCorpusHasItsTarget() throws Exception {
        Set<String> corpora = new TreeSet<>();
        Corpus.files(corpus())
                .forEach(directory -> corpora.add(directory.getFileName().toString()));
        assertThat(corpora).isEqualTo(new TreeSet<>(FuzzTargets.all().keySet()));
    }

    private static Path corpus() throws URISyntaxException {
        URL root = CorpusTest.class.getResource("/fuzz");
        assertThat(root).isNotNull();
        return Path.of(root.toURI());
    }
}
