package io.filereplication.s3;

import io.filereplication.FileEntry;
import io.filereplication.Sha256;
import java.util.HexFormat;

/**
 * The ETag of an object. The attribute of its file is {@code content}, followed by {@code value}.
 *
 * @param value without quotes: an MD5, and after a multipart upload {@code -} and the number of parts
 * @param content eight hexadecimal digits of the file's SHA-256, or of its size after a multipart upload through a
 *     release before 1.3.0. An ETag is ignored if a program has copied it to other content
 */
record ETag(String value, String content) {
    static final String ATTRIBUTE = "s3.etag";
    /** The length of the longest attribute, which ends with {@code -10000}. */
    static final int MAX_BYTES = 8 + 32 + 6;

    private static final int CONTENT_DIGITS = 8;
    private static final int DIGITS = CONTENT_DIGITS + 32;
    /** {@code S3Files} replaces this text before the log entry is written. */
    private static final String UNBOUND = "<sha256>";

    static ETag of(String value, Sha256 sha256) {
        return new ETag(value, HexFormat.of().formatHex(sha256.toBytes(), 0, 4));
    }

    /** For a concatenation, whose SHA-256 only its change knows. The commit fills the digits in. */
    static ETag unbound(String value) {
        return new ETag(value, UNBOUND);
    }

    boolean isUnbound() {
        return content.equals(UNBOUND);
    }

    static ETag of(String value, long sizeBytes) {
        return new ETag(value, HexFormat.of().toHexDigits((int) sizeBytes));
    }

    /** A file without an MD5 gets an ETag in the multipart form, which clients do not compare with the content. */
    static ETag of(FileEntry entry) {
        String stored = entry.attributes().asMap().getOrDefault(ATTRIBUTE, "");
        ETag etag = isStored(stored)
                ? new ETag(stored.substring(CONTENT_DIGITS), stored.substring(0, CONTENT_DIGITS))
                : null;
        return etag != null && etag.fits(entry)
                ? etag
                : of(entry.sha256().hex().substring(0, 32) + "-1", entry.sha256());
    }

    /** Matches {@code [0-9a-f]{40}(-[0-9]{1,5})?}. A regular expression would slow down listings. */
    private static boolean isStored(String text) {
        boolean isValid = text.length() >= DIGITS && text.length() != DIGITS + 1 && text.length() <= MAX_BYTES;
        for (int i = 0; isValid && i < text.length(); i++) {
            char c = text.charAt(i);
            isValid = i == DIGITS ? c == '-' : (c >= '0' && c <= '9') || (i < DIGITS && c >= 'a' && c <= 'f');
        }
        return isValid;
    }

    /** Returns false if {@code entry} certainly has different content from the object with this ETag. */
    boolean fits(FileEntry entry) {
        return equals(of(value, entry.sha256())) || equals(of(value, entry.sizeBytes()));
    }

    /** Removes the quotes, which some clients omit. */
    static String unquote(String text) {
        String tag = text.strip();
        return tag.length() > 1 && tag.startsWith("\"") && tag.endsWith("\"")
                ? tag.substring(1, tag.length() - 1)
                : tag;
    }

    String stored() {
        return content + value;
    }

    String quoted() {
        return '"' + value + '"';
    }
}
