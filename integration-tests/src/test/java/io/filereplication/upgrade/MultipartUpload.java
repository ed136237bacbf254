package io.filereplication.upgrade;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.cluster.S3Connection;
import io.filereplication.cluster.S3Connection.Reply;
import io.filereplication.cluster.TestCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;

/**
 * An S3 upload whose requests can go to different nodes, each named by its S3 port. Like an SDK, it repeats a request
 * after a status of 5xx, but after no other failure. Not thread-safe.
 */
final class MultipartUpload {
    private static final String BUCKET = "uploads";
    private static final int PART_BYTES = 5 << 20;
    private static final byte[] NO_BODY = {};

    private final String path;
    private final Path source;
    private final String id;
    private final List<String> etags = new ArrayList<>();

    /** Begins an upload under the name of {@code source}, a new file that collects the bytes of the parts. */
    MultipartUpload(int port, Path source) throws IOException {
        this.source = source;
        path = BUCKET + "/" + source.getFileName();
        id = send(port, "POST", "/" + path + "?uploads=", NO_BODY)
                .all("UploadId")
                .get(0);
    }

    static void createBucket(int port) throws IOException {
        send(port, "PUT", "/" + BUCKET, NO_BODY);
    }

    String path() {
        return path;
    }

    Path source() {
        return source;
    }

    void addPart(int port) throws IOException {
        String target = "/" + path + "?partNumber=" + (etags.size() + 1) + "&uploadId=" + id;
        byte[] content = new byte[PART_BYTES];
        new SplittableRandom((path + "/" + etags.size()).hashCode()).nextBytes(content);
        String etag = send(port, "PUT", target, content).head().etag();
        assertThat(etag).as(target).isEqualTo(S3Connection.etagOf(content));
        etags.add(etag);
        Files.write(source, content, CREATE, APPEND);
    }

    void complete(int port) throws IOException {
        StringBuilder list = new StringBuilder("<CompleteMultipartUpload>");
        for (int i = 0; i < etags.size(); i++) {
            list.append("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>".formatted(i + 1, etags.get(i)));
        }
        list.append("</CompleteMultipartUpload>");
        send(port, "POST", "/" + path + "?uploadId=" + id, list.toString().getBytes(UTF_8));
    }

    private static Reply send(int port, String method, String target, byte[] body) throws IOException {
        return await(method + " " + target)
                .atMost(TestCluster.LONG_TIMEOUT)
                .pollInSameThread()
                .until(
                        () -> {
                            try (S3Connection connection = new S3Connection(port, TestCluster.LONG_TIMEOUT)) {
                                return connection.call(method, target, Map.of(), body);
                            }
                        },
                        reply -> reply.head().status() < 500)
                .requireSuccess();
    }
}
