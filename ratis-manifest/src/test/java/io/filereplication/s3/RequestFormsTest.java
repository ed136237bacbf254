package io.filereplication.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FilePath;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Every form of a request, right and wrong. After a wrong one, nothing is registered. */
class RequestFormsTest extends WithEndpoint {
    private static final String BODY = "123456789";
    /** The check values of the algorithms, for {@link #BODY}. */
    private static final Map<String, String> CHECKSUMS = Map.of(
            "content-md5", "25f9e794323b453885f5181f1b624d0b",
            "x-amz-checksum-crc32", "cbf43926",
            "x-amz-checksum-crc32c", "e3069283",
            "x-amz-checksum-crc64nvme", "ae8b14860a799888",
            "x-amz-checksum-sha1", "f7c3bc1d808e04732adf679965ccc34ca7ae3441",
            "x-amz-checksum-sha256", "15e2b0d3c33891ebb0f1ef609ec419420c20e320ce94c65fbc8c3312448eb225");

    private Call put(Call.Form form) {
        return s3.call("PUT", "/sales/a").form(form).body(BODY);
    }

    private static String base64(String hex) {
        return Base64.getEncoder().encodeToString(HexFormat.of().parseHex(hex));
    }

    @ParameterizedTest
    @EnumSource
    void verifiesEachChecksum(Call.Form form) throws Exception {
        for (Map.Entry<String, String> each : CHECKSUMS.entrySet()) {
            assertThat(put(form)
                            .checksum(
                                    each.getKey(), base64("00" + each.getValue().substring(2)))
                            .send()
                            .outcome())
                    .isEqualTo("400 BadDigest");
            assertThat(put(form).checksum(each.getKey(), "short").send().status())
                    .isEqualTo(400);
            assertThat(s3.paths("sales/")).isEmpty();

            assertThat(put(form)
                            .checksum(each.getKey(), base64(each.getValue()))
                            .send()
                            .headers())
                    .containsEntry("etag", '"' + CHECKSUMS.get("content-md5") + '"');
            assertThat(send("GET", "/sales/a").body()).isEqualTo(BODY);
            s3.delete(FilePath.of("sales/a"));
        }
    }

    @ParameterizedTest
    @EnumSource
    void rejectsAWrongOrMissingSignatureInEveryOperation(Call.Form form) throws Exception {
        s3.write("sales/a", "old");
        long before = s3.lastSwitch();
        for (String line : List.of(
                "PUT /sales/a",
                "PUT /sales/a?partNumber=1&uploadId=1",
                "GET /sales/a",
                "DELETE /sales/a",
                "PUT /stock",
                "GET /",
                "GET /sales",
                "POST /sales?delete",
                "POST /sales/a?uploads",
                "PUT /sales/a?acl",
                "POST /sales")) {
            String[] parts = line.split(" ", -1);
            Supplier<Call> call = () -> s3.call(parts[0], parts[1]).form(form).body(BODY);
            assertThat(call.get().key("owner", "wrong").send().outcome()).isEqualTo("403 SignatureDoesNotMatch");
            assertThat(call.get().key("nobody", Fixture.SECRET).send().outcome())
                    .isEqualTo("403 InvalidAccessKeyId");
            assertThat(call.get()
                            .send(text -> text.replaceAll("(?<=Signature=)\\w+", ""))
                            .outcome())
                    .isEqualTo("403 SignatureDoesNotMatch");
            assertThat(call.get()
                            .send(text -> text.replaceAll("authorization:.*\r\n|X-Amz-Algorithm=[^&]*", ""))
                            .outcome())
                    .isEqualTo("403 AccessDenied");
            assertThat(call.get()
                            .send(text -> text.replace("host:", "x-amz-copy-source:/other/b\r\nhost:"))
                            .outcome())
                    .isEqualTo("403 AccessDenied");
        }
        assertThat(s3.lastSwitch()).isEqualTo(before);
    }

