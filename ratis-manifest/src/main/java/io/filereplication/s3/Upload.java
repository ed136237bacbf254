package io.filereplication.s3;

import static io.filereplication.s3.S3Exception.quote;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.s3.S3Exception.Code;
import java.util.HexFormat;
import java.util.Locale;
import java.util.StringJoiner;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * The name of a multipart upload, and its hidden files. Every node has them, so any node can continue the upload.
 *
 * <pre>
 * s3/uploads/NAME        exists while the upload is open; has the metadata of the object
 * s3/parts/NAME/00001    a part, with its ETag and its checksums
 * s3/completed/NAME      has the object's ETag, so that Complete can be repeated
 * </pre>
 *
 * <p>{@code NAME} is {@code BUCKET/KEY-ID}. The key is hexadecimal, with a slash after every 200 digits, and the id
 * begins with the time. The paths therefore have the order in which S3 lists uploads.
 */
record Upload(ObjectName object, String id) {
    static final String OPEN = FilePath.HIDDEN_PREFIX + "s3/uploads/";
    static final String PARTS = FilePath.HIDDEN_PREFIX + "s3/parts/";
    static final String COMPLETED = FilePath.HIDDEN_PREFIX + "s3/completed/";

    private static final int SEGMENT_DIGITS = 200;
    private static final Pattern ID = Pattern.compile("[0-9a-f]{32}");
    private static final Pattern NAME = Pattern.compile(
            Pattern.quote(FilePath.HIDDEN_PREFIX) + "s3/\\w+/([^/]+)/([0-9a-f/]+)-(" + ID + ")(/\\d{5})?");

    /** Returns the upload that a request names. It need not exist. */
    static Upload of(Request request) throws S3Exception {
        Upload upload = new Upload(ObjectName.of(request), request.parameter("uploadId"));
        upload.object.newPath();
        if (!ID.matcher(upload.id).matches()) {
            throw upload.missing();
        }
        return upload;
    }

    /** Returns the upload to which one of the files belongs, or null for a file of another program. */
    static @Nullable Upload of(FilePath path) {
        Matcher name = NAME.matcher(path.value());
        String hex = name.matches() ? name.group(2).replace("/", "") : "";
        if (hex.isEmpty() || hex.length() % 2 != 0) {
            return null;
        }
        return new Upload(
                new ObjectName(name.group(1), new String(HexFormat.of().parseHex(hex), UTF_8)), name.group(3));
    }

    /** Returns the beginning of the names of all uploads whose keys begin with {@code key}. */
    static String namePrefix(String bucket, String key) {
        String hex = HexFormat.of().formatHex(key.getBytes(UTF_8));
        StringJoiner name = new StringJoiner("/", bucket + "/", "");
        for (int at = 0; at < hex.length(); at += SEGMENT_DIGITS) {
            name.add(hex.substring(at, Math.min(hex.length(), at + SEGMENT_DIGITS)));
        }
        return name.toString();
    }

    private String name() {
        return namePrefix(object.bucket(), object.key()) + "-" + id;
    }

    FilePath open() {
        return FilePath.of(OPEN + name());
    }

    FilePath completed() {
        return FilePath.of(COMPLETED + name());
    }

    String partsPrefix() {
        return PARTS + name() + "/";
    }

    FilePath part(long number) {
        return FilePath.of(partsPrefix() + String.format(Locale.ROOT, "%05d", number));
    }

    static long numberOf(FileEntry part) {
        String path = part.path().value();
        return Request.digits(path.substring(path.lastIndexOf('/') + 1));
    }

    S3Exception missing() {
        return Code.NO_SUCH_UPLOAD.because(
                "The key " + quote(object.key()) + " has no open upload " + quote(id) + ": start a new one");
    }
}
