package io.filereplication.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;

import io.filereplication.FileEntry;
import java.nio.file.Files;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Every operation with every kind of key. This class does not compile until a new operation has a row. */
class AuthorizationTest extends WithEndpoint {
    private static final String DENIED = "403 AccessDenied";

    /** The permissions that an operation needs. */
    private enum Needs {
        ANY_KEY,
        READ,
        WRITE,
        WRITE_AND_SOURCE
    }

    /** A valid request, and its status if the key is allowed. {@link #call} replaces the upper-case words. */
    private record Row(Needs needs, String request, int status, String body) {
        Row(Needs needs, String request, int status) {
            this(needs, request, status, "");
        }
    }

    /** A key of the fixture, the buckets of its request, and the operations that it may run there. */
    private record Use(String key, String bucket, String source, Set<Needs> allowed) {}

    private static final List<Use> USES = List.of(
            new Use("owner", "sales", "stock", EnumSet.allOf(Needs.class)),
            new Use("reader", "sales", "stock", Set.of(Needs.ANY_KEY, Needs.READ)),
            new Use("clerk", "stock", "spare", EnumSet.allOf(Needs.class)),
            new Use("clerk", "stock", "sales", Set.of(Needs.ANY_KEY, Needs.READ, Needs.WRITE)),
            new Use("clerk", "sales", "stock", Set.of(Needs.ANY_KEY)),
            new Use("clerk", "stock2", "stock", Set.of(Needs.ANY_KEY)),
            new Use("auditor", "stock", "stock", Set.of(Needs.ANY_KEY, Needs.READ)),
            new Use("auditor", "sales", "stock", Set.of(Needs.ANY_KEY)));

    private static Row rowOf(Operation operation) {
        return switch (operation) {
            case LIST_BUCKETS -> new Row(Needs.ANY_KEY, "GET /", 200);
            case CREATE_BUCKET -> new Row(Needs.WRITE, "PUT /BUCKET", 200);
            case HEAD_BUCKET -> new Row(Needs.READ, "HEAD /BUCKET", 200);
            case DELETE_BUCKET -> new Row(Needs.WRITE, "DELETE /BUCKET", 409);
            case GET_BUCKET_LOCATION -> new Row(Needs.READ, "GET /BUCKET?location", 200);
            case GET_BUCKET_VERSIONING -> new Row(Needs.READ, "GET /BUCKET?versioning", 200);
            case GET_BUCKET_ACL -> new Row(Needs.READ, "GET /BUCKET?acl", 200);
            case GET_BUCKET_POLICY -> new Row(Needs.READ, "GET /BUCKET?policy", 404);
            case GET_BUCKET_POLICY_STATUS -> new Row(Needs.READ, "GET /BUCKET?policyStatus", 404);
            case GET_BUCKET_TAGGING -> new Row(Needs.READ, "GET /BUCKET?tagging", 404);
            case GET_BUCKET_CORS -> new Row(Needs.READ, "GET /BUCKET?cors", 404);
            case GET_BUCKET_LIFECYCLE_CONFIGURATION -> new Row(Needs.READ, "GET /BUCKET?lifecycle", 404);
            case GET_BUCKET_ENCRYPTION -> new Row(Needs.READ, "GET /BUCKET?encryption", 404);
            case GET_OBJECT_LOCK_CONFIGURATION -> new Row(Needs.READ, "GET /BUCKET?object-lock", 404);
            case GET_BUCKET_REPLICATION -> new Row(Needs.READ, "GET /BUCKET?replication", 404);
            case GET_BUCKET_WEBSITE -> new Row(Needs.READ, "GET /BUCKET?website", 404);
            case GET_PUBLIC_ACCESS_BLOCK -> new Row(Needs.READ, "GET /BUCKET?publicAccessBlock", 404);
            case GET_BUCKET_OWNERSHIP_CONTROLS -> new Row(Needs.READ, "GET /BUCKET?ownershipControls", 404);
            case GET_BUCKET_NOTIFICATION_CONFIGURATION -> new Row(Needs.READ, "GET /BUCKET?notification", 200);
            case GET_BUCKET_LOGGING -> new Row(Needs.READ, "GET /BUCKET?logging", 200);
            case GET_BUCKET_ACCELERATE_CONFIGURATION -> new Row(Needs.READ, "GET /BUCKET?accelerate", 200);
            case GET_BUCKET_REQUEST_PAYMENT -> new Row(Needs.READ, "GET /BUCKET?requestPayment", 200);
            case PUT_BUCKET_ACL -> new Row(Needs.WRITE, "PUT /BUCKET?acl", 200, "<AccessControlPolicy/>");
            case LIST_OBJECTS -> new Row(Needs.READ, "GET /BUCKET", 200);
            case LIST_OBJECTS_V2 -> new Row(Needs.READ, "GET /BUCKET?list-type=2", 200);
            case LIST_OBJECT_VERSIONS -> new Row(Needs.READ, "GET /BUCKET?versions", 200);
            case LIST_MULTIPART_UPLOADS -> new Row(Needs.READ, "GET /BUCKET?uploads", 200);
            case DELETE_OBJECTS ->
                new Row(Needs.WRITE, "POST /BUCKET?delete", 200, "<Delete><Object><Key>a</Key></Object></Delete>");
            case PUT_OBJECT -> new Row(Needs.WRITE, "PUT /BUCKET/a", 200, "new");
            case COPY_OBJECT -> new Row(Needs.WRITE_AND_SOURCE, "PUT /BUCKET/a", 200);
            case GET_OBJECT -> new Row(Needs.READ, "GET /BUCKET/a", 200);
            case HEAD_OBJECT -> new Row(Needs.READ, "HEAD /BUCKET/a", 200);
            case GET_OBJECT_TAGGING -> new Row(Needs.READ, "GET /BUCKET/a?tagging", 200);
            case GET_OBJECT_ACL -> new Row(Needs.READ, "GET /BUCKET/a?acl", 200);
            case GET_OBJECT_RETENTION -> new Row(Needs.READ, "GET /BUCKET/a?retention", 400);
            case GET_OBJECT_LEGAL_HOLD -> new Row(Needs.READ, "GET /BUCKET/a?legal-hold", 400);
            case PUT_OBJECT_ACL -> new Row(Needs.WRITE, "PUT /BUCKET/a?acl", 200, "<AccessControlPolicy/>");
            case DELETE_OBJECT -> new Row(Needs.WRITE, "DELETE /BUCKET/a", 204);
            case CREATE_MULTIPART_UPLOAD -> new Row(Needs.WRITE, "POST /BUCKET/a?uploads", 200);
            case UPLOAD_PART -> new Row(Needs.WRITE, "PUT /BUCKET/a?uploadId=UPLOAD&partNumber=1", 200, "new");
            case UPLOAD_PART_COPY -> new Row(Needs.WRITE_AND_SOURCE, "PUT /BUCKET/a?uploadId=UPLOAD&partNumber=1", 200);
            case COMPLETE_MULTIPART_UPLOAD ->
                new Row(
                        Needs.WRITE,
                        "POST /BUCKET/a?uploadId=UPLOAD",
                        200,
                        "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>ETAG</ETag></Part>"
                                + "</CompleteMultipartUpload>");
            case ABORT_MULTIPART_UPLOAD -> new Row(Needs.WRITE, "DELETE /BUCKET/a?uploadId=UPLOAD", 204);
            case LIST_PARTS -> new Row(Needs.READ, "GET /BUCKET/a?uploadId=UPLOAD", 200);
            case UNKNOWN -> new Row(Needs.ANY_KEY, "PUT /BUCKET/a?tagging", 501);
        };
    }

