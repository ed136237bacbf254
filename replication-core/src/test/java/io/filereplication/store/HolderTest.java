package io.filereplication.store;

import static io.filereplication.store.StoreFixture.bytes;
import static io.filereplication.store.StoreFixture.entry;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FileEntry;
import io.filereplication.StorageException;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.Names;
import io.filereplication.store.PromiseResult.Declined;
import io.filereplication.store.PromiseResult.Promised;
import io.filereplication.store.PullStore.Evidence;
import io.filereplication.store.PullStore.HashedCopy;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The results of the holder for each place where this node can have the content. */
final class HolderTest {
    private static final byte[] CONTENT = bytes((1 << 20) + 1, 1);
    private static final FileEntry PUT = entry("a", CONTENT, 1);

    private final StoreFixture fixture = new StoreFixture();
    private final MemoryDisk disk = new MemoryDisk();
    private Store store;

    enum Copy {
        MISSING,
        KEPT,
        AT_PATH,
        AT_OTHER_PATH
    }

    @BeforeEach
    void start() throws StorageException {
        fixture.scheduler.dropTimers();
        store = fixture.start(disk);
    }

    private void create(Copy copy) throws StorageException {
        switch (copy) {
            case MISSING -> {}
            case KEPT -> store.keep(List.of(StoreFixture.receive(store, PUT, CONTENT)));
            case AT_PATH -> fixture.pull(store, "a", CONTENT, 1);
            case AT_OTHER_PATH -> fixture.pull(store, "b", CONTENT, 1);
        }
    }

    @ParameterizedTest
    @CsvSource({
        "KEPT, VERIFIED_FOR_PUT",
        "AT_PATH, VERIFIED_FOR_PUT",
        "AT_PATH, REGISTERED_OR_PROMISED",
        "AT_OTHER_PATH, REGISTERED_OR_PROMISED"
    })
    void aPromisedFileSurvivesTheCollectorAndAPowerLoss(Copy copy, Evidence evidence) throws Exception {
        create(copy);

        assertThat(store.promise(List.of(PUT), evidence)).containsExactly(new Promised(fixture.manifest.round()));
        assertThat(disk.now().losePower().bytes(Names.inKept(Names.of(PUT)))).isEqualTo(CONTENT);
        store.collect();
        assertThat(disk.list(Names.KEPT)).contains(Names.of(PUT));
    }

    @ParameterizedTest
    @CsvSource({
        "MISSING, VERIFIED_FOR_PUT",
        "MISSING, REGISTERED_OR_PROMISED",
        "KEPT, REGISTERED_OR_PROMISED",
        "AT_OTHER_PATH, VERIFIED_FOR_PUT"
    })
    void aMissingOrInsufficientlyVerifiedCopyIsNotPromised(Copy copy, Evidence evidence) throws Exception {
        create(copy);

        assertThat(store.promise(List.of(PUT), evidence)).containsExactly(Declined.NO_VERIFIED_COPY);
    }

    @ParameterizedTest
    @CsvSource({"MISSING, NONE", "KEPT, PROMISED", "AT_PATH, PUBLISHED", "AT_OTHER_PATH, PROMISED"})
    void hashAndPromiseReturnsPromisedExactlyIfItHasRecordedAPromise(Copy copy, HashedCopy expected) throws Exception {
        create(copy);

        assertThat(store.hashAndPromise(PUT, bytes -> {})).isEqualTo(expected);
        Kept file = store.parts.kept().get(Names.of(PUT));
        assertThat(file != null && file.isPromisedIn(fixture.manifest.round()))
                .isEqualTo(expected == HashedCopy.PROMISED);
    }

    @Test
    void noFileOfABatchIsPromisedIfAnFsyncFails() throws Exception {
        FileEntry published = fixture.pull(store, "c", bytes("small"), 1);
        create(Copy.KEPT);
        disk.failWhen(StorageException.Kind.FAILED, step -> step.contains("sync"));

        assertThat(store.promise(List.of(PUT, published), Evidence.VERIFIED_FOR_PUT))
                .containsExactly(Declined.DISK_FAILED, Declined.DISK_FAILED);
    }

    @ParameterizedTest
    @CsvSource({"NO_LINKS, true", "FAILED, false"})
    void aPublishedFileThatCannotBeLinkedIsPromisedOnlyOnADiskWithoutLinks(
            StorageException.Kind failure, boolean isPromised) throws Exception {
        create(Copy.AT_PATH);
        disk.failWhen(failure, step -> step.startsWith("link"));

        assertThat(store.promise(List.of(PUT), Evidence.VERIFIED_FOR_PUT))
                .extracting(PromiseResult::isPromised)
                .containsExactly(isPromised);
    }

    @Test
    void aKeptFileThatCouldNotBeReadIsNotPromised() throws Exception {
        FileEntry small = entry("c", bytes("small"), 1);
        store.keep(List.of(StoreFixture.receive(store, small, bytes("small"))));

        failToHash(small);

        assertThat(store.promise(List.of(small), Evidence.VERIFIED_FOR_PUT)).containsExactly(Declined.NO_VERIFIED_COPY);
    }

    @Test
    void aPublishedFileWhoseLinkCouldNotBeReadIsNotPromised() throws Exception {
        create(Copy.AT_OTHER_PATH);

        failToHash(PUT);

        assertThat(store.promise(List.of(entry("b", CONTENT, 1)), Evidence.REGISTERED_OR_PROMISED))
                .containsExactly(Declined.NO_VERIFIED_COPY);
    }

    private void failToHash(FileEntry put) {
        disk.failReads(Names.inKept(Names.of(put))::equals);
        assertThatThrownBy(() -> store.hashAndPromise(put, bytes -> {})).isInstanceOf(StorageException.class);
    }

    @Test
    void aFileThatIsRegisteredInPlaceLeavesNoVerifiedCopyForALaterPut() throws Exception {
        FileEntry placed = entry("a", CONTENT, 1, StoreFixture.SELF);
        disk.place(placed.path(), CONTENT);
        try (PendingFile file = store.keepPlaced(placed.path())) {
            fixture.manifest.register(placed);
            file.registered(placed);
            store.publish(List.of(placed));

            assertThat(store.isPublished(placed)).isTrue();
            assertThat(store.parts.kept().promise(PUT)).isEqualTo(Declined.NO_VERIFIED_COPY);
        }
    }
}
