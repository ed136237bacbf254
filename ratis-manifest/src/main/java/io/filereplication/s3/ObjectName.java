package io.filereplication.s3;

import static io.filereplication.s3.S3Exception.quote;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.FilePath;
import io.filereplication.InvalidFilePathException;
import io.filereplication.s3.S3Exception.Code;

/**
 * A bucket and a key, and the file that stores the object. The key {@code 2026/a} in the bucket {@code sales} is the
 * file {@code sales/2026/a}.
 *
 * <p>No file's path ends with a slash. The <i>markers</i> of a created bucket and of a key such as {@code 2026/} are
 * therefore the files {@code .s3-markers/sales/_} and {@code .s3-markers/sales/_2026/_}: each {@code /} becomes
 * {@code /_}, which keeps the order of the keys. Backups have the markers, and programs that read a bucket's directory
 * do not see them.
 *
 * @param key empty for the bucket itself
 */
record ObjectName(String bucket, String key) {
    static final String MARKERS = ".s3-markers/";

    static final int MAX_KEY_BYTES = 1_024;

    static ObjectName of(Request request) {
        return new ObjectName(request.bucket(), request.key());
    }

    /** Returns the source of a copy. */
    static ObjectName sourceOf(Request request) throws S3Exception {
        String header = request.headers().getOrDefault(Operation.COPY_SOURCE, "");
        int version = header.indexOf("?versionId=");
        requireNoVersion(version < 0 ? "" : header.substring(version + "?versionId=".length()), true);
        String path = Request.decodeForm(version < 0 ? header : header.substring(0, version));
        int start = path.startsWith("/") ? 1 : 0;
        int slash = path.indexOf('/', start);
        if (slash < 0 || slash == path.length() - 1) {
            throw Code.INVALID_ARGUMENT.because(Operation.COPY_SOURCE + " is " + quote(header) + ": send BUCKET/KEY");
        }
        return new ObjectName(path.substring(start, slash), path.substring(slash + 1));
    }

    /** The only version of an object has the id {@code null}. */
    static void requireNoVersion(String id, boolean isRead) throws S3Exception {
        if (!id.isEmpty() && !id.equals("null")) {
            throw (isRead ? Code.INVALID_ARGUMENT : Code.NOT_IMPLEMENTED)
                    .because("Objects have no versions: send the request without " + quote(id));
        }
    }

    /** Every top-level directory is a bucket, unless its name begins with a dot, as those of our own files do. */
    static boolean isBucket(String name) {
        try {
            return !name.startsWith(".") && FilePath.of(name).parent() == null;
        } catch (InvalidFilePathException e) {
            return false;
        }
    }

    /** Converts {@code BUCKET/KEY}, or its beginning, to the text of a marker's path. */
    static String toMarker(String name) {
        return MARKERS + name.replace("/", "/_");
    }

    static String fromMarker(FilePath path) {
        return path.value().substring(MARKERS.length()).replace("/_", "/");
    }

    boolean isMarker() {
        return key.isEmpty() || key.endsWith("/");
    }

    /** Returns the path of the object's file. Rejects a name that no path can have. */
    FilePath path() throws S3Exception {
        if (!isBucket(bucket)) {
            throw Code.INVALID_BUCKET_NAME.because(
                    quote(bucket) + " is not a bucket: name a top-level directory that does not begin with a dot");
        }
        String name = bucket + "/" + key;
        try {
            FilePath plain = FilePath.of(isMarker() ? name.substring(0, name.length() - 1) : name);
            return isMarker() ? FilePath.of(toMarker(name)) : plain;
        } catch (InvalidFilePathException e) {
            requireShortKey();
            throw Code.INVALID_ARGUMENT.because(e.getMessage() + ". Each object is a file, so choose another key");
        }
    }

    /** Like {@link #path}, for a write. Files with longer paths can be read and deleted. */
    FilePath newPath() throws S3Exception {
        requireShortKey();
        return path();
    }

    private void requireShortKey() throws S3Exception {
        int bytes = key.getBytes(UTF_8).length;
        if (bytes > MAX_KEY_BYTES) {
            throw Code.KEY_TOO_LONG_ERROR.because("The key has " + bytes + " bytes: use at most " + MAX_KEY_BYTES);
        }
    }

    S3Exception missing() {
        return Code.NO_SUCH_KEY.because(
                "The bucket " + quote(bucket) + " has no key " + quote(key) + ": check the key");
    }
}
