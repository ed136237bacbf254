package io.filereplication.documents;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.client.InMemoryFileReplication;
import io.filereplication.cluster.TestCluster;
import io.filereplication.manifest.Manifest;
import io.filereplication.s3.S3Endpoint;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.auth.credentials.StaticCredentialsProvider;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.s3.S3Client;

/** Runs the recipe "Expire old files" of docs/files.md. */
@Tag("slow")
class ExpiryIT {
    private static final Instant OLD = Instant.parse("2020-01-01T00:00:00Z");
    private static final String CUTOFF = "Instant.now().minus(Duration.ofDays(30))";
    private static final String S3_SECRET = "0123456789abcdefghij";

    @TempDir
    Path directory;

    private volatile Instant clock = OLD;
    private final FileReplication fake = new InMemoryFileReplication(() -> clock);

    @Test
    void deletesOnlyOldFilesBelowItsPrefix() throws Exception {
        for (int i = 0; i < 1_100; i++) {
            write(fake, "cache/old/" + i);
        }
        write(fake, "other/old");
        clock = Instant.now();
        for (int i = 0; i < 1_100; i++) {
            write(fake, "cache/a-recent/" + i); // a page without an expired file
        }

        expire(fake, CUTOFF);

        assertThat(paths(fake)).hasSize(1_101).contains("other/old").noneMatch(path -> path.startsWith("cache/old/"));
    }

    @Test
    void sparesEachS3Put() throws Exception {
        write(fake, "cache/overwritten");
        write(fake, "cache/same");
        write(fake, "cache/untouched");
        clock = Instant.now();
        Path keys = Files.writeString(
                Files.createTempFile(directory, "keys", ""),
                "[default]\naws_access_key_id = test\naws_secret_access_key = " + S3_SECRET);
        InetSocketAddress address = new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
        try (S3Endpoint endpoint = S3Endpoint.newBuilder(fake, address, keys).start();
                S3Client s3 = S3Client.builder()
                        .endpointOverride(URI.create(
                                "http://127.0.0.1:" + endpoint.address().getPort()))
                        .forcePathStyle(true)
                        .region(Region.EU_WEST_1)
                        .credentialsProvider(
                                StaticCredentialsProvider.create(AwsBasicCredentials.create("test", S3_SECRET)))
                        .build()) {
            s3.putObject(put -> put.bucket("cache").key("overwritten"), RequestBody.fromString("other bytes"));
            s3.putObject(put -> put.bucket("cache").key("same"), RequestBody.fromString("bytes"));
        }

        expire(fake, CUTOFF);

        assertThat(paths(fake)).containsExactly("cache/overwritten", "cache/same");
    }

    @Test
    void onRealNodesAFileThatIsPutAgainSurvivesWhileMovedAndRestoredFilesKeepTheirAge() throws Exception {
        try (TestCluster cluster = new TestCluster(directory, 2).start()) {
            FileReplication files = cluster.node(1).files();
            FileReplication other = cluster.node(2).files();
            for (int node = 1; node <= 2; node++) {
                Manifest manifest = cluster.node(node).group().manifest();
                cluster.await("the new group has enabled the format", () -> manifest.enabledFormat() >= 2);
            }
            write(files, "cache/report.pdf");
            FileEntry moving = write(files, "moving");
            files.delete(write(files, "cache/restored").path());
            Instant cutoff = Instant.now().plusMillis(1);
            cluster.await("the clock has passed the cutoff", () -> Instant.now().isAfter(cutoff.plusMillis(1)));
            cluster.await(
                    "the file is in the trash", () -> !files.deleted("cache/").isEmpty());
            try (FileChange change = files.change()) {
                change.move(moving, FilePath.of("cache/moved"))
                        .restore(files.deleted("cache/").get(0))
                        .commit();
            }
            Queue<Executable> beforeChanges = new ArrayDeque<>();
            beforeChanges.add(() -> write(other, "cache/report.pdf"));
            InvocationHandler racing = (self, method, arguments) -> {
                if (method.getName().equals("change") && !beforeChanges.isEmpty()) {
                    beforeChanges.remove().execute();
                }
                return method.invoke(files, arguments);
            };

            expire(
                    (FileReplication) Proxy.newProxyInstance(
                            getClass().getClassLoader(), new Class<?>[] {FileReplication.class}, racing),
                    "Instant.parse(\"" + cutoff + "\")");

            assertThat(paths(files)).containsExactly("cache/report.pdf");
        }
    }

    private static FileEntry write(FileReplication files, String path) throws Exception {
        try (FileChange change = files.change()) {
            return change.write(FilePath.of(path), Attributes.NONE, out -> out.write("bytes".getBytes(UTF_8)))
                    .commit()
                    .get(0);
        }
    }

    private static List<String> paths(FileReplication files) {
        return files.list("", null, Integer.MAX_VALUE).stream()
                .map(file -> file.path().value())
                .toList();
    }

    private void expire(FileReplication files, String cutoff) throws Exception {
        Documents.Block block = ExistingProgram.snippet(CUTOFF);
        String text = block.text().replace(CUTOFF, cutoff);
        run(new Documents.Block(block.document(), block.heading(), block.line(), text), Map.of("files", files));
    }

    private void run(Documents.Block block, Map<String, Object> given) throws Exception {
        var _ = Snippets.run(block, given, List.of(), Files.createTempDirectory(directory, "classes"));
    }
}
