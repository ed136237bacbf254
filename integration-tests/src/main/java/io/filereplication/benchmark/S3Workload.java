package io.filereplication.benchmark;

import static io.filereplication.benchmark.S3Servers.BUCKET;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.cluster.S3Connection;
import io.filereplication.cluster.S3Connection.Reply;
import java.io.IOException;
import java.net.URLEncoder;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongPredicate;

/**
 * The requests of {@link S3Benchmark}, which are the same for each store. Every reply is verified, and the first wrong
 * one throws.
 */
final class S3Workload {
    static final int SMALL_BYTES = 4_096;
    static final int CONNECTIONS = 32;
    static final int RANGE_BYTES = 1 << 20;

    private static final int PART_CONNECTIONS = 4;
    private static final int DIRECTORIES = 100;
    private static final int KEYS_IN_DIRECTORY = 1_000;
    private static final String LISTED = "listed/";

    private final S3Servers servers;
    private final S3Content[] listed;

    S3Workload(S3Servers servers, int keys) {
        this.servers = servers;
        this.listed = new S3Content[keys];
    }

    @FunctionalInterface
    interface Request {
        /** Sends a request. {@code number} counts those of all connections, from 0. */
        void send(S3Connection connection, long number) throws IOException;
    }

    /** Returns true until {@code time} has passed. */
    static LongPredicate during(Duration time) {
        long end = System.nanoTime() + time.toNanos();
        return number -> System.nanoTime() - end < 0;
    }

    /** Puts the small objects that are listed and read. */
    void fill() throws IOException, InterruptedException {
        repeat(CONNECTIONS, servers.size(), number -> number < listed.length, (connection, number) -> {
            listed[(int) number] = S3Content.fresh(SMALL_BYTES);
            listed[(int) number].put(connection, BUCKET + "/" + listedKey(number));
        });
    }

    /** The order of the keys is that of their numbers. */
    private static String listedKey(long number) {
        return LISTED + (1_000 + number / KEYS_IN_DIRECTORY) + "/" + (1_000_000 + number);
    }

    /** Puts new objects, and returns their number. */
    long putSmall(int connections, LongPredicate goesOn) throws IOException, InterruptedException {
        return repeat(connections, servers.size(), goesOn, (connection, number) -> putSmall(connection));
    }

    static void putSmall(S3Connection connection) throws IOException {
        S3Content content = S3Content.fresh(SMALL_BYTES);
        content.put(connection, BUCKET + "/new/" + content.number() % DIRECTORIES + "/" + content.number());
    }

    /** Reads random objects from all servers, and returns their number. */
    long getSmall(LongPredicate goesOn) throws IOException, InterruptedException {
        return repeat(CONNECTIONS, servers.size(), goesOn, (connection, number) -> getSmall(connection));
    }

    private void getSmall(S3Connection connection) throws IOException {
        int key = ThreadLocalRandom.current().nextInt(listed.length);
        listed[key].get(connection, BUCKET + "/" + listedKey(key));
    }

    /** Reads random ranges, and returns their bytes. */
    long getRanges(S3Content content, String target, int bytes, LongPredicate goesOn)
            throws IOException, InterruptedException {
        long requests = repeat(CONNECTIONS, servers.size(), goesOn, (connection, number) -> {
            long page = ThreadLocalRandom.current().nextLong((content.bytes() - bytes) / S3Content.PAGE_BYTES + 1);
            content.slice(page * S3Content.PAGE_BYTES, bytes).getRange(connection, target);
        });
        return requests * bytes;
    }

    /** Reads one object again and again, and returns the number of requests. */
    long getAgain(int connections, S3Content content, String target, LongPredicate goesOn)
            throws IOException, InterruptedException {
        return repeat(connections, servers.size(), goesOn, (connection, number) -> content.get(connection, target));
    }

    /** Lists all small objects again and again on one connection, and returns the number of keys. */
    long list(LongPredicate goesOn) throws IOException, InterruptedException {
        return listed.length * repeat(1, 1, number -> number == 0 || goesOn.test(number), (to, number) -> list(to));
    }

