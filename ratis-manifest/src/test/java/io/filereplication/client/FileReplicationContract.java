package io.filereplication.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.assertj.core.api.Assertions.assertThatNullPointerException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.DeletedFile;
import io.filereplication.EmptiedTrash;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FileEvents;
import io.filereplication.FileNotLocalException;
import io.filereplication.FileNotRegisteredException;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.FileReplication.Verified;
import io.filereplication.FollowedViews;
import io.filereplication.FollowedViews.Lease;
import io.filereplication.InvalidFilePathException;
import io.filereplication.OpenFile;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.testing.CapturedLog;
import io.filereplication.testing.Modes;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.lang.reflect.Proxy;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.FileChannel;
import java.nio.channels.NonWritableChannelException;
import java.nio.channels.ReadableByteChannel;
import java.nio.channels.SeekableByteChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.awaitility.core.ConditionFactory;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The promises of every {@link FileReplication}. The tests share one group, so each has a directory of its own. */
abstract class FileReplicationContract {
    static final Duration LONG = Duration.ofSeconds(30);
    private static final Attributes HOT = Attributes.of(Map.of("tier", "hot"));

    @TempDir
    Path outside;

    abstract FileReplication files();

    /** The events of {@link #files()}. */
    abstract Heard heard();

    static final class Heard implements FileEvents {
        private final List<String> lines = new CopyOnWriteArrayList<>();
        volatile Consumer<List<FileEntry>> onSwitch = published -> {};

        @Override
        public void onPublished(FileEntry entry) {
            lines.add("published " + entry.path());
        }

        @Override
        public void onReplaced(FileEntry before, FileEntry entry) {
            lines.add("replaced " + entry.path() + " of " + before.sizeBytes() + " bytes");
        }

        @Override
        public void onRemoved(FileEntry entry) {
            lines.add("removed " + entry.path());
        }

        @Override
        public void onSwitched(List<FileEntry> published, List<FileEntry> removed) {
            lines.add("switched +" + paths(published) + " -" + paths(removed));
            onSwitch.accept(published);
        }

        @Override
        public void onReadinessChanged(boolean ready) {
            lines.add("ready " + ready);
        }

        private static List<FilePath> paths(List<FileEntry> entries) {
            return entries.stream().map(FileEntry::path).sorted().toList();
        }

        List<String> below(String prefix) {
            return lines.stream().filter(line -> line.contains(prefix)).toList();
        }
    }

    static ConditionFactory soon() {
        return await().atMost(LONG).pollDelay(Duration.ZERO).pollInterval(Duration.ofMillis(10));
    }

    FileEntry put(String path, String text) throws Exception {
        return files().put(FilePath.of(path), source(text), Attributes.NONE);
    }

    private Path source(String text) throws IOException {
        return Files.writeString(outside.resolve("source"), text);
    }

    private static String read(OpenFile file) throws StorageException {
        ByteBuffer bytes = ByteBuffer.allocate((int) file.sizeBytes() + 1);
        int count = file.read(bytes, 0);
        return new String(bytes.array(), 0, Math.max(0, count), StandardCharsets.UTF_8);
    }

    private String text(String path) throws Exception {
        try (OpenFile file = files().open(FilePath.of(path))) {
            return read(file);
        }
    }

    @Test
    void aPutWithoutAttributesReplacesTheFileAndItsAttributes() throws Exception {
        FilePath alone = files().put(FilePath.of("plain/a"), source("old"), HOT).path();
        FilePath inChange =
                files().put(FilePath.of("plain/b"), source("old"), HOT).path();

        assertThat(files().put(alone, source("first")).attributes()).isEqualTo(Attributes.NONE);
        try (FileChange change = files().change()) {
            assertThat(change.put(inChange, source("second")).commit())
                    .extracting(FileEntry::attributes)
                    .containsExactly(Attributes.NONE);
        }

        assertThat(text("plain/a")).isEqualTo("first");
        assertThat(text("plain/b")).isEqualTo("second");
    }

    @Test
    void aPutFileIsRegisteredAndReadable() throws Exception {
        FileEntry entry = files().put(FilePath.of("put/a"), source("some text"), HOT);

        assertThat(files().get(entry.path())).isEqualTo(entry);
        assertThat(entry.sizeBytes()).isEqualTo(9);
        assertThat(entry.attributes()).isEqualTo(HOT);
        assertThat(entry.sha256())
                .isEqualTo(Sha256.of(Sha256.newDigest().digest("some text".getBytes(StandardCharsets.UTF_8))));
        assertThat(text("put/a")).isEqualTo("some text");
        assertThat(files().verify(entry, 0)).isEqualTo(Verified.WHOLE);
        assertThat(files().awaitLocal(entry.path(), Duration.ofSeconds(30)).get(30, TimeUnit.SECONDS))
                .isEqualTo(entry);
        assertThat(files().awaitCopies(entry, 1, Duration.ofSeconds(30)).get(30, TimeUnit.SECONDS))
                .isEqualTo(entry);
    }

    @Test
    void aLinkKeepsItsContentUntilTheCallerDeletesIt() throws Exception {
        String large = "first ".repeat(300_000);
        FileEntry first = put("link/a", large);
        Path early = outside.resolve("early");

        assertThat(files().link(first, early)).isEqualTo(early);
        FileEntry second = put("link/a", "");
        Path late = files().link(first, outside.resolve("late"));
        Path empty = files().link(second, outside.resolve("empty"));
        files().delete(first.path());
        assertThat(files().emptyTrash("link")).allMatch(EmptiedTrash::isComplete);

        assertThat(early).hasContent(large);
        assertThat(late).hasContent(large);
        assertThat(Modes.of(late)).doesNotContain("w");
        assertThat(empty).isEmptyFile();
        assertThatThrownBy(() -> files().link(first, outside.resolve("gone")))
                .isInstanceOf(FileNotLocalException.class);
        assertThat(outside.resolve("gone")).doesNotExist();
    }

    @Test
    void aLinkNeedsANewNameInAnExistingDirectory() throws Exception {
        FileEntry entry = put("link-target/a", "new");
        Path taken = Files.writeString(outside.resolve("taken"), "old");

        assertThatThrownBy(() -> files().link(entry, taken))
                .isInstanceOf(StorageException.class)
                .hasMessageContaining(taken + " exists already");
        assertThatThrownBy(() -> files().link(entry, outside.resolve("absent/a")))
                .isInstanceOf(StorageException.class)
                .hasMessageContaining(outside.resolve("absent") + " does not exist");
        assertThat(taken).hasContent("old");
    }

    @Test
    void eachCallWarnsOnceOfAPrefixThatNoPathCanHave() throws Exception {
        try (CapturedLog log = new CapturedLog()) {
            for (int round = 0; round < 2; round++) {
                assertThat(files().list("/list/", null, 1)).isEmpty();
                assertThat(files().list("/delimiter/", "/", "", 1)).isEmpty();
                assertThat(files().view("/view/", outside.resolve("view" + round), LONG)
                                .files())
                        .isEmpty();
                try (FollowedViews views = files().follow("/follow/", outside.resolve("views"))) {
                    views.acquire(LONG).close();
                }
                assertThat(files().deleted("/deleted/")).isEmpty();
                assertThat(files().versions("/versions/")).isEmpty();
                files().unregistered("/unregistered/", path -> {});
                files().registerTreeAsync("/tree/", Attributes.NONE).get(LONG.toSeconds(), TimeUnit.SECONDS);
            }

            for (String call :
                    List.of("list", "delimiter", "view", "follow", "deleted", "versions", "unregistered", "tree")) {
                assertThat(log.warnings())
                        .filteredOn(line -> line.contains("'/" + call + "/'"))
                        .singleElement()
                        .asString()
                        .contains("a prefix that no path can have");
            }
        }
    }

    @Test
    void aChannelIsReadToItsEnd() throws Exception {
        byte[] bytes = new byte[3 << 20];
        FileEntry entry = files().put(
                        FilePath.of("channel"), Channels.newChannel(new ByteArrayInputStream(bytes)), Attributes.NONE);

        assertThat(entry.sizeBytes()).isEqualTo(bytes.length);
        try (OpenFile file = files().open(entry.path())) {
            assertThat(file.digests().whole()).isEqualTo(entry.sha256());
            assertThat(file.read(ByteBuffer.allocate(10), bytes.length - 4)).isEqualTo(4);
            assertThat(file.read(ByteBuffer.allocate(10), bytes.length)).isEqualTo(-1);
        }
    }

    @Test
    void theSameContentKeepsItsVersionAndNewAttributesAreTaken() throws Exception {
        FileEntry first = put("same/a", "text");
        FileEntry again = put("same/a", "text");
        FileEntry hot = files().put(FilePath.of("same/a"), source("text"), HOT);

        assertThat(again.version()).isEqualTo(first.version());
        assertThat(hot.version()).isEqualTo(first.version());
        assertThat(hot.lsn()).isNotEqualTo(first.lsn());
        assertThat(hot.attributes()).isEqualTo(HOT);
    }

