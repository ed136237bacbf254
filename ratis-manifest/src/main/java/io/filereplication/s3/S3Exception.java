package io.filereplication.s3;

import io.filereplication.ChangeRefusedException;
import io.filereplication.FileNotLocalException;
import io.filereplication.FileReplication;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.StorageException;
import io.filereplication.TooFewCopiesException;
import java.util.Arrays;
import java.util.Locale;
import java.util.concurrent.RejectedExecutionException;
import java.util.stream.Collectors;

/**
 * A request that fails with one of S3's errors. The message is one sentence with the way out, and is sent to the
 * client.
 */
final class S3Exception extends Exception {
    private static final long serialVersionUID = 1L;
    private static final int MAX_QUOTED_CHARS = 200;

    /** S3's error codes. On the wire, {@code NO_SUCH_KEY} is {@code NoSuchKey}. */
    enum Code {
        AUTHORIZATION_HEADER_MALFORMED(400),
        AUTHORIZATION_QUERY_PARAMETERS_ERROR(400),
        BAD_DIGEST(400),
        ENTITY_TOO_LARGE(400),
        ENTITY_TOO_SMALL(400),
        INCOMPLETE_BODY(400),
        INVALID_ARGUMENT(400),
        INVALID_BUCKET_NAME(400),
        INVALID_DIGEST(400),
        INVALID_PART(400),
        INVALID_PART_ORDER(400),
        INVALID_REQUEST(400),
        INVALID_URI(400, "InvalidURI"),
        KEY_TOO_LONG_ERROR(400),
        MALFORMED_TRAILER_ERROR(400),
        MALFORMED_XML(400, "MalformedXML"),
        MAX_MESSAGE_LENGTH_EXCEEDED(400),
        METADATA_TOO_LARGE(400),
        REQUEST_HEADER_SECTION_TOO_LARGE(400),
        REQUEST_TIMEOUT(400),
        CONTENT_SHA256_MISMATCH(400, "XAmzContentSHA256Mismatch"),
        ACCESS_DENIED(403),
        INVALID_ACCESS_KEY_ID(403),
        REQUEST_TIME_TOO_SKEWED(403),
        SIGNATURE_DOES_NOT_MATCH(403),
        NO_SUCH_BUCKET(404),
        NO_SUCH_BUCKET_POLICY(404),
        NO_SUCH_CORS_CONFIGURATION(404, "NoSuchCORSConfiguration"),
        NO_SUCH_KEY(404),
        NO_SUCH_LIFECYCLE_CONFIGURATION(404),
        NO_SUCH_PUBLIC_ACCESS_BLOCK_CONFIGURATION(404),
        NO_SUCH_TAG_SET(404),
        NO_SUCH_UPLOAD(404),
        NO_SUCH_WEBSITE_CONFIGURATION(404),
        OBJECT_LOCK_CONFIGURATION_NOT_FOUND_ERROR(404),
        OWNERSHIP_CONTROLS_NOT_FOUND_ERROR(404),
        REPLICATION_CONFIGURATION_NOT_FOUND_ERROR(404),
        SERVER_SIDE_ENCRYPTION_CONFIGURATION_NOT_FOUND_ERROR(404),
        BUCKET_ALREADY_EXISTS(409),
        BUCKET_NOT_EMPTY(409),
        /** Not a code of Amazon's S3, where {@code a} and {@code a/b} can both exist. */
        PATH_CONFLICT(409),
        MISSING_CONTENT_LENGTH(411),
        PRECONDITION_FAILED(412),
        INVALID_PART_NUMBER(416),
        INVALID_RANGE(416),
        INTERNAL_ERROR(500),
        NOT_IMPLEMENTED(501),
        SERVICE_UNAVAILABLE(503),
        SLOW_DOWN(503);

        final int status;
        final String text;

        Code(int status) {
            this.status = status;
            this.text = camelCase(name());
        }

        Code(int status, String text) {
            this.status = status;
            this.text = text;
        }

        S3Exception because(String message) {
            return new S3Exception(this, message);
        }
    }

    private final Code code;

    private S3Exception(Code code, String message) {
        super(message, null, false, false);
        this.code = code;
    }

    /** Returns this error with a second sentence, unless {@code advice} is empty. */
    S3Exception withAdvice(String advice) {
        return advice.isEmpty() ? this : code.because(getMessage() + ". " + advice);
    }

    Code code() {
        return code;
    }

    /**
     * Converts a failure of {@link FileReplication}. Messages about the disk name local paths, so the client does not
     * get them.
     */
    static S3Exception of(Throwable failure) {
        Throwable cause = Workers.cause(failure);
        if (cause instanceof S3Exception known) {
            return known;
        }
        if (DirectMemory.reportShortage(cause)) {
            return Code.SERVICE_UNAVAILABLE.because("The direct memory of this node has run out: retry");
        }
        if (cause instanceof StorageException storage && storage.kind() == StorageException.Kind.NO_ROOM) {
            return Code.SERVICE_UNAVAILABLE.because("The disk of this node is full: free some space, then retry");
        }
        if (Workers.isConflict(cause)
                || (cause instanceof StorageException storage && storage.kind() == StorageException.Kind.BUSY)) {
            return Code.SLOW_DOWN.because("There are too many concurrent writes, and nothing was written: retry");
        }
        if (cause instanceof OutcomeUnknownException) {
            return Code.SERVICE_UNAVAILABLE.because(
                    "It is not known whether the write took effect: read the object, or retry");
        }
        if (cause instanceof TooFewCopiesException) {
            return Code.SERVICE_UNAVAILABLE.because(
                    "Too few members can store the object, because they are down, full or behind a firewall: the status of this node has the cause");
        }
        if (cause instanceof FileNotLocalException || cause.getCause() instanceof FileNotLocalException) {
            return Code.SERVICE_UNAVAILABLE.because(
                    "This node does not have the bytes yet: retry, or use another node");
        }
        if (cause instanceof RejectedExecutionException
                || (cause instanceof ChangeRefusedException refused
                        && refused.reason() != ChangeRefusedException.Reason.INVALID)) {
            return noQuorum();
        }
        return Code.INTERNAL_ERROR.because("The request failed: see the log of the node");
    }

    static S3Exception noQuorum() {
        return Code.SERVICE_UNAVAILABLE.because(
                "This node does not reach a quorum, or was removed from the group: retry, or use another node");
    }

    /** Returns text from a request in a form that is safe for a message and for the log. */
    static String quote(String text) {
        StringBuilder out = new StringBuilder("'");
        text.codePoints().limit(MAX_QUOTED_CHARS).forEach(c -> {
            switch (Character.getType(c)) {
                case Character.CONTROL,
                        Character.FORMAT,
                        Character.LINE_SEPARATOR,
                        Character.PARAGRAPH_SEPARATOR,
                        Character.SURROGATE,
                        Character.UNASSIGNED -> out.append(String.format("\\u%04x", c));
                default -> out.appendCodePoint(c);
            }
        });
        return out.append(text.codePointCount(0, text.length()) > MAX_QUOTED_CHARS ? "...'" : "'")
                .toString();
    }

    /** Converts the name of a constant to S3's spelling. */
    static String camelCase(String constant) {
        return Arrays.stream(constant.split("_", -1))
                .map(word -> word.charAt(0) + word.substring(1).toLowerCase(Locale.ROOT))
                .collect(Collectors.joining());
    }
}