    private void list(S3Connection connection) throws IOException {
        int found = 0;
        List<String> token = List.of();
        do {
            String from = token.isEmpty() ? "" : "continuation-token=" + encode(token.get(0)) + "&";
            Reply page = connection
                    .call("GET", BUCKET + "?" + from + "list-type=2&prefix=" + encode(LISTED))
                    .requireSuccess();
            for (String key : page.all("Key")) {
                if (!key.equals(listedKey(found++))) {
                    throw new IOException("A listing has " + key + " in place of " + listedKey(found - 1));
                }
            }
            token = page.all("IsTruncated").contains("true") ? page.all("NextContinuationToken") : List.of();
        } while (!token.isEmpty());
        if (found != listed.length) {
            throw new IOException("A listing has " + found + " of " + listed.length + " keys");
        }
    }

    /** Uploads through the first server, because the others of SeaweedFS learn of an upload too late. */
    long putInParts(S3Content content, String target, long partBytes) throws IOException, InterruptedException {
        String[] etags = new String[(int) ((content.bytes() + partBytes - 1) / partBytes)];
        String upload;
        try (S3Connection connection = servers.connect(0)) {
            Reply created = connection.call("POST", target + "?uploads=").requireSuccess();
            upload = "uploadId=" + encode(created.all("UploadId").get(0));
        }
        repeat(PART_CONNECTIONS, 1, part -> part < etags.length, (connection, part) -> {
            etags[(int) part] = content.slice(part * partBytes, partBytes)
                    .put(connection, target + "?partNumber=" + (part + 1) + "&" + upload);
        });
        StringBuilder parts = new StringBuilder("<CompleteMultipartUpload>");
        for (int part = 0; part < etags.length; part++) {
            parts.append(
                    "<Part><PartNumber>" + (part + 1) + "</PartNumber><ETag>\"" + etags[part] + "\"</ETag></Part>");
        }
        byte[] body = (parts + "</CompleteMultipartUpload>").getBytes(UTF_8);
        once(
                0,
                (connection, number) -> connection
                        .call("POST", target + "?" + upload, Map.of(), body)
                        .requireSuccess());
        return content.bytes();
    }

    long put(S3Content content, String target) throws IOException {
        once(0, (connection, number) -> content.put(connection, target));
        return content.bytes();
    }

    long get(int server, S3Content content, String target) throws IOException {
        once(server, (connection, number) -> content.get(connection, target));
        return content.bytes();
    }

    private void once(int server, Request request) throws IOException {
        try (S3Connection connection = servers.connect(server)) {
            request.send(connection, 0);
        }
    }

    /**
     * Sends requests on connections to the first {@code nodes} servers, each with a thread. Returns the number of
     * requests.
     */
    private long repeat(int connections, int nodes, LongPredicate goesOn, Request request)
            throws IOException, InterruptedException {
        AtomicLong begun = new AtomicLong();
        AtomicBoolean hasFailed = new AtomicBoolean();
        List<FutureTask<Long>> tasks = new ArrayList<>();
        for (int i = 0; i < connections; i++) {
            int server = i % nodes;
            tasks.add(inBackground(new FutureTask<>(() -> {
                long done = 0;
                try (S3Connection connection = servers.connect(server)) {
                    long number = begun.getAndIncrement();
                    for (; !hasFailed.get() && goesOn.test(number); number = begun.getAndIncrement()) {
                        request.send(connection, number);
                        done++;
                    }
                } catch (IOException | RuntimeException e) {
                    hasFailed.set(true);
                    throw e;
                }
                return done;
            })));
        }
        long done = 0;
        for (FutureTask<Long> task : tasks) {
            done += resultOf(task);
        }
        return done;
    }

    static <T> FutureTask<T> inBackground(FutureTask<T> task) {
        Thread thread = new Thread(task, "s3-client");
        thread.setDaemon(true);
        thread.start();
        return task;
    }

    static <T> T resultOf(FutureTask<T> task) throws IOException, InterruptedException {
        try {
            return task.get();
        } catch (ExecutionException e) {
            throw new IOException(String.valueOf(e.getCause()), e.getCause());
        }
    }

    private static String encode(String text) {
        return URLEncoder.encode(text, UTF_8);
    }
}