    private interface Step {
        FileChange addTo(FileChange change, FileEntry present) throws Exception;
    }

    /** Commits a step that puts {@code present}, in a later millisecond than its creation. */
    private FileEntry later(FileEntry present, Step step) throws Exception {
        soon().until(() -> System.currentTimeMillis() > present.createdAt().toEpochMilli());
        try (FileChange change = files().change()) {
            return step.addTo(change, present).commit().get(0);
        }
    }

    @Test
    void aPutOfTheSameBytesRenewsTheFile() throws Exception {
        FileEntry twin = put("renew/twin", "text");
        FileEntry first = put("renew/a", "text");
        FilePath path = first.path();
        List<Step> steps = List.of(
                (change, present) -> change.put(path, source("text"), Attributes.NONE),
                (change, present) -> change.register(path, Attributes.NONE),
                (change, present) -> change.copy(twin, path, Attributes.NONE),
                (change, present) -> change.concatenate(path, List.of(twin), Attributes.NONE),
                (change, present) -> change.put(path, source("text"), HOT));
        FileEntry before = first;
        for (Step step : steps) {
            FileEntry after = later(before, step);

            assertThat(after.createdAt()).isAfter(before.createdAt());
            assertThat(after.lsn()).isGreaterThan(before.lsn());
            assertThat(after.contentLsn()).isEqualTo(first.contentLsn());
            assertThat(files().get(path)).isEqualTo(after);
            before = after;
        }
        try (FileChange expiry = files().change()) {
            expiry.delete(path).expect(path, first);
            assertThatThrownBy(expiry::commit).isInstanceOf(ChangeRefusedException.class);
        }
        assertThat(files().deleted("renew/")).isEmpty();
    }

    @Test
    void aMoveOverEqualBytesLeavesTheLaterCreationTime() throws Exception {
        FileEntry older = put("moved-over/older", "text");
        FileEntry target = later(older, (change, _) -> change.put(FilePath.of("moved-over/a"), source("text")));
        FileEntry fresh = later(target, (change, _) -> change.put(FilePath.of("moved-over/fresh"), source("text")));

        FileEntry moved = later(fresh, (change, _) -> change.move(fresh, target.path()));

        assertThat(moved.createdAt()).isEqualTo(fresh.createdAt());
        assertThat(moved.contentLsn()).isEqualTo(target.contentLsn());
        try (FileChange expiry = files().change()) {
            expiry.delete(target.path()).expect(target.path(), target);
            assertThatThrownBy(expiry::commit).isInstanceOf(ChangeRefusedException.class);
        }
        assertThat(later(moved, (change, _) -> change.move(older, target.path()))
                        .createdAt())
                .isEqualTo(fresh.createdAt());
    }

    @Test
    void aRestoreAndAMoveOrCopyOntoItsSourceRenewNothing() throws Exception {
        FileEntry first = put("unrenewed/a", "text");
        FilePath path = first.path();

        assertThat(later(first, (change, present) -> change.copy(first, path, Attributes.NONE)))
                .isEqualTo(first);
        assertThat(later(first, (change, present) -> change.move(first, path))).isEqualTo(first);
        try (ReadableByteChannel copy = Files.newByteChannel(source("text"))) {
            assertThat(later(first, (change, present) -> change.restore(first, copy)))
                    .isEqualTo(first);
        }
    }

    @Test
    void aRenewedFileIsMovedWithoutTheTrash() throws Exception {
        FileEntry first = put("renewed-move/a", "text");
        FileEntry renewed = later(first, (change, present) -> change.register(first.path(), Attributes.NONE));

        FileEntry moved = later(renewed, (change, present) -> change.move(present, FilePath.of("renewed-move/b")));
        files().delete(moved.path());

        assertThat(moved.createdAt()).isEqualTo(renewed.createdAt());
        soon().untilAsserted(() -> assertThat(files().deleted("renewed-move/"))
                .extracting(file -> file.entry().path())
                .containsExactly(moved.path()));
    }

    @Test
    void anOpenFileKeepsItsContentWhenItsPathIsReplacedAndDeleted() throws Exception {
        FileEntry old = put("open/a", "old");
        try (OpenFile file = files().open(old.path())) {
            assertThat(put("open/a", "new").contentLsn().isAfter(old.contentLsn()))
                    .isTrue();
            assertThat(text("open/a")).isEqualTo("new");
            assertThat(files().verify(old, 0)).isEqualTo(Verified.REPLACED);
            assertThat(files().delete(old.path())).isTrue();

            assertThat(read(file)).isEqualTo("old");
        }
        assertThat(files().delete(old.path())).isFalse();
        assertThat(files().get(old.path())).isNull();
        assertThatThrownBy(() -> files().open(old.path())).isInstanceOf(FileNotRegisteredException.class);
    }

    @Test
    void anOpenFileKnowsItsEntry() throws Exception {
        FilePath path = FilePath.of("current/a");
        assertThatThrownBy(() -> files().openCurrent(path, LONG)).isInstanceOf(FileNotRegisteredException.class);
        FileEntry old = put("current/a", "old");
        FileEntry next = files().put(path, source("new"), HOT);

        try (OpenFile current = files().openCurrent(path, LONG);
                OpenFile byPath = files().open(path);
                OpenFile byEntry = files().open(old)) {
            assertThat(read(current)).isEqualTo("new");
            assertThat(List.of(current.entry(), byPath.entry(), byEntry.entry()))
                    .containsExactly(next, next, old);
        }
    }

    @Test
    void aStreamHasExactlyItsRangeAndClosesItsFile() throws Exception {
        try (OpenFile file = files().open(put("stream/a", "0123456789"))) {
            assertThat(file.newInputStream().readAllBytes()).asString().isEqualTo("0123456789");
            assertThat(file.newInputStream(10, 0).read()).isEqualTo(-1);
            for (long[] range : new long[][] {{-1, 1}, {0, -1}, {0, 11}, {11, 0}, {1, Long.MAX_VALUE}}) {
                assertThatThrownBy(() -> file.newInputStream(range[0], range[1]))
                        .isInstanceOf(IllegalArgumentException.class)
                        .hasMessageContaining("the 10 bytes of stream/a");
            }
            InputStream range = file.newInputStream(2, 5);
            assertThat(range.read()).isEqualTo('2');
            assertThat(range.skip(1)).isOne();
            assertThat(range.readAllBytes()).asString().isEqualTo("456");
            assertThat(range.skip(1)).isZero();

            range.close();

            assertThatThrownBy(file.newInputStream()::read).isInstanceOf(IOException.class);
        }
    }

    @Test
    void aChannelSeeksReadsAndClosesItsFile() throws Exception {
        try (OpenFile file = files().open(put("seekable/a", "0123456789"))) {
            SeekableByteChannel channel = file.newChannel();
            ByteBuffer bytes = ByteBuffer.allocate(4);
            assertThat(channel.size()).isEqualTo(10);
            assertThat(channel.position(8).read(bytes)).isEqualTo(2);
            assertThat(channel.read(bytes)).isEqualTo(-1);
            assertThat(channel.position(3).read(bytes)).isEqualTo(2);
            assertThat(bytes.array()).asString().isEqualTo("8934");
            assertThat(channel.position()).isEqualTo(5);
            assertThat(channel.position(99).read(bytes.clear())).isEqualTo(-1);
            assertThatThrownBy(() -> channel.position(-1)).isInstanceOf(IllegalArgumentException.class);
            assertThatThrownBy(() -> channel.write(bytes)).isInstanceOf(NonWritableChannelException.class);
            assertThatThrownBy(() -> channel.truncate(0)).isInstanceOf(NonWritableChannelException.class);

            channel.close();

            assertThat(channel.isOpen()).isFalse();
            assertThatThrownBy(() -> channel.read(bytes)).isInstanceOf(ClosedChannelException.class);
            assertThatThrownBy(() -> file.read(bytes, 0)).isInstanceOf(StorageException.class);
        }
    }

    @Test
    void anExpectedFileThatTheChangeDoesNotTouchIsAFence() throws Exception {
        FileEntry token = put("fence/token", "n1");
        FileEntry written;
        try (FileChange change = files().change()) {
            change.expect(token.path(), token).expect(FilePath.of("fence/stop"), null);
            List<FileEntry> entries =
                    change.put(FilePath.of("fence/a"), source("first")).commit();
            written = files().get(FilePath.of("fence/a"));
            assertThat(entries).containsExactly(written);
        }
        assertThat(files().list("fence/", null, 10)).containsExactly(written, token);

        FileEntry taken = put("fence/token", "n2");
        FileEntry stop = put("fence/stop", "");
        assertFenced(written, change -> change.expect(token.path(), token), taken);
        assertFenced(written, change -> change.expect(stop.path(), null), stop);
        files().delete(taken.path());
        assertFenced(written, change -> change.expect(taken.path(), taken));
        assertThat(files().list("fence/", null, 10)).containsExactly(written, stop);
    }

