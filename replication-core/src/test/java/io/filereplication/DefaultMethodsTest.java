package io.filereplication;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.store.StoreFixture;
import java.io.InputStream;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.channels.Channels;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;

/** Tests the defaults that a program inherits if it implements an interface of the API. The library overrides them. */
class DefaultMethodsTest {
    private static final FileEntry ENTRY = StoreFixture.entry("a", new byte[] {1}, 1);
    private static final FilePath TARGET = FilePath.of("b");

    @Test
    void aChangeRejectsTheOperationsThatItDoesNotImplement() {
        FileChange change = withDefaults(FileChange.class);

        assertUnsupported("attributes", () -> change.attributes(TARGET, Attributes.NONE));
        assertUnsupported("concatenate", () -> change.concatenate(TARGET, List.of(ENTRY), Attributes.NONE));
        assertUnsupported("copy", () -> change.copy(ENTRY, TARGET, Attributes.NONE));
        assertUnsupported("create", () -> change.create(TARGET, 0));
        assertUnsupported("move", () -> change.move(ENTRY, TARGET));
        assertUnsupported("restore", () -> change.restore(ENTRY, Channels.newChannel(InputStream.nullInputStream())));
    }

    @Test
    void filesAndViewsRejectTheCallsThatTheyDoNotImplement() {
        FileReplication files = withDefaults(FileReplication.class);
        FollowedViews views = withDefaults(FollowedViews.class);

        assertUnsupported("emptyTrash", () -> files.emptyTrash());
        assertUnsupported("emptyTrash", () -> files.emptyTrash("a"));
        assertUnsupported("follow", () -> files.follow("", Path.of("views")));
        assertUnsupported("link", () -> files.link(ENTRY, Path.of("link")));
        assertUnsupported("delimiter", () -> files.list("", "/", "", 1));
        assertUnsupported("view", () -> files.view("", Path.of("view"), Duration.ZERO));
        assertUnsupported("acquireCurrent", () -> views.acquireCurrent(Duration.ZERO));
    }

    @Test
    void versionsFallsBackToTheDeletedFiles() {
        List<DeletedFile> deleted = List.of(new DeletedFile(ENTRY, Instant.EPOCH));
        FileReplication files = withDefaults(FileReplication.class, (self, method, arguments) -> {
            assertThat(method.getName()).isEqualTo("deleted");
            assertThat(arguments).containsExactly("a");
            return deleted;
        });

        assertThat(files.versions("a")).isEqualTo(deleted);
    }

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

    private static void assertUnsupported(String operation, ThrowingCallable call) {
        assertThatThrownBy(call)
                .isInstanceOf(UnsupportedOperationException.class)
                .hasMessageContaining(operation);
    }

    private static <T> T withDefaults(Class<T> type) {
        return withDefaults(type, (self, method, arguments) -> {
            throw new AssertionError("Unexpected call of " + method);
        });
    }

    private static <T> T withDefaults(Class<T> type, InvocationHandler abstractMethods) {
        InvocationHandler handler = (self, method, arguments) -> method.isDefault()
                ? InvocationHandler.invokeDefault(self, method, arguments)
                : abstractMethods.invoke(self, method, arguments);
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
    }
}
