package io.filereplication.s3;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A wrong header is the client's error. Clients retry a 500, and the node logs it. */
class MalformedHeadersTest extends WithEndpoint {
    private static final String LONG_DATE = "Tue, 29 Dec 2026 11:00:00 GMT" + "x".repeat(40);

    private static final List<String> VALUES = List.of(
            "",
            "-1",
            "9".repeat(30),
            "%zz/\"\u00ff,;=",
            "+9999999991231T235959Z",
            "bytes=" + "9".repeat(30) + "-",
            LONG_DATE,
            "a/".repeat(3_000));

    /** The signature covers these. */
    private static final List<String> SIGNED = List.of(
            "host",
            "range",
            "if-range",
            "if-match",
            "if-none-match",
            "if-modified-since",
            "if-unmodified-since",
            "expect",
            "expires",
            "content-md5",
            "content-type",
            "content-encoding",
            "x-amz-meta-a",
            "x-amz-trailer",
            "x-amz-decoded-content-length",
            "x-amz-checksum-crc32",
            "x-amz-checksum-type",
            "x-amz-checksum-algorithm",
            "x-amz-sdk-checksum-algorithm",
            "x-amz-metadata-directive",
            "x-amz-mp-object-size",
            "x-amz-copy-source",
            "x-amz-copy-source-range",
            "x-amz-copy-source-if-match",
            "x-amz-copy-source-if-modified-since",
            "x-amz-copy-source-if-unmodified-since");

    /** These are replaced after the request was signed. */
    @ParameterizedTest
    @ValueSource(strings = {"x-amz-date", "authorization", "x-amz-content-sha256", "content-length"})
    void aMalformedPartOfTheFrameIsRejected(String name) throws Exception {
        for (String value : VALUES) {
            Call.Response response = s3.call("PUT", "/sales/a")
                    .send(text -> text.replaceFirst("\n" + name + ":.*", "\n" + name + ":" + value));

            assertThat(response.status()).as(value).isBetween(400, 411);
        }
        assertThat(s3.paths("sales/")).isEmpty();
    }

    @Test
    void anOverlongTimeIsRejectedLikeAnyInvalidTime() throws Exception {
        assertThat(s3.call("GET", "/")
                        .send(text -> text.replaceFirst("\nx-amz-date:.*", "\ndate:" + LONG_DATE))
                        .outcome())
                .isEqualTo("403 AccessDenied");
        assertThat(s3.call("GET", "/")
                        .form(Call.Form.PRESIGNED)
                        .send(text -> text.replace("X-Amz-Date=", "X-Amz-Date=" + "1".repeat(70)))
                        .outcome())
                .isEqualTo("400 AuthorizationQueryParametersError");
    }

    /** RFC 9110 demands that a condition with an invalid date is ignored. */
    @ParameterizedTest
    @ValueSource(strings = {"if-modified-since", "if-unmodified-since", "if-range"})
    void anOverlongDateOfAConditionGetsTheObject(String name) throws Exception {
        put("/sales/a", "12");
        Call get = s3.call("GET", "/sales/a").header(name, LONG_DATE);

        assertThat((name.equals("if-range") ? get.header("range", "bytes=0-0") : get)
                        .send()
                        .body())
                .isEqualTo("12");
    }

    @Test
    @Tag("slow")
    void noHeaderCausesAnInternalError() throws Exception {
        put("/sales/a", "1");
        String upload = "uploadId=" + send("POST", "/sales/b?uploads").first("UploadId");
        String etag = put("/sales/b?partNumber=1&" + upload, "1");
        List<String> failures = new ArrayList<>();
        for (String name : SIGNED) {
            for (String value : VALUES) {
                for (Call call : List.of(
                        s3.call("GET", "/sales/a"),
                        s3.call("PUT", "/sales/c"),
                        s3.call("PUT", "/sales/c").header("x-amz-copy-source", "sales/a"),
                        s3.call("POST", "/sales/d?uploads"),
                        s3.call("PUT", "/sales/b?partNumber=2&" + upload).header("x-amz-copy-source", "sales/a"))) {
                    if (call.header(name, value).send().status() == 500) {
                        failures.add(name + ": " + S3Exception.quote(value));
                    }
                }
            }
        }
        for (String name : List.of("x-amz-mp-object-size", "x-amz-checksum-crc32")) {
            for (String value : VALUES) {
                Call complete = s3.call("POST", "/sales/b?" + upload)
                        .body("<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>" + etag
                                + "</ETag></Part></CompleteMultipartUpload>");
                assertThat(complete.header(name, value).send().outcome()).isEqualTo("400 InvalidRequest");
            }
        }
        assertThat(failures).isEmpty();
    }
}