    private void assertFenced(FileEntry victim, Consumer<FileChange> fence, FileEntry... winners) {
        try (FileChange change = files().change()) {
            fence.accept(change.delete(victim.path()));
            ChangeRefusedException refused = catchThrowableOfType(ChangeRefusedException.class, change::commit);
            assertThat(refused.reason()).isEqualTo(ChangeRefusedException.Reason.CONFLICT);
            assertThat(refused.present().values()).hasSize(1 + winners.length).contains(victim);
            assertThat(refused.present().values()).containsAll(List.of(winners));
        }
    }

    @Test
    void aFenceComparesOnlyTheLogPositionAndNeverRegistersTheExpectedEntry() throws Exception {
        FileEntry token = put("rebuilt/token", "n1");
        FileEntry rebuilt = new FileEntry(
                token.path(),
                Sha256.OF_EMPTY,
                0,
                token.originNodeId(),
                Instant.EPOCH,
                HOT,
                token.contentLsn(),
                token.lsn());
        try (FileChange change = files().change()) {
            change.put(FilePath.of("rebuilt/a"), source("text")).expect(token.path(), rebuilt);
            assertThat(change.commit()).hasSize(1);
        }
        assertThat(files().get(token.path())).isEqualTo(token);
    }

    @Test
    void aConflictNamesThePositionOfAWinnerWithTheSameBytes() throws Exception {
        FileEntry token = put("winner/token", "");
        FileEntry winner = later(token, (change, present) -> change.copy(token, token.path(), HOT));
        try (FileChange change = files().change()) {
            assertThatThrownBy(change.copy(token, token.path(), Attributes.NONE)::commit)
                    .hasMessageContaining("was last written at " + winner.lsn());
        }
    }

    @Test
    void aChangeTakesEffectAsAWholeOrNotAtAll() throws Exception {
        FileEntry one = put("change/1", "1");
        FileEntry stale = put("change/2", "2");
        FileEntry two = put("change/2", "two");

        try (FileChange change = files().change()) {
            change.put(FilePath.of("change/merged"), source("1two"), Attributes.NONE);
            change.delete(one.path()).delete(two.path()).expect(two.path(), stale);
            ChangeRefusedException refused = catchThrowableOfType(ChangeRefusedException.class, change::commit);
            assertThat(refused.reason()).isEqualTo(ChangeRefusedException.Reason.CONFLICT);
            assertThat(refused.present()).containsOnly(Map.entry(one.path(), one), Map.entry(two.path(), two));
        }
        assertThat(files().list("change/", null, 10)).containsExactly(one, two);

        long before = files().lastSwitch();
        try (FileChange change = files().change()) {
            change.put(FilePath.of("change/merged"), source("1two"), Attributes.NONE);
            change.delete(one.path()).delete(two.path()).expect(two.path(), two);
            List<FileEntry> merged = change.commitAsync().get(30, TimeUnit.SECONDS);
            assertThat(files().list("change/", null, 10)).containsExactlyElementsOf(merged);
        }
        assertThat(files().lastSwitch()).isNotEqualTo(before);
    }

    @Test
    void aPathIsAFileOrADirectory() throws Exception {
        FileEntry file = put("either/a", "text");

        assertThatThrownBy(() -> put("either/a/b", "text"))
                .hasMessageContaining("either/a/b")
                .isInstanceOfSatisfying(
                        ChangeRefusedException.class,
                        refused -> assertThat(refused.reason()).isEqualTo(ChangeRefusedException.Reason.CONFLICT));
        assertThatThrownBy(() -> put("either", "text")).isInstanceOf(ChangeRefusedException.class);
        try (FileChange change = files().change()) {
            change.put(FilePath.of("either/a/b"), source("text"), Attributes.NONE)
                    .delete(file.path());
            assertThat(change.commit()).hasSize(1);
        }
    }

    @Test
    void aDeletedFileIsRestoredWithItsAttributesAndItsTime() throws Exception {
        FileEntry entry = files().put(FilePath.of("restore/a"), source("text"), HOT);
        assertThat(files().deleted("restore/")).isEmpty();
        assertThat(files().deleteAsync(entry.path()).get(30, TimeUnit.SECONDS)).isTrue();
        // A node that has applied the delete removes the file a moment later.
        await().atMost(Duration.ofSeconds(30))
                .until(() -> !files().deleted("restore/").isEmpty());
        DeletedFile deleted = files().deleted("restore/").get(0);
        assertThat(deleted.entry()).isEqualTo(entry);

        try (FileChange change = files().change().restore(deleted)) {
            FileEntry restored = change.commit().get(0);
            assertThat(restored.attributes()).isEqualTo(HOT);
            assertThat(restored.createdAt()).isEqualTo(entry.createdAt());
        }
        assertThat(text("restore/a")).isEqualTo("text");
        assertThat(files().deleted("restore/")).isEmpty();
    }

    @Test
    void aCopyIsRestoredWithItsAttributesAndItsTimeIfItIsWhole() throws Exception {
        FileEntry entry = files().put(FilePath.of("copy/a"), source("text"), HOT);
        assertThat(files().deleteAsync(entry.path()).get(30, TimeUnit.SECONDS)).isTrue();

        try (FileChange change = files().change()) {
            try (ReadableByteChannel other = Files.newByteChannel(source("TEXT"))) {
                assertThatThrownBy(() -> change.restore(entry, other))
                        .isInstanceOfSatisfying(
                                StorageException.class,
                                e -> assertThat(e.kind()).isEqualTo(StorageException.Kind.CHANGED));
            }
            try (ReadableByteChannel copy = Files.newByteChannel(source("text"))) {
                change.restore(entry, copy);
            }
            FileEntry restored = change.commit().get(0);
            assertThat(restored.attributes()).isEqualTo(HOT);
            assertThat(restored.createdAt()).isEqualTo(entry.createdAt());
        }
        assertThat(text("copy/a")).isEqualTo("text");
    }

    @Test
    void mistakesInAChangeAreToldAtOnce() throws Exception {
        FilePath path = FilePath.of("mistake/a");
        FileChange change = files().change().delete(path);

        assertThatThrownBy(() -> change.put(path, source("text"), Attributes.NONE))
                .isInstanceOf(IllegalArgumentException.class);
        assertThatThrownBy(() -> change.copies(0)).isInstanceOf(IllegalArgumentException.class);
        change.close();
        assertThatThrownBy(change::commit).isInstanceOf(IllegalStateException.class);
        assertThatThrownBy(() -> change.delete(FilePath.of("mistake/c"))).isInstanceOf(IllegalStateException.class);
    }

    @Test
    void theWritesOfAPathTakeEffectInTheOrderOfTheirCalls() throws Exception {
        Path large = Files.write(outside.resolve("large"), new byte[2 << 20]);
        List<FilePath> paths = Stream.of("turns/a", "turns/b", "turns/c", "turns/d")
                .map(FilePath::of)
                .toList();

        CompletableFuture<FileEntry> first = files().putAsync(paths.get(0), large, HOT);
        CompletableFuture<Boolean> deleted = files().deleteAsync(paths.get(0));
        CompletableFuture<FileEntry> second = files().putAsync(paths.get(1), large, HOT);
        assertThat(files().delete(paths.get(1))).isTrue();
        CompletableFuture<FileEntry> third = files().putAsync(paths.get(2), large, HOT);
        FileEntry blocking = put("turns/c", "blocking");
        CompletableFuture<FileEntry> fourth = files().putAsync(paths.get(3), large, HOT);
        CompletableFuture<?> change = files().change().delete(paths.get(3)).commitAsync();

        assertThat(CompletableFuture.allOf(first, second, third, fourth, change))
                .succeedsWithin(LONG);
        assertThat(deleted).succeedsWithin(LONG).isEqualTo(true);
        assertThat(files().list("turns/", null, 10)).containsExactly(blocking);
    }

    @Test
    void aCallbackMayWaitForAWriteThatFollowsOthersOfItsPath() throws Exception {
        FilePath path = FilePath.of("callback-order/a");
        Path source = source("text");
        CompletableFuture<FileEntry> first = files().putAsync(path, source, HOT);
        var _ = files().putAsync(path, source, Attributes.NONE);

        assertThat(first.thenApply(entry -> files().deleteAsync(path).join()))
                .succeedsWithin(LONG)
                .isEqualTo(true);
        assertThat(files().get(path)).isNull();
    }

