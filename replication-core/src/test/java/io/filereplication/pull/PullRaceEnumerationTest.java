package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static io.filereplication.pull.OneNode.PATH;
import static io.filereplication.pull.OneNode.content;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Enumerates all races of two events with a pull of the same path. Events can occur at each call of the store, at each
 * fetch and at each change of names on the disk. Readers must see only registered contents, in the order of
 * registration. At the end, the disk must match the manifest.
 */
@Tag("long")
class PullRaceEnumerationTest {
    private static final byte[] FIRST = content("first");
    private static final byte[] SECOND = content("second");
    private static final FilePath OTHER = FilePath.of("other");

    private enum Event {
        NOTHING,
        UPDATE,
        SAME_CONTENT_AGAIN,
        DELETE,
        SNAPSHOT_WITH_ANOTHER_VERSION,
        SNAPSHOT_WITHOUT_IT,
        OTHERS_RUN
    }

    private enum Start {
        ABSENT,
        OLDER_VERSION_HERE,
        FOREIGN_FILE_HERE,
        PUT_HERE
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void noInterleavingOfTwoEventsWithAPullLosesOrResurrectsAFile(boolean ownerLags) {
        int interleavings = 0;
        for (Start start : Start.values()) {
            int steps = new Run(ownerLags, start, -1, Event.NOTHING, -1, Event.NOTHING).play();
            for (int i = 0; i <= steps; i++) {
                for (Event first : EnumSet.complementOf(EnumSet.of(Event.NOTHING))) {
                    new Run(ownerLags, start, i, first, -1, Event.NOTHING).play();
                    for (int j = i; j <= steps + 2; j++) {
                        for (Event second : EnumSet.complementOf(EnumSet.of(Event.NOTHING))) {
                            new Run(ownerLags, start, i, first, j, second).play();
                            interleavings++;
                        }
                    }
                }
            }
        }
        assertThat(interleavings).isGreaterThan(5_000);
    }

    private static final class Run {
        private final String name;
        private final OneNode node = new OneNode();
        private final List<Integer> eventSteps = new ArrayList<>();
        private final List<Event> events;
        private int step;
        private boolean racing;
        /** Position of the last visible content among all registered contents of the path. */
        private int lastVisibleIndex;

        Run(boolean ownerLags, Start start, int i, Event first, int j, Event second) {
            name = start + ": " + first + " at step " + i + ", " + second + " at step " + j;
            eventSteps.add(i);
            eventSteps.add(j);
            events = List.of(first, second);
            node.fetcher.has(A, FIRST);
            node.fetcher.has(A, SECOND);
            node.manifest.register(OTHER, FIRST, A);
            prepare(start);
            if (ownerLags) {
                node.scheduler.neverRunOnCaller();
            }
            node.files.hook = call -> onStep(true);
            node.fetcher.hook = () -> onStep(true);
            node.files.disk.failWhen(StorageException.Kind.FAILED, change -> {
                if (change.startsWith("rename .filereplication/kept")
                        || change.startsWith("write .filereplication/journal")) {
                    onStep(false);
                }
                return false;
            });
        }

        private void prepare(Start start) {
            switch (start) {
                case ABSENT -> node.started();
                case OLDER_VERSION_HERE -> {
                    node.files.has(node.manifest.register(PATH, SECOND, A), SECOND);
                    node.started();
                }
                case FOREIGN_FILE_HERE -> {
                    node.started();
                    node.files.write(PATH, SECOND);
                }
                case PUT_HERE -> {
                    node.started();
                    node.files.put(PATH, FIRST);
                }
            }
        }

        /** Runs the race and returns the number of steps. */
        int play() {
            try {
                racing = true;
                node.manifest.register(PATH, FIRST, A);
                node.run();
                racing = false;
                check();
                node.puller.runCatchUp();
                node.advance(Duration.ofMinutes(2));
                node.puller.runCatchUp();
                node.advance(Duration.ofMinutes(2));
                assertFinalState();
                node.close();
                return step;
            } catch (AssertionError | RuntimeException e) {
                throw new AssertionError(name, e);
            }
        }

        /**
         * Checks the visible content, and injects the events that are due at this step. {@code othersMayRun} is false
         * while the store holds its lock to rename files.
         */
        private void onStep(boolean othersMayRun) {
            check();
            int now = racing ? step++ : -1;
            for (int which = 0; which < 2; which++) {
                if (racing && eventSteps.get(which) == now) {
                    eventSteps.set(which, -1);
                    inject(events.get(which), othersMayRun);
                }
            }
        }

        private void inject(Event event, boolean othersMayRun) {
            FakeManifest manifest = node.manifest;
            switch (event) {
                case NOTHING -> {}
                case UPDATE -> manifest.register(PATH, SECOND, A);
                case SAME_CONTENT_AGAIN -> manifest.register(PATH, FIRST, A);
                case DELETE -> manifest.delete(PATH);
                case SNAPSHOT_WITH_ANOTHER_VERSION -> snapshot(true);
                case SNAPSHOT_WITHOUT_IT -> snapshot(false);
                case OTHERS_RUN -> {
                    if (othersMayRun) {
                        node.advance(Duration.ofSeconds(6));
                    }
                }
            }
        }

        private void snapshot(boolean withPath) {
            FakeManifest manifest = node.manifest;
            long index = manifest.appliedIndex() + 10;
            List<FileEntry> all = new ArrayList<>();
            manifest.all().stream().filter(entry -> entry.path().equals(OTHER)).forEach(all::add);
            if (withPath) {
                all.add(FakeManifest.entry(PATH, SECOND, A, new Lsn(index - 3, 0)));
            }
            manifest.install(index, all);
        }

        /** Checks that the visible content was registered, and is not older than the last visible one. */
        private void check() {
            byte[] visible = node.files.read(PATH);
            if (visible != null && node.files.files().published(PATH) != null) {
                List<Sha256> registered = node.manifest.contentsOf(PATH);
                int found =
                        registered.subList(lastVisibleIndex, registered.size()).indexOf(FakeManifest.digest(visible));
                assertThat(found).as("visible: %s", new String(visible, UTF_8)).isNotNegative();
                lastVisibleIndex += found;
            }
        }

        private void assertFinalState() {
            check();
            FileEntry registered = node.manifest.get(PATH);
            if (registered != null) {
                node.assertHere(registered);
            } else if (node.files.files().published(PATH) != null) {
                throw new AssertionError(PATH + " came back, or never went");
            }
            node.manifest.all().forEach(node::assertHere);
            assertThat(node.files.partial()).as("partial files").isEmpty();
            assertThat(node.count("missing")).isZero();
            assertThat(node.puller.fullyCaughtUp()).isTrue();
        }
    }
}
