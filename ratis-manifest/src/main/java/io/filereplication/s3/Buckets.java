package io.filereplication.s3;

import static io.filereplication.s3.S3Exception.quote;
import static io.filereplication.time.Callbacks.forPlugin;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.StorageException;
import io.filereplication.s3.S3Exception.Code;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;

/** The operations on buckets, and the listings of their objects. Thread-safe. */
record Buckets(FileReplication files, Namespace namespace) {
    private static final int MAX_BUCKETS = 10_000;
    private static final Pattern NEW_NAME =
            Pattern.compile("(?!.*(\\.\\.|\\.-|-\\.))(?!(\\d+\\.){3}\\d+$)[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]");

    /** Lists the buckets that {@code key} may read. */
    Reply listBuckets(Request request, AccessKey key) throws S3Exception {
        int limit = Math.max(1, Math.min(request.number("max-buckets", MAX_BUCKETS), MAX_BUCKETS));
        String prefix = request.parameter("prefix");
        String after = fromToken(request.parameter("continuation-token"));
        List<Namespace.Item> found = new ArrayList<>();
        boolean hasMore = !prefix.contains("/") && !prefix.startsWith(".");
        while (hasMore && found.size() <= limit) {
            List<Namespace.Item> page = namespace.list(prefix, "/", after, Namespace.MAX_PAGE);
            for (Namespace.Item item : page) {
                if (item.isPrefix() && ObjectName.isBucket(bucketOf(item)) && key.mayRead(bucketOf(item))) {
                    found.add(item);
                }
                after = item.name();
            }
            hasMore = page.size() == Namespace.MAX_PAGE;
        }
        Xml xml = new Xml("ListAllMyBucketsResult").addOwner("Owner").begin("Buckets");
        found.stream()
                .limit(limit)
                .forEach(item -> xml.begin("Bucket")
                        .add("Name", bucketOf(item))
                        .add("CreationDate", item.entry().createdAt())
                        .end());
        xml.end();
        if (found.size() > limit) {
            xml.add("ContinuationToken", toToken(found.get(limit - 1).name()));
        }
        return Reply.of(prefix.isEmpty() ? xml : xml.add("Prefix", prefix));
    }

    private static String bucketOf(Namespace.Item item) {
        return item.name().substring(0, item.name().length() - 1);
    }

    /** Creating a bucket again succeeds, as in S3's first region. */
    CompletableFuture<Reply> create(Request request, Body body) throws S3Exception, StorageException {
        String bucket = request.bucket();
        if (!NEW_NAME.matcher(bucket).matches()) {
            throw Code.INVALID_BUCKET_NAME.because(quote(bucket) + " is not a valid bucket name: use 3 to 63"
                    + " lower-case letters, digits, dots and hyphens, with a letter or a digit at each end");
        }
        if (body.sizeBytes() > 0) {
            for (XmlElement each :
                    XmlElement.parse(body.bytes(), "CreateBucketConfiguration").children()) {
                if (!each.name().equals("LocationConstraint")
                        && !each.children().isEmpty()) {
                    throw Code.NOT_IMPLEMENTED.because(
                            "Buckets have no " + quote(each.name()) + ": create the bucket without it");
                }
            }
        }
        if (files.get(FilePath.of(bucket)) != null) {
            throw Code.BUCKET_ALREADY_EXISTS.because("A file has the name " + quote(bucket) + ": choose another name");
        }
        try (FileChange change = files.change()) {
            Namespace.putEmpty(change, new ObjectName(bucket, "").path(), Attributes.NONE);
            return forPlugin(change.commitAsync())
                    .thenApply(done -> Reply.empty(200).with("location", "/" + bucket));
        }
    }

    /** Deletes only the marker. An object that is put at the same time therefore stays, and so does its bucket. */
    CompletableFuture<List<FileEntry>> delete(String bucket) throws S3Exception {
        if (!namespace.list(bucket + "/", "", "", 1).isEmpty()) {
            throw Code.BUCKET_NOT_EMPTY.because("The bucket " + quote(bucket) + " has objects: delete them first");
        }
        try (FileChange change = files.change()) {
            return forPlugin(change.delete(new ObjectName(bucket, "").path()).commitAsync());
        }
    }

