package io.filereplication.store;

import static io.filereplication.store.StoreFixture.bytes;
import static io.filereplication.store.StoreFixture.entry;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.awaitility.Awaitility.await;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.disk.CountingDisk;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.Names;
import io.filereplication.store.PullStore.HashedCopy;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * A switch replaces {@code a} and {@code b} and deletes {@code c}. During the switch, the new file for {@code b} is
 * corrupted or deleted in {@code kept/}.
 */
final class LossDuringSwitchTest {
    private static final byte[] OLD = bytes("old");
    private static final byte[] NEW = bytes("new bytes");
    private static final FileEntry A = entry("a", NEW, 4);
    private static final FileEntry B = entry("b", NEW, 4);
    private static final FilePath C = FilePath.of("c");
    private static final String KEPT_B = Names.inKept(Names.of(B));
    private static final String RECORD = "sync .filereplication/journal";
    private static final String FIRST_RENAME = "rename to a";

    private final StoreFixture fixture = new StoreFixture();
    private MemoryDisk disk = new MemoryDisk();
    private Store store;
    private final FutureTask<Boolean> isIntact =
            new FutureTask<>(() -> store.hashAndPromise(B, bytes -> {}) != HashedCopy.NONE);
    private String awaitedStep;
    private ThrowingCallable injectedFault;

    @BeforeEach
    void prepareChange() throws StorageException {
        fixture.scheduler.dropTimers();
        store = fixture.start(new CountingDisk(disk) {
            @Override
            public void sync(String name) throws StorageException {
                super.sync(name);
                done("sync " + name);
            }

            @Override
            public void rename(String name, String other) throws StorageException {
                super.rename(name, other);
                done("rename to " + other);
            }
        });
        fixture.pull(store, "a", OLD, 1);
        fixture.pull(store, "b", OLD, 2);
        fixture.pull(store, "c", OLD, 3);
        fixture.manifest.register(A);
        fixture.manifest.register(B);
        fixture.manifest.delete(C, 4);
        fetch();
    }

    @ParameterizedTest
    @ValueSource(strings = {"sync .filereplication/kept", RECORD})
    void damageThatIsFoundBeforeTheFirstRenameStopsTheWholeChange(String step) throws Exception {
        after(step, this::findDamage);
        change();

        assertThat(isIntact.get(1, TimeUnit.MINUTES)).isFalse();
        assertNothingHasChanged();
        assertChangeCompletes();
    }

    @Test
    void aChangeAbortedForAMissingFileIsNotResumedAfterAPowerLoss() throws Exception {
        after(RECORD, () -> disk.delete(KEPT_B));
        change();
        disk = disk.losePower();
        store = fixture.start(disk);

        assertNothingHasChanged();
        assertChangeCompletes();
    }

    @Test
    void damageFoundAfterTheFirstRenameLetsTheChangeCompleteAndRequestsARepair() throws Exception {
        after(FIRST_RENAME, this::findDamage);
        change();

        assertThat(isIntact.get(1, TimeUnit.MINUTES)).isFalse();
        assertThat(store.page(null, 10)).extracting(PublishedFile::entry).containsExactly(A, B);
        assertThat(store.open(B.path(), B.sha256(), B.sizeBytes())).isNotInstanceOf(FileSource.Opening.Opened.class);
        assertThat(fixture.toVerify).contains(B);
        assertChangeCompletes();
    }

    @Test
    void aFileFoundCorruptWhileBeingPublishedIsNotServedEvenAfterAPowerLoss() throws Exception {
        List<PublishedFile> states = new ArrayList<>();
        store.watchPublished(path -> {
            if (path.equals(B.path())) {
                states.add(store.published(path));
            }
        });
        after(FIRST_RENAME, this::findDamage);
        change();
        assertThat(isIntact.get(1, TimeUnit.MINUTES)).isFalse();
        assertThat(states).isNotEmpty().allMatch(PublishedFile::isDoubted);

        store = fixture.start(disk.losePower());
        assertThat(store.open(B.path(), B.sha256(), B.sizeBytes())).isNotInstanceOf(FileSource.Opening.Opened.class);
    }

    @Test
    void publishingIndependentFilesSkipsOnlyTheDamagedOne() throws Exception {
        after(FIRST_RENAME, this::findDamage);
        store.publish(List.of(A, B));

        assertThat(isIntact.get(1, TimeUnit.MINUTES)).isFalse();
        assertThat(disk.bytes("a")).isEqualTo(NEW);
        assertThat(disk.bytes("b")).isEqualTo(OLD);
    }

    @Test
    void withoutHardLinksAPathKeepsItsOldFileIfTheNewOneIsDamaged() throws Exception {
        disk.refuseLinks();
        after(RECORD, this::findDamage);
        store.publish(List.of(B));

        assertThat(isIntact.get(1, TimeUnit.MINUTES)).isFalse();
        assertNothingHasChanged();
        assertChangeCompletes();
    }

    private void after(String step, ThrowingCallable action) {
        awaitedStep = step;
        injectedFault = action;
    }

    private void done(String step) {
        if (awaitedStep != null && step.startsWith(awaitedStep)) {
            awaitedStep = null;
            assertThatCode(injectedFault).doesNotThrowAnyException();
        }
    }

    private void findDamage() {
        disk.rot(KEPT_B, 0);
        Thread hash = new Thread(isIntact);
        hash.start();
        await().atMost(1, TimeUnit.MINUTES).until(() -> isIntact.isDone() || hash.getState() == Thread.State.WAITING);
    }

    private void fetch() throws StorageException {
        store.keep(List.of(StoreFixture.receive(store, A, NEW), StoreFixture.receive(store, B, NEW)));
    }

    private void change() {
        store.change(List.of(A, B), List.of(C), () -> true);
    }

    private void assertNothingHasChanged() {
        assertThat(disk.published().values()).containsExactly(OLD, OLD, OLD);
        assertThat(store.isPublished(entry("b", OLD, 2))).isTrue();
        assertThat(store.deleted("")).isEmpty();
    }

    private void assertChangeCompletes() throws StorageException {
        fetch();
        change();
        assertThat(disk.published().values()).containsExactly(NEW, NEW);
        assertThat(store.deleted("").map(DeletedFile::entry))
                .containsExactlyInAnyOrder(entry("a", OLD, 1), entry("b", OLD, 2), entry("c", OLD, 3));
    }
}
