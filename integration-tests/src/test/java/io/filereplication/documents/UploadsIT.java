package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FileChange;
import io.filereplication.FileReplication;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.client.InMemoryFileReplication;
import io.filereplication.cluster.TestCluster;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the recipes of "Uploads and downloads" in docs/files.md. */
@Tag("slow")
class UploadsIT {
    private static final int BYTES = 2_000_000;

    private final byte[] content = new byte[BYTES];

    @TempDir
    Path directory;

    @Test
    void aMemberDownloadsWhatAnotherHasJustUploaded() throws Exception {
        new Random(1).nextBytes(content);
        try (TestCluster cluster = new TestCluster(directory, 2).start()) {
            ByteArrayOutputStream out = new ByteArrayOutputStream();
            Map<String, Object> reader = Map.of("files", cluster.node(2).files(), "out", out);
            assertThat(run("files.openCurrent(", reader, "status")).isEqualTo(404);

            Object etag = upload(cluster.node(1).files(), content, BYTES);

            assertThat(run("files.openCurrent(", reader, "status")).isEqualTo(206);
            assertThat(out.toByteArray()).isEqualTo(Arrays.copyOfRange(content, 1_000, 1_500));
            assertThat(etag)
                    .isEqualTo(Sha256.of(Sha256.newDigest().digest(content)).hex());
            Map<String, Object> cached = Map.of("files", cluster.node(2).files(), "cachedEtag", etag);
            assertThat(run("files.openCurrent(", cached, "status")).isEqualTo(304);
        }
    }

    @Test
    void anUploadThatEndsEarlyRegistersNothing() {
        FileReplication files = new InMemoryFileReplication();

        assertThatThrownBy(() -> upload(files, new byte[BYTES - 1], BYTES)).isInstanceOf(StorageException.class);

        assertThat(files.list("", null, 1)).isEmpty();
    }

    @Test
    void anExcessiveLengthReservesNothing() {
        FileReplication files = new InMemoryFileReplication() {
            @Override
            public FileChange change() {
                throw new AssertionError("The upload has begun");
            }
        };

        assertThatIOException()
                .isThrownBy(() -> upload(files, content, 100_000_001))
                .withMessageContaining("too large");
    }

    private Object upload(FileReplication files, byte[] body, long length) throws Exception {
        Map<String, Object> given = Map.of("files", files, "in", new ByteArrayInputStream(body), "length", length);
        return run("change.create(", given, "etag");
    }

    private Object run(String words, Map<String, Object> given, String result) throws Exception {
        return Snippets.run(ExistingProgram.snippet(words), given, List.of(result), directory.resolve("classes"))
                .get(0);
    }
}