    @ParameterizedTest
    @EnumSource
    void aClosedConnectionRegistersNothing(Call.Form form) throws Exception {
        // Under this name, even a small body goes to the disk.
        String text = put(form).header("host", "s3.localhost").text();
        try (Call.Wire wire = new Call.Wire(s3.endpoint.address())) {
            wire.write(text.substring(0, text.length() - 1));
            eventually(() -> s3.openChanges.get() == 1);
        }
        eventually(() -> s3.replies.contains("PutObject 400"));
        assertThat(s3.paths("sales/")).isEmpty();
    }

    /** Without a signature or a checksum, only the declared length shows that a chunk is missing. */
    @Test
    void rejectsWellFormedChunksThatEndBeforeTheDeclaredLength() throws Exception {
        Call put = put(Call.Form.UNSIGNED_CHUNKS_WITH_TRAILER).corrupt(body -> body.replace("1\r\n9\r\n", ""));

        assertThat(put.send().outcome()).isEqualTo("400 IncompleteBody");
        assertThat(s3.paths("sales/")).isEmpty();
    }

    /** Bun adds the type to each presigned URL. */
    @Test
    void aPutIgnoresTheParametersThatChangeTheHeadersOfAGet() throws Exception {
        String overrides = "response-content-type=image%2Fpng&response-content-disposition=inline";
        String part =
                "partNumber=1&uploadId=" + send("POST", "/sales/c?uploads").first("UploadId");

        for (String target : List.of("/sales/a?", "/sales/c?" + part + "&")) {
            Call put = s3.call("PUT", target + overrides).form(Call.Form.PRESIGNED);
            assertThat(put.body(BODY).send().outcome()).as(target).isEqualTo("200");
        }
        Call copy = s3.call("PUT", "/sales/b?" + overrides).header("x-amz-copy-source", "sales/a");
        assertThat(copy.send().outcome()).isEqualTo("200");

        assertThat(s3.paths("sales/")).containsExactly("sales/a", "sales/b");
        Call.Response stored = send("GET", "/sales/a");
        assertThat(stored.body()).isEqualTo(BODY);
        assertThat(stored.headers())
                .containsEntry("content-type", "binary/octet-stream")
                .doesNotContainKey("content-disposition");
        assertThat(send("PUT", "/sales/a?tagging&" + overrides).status()).isEqualTo(501);
    }

    @ParameterizedTest
    @EnumSource(names = ".*CHUNKS.*|SHA256", mode = EnumSource.Mode.MATCH_ALL)
    void rejectsABodyThatIsCutOrChangedAnywhere(Call.Form form) throws Exception {
        Supplier<Call> call =
                () -> form.hasTrailer() ? put(form).checksum("x-amz-checksum-crc32", base64("cbf43926")) : put(form);
        String text = call.get().text();
        int length = text.length() - text.indexOf("\r\n\r\n") - 4;
        for (int i = 0; i < length; i += length < 100 ? 1 : 7) {
            int at = i;
            assertThat(call.get().corrupt(body -> body.substring(0, at)).send().status())
                    .as("cut at %d", at)
                    .isIn(400, 403);
            assertThat(call.get()
                            .corrupt(body -> body.substring(0, at) + "#" + body.substring(at + 1))
                            .send()
                            .status())
                    .as("changed at %d", at)
                    .isIn(400, 403);
        }
        assertThat(s3.paths("sales/")).isEmpty();
    }

