package io.filereplication.s3;

import static io.filereplication.s3.S3Exception.quote;

import io.filereplication.s3.S3Exception.Code;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Finds the bucket in a request's host name, as in {@code sales.s3.example.com}. Thread-safe. */
final class BucketDomains {
    private static final Logger LOG = LoggerFactory.getLogger(BucketDomains.class);
    /** A name with an optional port. The last label of an IP address has only digits. */
    private static final Pattern HOST = Pattern.compile("(?![\\d.:]+$)(\\w[\\w.-]{0,252}?)\\.?(:\\d*)?");

    private static final String LOCALHOST = ".localhost";

    /** Longest first, because one domain may be below another. */
    private final List<String> domains;

    private final AtomicBoolean hasWarned = new AtomicBoolean();

    BucketDomains(Collection<String> domains) {
        for (String domain : domains) {
            if (nameOf(domain).isEmpty() || domain.contains(":")) {
                throw new IllegalArgumentException("node.s3.domains has " + quote(domain)
                        + ": write host names such as s3.example.com, without a scheme, a port or '*'");
            }
        }
        this.domains = domains.stream()
                .map(BucketDomains::nameOf)
                .sorted(Comparator.comparingInt(String::length).reversed())
                .toList();
    }

    /** Returns the empty text for anything but a host name. */
    private static String nameOf(@Nullable String host) {
        Matcher name = HOST.matcher(host == null ? "" : host);
        return name.matches() ? name.group(1).toLowerCase(Locale.ROOT) : "";
    }

    /** Returns true if the bucket that {@link #resolve} finds can depend on the buckets that exist. */
    boolean dependsOnBuckets(Request request) {
        return nameOf(request.header("host")).endsWith(LOCALHOST);
    }

    /** Returns {@code request} with its bucket at the beginning of the path. */
    Request resolve(Request request, Predicate<String> isBucket) throws S3Exception {
        String host = nameOf(request.header("host"));
        if (domains.contains(host)) {
            return request;
        }
        for (String domain : domains) {
            if (host.endsWith("." + domain)) {
                return request.inBucket(host.substring(0, host.length() - domain.length() - 1));
            }
        }
        if (!host.endsWith(LOCALHOST)) {
            return inPathStyle(request, host, isBucket);
        }
        String bucket = leadingBucket(host, isBucket);
        if (bucket == null && needsBucket(request)) {
            bucket = host.substring(0, host.indexOf('.'));
        }
        if (bucket == null) {
            return inPathStyle(request, host, isBucket);
        }
        Request resolved = request.inBucket(bucket);
        Operation operation = Operation.of(resolved);
        // Reading logs.2026.localhost as the bucket logs would let logs.2025 and logs.2026 share their objects.
        if (!host.equals(bucket + LOCALHOST)
                && (operation == Operation.CREATE_BUCKET || operation == Operation.DELETE_BUCKET)) {
            throw Code.INVALID_REQUEST.because("The host name " + quote(host) + " can mean the bucket " + quote(bucket)
                    + " or one with more dots: add the endpoint's name to node.s3.domains, or set the client to path"
                    + " style");
        }
        return resolved;
    }

    /** Rejects a request whose host name means another bucket than its path, or would do so afterwards. */
    private Request inPathStyle(Request request, String host, Predicate<String> isBucket) throws S3Exception {
        requireUnambiguous(request, isBucket);
        if (host.startsWith(request.bucket() + ".")
                && Operation.of(request) == Operation.CREATE_BUCKET
                && !isBucket.test(request.bucket())) {
            throw ambiguous(host, request.bucket());
        }
        return request;
    }

    /** While there are no domains, rejects a request whose host name begins with another bucket than its path. */
    void requireUnambiguous(Request request, Predicate<String> isBucket) throws S3Exception {
        String host = domains.isEmpty() ? nameOf(request.header("host")) : "";
        String bucket = leadingBucket(host, isBucket);
        if (bucket != null && !bucket.equals(request.bucket())) {
            throw ambiguous(host, bucket);
        }
    }

    private static S3Exception ambiguous(String host, String bucket) {
        return Code.INVALID_REQUEST.because("The host name " + quote(host) + " can mean the bucket " + quote(bucket)
                + ": add " + quote(host.substring(bucket.length() + 1)) + " to node.s3.domains, or set the client to"
                + " path style. If " + quote(host) + " is the endpoint's own name, add that name instead");
    }

    /**
     * Returns true for a request such as {@code PUT /}, which can only mean a bucket in the host name, even one that
     * does not exist.
     */
    private static boolean needsBucket(Request request) {
        return request.path().equals("/") && Operation.of(request) != Operation.LIST_BUCKETS;
    }

    private static @Nullable String leadingBucket(String host, Predicate<String> isBucket) {
        for (int dot = host.lastIndexOf('.'); dot > 0; dot = host.lastIndexOf('.', dot - 1)) {
            if (isBucket.test(host.substring(0, dot))) {
                return host.substring(0, dot);
            }
        }
        return null;
    }

    /**
     * Returns a sentence for the errors of a resolved request whose client probably means a bucket in the host name, or
     * else the empty text. Logs the first such sentence.
     */
    String advice(Request request, Predicate<String> isBucket) {
        String host = nameOf(request.header("host"));
        if (host.isEmpty() || host.startsWith(request.bucket() + ".") || domains.contains(host)) {
            return "";
        }
        String bucket = leadingBucket(host, isBucket);
        if (bucket == null && !(needsBucket(request) && host.contains("."))) {
            return "";
        }
        String domain = host.substring((bucket == null ? host.indexOf('.') : bucket.length()) + 1);
        String advice = "The bucket was read from the path, not from the host name " + quote(host) + ": add "
                + quote(domain) + " to node.s3.domains, or set the client to path style";
        if (bucket != null && !hasWarned.getAndSet(true)) {
            LOG.warn("{}. If {} is the endpoint's own name, add that name. This is logged once", advice, quote(host));
        }
        return advice;
    }
}
