package io.filereplication.s3;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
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

    @ParameterizedTest
    @ValueSource(strings = {"GET", "HEAD"})
    void aCacheGetsNewBytesAfterAClockWasDaysAhead(String method) throws Exception {
        Instant now = s3.now;
        String ahead = Conditions.formatDate(putWithClock(now.plus(Duration.ofDays(3))));
        s3.now = now;
        put("/sales/a", "new");

        Call.Response response = read(method, "if-modified-since", ahead);

        assertThat(response.status()).isEqualTo(200);
        String date = Conditions.formatDate(now);
        assertThat(response.headers()).containsEntry("last-modified", date).containsEntry("date", date);
        put("/sales/a", "newer");
        assertThat(read(method, "if-modified-since", date).status()).isEqualTo(200);
        assertThat(read(method, "if-none-match", "*").headers()).containsEntry("last-modified", date);
    }

    @ParameterizedTest
    @CsvSource({"60, 0, 304", "61, 61, 200"})
    void aTimeIsReplacedOnlyIfItIsOverAMinuteAhead(int secondsAhead, int correction, int status) throws Exception {
        Instant stored = putWithClock(s3.now.plus(Duration.ofDays(3)));
        s3.now = stored.minusSeconds(secondsAhead);

        Call.Response response = read("GET", "if-modified-since", Conditions.formatDate(stored));

        assertThat(response.status()).isEqualTo(status);
        assertThat(response.headers())
                .containsEntry("last-modified", Conditions.formatDate(stored.minusSeconds(correction)));
    }

    @Test
    void listingsAndOtherConditionsKeepATimeThatIsAhead() throws Exception {
        Instant now = s3.now;
        Instant stored = putWithClock(now.plus(Duration.ofDays(3)));
        s3.now = now;
        String ahead = Conditions.formatDate(stored);
        String date = Conditions.formatDate(now);

        assertThat(Instant.parse(send("GET", "/sales").first("LastModified"))).isEqualTo(stored);
        assertThat(read("GET", "if-unmodified-since", ahead).status()).isEqualTo(200);
        assertThat(read("GET", "if-unmodified-since", date).status()).isEqualTo(412);
        assertThat(resume(ahead)).startsWith("206");
        assertThat(resume(date)).startsWith("200");
        Call copy = s3.call("PUT", "/sales/b").header("x-amz-copy-source", "sales/a");
        assertThat(copy.header("x-amz-copy-source-if-modified-since", ahead)
                        .send()
                        .status())
                .isEqualTo(412);
    }

    /** Returns the stored time. The endpoint's clock dates only a put that repeats the content. */
    private Instant putWithClock(Instant time) throws Exception {
        s3.now = time;
        put("/sales/a", "old");
        put("/sales/a", "old");
        return time.truncatedTo(ChronoUnit.SECONDS);
    }

    private Call.Response read(String method, String header, String value) throws Exception {
        return s3.call(method, "/sales/a").header(header, value).send();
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