    @Test
    void aPutStoresTheSourceOfItsCallOrFails() throws Exception {
        List<CompletableFuture<FileEntry>> puts = new ArrayList<>();
        for (int i = 100; i < 130; i++) {
            puts.add(files().putAsync(FilePath.of("reused/" + i), source("" + i), HOT));
        }

        for (CompletableFuture<FileEntry> put : puts) {
            try {
                String path = put.get(LONG.toSeconds(), TimeUnit.SECONDS).path().value();
                assertThat("reused/" + text(path)).isEqualTo(path);
            } catch (ExecutionException e) {
                assertThat(((StorageException) e.getCause()).kind()).isEqualTo(StorageException.Kind.CHANGED);
            }
        }
        assertThat(text("reused/129")).isEqualTo("129");
    }

    @Test
    void aSourceThatDoesNotExistFails() {
        Path none = outside.resolve("none");

        assertThatThrownBy(() -> files().put(FilePath.of("none"), none, Attributes.NONE))
                .isInstanceOf(NoSuchFileException.class);
        assertThat(files().putAsync(FilePath.of("none"), none, Attributes.NONE))
                .failsWithin(Duration.ofSeconds(30))
                .withThrowableOfType(ExecutionException.class)
                .withCauseInstanceOf(NoSuchFileException.class);
        assertThat(files().get(FilePath.of("none"))).isNull();
    }

    /** The jar's directory is moved away, because root could write to a read-only one. */
    @Test
    void aSourceInAJarNeedsNoWritableDirectory() throws Exception {
        Path directory = Files.createDirectory(outside.resolve("lib"));
        Path jar = directory.resolve("a.jar");
        String content = "in a jar ".repeat(10_000);
        try (FileSystem zip = FileSystems.newFileSystem(jar, Map.of("create", "true"))) {
            Files.writeString(zip.getPath("a"), content);
        }

        try (FileSystem zip = FileSystems.newFileSystem(jar)) {
            Path away = Files.move(directory, outside.resolve("away"));
            try {
                files().put(FilePath.of("jar/a"), zip.getPath("a"), Attributes.NONE);
            } finally {
                Files.move(away, directory);
            }
        }

        assertThat(text("jar/a")).isEqualTo(content);
    }

    @Test
    void aSourceMayBeOnAFileSystemWithoutFileChannels() throws Exception {
        Path source = Path.of(URI.create("jrt:/java.base/java/lang/Object.class"));

        FileEntry entry = files().put(FilePath.of("jrt/a"), source, Attributes.NONE);

        assertThat(entry.sha256()).isEqualTo(Sha256.of(Sha256.newDigest().digest(Files.readAllBytes(source))));
    }

    @Test
    void aFileThatDoesNotLieBelowTheStorageRootIsNotRegistered() throws Exception {
        assertThat(files().registerAsync(FilePath.of("placed/a"), Attributes.NONE))
                .failsWithin(Duration.ofSeconds(30))
                .withThrowableOfType(ExecutionException.class)
                .withCauseInstanceOf(StorageException.class);
        assertThat(files().registerTreeAsync("placed/", Attributes.NONE).get(30, TimeUnit.SECONDS))
                .isEqualTo(new FileReplication.TreeResult(0, 0, 0, Map.of()));
        files().unregistered("placed/", path -> {
            throw new AssertionError(path + " does not exist");
        });
    }

    @Test
    void filesAreListedInPages() throws Exception {
        for (String name : List.of("b", "a", "c", "a-")) {
            assertThat(put("list/" + name, name).path().value()).isEqualTo("list/" + name);
        }

        List<FileEntry> first = files().list("list/", null, 2);

        assertThat(first).extracting(entry -> entry.path().value()).containsExactly("list/a", "list/a-");
        assertThat(files().list("list/", first.get(1).path(), 2))
                .extracting(entry -> entry.path().value())
                .containsExactly("list/b", "list/c");
    }

    @Test
    void aViewShowsTheFilesOfItsMoment() throws Exception {
        FileEntry entry = put("view/deep/a", "old");
        Path view = outside.resolve("view");

        assertThat(files().view("view/", view, LONG).files()).containsExactly(entry);
        assertThat(put("view/deep/a", "new")).isNotEqualTo(entry);

        assertThat(view.resolve("view/deep/a")).hasContent("old");
        assertThat(Modes.of(view.resolve("view/deep/a"))).doesNotContain("w");
        assertThatThrownBy(() -> files().view("view/", view, LONG)).isInstanceOf(StorageException.class);
    }

    @Test
    void aViewNamesItsLogIndexAndItsEntries() throws Exception {
        FileEntry entry = put("indexed/a", "old");

        FileReplication.View view = files().view("indexed/", outside.resolve("indexed"), Duration.ofSeconds(30));
        FileEntry later = put("indexed/a", "new");

        assertThat(view.files()).containsExactly(entry);
        assertThat(view.logIndex()).isBetween(entry.lsn().index(), later.lsn().index() - 1);
        assertThat(outside.resolve("indexed/indexed/a")).hasContent("old");
    }

    @Test
    void aViewWithoutFilesHasTheDirectoryOfItsPrefix() throws Exception {
        Path view = outside.resolve("view");

        assertThat(files().view("vacant/deep/", view, LONG).files()).isEmpty();

        assertThat(view.resolve("vacant/deep")).isEmptyDirectory();
    }

    @Test
    void aPrefixThatIsNoValidPathAndASlashGetsNoDirectory() throws Exception {
        for (String prefix : List.of("vacant", "vacant/de", "/", "/vacant/", "vacant//", "../vacant/")) {
            Path parent = Files.createTempDirectory(outside, "views");

            assertThat(files().view(prefix, parent.resolve("view"), LONG).files())
                    .isEmpty();

            assertThat(list(parent)).as(prefix).containsExactly(parent.resolve("view"));
            assertThat(parent.resolve("view")).as(prefix).isEmptyDirectory();
        }
    }

    /** The rounds make a node reuse the directories of views with and without files. */
    @Test
    void aFollowedViewHasTheDirectoryOfItsPrefixBeforeTheFirstFileAndAfterTheLast() throws Exception {
        try (FollowedViews views = files().follow("emptied/deep/", outside.resolve("views"))) {
            for (int round = 0; round < 3; round++) {
                try (Lease lease = views.acquireCurrent(LONG)) {
                    assertThat(lease.directory().resolve("emptied/deep")).isEmptyDirectory();
                }
                FileEntry entry = put("emptied/deep/" + round + "/a", "text");
                awaitView(views, entry.path().value(), "text");
                files().delete(entry.path());
            }
        }
    }

    @Test
    void awaitingAFileEndsWithItsPutOrInTime() throws Exception {
        CompletableFuture<FileEntry> awaited = files().awaitLocal(FilePath.of("await/a"), Duration.ofSeconds(30));
        FileEntry entry = put("await/a", "text");

        assertThat(awaited.get(30, TimeUnit.SECONDS)).isEqualTo(entry);
        assertThat(files().awaitCurrent()).succeedsWithin(Duration.ofSeconds(30));
        assertThat(files().awaitLocal(FilePath.of("await/none"), Duration.ofMillis(1)))
                .failsWithin(Duration.ofSeconds(30))
                .withThrowableOfType(ExecutionException.class)
                .withCauseInstanceOf(TimeoutException.class);
    }

    private List<String> texts(String prefix) throws Exception {
        List<String> texts = new ArrayList<>();
        for (FileEntry entry : files().list(prefix, null, 100)) {
            texts.add(entry.path().value().substring(prefix.length()) + "="
                    + text(entry.path().value()));
        }
        return texts;
    }

    @Test
    void aCopyHasItsOwnAttributesAndOutlivesItsSource() throws Exception {
        FileEntry source = put("copy/a", "text");
        try (FileChange change = files().change()) {
            change.copy(source, FilePath.of("copy/b"), HOT);
            put("copy/a", "newer");
            assertThat(change.commit().get(0).attributes()).isEqualTo(HOT);
        }
        try (FileChange change = files().change()) {
            change.copy(source, FilePath.of("copy/c"), Attributes.NONE).commit();
        }
        assertThat(texts("copy/")).containsExactly("a=newer", "b=text", "c=text");
    }

    @Test
    void aCopyOntoItselfChangesTheAttributesButUndoesNoPut() throws Exception {
        FileEntry first = put("itself/a", "text");
        FileEntry hot;
        try (FileChange change = files().change()) {
            hot = change.copy(first, first.path(), HOT).commit().get(0);
        }
        assertThat(hot.version()).isEqualTo(first.version());
        assertThat(hot.attributes()).isEqualTo(HOT);

        try (FileChange change = files().change()) {
            change.copy(hot, hot.path(), Attributes.NONE);
            put("itself/a", "newer");
            assertThatThrownBy(change::commit).isInstanceOf(ChangeRefusedException.class);
        }
        assertThat(text("itself/a")).isEqualTo("newer");
    }

    @Test
    void aMoveKeepsAttributesAndCreationTimeAndMayGoBelowItsSource() throws Exception {
        FileEntry source = files().put(FilePath.of("move/a"), source("text"), HOT);
        try (FileChange change = files().change()) {
            FileEntry moved =
                    change.move(source, FilePath.of("move/a/b")).commit().get(0);
            assertThat(moved.attributes()).isEqualTo(HOT);
            assertThat(moved.createdAt()).isEqualTo(source.createdAt());
        }
        assertThat(texts("move/")).containsExactly("a/b=text");
    }

