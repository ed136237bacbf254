package io.filereplication.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FilePath;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.s3.EndpointBuffers;
import io.filereplication.s3.S3Endpoint;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.auth.credentials.StaticCredentialsProvider;
import software.amazon.awssdk.core.async.AsyncRequestBody;
import software.amazon.awssdk.core.async.AsyncResponseTransformer;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.s3.S3AsyncClient;
import software.amazon.awssdk.services.s3.S3BaseClientBuilder;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.S3Configuration;
import software.amazon.awssdk.services.s3.model.Bucket;
import software.amazon.awssdk.services.s3.model.CommonPrefix;
import software.amazon.awssdk.services.s3.model.CompletedPart;
import software.amazon.awssdk.services.s3.model.HeadObjectResponse;
import software.amazon.awssdk.services.s3.model.NoSuchKeyException;
import software.amazon.awssdk.services.s3.model.ObjectIdentifier;
import software.amazon.awssdk.services.s3.model.S3Exception;
import software.amazon.awssdk.services.s3.model.S3Object;
import software.amazon.awssdk.services.s3.presigner.S3Presigner;

/** The AWS SDK for Java, with its defaults, against three nodes. Consecutive requests go to different nodes. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class S3SdkIT {
    private static final String SECRET = "0123456789abcdefghij";
    private static final StaticCredentialsProvider CREDENTIALS =
            StaticCredentialsProvider.create(AwsBasicCredentials.create("test", SECRET));
    private static final int PART_BYTES = 5 << 20;

    private final List<AutoCloseable> parts = new ArrayList<>();
    private final List<S3Endpoint> endpoints = new ArrayList<>();
    private final List<URI> uris = new ArrayList<>();
    private final List<S3Client> sync = new ArrayList<>();
    private final List<S3AsyncClient> async = new ArrayList<>();
    private TestCluster cluster;
    private int turn;

    @BeforeAll
    void start(@TempDir Path directory) throws Exception {
        Path keys = Files.writeString(
                Files.createTempFile(directory, "keys", ""),
                "[default]\naws_access_key_id = test\naws_secret_access_key = " + SECRET);
        cluster = closing(new TestCluster(directory, 3)).holdingMajority().start();
        for (int number = 1; number <= 3; number++) {
            FileReplicationNode node = cluster.node(number);
            S3Endpoint endpoint = closing(S3Endpoint.newBuilder(
                            node.files(), new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), keys)
                    .setReplyListener(node.group().metrics()::countS3Request)
                    .start());
            endpoints.add(endpoint);
            URI uri = URI.create("http://127.0.0.1:" + endpoint.address().getPort());
            uris.add(uri);
            sync.add(closing(at(S3Client.builder(), uri).build()));
            async.add(closing(at(S3AsyncClient.builder(), uri).build()));
            node.files().awaitCurrent().get();
        }
    }

    private static <B extends S3BaseClientBuilder<B, ?>> B at(B builder, URI uri) {
        return builder.endpointOverride(uri)
                .forcePathStyle(true)
                .region(Region.EU_WEST_1)
                .credentialsProvider(CREDENTIALS);
    }

    private <T extends AutoCloseable> T closing(T part) {
        parts.add(0, part);
        return part;
    }

    @AfterEach
    void checkBuffers() {
        endpoints.forEach(EndpointBuffers::assertReturned);
    }

    @AfterAll
    void stop() throws Exception {
        for (AutoCloseable part : parts) {
            part.close();
        }
    }

    private S3Client next() {
        return sync.get(turn++ % sync.size());
    }

    private static byte[] random(int bytes) {
        byte[] content = new byte[bytes];
        new Random(bytes).nextBytes(content);
        return content;
    }

    @Test
    void eachNodeShowsWhatAnotherHasAcknowledged() throws Exception {
        String key = "2026/a b+ü&.csv";
        byte[] content = random(300_000);
        next().createBucket(request -> request.bucket("sales"));
        next().putObject(request -> request.bucket("sales").key("empty/"), RequestBody.empty());
        String etag = next().putObject(
                        request -> request.bucket("sales")
                                .key(key)
                                .contentType("text/csv")
                                .metadata(Map.of("a", "b  c")),
                        RequestBody.fromBytes(content))
                .eTag();

        assertThat(next().getObjectAsBytes(request -> request.bucket("sales").key(key))
                        .asByteArray())
                .isEqualTo(content);
        assertThat(next().getObjectAsBytes(
                                request -> request.bucket("sales").key(key).range("bytes=-2"))
                        .asByteArray())
                .isEqualTo(Arrays.copyOfRange(content, 299_998, 300_000));
        next().copyObject(request -> request.sourceBucket("sales")
                .sourceKey(key)
                .destinationBucket("sales")
                .destinationKey("copy"));
        HeadObjectResponse head =
                next().headObject(request -> request.bucket("sales").key("copy"));
        assertThat(List.of(head.eTag(), head.contentType(), head.metadata()))
                .containsExactly(etag, "text/csv", Map.of("a", "b  c"));
        assertThat(next().listBuckets().buckets()).extracting(Bucket::name).contains("sales");
        assertThat(next().listObjectsV2Paginator(
                                request -> request.bucket("sales").maxKeys(1).encodingType("url"))
                        .contents())
                .extracting(S3Object::key)
                .containsExactly(key, "copy", "empty/");
        assertThat(next().listObjects(request -> request.bucket("sales").delimiter("/"))
                        .commonPrefixes())
                .extracting(CommonPrefix::prefix)
                .containsExactly("2026/", "empty/");
        assertThat(next().listObjectVersions(request -> request.bucket("sales")).versions())
                .hasSize(3);
        assertThat(next().getObjectTagging(request -> request.bucket("sales").key(key))
                        .tagSet())
                .isEmpty();
        assertThat(next().getBucketVersioning(request -> request.bucket("sales"))
                        .status())
                .isNull();
        assertThat(next().getBucketLocation(request -> request.bucket("sales")).locationConstraintAsString())
                .isEmpty();
        cluster.node(1)
                .files()
                .awaitLocal(FilePath.of("sales/copy"), Duration.ofMinutes(2))
                .get();
        assertThat(cluster.storageRoot(1).resolve("sales/copy")).hasBinaryContent(content);

        List<ObjectIdentifier> all = List.of(key, "copy", "empty/").stream()
                .map(name -> ObjectIdentifier.builder().key(name).build())
                .toList();
        assertThat(next().deleteObjects(request -> request.bucket("sales").delete(delete -> delete.objects(all)))
                        .deleted())
                .hasSize(3);
        assertThatThrownBy(() ->
                        next().getObject(request -> request.bucket("sales").key(key)))
                .isInstanceOf(NoSuchKeyException.class);
        next().deleteBucket(request -> request.bucket("sales"));
        assertThat(next().listBuckets().buckets()).extracting(Bucket::name).doesNotContain("sales");
        assertThat(cluster.node(1).prometheusMetrics())
                .containsPattern("s3_requests_total.*operation=\"\\w+\",status=\"200\"");
    }

    @Test
    void eachRequestOfAnUploadMayReachAnotherNode() {
        byte[] content = random(PART_BYTES);
        next().createBucket(request -> request.bucket("parts"));
        next().putObject(request -> request.bucket("parts").key("source"), RequestBody.fromString("0123"));
        String id = next().createMultipartUpload(
                        request -> request.bucket("parts").key("a"))
                .uploadId();
        String first = next().uploadPart(
                        request -> request.bucket("parts").key("a").uploadId(id).partNumber(1),
                        RequestBody.fromBytes(content))
                .eTag();
        String second = next().uploadPartCopy(request -> request.sourceBucket("parts")
                        .sourceKey("source")
                        .copySourceRange("bytes=1-2")
                        .destinationBucket("parts")
                        .destinationKey("a")
                        .uploadId(id)
                        .partNumber(2))
                .copyPartResult()
                .eTag();
        assertThat(next().listParts(request -> request.bucket("parts").key("a").uploadId(id))
                        .parts())
                .hasSize(2);
        assertThat(next().listMultipartUploads(request -> request.bucket("parts"))
                        .uploads())
                .hasSize(1);

        List<String> etags = IntStream.range(0, 2)
                .mapToObj(repetition -> next().completeMultipartUpload(request -> request.bucket("parts")
                                .key("a")
                                .uploadId(id)
                                .ifNoneMatch("*")
                                .multipartUpload(upload -> upload.parts(
                                        CompletedPart.builder()
                                                .partNumber(1)
                                                .eTag(first)
                                                .build(),
                                        CompletedPart.builder()
                                                .partNumber(2)
                                                .eTag(second)
                                                .build())))
                        .eTag())
                .toList();

        assertThat(etags)
                .containsOnly(
                        next().headObject(request -> request.bucket("parts").key("a"))
                                .eTag());
        byte[] expected = Arrays.copyOf(content, PART_BYTES + 2);
        expected[PART_BYTES] = '1';
        expected[PART_BYTES + 1] = '2';
        assertThat(next().getObjectAsBytes(request -> request.bucket("parts").key("a"))
                        .asByteArray())
                .isEqualTo(expected);
    }

    @Test
    @Tag("slow")
    void theAsynchronousClientWritesAndReads() throws Exception {
        byte[] content = random(PART_BYTES + 1);
        async.get(0).createBucket(request -> request.bucket("async")).get();
        async.get(1)
                .putObject(request -> request.bucket("async").key("plain"), AsyncRequestBody.fromBytes(content))
                .get();
        try (S3AsyncClient multipart = at(S3AsyncClient.builder(), uris.get(0))
                .multipartEnabled(true)
                .multipartConfiguration(sizes -> sizes.minimumPartSizeInBytes((long) PART_BYTES))
                .build()) {
            assertThat(multipart
                            .putObject(
                                    request -> request.bucket("async").key("parts"),
                                    AsyncRequestBody.fromBytes(content))
                            .get()
                            .eTag())
                    .endsWith("-2\"");
            assertThat(multipart
                            .getObject(
                                    request -> request.bucket("async").key("plain"), AsyncResponseTransformer.toBytes())
                            .get()
                            .asByteArray())
                    .isEqualTo(content);
        }
        assertThat(async.get(2)
                        .getObject(request -> request.bucket("async").key("parts"), AsyncResponseTransformer.toBytes())
                        .get()
                        .asByteArray())
                .isEqualTo(content);
    }

    @Test
    void racingConditionalWritersHaveOneWinner() {
        next().createBucket(request -> request.bucket("race"));
        String etag = null;
        for (int round = 0; round < 2; round++) {
            String expected = etag;
            List<CompletableFuture<String>> writers = IntStream.range(0, 32)
                    .mapToObj(writer -> async.get(writer % 3)
                            .putObject(
                                    request -> request.bucket("race")
                                            .key("lock")
                                            .ifMatch(expected)
                                            .ifNoneMatch(expected == null ? "*" : null),
                                    AsyncRequestBody.fromString(expected + " " + writer))
                            .handle((response, failure) -> failure == null
                                    ? response.eTag()
                                    : failure.getCause() instanceof S3Exception error
                                            ? "status " + error.statusCode()
                                            : failure.toString()))
                    .toList();
            List<String> outcomes =
                    writers.stream().map(CompletableFuture::join).toList();

            etag = next().headObject(request -> request.bucket("race").key("lock"))
                    .eTag();
            assertThat(outcomes).containsOnlyOnce(etag).containsOnly(etag, "status 412");
        }
    }

    @Test
    void aPresignedUrlNeedsNoKey() throws Exception {
        next().createBucket(request -> request.bucket("shared"));
        next().putObject(request -> request.bucket("shared").key("a b"), RequestBody.fromString("text"));
        try (S3Presigner presigner = S3Presigner.builder()
                        .endpointOverride(uris.get(2))
                        .region(Region.EU_WEST_1)
                        .credentialsProvider(CREDENTIALS)
                        .serviceConfiguration(S3Configuration.builder()
                                .pathStyleAccessEnabled(true)
                                .build())
                        .build();
                InputStream in = presigner
                        .presignGetObject(url -> url.signatureDuration(Duration.ofHours(1))
                                .getObjectRequest(request ->
                                        request.bucket("shared").key("a b").responseContentType("text/plain; a=b")))
                        .url()
                        .openStream()) {
            assertThat(new String(in.readAllBytes(), StandardCharsets.UTF_8)).isEqualTo("text");
        }
    }
}
