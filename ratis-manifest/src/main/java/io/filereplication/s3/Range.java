package io.filereplication.s3;

import static io.filereplication.s3.S3Exception.quote;

import io.filereplication.OpenFile;
import io.filereplication.StorageException;
import io.filereplication.s3.S3Exception.Code;
import java.nio.ByteBuffer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Consecutive bytes of an object. */
record Range(long start, long sizeBytes) {
    static final Range NONE = new Range(0, 0);

    /** HTTP allows any case in the unit, and empty elements in a list. */
    private static final Pattern FORM = Pattern.compile("(?i)bytes=[, \t]*+(\\d*+)-(\\d*+)[, \t]*+");

    /**
     * Parses the header {@code Range}. Returns null for a header that HTTP lets us ignore, such as one with several
     * ranges.
     */
    static @Nullable Range parse(String header, long objectBytes) throws S3Exception {
        Matcher form = FORM.matcher(header);
        if (!form.matches() || (form.group(1).isEmpty() && form.group(2).isEmpty())) {
            return null;
        }
        boolean isSuffix = form.group(1).isEmpty();
        long first = isSuffix ? Math.max(0, objectBytes - position(form.group(2))) : position(form.group(1));
        long last = isSuffix ? Long.MAX_VALUE : position(form.group(2));
        if (last < first) {
            return null;
        }
        if (first >= objectBytes) {
            throw outside(header, objectBytes);
        }
        return new Range(first, Math.min(last, objectBytes - 1) - first + 1);
    }

    /** Parses {@code x-amz-copy-source-range}, which has both ends within the object. */
    static Range parseExactly(String header, long objectBytes) throws S3Exception {
        Matcher form = FORM.matcher(header);
        long first = form.matches() ? Request.digits(form.group(1)) : -1;
        long last = first < 0 ? -1 : Request.digits(form.group(2));
        if (first < 0 || last < first) {
            throw Code.INVALID_ARGUMENT.because("The range is " + quote(header) + ": send bytes=FIRST-LAST");
        }
        if (last >= objectBytes) {
            throw outside(header, objectBytes);
        }
        return new Range(first, last - first + 1);
    }

    /** A missing or huge position lies beyond every object. */
    private static long position(String digits) {
        long position = Request.digits(digits.replaceFirst("^0+(?=\\d)", ""));
        return position < 0 ? Long.MAX_VALUE : position;
    }

    private static S3Exception outside(String header, long objectBytes) {
        return Code.INVALID_RANGE.because(
                "The range " + quote(header) + " is outside the object: stay within its " + objectBytes + " bytes");
    }

    long end() {
        return start + sizeBytes;
    }

    /** Fills {@code target} with the bytes of {@code file} at {@code position}. Blocks. */
    static void readFully(OpenFile file, long position, ByteBuffer target) throws StorageException {
        for (long at = position; target.hasRemaining(); ) {
            int count = file.read(target, at);
            if (count < 0) {
                throw new StorageException("Another program has truncated " + file.path());
            }
            at += count;
        }
    }
}