    @Test
    void movesOfOneChangeMaySwapAndFormChains() throws Exception {
        FileEntry a = put("swap/a", "A");
        FileEntry b = put("swap/b", "B");
        FileEntry one = put("swap/1", "one");
        FileEntry two = put("swap/2", "two");
        try (FileChange change = files().change()) {
            change.move(a, b.path()).move(b, a.path());
            change.move(one, two.path()).move(two, FilePath.of("swap/3"));
            assertThatThrownBy(() -> change.move(one, FilePath.of("swap/4"))).hasMessageContaining("swap/1 twice");
            change.commit();
        }
        assertThat(texts("swap/")).containsExactly("2=one", "3=two", "a=B", "b=A");
    }

    @Test
    void aMoveConflictsIfItsSourceWasReplaced() throws Exception {
        FileEntry source = put("late/a", "old");
        try (FileChange change = files().change()) {
            change.move(source, FilePath.of("late/b"));
            put("late/a", "new");
            assertThat(catchThrowableOfType(ChangeRefusedException.class, change::commit)
                            .reason())
                    .isEqualTo(ChangeRefusedException.Reason.CONFLICT);
        }
        assertThat(texts("late/")).containsExactly("a=new");
    }

    @Test
    void aSourceWhoseBytesAreGoneIsAConflict() throws Exception {
        FileEntry other = put("gone/a", "never at gone/b");
        FileEntry gone = at("gone/b", other);
        try (FileChange change = files().change()) {
            assertThatThrownBy(() -> change.copy(gone, FilePath.of("gone/c"), HOT))
                    .isInstanceOf(ChangeRefusedException.class)
                    .hasMessageContaining("gone/b");
        }
    }

    @Test
    void partsAreConcatenatedAndAttributesCanFollowTheBytes() throws Exception {
        FileEntry one = put("parts/1", "one,");
        FileEntry two = put("parts/2", "two,");
        FileEntry empty = put("parts/3", "");
        FilePath all = FilePath.of("parts/all");
        try (FileChange change = files().change()) {
            assertThatThrownBy(() -> change.attributes(all, HOT)).hasMessageContaining("does not put parts/all");
            assertThatThrownBy(() -> change.concatenate(all, Collections.nCopies(10_001, one), HOT))
                    .hasMessageContaining("10001 parts");
            change.concatenate(all, List.of(two, empty, one, two), Attributes.NONE)
                    .attributes(all, HOT);
            change.delete(one.path()).delete(empty.path());
            assertThat(change.commit().get(0).attributes()).isEqualTo(HOT);
        }
        assertThat(texts("parts/")).containsExactly("2=two,", "all=two,one,two,");
    }

    @Test
    void aReplacedVersionCanBeRestored() throws Exception {
        put("versions/a", "good");
        FileEntry good = files().put(FilePath.of("versions/a"), source("good"), HOT);
        FileEntry mistake = put("versions/a", "mistake");
        await().untilAsserted(() -> assertThat(files().versions("versions/"))
                .extracting(DeletedFile::entry)
                .usingRecursiveFieldByFieldElementComparatorIgnoringFields(
                        "at") // lsn(), which the trash does not store
                .containsExactly(good));
        assertThat(files().deleted("versions/")).isEmpty();

        try (FileChange change = files().change()) {
            change.restore(files().versions("versions/").get(0)).expect(good.path(), mistake);
            assertThat(change.commit().get(0).attributes()).isEqualTo(HOT);
        }
        assertThat(text("versions/a")).isEqualTo("good");
        await().untilAsserted(() -> assertThat(files().versions("versions/"))
                .extracting(DeletedFile::entry)
                .containsExactly(mistake));
    }

    @Test
    void emptyingTheTrashDestroysTheVersionsOfOnePathOnly() throws Exception {
        for (String path : List.of("empty/shop/a", "empty/shop/b", "empty/shop-archive/a")) {
            put(path, "old");
        }
        FileEntry leaked = files().get(FilePath.of("empty/shop/a"));
        put("empty/shop/b", "newer");
        files().delete(FilePath.of("empty/shop-archive/a"));
        files().delete(leaked.path());
        for (String all : List.of("", "/", "empty//")) {
            assertThatThrownBy(() -> files().emptyTrash(all)).isInstanceOf(InvalidFilePathException.class);
        }

        assertThat(files().emptyTrash("empty/shop"))
                .isNotEmpty()
                .allSatisfy(member -> assertThat(member)
                        .isEqualTo(new EmptiedTrash(member.member(), EmptiedTrash.Outcome.EMPTIED, "", 2, 6, 0)));

        assertThat(files().versions("empty/"))
                .extracting(file -> file.entry().path().value())
                .containsExactly("empty/shop-archive/a");
        assertThatThrownBy(() -> files().open(leaked)).isInstanceOf(FileNotLocalException.class);
        assertThat(text("empty/shop/b")).isEqualTo("newer");

        assertThat(files().emptyTrash()).allMatch(EmptiedTrash::isComplete);
        assertThat(files().versions("")).isEmpty();
    }

    @Test
    void hiddenFilesAreListedOnlyWithTheirPrefix() throws Exception {
        String hidden = FilePath.HIDDEN_PREFIX;
        FileEntry part = put(hidden + "part", "bytes");
        put(hidden + "gone", "other bytes");
        files().delete(FilePath.of(hidden + "gone"));
        files().delete(put(".s3-markers/shop/_", "").path());
        FileEntry shown = put(".shown", "bytes");
        files().delete(put(".gone", "bytes").path());
        await().until(() -> !files().deleted(".").isEmpty());

        assertThat(files().list(".", null, 10)).containsExactly(shown);
        assertThat(files().list(".", "/", "", 10)).containsExactly(shown);
        assertThat(files().view(".", outside.resolve("view"), Duration.ofSeconds(30))
                        .files())
                .containsExactly(shown);
        assertThat(files().deleted(".")).hasSize(1);
        assertThat(files().deleted(hidden)).isEmpty();
        assertThat(files().list(hidden, null, 10)).containsExactly(part);
        try (OpenFile file = files().open(part)) {
            assertThat(read(file)).isEqualTo("bytes");
        }
    }

    @Test
    void aListingWithADelimiterHasOneFileOfEachDirectory() throws Exception {
        FileEntry first = put("tree/1", "x");
        FileEntry directory = put("tree/b/1", "x");
        put("tree/b/2", "x");
        FileEntry last = put("tree/c", "x");

        assertThat(files().list("tree/", "/", "", 10)).containsExactly(first, directory, last);
        assertThat(files().list("tree/", "/", "tree/b/", 10)).containsExactly(last);
    }

    // Events.

    private void awaitEvents(String prefix, String... lines) {
        soon().untilAsserted(() -> assertThat(heard().below(prefix)).containsExactly(lines));
    }

    @Test
    void theFirstEventSaysThatTheNodeIsReady() {
        soon().untilAsserted(() -> assertThat(heard().below("")).first().isEqualTo("ready true"));
    }

    @Test
    void aChangeIsOneEventAfterThoseOfItsFiles() throws Exception {
        try (FileChange change = files().change()) {
            change.put(FilePath.of("event/1"), source("1"), HOT).put(FilePath.of("event/2"), source("2"), HOT);
            change.commit();
        }
        try (FileChange change = files().change()) {
            change.put(FilePath.of("event/2"), source("two"), HOT).put(FilePath.of("event/3"), source("3"), HOT);
            change.delete(FilePath.of("event/1")).delete(FilePath.of("event/never"));
            change.commit();
        }
        try (FileChange change = files().change()) {
            change.delete(FilePath.of("event/2")).delete(FilePath.of("event/3")).commit();
        }

        awaitEvents(
                "event/",
                "published event/1",
                "published event/2",
                "switched +[event/1, event/2] -[]",
                "removed event/1",
                "replaced event/2 of 1 bytes",
                "published event/3",
                "switched +[event/2, event/3] -[event/1]",
                "removed event/2",
                "removed event/3",
                "switched +[] -[event/2, event/3]");
    }

    @Test
    void changesWithoutAVisibleEffectOnTheDiskCauseNoEvent() throws Exception {
        FileEntry entry = put("quiet/a", "text");
        put("quiet/a", "text");
        files().put(entry.path(), source("text"), HOT);
        assertThatThrownBy(() -> put("quiet/a/b", "text")).isInstanceOf(ChangeRefusedException.class);
        FileEntry hidden = put(FilePath.HIDDEN_PREFIX + "quiet/part", "text");
        try (FileChange change = files().change()) {
            change.move(hidden, FilePath.of("quiet/b")).commit();
        }

        awaitEvents(
                "quiet/",
                "published quiet/a",
                "switched +[quiet/a] -[]",
                "published quiet/b",
                "switched +[quiet/b] -[]");
    }