    /** ListObjects, ListObjectsV2 and ListObjectVersions. */
    Reply listObjects(Operation operation, Request request) throws S3Exception {
        boolean isV2 = operation == Operation.LIST_OBJECTS_V2;
        boolean isVersions = operation == Operation.LIST_OBJECT_VERSIONS;
        if (isV2 && !request.parameter("list-type").equals("2")) {
            throw Code.INVALID_ARGUMENT.because("list-type is " + quote(request.parameter("list-type")) + ": send 2");
        }
        UnaryOperator<String> encode = encoding(request);
        String root = request.bucket() + "/";
        String prefix = request.parameter("prefix");
        String delimiter = request.parameter("delimiter");
        String token = request.parameter("continuation-token");
        String marker = request.parameter(isV2 ? "start-after" : isVersions ? "key-marker" : "marker");
        int limit = Math.min(request.number("max-keys", Namespace.MAX_PAGE), Namespace.MAX_PAGE);
        String after = token.isEmpty() ? marker : fromToken(token);
        List<Namespace.Item> found = limit == 0
                ? List.of()
                : namespace.list(root + prefix, delimiter, after.isEmpty() ? "" : root + after, limit + 1);
        List<Namespace.Item> items = found.subList(0, pageSize(found, limit));
        boolean isTruncated = found.size() > items.size();

        Xml xml = new Xml(isVersions ? "ListVersionsResult" : "ListBucketResult")
                .add("Name", request.bucket())
                .add("Prefix", encode.apply(prefix))
                .add("MaxKeys", limit)
                .add("IsTruncated", isTruncated);
        addOptions(xml, request, encode);
        if (isV2) {
            xml.add("KeyCount", items.size());
            if (request.query().containsKey("continuation-token")) {
                xml.add("ContinuationToken", token);
            }
            if (!marker.isEmpty()) {
                xml.add("StartAfter", encode.apply(marker));
            }
        } else if (isVersions) {
            xml.add("KeyMarker", encode.apply(marker)).add("VersionIdMarker", request.parameter("version-id-marker"));
        } else {
            xml.add("Marker", encode.apply(marker));
        }
        if (isTruncated) {
            String last = items.get(items.size() - 1).name().substring(root.length());
            if (isV2) {
                xml.add("NextContinuationToken", toToken(last));
            } else if (isVersions) {
                xml.add("NextKeyMarker", encode.apply(last)).add("NextVersionIdMarker", "null");
            } else {
                xml.add("NextMarker", encode.apply(last));
            }
        }
        boolean hasOwner = !isV2 || request.parameter("fetch-owner").equalsIgnoreCase("true");
        for (Namespace.Item item : items) {
            if (!item.isPrefix()) {
                addObject(xml, encode.apply(item.name().substring(root.length())), item.entry(), isVersions, hasOwner);
            }
        }
        for (Namespace.Item item : items) {
            if (item.isPrefix()) {
                xml.begin("CommonPrefixes")
                        .add("Prefix", encode.apply(item.name().substring(root.length())))
                        .end();
            }
        }
        return Reply.of(xml);
    }

    private static int pageSize(List<Namespace.Item> found, int limit) {
        int count = 0;
        for (int chars = 0; count < Math.min(limit, found.size()) && chars < Namespace.MAX_PAGE_CHARS; count++) {
            chars += found.get(count).name().length();
        }
        return count;
    }

    private static void addObject(Xml xml, String key, FileEntry entry, boolean isVersion, boolean hasOwner) {
        xml.begin(isVersion ? "Version" : "Contents")
                .add("Key", key)
                .add("LastModified", Metadata.lastModified(entry))
                .add("ETag", ETag.of(entry).quoted())
                .add("Size", entry.sizeBytes())
                .add("StorageClass", "STANDARD");
        if (isVersion) {
            xml.add("VersionId", "null").add("IsLatest", true);
        }
        if (hasOwner) {
            xml.addOwner("Owner");
        }
        xml.end();
    }

    /** Returns the encoding of the keys in a listing. */
    static UnaryOperator<String> encoding(Request request) throws S3Exception {
        return switch (request.parameter("encoding-type")) {
            case "" -> UnaryOperator.identity();
            case "url" -> text -> Request.encode(text, true);
            default ->
                throw Code.INVALID_ARGUMENT.because(
                        "encoding-type is " + quote(request.parameter("encoding-type")) + ": send 'url'");
        };
    }

    /** Repeats the delimiter and the encoding of a listing, if the request has them. */
    static void addOptions(Xml xml, Request request, UnaryOperator<String> encode) {
        if (!request.parameter("delimiter").isEmpty()) {
            xml.add("Delimiter", encode.apply(request.parameter("delimiter")));
        }
        if (!request.parameter("encoding-type").isEmpty()) {
            xml.add("EncodingType", "url");
        }
    }

    private static String toToken(String last) {
        return HexFormat.of().formatHex(last.getBytes(UTF_8));
    }

    private static String fromToken(String token) throws S3Exception {
        try {
            return new String(HexFormat.of().parseHex(token), UTF_8);
        } catch (IllegalArgumentException e) {
            throw Code.INVALID_ARGUMENT.because(
                    "The continuation token " + quote(token) + " is malformed: send the one of the previous page");
        }
    }
}
