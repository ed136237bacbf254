package io.filereplication.s3;

import static io.filereplication.s3.S3Exception.quote;
import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.s3.S3Exception.Code;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.StringJoiner;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import java.util.zip.DataFormatException;
import java.util.zip.Deflater;
import java.util.zip.Inflater;
import org.jspecify.annotations.Nullable;

/**
 * The content headers and the {@code x-amz-meta-} headers of an object, and their form as attributes of its file.
 * Immutable.
 *
 * <p>A file has only 16 short attributes, so the headers become lines of one text, which is cut into {@code s3.0},
 * {@code s3.1} and so on. The content type has the empty name, and {@code +} stands for {@code x-amz-meta-}:
 *
 * <pre>
 * :text/csv
 * cache-control:no-cache
 * +mtime:1767225600
 * </pre>
 *
 * <p>S3's 2 KB of metadata leave no space for the ETag. A text that is too long is therefore deflated, and stored in
 * {@code s3.z0}, {@code s3.z1} and so on, with seven bits in each character.
 *
 * @param packed the attributes that contain the headers
 */
record Metadata(Map<String, String> packed) {
    /** The parameters with which a GET replaces content headers. */
    static final String OVERRIDES = "response-content-type response-cache-control response-content-disposition"
            + " response-content-encoding response-content-language response-expires";

    private static final List<String> CONTENT_HEADERS =
            List.of(OVERRIDES.replace("response-", "").split(" ", -1));
    private static final String USER = "x-amz-meta-";
    private static final String TYPE = "content-type";
    private static final String ENCODING = "content-encoding";
    private static final String PLAIN = "s3.";
    private static final String DEFLATED = "s3.z";
    private static final String TIME = "s3.time";
    private static final Pattern OURS = Pattern.compile("s3\\.(etag|time|z?\\d+)");
    /** The content types by extension. The JDK's table differs between versions, and thereby between nodes. */
    private static final Map<String, String> TYPES = Stream.of("""
            html=text/html htm=text/html css=text/css js=text/javascript mjs=text/javascript txt=text/plain log=text/plain
            csv=text/csv tsv=text/tab-separated-values md=text/markdown json=application/json map=application/json
            xml=application/xml yaml=application/yaml yml=application/yaml pdf=application/pdf wasm=application/wasm
            webmanifest=application/manifest+json parquet=application/vnd.apache.parquet zip=application/zip
            gz=application/gzip tar=application/x-tar zst=application/zstd jar=application/java-archive png=image/png
            jpg=image/jpeg jpeg=image/jpeg gif=image/gif webp=image/webp avif=image/avif svg=image/svg+xml bmp=image/bmp
            ico=image/vnd.microsoft.icon tif=image/tiff tiff=image/tiff mp3=audio/mpeg wav=audio/wav ogg=audio/ogg
            mp4=video/mp4 webm=video/webm woff=font/woff woff2=font/woff2 ttf=font/ttf otf=font/otf""".split("\\s+", -1))
            .map(pair -> pair.split("=", -1))
            .collect(Collectors.toUnmodifiableMap(pair -> pair[0], pair -> pair[1]));

    private static final int MAX_USER_BYTES = 2_048;
    private static final int MAX_TEXT_BYTES = 2 * Connection.MAX_HEADER_BYTES;
    private static final int MAX_PACKED_BYTES =
            Attributes.MAX_TOTAL_BYTES - ETag.ATTRIBUTE.length() - ETag.MAX_BYTES - TIME.length() - 14;

    static final Metadata NONE = new Metadata(Map.of());