    @Test
    void anEventMayReadPutAndThrow() throws Exception {
        heard().onSwitch = published -> {
            if (published.size() == 1 && published.get(0).path().value().equals("again/a")) {
                unchecked(() -> put("again/b", text("again/a")));
                throw new IllegalStateException("a bug of the application");
            }
        };
        try {
            put("again/a", "text");
            awaitEvents(
                    "again/",
                    "published again/a",
                    "switched +[again/a] -[]",
                    "published again/b",
                    "switched +[again/b] -[]");
        } finally {
            heard().onSwitch = published -> {};
        }
    }

    private static <T> T unchecked(Callable<T> call) {
        try {
            return call.call();
        } catch (Exception e) {
            throw new AssertionError(e);
        }
    }

    // Followed views.

    static void awaitView(FollowedViews views, String path, String text) {
        soon().untilAsserted(() -> {
            try (Lease lease = views.acquire(LONG)) {
                assertThat(lease.directory().resolve(path)).hasContent(text);
            }
        });
    }

    private static List<Path> list(Path directory) throws IOException {
        try (Stream<Path> all = Files.list(directory)) {
            return all.toList();
        }
    }

    @Test
    void aFollowedViewStaysUntilItIsReplacedAndReleased() throws Exception {
        FileEntry old = put("follow/a", "old");
        Path directory = outside.resolve("deep/views");
        FollowedViews views = files().follow("follow/", directory);
        Lease first = views.acquire(LONG);
        views.acquire(LONG).close();
        assertThat(first.view().files()).containsExactly(old);

        FileEntry next = put("follow/a", "new");
        awaitView(views, "follow/a", "new");
        assertThat(first.directory().resolve("follow/a")).hasContent("old");
        first.close();
        soon().until(() -> Files.notExists(first.directory()));

        Lease last = views.acquire(Duration.ZERO);
        assertThat(last.view().logIndex()).isGreaterThanOrEqualTo(next.lsn().index());
        views.close();
        views.close();
        assertThatIllegalStateException().isThrownBy(() -> views.acquire(LONG));
        assertThat(last.directory().resolve("follow/a")).hasContent("new");
        last.close();
        assertThat(list(directory)).isEmpty();
    }

    private static List<FileEntry> currentFiles(FollowedViews views) throws Exception {
        try (Lease lease = views.acquireCurrent(LONG)) {
            return lease.view().files();
        }
    }

    @Test
    void aCurrentViewHasEveryEarlierCommit() throws Exception {
        FollowedViews views = files().follow("own/", outside.resolve("views"));
        try (views) {
            assertThat(currentFiles(views)).isEmpty();
            for (int i = 0; i < 5; i++) {
                FileEntry entry = put("own/a", "text " + i);
                assertThat(currentFiles(views)).containsExactly(entry);
                put("not-own/a", "text " + i);
                assertThat(currentFiles(views)).containsExactly(entry);
                files().delete(entry.path());
                assertThat(currentFiles(views)).isEmpty();
            }
        }
        assertThatIllegalStateException().isThrownBy(() -> views.acquireCurrent(LONG));
    }

    @Test
    void anOpenFileOutlivesItsLease() throws Exception {
        put("outlives/a", "old");
        try (FollowedViews views = files().follow("outlives/", outside.resolve("views"))) {
            Lease lease = views.acquireCurrent(LONG);
            try (var open = Files.newInputStream(lease.directory().resolve("outlives/a"))) {
                lease.close();
                for (String text : List.of("new", "newer", "newest")) {
                    FileEntry entry = put("outlives/a", text);
                    assertThat(currentFiles(views)).containsExactly(entry);
                }

                assertThat(lease.directory()).doesNotExist();
                assertThat(open).hasContent("old");
            }
        }
    }

    @Test
    void aCallbackHearsOfEachViewButNotOfOtherPrefixes() throws Exception {
        List<List<FileEntry>> seen = new CopyOnWriteArrayList<>();
        try (FollowedViews views = files().follow("called/", outside.resolve("views"))) {
            views.onNewView(() -> {
                try (Lease lease = unchecked(() -> views.acquire(Duration.ZERO))) {
                    seen.add(lease.view().files());
                }
            });
            soon().until(() -> seen.size() == 1);
            put("uncalled/a", "text");
            FileEntry entry = put("called/a", "text");
            soon().until(() -> seen.size() == 2);
            FileEntry renewed = put("called/a", "text");
            soon().until(() -> seen.size() == 3);
            FileEntry hot = files().put(entry.path(), source("text"), HOT);
            soon().until(() -> seen.size() == 4);
            files().delete(entry.path());

            soon().untilAsserted(() -> assertThat(seen)
                    .containsExactly(List.of(), List.of(entry), List.of(renewed), List.of(hot), List.of()));
        }
    }

    @Test
    void twoFollowersShareADirectoryWithOtherFiles() throws Exception {
        Path directory = Files.createDirectory(outside.resolve("views"));
        Path foreign = Files.createDirectory(directory.resolve("view-1"));
        put("shared/a", "text");
        try (FollowedViews one = files().follow("shared/", directory)) {
            awaitView(one, "shared/a", "text");
            try (FollowedViews two = files().follow("shared/a", directory)) {
                awaitView(two, "shared/a", "text");
            }
            awaitView(one, "shared/a", "text");
        }
        assertThat(list(directory)).containsExactly(foreign);
    }

    @Test
    void aViewNeedsAPlace() throws Exception {
        assertThatThrownBy(() -> files().view("place/", outside.resolve("no/view"), LONG))
                .isInstanceOf(StorageException.class)
                .hasMessageEndingWith("no does not exist: create this directory first");
        assertThatThrownBy(() -> files().view("place/", outside, LONG))
                .isInstanceOf(StorageException.class)
                .hasMessageEndingWith("exists already: a view needs a new directory");
        assertThatThrownBy(() -> files().follow("place/", source("a file"))).isInstanceOf(StorageException.class);
        assertThat(files().view("place/", outside.resolve("empty"), Duration.ZERO)
                        .files())
                .isEmpty();
        assertThat(outside.resolve("empty/place")).isEmptyDirectory();
    }

    // Reading.

    @Test
    void aReplacedOrDeletedFileCanBeOpenedByItsEntry() throws Exception {
        FileEntry old = put("entry/a", "old");
        FileEntry next = put("entry/a", "new");
        try (OpenFile file = files().open(old)) {
            assertThat(read(file)).isEqualTo("old");
            assertThat(file.path()).isEqualTo(old.path());
        }
        files().delete(old.path());
        try (OpenFile file = files().open(next)) {
            assertThat(read(file)).isEqualTo("new");
        }
        assertThatThrownBy(() -> files().open(at("entry/never", old))).isInstanceOf(FileNotLocalException.class);
        assertThat(files().verify(next, 0)).isEqualTo(Verified.REPLACED);
    }

    private static FileEntry at(String path, FileEntry other) {
        return new FileEntry(
                FilePath.of(path),
                other.sha256(),
                other.sizeBytes(),
                other.originNodeId(),
                other.createdAt(),
                other.attributes(),
                other.contentLsn(),
                other.lsn());
    }

    @Test
    void aClosedFileCannotBeRead() throws Exception {
        OpenFile file = files().open(put("closed/a", "text"));
        file.close();
        file.close();

        assertThatThrownBy(() -> file.read(ByteBuffer.allocate(1), 0)).isInstanceOf(StorageException.class);
        assertThat(file.sizeBytes()).isEqualTo(4);
    }

    @Test
    void aReadChecksItsArguments() throws Exception {
        try (OpenFile file = files().open(put("read/a", "text"))) {
            assertThatIllegalArgumentException().isThrownBy(() -> file.read(ByteBuffer.allocate(1), -1));
            assertThatIllegalArgumentException()
                    .isThrownBy(() -> file.read(ByteBuffer.allocate(1).asReadOnlyBuffer(), 0));
            assertThat(file.read(ByteBuffer.allocate(1), 1L << 40)).isEqualTo(-1);
        }
    }

    @Test
    void aReadIntoAFullBufferIsNotTheEnd() throws Exception {
        try (OpenFile file = files().open(put("full/a", "text"))) {
            assertThat(file.read(ByteBuffer.allocate(0), 0)).isZero();
            assertThat(file.read(ByteBuffer.allocate(0), 4)).isZero();
        }
    }

    @Test
    void aListingChecksItsLimit() throws Exception {
        put("limit/a", "text");

        assertThatIllegalArgumentException().isThrownBy(() -> files().list("limit/", null, -1));
        assertThat(files().list("limit/", null, Integer.MAX_VALUE)).hasSize(1);
        assertThat(files().list("limit/../", null, 1)).isEmpty();
    }

