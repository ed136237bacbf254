package io.filereplication.benchmark;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.cluster.S3Connection;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/**
 * The client of {@link S3LinksBenchmark}. Its arguments are the hosts of the nodes, and its commands are:
 *
 * <pre>
 *   keys FILE                            writes the file with its key: the name of the file
 *   bucket                               creates the bucket: the status
 *   upload BYTES PART CONNECTIONS NODES  replaces one object, with one PUT if PART is 0: seconds in all and of Complete
 * </pre>
 */
final class S3LinksMain {
    /** Each node has a network namespace of its own. */
    static final int PORT = 9000;

    private static final String OBJECT = S3Servers.BUCKET + "/object";
    private static final Duration TIMEOUT = Duration.ofMinutes(5);

    private final List<String> hosts;

    private S3LinksMain(List<String> hosts) {
        this.hosts = hosts;
    }

    public static void main(String[] hosts) throws IOException {
        ChildProcess.serve(System.out, new S3LinksMain(List.of(hosts))::handle);
    }

    private String handle(List<String> words) throws Exception {
        return switch (words.get(0)) {
            case "keys" -> S3Connection.writeKeys(Path.of(words.get(1))).toString();
            case "bucket" -> call("PUT", S3Servers.BUCKET, "").toString();
            case "upload" ->
                upload(
                        S3Content.fresh(Long.parseLong(words.get(1))),
                        Integer.parseInt(words.get(2)),
                        Integer.parseInt(words.get(3)),
                        Integer.parseInt(words.get(4)));
            default -> throw new IllegalArgumentException(words.get(0));
        };
    }

    private String upload(S3Content content, int partBytes, int connections, int nodes) throws Exception {
        long begun = System.nanoTime();
        if (partBytes == 0) {
            var _ = put(0, content, OBJECT);
            return secondsSince(begun) + " 0";
        }
        String upload = "uploadId="
                + call("POST", OBJECT + "?uploads=", "").all("UploadId").get(0);
        List<Callable<String>> parts = new ArrayList<>();
        for (long at = 0; at < content.bytes(); at += partBytes) {
            int number = parts.size() + 1;
            S3Content part = content.slice(at, partBytes);
            parts.add(() -> "<Part><PartNumber>" + number + "</PartNumber><ETag>"
                    + put(number % nodes, part, OBJECT + "?partNumber=" + number + "&" + upload) + "</ETag></Part>");
        }
        StringBuilder list = new StringBuilder("<CompleteMultipartUpload>");
        ExecutorService threads = Executors.newFixedThreadPool(connections);
        try {
            for (Future<String> part : threads.invokeAll(parts)) {
                list.append(part.get());
            }
        } finally {
            threads.shutdown();
        }
        long sent = System.nanoTime();
        var _ = call("POST", OBJECT + "?" + upload, list + "</CompleteMultipartUpload>");
        return secondsSince(begun) + " " + secondsSince(sent);
    }

    private static double secondsSince(long nanos) {
        return (System.nanoTime() - nanos) / 1e9;
    }

    private String put(int node, S3Content content, String target) throws IOException {
        try (S3Connection connection = connect(node)) {
            return content.put(connection, target);
        }
    }

    private S3Connection.Reply call(String method, String target, String body) throws IOException {
        try (S3Connection connection = connect(0)) {
            return connection
                    .call(method, target, Map.of(), body.getBytes(UTF_8))
                    .requireSuccess();
        }
    }

    private S3Connection connect(int node) throws IOException {
        return new S3Connection(new InetSocketAddress(hosts.get(node), PORT), TIMEOUT);
    }
}
