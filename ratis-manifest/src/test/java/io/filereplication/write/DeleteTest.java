package io.filereplication.write;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.client.OneNodesFiles;
import io.filereplication.manifest.Change;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A delete ends, and returns the right result, while another node writes its path. */
final class DeleteTest {
    private static final NodeId OTHER = NodeId.of("n2");
    private static final FilePath HOT = FilePath.of("hot");

    private OneNodesFiles node;

    @BeforeEach
    void open() throws Exception {
        node = new OneNodesFiles();
        node.log.proposals.clear();
        putElsewhere();
    }

    @AfterEach
    void close() {
        node.close();
    }

    private void putElsewhere() {
        Attributes unique = Attributes.of(Map.of("after", "" + node.log.leader.appliedIndex()));
        Change.Put put = new Change.Put(HOT, Sha256.of(new byte[32]), 1, Instant.EPOCH, unique, null);
        node.log.write(OTHER, new Change(node.log.leader.round(), List.of(), List.of(put), ByteString.EMPTY));
    }

    private void deleteElsewhere() {
        node.log.write(OTHER, new Change(0, List.of(new Change.Delete(HOT, null)), List.of(), ByteString.EMPTY));
    }

    /** A put overtakes each of the next {@code proposals}, and {@code last} runs before the following one. */
    private void overtake(int proposals, Runnable last) {
        node.log.meanwhile = proposals == 0
                ? last
                : () -> {
                    putElsewhere();
                    overtake(proposals - 1, last);
                };
    }

    private CompletableFuture<Boolean> delete() {
        CompletableFuture<Boolean> deleted = node.files.deleteAsync(HOT);
        node.time.runReady();
        return deleted;
    }

    /** Leaves 21,000 paths in changes whose files never arrive. */
    private void buildUpBacklog() {
        node.startPulling();
        node.puller.pause();
        for (String directory : List.of("a/", "b/", "c/")) {
            List<Change.Put> missing = IntStream.range(0, 7_000)
                    .mapToObj(i -> FilePath.of(directory + i))
                    .map(path -> new Change.Put(path, Sha256.of(new byte[32]), 1, Instant.EPOCH, Attributes.NONE, null))
                    .toList();
            node.log.write(OTHER, new Change(node.log.leader.round(), List.of(), missing, ByteString.EMPTY));
        }
    }

    private CompletableFuture<?> deleteTwoPathsOfTheBacklog() {
        return node.files
                .change()
                .delete(FilePath.of("a/1"))
                .delete(FilePath.of("a/2"))
                .commitAsync();
    }

    @Test
    void aCloseEndsTheWaitForTheBacklog() {
        buildUpBacklog();
        CompletableFuture<?> several = deleteTwoPathsOfTheBacklog();
        node.time.runReady();
        assertThat(several).isNotDone();

        node.files.close();

        assertThat(several)
                .failsWithin(Duration.ZERO)
                .withThrowableThat()
                .havingCause()
                .withMessageContaining("is in the log");
    }

    @Test
    void aChangeWhoseDeletesWaitInALargeBacklogReturnsAfterAtMostFiveSeconds() {
        buildUpBacklog();

        CompletableFuture<Boolean> single = node.files.deleteAsync(FilePath.of("a/0"));
        CompletableFuture<?> several = deleteTwoPathsOfTheBacklog();
        node.time.runReady();
        assertThat(single).isCompleted();
        assertThat(node.files.get(FilePath.of("a/1"))).isNull();
        assertThat(several).isNotDone();

        node.time.advance(Duration.ofMillis(5_100));
        assertThat(several).isCompleted();
    }

    @Test
    void aDeleteEndsAlthoughAPutOvertakesEachAttempt() {
        overtake(100, () -> {});

        assertThat(delete()).isCompletedWithValue(true);
        assertThat(node.files.get(HOT)).isNull();
        assertThat(node.log.proposals.size()).isEqualTo(4);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1, 2, 3})
    void aDeleteReturnsFalseIfAnotherDeleteOvertakesIt(int conflicts) {
        overtake(conflicts, this::deleteElsewhere);

        assertThat(delete()).isCompletedWithValue(false);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1, 2, 3})
    void onlyOneOfSeveralDeletesReturnsTrue(int conflicts) {
        overtake(conflicts, () -> {});

        assertThat(List.of(node.files.deleteAsync(HOT), node.files.deleteAsync(HOT), delete()))
                .map(deleted -> deleted.getNow(null))
                .containsExactlyInAnyOrder(true, false, false);
    }

    @Test
    void anUnconditionalDeleteReturnsTrueIfASnapshotSkipsIt() throws Exception {
        overtake(3, () -> {
            node.log.isBehind = true;
            putElsewhere();
        });
        CompletableFuture<Boolean> deleted = delete();
        putElsewhere();

        node.log.installSnapshot();
        node.time.runReady();

        assertThat(deleted).isCompletedWithValue(true);
        assertThat(node.log.leader.get(HOT)).isNotNull();
    }
}