    @Test
    void aLocalFileIsAwaitedWithAnyTimeout() throws Exception {
        FileEntry entry = put("timeout/a", "text");
        Duration forever = ChronoUnit.FOREVER.getDuration();

        for (int i = 0; i < 200; i++) {
            assertThat(files().awaitLocal(entry.path(), Duration.ZERO).get(30, TimeUnit.SECONDS))
                    .isEqualTo(entry);
        }
        assertThat(files().awaitLocal(entry.path(), forever)).succeedsWithin(LONG);
        assertThat(files().awaitCopies(entry, 1, forever)).succeedsWithin(LONG);
    }

    @Test
    void newAttributesChangeTheLastSwitch() throws Exception {
        FileEntry entry = put("last/a", "text");
        long before = files().lastSwitch();

        files().put(entry.path(), source("text"), HOT);

        assertThat(files().lastSwitch()).isNotEqualTo(before);
        assertThat(files().verify(entry, 0)).isEqualTo(Verified.WHOLE);
    }

    // Writing.

    @Test
    void aFileIsWrittenPieceByPiece() throws Exception {
        try (FileChange change = files().change();
                FileChange.NewFile file = change.create(FilePath.of("pieces/a"), -1)) {
            ByteBuffer piece = ByteBuffer.wrap("one,".getBytes(StandardCharsets.UTF_8));
            file.write(piece);
            assertThat(piece.hasRemaining()).isFalse();
            file.write(piece.rewind());
            Sha256 digest = file.finish(HOT);

            assertThatIllegalArgumentException().isThrownBy(() -> file.finish(HOT));
            assertThatIllegalStateException().isThrownBy(() -> file.write(piece.rewind()));
            assertThat(change.commit().get(0).sha256()).isEqualTo(digest);
        }
        assertThat(text("pieces/a")).isEqualTo("one,one,");
    }

    @Test
    void aCreatedFileIsAddedOnlyWithItsAnnouncedSize() throws Exception {
        try (FileChange change = files().change()) {
            FileChange.NewFile tooShort = change.create(FilePath.of("sized/short"), 1_000);
            tooShort.write(ByteBuffer.allocate(400));
            assertWrongSize(() -> tooShort.finish(HOT), "sized/short has 400 bytes");

            FileChange.NewFile tooLong = change.create(FilePath.of("sized/long"), 1_000);
            tooLong.write(ByteBuffer.allocate(1_000));
            assertWrongSize(() -> tooLong.write(ByteBuffer.allocate(1)), "sized/long has 1001 bytes");
            assertThatIllegalStateException().isThrownBy(() -> tooLong.finish(HOT));

            FileChange.NewFile exact = change.create(FilePath.of("sized/exact"), 1_000);
            exact.write(ByteBuffer.allocate(400));
            exact.write(ByteBuffer.allocate(700).position(100));
            exact.finish(HOT);
            change.commit();
        }
        assertThat(files().list("sized/", null, 10))
                .extracting(FileEntry::path)
                .containsExactly(FilePath.of("sized/exact"));
    }

    private static void assertWrongSize(ThrowingCallable call, String text) {
        assertThatThrownBy(call)
                .hasMessageContainingAll(text, "1000")
                .isInstanceOfSatisfying(
                        StorageException.class, e -> assertThat(e.kind()).isEqualTo(StorageException.Kind.CHANGED));
    }

    @Test
    void aCommitWithAnOpenFileIsRejectedUntilTheFileIsFinished() throws Exception {
        FileEntry input = put("unfinished/input", "rows");
        try (FileChange change = files().change().delete(input.path());
                FileChange.NewFile merged = change.create(FilePath.of("unfinished/merged"), 0)) {
            merged.write(StandardCharsets.UTF_8.encode("rows"));

            assertThatIllegalStateException()
                    .isThrownBy(change::commit)
                    .withMessageContaining("unfinished/merged is still open");
            assertThatIllegalStateException().isThrownBy(change::commitAsync);
            assertThat(files().list("unfinished/", null, 10)).containsExactly(input);

            merged.finish(HOT);
            assertThat(change.commit()).isEqualTo(files().list("unfinished/", null, 10));
        }
        assertThat(text("unfinished/merged")).isEqualTo("rows");
    }

    @Test
    void closingAChangeClosesItsFiles() throws Exception {
        FileChange change = files().change();
        FileChange.NewFile file = change.create(FilePath.of("forgotten/a"), 0);
        change.close();

        assertThatIllegalStateException().isThrownBy(() -> file.write(ByteBuffer.allocate(1)));
    }

    @Test
    void aWriterThatReturnsFinishesItsFileWithOrWithoutAClose() throws Exception {
        byte[] bytes = new byte[200_000];
        new Random(1).nextBytes(bytes);
        List<OutputStream> escaped = new ArrayList<>();
        try (FileChange change = files().change()) {
            change.write(FilePath.of("streamed/closed"), HOT, out -> {
                out.write(bytes[0]);
                out.write(bytes, 1, bytes.length - 1);
                out.close();
            });
            change.write(FilePath.of("streamed/open"), HOT, out -> out.write(bytes));
            change.write(FilePath.of("streamed/empty"), HOT, escaped::add);

            assertThatThrownBy(() -> escaped.get(0).write(1)).hasMessage("The stream of streamed/empty is closed");
            assertThat(change.commit()).extracting(FileEntry::attributes).containsExactly(HOT, HOT, HOT);
        }
        files().view("streamed/", outside.resolve("view"), LONG);
        assertThat(outside.resolve("view/streamed/closed")).hasBinaryContent(bytes);
        assertThat(outside.resolve("view/streamed/open")).hasBinaryContent(bytes);
        assertThat(outside.resolve("view/streamed/empty")).isEmptyFile();
    }

    @Test
    void aWriterThatFailsAndClosesItsStreamAddsNoFile() throws Exception {
        IOException failure = new IOException("The source has failed");
        FileChange.StreamWriter failing = out -> {
            try (out) {
                out.write(new byte[100_000]);
                throw failure;
            }
        };
        try (FileChange change = files().change()) {
            assertThatThrownBy(() -> change.write(FilePath.of("truncated/a"), HOT, failing))
                    .isSameAs(failure);
            assertThat(change.commit()).isEmpty();
        }
    }

    @Test
    void aClosedNewFileIsNotAddedToItsChange() throws Exception {
        try (FileChange change = files().change()) {
            FileChange.NewFile file = change.create(FilePath.of("dropped/a"), 0);
            file.write(ByteBuffer.allocate(3));
            file.close();

            assertThatIllegalStateException().isThrownBy(() -> file.finish(HOT));
            assertThat(change.commit()).isEmpty();
        }
    }

    @Test
    void aChangeThatIsClosedWithoutACommitHasNoEffect() throws Exception {
        FileEntry entry = put("unsent/a", "text");
        FilePath other = FilePath.of("unsent/b");
        FileChange change = files().change().delete(entry.path()).put(other, source("text"), HOT);
        change.close();
        change.close();

        assertThat(files().list("unsent/", null, 10)).containsExactly(entry);
        assertThatIllegalStateException().isThrownBy(change::commitAsync);
        assertThatIllegalStateException().isThrownBy(() -> change.put(other, source("text"), HOT));
        assertThatIllegalStateException().isThrownBy(() -> change.create(other, 0));
        assertThatIllegalStateException().isThrownBy(() -> change.register(other, HOT));
        assertThatIllegalStateException().isThrownBy(() -> change.copy(entry, other, HOT));
        assertThatIllegalStateException().isThrownBy(() -> change.copyInBackground(entry, other, HOT));
        assertThatIllegalStateException().isThrownBy(() -> change.concatenate(other, List.of(entry), HOT));
        assertThatIllegalStateException().isThrownBy(() -> change.attributes(other, HOT));
    }

    @Test
    void aChangeIsCommittedOnceAndReturnsItsPutsInOrder() throws Exception {
        FileEntry entry = put("order/source", "text");
        try (FileChange change = files().change().attach(new byte[3]).copies(1)) {
            change.put(FilePath.of("order/z"), source("z"), HOT);
            change.copyInBackground(entry, FilePath.of("order/a"), HOT);
            change.concatenate(FilePath.of("order/m"), List.of(), HOT);

            assertThat(change.commit())
                    .extracting(file -> file.path().value())
                    .containsExactly("order/z", "order/a", "order/m");
            assertThatIllegalStateException().isThrownBy(change::commit);
        }
        assertThat(texts("order/")).containsExactly("a=text", "m=", "source=text", "z=z");
    }

    @Test
    void aConflictNamesItsReason() throws Exception {
        FileEntry entry = put("reason/a", "text");
        try (FileChange change = files().change()) {
            change.put(entry.path(), source("other"), HOT).expect(entry.path(), null);

            assertThat(change.commitAsync())
                    .failsWithin(LONG)
                    .withThrowableOfType(ExecutionException.class)
                    .withCauseInstanceOf(ChangeRefusedException.class)
                    .withMessageContaining("reason/a is registered as " + entry);
        }
        assertThatThrownBy(() -> put("reason", "text")).hasMessageContaining("is a directory that contains reason/a");
    }

