package io.filereplication.write;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FileNotLocalException;
import io.filereplication.FilePath;
import io.filereplication.HoldAnswer;
import io.filereplication.NodeId;
import io.filereplication.OpenFile;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.TooFewCopiesException;
import io.filereplication.client.OneNodesFiles;
import io.filereplication.manifest.Change;
import java.io.ByteArrayInputStream;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Another node has registered the source of a copy, a move or a concatenation. */
final class FileCopierTest {
    private static final NodeId OTHER = NodeId.of("n2");
    private static final FilePath SOURCE = FilePath.of("source");
    private static final FilePath EXCLUDED = FilePath.of("excluded");
    private static final FilePath TARGET = FilePath.of("target");
    private static final String ROWS = "row\n".repeat(50);

    private OneNodesFiles node;

    @BeforeEach
    void open() throws Exception {
        node = new OneNodesFiles((path, attributes) -> !path.equals(EXCLUDED));
        node.startPulling();
        node.log.open(OTHER);
        node.time.whileAsleep(node.time::advance);
    }

    @AfterEach
    void close() {
        node.close();
    }

    private FileEntry register(FilePath path) {
        return register(path, ROWS.getBytes(UTF_8));
    }

    private FileEntry register(FilePath path, byte[] bytes) {
        Sha256 sha256 = Sha256.of(Sha256.newDigest().digest(bytes));
        Change.Put put = new Change.Put(path, sha256, bytes.length, Instant.EPOCH, Attributes.NONE, null);
        node.log.write(OTHER, new Change(node.log.leader.round(), List.of(), List.of(put), ByteString.EMPTY));
        return node.log.leader.get(path);
    }

    private void assertCommits(FileChange change, String content) throws Exception {
        CompletableFuture<?> done = change.commitAsync();
        node.time.runReady();
        assertThat(done).isCompleted();
        assertThat(node.published(TARGET)).isEqualTo(content.getBytes(UTF_8));
    }

    @Test
    void holdersMayTrustTheirFilesOnlyForAMoveOrACopy() throws Exception {
        byte[] large = new byte[(1 << 20) + 1];
        node.storage.place(SOURCE, large);
        FileEntry source = register(SOURCE, large);
        node.time.runReady();
        node.voters = Set.of(OneNodesFiles.SELF, OTHER);
        node.others.put(OTHER, HoldAnswer.held(Long.MAX_VALUE, large.length));

        try (FileChange change = node.files.change()) {
            assertThat(Writes.putFrom(change, source, FilePath.of("sync"), Attributes.NONE))
                    .isTrue();
            change.put(FilePath.of("put"), Channels.newChannel(new ByteArrayInputStream(large)), Attributes.NONE)
                    .copy(source, FilePath.of("copy"), Attributes.NONE)
                    .copyInBackground(source, FilePath.of("later"), Attributes.NONE)
                    .move(source, TARGET);
            assertCommits(change, new String(large, UTF_8));
        }

        assertThat(node.toHold)
                .filteredOn(file -> !file.isUpload())
                .map(file -> file.path() + " " + file.mayTrust())
                .containsExactlyInAnyOrder("put false", "sync false", "copy true", "later true", "target true");
    }

    /**
     * The entry keeps its origin, so this node drops the bytes. It may learn of that entry only with its own change.
     */
    @ParameterizedTest
    @CsvSource({"false, false", "false, true", "true, false", "true, true"})
    void aNodeThatWillDropTheFileDoesNotCountAsACopy(boolean isBehind, boolean hasThird) throws Exception {
        NodeId third = NodeId.of("n3");
        node.voters = Set.of(OneNodesFiles.SELF, OTHER, third);
        HoldAnswer held = HoldAnswer.held(Long.MAX_VALUE, ROWS.length());
        node.others.putAll(Map.of(OTHER, held, third, hasThird ? held : HoldAnswer.NOT_WANTED));
        node.log.isBehind = isBehind;
        register(EXCLUDED);
        node.log.isBehind = false;

        CompletableFuture<?> done;
        try (FileChange change = node.files.change()) {
            done = change.put(
                            EXCLUDED,
                            Channels.newChannel(new ByteArrayInputStream(ROWS.getBytes(UTF_8))),
                            Attributes.NONE)
                    .commitAsync();
        }
        node.time.advance(Duration.ofSeconds(2));

        assertThat(done).isDone();
        if (hasThird) {
            assertThat(done).isCompleted();
        } else {
            assertThatThrownBy(done::join)
                    .hasCauseInstanceOf(isBehind ? OutcomeUnknownException.class : TooFewCopiesException.class);
        }
    }

