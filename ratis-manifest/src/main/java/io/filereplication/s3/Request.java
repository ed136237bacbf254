package io.filereplication.s3;

import static io.filereplication.s3.S3Exception.quote;
import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.s3.S3Exception.Code;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Locale;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * The head of a request, decoded. Immutable. Header values have one character for each byte.
 *
 * @param rawPath the path as it was sent
 * @param path the decoded path: {@code /}, {@code /bucket} or {@code /bucket/key}
 * @param query the decoded parameters; a parameter without a value has the empty text
 * @param sent the headers by their lower-case names; the values of a repeated header are joined by commas
 * @param headers {@code sent}, and the {@code x-amz-} parameters, into which a presigned URL may have moved its headers
 */
record Request(
        String method,
        String rawPath,
        String path,
        Map<String, String> query,
        Map<String, String> sent,
        SortedMap<String, String> headers) {
    static final String AMZ = "x-amz-";

    private static final HexFormat HEX = HexFormat.of().withUpperCase();
    private static final Pattern ABSOLUTE = Pattern.compile("(?i)https?://([^/?]*)/?");
    private static final Pattern HEADER_NAME = Pattern.compile("[a-z0-9!#$%&'*+.^_`|~-]+");

    static Request parse(String method, String target, Iterable<Map.Entry<String, String>> lines) throws S3Exception {
        Matcher absolute = ABSOLUTE.matcher(target);
        boolean isAbsolute = absolute.lookingAt();
        String uri = isAbsolute ? "/" + target.substring(absolute.end()) : target;
        if (!uri.startsWith("/")) {
            throw Code.INVALID_URI.because("The path " + quote(uri) + " does not begin with '/': send /BUCKET/KEY");
        }
        int mark = uri.indexOf('?');
        String rawPath = mark < 0 ? uri : uri.substring(0, mark);
        Map<String, String> query = mark < 0 ? Map.of() : query(uri.substring(mark + 1));
        SortedMap<String, String> sent = new TreeMap<>();
        for (Map.Entry<String, String> line : lines) {
            sent.merge(line.getKey().toLowerCase(Locale.ROOT), line.getValue(), (one, other) -> one + "," + other);
        }
        if (isAbsolute) {
            // RFC 9112 lets the target win. The signature then has to cover this name.
            sent.put("host", absolute.group(1));
        }
        SortedMap<String, String> headers = query.isEmpty() ? sent : new TreeMap<>(sent);
        for (Map.Entry<String, String> parameter : query.entrySet()) {
            String name = parameter.getKey().toLowerCase(Locale.ROOT);
            if (name.startsWith(AMZ)) {
                headers.putIfAbsent(name, headerValue(name, parameter.getValue()));
            }
        }
        return new Request(method, rawPath, decode(rawPath), query, sent, headers);
    }

    private static Map<String, String> query(String text) throws S3Exception {
        Map<String, String> query = new HashMap<>();
        for (String parameter : text.split("&", -1)) {
            int equals = parameter.indexOf('=');
            String name = decodeForm(equals < 0 ? parameter : parameter.substring(0, equals));
            String value = equals < 0 ? "" : decodeForm(parameter.substring(equals + 1));
            if (!parameter.isEmpty() && query.put(name, value) != null) {
                throw Code.INVALID_ARGUMENT.because("The parameter " + quote(name) + " occurs twice: send it once");
            }
        }
        return query;
    }

    /** Converts the value of a parameter to the value of a header. */
    static String headerValue(String name, String text) throws S3Exception {
        String value = new String(text.strip().getBytes(UTF_8), ISO_8859_1);
        if (!isHeader(name, value)) {
            throw Code.INVALID_ARGUMENT.because(
                    "The parameter " + quote(name) + " cannot be a header: remove its control characters");
        }
        return value;
    }

    static boolean isHeader(String name, String value) {
        return HEADER_NAME.matcher(name).matches()
                && value.chars().allMatch(c -> c == '\t' || (c >= ' ' && c != 0x7f && c <= 0xff))
                && value.equals(value.trim());
    }

    /** Returns this request for another decoded path. */
    Request at(String other) {
        return new Request(method, rawPath, other, query, sent, headers);
    }

    Request inBucket(String bucket) {
        return at("/" + bucket + path);
    }

    String bucket() {
        int slash = path.indexOf('/', 1);
        return slash < 0 ? path.substring(1) : path.substring(1, slash);
    }

    /** The key, or the empty text in a request for a bucket. */
    String key() {
        int slash = path.indexOf('/', 1);
        return slash < 0 ? "" : path.substring(slash + 1);
    }

    @Nullable
    String header(String name) {
        return headers.get(name);
    }

    /** Returns a parameter, or the empty text. */
    String parameter(String name) {
        return query.getOrDefault(name, "");
    }

    /** Returns a parameter that is a number of at least 0. */
    int number(String name, int preset) throws S3Exception {
        String text = query.get(name);
        long number = text == null ? preset : digits(text);
        if (number < 0 || number > Integer.MAX_VALUE) {
            throw Code.INVALID_ARGUMENT.because(
                    name + " is " + quote(parameter(name)) + ": send a number from 0 to " + Integer.MAX_VALUE);
        }
        return (int) number;
    }

    /** Parses up to 18 decimal digits. Returns -1 for any other text. */
    static long digits(String text) {
        boolean isNumber =
                !text.isEmpty() && text.length() <= 18 && text.chars().allMatch(c -> c >= '0' && c <= '9');
        return isNumber ? Long.parseLong(text) : -1;
    }

    /** Like {@link #decode}, but {@code +} is a space. */
    static String decodeForm(String text) throws S3Exception {
        return decode(text.replace('+', ' '));
    }

    /**
     * Decodes percent-encoded UTF-8. Malformed text is rejected, because a replacement character would change a key.
     */
    static String decode(String text) throws S3Exception {
        ByteBuffer bytes = ByteBuffer.allocate(text.length());
        try {
            for (int at = 0; at < text.length(); ) {
                boolean isEscape = text.charAt(at) == '%';
                bytes.put((byte) (isEscape ? HexFormat.fromHexDigits(text, at + 1, at + 3) : text.charAt(at)));
                at += isEscape ? 3 : 1;
            }
            return UTF_8.newDecoder().decode(bytes.flip()).toString();
        } catch (CharacterCodingException | IllegalArgumentException | IndexOutOfBoundsException e) {
            throw Code.INVALID_URI.because(quote(text) + " cannot be decoded: send percent-encoded UTF-8");
        }
    }

    /** Percent-encodes all bytes except the unreserved characters of RFC 3986. */
    static String encode(String text, boolean keepsSlashes) {
        StringBuilder out = new StringBuilder(text.length() + 8);
        for (byte b : text.getBytes(UTF_8)) {
            if ((b > 0 && Character.isLetterOrDigit(b)) || "-._~".indexOf(b) >= 0 || (b == '/' && keepsSlashes)) {
                out.append((char) b);
            } else {
                out.append('%').append(HEX.toHexDigits(b));
            }
        }
        return out.toString();
    }

    /** Omits the query and the headers, which contain the signature. */
    @Override
    public String toString() {
        return quote(method + " " + path);
    }
}