    @ParameterizedTest
    @EnumSource
    void aKeyRunsOnlyTheOperationsThatItsProfileAllows(Operation operation) throws Exception {
        Row row = rowOf(operation);
        for (Use use : USES) {
            String name = use.key() + " in " + use.bucket() + " with the source " + use.source();
            Call call = call(row, use).key(use.key(), Fixture.SECRET);
            if (use.allowed().contains(row.needs())) {
                assertThat(call.send().status()).as(name).isEqualTo(row.status());
            } else {
                assertRejected(name, row, call::send, DENIED);
            }
        }
        // The row's request must select the operation that the row is for.
        eventually(() -> s3.replies.contains(operation.text + " " + row.status()));

        Call call = call(row, USES.get(0));
        assertRejected("no key", row, () -> call.send(text -> text.replaceFirst("authorization:.*\r\n", "")), DENIED);
        assertRejected("unknown key", row, call.key("nobody", Fixture.SECRET)::send, "403 InvalidAccessKeyId");
        assertRejected("wrong secret", row, call.key("owner", "wrong")::send, "403 SignatureDoesNotMatch");
    }

    @ParameterizedTest
    @EnumSource(names = {"COPY_OBJECT", "UPLOAD_PART_COPY", "COMPLETE_MULTIPART_UPLOAD"})
    void aKeyThatIsRestrictedDuringACopyCommitsNothing(Operation operation) throws Exception {
        Call call = call(rowOf(operation), USES.get(0));
        List<FileEntry> before = files();
        s3.beforeChange.set(() -> {
            assertThatCode(() -> Files.writeString(s3.keys, Fixture.profile("owner", "buckets = spare")))
                    .doesNotThrowAnyException();
            eventually(() -> send("HEAD", "/sales").status() == 403);
        });

        try (Call.Wire wire = new Call.Wire(s3.endpoint.address()).write(call.text())) {
            Call.Response response = wire.read(true);
            boolean isEarly = response.headers().containsKey("transfer-encoding");
            assertThat(isEarly ? wire.readChunks() : response.body()).contains("AccessDenied");
        }
        assertThat(files()).isEqualTo(before);
    }

    @Test
    void aKeyStillWorksOnTheNextDay() throws Exception {
        put("/sales/a", "today");
        s3.now = s3.now.plus(Duration.ofDays(1));

        put("/sales/a", "tomorrow");
    }

    private List<FileEntry> files() {
        return s3.list("", null, 1_000);
    }

    /** Creates the objects and the upload that the row's request needs, and returns that request. */
    private Call call(Row row, Use use) throws Exception {
        s3.write(use.bucket() + "/a", "old");
        s3.write(use.source() + "/source", "source");
        String[] words = row.request().replace("BUCKET", use.bucket()).split(" ", -1);
        String target = words[1];
        String body = row.body();
        if (target.contains("UPLOAD")) {
            String object = "/" + use.bucket() + "/a";
            String id = send("POST", object + "?uploads").first("UploadId");
            target = target.replace("UPLOAD", id);
            body = body.replace("ETAG", put(object + "?partNumber=1&uploadId=" + id, "part"));
        }
        Call call = s3.call(words[0], target).body(body);
        return row.needs() == Needs.WRITE_AND_SOURCE
                ? call.header("x-amz-copy-source", use.source() + "/source")
                : call;
    }

    private void assertRejected(String name, Row row, Callable<Call.Response> request, String outcome)
            throws Exception {
        List<FileEntry> before = files();

        boolean hasBody = !row.request().startsWith("HEAD");
        assertThat(request.call().outcome()).as(name).isEqualTo(hasBody ? outcome : "403");
        assertThat(files()).as(name).isEqualTo(before);
    }
}
