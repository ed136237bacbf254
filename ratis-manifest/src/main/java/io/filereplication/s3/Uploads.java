package io.filereplication.s3;

import static io.filereplication.s3.S3Exception.quote;
import static io.filereplication.time.Callbacks.forPlugin;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.OpenFile;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.StorageException;
import io.filereplication.s3.S3Exception.Code;
import io.filereplication.write.WriteOrder;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.security.SecureRandom;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.Collection;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentMap;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * The operations of multipart uploads. Thread-safe.
 *
 * <p>Complete and Abort each delete the file {@link Upload#open} and expect its entry, so the log lets only one of them
 * happen. The parts are deleted afterwards, because 10,000 of them do not fit into the same change.
 * {@link UploadCleaner} deletes parts that were left.
 *
 * @param completing the end of the latest Complete of each upload that has a running one on this node
 */
record Uploads(
        FileReplication files,
        Namespace namespace,
        ObjectReads reads,
        UploadCleaner cleaner,
        Workers workers,
        InstantSource clock,
        ConcurrentMap<Upload, CompletableFuture<Boolean>> completing) {
    private static final long MIN_PART_BYTES = 5 << 20;
    private static final int COPY_BYTES = 1 << 20;
    /** The attribute of an open upload with the algorithm that each part must use. */
    private static final String PART_CHECKSUM = "s3.checksum";

    private static final SecureRandom RANDOM = new SecureRandom();

    CompletableFuture<Reply> create(Request request) throws S3Exception, StorageException {
        ObjectName object = ObjectName.of(request);
        namespace.replaceable(request, object.newPath());
        String algorithm = request.header("x-amz-checksum-algorithm");
        Map<String, String> attributes =
                new HashMap<>(Metadata.of(request).attributes().asMap());
        // As at Amazon, only a composite checksum needs one of each part. CRC64NVME is never composite.
        if (algorithm != null
                && Checksum.named(algorithm) != Checksum.CRC64NVME
                && !"FULL_OBJECT".equalsIgnoreCase(request.header("x-amz-checksum-type"))) {
            attributes.put(PART_CHECKSUM, algorithm);
        }
        HexFormat hex = HexFormat.of();
        Upload upload = new Upload(object, hex.toHexDigits(clock.millis()) + hex.toHexDigits(RANDOM.nextLong()));
        Reply reply = Reply.of(describe("InitiateMultipartUploadResult", object).add("UploadId", upload.id()));
        if (algorithm != null) {
            reply.with("x-amz-checksum-algorithm", algorithm);
        }
        try (FileChange change = WriteOrder.asBlocking(files.change())) {
            Namespace.putEmpty(change, upload.open(), Attributes.of(attributes));
            return forPlugin(change.commitAsync()).thenApply(done -> reply);
        }
    }

    private static Xml describe(String root, ObjectName object) {
        return new Xml(root).add("Bucket", object.bucket()).add("Key", object.key());
    }

    private FileEntry requireOpen(Upload upload) throws S3Exception {
        FileEntry open = files.get(upload.open());
        if (open == null) {
            throw upload.missing();
        }
        return open;
    }

    /** Returns the path of the part that a request uploads. */
    FilePath target(Request request) throws S3Exception {
        Upload upload = Upload.of(request);
        int number = request.number("partNumber", 0);
        if (number < 1 || number > FileChange.MAX_PARTS) {
            throw Code.INVALID_ARGUMENT.because("partNumber is " + number + ": send 1 to " + FileChange.MAX_PARTS);
        }
        requireOpen(upload);
        return upload.part(number);
    }

    CompletableFuture<Reply> putPart(Request request, Body body) throws S3Exception, StorageException {
        String announced = requireOpen(Upload.of(request)).attributes().asMap().get(PART_CHECKSUM);
        if (announced != null && !body.checksums().containsKey(Checksum.named(announced))) {
            throw Checksum.named(announced).notSent();
        }
        Map<String, String> attributes =
                new HashMap<>(Map.of(ETag.ATTRIBUTE, body.etag().stored()));
        body.checksums().forEach((checksum, value) -> attributes.put(checksum.header(), value));
        // With this checksum, a member can verify the part without a second SHA-256 while it concatenates the parts.
        attributes.put(Checksum.CRC32C.header(), Base64.getEncoder().encodeToString(body.checksum(Checksum.CRC32C)));
        return commitPart(request, body, Attributes.of(attributes))
                .thenApply(part -> Reply.empty(200).with(body));
    }

    private CompletableFuture<FileEntry> commitPart(Request request, Body body, Attributes attributes)
            throws S3Exception, StorageException {
        Upload upload = Upload.of(request);
        try (FileChange change = body.put(target(request), attributes)) {
            return forPlugin(change.commitAsync())
                    .thenCompose(entries -> files.get(upload.open()) != null
                            ? CompletableFuture.completedFuture(entries.get(0))
                            // The upload has ended meanwhile.
                            : cleaner.deleteParts(upload)
                                    .thenCompose(done -> CompletableFuture.failedFuture(upload.missing())));
        }
    }

    CompletableFuture<Reply> copyPart(Request request, OperationDispatcher.Caller caller) throws S3Exception {
        FilePath path = target(request);
        String header = request.header(Operation.COPY_SOURCE + "-range");
        return reads.whenLocal(ObjectName.sourceOf(request), workers.copying, caller, source -> {
            Conditions.requireCopyable(request, source);
            Range range =
                    header == null ? new Range(0, source.sizeBytes()) : Range.parseExactly(header, source.sizeBytes());
            if (range.sizeBytes() > Body.MAX_FILE_BYTES) {
                throw Code.ENTITY_TOO_LARGE.because(
                        "The part has more than " + Body.MAX_FILE_BYTES + " bytes: copy a range");
            }
            try (OpenFile file = files.open(source);
                    Body body = new Body(files, workers.hashing, Set.of())) {
                body.streamTo(path, range.sizeBytes());
                read(file, range, bytes -> body.write(List.of(bytes)));
                body.finish();
                // Clients copy a large object in parts, so a part carries the attributes on which filters depend.
                Attributes attributes =
                        Metadata.NONE.attributes(body.etag(), Metadata.othersOf(source), null, clock.instant());
                caller.requireAllowed();
                return commitPart(request, body, attributes)
                        .thenApply(part -> ObjectWrites.copied("CopyPartResult", body.etag(), part));
            }
        });
    }

    @FunctionalInterface
    private interface Sink {
        void write(ByteBuffer bytes) throws StorageException;
    }

    private static void read(OpenFile file, Range range, Sink sink) throws StorageException {
        ByteBuffer buffer = ByteBuffer.allocate((int) Math.min(COPY_BYTES, range.sizeBytes()));
        for (long at = range.start(); at < range.end(); at += COPY_BYTES) {
            Range.readFully(file, at, buffer.clear().limit((int) Math.min(COPY_BYTES, range.end() - at)));
            sink.write(buffer.flip());
        }
    }

    /** A client that has timed out repeats its request, which waits here instead of concatenating the parts again. */
    CompletableFuture<Reply> complete(Request request, Body body, OperationDispatcher.Caller caller)
            throws S3Exception {
        Upload upload = Upload.of(request);
        SortedMap<Long, XmlElement> listed = listedParts(body);
        Workers.Step<Reply> step = () -> complete(request, upload, listed, caller);
        CompletableFuture<Boolean> ended = new CompletableFuture<>();
        CompletableFuture<Boolean> previous = completing.put(upload, ended);
        CompletableFuture<Reply> reply = (previous == null ? CompletableFuture.completedFuture(true) : previous)
                .thenCompose(done -> Workers.on(workers.copying, step));
        var _ = reply.whenComplete((result, failure) -> {
            completing.remove(upload, ended);
            ended.complete(true);
        });
        return reply;
    }

    private CompletableFuture<Reply> complete(
            Request request, Upload upload, SortedMap<Long, XmlElement> listed, OperationDispatcher.Caller caller)
            throws S3Exception {
        String etag = etagOf(listed.values());
        Reply reply = Reply.of(describe("CompleteMultipartUploadResult", upload.object())
                .add("Location", request.rawPath())
                .add("ETag", '"' + etag + '"'));
        return namespace
                .untilDecided(
                        workers.copying,
                        () -> Workers.now(() -> assemble(request, upload, listed, etag, caller))
                                .thenApply(entry -> reply)
                                .exceptionallyCompose(failure -> Workers.now(() -> {
                                    if (files.get(upload.open()) != null
                                            || Workers.cause(failure) instanceof OutcomeUnknownException) {
                                        return CompletableFuture.failedFuture(failure);
                                    }
                                    // The upload has ended before or during this attempt, so its outcome is the reply.
                                    FileEntry completed = files.get(upload.completed());
                                    if (completed == null
                                            || !ETag.of(completed).value().equals(etag)) {
                                        throw upload.missing();
                                    }
                                    return reply.now();
                                })))
                .thenCompose(done -> cleaner.deleteParts(upload))
                .thenApply(done -> reply);
    }

    private static SortedMap<Long, XmlElement> listedParts(Body body) throws S3Exception {
        XmlElement document = XmlElement.parse(body.bytes(), "CompleteMultipartUpload");
        SortedMap<Long, XmlElement> parts = new TreeMap<>();
        for (XmlElement part : document.all("Part")) {
            long number = Request.digits(part.textOf("PartNumber").strip());
            if (number < 1 || number > FileChange.MAX_PARTS) {
                throw Code.INVALID_PART.because("A part has the number " + quote(part.textOf("PartNumber"))
                        + ": send 1 to " + FileChange.MAX_PARTS);
            }
            if (!parts.isEmpty() && number <= parts.lastKey()) {
                throw Code.INVALID_PART_ORDER.because(
                        "Part " + number + " follows part " + parts.lastKey() + ": list the parts in ascending order");
            }
            for (XmlElement field : part.children()) {
                if (field.name().startsWith("Checksum") && !field.text().isBlank()) {
                    var _ = Checksum.named(field.name().substring("Checksum".length()));
                }
            }
            parts.put(number, part);
        }
        if (parts.isEmpty()) {
            throw XmlElement.malformed("it has no part", document.name());
        }
        return parts;
    }

    private static String etagOf(Collection<XmlElement> parts) throws S3Exception {
        Checksum.Running md5 = Checksum.MD5.begin();
        for (XmlElement part : parts) {
            try {
                md5.update().accept(ByteBuffer.wrap(HexFormat.of().parseHex(ETag.unquote(part.textOf("ETag")))));
            } catch (IllegalArgumentException e) {
                throw Code.INVALID_PART.because("No part has the ETag " + quote(part.textOf("ETag"))
                        + ": send the ETags of the uploaded parts");
            }
        }
        return HexFormat.of().formatHex(md5.result().get()) + "-" + parts.size();
    }

    private CompletableFuture<FileEntry> assemble(
            Request request,
            Upload upload,
            SortedMap<Long, XmlElement> listed,
            String etag,
            OperationDispatcher.Caller caller)
            throws S3Exception, IOException, StorageException, InterruptedException {
        FileEntry open = requireOpen(upload);
        FilePath path = upload.object().newPath();
        List<FileEntry> parts = storedParts(upload, listed);
        long sizeBytes = parts.stream().mapToLong(FileEntry::sizeBytes).sum();
        String declared = request.header("x-amz-mp-object-size");
        if (declared != null && Request.digits(declared) != sizeBytes) {
            throw Code.INVALID_REQUEST.because(
                    "The parts have " + sizeBytes + " bytes, not " + quote(declared) + ": list all parts");
        }
        namespace.replaceable(request, path);
        try (FileChange change = WriteOrder.asBlocking(files.change())) {
            change.concatenate(path, parts, Attributes.NONE);
            verifyChecksums(request, parts);
            // Looked up again, because the concatenation can take minutes.
            FileEntry present = namespace.replaceable(request, path);
            Map<String, String> copied = Metadata.othersOf(parts.get(0));
            Checksum.OF_AMAZON.forEach(checksum -> copied.remove(checksum.header()));
            change.attributes(path, Metadata.of(open).attributes(ETag.unbound(etag), copied, present, clock.instant()));
            Namespace.putEmpty(
                    change,
                    upload.completed(),
                    Attributes.of(Map.of(ETag.ATTRIBUTE, ETag.of(etag, 0).stored())));
            change.delete(open.path()).expect(open.path(), open);
            caller.requireAllowed();
            return Namespace.commit(change, request, path, present);
        }
    }

    private List<FileEntry> storedParts(Upload upload, SortedMap<Long, XmlElement> listed) throws S3Exception {
        List<FileEntry> parts = new ArrayList<>();
        for (Map.Entry<Long, XmlElement> each : listed.entrySet()) {
            FileEntry part = files.get(upload.part(each.getKey()));
            if (part == null || !isDescribedBy(part, each.getValue())) {
                throw Code.INVALID_PART.because(
                        "There is no part " + each.getKey() + " with this ETag and checksum: upload it again");
            }
            if (part.sizeBytes() < MIN_PART_BYTES && each.getKey() < listed.lastKey()) {
                throw Code.ENTITY_TOO_SMALL.because("Part " + each.getKey() + " has " + part.sizeBytes()
                        + " bytes: give each part but the last at least " + MIN_PART_BYTES);
            }
            parts.add(part);
        }
        return parts;
    }

    private static boolean isDescribedBy(FileEntry part, XmlElement listed) {
        return ETag.of(part).value().equals(ETag.unquote(listed.textOf("ETag")))
                && Checksum.OF_AMAZON.stream().allMatch(checksum -> {
                    String claimed = listed.textOf(checksum.element()).strip();
                    return claimed.isEmpty() || claimed.equals(checksumOf(part, checksum));
                });
    }

    private static @Nullable String checksumOf(FileEntry part, Checksum checksum) {
        return part.attributes().asMap().get(checksum.header());
    }

    /** Verifies the checksum of the object, which is computed either from the parts' checksums or from all bytes. */
    private void verifyChecksums(Request request, List<FileEntry> parts)
            throws S3Exception, IOException, StorageException {
        for (Checksum checksum : Checksum.OF_AMAZON) {
            String header = request.header(checksum.header());
            if (header == null) {
                continue;
            }
            String claimed = header.replaceFirst("-" + parts.size() + "$", "");
            Checksum.Running composite = checksum.begin();
            for (FileEntry part : parts) {
                String ofPart = checksumOf(part, checksum);
                composite.update().accept(ByteBuffer.wrap(ofPart == null ? new byte[1] : checksum.parse(ofPart)));
            }
            if (!Arrays.equals(checksum.parse(claimed), composite.result().get())) {
                Checksum.Running full = checksum.begin();
                for (FileEntry part : parts) {
                    try (OpenFile file = files.open(part)) {
                        read(file, new Range(0, part.sizeBytes()), full.update()::accept);
                    }
                }
                checksum.requireEqual(claimed, full.result().get());
            }
        }
    }

    CompletableFuture<Reply> abort(Request request) throws S3Exception {
        Upload upload = Upload.of(request);
        return namespace
                .untilDecided(workers.writing, () -> {
                    FileEntry open = requireOpen(upload);
                    try (FileChange change = WriteOrder.asBlocking(files.change())) {
                        return forPlugin(change.delete(open.path())
                                .expect(open.path(), open)
                                .commitAsync());
                    }
                })
                .thenCompose(done -> cleaner.deleteParts(upload))
                .thenApply(done -> Reply.empty(204));
    }

    Reply listParts(Request request) throws S3Exception {
        Upload upload = Upload.of(request);
        int limit = Math.min(request.number("max-parts", Namespace.MAX_PAGE), Namespace.MAX_PAGE);
        int marker = request.number("part-number-marker", 0);
        List<FileEntry> found =
                files.list(upload.partsPrefix(), upload.part(Math.min(marker, FileChange.MAX_PARTS)), limit + 1);
        requireOpen(upload);
        List<FileEntry> parts = found.subList(0, Math.min(limit, found.size()));
        Xml xml = describe("ListPartsResult", upload.object())
                .add("UploadId", upload.id())
                .addOwner("Initiator")
                .addOwner("Owner")
                .add("StorageClass", "STANDARD")
                .add("PartNumberMarker", marker)
                .add("NextPartNumberMarker", parts.isEmpty() ? marker : Upload.numberOf(parts.get(parts.size() - 1)))
                .add("MaxParts", limit)
                .add("IsTruncated", limit > 0 && found.size() > limit);
        for (FileEntry part : parts) {
            xml.begin("Part")
                    .add("PartNumber", Upload.numberOf(part))
                    .add("LastModified", part.createdAt())
                    .add("ETag", ETag.of(part).quoted())
                    .add("Size", part.sizeBytes());
            for (Checksum checksum : Checksum.OF_AMAZON) {
                String value = checksumOf(part, checksum);
                if (value != null) {
                    xml.add(checksum.element(), value);
                }
            }
            xml.end();
        }
        return Reply.of(xml);
    }

    Reply listUploads(Request request) throws S3Exception {
        UnaryOperator<String> encode = Buckets.encoding(request);
        String bucket = request.bucket();
        String prefix = request.parameter("prefix");
        String delimiter = request.parameter("delimiter");
        String keyMarker = request.parameter("key-marker");
        String idMarker = request.parameter("upload-id-marker");
        int limit = Math.min(request.number("max-uploads", Namespace.MAX_PAGE), Namespace.MAX_PAGE);
        Xml xml = new Xml("ListMultipartUploadsResult")
                .add("Bucket", bucket)
                .add("Prefix", encode.apply(prefix))
                .add("KeyMarker", encode.apply(keyMarker))
                .add("UploadIdMarker", idMarker)
                .add("MaxUploads", limit);
        Buckets.addOptions(xml, request, encode);
        String names = Upload.OPEN + Upload.namePrefix(bucket, prefix);
        List<String> commonPrefixes = new ArrayList<>();
        boolean isTruncated = false;
        int chars = 0;
        for (int count = 0; count <= limit; count++) {
            // In the order of the paths, '.' follows the uploads of a key, and 'g' those of all keys that begin with
            // it.
            String skipped = keyMarker.startsWith(prefix) ? Namespace.commonPrefix(keyMarker, prefix, delimiter) : null;
            String after = skipped != null
                    ? Upload.namePrefix(bucket, skipped) + "g"
                    : Upload.namePrefix(bucket, keyMarker) + (idMarker.isEmpty() ? "." : "-" + idMarker);
            List<FileEntry> next = files.list(names, "", Upload.OPEN + after, 1);
            Upload upload = next.isEmpty() ? null : Upload.of(next.get(0).path());
            if (upload == null || count == limit || chars >= Namespace.MAX_PAGE_CHARS) {
                isTruncated = upload != null && limit > 0;
                break;
            }
            String common = Namespace.commonPrefix(upload.object().key(), prefix, delimiter);
            keyMarker = common == null ? upload.object().key() : common;
            chars += keyMarker.length();
            idMarker = common == null ? upload.id() : "";
            if (common == null) {
                xml.begin("Upload")
                        .add("Key", encode.apply(keyMarker))
                        .add("UploadId", idMarker)
                        .addOwner("Initiator")
                        .addOwner("Owner")
                        .add("StorageClass", "STANDARD")
                        .add("Initiated", next.get(0).createdAt())
                        .end();
            } else {
                commonPrefixes.add(common);
            }
        }
        commonPrefixes.forEach(common ->
                xml.begin("CommonPrefixes").add("Prefix", encode.apply(common)).end());
        return Reply.of(xml.add("NextKeyMarker", encode.apply(keyMarker))
                .add("NextUploadIdMarker", idMarker)
                .add("IsTruncated", isTruncated));
    }
}
