package io.filereplication.s3;

import static io.filereplication.s3.S3Exception.quote;

import io.filereplication.Sha256;
import io.filereplication.s3.S3Exception.Code;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Decodes a body in the encoding {@code aws-chunked}, and verifies the signature of each chunk. Not thread-safe.
 *
 * <pre>
 * 5;chunk-signature=...
 * hello
 * 0;chunk-signature=...
 * x-amz-checksum-crc32:NhCmhg==
 * x-amz-trailer-signature:...
 * (empty line)
 * </pre>
 */
final class ChunkDecoder {
    private static final int MAX_LINE_BYTES = 256;
    private static final int MAX_TRAILER_LINES = 16;
    private static final String TRAILER_SIGNATURE = "x-amz-trailer-signature";
    private static final Pattern HEAD = Pattern.compile("(\\p{XDigit}{1,15})(?:;chunk-signature=(.*))?");

    private enum State {
        HEAD,
        BYTES,
        END_OF_BYTES,
        TRAILER
    }

    private final @Nullable Signature signature;
    private final MessageDigest digest = Sha256.newDigest();
    private final StringBuilder line = new StringBuilder();
    private final List<String> trailerLines = new ArrayList<>();
    private State state = State.HEAD;
    private long remainingBytes;
    private String claimed = "";

    /** @param signature null if the chunks are unsigned */
    ChunkDecoder(@Nullable Signature signature) {
        this.signature = signature;
    }

    /** Consumes {@code input}, and adds slices of it to {@code content}. A chunk is verified only at its end. */
    void decode(ByteBuffer input, List<ByteBuffer> content) throws S3Exception {
        while (input.hasRemaining()) {
            if (state == State.BYTES) {
                int count = (int) Math.min(remainingBytes, input.remaining());
                ByteBuffer slice = input.slice(input.position(), count);
                input.position(input.position() + count);
                if (signature != null) {
                    digest.update(slice.duplicate());
                }
                content.add(slice);
                remainingBytes -= count;
                state = remainingBytes == 0 ? State.END_OF_BYTES : State.BYTES;
                continue;
            }
            char next = (char) (input.get() & 0xff);
            if (next == '\n') {
                boolean hasReturn = !line.isEmpty() && line.charAt(line.length() - 1) == '\r';
                accept(line.substring(0, line.length() - (hasReturn ? 1 : 0)));
                line.setLength(0);
            } else if (line.append(next).length() > MAX_LINE_BYTES) {
                throw malformed("a line has more than " + MAX_LINE_BYTES + " bytes");
            }
        }
    }

    private void accept(String text) throws S3Exception {
        if (state == State.HEAD) {
            Matcher head = HEAD.matcher(text);
            if (!head.matches()) {
                throw malformed("a chunk does not begin with its size");
            }
            remainingBytes = Long.parseLong(head.group(1), 16);
            claimed = Objects.requireNonNullElse(head.group(2), "");
            state = remainingBytes == 0 ? State.TRAILER : State.BYTES;
            if (remainingBytes == 0) {
                verifyChunk();
            }
        } else if (state == State.END_OF_BYTES) {
            if (!text.isEmpty()) {
                throw malformed("a chunk is longer than its size");
            }
            verifyChunk();
            state = State.HEAD;
        } else if (trailerLines.size() < MAX_TRAILER_LINES) {
            trailerLines.add(text);
        } else {
            throw malformed("the trailer has more than " + MAX_TRAILER_LINES + " lines");
        }
    }

    private void verifyChunk() throws S3Exception {
        if (signature != null) {
            signature.verifyChunk(digest.digest(), claimed);
        }
    }

    /** Ends the body, and returns the fields of its trailer. */
    Map<String, String> end(boolean hasTrailer) throws S3Exception {
        if (!line.isEmpty()
                || trailerLines.isEmpty()
                || !trailerLines.get(trailerLines.size() - 1).isEmpty()) {
            throw malformed("the last chunk or its empty line is missing");
        }
        Map<String, String> fields = new TreeMap<>();
        // MinIO's client sends an empty line before the signature.
        for (String field :
                trailerLines.stream().filter(text -> !text.isEmpty()).toList()) {
            int colon = field.indexOf(':');
            String name = field.substring(0, Math.max(0, colon)).toLowerCase(Locale.ROOT);
            if (fields.put(name, field.substring(colon + 1).strip()) != null) {
                throw malformed("the trailer has " + quote(name) + " twice");
            }
        }
        if (signature != null && hasTrailer) {
            String trailerSignature = Objects.requireNonNullElse(fields.remove(TRAILER_SIGNATURE), "");
            StringBuilder signed = new StringBuilder();
            fields.forEach((name, value) ->
                    signed.append(name).append(':').append(value).append('\n'));
            signature.verifyTrailer(signed.toString(), trailerSignature);
        }
        return fields;
    }

    private static S3Exception malformed(String why) {
        return Code.INCOMPLETE_BODY.because("The body is not valid aws-chunked, because " + why + ": send it again");
    }
}
