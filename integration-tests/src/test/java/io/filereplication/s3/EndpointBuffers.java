package io.filereplication.s3;

import static org.awaitility.Awaitility.await;

import java.time.Duration;

/** Lets the tests of other packages check the memory of an endpoint. */
public final class EndpointBuffers {
    private EndpointBuffers() {}

    /** Memory that a request does not return is missing for all later ones, until the node restarts. */
    public static void assertReturned(S3Endpoint endpoint) {
        await("the buffers are returned")
                .pollDelay(Duration.ZERO)
                .atMost(Duration.ofSeconds(30))
                .until(endpoint::hasAllBuffersBack);
    }
}