    @Test
    void rejectsMissingSignaturesAndTrailersInsideTheBody() throws Exception {
        Supplier<Call> call =
                () -> put(Call.Form.SIGNED_CHUNKS_WITH_TRAILER).checksum("x-amz-checksum-crc32", base64("cbf43926"));
        for (String part :
                List.of(";chunk-signature=\\w+", "x-amz-trailer-signature:\\w+\r\n", "x-amz-checksum.*\r\n")) {
            assertThat(call.get()
                            .corrupt(body -> body.replaceAll(part, ""))
                            .send()
                            .outcome())
                    .isEqualTo("403 SignatureDoesNotMatch");
        }
        assertThat(put(Call.Form.UNSIGNED_CHUNKS_WITH_TRAILER)
                        .header("x-amz-trailer", "x-amz-checksum-crc32")
                        .send()
                        .outcome())
                .isEqualTo("400 MalformedTrailerError");
        assertThat(put(Call.Form.UNSIGNED)
                        .header("x-amz-trailer", "x-amz-checksum-crc32")
                        .send()
                        .outcome())
                .isEqualTo("400 InvalidRequest");
        assertThat(s3.paths("sales/")).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"", BODY})
    void continuesOnlyAfterTheSignature(String body) throws Exception {
        String text = s3.call("PUT", "/sales/a")
                .header("expect", "100-continue")
                .body(body)
                .text();
        String head = text.substring(0, text.length() - body.length());
        try (Call.Wire wire = new Call.Wire(s3.endpoint.address())) {
            assertThat(wire.write(head).read(false).status()).isEqualTo(100);
            assertThat(wire.write(body).read(true).status()).isEqualTo(200);

            Call.Response rejected =
                    wire.write(head.replace("/sales/a", "/sales/b")).read(true);
            assertThat(rejected.status()).isEqualTo(403);
            assertThat(rejected.headers()).containsEntry("connection", "close");
        }
    }

    @Test
    void neverTakesAnUnsupportedRequestForAPlainOne() throws Exception {
        String etag = put("/sales/a", "old");
        for (String target : List.of(
                "/sales/a?acl",
                "/sales/a?tagging",
                "/sales/a?new",
                "/sales/a?versionId=3",
                "/sales/a?partNumber=1",
                "/sales?policy",
                "/sales?versioning")) {
            assertThat(send("PUT", target).outcome()).as(target).isEqualTo("501 NotImplemented");
            assertThat(send("DELETE", target).outcome()).as(target).isEqualTo("501 NotImplemented");
        }
        for (String header : List.of(
                "x-amz-acl",
                "x-amz-grant-read",
                "x-amz-tagging",
                "x-amz-server-side-encryption",
                "x-amz-object-lock-mode",
                "x-amz-write-offset-bytes",
                "x-amz-checksum-xxhash3",
                "x-amz-storage-class",
                "if-none-match",
                "if-unmodified-since")) {
            assertThat(put(Call.Form.SHA256).header(header, "x").send().outcome())
                    .as(header)
                    .isEqualTo("501 NotImplemented");
        }
        assertThat(s3.call("PUT", "/sales/a?x-amz-acl=public-read")
                        .form(Call.Form.PRESIGNED)
                        .send()
                        .status())
                .isEqualTo(501);
        assertThat(send("HEAD", "/sales/a").headers()).containsEntry("etag", etag);
        assertThat(put(Call.Form.SHA256).header("x-amz-acl", "private").send().status())
                .isEqualTo(200);
    }

    @Test
    void restrictionsOfAKeyAlsoGovernCopiesAndTheListOfBuckets() throws Exception {
        s3.write("sales/a", "secret");
        s3.write("stock/b", "mine");

        assertThat(s3.call("GET", "/sales/a")
                        .key("reader", Fixture.SECRET)
                        .send()
                        .status())
                .isEqualTo(200);
        assertThat(s3.call("DELETE", "/sales/a")
                        .key("reader", Fixture.SECRET)
                        .send()
                        .outcome())
                .isEqualTo("403 AccessDenied");
        assertThat(s3.call("GET", "/sales/a")
                        .key("clerk", Fixture.SECRET)
                        .send()
                        .outcome())
                .isEqualTo("403 AccessDenied");
        assertThat(s3.call("GET", "/").key("clerk", Fixture.SECRET).send().all("Name"))
                .containsExactly("stock");
        Map<String, String> outcomes = Map.of(
                "sales/a",
                "403 AccessDenied",
                "sales%2Fa",
                "403 AccessDenied",
                "stock/../sales/a",
                "400 InvalidArgument",
                "/stock/b",
                "200");
        for (Map.Entry<String, String> each : outcomes.entrySet()) {
            assertThat(s3.call("PUT", "/stock/c")
                            .header("x-amz-copy-source", each.getKey())
                            .key("clerk", Fixture.SECRET)
                            .send()
                            .outcome())
                    .isEqualTo(each.getValue());
        }
    }

    private Call at(String host, String method, String target) {
        return s3.call(method, target).header("host", host);
    }

    @ParameterizedTest
    @ValueSource(strings = {"%s.localhost:9000", "%s.example.com", "%s.S3.Example.com.:80"})
    void findsTheBucketInTheHostName(String form) throws Exception {
        restart(builder -> builder.setDomains(List.of("example.com", "s3.example.com")));
        s3.write("logs/x", "other");
        String host = form.replace("%s", "new");

        assertThat(at(host, "HEAD", "/").send().status()).isEqualTo(404);
        assertThat(at(host, "PUT", "/").send().status()).isEqualTo(200);
        assertThat(at(host, "PUT", "/logs/x")
                        .form(Call.Form.PRESIGNED)
                        .body("1")
                        .send()
                        .status())
                .isEqualTo(200);
        assertThat(at(host, "GET", "/").send().all("Key")).containsExactly("logs/x");
        assertThat(at(host, "GET", "/stock/x")
                        .key("clerk", Fixture.SECRET)
                        .send()
                        .status())
                .isEqualTo(403);
        assertThat(at(host, "DELETE", "/logs/x").send().status()).isEqualTo(204);
        assertThat(s3.paths("new/")).isEmpty();
        assertThat(send("GET", "/logs/x").body()).isEqualTo("other");
    }

    @Test
    void anAmbiguousNameBelowLocalhostNeitherCreatesNorDeletesABucket() throws Exception {
        assertThat(at("logs.2026.localhost", "PUT", "/").send().body()).contains("node.s3.domains", "path style");
        assertThat(send("HEAD", "/logs").status()).isEqualTo(404);
        send("PUT", "/logs");
        assertThat(at("logs.2026.localhost", "DELETE", "/").send().status()).isEqualTo(400);

        send("PUT", "/logs.2026");
        at("logs.2026.localhost", "PUT", "/a").body("1").send();
        at("logs.s3.localhost", "PUT", "/a").body("2").send();
        assertThat(send("GET", "/logs.2026/a").body()).isEqualTo("1");
        assertThat(send("GET", "/logs/a").body()).isEqualTo("2");

        restart(builder -> builder.setDomains(List.of("localhost")));
        assertThat(at("logs.2027.localhost", "PUT", "/").send().status()).isEqualTo(200);
        assertThat(send("HEAD", "/logs.2027").status()).isEqualTo(200);
    }

    @Test
    void withoutDomainsAHostNameThatBeginsWithAnotherBucketIsRejected() throws Exception {
        s3.write("logs/today", "of logs");
        s3.write("stock/today", "of stock");

        Call.Response put = at("sales.store.example:80", "PUT", "/logs/today")
                .body("of sales")
                .send();
        Call.Response restricted = at("sales.store.example", "DELETE", "/stock/today")
                .key("clerk", Fixture.SECRET)
                .send();

        assertThat(List.of(put.outcome(), restricted.outcome())).containsOnly("400 InvalidRequest");
        assertThat(put.body()).contains("'store.example' to node.s3.domains", "path style", "own name");
        assertThat(at("store.example", "GET", "/logs/today").send().body()).isEqualTo("of logs");
        assertThat(at("stock.store.example", "GET", "/stock/today").send().body())
                .isEqualTo("of stock");

        restart(builder -> builder.setDomains(List.of("sales.store.example")));
        s3.write("logs/today", "of logs");
        assertThat(at("sales.store.example", "GET", "/logs/today").send().body())
                .isEqualTo("of logs");
    }

    @Test
    void aLaggingNodeLearnsTheBucketOfTheHostNameBeforeASmallPut() throws Exception {
        s3.write("logs/today", "of logs");
        s3.current = () -> {
            assertThatCode(() -> s3.write("new/a", "")).doesNotThrowAnyException();
            return CompletableFuture.completedFuture(null);
        };

        assertThat(at("new.store.example", "PUT", "/logs/today")
                        .body("of new")
                        .send()
                        .status())
                .isEqualTo(400);
        assertThat(send("GET", "/logs/today").body()).isEqualTo("of logs");
    }

    @ParameterizedTest
    @ValueSource(strings = {"files.example.com", "files.localhost"})
    void noBucketIsCreatedThatMakesTheHostNameAmbiguous(String host) throws Exception {
        assertThat(at(host, "PUT", "/files").send().body()).contains("node.s3.domains");
        assertThat(send("HEAD", "/files").status()).isEqualTo(404);
        assertThat(at(host, "PUT", "/file").send().status()).isEqualTo(200);

        restart(builder -> builder.setDomains(List.of(host)));
        assertThat(at(host, "PUT", "/files").send().status()).isEqualTo(200);
    }

    @Test
    void otherHostNamesUseThePathAndTheirErrorsNameTheSetting() throws Exception {
        restart(builder -> builder.setDomains(List.of("example.com", "sales.example.com")));
        s3.write("logs/x", "1");
        s3.write("127/x", "1");

        for (String host :
                List.of("sales.example.com", "none.localhost", "sales.other.org", "127.0.0.1:1", "[::1]:1")) {
            assertThat(at(host, "GET", "/logs/x").send().body()).as(host).isEqualTo("1");
            assertThat(at(host, "GET", "/logs/y").send().body().contains("node.s3.domains"))
                    .as(host)
                    .isEqualTo(host.endsWith("org"));
        }
        assertThat(at("new.other.org", "PUT", "/").send().body())
                .contains("'other.org' to node.s3.domains", "path style");
        assertThat(at("sales.other.org", "GET", "/sales/y").send().body()).doesNotContain("domains");
        assertThat(at("sales.other.org", "GET", "/y")
                        .key("owner", "wrong")
                        .send()
                        .body())
                .doesNotContain("domains");
        assertThatThrownBy(() -> new BucketDomains(List.of("http://example.com")))
                .hasMessageContaining("node.s3.domains");
    }

    @Test
    void acceptsAnAbsoluteTargetIfItsHostIsSigned() throws Exception {
        put("/sales/a", "1");
        Call get = s3.call("GET", "/sales/a");

        assertThat(get.send(text ->
                                text.replace("GET /", "GET HTTP://localhost/").replace(":AWS4-HMAC", ":aws4-hmac"))
                        .body())
                .isEqualTo("1");
        assertThat(get.send(text -> text.replace("GET /", "GET http://sales.localhost/"))
                        .status())
                .isEqualTo(403);
        assertThat(get.send(text -> text.replace("host:", "host:a\r\nhost:")).status())
                .isEqualTo(400);
    }

    @Test
    void rejectsAChecksumThatIsAnnouncedAndNotSentOrUnknown() throws Exception {
        for (String header : List.of("x-amz-sdk-checksum-algorithm", "x-amz-checksum-algorithm")) {
            assertThat(put(Call.Form.SHA256).header(header, "CRC32").send().outcome())
                    .isEqualTo("400 InvalidRequest");
            assertThat(put(Call.Form.SHA256).header(header, "XXHASH3").send().status())
                    .isEqualTo(501);
        }
        assertThat(put(Call.Form.SHA256)
                        .header("x-amz-checksum-type", "x")
                        .send()
                        .status())
                .isEqualTo(400);
        assertThat(s3.call("PUT", "/sales/a")
                        .form(Call.Form.UNSIGNED)
                        .body("1\r\na\r\n0\r\nx-amz-checksum-crc32:AAAAAA==\r\n\r\n")
                        .send(text -> text.replaceFirst("content-length:\\d+", "transfer-encoding:chunked"))
                        .outcome())
                .isEqualTo("400 InvalidRequest");
        assertThat(s3.paths("sales/")).isEmpty();

        for (Call.Form form : List.of(Call.Form.SHA256, Call.Form.UNSIGNED_CHUNKS_WITH_TRAILER)) {
            assertThat(put(form)
                            .header("x-amz-sdk-checksum-algorithm", "crc32")
                            .checksum("x-amz-checksum-crc32", base64("cbf43926"))
                            .send()
                            .status())
                    .isEqualTo(200);
        }
    }

    @Test
    void readsOfFeaturesThatWeLackGetTheRepliesOfAPrivateBucket() throws Exception {
        put("/sales/a", "");
        for (String line : List.of(
                "?policy|404 NoSuchBucketPolicy",
                "?tagging|404 NoSuchTagSet",
                "?cors|404 NoSuchCORSConfiguration",
                "?lifecycle|404 NoSuchLifecycleConfiguration",
                "?encryption|404 ServerSideEncryptionConfigurationNotFoundError",
                "?object-lock|404 ObjectLockConfigurationNotFoundError",
                "?replication|404 ReplicationConfigurationNotFoundError",
                "?notification|200",
                "/a?retention|400 InvalidRequest",
                "/a?versionId=3|400 InvalidArgument",
                "/b?acl|404 NoSuchKey",
                "2?acl|404 NoSuchBucket")) {
            String[] parts = line.split("\\|", -1);
            assertThat(send("GET", "/sales" + parts[0]).outcome()).isEqualTo(parts[1]);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"/sales?acl", "/sales/a?acl"})
    void acceptsOnlyAclsThatOpenNothing(String target) throws Exception {
        for (String acl : List.of("private", "bucket-owner-read", "bucket-owner-full-control", "public-read")) {
            int status = acl.startsWith("public") ? 501 : 200;
            assertThat(put(Call.Form.SHA256).header("x-amz-acl", acl).send().status())
                    .isEqualTo(status);
            assertThat(s3.call("PUT", target).header("x-amz-acl", acl).send().status())
                    .isEqualTo(status);
        }
        Call.Response acl = send("GET", target);
        assertThat(acl.all("Permission")).containsExactly("FULL_CONTROL");
        assertThat(s3.call("PUT", target).body(acl.body()).send().status()).isEqualTo(200);
        assertThat(s3.call("PUT", target)
                        .body(acl.body()
                                .replace("</Grant>", "</Grant><Grant><Grantee><URI>all</URI></Grantee></Grant>"))
                        .send()
                        .status())
                .isEqualTo(501);
        assertThat(send("GET", "/sales/a").body()).isEqualTo(BODY);
    }

    @Test
    void errorsForOtherKindsOfAccessNameWhatWorks() throws Exception {
        for (String line : List.of(
                "GET /sales/a?AWSAccessKeyId=a&Signature=b|a:b|s3v4",
                "GET /sales/a|authorization:AWS a:b|s3v4",
                "POST /sales|content-type:multipart/form-data|presigned PUT",
                "OPTIONS /sales/a|origin:a|CORS",
                "GET /sales/a|a:b|AWS_ACCESS_KEY_ID")) {
            String[] parts = line.split("\\|", -1);
            assertThat(s3.call("GET", "/")
                            .send(text -> parts[0] + " HTTP/1.1\r\nhost:a\r\n" + parts[1] + "\r\n\r\n")
                            .body())
                    .contains(parts[2]);
        }
    }

    @Test
    void namesASignedHeaderThatAProxyHasDropped() throws Exception {
        for (Call.Form form : List.of(Call.Form.SHA256, Call.Form.PRESIGNED)) {
            Call put = s3.call("PUT", "/sales/a").form(form).header("x-amz-meta-file_name", "a");

            Call.Response dropped = put.send(text -> text.replace("x-amz-meta-file_name:a\r\n", ""));

            assertThat(dropped.outcome()).isEqualTo("403 SignatureDoesNotMatch");
            assertThat(dropped.first("Message"))
                    .contains("x-amz-meta-file_name")
                    .doesNotContain("secret key");
            assertThat(put.key("owner", "wrong").send().first("Message")).contains("secret key");
        }
    }

    @Test
    void anEmptySignedHeaderMayBeDropped() throws Exception {
        Call put = s3.call("PUT", "/sales/a").header("content-type", "");

        assertThat(put.send(text -> text.replace("content-type:\r\n", "")).outcome())
                .isEqualTo("200");
    }
}
