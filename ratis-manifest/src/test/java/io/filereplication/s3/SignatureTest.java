package io.filereplication.s3;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Sha256;
import io.filereplication.client.InMemoryFileReplication;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

/** The examples in Amazon's documentation of signature version 4. */
class SignatureTest {
    static final String CREDENTIAL = "AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request";
    static final Instant TIME = Instant.parse("2013-05-24T00:00:00Z");
    static final AccessKey KEY =
            new AccessKey("AKIAIOSFODNN7EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", true, null);

    private static final String HOST = "host:examplebucket.s3.amazonaws.com";
    private static final String EMPTY = "x-amz-content-sha256:" + Sha256.OF_EMPTY.hex();
    private static final String PRESIGNED = "/test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential="
            + CREDENTIAL.replace("/", "%2F")
            + "&X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host"
            + "&X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404";

    private static Request signed(String method, String uri, String signature, String... lines) throws S3Exception {
        Map<String, String> headers = new TreeMap<>(Map.of("x-amz-date", "20130524T000000Z"));
        for (String line : lines) {
            headers.put(line.substring(0, line.indexOf(':')), line.substring(line.indexOf(':') + 1));
        }
        headers.put(
                "authorization",
                "AWS4-HMAC-SHA256 Credential=" + CREDENTIAL + ",SignedHeaders=" + String.join(";", headers.keySet())
                        + ",Signature=" + signature);
        return Request.parse(method, uri, headers.entrySet());
    }

    private static String outcome(Request request, Instant now) {
        try {
            return Signature.verify(request, id -> KEY, now).key().toString();
        } catch (S3Exception e) {
            return e.code().text;
        }
    }

    @Test
    void acceptsTheExamplesWithAHeaderFor15Minutes() throws Exception {
        List<Request> examples = List.of(
                signed(
                        "GET",
                        "/test.txt",
                        "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41",
                        HOST,
                        EMPTY,
                        "range:bytes=0-9"),
                signed(
                        "PUT",
                        "/test$file.text",
                        "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd",
                        HOST,
                        "date:Fri, 24 May 2013 00:00:00 GMT",
                        "x-amz-storage-class:REDUCED_REDUNDANCY",
                        "x-amz-content-sha256:44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072"),
                signed(
                        "GET",
                        "/?lifecycle",
                        "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543",
                        HOST,
                        EMPTY),
                signed(
                        "GET",
                        "/?max-keys=2&prefix=J",
                        "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7",
                        HOST,
                        EMPTY));

        for (Request example : examples) {
            assertThat(outcome(example, TIME.plusSeconds(900))).isEqualTo(KEY.toString());
            assertThat(outcome(example, TIME.plusSeconds(901))).isEqualTo("RequestTimeTooSkewed");
            assertThat(outcome(example, TIME.minusSeconds(901))).isEqualTo("RequestTimeTooSkewed");
        }
    }

    @Test
    void acceptsThePresignedExampleUntilItExpires() throws Exception {
        Set<Map.Entry<String, String>> host = Map.of("host", HOST.substring(5)).entrySet();
        Request example = Request.parse("GET", PRESIGNED, host);

        assertThat(outcome(example, TIME.plusSeconds(86_400))).isEqualTo(KEY.toString());
        assertThat(outcome(example, TIME.plusSeconds(86_401))).isEqualTo("AccessDenied");
        assertThat(outcome(example, TIME.minusSeconds(901))).isEqualTo("AccessDenied");
        assertThat(outcome(Request.parse("DELETE", PRESIGNED, host), TIME)).isEqualTo("SignatureDoesNotMatch");
        assertThat(outcome(Request.parse("GET", PRESIGNED.replace("86400", "604801"), host), TIME))
                .isEqualTo("AuthorizationQueryParametersError");
    }

    @Test
    void acceptsTheExampleWithChunks() throws Exception {
        assertDecodes(
                chunked("4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9", "", "content-length:66824"),
                "ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648",
                "0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497",
                "b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9");
    }

    @Test
    void acceptsTheExampleWithATrailer() throws Exception {
        assertDecodes(
                chunked(
                        "106e2a8a18243abcf37539882f36619c00e2dfc72633413f02d3b74544bfeb8e",
                        "-TRAILER",
                        "x-amz-trailer:x-amz-checksum-crc32c"),
                "b474d8862b1487a5145d686f57f013e54db672cee1c953b3010fb58501ef5aa2",
                "1c1344b170168f8e65b41376b44b20fe354e373826ccbbe2c1d40a8cae51e5c7",
                "2ca2aba2005185cf7159c6277faf83795951dd77a3a99e6e65d5c9f85863f992\r\nx-amz-checksum-crc32c:sOO8/Q==\r\n"
                        + "x-amz-trailer-signature:d81f82fc3505edab99d459891051a732e8730629a2e4a59689829ca17fe2e435");
    }

    private static Request chunked(String signature, String suffix, String header) throws S3Exception {
        return signed(
                "PUT",
                "/examplebucket/chunkObject.txt",
                signature,
                "host:s3.amazonaws.com",
                "content-encoding:aws-chunked",
                "x-amz-content-sha256:STREAMING-AWS4-HMAC-SHA256-PAYLOAD" + suffix,
                "x-amz-decoded-content-length:66560",
                "x-amz-storage-class:REDUCED_REDUNDANCY",
                header);
    }

    private static void assertDecodes(Request request, String first, String second, String last) throws Exception {
        String text = "10000;chunk-signature=" + first + "\r\n" + "a".repeat(65_536) + "\r\n400;chunk-signature="
                + second + "\r\n" + "a".repeat(1_024) + "\r\n0;chunk-signature=" + last + "\r\n\r\n";
        PayloadVerifier payload =
                new PayloadVerifier(request, Operation.PUT_OBJECT, Signature.verify(request, id -> KEY, TIME));
        Body body = new Body(new InMemoryFileReplication(), Runnable::run, payload.checksums());

        payload.accept(List.of(UTF_8.encode(text)), body);
        payload.end(body);

        assertThat(body.bytes()).isEqualTo(UTF_8.encode("a".repeat(66_560)));
    }
}
