package io.filereplication.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FileEvents;
import io.filereplication.FileReplication;
import io.filereplication.FollowedViews;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Files in memory behave like those of a node. */
class InMemoryFileReplicationTest extends FileReplicationContract {
    private final InMemoryFileReplication files = new InMemoryFileReplication();
    private final Heard heard = new Heard();

    @BeforeEach
    void listen() {
        files.setEvents(heard);
    }

    @Override
    Heard heard() {
        return heard;
    }

    @Override
    FileReplication files() {
        return files;
    }

    @Test
    void eventsAndViewsAreThereWhenACommitReturns() throws Exception {
        try (FollowedViews views = files.follow("", outside.resolve("views"))) {
            List<String> seen = new ArrayList<>();
            views.onNewView(() -> seen.add("view"));
            put("x", "text");

            assertThat(heard.below("x")).containsExactly("published x", "switched +[x] -[]");
            assertThat(seen).hasSize(2);
            try (FollowedViews.Lease lease = views.acquire(Duration.ZERO)) {
                assertThat(lease.directory().resolve("x")).hasContent("text");
            }
        }
        assertThatThrownBy(() -> files.setEvents(FileEvents.NONE)).isInstanceOf(IllegalStateException.class);
    }
}
