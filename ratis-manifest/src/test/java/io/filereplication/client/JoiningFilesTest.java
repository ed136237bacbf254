package io.filereplication.client;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.ReplicationFilter;
import io.filereplication.StorageException;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.write.FakeLog;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A node replaces a server whose log has never answered. */
final class JoiningFilesTest {
    private static final FilePath A = FilePath.of("a");

    @TempDir
    Path outside;

    private OneNodesFiles rejected;
    private OneNodesFiles next;
    private JoiningFiles files;

    @BeforeEach
    void open() throws Exception {
        FakeLog silent = new FakeLog();
        silent.otherwise = FakeLog.Fate.LOST;
        rejected = new OneNodesFiles(new MemoryDisk(), silent, ReplicationFilter.ALL);
        next = new OneNodesFiles();
        next.startPulling();
        files = new JoiningFiles(rejected.files);
    }

    @AfterEach
    void close() {
        next.close();
    }

    private CompletableFuture<FileEntry> put(String text) throws IOException {
        return files.putAsync(A, Files.writeString(outside.resolve(text), text), Attributes.NONE);
    }

    private void closeFirstServer() {
        files.suspend();
        rejected.close();
    }

    @Test
    void callsAreRepeatedInTheirOrderAndBeforeLaterOnes() throws Exception {
        List<CompletableFuture<FileEntry>> puts = new ArrayList<>(List.of(put("1"), put("2")));
        CompletableFuture<Boolean> deleted = files.deleteAsync(A);
        closeFirstServer();
        puts.add(put("3"));
        files.resume(next.files);
        puts.add(put("4"));
        next.time.advance(Duration.ofSeconds(5));

        assertThat(puts)
                .allMatch(CompletableFuture::isDone)
                .map(put -> put.join().lsn())
                .isSorted();
        assertThat(deleted).isCompletedWithValue(true);
        assertThat(next.published(A)).asString().isEqualTo("4");
    }

    @Test
    void aRepeatedPutDoesNotTakeALaterSource() throws Exception {
        CompletableFuture<FileEntry> put = put("1");
        closeFirstServer();
        Files.writeString(outside.resolve("1"), "later");
        files.resume(next.files);
        next.time.runReady();

        assertThat(put).failsWithin(Duration.ZERO).withThrowableThat().withCauseInstanceOf(StorageException.class);
    }

    @Test
    void aCancelledCallIsNotRepeated() throws Exception {
        CompletableFuture<FileEntry> put = put("1");
        closeFirstServer();
        put.cancel(false);
        files.resume(next.files);
        next.time.advance(Duration.ofSeconds(5));

        assertThat(next.files.get(A)).isNull();
    }

    @Test
    void theCallsFailIfThereIsNoNextServer() throws Exception {
        CompletableFuture<FileEntry> put = put("1");
        closeFirstServer();
        assertThat(put).isNotDone();
        files.resume(null);

        assertThat(put)
                .failsWithin(Duration.ZERO)
                .withThrowableThat()
                .havingCause()
                .isInstanceOfSatisfying(
                        ChangeRefusedException.class,
                        e -> assertThat(e.reason()).isEqualTo(ChangeRefusedException.Reason.CLOSED));
    }
}
