package io.filereplication.cli;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.Sha256;
import java.io.IOException;
import java.io.StringReader;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/**
 * The S3 client of {@code libexec/train}: puts and gets objects, so that the ahead-of-time cache has the classes for that. It is written in
 * Java because the base image has no {@code curl}. The arguments are the file of keys, and {@code HOST:PORT} of each node.
 */
final class S3Training {
    private static final int CONNECTIONS = 8;
    private static final int SMALL_OBJECTS = 100;
    private static final int SMALL_BYTES = 4 << 10;
    private static final int STREAMED_BYTES = 16 << 20;
    /** The time for which a request is repeated after 503, which a node on a slow builder replies. Also the timeout of one attempt. */
    private static final Duration TIMEOUT = Duration.ofMinutes(2);

    private static final Duration RETRY_DELAY = Duration.ofMillis(500);

    private final HttpClient client = HttpClient.newBuilder()
            .version(HttpClient.Version.HTTP_1_1)
            .proxy(HttpClient.Builder.NO_PROXY)
            .build();
    private final Properties key = new Properties();

    private S3Training(Path keys) throws IOException {
        key.load(new StringReader(Files.readString(keys)));
    }

    public static void main(String[] args) throws Exception {
        S3Training training = new S3Training(Path.of(args[0]));
        ExecutorService connections = Executors.newFixedThreadPool(CONNECTIONS);
        try {
            for (int node = 1; node < args.length; node++) {
                String bucket = "http://" + args[node] + "/bucket" + node;
                training.send("PUT", bucket, new byte[0]);
                List<Future<Void>> objects = new ArrayList<>();
                for (int i = 0; i <= SMALL_OBJECTS; i++) {
                    int size = i < SMALL_OBJECTS ? SMALL_BYTES : STREAMED_BYTES;
                    objects.add(connections.submit(training.putAndGet(bucket + "/" + i, size)));
                }
                for (Future<Void> object : objects) {
                    object.get();
                }
            }
        } finally {
            connections.shutdownNow();
        }
    }

    private Callable<Void> putAndGet(String url, int sizeBytes) {
        return () -> {
            byte[] content = new byte[sizeBytes];
            ThreadLocalRandom.current().nextBytes(content);
            send("PUT", url, content);
            send("GET", url, new byte[0]);
            return null;
        };
    }

    private void send(String method, String url, byte[] body)
            throws IOException, InterruptedException, GeneralSecurityException {
        HttpRequest request = signed(method, URI.create(url), body);
        long start = System.nanoTime();
        while (true) {
            HttpResponse<String> reply = client.send(request, HttpResponse.BodyHandlers.ofString());
            if (reply.statusCode() == 200) {
                return;
            }
            if (reply.statusCode() != 503 || System.nanoTime() - start > TIMEOUT.toNanos()) {
                throw new IOException(method + " " + url + " got " + reply.statusCode() + ": " + reply.body());
            }
            Thread.sleep(RETRY_DELAY.toMillis());
        }
    }

    private HttpRequest signed(String method, URI uri, byte[] body) throws GeneralSecurityException {
        String time = Instant.now().toString().replaceAll("[-:]|\\.\\d+", "");
        String scope = time.substring(0, 8) + "/anywhere/s3/aws4_request";
        String payload = sha256(body);
        String names = "host;x-amz-date";
        String canonical = String.join(
                "\n",
                method,
                uri.getPath(),
                "",
                "host:" + uri.getAuthority(),
                "x-amz-date:" + time,
                "",
                names,
                payload);
        List<String> steps = new ArrayList<>(List.of(scope.split("/", -1)));
        steps.add(String.join("\n", "AWS4-HMAC-SHA256", time, scope, sha256(canonical.getBytes(UTF_8))));
        byte[] signature = ("AWS4" + key.getProperty("aws_secret_access_key")).getBytes(UTF_8);
        Mac mac = Mac.getInstance("HmacSHA256");
        for (String step : steps) {
            mac.init(new SecretKeySpec(signature, mac.getAlgorithm()));
            signature = mac.doFinal(step.getBytes(UTF_8));
        }
        return HttpRequest.newBuilder(uri)
                .method(method, HttpRequest.BodyPublishers.ofByteArray(body))
                .timeout(TIMEOUT)
                .header("x-amz-date", time)
                .header("x-amz-content-sha256", payload)
                .header(
                        "authorization",
                        "AWS4-HMAC-SHA256 Credential=" + key.getProperty("aws_access_key_id") + "/" + scope
                                + ", SignedHeaders=" + names + ", Signature="
                                + HexFormat.of().formatHex(signature))
                .build();
    }

    private static String sha256(byte[] bytes) {
        return HexFormat.of().formatHex(Sha256.newDigest().digest(bytes));
    }
}
