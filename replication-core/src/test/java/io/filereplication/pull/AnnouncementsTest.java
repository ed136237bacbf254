package io.filereplication.pull;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FileEvents;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.log.NodeLog;
import io.filereplication.store.PullStore.Switched;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** The queue of events for a slow application is bounded. The application learns how many events it missed. */
class AnnouncementsTest {
    private static final NodeId SELF = NodeId.of("n1");

    private final List<String> events = new ArrayList<>();
    private final Queue<Runnable> eventThread = new ArrayDeque<>();
    private final List<String> switches = new ArrayList<>();
    private Runnable duringFileEvent = () -> {};
    private final Announcements announcements = new Announcements(
            new FileEvents() {
                @Override
                public void onPublished(FileEntry entry) {
                    events.add(entry.path().value());
                    duringFileEvent.run();
                }

                @Override
                public void onSwitched(List<FileEntry> published, List<FileEntry> removed) {
                    switches.add(published.size() + " files after " + events.size() + " events");
                }

                @Override
                public void onMissed(long count) {
                    events.add("missed " + count);
                }
            },
            eventThread::add,
            NodeLog.of(SELF, null, () -> 0));

    @Test
    void aSlowApplicationIsToldHowManyEventsItHasMissed() {
        for (int i = 0; i < FileEvents.MOST_WAITING + 3; i++) {
            publish("file" + i);
        }
        assertThat(eventThread).hasSize(1);
        eventThread.remove().run();

        assertThat(events).hasSize(FileEvents.MOST_WAITING + 1).endsWith("missed 3");
        publish("next");
        eventThread.remove().run();
        assertThat(events).endsWith("missed 3", "next");
    }

    @Test
    void noEventIsDeliveredAfterClose() {
        publish("waits");
        announcements.close();
        publish("too late");

        eventThread.forEach(Runnable::run);

        assertThat(events).isEmpty();
    }

    @Test
    void perFileEventsDoNotCountAgainstTheCapacityOfTheEventQueue() {
        for (int i = 0; i < FileEvents.MOST_WAITING; i++) {
            publish("file" + i);
        }
        eventThread.remove().run();

        assertThat(switches).hasSize(FileEvents.MOST_WAITING);
    }

    @Test
    void theEventQueueIsLimitedByFileCountAndDeliversOrDropsAChangeAsAWhole() {
        publish("first");
        publish(FileEvents.MOST_WAITING + 1);
        publish(5);
        eventThread.remove().run();

        assertThat(switches).containsExactly("1 files after 1 events", "65537 files after 65538 events");
        assertThat(events).endsWith("missed 5");
        publish(5);
        eventThread.remove().run();
        assertThat(switches).hasSize(3);
    }

    @Test
    void theRemainingEventsOfAChangeAreDeliveredAfterACallbackThrows() {
        duringFileEvent = () -> {
            throw new IllegalStateException("a bug of the application");
        };
        publish(2);
        eventThread.remove().run();

        assertThat(switches).containsExactly("2 files after 2 events");
    }

    @Test
    void closingDuringACallbackDropsTheRemainingEventsOfTheChange() {
        duringFileEvent = announcements::close;
        publish(2);
        eventThread.remove().run();

        assertThat(events).hasSize(1);
        assertThat(switches).isEmpty();
    }

    private void publish(String path) {
        announcements.switched(new Switched(List.of(entry(path)), Map.of(), List.of()));
    }

    private void publish(int files) {
        List<FileEntry> entries =
                IntStream.range(0, files).mapToObj(i -> entry("many/" + i)).toList();
        announcements.switched(new Switched(entries, Map.of(), List.of()));
    }

    private static FileEntry entry(String path) {
        return FakeManifest.entry(FilePath.of(path), new byte[0], SELF, new Lsn(1, 0));
    }
}