    /** Returns the metadata that a request sets. Rejects metadata that does not fit. */
    static Metadata of(Request request) throws S3Exception {
        StringJoiner text = new StringJoiner("\n");
        int userBytes = 0;
        for (Map.Entry<String, String> header : request.headers().entrySet()) {
            String name = header.getKey();
            String value = name.equals(ENCODING) ? withoutChunked(header.getValue()) : header.getValue();
            if (name.startsWith(USER)) {
                userBytes += name.length() - USER.length() + value.length();
                text.add("+" + name.substring(USER.length()) + ":" + value);
            } else if (CONTENT_HEADERS.contains(name) && !value.isEmpty()) {
                text.add((name.equals(TYPE) ? "" : name) + ":" + value);
            } else {
                continue;
            }
            if (!Request.isHeader(name, value)) {
                throw Code.INVALID_ARGUMENT.because(
                        "The header " + quote(name) + " has a control character: remove it");
            }
        }
        Map<String, String> packed = cut(PLAIN, text.toString());
        if (packed == null) {
            packed = cut(DEFLATED, deflate(text.toString()));
        }
        if (packed == null || userBytes > MAX_USER_BYTES || text.length() > MAX_TEXT_BYTES) {
            throw Code.METADATA_TOO_LARGE.because("The metadata and the content headers have " + text.length()
                    + " bytes, and about " + MAX_USER_BYTES + " fit: send less");
        }
        return new Metadata(packed);
    }

    static Metadata of(FileEntry entry) {
        Map<String, String> packed = new HashMap<>(entry.attributes().asMap());
        packed.keySet().removeIf(key -> !key.startsWith(PLAIN) || !Character.isDigit(key.charAt(key.length() - 1)));
        return new Metadata(packed);
    }

    /** {@code aws-chunked} describes the request, not the object. */
    private static String withoutChunked(String encodings) {
        return Arrays.stream(encodings.split(",", -1))
                .filter(each -> !each.strip().equalsIgnoreCase("aws-chunked"))
                .collect(Collectors.joining(","))
                .strip();
    }

    /** Returns null if the text does not fit. */
    private static @Nullable Map<String, String> cut(String prefix, String text) {
        Map<String, String> pieces = new HashMap<>();
        int total = 0;
        for (int start = 0, end = 0; start < text.length(); start = end) {
            int bytes = 0;
            while (end < text.length() && bytes + utf8Bytes(text.charAt(end)) <= Attributes.MAX_VALUE_BYTES) {
                bytes += utf8Bytes(text.charAt(end++));
            }
            String key = prefix + pieces.size();
            total += key.length() + bytes;
            pieces.put(key, text.substring(start, end));
        }
        return total <= MAX_PACKED_BYTES ? pieces : null;
    }

    private static int utf8Bytes(char c) {
        return c < 0x80 ? 1 : 2;
    }

    private String join(String prefix) {
        StringBuilder text = new StringBuilder();
        for (int i = 0; packed.containsKey(prefix + i); i++) {
            text.append(packed.get(prefix + i));
        }
        return text.toString();
    }

    private static String deflate(String text) {
        Deflater deflater = new Deflater(Deflater.BEST_COMPRESSION, true);
        try {
            deflater.setInput(text.getBytes(ISO_8859_1));
            deflater.finish();
            // A result that fills this buffer does not fit anyway.
            byte[] bytes = new byte[Attributes.MAX_TOTAL_BYTES];
            int count = deflater.deflate(bytes);
            return new String(regroup(Arrays.copyOf(bytes, count), 8, 7), ISO_8859_1);
        } finally {
            deflater.end();
        }
    }

    private static String inflate(String text) {
        Inflater inflater = new Inflater(true);
        try {
            inflater.setInput(regroup(text.getBytes(ISO_8859_1), 7, 8));
            byte[] bytes = new byte[MAX_TEXT_BYTES];
            return new String(bytes, 0, inflater.inflate(bytes), ISO_8859_1);
        } catch (DataFormatException e) {
            return "";
        } finally {
            inflater.end();
        }
    }

