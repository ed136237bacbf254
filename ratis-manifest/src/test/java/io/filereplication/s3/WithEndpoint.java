package io.filereplication.s3;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.function.UnaryOperator;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;

/** Gives each test its own endpoint, and checks that no request leaves a change open or keeps a buffer. */
abstract class WithEndpoint {
    @TempDir
    Path directory;

    Fixture s3;

    @BeforeEach
    void start() throws Exception {
        s3 = new Fixture(directory);
    }

    void restart(UnaryOperator<S3Endpoint.Builder> settings) throws Exception {
        s3.close();
        s3 = new Fixture(directory, settings);
    }

    @AfterEach
    void stop() {
        try {
            eventually(() -> s3.openChanges.get() == 0);
        } finally {
            s3.close();
        }
    }

    static void eventually(Callable<Boolean> condition) {
        Awaitility.await()
                .pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(5))
                .atMost(Duration.ofMinutes(2))
                .until(condition);
    }

    Call.Response send(String method, String target) throws Exception {
        return s3.call(method, target).send();
    }

    /** Puts an object, and returns its ETag. */
    String put(String target, String body) throws Exception {
        Call.Response response = s3.call("PUT", target).body(body).send();
        assertThat(response.outcome()).isEqualTo("200");
        return response.headers().get("etag");
    }
}
