package io.filereplication;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.store.StoreFixture;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Tests the defaults that a program inherits if it implements a callback. */
class DefaultMethodsTest {
    private static final FileEntry ENTRY = StoreFixture.entry("a", new byte[] {1}, 1);

    @Test
    void aListenerForPublishedFilesIgnoresTheOtherEvents() {
        List<FileEntry> published = new ArrayList<>();
        FileEvents events = new FileEvents() {
            @Override
            public void onPublished(FileEntry entry) {
                published.add(entry);
            }
        };

        events.onReplaced(ENTRY, StoreFixture.entry("a", new byte[] {2}, 2));
        events.onRemoved(ENTRY);
        events.onReadinessChanged(true);
        events.onMissed(1);

        assertThat(published).isEmpty();
    }
}