    /** Converts bytes with {@code from} bits each to bytes with {@code to} bits each. Pads the last one with zeros. */
    private static byte[] regroup(byte[] input, int from, int to) {
        byte[] output = new byte[(input.length * from + to - 1) / to];
        for (int bit = 0; bit < input.length * from; bit++) {
            output[bit / to] |= (byte) (((input[bit / from] >> (bit % from)) & 1) << (bit % to));
        }
        return output;
    }

    /** Returns the stored headers. Any program can write attributes, so lines that are no such headers are dropped. */
    Map<String, String> headers() {
        Map<String, String> headers = new TreeMap<>();
        String text = packed.containsKey(DEFLATED + 0) ? inflate(join(DEFLATED)) : join(PLAIN);
        for (String line : text.split("\n", -1)) {
            int colon = line.indexOf(':');
            if (colon >= 0) {
                String name = line.startsWith("+") ? USER + line.substring(1, colon) : line.substring(0, colon);
                name = name.isEmpty() ? TYPE : name;
                String value = line.substring(colon + 1);
                if ((name.startsWith(USER) || CONTENT_HEADERS.contains(name)) && Request.isHeader(name, value)) {
                    headers.put(name, value);
                }
            }
        }
        return headers;
    }

    /** Returns the headers of a reply to {@code request}. */
    Map<String, String> headersFor(Request request) throws S3Exception {
        Map<String, String> headers = headers();
        if (!headers.containsKey(TYPE)) {
            String extension =
                    request.key().substring(request.key().lastIndexOf('.') + 1).toLowerCase(Locale.ROOT);
            headers.put(TYPE, TYPES.getOrDefault(request.key().contains(".") ? extension : "", "binary/octet-stream"));
            headers.put("x-content-type-options", "nosniff");
        }
        for (String name : request.query().isEmpty() ? List.<String>of() : CONTENT_HEADERS) {
            String override = request.query().get("response-" + name);
            if (override != null) {
                headers.put(name, Request.headerValue("response-" + name, override));
            }
        }
        return headers;
    }

    /** Returns the attributes of {@code entry} that other programs have set. */
    static Map<String, String> othersOf(FileEntry entry) {
        Map<String, String> others = new HashMap<>(entry.attributes().asMap());
        others.keySet().removeIf(OURS.asMatchPredicate());
        return others;
    }

    /** The attributes of an upload, which has no ETag yet. */
    Attributes attributes() {
        return Attributes.of(packed);
    }

    /**
     * Returns the attributes of an object that replaces {@code previous}. The attributes of other programs stay,
     * because filters depend on them; a copy also gets {@code copied}. A copy onto itself does not renew the file, nor
     * does a put in log format 1, so the time is stored whenever the content may be the same.
     */
    Attributes attributes(ETag etag, Map<String, String> copied, @Nullable FileEntry previous, Instant now)
            throws S3Exception {
        Map<String, String> all = previous == null ? new HashMap<>() : othersOf(previous);
        all.putAll(copied);
        all.putAll(packed);
        all.put(ETag.ATTRIBUTE, etag.stored());
        all.put(TIME, Long.toString(now.toEpochMilli()));
        try {
            // Checked with the time, which a later move may add.
            Attributes dated = Attributes.of(all);
            all.remove(TIME);
            return previous != null && (etag.isUnbound() || etag.fits(previous)) ? dated : Attributes.of(all);
        } catch (IllegalArgumentException e) {
            throw Code.METADATA_TOO_LARGE.because("The metadata does not fit beside the other attributes of the file ("
                    + e.getMessage() + "): send less, or put the file with fewer attributes, not through S3");
        }
    }

    /** Has whole seconds, because HTTP's dates have no more. */
    static Instant lastModified(FileEntry entry) {
        String time = entry.attributes().asMap().getOrDefault(TIME, "");
        long millis = time.length() > 13 ? -1 : Request.digits(time);
        return Instant.ofEpochMilli(Math.max(millis, entry.createdAt().toEpochMilli()))
                .truncatedTo(ChronoUnit.SECONDS);
    }
}
