package io.filereplication.s3;

import static io.filereplication.s3.S3Exception.quote;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.s3.S3Exception.Code;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** One profile of the file of keys. Thread-safe. */
final class AccessKey {
    private final String id;
    private final String secret;
    private final boolean mayWrite;
    private final @Nullable Set<String> buckets;
    /** The last derived key. A client uses one scope for a day, and deriving takes four HMACs. */
    private volatile Map.@Nullable Entry<String, byte[]> derived;

    /** @param buckets null for all */
    AccessKey(String id, String secret, boolean mayWrite, @Nullable Set<String> buckets) {
        this.id = id;
        this.secret = secret;
        this.mayWrite = mayWrite;
        this.buckets = buckets;
    }

    /** Returns the key that signs the requests of a scope such as {@code 20130524/us-east-1/s3/aws4_request}. */
    byte[] signingKey(String scope) {
        Map.Entry<String, byte[]> last = derived;
        if (last == null || !last.getKey().equals(scope)) {
            byte[] key = ("AWS4" + secret).getBytes(UTF_8);
            for (String part : scope.split("/", -1)) {
                key = Signature.hmac(key, part);
            }
            last = Map.entry(scope, key);
            derived = last;
        }
        return last.getValue();
    }

    /** Returns this key as it is in {@code keys} now. Throws if it was removed, or has another secret. */
    AccessKey renewed(Function<String, @Nullable AccessKey> keys) throws S3Exception {
        AccessKey now = keys.apply(id);
        if (now == null || !now.secret.equals(secret)) {
            throw Code.INVALID_ACCESS_KEY_ID.because("The key " + id + " was revoked during the request: use another");
        }
        return now;
    }

    boolean mayRead(String bucket) {
        return buckets == null || buckets.contains(bucket);
    }

    /** Rejects a request that this key may not make. The source of a copy counts as a read. */
    void authorize(Operation operation, Request request) throws S3Exception {
        if (!operation.isRead() && !mayWrite) {
            throw Code.ACCESS_DENIED.because("The key " + id + " may only read: use a key without 'access = read'");
        }
        if (operation != Operation.LIST_BUCKETS) {
            requireBucket(request.bucket());
        }
        if (request.header(Operation.COPY_SOURCE) != null) {
            requireBucket(ObjectName.sourceOf(request).bucket());
        }
    }

    private void requireBucket(String bucket) throws S3Exception {
        if (!mayRead(bucket)) {
            throw Code.ACCESS_DENIED.because(
                    "The key " + id + " may not use the bucket " + quote(bucket) + ": add it to the key's 'buckets'");
        }
    }

    @Override
    public String toString() {
        return id;
    }
}
