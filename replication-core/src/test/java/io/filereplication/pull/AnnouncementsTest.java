package io.filereplication.pull;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FileEvents;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.log.NodeLog;
import io.filereplication.testing.WatchedStore;
import io.filereplication.time.ManualScheduler;
import java.time.InstantSource;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** The queue of events for a slow application is bounded. The application learns how many events it missed. */
class AnnouncementsTest {
    private static final NodeId SELF = NodeId.of("n1");

    private final List<String> heard = new ArrayList<>();
    private final Queue<Runnable> eventThread = new ArrayDeque<>();
    private final ManualScheduler scheduler = new ManualScheduler();
    private final Announcements announcements = new Announcements(
            new PullerHost(
                    new CompletableFuture<>(),
                    new FileEvents() {
                        @Override
                        public void onPublished(FileEntry entry) {
                            heard.add(entry.path().value());
                        }

                        @Override
                        public void onMissed(long count) {
                            heard.add("missed " + count);
                        }
                    },
                    eventThread::add,
                    scheduler,
                    InstantSource.system(),
                    new Random(1)),
            new WatchedStore(new MemoryDisk(), new FakeManifest(), entry -> true, scheduler, InstantSource.system())
                    .files(),
            NodeLog.of(SELF, null, scheduler));

    @Test
    void anApplicationThatWasTooSlowHearsHowManyEventsItHasMissed() {
        for (int i = 0; i < FileEvents.MOST_WAITING + 3; i++) {
            publish("file" + i);
        }
        assertThat(eventThread).hasSize(1);
        eventThread.remove().run();

        assertThat(heard).hasSize(FileEvents.MOST_WAITING + 1).endsWith("missed 3");
        publish("next");
        eventThread.remove().run();
        assertThat(heard).endsWith("missed 3", "next");
    }

    @Test
    void nothingIsToldAfterClosing() {
        publish("waits");
        announcements.close();
        publish("too late");

        eventThread.forEach(Runnable::run);

        assertThat(heard).isEmpty();
    }

    private void publish(String path) {
        FileEntry entry = FakeManifest.entry(FilePath.of(path), new byte[0], SELF, new Lsn(1, 0));
        announcements.published(entry, null);
    }
}
