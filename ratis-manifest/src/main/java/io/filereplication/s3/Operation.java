package io.filereplication.s3;

import static io.filereplication.s3.S3Exception.quote;

import io.filereplication.s3.S3Exception.Code;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * The supported operations, and the requests that select them. A request with a parameter that its operation does not
 * list is {@link #UNKNOWN}, so {@code PUT /bucket/key?tagging} is never a PutObject.
 */
enum Operation {
    LIST_BUCKETS("GET", Target.SERVICE, "", "prefix max-buckets continuation-token bucket-region"),
    CREATE_BUCKET("PUT", Target.BUCKET, "", ""),
    HEAD_BUCKET("HEAD", Target.BUCKET, "", ""),
    DELETE_BUCKET("DELETE", Target.BUCKET, "", ""),
    GET_BUCKET_LOCATION("GET", Target.BUCKET, "location", ""),
    GET_BUCKET_VERSIONING("GET", Target.BUCKET, "versioning", ""),
    GET_BUCKET_ACL("GET", Target.BUCKET, "acl", ""),
    GET_BUCKET_POLICY("GET", Target.BUCKET, "policy", ""),
    GET_BUCKET_POLICY_STATUS("GET", Target.BUCKET, "policyStatus", ""),
    GET_BUCKET_TAGGING("GET", Target.BUCKET, "tagging", ""),
    GET_BUCKET_CORS("GET", Target.BUCKET, "cors", ""),
    GET_BUCKET_LIFECYCLE_CONFIGURATION("GET", Target.BUCKET, "lifecycle", ""),
    GET_BUCKET_ENCRYPTION("GET", Target.BUCKET, "encryption", ""),
    GET_OBJECT_LOCK_CONFIGURATION("GET", Target.BUCKET, "object-lock", ""),
    GET_BUCKET_REPLICATION("GET", Target.BUCKET, "replication", ""),
    GET_BUCKET_WEBSITE("GET", Target.BUCKET, "website", ""),
    GET_PUBLIC_ACCESS_BLOCK("GET", Target.BUCKET, "publicAccessBlock", ""),
    GET_BUCKET_OWNERSHIP_CONTROLS("GET", Target.BUCKET, "ownershipControls", ""),
    GET_BUCKET_NOTIFICATION_CONFIGURATION("GET", Target.BUCKET, "notification", ""),
    GET_BUCKET_LOGGING("GET", Target.BUCKET, "logging", ""),
    GET_BUCKET_ACCELERATE_CONFIGURATION("GET", Target.BUCKET, "accelerate", ""),
    GET_BUCKET_REQUEST_PAYMENT("GET", Target.BUCKET, "requestPayment", ""),
    PUT_BUCKET_ACL("PUT", Target.BUCKET, "acl", ""),
    LIST_OBJECTS("GET", Target.BUCKET, "", "prefix delimiter encoding-type max-keys marker"),
    LIST_OBJECTS_V2(
            "GET",
            Target.BUCKET,
            "list-type",
            "prefix delimiter encoding-type max-keys start-after continuation-token fetch-owner"),
    LIST_OBJECT_VERSIONS(
            "GET", Target.BUCKET, "versions", "prefix delimiter encoding-type max-keys key-marker version-id-marker"),
    LIST_MULTIPART_UPLOADS(
            "GET", Target.BUCKET, "uploads", "prefix delimiter encoding-type max-uploads key-marker upload-id-marker"),
    DELETE_OBJECTS("POST", Target.BUCKET, "delete", ""),
    PUT_OBJECT("PUT", Target.OBJECT, "", ""),
    COPY_OBJECT("PUT", Target.COPY, "", ""),
    GET_OBJECT("GET", Target.OBJECT, "", "versionId partNumber " + Metadata.OVERRIDES),
    HEAD_OBJECT("HEAD", Target.OBJECT, "", "versionId partNumber " + Metadata.OVERRIDES),
    GET_OBJECT_TAGGING("GET", Target.OBJECT, "tagging", "versionId"),
    GET_OBJECT_ACL("GET", Target.OBJECT, "acl", "versionId"),
    GET_OBJECT_RETENTION("GET", Target.OBJECT, "retention", "versionId"),
    GET_OBJECT_LEGAL_HOLD("GET", Target.OBJECT, "legal-hold", "versionId"),
    PUT_OBJECT_ACL("PUT", Target.OBJECT, "acl", "versionId"),
    DELETE_OBJECT("DELETE", Target.OBJECT, "", "versionId"),
    CREATE_MULTIPART_UPLOAD("POST", Target.OBJECT, "uploads", ""),
    UPLOAD_PART("PUT", Target.OBJECT, "uploadId", "partNumber"),
    UPLOAD_PART_COPY("PUT", Target.COPY, "uploadId", "partNumber"),
    COMPLETE_MULTIPART_UPLOAD("POST", Target.OBJECT, "uploadId", ""),
    ABORT_MULTIPART_UPLOAD("DELETE", Target.OBJECT, "uploadId", ""),
    LIST_PARTS("GET", Target.OBJECT, "uploadId", "max-parts part-number-marker encoding-type"),
    UNKNOWN("", Target.SERVICE, "", "");

    static final String COPY_SOURCE = "x-amz-copy-source";

    /**
     * The {@code x-amz-} headers that a write may have. Any other may ask for something that we would silently omit.
     */
    private static final Pattern SUPPORTED = Pattern.compile(
            "x-amz-(meta-.*|algorithm|credential|date|expires|signature"
                    + "|signedheaders|security-token|content-sha256|decoded-content-length|trailer|sdk-checksum-algorithm"
                    + "|checksum-(algorithm|type|mode|crc32|crc32c|crc64nvme|sha1|sha256)|mp-object-size|metadata-directive"
                    + "|tagging-directive|copy-source(-range|-if-match|-if-none-match|-if-modified-since|-if-unmodified-since)?"
                    + "|object-annotation-directive|user-agent|api-version|request-payer|te|bypass-governance-retention)");
    /** Headers that are supported with one value, which asks for nothing. */
    private static final Map<String, String> DEFAULTS = Map.of(
            "x-amz-storage-class", "STANDARD",
            "x-amz-tagging", "",
            "x-amz-object-ownership", "BucketOwnerEnforced",
            "x-amz-bucket-object-lock-enabled", "false");

    private static final List<Operation> ALL = List.of(values());

    private enum Target {
        SERVICE,
        BUCKET,
        OBJECT,
        COPY
    }

    /** S3's name, such as {@code PutObject}. */
    final String text = S3Exception.camelCase(name());

    private final String method;
    private final Target target;
    private final String subresource;

    @SuppressWarnings("ImmutableEnumChecker") // Set.of is immutable.
    private final Set<String> parameters;

    Operation(String method, Target target, String subresource, String parameters) {
        this.method = method;
        this.target = target;
        this.subresource = subresource;
        this.parameters = Set.of((subresource + " " + parameters).strip().split(" ", -1));
    }

    static Operation of(Request request) {
        Target target;
        if (request.key().isEmpty()) {
            target = request.path().equals("/") ? Target.SERVICE : Target.BUCKET;
        } else {
            target = request.header(COPY_SOURCE) == null ? Target.OBJECT : Target.COPY;
        }
        for (Operation each : ALL) {
            if (each.target == target && each.method.equals(request.method()) && each.accepts(request.query())) {
                return each;
            }
        }
        return UNKNOWN;
    }

    private boolean accepts(Map<String, String> query) {
        return (subresource.isEmpty() || query.containsKey(subresource))
                && query.keySet().stream().allMatch(name -> parameters.contains(name) || isIgnored(method, name));
    }

    /** The SDKs add parameters such as {@code x-id}, and Bun adds {@code response-content-type} to a presigned PUT. */
    private static boolean isIgnored(String method, String parameter) {
        return parameter.regionMatches(true, 0, "x-", 0, 2)
                || (method.equals("PUT") && parameter.startsWith("response-"));
    }

    boolean isRead() {
        return method.equals("GET") || method.equals("HEAD");
    }

    /** Returns true if the body becomes a file. Any other body is a small document. */
    boolean storesBody() {
        return this == PUT_OBJECT || this == UPLOAD_PART;
    }

    /** Returns true if clients expect that the operation can send 200 first, and an error later. */
    boolean mayReplyEarly() {
        return this == COMPLETE_MULTIPART_UPLOAD || target == Target.COPY;
    }

    /** Rejects a request that asks for a feature that we lack. */
    void requireSupported(Request request) throws S3Exception {
        if (this == UNKNOWN) {
            String names = request.query().keySet().stream()
                    .filter(name -> !isIgnored(request.method(), name))
                    .sorted()
                    .collect(Collectors.joining("&"));
            throw Code.NOT_IMPLEMENTED.because(request + (names.isEmpty() ? "" : " with " + quote(names))
                    + " is not supported: use one of the operations in docs/s3.md");
        }
        for (Map.Entry<String, String> header : request.headers().entrySet()) {
            if (!supports(header.getKey(), header.getValue())) {
                throw Code.NOT_IMPLEMENTED.because(
                        text + " does not support this " + quote(header.getKey()) + ": send the request without it");
            }
        }
    }

    private boolean supports(String header, String value) {
        if (header.startsWith(Request.AMZ)) {
            boolean isHarmless = isRead() && !header.contains("encryption") && !header.contains("expected");
            return isHarmless
                    || PrivateBucket.opensNothing(header, value)
                    || SUPPORTED.matcher(header).matches()
                    || value.equalsIgnoreCase(DEFAULTS.get(header));
        }
        boolean writesObject = this == PUT_OBJECT || this == COPY_OBJECT || this == COMPLETE_MULTIPART_UPLOAD;
        return isRead()
                || switch (header) {
                    case "if-match" -> writesObject || this == DELETE_OBJECT;
                    case "if-none-match" -> (writesObject || this == DELETE_OBJECT) && value.equals("*");
                    case "if-unmodified-since", "content-range" -> false;
                    default -> true;
                };
    }
}
