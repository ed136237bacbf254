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
import io.filereplication.write.WriteOrder;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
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
        FilePath marker = new ObjectName(bucket, "").path();
        Reply created = Reply.empty(200).with("location", "/" + bucket);
        if (files.get(marker) != null) {
            return created.now(); // a put would renew the bucket's creation date
        }
        try (FileChange change = WriteOrder.asBlocking(files.change())) {
            Namespace.putEmpty(change, marker, Attributes.NONE);
            return forPlugin(change.commitAsync()).thenApply(done -> created);
        }
    }

    /** Deletes only the marker. An object that is put at the same time therefore stays, and so does its bucket. */
    CompletableFuture<List<FileEntry>> delete(String bucket) throws S3Exception {
        if (!namespace.list(bucket + "/", "", "", 1).isEmpty()) {
            throw Code.BUCKET_NOT_EMPTY.because("The bucket " + quote(bucket) + " has objects: delete them first");
        }
        try (FileChange change = WriteOrder.asBlocking(files.change())) {
            return forPlugin(change.delete(new ObjectName(bucket, "").path()).commitAsync());
        }
    }

    /** ListObjects, ListObjectsV2 and ListObjectVersions. */
    Reply listObjects(Operation operation, Request request) throws S3Exception {
        return Reply.of(
                switch (operation) {
                    case LIST_OBJECTS_V2 -> listV2(request);
                    case LIST_OBJECT_VERSIONS -> listVersions(request);
                    default -> listV1(request);
                });
    }

    private Xml listV1(Request request) throws S3Exception {
        String marker = request.parameter("marker");
        Page page = readPage(request, marker);
        Xml xml = page.begin("ListBucketResult").add("Marker", page.encode(marker));
        if (page.isTruncated()) {
            xml.add("NextMarker", page.encode(page.lastKey()));
        }
        return page.addItems(xml, "Contents", object -> object.addOwner("Owner"));
    }

    private Xml listV2(Request request) throws S3Exception {
        if (!request.parameter("list-type").equals("2")) {
            throw Code.INVALID_ARGUMENT.because("list-type is " + quote(request.parameter("list-type")) + ": send 2");
        }
        String marker = request.parameter("start-after");
        Page page = readPage(request, marker);
        Xml xml = page.begin("ListBucketResult").add("KeyCount", page.items().size());
        if (request.query().containsKey("continuation-token")) {
            xml.add("ContinuationToken", request.parameter("continuation-token"));
        }
        if (!marker.isEmpty()) {
            xml.add("StartAfter", page.encode(marker));
        }
        if (page.isTruncated()) {
            xml.add("NextContinuationToken", toToken(page.lastKey()));
        }
        boolean hasOwner = request.parameter("fetch-owner").equalsIgnoreCase("true");
        return page.addItems(xml, "Contents", object -> {
            if (hasOwner) {
                object.addOwner("Owner");
            }
        });
    }

    private Xml listVersions(Request request) throws S3Exception {
        String marker = request.parameter("key-marker");
        Page page = readPage(request, marker);
        Xml xml = page.begin("ListVersionsResult")
                .add("KeyMarker", page.encode(marker))
                .add("VersionIdMarker", request.parameter("version-id-marker"));
        if (page.isTruncated()) {
            xml.add("NextKeyMarker", page.encode(page.lastKey())).add("NextVersionIdMarker", "null");
        }
        return page.addItems(
                xml,
                "Version",
                object -> object.add("VersionId", "null").add("IsLatest", true).addOwner("Owner"));
    }

    /**
     * Returns the page after the request's continuation token, or after the key {@code marker} if there is no token.
     */
    private Page readPage(Request request, String marker) throws S3Exception {
        UnaryOperator<String> encoding = encoding(request);
        int limit = Math.min(request.number("max-keys", Namespace.MAX_PAGE), Namespace.MAX_PAGE);
        String token = request.parameter("continuation-token");
        String after = token.isEmpty() ? marker : fromToken(token);
        String root = request.bucket() + "/";
        String prefix = root + request.parameter("prefix");
        String delimiter = request.parameter("delimiter");
        List<Namespace.Item> found = limit == 0
                ? List.of()
                : namespace.list(prefix, delimiter, after.isEmpty() ? "" : root + after, limit + 1);
        int size = pageSize(found, limit);
        return new Page(request, encoding, limit, found.subList(0, size), found.size() > size);
    }

    private static int pageSize(List<Namespace.Item> found, int limit) {
        int count = 0;
        for (int chars = 0; count < Math.min(limit, found.size()) && chars < Namespace.MAX_PAGE_CHARS; count++) {
            chars += found.get(count).name().length();
        }
        return count;
    }

    /** One page of objects and common prefixes. It writes the elements that the three kinds of listing share. */
    private record Page(
            Request request,
            UnaryOperator<String> encoding,
            int limit,
            List<Namespace.Item> items,
            boolean isTruncated) {
        String encode(String key) {
            return encoding.apply(key);
        }

        String lastKey() {
            return keyOf(items.get(items.size() - 1));
        }

        private String keyOf(Namespace.Item item) {
            return item.name().substring(request.bucket().length() + 1);
        }

        Xml begin(String element) {
            Xml xml = new Xml(element)
                    .add("Name", request.bucket())
                    .add("Prefix", encode(request.parameter("prefix")))
                    .add("MaxKeys", limit)
                    .add("IsTruncated", isTruncated);
            addOptions(xml, request, encoding);
            return xml;
        }

        /**
         * Adds an {@code element} for each object, which {@code addDetails} completes, and then the common prefixes.
         */
        Xml addItems(Xml xml, String element, Consumer<Xml> addDetails) {
            for (Namespace.Item item : items) {
                if (!item.isPrefix()) {
                    xml.begin(element)
                            .add("Key", encode(keyOf(item)))
                            .add("LastModified", Metadata.lastModified(item.entry()))
                            .add("ETag", ETag.of(item.entry()).quoted())
                            .add("Size", item.entry().sizeBytes())
                            .add("StorageClass", "STANDARD");
                    addDetails.accept(xml);
                    xml.end();
                }
            }
            for (Namespace.Item item : items) {
                if (item.isPrefix()) {
                    xml.begin("CommonPrefixes")
                            .add("Prefix", encode(keyOf(item)))
                            .end();
                }
            }
            return xml;
        }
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