    @Test
    void aMoveWaitsForTheEntryAndTheBytesOfItsSource() throws Exception {
        node.log.isBehind = true;
        FileEntry source = register(SOURCE);
        node.time.whileAsleep(pause -> {
            node.storage.place(SOURCE, ROWS.getBytes(UTF_8));
            node.log.isBehind = false;
            node.log.catchUp();
            node.time.whileAsleep(node.time::advance);
        });

        try (FileChange change = node.files.change()) {
            assertCommits(change.move(source, TARGET), ROWS);
        }

        assertThat(node.published(SOURCE)).isNull();
    }

    @Test
    void aCopyInTheBackgroundIsCommittedAndReadableBeforeItsFileExists() throws Exception {
        byte[] large = ROWS.repeat(6_000).getBytes(UTF_8);
        node.storage.place(SOURCE, large);
        FileEntry source = register(SOURCE, large);
        node.time.runReady();
        node.storage.failWhen(StorageException.Kind.FAILED, step -> step.startsWith("write .filereplication/partial"));

        try (FileChange change = node.files.change()) {
            CompletableFuture<?> done =
                    change.copyInBackground(source, TARGET, Attributes.NONE).commitAsync();
            node.time.runReady();
            assertThat(done).isCompleted();
        }
        assertThat(node.published(TARGET)).isNull();
        try (OpenFile file = node.files.open(TARGET)) {
            ByteBuffer bytes = ByteBuffer.allocate(large.length);
            assertThat(file.read(bytes, 0)).isEqualTo(large.length);
            assertThat(bytes.array()).isEqualTo(large);
        }

        node.storage.failWhen(StorageException.Kind.FAILED, step -> false);
        node.time.advance(Duration.ofMinutes(1));
        assertThat(node.published(TARGET)).isEqualTo(large);
        assertThat(node.storage.stat(TARGET.value()).stamp().inode())
                .isNotEqualTo(node.storage.stat(SOURCE.value()).stamp().inode());
    }

    @Test
    void aSourceThatDoesNotArriveLeavesNoBytes() throws Exception {
        FileEntry source = register(SOURCE);

        try (FileChange change = node.files.change()) {
            assertThatThrownBy(() -> change.copy(source, TARGET, Attributes.NONE))
                    .isInstanceOf(FileNotLocalException.class)
                    .hasMessageContaining("did not arrive within 30 s");
        }

        assertThat(node.kept()).isEmpty();
    }

    @Test
    void anExcludedSourceFailsAtOnceAndIsNotDeleted() throws Exception {
        FileEntry source = register(EXCLUDED);
        long before = node.time.nanoTime();

        try (FileChange change = node.files.change()) {
            assertThatThrownBy(() -> change.move(source, TARGET))
                    .isInstanceOf(FileNotLocalException.class)
                    .hasMessageContaining("filter excludes it");
            assertThat(node.time.nanoTime()).isEqualTo(before);
            var _ = change.delete(TARGET).commitAsync();
            node.time.runReady();
        }

        assertThat(node.log.leader.get(EXCLUDED)).isEqualTo(source);
    }

    @Test
    @Tag("slow")
    void theMaximumOfPartsIsConcatenatedAndTheRecipeIsCollected() throws Exception {
        node.storage.place(SOURCE, ROWS.getBytes(UTF_8));
        List<FileEntry> parts = Collections.nCopies(FileChange.MAX_PARTS, register(SOURCE));

        try (FileChange change = node.files.change()) {
            assertCommits(change.concatenate(TARGET, parts, Attributes.NONE), ROWS.repeat(FileChange.MAX_PARTS));
        }

        node.collect();
        assertThat(node.kept()).isEmpty();
    }
}
