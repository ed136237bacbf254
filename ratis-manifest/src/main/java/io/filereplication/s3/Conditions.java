package io.filereplication.s3;

import io.filereplication.FileEntry;
import io.filereplication.s3.S3Exception.Code;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.Arrays;
import java.util.Date;
import java.util.Locale;
import java.util.Optional;
import org.apache.ratis.thirdparty.io.netty.handler.codec.DateFormatter;
import org.jspecify.annotations.Nullable;

/** The {@code If-} headers of a request, evaluated in the order of RFC 9110. */
final class Conditions {
    private static final int MAX_DATE_CHARS = 64;
    private static final Duration MAX_AHEAD = Duration.ofMinutes(1);
    private static final DateTimeFormatter HTTP_DATE = DateTimeFormatter.ofPattern(
                    "EEE, dd MMM uuuu HH:mm:ss 'GMT'", Locale.US)
            .withZone(ZoneOffset.UTC);

    private Conditions() {}

    static String formatDate(Instant time) {
        return HTTP_DATE.format(time);
    }

    /** Returns null for a malformed date. */
    static @Nullable Instant parseDate(@Nullable String text) {
        try {
            return text == null ? null : DateTimeFormatter.RFC_1123_DATE_TIME.parse(text, Instant::from);
        } catch (DateTimeException e) {
            // Netty also reads the two obsolete forms, but ignores a time zone, and throws for a longer text.
            return Optional.ofNullable(text)
                    .filter(date -> date.length() <= MAX_DATE_CHARS)
                    .map(DateFormatter::parseHttpDate)
                    .map(Date::toInstant)
                    .orElse(null);
        }
    }

    static boolean areInWrite(Request request) {
        return request.header("if-match") != null || request.header("if-none-match") != null;
    }

    /**
     * Throws unless a write may replace or delete {@code present}. The caller makes its change expect the same entry.
     */
    static void requireForWrite(Request request, @Nullable FileEntry present) throws S3Exception {
        String match = request.header("if-match");
        if (match != null && present == null) {
            throw ObjectName.of(request).missing();
        }
        if (match != null && present != null && !matches(match, present)) {
            throw failed("If-Match");
        }
        if (request.header("if-none-match") != null && present != null) {
            throw failed("If-None-Match");
        }
    }

    /**
     * Returns true if {@code time} comes from a wrong clock. An object keeps such a time when it is replaced, so a
     * cache that compares it would never see the new bytes.
     */
    static boolean isFarAhead(Instant time, Instant now) {
        return time.isAfter(now.plus(MAX_AHEAD));
    }

    /** Evaluates the conditions of a GET or a HEAD. Returns false if the client's copy is current. */
    static boolean isModified(Request request, FileEntry entry, Instant now) throws S3Exception {
        Instant since = parseDate(request.header("if-modified-since"));
        return isModified(request, "", entry, since != null && isFarAhead(since, now) ? null : since);
    }

    /** Throws unless the {@code x-amz-copy-source-if-} conditions hold. */
    static void requireCopyable(Request request, FileEntry source) throws S3Exception {
        String prefix = Operation.COPY_SOURCE + "-";
        if (!isModified(request, prefix, source, parseDate(request.header(prefix + "if-modified-since")))) {
            throw failed("on the source of the copy");
        }
    }

    /** {@code prefix} begins the names of the headers. */
    private static boolean isModified(Request request, String prefix, FileEntry entry, @Nullable Instant since)
            throws S3Exception {
        String match = request.header(prefix + "if-match");
        Instant unmodified = parseDate(request.header(prefix + "if-unmodified-since"));
        if (match != null ? !matches(match, entry) : unmodified != null && isAfter(entry, unmodified)) {
            throw failed(match != null ? "If-Match" : "If-Unmodified-Since");
        }
        String noneMatch = request.header(prefix + "if-none-match");
        return noneMatch != null
                ? !matches(noneMatch.replace("W/", ""), entry)
                : since == null || isAfter(entry, since);
    }

    /** Returns false if {@code If-Range} names another version, so that the client needs the complete object. */
    static boolean allowRange(Request request, FileEntry entry) {
        String version = request.header("if-range");
        return version == null
                || matches(version, entry)
                || Metadata.lastModified(entry).equals(parseDate(version));
    }

    static boolean matches(String etags, FileEntry entry) {
        return etags.equals("*")
                || Arrays.stream(etags.split(",", -1))
                        .map(ETag::unquote)
                        .anyMatch(ETag.of(entry).value()::equals);
    }

    private static boolean isAfter(FileEntry entry, Instant time) {
        return Metadata.lastModified(entry).isAfter(time);
    }

    static S3Exception failed(String condition) {
        return Code.PRECONDITION_FAILED.because("The condition " + condition + " does not hold: read the object again");
    }
}
