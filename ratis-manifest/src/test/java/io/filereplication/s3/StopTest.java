package io.filereplication.s3;

import static java.util.concurrent.TimeUnit.MINUTES;
import static org.assertj.core.api.Assertions.assertThat;

import java.net.SocketException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** Requests that are running or arrive while the endpoint closes. */
class StopTest extends WithEndpoint {
    /** Longer than these tests wait, so that only the end of the requests lets the endpoint close. */
    private static final Duration NO_TIMEOUT = Duration.ofMinutes(5);

    private Call.Wire connect() throws Exception {
        return new Call.Wire(s3.endpoint.address());
    }

    private CompletableFuture<Void> closeInBackground() {
        return CompletableFuture.runAsync(s3::close, task -> new Thread(task).start());
    }

    /** Sends a put without its last byte, and waits until the endpoint has opened its change. */
    private Call.Wire beginPut() throws Exception {
        String request = s3.call("PUT", "/sales/a")
                .body("1".repeat(2 * S3Exchange.MAX_UNPOLLED_BYTES))
                .text();
        Call.Wire wire = connect().write(request.substring(0, request.length() - 1));
        eventually(() -> s3.openChanges.get() == 1);
        return wire;
    }

    private boolean isListening() throws Exception {
        try {
            connect().close();
            return true;
        } catch (SocketException refusedOrReset) {
            return false;
        }
    }

    @Test
    void aRunningRequestFinishesWhileOpenConnectionsGet503AndNewOnesAreRefused() throws Exception {
        restart(builder -> builder.setDrainTimeout(NO_TIMEOUT).setLimits(NO_TIMEOUT, 1, 10));
        String list = s3.call("GET", "/").text();
        try (Call.Wire running = beginPut();
                Call.Wire reader = connect();
                Call.Wire writer = connect()) {
            assertThat(reader.write(list).read(true).status()).isEqualTo(200);
            assertThat(writer.write(list).read(true).status()).isEqualTo(200);

            CompletableFuture<Void> closed = closeInBackground();
            eventually(() -> reader.write(list).read(true).status() != 200);
            eventually(() -> !isListening());

            Call.Response rejected =
                    writer.write(s3.call("PUT", "/sales/b").body("2").text()).read(true);
            assertThat(rejected.outcome()).isEqualTo("503 ServiceUnavailable");
            assertThat(rejected.body()).contains("This node is stopping");
            assertThat(running.write("1").read(true).status()).isEqualTo(200);
            closed.get(2, MINUTES);
        }
        assertThat(s3.paths("sales/")).containsExactly("sales/a");
    }

    @Test
    void aRequestThatOutlastsTheTimeoutIsAborted() throws Exception {
        restart(builder -> builder.setDrainTimeout(Duration.ofMillis(50)));
        try (Call.Wire running = beginPut()) {
            closeInBackground().get(2, MINUTES);

            assertThat(running.drain()).isZero();
        }
        assertThat(s3.paths("sales/")).isEmpty();
    }

    @Test
    void idleUnsignedAndClosedConnectionsDoNotDelayTheStop() throws Exception {
        restart(builder -> builder.setDrainTimeout(NO_TIMEOUT).setLimits(NO_TIMEOUT, 1, 10));
        beginPut().close();
        try (Call.Wire idle = connect().write(s3.call("GET", "/").text());
                Call.Wire unsigned = connect().write("PUT /sales/b HTTP/1.1\r\nhost:a\r\ncontent-length:1\r\n\r\n")) {
            assertThat(idle.read(true).status()).isEqualTo(200);
            assertThat(unsigned.read(true).status()).isEqualTo(403);

            closeInBackground().get(2, MINUTES);
        }
    }
}