    @Test
    void theCallThatPassesTheLimitOfOperationsFailsAndLeavesTheChangeAsItWas() throws Exception {
        FileEntry present = put("many/present", "text");
        FileEntry gone = put("many/gone", "gone");
        files().delete(gone.path());
        FilePath path = FilePath.of("many/one-more");
        Path source = source("more");
        try (FileChange change = files().change();
                SeekableByteChannel unread = Files.newByteChannel(source)) {
            for (int i = 0; i < 9_999; i++) {
                change.delete(FilePath.of("many/" + i));
            }
            assertTooLarge("at most 10000", () -> change.move(present, path));
            FileChange.NewFile last = change.create(FilePath.of("many/last"), 0);

            assertTooLarge(
                    "at most 10000",
                    () -> change.put(path, source),
                    () -> change.put(path, unread, Attributes.NONE),
                    () -> change.create(path, 0),
                    () -> change.register(present.path(), HOT),
                    () -> change.copy(present, path, HOT),
                    () -> change.copyInBackground(present, path, HOT),
                    () -> change.concatenate(path, List.of(present), HOT),
                    () -> change.restore(new DeletedFile(gone, Instant.now())),
                    () -> change.restore(gone, unread),
                    () -> change.delete(path),
                    () -> change.expect(present.path(), present));

            assertThat(unread.position()).isZero();
            last.close();
            change.expect(path, null).put(path, source).expect(FilePath.of("many/0"), null);
            assertThat(change.commit()).extracting(FileEntry::path).containsExactly(path);
        }
        assertThat(files().get(present.path())).isEqualTo(present);
    }

    @Test
    void theCallThatPassesTheLimitOfBytesFailsAndLeavesTheChangeAsItWas() throws Exception {
        FileEntry present = put("large/present", "text");
        FilePath small = FilePath.of("large/small");
        FilePath path = FilePath.of("large/one-more");
        FilePath longPath = FilePath.of("large" + ("/" + "x".repeat(250)).repeat(3));
        Attributes large = Attributes.of(Map.of("a", "x".repeat(250), "b", "x".repeat(250)));
        Path source = source("more");
        try (FileChange change = files().change();
                SeekableByteChannel unread = Files.newByteChannel(source);
                FileChange.NewFile file = change.create(path, 0)) {
            change.put(small, source).attach(new byte[3_999_500]);

            assertTooLarge(
                    "at most 4000000",
                    () -> change.attach(new byte[4_000_000]),
                    () -> change.put(FilePath.of("large/other"), unread, large),
                    () -> file.finish(large),
                    () -> change.attributes(small, large),
                    () -> change.copy(present, FilePath.of("large/other"), large),
                    () -> change.move(present, longPath),
                    () -> change.delete(longPath),
                    () -> change.expect(longPath, null));

            assertThat(unread.position()).isZero();
            file.finish(Attributes.NONE);
            assertThat(change.commit()).extracting(FileEntry::path).containsExactly(small, path);
        }
    }

    @Test
    void aChangeThatIsFilledUntilACallFailsCanBeCommitted() throws Exception {
        try (FileChange change = files().change()) {
            change.attach(new byte[3_990_000]);
            AtomicInteger added = new AtomicInteger();

            assertTooLarge("at most 4000000", () -> {
                for (; added.get() < 200; added.incrementAndGet()) {
                    FilePath path = FilePath.of("filled/" + (1_000 + added.get()));
                    change.put(path, source("text"), HOT).expect(FilePath.of("filled/1000"), null);
                }
            });

            // Each put takes 73 bytes.
            assertThat(change.commit()).hasSize(added.get()).hasSizeBetween(135, 136);
        }
    }

    /** Until the commit, an expected file may still be deleted, which needs none of its attributes. */
    @Test
    void theAttributesOfAFenceCountAtTheCommit() throws Exception {
        Attributes large = Attributes.of(Map.of("a", "x".repeat(250), "b", "x".repeat(250)));
        FileEntry fence = files().put(FilePath.of("heavy/fence"), source("text"), large);
        try (FileChange change = files().change()) {
            change.attach(new byte[3_999_700]).expect(fence.path(), fence);

            assertTooLarge("at most 4000000", change::commit);

            change.delete(fence.path()).commit();
        }
        assertThat(files().get(fence.path())).isNull();
    }

    private static void assertTooLarge(String limit, ThrowingCallable... calls) {
        for (ThrowingCallable call : calls) {
            assertThatIllegalArgumentException().isThrownBy(call).withMessageContainingAll(limit, "split it");
        }
    }

    @Test
    void aSourceThatGrowsWhileItIsReadIsRejected() throws Exception {
        Path source = source("text");
        try (FileChannel file = FileChannel.open(source, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
            assertThatThrownBy(() -> files().put(FilePath.of("grows/a"), growing(file), HOT))
                    .isInstanceOfSatisfying(
                            StorageException.class, e -> assertThat(e.kind()).isEqualTo(StorageException.Kind.CHANGED));
            assertThat(file.isOpen()).isTrue();
        }
        assertThatThrownBy(() -> files().put(FilePath.of("grows/a"), outside, HOT))
                .isInstanceOf(IOException.class);
        assertThat(files().get(FilePath.of("grows/a"))).isNull();
    }

    /** Appends a byte to {@code file} before the first read. */
    private static SeekableByteChannel growing(FileChannel file) {
        AtomicInteger reads = new AtomicInteger();
        return (SeekableByteChannel) Proxy.newProxyInstance(
                FileReplicationContract.class.getClassLoader(),
                new Class<?>[] {SeekableByteChannel.class},
                (proxy, method, arguments) -> {
                    if (method.getName().equals("read") && reads.getAndIncrement() == 0) {
                        file.write(ByteBuffer.allocate(1), file.size());
                    }
                    return method.invoke(file, arguments);
                });
    }

    @Test
    void aRegisteredFileCanBeRegisteredAgain() throws Exception {
        FileEntry entry = put("twice/a", "text");

        FileEntry hot = files().registerAsync(entry.path(), HOT).get(30, TimeUnit.SECONDS);

        assertThat(hot.version()).isEqualTo(entry.version());
        assertThat(hot.attributes()).isEqualTo(HOT);
        assertThat(files().registerTreeAsync("twice/", HOT).get(30, TimeUnit.SECONDS))
                .isEqualTo(new FileReplication.TreeResult(0, 0, 0, Map.of()));
    }

    @Test
    void aVersionIsListedOnceAndRestoredOnce() throws Exception {
        for (String text : List.of("one", "two", "one", "three")) {
            put("once/a", text);
        }
        assertThat(files().versions("once/")).hasSize(2);
        files().delete(FilePath.of("once/a"));
        soon().until(() -> files().deleted("once/").size() == 3);
        DeletedFile version = files().deleted("once/").get(0);

        try (FileChange change = files().change().restore(version)) {
            change.commit();
        }
        // The restored version leaves the trash in the background.
        soon().untilAsserted(() -> {
            try (FileChange change = files().change()) {
                assertThatThrownBy(() -> change.restore(version)).isInstanceOf(StorageException.class);
            }
        });
        try (FileChange change =
                files().change().restore(files().versions("once/").get(0))) {
            assertThatThrownBy(change::commit).isInstanceOf(ChangeRefusedException.class);
        }
    }

    @Test
    void theTimeOfADeleteHasMilliseconds() throws Exception {
        files().delete(put("millis/a", "text").path());
        soon().until(() -> !files().deleted("millis/").isEmpty());

        Instant at = files().deleted("millis/").get(0).at();
        assertThat(at).isEqualTo(at.truncatedTo(ChronoUnit.MILLIS));
    }

    @Test
    @SuppressWarnings("NullAway")
    void nullIsRejectedAtOnce() throws Exception {
        FileEntry entry = put("null/a", "text");
        Path source = source("text");

        assertThatNullPointerException().isThrownBy(() -> files().putAsync(null, source, HOT));
        assertThatNullPointerException().isThrownBy(() -> files().deleteAsync(null));
        assertThatNullPointerException().isThrownBy(() -> files().registerAsync(null, HOT));
        assertThatNullPointerException().isThrownBy(() -> files().put(entry.path(), source, null));
        assertThatNullPointerException().isThrownBy(() -> files().awaitLocal(entry.path(), null));
        assertThatNullPointerException().isThrownBy(() -> files().awaitCopies(entry, 1, null));
        assertThatNullPointerException().isThrownBy(() -> files().view("null/", outside.resolve("view"), null));
        assertThatNullPointerException().isThrownBy(() -> files().follow(null, outside));
        try (FileChange change = files().change()) {
            assertThatNullPointerException().isThrownBy(() -> change.attach(null));
            assertThatNullPointerException().isThrownBy(() -> change.delete(null));
        }
    }
}
