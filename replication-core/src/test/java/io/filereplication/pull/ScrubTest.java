package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static io.filereplication.pull.OneNode.content;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileVersion;
import io.filereplication.StorageException;
import io.filereplication.testing.CapturedLog;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Every file is hashed again once a week, even if the process restarts often. */
class ScrubTest {
    private static final byte[] CONTENT = content("some content");

    private OneNode node = new OneNode();
    private final List<FileVersion> versions = new ArrayList<>();

    private void has(int files) {
        for (int i = 0; i < files; i++) {
            FileEntry entry = node.manifest.register(FilePath.of("f" + i), CONTENT, A);
            node.files.has(entry, CONTENT);
            versions.add(entry.version());
        }
    }

    private void restart() {
        node = node.restarted(settings -> settings);
        node.started();
    }

    @AfterEach
    void leavesNothingOpen() {
        node.close();
    }

    @Test
    void aNodeThatIsRestartedEveryFewHoursStillScrubsEveryWeek() {
        has(3);
        node.started();
        for (int week = 1; week <= 3; week++) {
            node.files.verified.clear();
            for (int hour = 0; hour < 7 * 24; hour += 6) {
                node.advance(Duration.ofHours(6));
                restart();
            }
            assertThat(node.files.verified).as("week %d", week).containsAll(versions);
        }
    }

    @Test
    void anInterruptedScrubResumesAtItsSavedPosition() {
        has(5);
        node.started();
        node.files.hook = call -> {
            if (call.equals("verify")) {
                node.advance(Duration.ofMinutes(2));
                if (node.files.verified.size() == 2) {
                    node.puller.close();
                }
            }
        };
        node.advance(Duration.ofDays(1));
        assertThat(node.files.verified).containsExactlyElementsOf(versions.subList(0, 3));
        node.files.hook = call -> {};
        node.files.verified.clear();

        restart();
        node.advance(Duration.ofMinutes(11));

        assertThat(node.files.verified).containsExactlyElementsOf(versions.subList(3, 5));
    }

    @ParameterizedTest
    @CsvSource({"deleted, 0", "replaced, 0", "damaged, 1", "damaged with new attributes, 1"})
    void aScrubWarnsAboutDamagedFilesButNotAboutDeletedOrReplacedOnes(String event, int warnings) {
        FilePath path = FilePath.of("f0");
        has(1);
        node.fetcher.has(A, CONTENT);
        node.started();
        node.files.hook = call -> {
            if (!call.equals("verify")) {
                return;
            }
            node.files.hook = later -> {};
            switch (event) {
                case "deleted" -> node.manifest.delete(path);
                case "replaced" -> {
                    node.fetcher.has(A, content("another content"));
                    node.manifest.register(path, content("another content"), A);
                }
                case "damaged" -> node.files.rot(path);
                default -> {
                    node.files.rot(path);
                    node.manifest.registerAgain(path, Attributes.of(Map.of("tier", "hot")));
                }
            }
            node.advance(Duration.ofSeconds(10));
        };

        try (CapturedLog log = new CapturedLog()) {
            node.advance(Duration.ofDays(1));

            assertThat(node.files.verified).containsAll(versions);
            assertThat(log.warnings()).hasSize(warnings);
        }
    }

    /** A good copy of an unwanted file may stay. A corrupt copy is removed. */
    @Test
    void aCorruptFileThatTheFilterNowExcludesIsRemovedAndNotPulledAgain() {
        AtomicBoolean wanted = new AtomicBoolean(true);
        node.close();
        node = new OneNode(settings -> settings.filter((path, attributes) -> wanted.get()));
        has(1);
        node.fetcher.has(A, CONTENT);
        node.started();
        node.files.rot(FilePath.of("f0"));
        wanted.set(false);
        node.advance(Duration.ofDays(1));

        assertThat(node.fetcher.asked).isEmpty();
        node.assertNotHere(FilePath.of("f0"));
    }

    @Test
    void aFinishedScrubIsNotRepeatedBecauseOfARestart() {
        has(2);
        node.started();
        node.advance(Duration.ofDays(1));
        assertThat(node.files.verified).containsExactlyElementsOf(versions);

        restart();
        node.advance(Duration.ofDays(2));

        assertThat(node.files.verified).containsExactlyElementsOf(versions);
    }

    @Test
    void settingTheClockBackDelaysTheNextScrubByAtMostOneInterval() {
        has(1);
        node.started();
        node.advance(Duration.ofDays(1));
        node.files.verified.clear();

        node = node.restarted(settings -> settings);
        node.begunMillis -= Duration.ofDays(3_000).toMillis();
        node.started();
        node.advance(Duration.ofDays(7));

        assertThat(node.files.verified).isNotEmpty();
    }

    @Test
    void aScrubRunsEvenIfItsProgressCannotBeSavedOrParsed() throws StorageException {
        has(1);
        node.files.files().recordScrub("something of a later build");
        node.files.failures.put("recordScrub", new StorageException("expected by the test"));
        node.started();
        node.advance(Duration.ofDays(1));
        assertThat(node.files.verified).containsExactlyElementsOf(versions);
        assertThat(node.count("storage_failure")).isEqualTo(1);
    }

    @Test
    void scrubProgressSurvivesARoundTripThroughTextAndInvalidTextIsRejected() {
        List<Scrub.Progress> all = List.of(
                new Scrub.Progress(17, true, null),
                new Scrub.Progress(17, false, null),
                new Scrub.Progress(17, false, FilePath.of("finished")),
                new Scrub.Progress(-1, false, FilePath.of("a path/with blanks")));
        assertThat(all)
                .allSatisfy(one -> assertThat(Scrub.Progress.parse(one.text())).isEqualTo(one));
        assertThat(List.of("", "17", "x finished", "17 done", "17 after ../x"))
                .allSatisfy(text -> assertThat(Scrub.Progress.parse(text)).isNull());
    }
}
