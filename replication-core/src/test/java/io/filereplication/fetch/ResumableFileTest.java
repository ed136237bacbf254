package io.filereplication.fetch;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.loopback.MemoryPartialFile;
import io.filereplication.loopback.SampleFiles;
import java.nio.ByteBuffer;
import java.util.Arrays;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class ResumableFileTest {
    private static final int CHUNK = PrefixDigests.CHUNK_BYTES;
    private static final byte[] CONTENT = SampleFiles.content(1, CHUNK + 10);
    private static final FileEntry ENTRY = SampleFiles.entry("a", 1, NodeId.of("n1"), CONTENT);

    private static ResumableFile with(byte[] bytes, int length) {
        return new ResumableFile(new MemoryPartialFile(ENTRY, Arrays.copyOf(bytes, length), length));
    }

    private static FetchItem item(ResumableFile file) {
        return file.item(bytes -> {}, () -> false);
    }

    @ParameterizedTest(name = "{0} bytes resume at {1}")
    @CsvSource({
        "0, 0",
        CHUNK - 1 + ", 0",
        CHUNK + ", " + CHUNK,
        CHUNK + 9 + ", " + CHUNK,
        CHUNK + 10 + ", " + (CHUNK + 10),
        CHUNK + 11 + ", 0"
    })
    void resumesAfterTheLastCompleteChunk(int length, int offset) throws Exception {
        ResumableFile file = with(CONTENT, length);

        assertThat(file.resume(() -> {}, () -> false)).hasValue(offset);

        assertThat(item(file).offset()).isEqualTo(offset);
        assertThat(file.isComplete()).isEqualTo(offset == CONTENT.length);
    }

    @Test
    void restartsAFileOfFullSizeWithTheWrongContent() throws Exception {
        ResumableFile file = with(SampleFiles.content(2, CONTENT.length), CONTENT.length);

        assertThat(file.resume(() -> {}, () -> false)).hasValue(CONTENT.length);

        assertThat(file.isComplete()).isFalse();
        assertThat(item(file).offset()).isZero();
    }

    @Test
    void aCancelledResumeKeepsThePartialFile() throws Exception {
        ResumableFile file = with(CONTENT, CONTENT.length);

        assertThat(file.resume(() -> {}, () -> true)).isEmpty();

        assertThat(file.isComplete()).isFalse();
        assertThat(file.partial().length()).isEqualTo(CONTENT.length);
    }

    @Test
    void aFetchRestartsFromZeroIfMoreBytesWereHashedThanWritten() throws Exception {
        ResumableFile file = with(CONTENT, 0);
        FetchItem first = item(file);
        first.hasher().update(ByteBuffer.wrap(CONTENT, 0, CHUNK));
        first.append(ByteBuffer.wrap(CONTENT, 0, CHUNK));
        file.restartUnlessResumable();
        FetchItem second = item(file);
        assertThat(second.offset()).isEqualTo(CHUNK);

        second.hasher().update(ByteBuffer.wrap(CONTENT, CHUNK, 10));
        file.restartUnlessResumable();

        assertThat(file.isComplete()).isFalse();
        assertThat(item(file).offset()).isZero();
    }
}
