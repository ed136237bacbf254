package io.filereplication.s3;

import static io.filereplication.s3.S3Exception.quote;

import io.filereplication.StorageException;
import io.filereplication.s3.S3Exception.Code;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Decodes and verifies the body of a request: its length, its signatures and its checksums. Every body passes this
 * class, and an operation runs only after {@link #end}. Not thread-safe.
 */
final class PayloadVerifier {
    private static final Pattern SHA256 = Pattern.compile("\\p{XDigit}{64}");
    /**
     * The SDK for JavaScript puts the CRC-32 of no bytes into each presigned URL, whatever the body will be. S3 ignores
     * it.
     */
    private static final String CRC32_OF_EMPTY = "AAAAAA==";

    /** The length of the content, or -1 if the client does not know it. */
    final long declaredBytes;

    private final @Nullable ChunkDecoder chunks;
    private final @Nullable String sha256;
    private final boolean hasTrailer;
    private final Map<Checksum, String> claimed = new EnumMap<>(Checksum.class);
    private final Set<Checksum> inTrailer = EnumSet.noneOf(Checksum.class);
    private final long maxBytes;
    private final Code tooLarge;
    private long receivedBytes;

    /** Rejects a request whose headers do not describe a body that we can verify. */
    PayloadVerifier(Request request, Operation operation, Signature signature) throws S3Exception {
        String form = signature.payload;
        chunks = switch (form) {
            case "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER" ->
                new ChunkDecoder(signature);
            case "STREAMING-UNSIGNED-PAYLOAD-TRAILER" -> new ChunkDecoder(null);
            default -> null;
        };
        sha256 = SHA256.matcher(form).matches() ? form : null;
        if (chunks == null && sha256 == null && !form.equals(Signature.UNSIGNED_PAYLOAD)) {
            throw Code.INVALID_ARGUMENT.because("x-amz-content-sha256 is " + quote(form)
                    + ": send the body's SHA-256, or " + Signature.UNSIGNED_PAYLOAD);
        }
        hasTrailer = form.endsWith("-TRAILER");
        int maxDocumentBytes = operation.isRead() ? Body.SMALL_DOCUMENT_BYTES : Body.MAX_DOCUMENT_BYTES;
        maxBytes = operation.storesBody() ? Body.MAX_FILE_BYTES : maxDocumentBytes;
        tooLarge = operation.storesBody() ? Code.ENTITY_TOO_LARGE : Code.MAX_MESSAGE_LENGTH_EXCEEDED;
        declaredBytes = declaredBytes(request, operation, chunks != null);
        requireWithinLimit(declaredBytes);
        readChecksums(request, operation);
        requireAnnounced(request, operation);
    }

    static S3Exception ambiguousEnd(String coding) {
        return Code.INVALID_REQUEST.because("Transfer-Encoding is " + quote(coding)
                + ": send either Content-Length or 'Transfer-Encoding: chunked'");
    }

    static boolean hasChecksum(Iterable<Map.Entry<String, String>> fields) {
        for (Map.Entry<String, String> field : fields) {
            String name = field.getKey().toLowerCase(Locale.ROOT);
            if (name.startsWith("x-amz-checksum-") || name.equals(Checksum.MD5.header())) {
                return true;
            }
        }
        return false;
    }

    private static long declaredBytes(Request request, Operation operation, boolean isChunked) throws S3Exception {
        String coding = request.header("transfer-encoding");
        // Netty would take another coding for an empty body, and a proxy may disagree with us about where the body
        // ends.
        if (coding != null && (!coding.equalsIgnoreCase("chunked") || request.header("content-length") != null)) {
            throw ambiguousEnd(coding);
        }
        String decoded = request.header("x-amz-decoded-content-length");
        String length = isChunked ? decoded : request.header("content-length");
        if (!isChunked && decoded != null && !decoded.equals(length)) {
            throw Code.INVALID_REQUEST.because("The body is aws-chunked: name its form in x-amz-content-sha256");
        }
        if (length == null && !isChunked && coding != null) {
            return -1;
        }
        long bytes = length == null && !isChunked && !operation.storesBody()
                ? 0
                : Request.digits(Objects.requireNonNullElse(length, ""));
        if (bytes < 0) {
            throw Code.MISSING_CONTENT_LENGTH.because(
                    "The body has no length: send " + (isChunked ? "x-amz-decoded-content-length" : "Content-Length"));
        }
        return bytes;
    }

    private void readChecksums(Request request, Operation operation) throws S3Exception {
        for (Checksum each : Checksum.values()) {
            String value = request.header(each.header());
            // The checksum of CompleteMultipartUpload is that of the object.
            boolean isOfBody = each == Checksum.MD5 || operation != Operation.COMPLETE_MULTIPART_UPLOAD;
            if (value != null
                    && isOfBody
                    && (!value.equals(CRC32_OF_EMPTY) || request.sent().containsKey(each.header()))) {
                each.parse(value);
                claimed.put(each, value);
            }
        }
        String trailer = request.header("x-amz-trailer");
        for (String name : trailer == null ? new String[0] : trailer.split(",", -1)) {
            inTrailer.add(Arrays.stream(Checksum.values())
                    .filter(each ->
                            hasTrailer && each.header().equalsIgnoreCase(name.strip()) && !claimed.containsKey(each))
                    .findFirst()
                    .orElseThrow(() -> Code.INVALID_REQUEST.because("The trailer " + quote(name)
                            + " cannot be verified: send a supported checksum once, in a body with a trailer")));
        }
    }

    /** In a copy and in the frame of a multipart upload, the name of an algorithm is not about this body. */
    private void requireAnnounced(Request request, Operation operation) throws S3Exception {
        for (String header : List.of("x-amz-sdk-checksum-algorithm", "x-amz-checksum-algorithm")) {
            String name = request.header(header);
            if (name != null && !operation.isRead()) {
                Checksum announced = Checksum.named(name);
                boolean isOfBody = operation.storesBody() || operation == Operation.DELETE_OBJECTS;
                if (isOfBody && !inTrailer.contains(announced) && request.header(announced.header()) == null) {
                    throw announced.notSent();
                }
            }
        }
        String type = request.header("x-amz-checksum-type");
        if (type != null && !type.equalsIgnoreCase("COMPOSITE") && !type.equalsIgnoreCase("FULL_OBJECT")) {
            throw Code.INVALID_REQUEST.because(
                    "x-amz-checksum-type is " + quote(type) + ": send COMPOSITE or FULL_OBJECT");
        }
    }

    /** The checksums that the body must compute. */
    Set<Checksum> checksums() {
        Set<Checksum> all = EnumSet.noneOf(Checksum.class);
        all.addAll(claimed.keySet());
        all.addAll(inTrailer);
        return all;
    }

    /** Decodes the next bytes of the request into {@code body}. Blocks. */
    void accept(List<ByteBuffer> input, Body body) throws S3Exception, StorageException {
        List<ByteBuffer> content = input;
        if (chunks != null) {
            content = new ArrayList<>();
            for (ByteBuffer each : input) {
                chunks.decode(each, content);
            }
        }
        for (ByteBuffer each : content) {
            receivedBytes += each.remaining();
        }
        requireWithinLimit(receivedBytes);
        if (declaredBytes >= 0 && receivedBytes > declaredBytes) {
            throw wrongLength();
        }
        body.write(content);
    }

    /** Finishes {@code body}, and throws unless it is exactly the body that the client described. */
    void end(Body body) throws S3Exception, StorageException {
        Map<String, String> trailer = chunks == null ? new HashMap<>() : chunks.end(hasTrailer);
        if (declaredBytes >= 0 && receivedBytes != declaredBytes) {
            throw wrongLength();
        }
        if (!trailer.keySet().equals(inTrailer.stream().map(Checksum::header).collect(Collectors.toSet()))) {
            throw Code.MALFORMED_TRAILER_ERROR.because(
                    "The trailer is not as announced: send the fields of x-amz-trailer");
        }
        inTrailer.forEach(each -> claimed.put(each, trailer.getOrDefault(each.header(), "")));
        body.finish();
        if (sha256 != null && !Arrays.equals(HexFormat.of().parseHex(sha256), body.checksum(Checksum.SHA256))) {
            throw Code.CONTENT_SHA256_MISMATCH.because("The body does not have the signed SHA-256: send it again");
        }
        for (Map.Entry<Checksum, String> each : claimed.entrySet()) {
            each.getKey().requireEqual(each.getValue(), body.checksum(each.getKey()));
        }
    }

    private void requireWithinLimit(long bytes) throws S3Exception {
        if (bytes > maxBytes) {
            throw tooLarge.because("The body has more than " + maxBytes + " bytes: "
                    + (tooLarge == Code.ENTITY_TOO_LARGE ? "use a multipart upload with smaller parts" : "send less"));
        }
    }

    private S3Exception wrongLength() {
        return Code.INCOMPLETE_BODY.because(
                "The body does not have the declared " + declaredBytes + " bytes: send it again");
    }
}
