package io.filereplication.s3;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.fuzz.FuzzTarget;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The fuzz targets of the endpoint's parsers. The corpus of a target has the same name below
 * {@code src/test/resources/fuzz-s3}.
 */
public final class S3Fuzz {
    static final Map<String, FuzzTarget> TARGETS = Map.of(
            "head",
            S3Fuzz::head,
            "chunks",
            S3Fuzz::chunks,
            "xml",
            S3Fuzz::xml,
            "keys",
            S3Fuzz::keys,
            "metadata",
            S3Fuzz::metadata);

    private S3Fuzz() {}

    /** Entry point for Jazzer. {@code -Dfuzz.target} names the target. */
    public static void fuzzerTestOneInput(byte[] input) throws Exception {
        Objects.requireNonNull(TARGETS.get(System.getProperty("fuzz.target", "")), "fuzz.target")
                .run(input);
    }

    private static void mayReject(Callable<?> parser) throws Exception {
        try {
            parser.call();
        } catch (S3Exception e) {
            // The error must be well-formed, whatever it quotes.
            XmlElement.parse(Reply.of(e, "id").document(), "Error");
        }
    }

    /** The input is a method, a URI and headers, each on a line. */
    private static Request request(byte[] input) throws S3Exception {
        String[] lines = (new String(input, ISO_8859_1) + "\n").split("\n", -1);
        return Request.parse(
                lines[0],
                lines[1],
                Stream.of(lines)
                        .skip(2)
                        .filter(line -> line.contains(":"))
                        .map(line ->
                                Map.entry(line.substring(0, line.indexOf(':')), line.substring(line.indexOf(':') + 1)))
                        .toList());
    }

    /** No input knows the secret, and no name leaves its bucket. */
    private static void head(byte[] input) throws Exception {
        mayReject(() -> {
            Request request = request(input);
            Operation operation = Operation.of(request);
            mayReject(() -> {
                AccessKey key = new AccessKey("id", "no input knows this", true, null);
                throw new AssertionError(
                        Signature.verify(request, id -> key, SignatureTest.TIME).key());
            });
            mayReject(() -> requireInBucket(ObjectName.of(request)));
            mayReject(() -> requireInBucket(ObjectName.sourceOf(request)));
            mayReject(() -> assertThat(Upload.of(Upload.of(request).part(1))).isIn(Upload.of(request), null));
            mayReject(() -> {
                Range range = Range.parse(request.headers().getOrDefault("range", ""), 100);
                return range == null
                        || assertThat(List.of(range.start(), range.end() - 1))
                                        .isSorted()
                                        .allMatch(at -> at >= 0 && at < 100)
                                != null;
            });
            mayReject(() -> Range.parseExactly(request.headers().getOrDefault("range", ""), 100));
            operation.requireSupported(request);
            return null;
        });
    }

    private static FilePath requireInBucket(ObjectName name) throws S3Exception {
        FilePath path = name.path();
        assertThat(name.isMarker() ? ObjectName.fromMarker(path) : path.value())
                .isEqualTo(name.bucket() + "/" + name.key())
                .doesNotStartWith(".");
        return path;
    }

    /** The result does not depend on the pieces in which the bytes arrive. */
    private static void chunks(byte[] input) {
        assertThat(decode(input, 1)).isEqualTo(decode(input, Integer.MAX_VALUE));
    }

    private static String decode(byte[] input, int pieceBytes) {
        ChunkDecoder chunks = new ChunkDecoder(null);
        List<ByteBuffer> content = new ArrayList<>();
        try {
            for (int at = 0; at < input.length; at += Math.min(pieceBytes, input.length)) {
                chunks.decode(ByteBuffer.wrap(input, at, Math.min(pieceBytes, input.length - at)), content);
            }
            return chunks.end(true) + content.stream().map(ISO_8859_1::decode).collect(Collectors.joining());
        } catch (S3Exception e) {
            return e.getMessage();
        }
    }

    private static void xml(byte[] input) throws Exception {
        mayReject(() -> XmlElement.parse(ByteBuffer.wrap(input), "Delete"));
    }

    private static void keys(byte[] input) {
        assertThat(KeysFile.parse(new String(input, UTF_8), "keys").mistakes())
                .allMatch(mistake -> mistake.startsWith("Line "));
    }

    /** Accepted metadata comes back unchanged, and any stored text can be read. */
    private static void metadata(byte[] input) throws Exception {
        String text = new String(input, 0, Math.min(input.length, 128), ISO_8859_1);
        for (String key : List.of("s3.0", "s3.z0")) {
            assertThat(headersOf(Attributes.of(Map.of(key, text))))
                    .allSatisfy((name, value) -> assertThat(name + value).doesNotContain("\r", "\n"));
        }
        mayReject(() -> {
            Request request = request(input);
            Map<String, String> stored = headersOf(Metadata.of(request).attributes());
            request.headers()
                    .forEach((name, value) -> assertThat(
                                    !name.startsWith("x-amz-meta-") || value.equals(stored.get(name)))
                            .as(name)
                            .isTrue());
            return null;
        });
    }

    private static Map<String, String> headersOf(Attributes attributes) {
        Lsn lsn = new Lsn(1, 0);
        return Metadata.of(new FileEntry(
                        FilePath.of("a"), Sha256.OF_EMPTY, 0, NodeId.of("n"), Instant.EPOCH, attributes, lsn, lsn))
                .headers();
    }
}
