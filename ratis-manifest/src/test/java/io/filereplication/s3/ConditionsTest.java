package io.filereplication.s3;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** A condition is evaluated or rejected, but never ignored. {@link ObjectsTest} has the common cases. */
class ConditionsTest extends WithEndpoint {
    /** Otherwise a copy in parts could join the bytes of two versions. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aCopyTakesOnlyTheSourceThatItsConditionsName(boolean isPart) throws Exception {
        String old = put("/sales/source", "old");
        String etag = put("/sales/source", "new");
        String target = isPart
                ? "/sales/a?partNumber=1&uploadId="
                        + send("POST", "/sales/a?uploads").first("UploadId")
                : "/sales/a";

        assertThat(copy(target, "x-amz-copy-source-if-match", old).send().status())
                .isEqualTo(412);
        assertThat(copy(target, "x-amz-copy-source-if-none-match", etag).send().status())
                .isEqualTo(412);
        assertThat(s3.paths("sales/a")).isEmpty();
        assertThat(s3.paths(Upload.PARTS)).isEmpty();
        assertThat(copy(target, "x-amz-copy-source-if-match", etag).send().status())
                .isEqualTo(200);
    }

    @Test
    void aCopyOfAVersionNeverTakesTheCurrentObject() throws Exception {
        put("/sales/source", "current");
        Call copy = s3.call("PUT", "/sales/a").header("x-amz-copy-source", "sales/source?versionId=3");

        assertThat(copy.send().outcome()).isEqualTo("400 InvalidArgument");
        assertThat(s3.paths("sales/a")).isEmpty();
    }

    @Test
    void aCopyOntoItselfReplacesTheMetadataOnlyIfItsConditionHolds() throws Exception {
        String etag = put("/sales/source", "content");
        Call copy = copy("/sales/source", "x-amz-metadata-directive", "REPLACE").header("x-amz-meta-a", "b");

        assertThat(copy.header("if-match", "\"other\"").send().status()).isEqualTo(412);
        assertThat(send("HEAD", "/sales/source").headers()).doesNotContainKey("x-amz-meta-a");
        assertThat(copy.header("if-match", etag).send().status()).isEqualTo(200);
        assertThat(send("HEAD", "/sales/source").headers()).containsEntry("x-amz-meta-a", "b");
    }

    /** Otherwise a client that resumes a download would join the bytes of two versions. */
    @Test
    void ifRangeGetsARangeOnlyOfTheVersionThatItNames() throws Exception {
        String old = put("/sales/a", "old");
        String etag = put("/sales/a", "new");

        assertThat(resume(old)).isEqualTo("200 new complete");
        assertThat(resume("Fri, 24 May 2013 00:00:00 GMT")).isEqualTo("200 new complete");
        assertThat(resume(etag)).isEqualTo("206 ew bytes 1-2/3");
        assertThat(resume(send("HEAD", "/sales/a").headers().get("last-modified")))
                .isEqualTo("206 ew bytes 1-2/3");
    }

    @ParameterizedTest
    @CsvSource({
        "DELETE, /sales/a,         if-none-match, *, 412",
        "DELETE, /sales/a,         if-none-match, x, 501",
        "DELETE, /sales,           if-match,      x, 501",
        "POST,   /sales/a?uploads, if-match,      x, 501",
        "POST,   /sales/a?uploads, if-none-match, *, 501",
        "GET,    /sales/a,         x-amz-expected-bucket-owner, x, 501",
        "GET,    /sales/a,         x-amz-server-side-encryption-customer-key, x, 501"
    })
    void aRequestWithAnUnmetOrUnsupportedConditionFails(
            String method, String target, String header, String value, int status) throws Exception {
        put("/sales/a", "old");

        assertThat(s3.call(method, target).header(header, value).send().status())
                .isEqualTo(status);
        assertThat(send("GET", "/sales/a").body()).isEqualTo("old");
    }

    private Call copy(String target, String header, String value) {
        return s3.call("PUT", target)
                .header("x-amz-copy-source", "sales/source")
                .header(header, value);
    }

    private String resume(String version) throws Exception {
        Call.Response response = s3.call("GET", "/sales/a")
                .header("range", "bytes=1-")
                .header("if-range", version)
                .send();
        return response.status() + " " + response.body() + " "
                + response.headers().getOrDefault("content-range", "complete");
    }
}
