package io.filereplication.s3;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.util.InsecureTrustManagerFactory;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Clients that close their side of the connection, and still read. */
@Tag("slow")
class HalfCloseTest extends WithEndpoint {
    private static final Path TLS = Path.of("src", "test", "resources", "tls");
    /** Longer than a client of these tests waits, so that no timeout closes a connection. */
    private static final Duration NO_TICK = Duration.ofHours(1);

    private static final String LARGE = "0123456789".repeat(300_000);

    /** The key decides on the engine: Java's for Ed25519, and otherwise the native one. */
    enum Transport {
        PLAIN("", ""),
        NATIVE_TLS_13("rsa", "TLSv1.3"),
        NATIVE_TLS_12("rsa", "TLSv1.2"),
        JAVA_TLS_13("ed25519", "TLSv1.3");

        final String key;
        final String protocol;

        Transport(String key, String protocol) {
            this.key = key;
            this.protocol = protocol;
        }
    }

    private Transport transport;
    /** The TCP connection of the last client. */
    private Socket tcp;

    /** The endpoint has a single slot, so a connection that keeps its slot blocks the next one. */
    private void serve(Transport chosen, Duration tick, int timeoutTicks) throws Exception {
        transport = chosen;
        Path pem = TLS.resolve(chosen.key + "-key-and-certificate.pem");
        restart(builder ->
                (chosen == Transport.PLAIN ? builder : builder.setTls(pem, pem)).setLimits(tick, timeoutTicks, 1));
    }

    private Call.Wire connect() throws Exception {
        InetSocketAddress address = s3.endpoint.address();
        tcp = new Socket(address.getAddress(), address.getPort());
        if (transport == Transport.PLAIN) {
            return new Call.Wire(tcp);
        }
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(null, InsecureTrustManagerFactory.INSTANCE.getTrustManagers(), null);
        SSLSocket tls = (SSLSocket) context.getSocketFactory().createSocket(tcp, "localhost", address.getPort(), true);
        tls.setEnabledProtocols(new String[] {transport.protocol});
        return new Call.Wire(tls);
    }

    /** With TLS, this sends {@code close_notify}, and then closes the output of TCP. */
    private Call.Wire sendAndHalfClose(String text) throws Exception {
        Call.Wire wire = connect().write(text);
        wire.socket.shutdownOutput();
        return wire;
    }

    private void assertSlotIsFree() {
        eventually(() -> {
            try (Call.Wire wire = connect()) {
                return wire.write(s3.call("GET", "/").text()).read(true).status() == 200;
            }
        });
    }

    @ParameterizedTest
    @EnumSource
    void everyCompleteRequestGetsItsReply(Transport chosen) throws Exception {
        serve(chosen, NO_TICK, 1);
        CompletableFuture<Void> sent = new CompletableFuture<>();
        s3.commitDelay = () -> sent;
        String requests = s3.call("PUT", "/sales/a").body(LARGE).text()
                + s3.call("PUT", "/sales/b").body("b".repeat(20_000)).text()
                + s3.call("GET", "/sales/none").text()
                + s3.call("GET", "/sales/a").text();

        try (Call.Wire wire = sendAndHalfClose(requests)) {
            sent.complete(null);

            assertThat(wire.read(true).status()).isEqualTo(200);
            assertThat(wire.read(true).status()).isEqualTo(200);
            assertThat(wire.read(true).status()).isEqualTo(404);
            assertThat(wire.read(true).body().equals(LARGE)).as("the object").isTrue();
            assertThat(wire.drain()).isZero();
        }
        assertThat(s3.paths("sales/")).containsExactly("sales/a", "sales/b");
        assertSlotIsFree();
    }

    @ParameterizedTest
    @EnumSource
    void aClientThatClosesOnlyTcpGetsItsReply(Transport chosen) throws Exception {
        serve(chosen, NO_TICK, 1);
        CompletableFuture<Void> sent = new CompletableFuture<>();
        s3.commitDelay = () -> sent;

        try (Call.Wire wire =
                connect().write(s3.call("PUT", "/sales/a").body("1").text())) {
            tcp.shutdownOutput();
            sent.complete(null);

            assertThat(wire.read(true).status()).isEqualTo(200);
            assertThat(wire.drain()).isZero();
        }
    }

    @ParameterizedTest
    @EnumSource
    void anIncompleteRequestStoresNothing(Transport chosen) throws Exception {
        serve(chosen, NO_TICK, 1);
        Call put = s3.call("PUT", "/sales/a").form(Call.Form.UNSIGNED);
        String chunked = put.text().replace("content-length:0", "transfer-encoding:chunked");
        String small = put.body("12").text();
        String large = put.body(LARGE).text();
        for (String cut : List.of(
                "PUT /sal",
                small.substring(0, small.indexOf("content-length")),
                small.substring(0, small.length() - 1),
                large.substring(0, large.length() - 1),
                chunked + "2\r\n12\r\n",
                chunked + "2\r\n12\r\n0\r\n")) {
            // A client can see the end of its connection before the endpoint has freed the slot.
            eventually(() -> {
                try (Call.Wire wire = sendAndHalfClose(cut)) {
                    // An engine that has read close_notify may send nothing more.
                    boolean getsReply = chosen == Transport.PLAIN && cut.contains("\r\n\r\n");
                    String outcome = getsReply ? wire.read(true).outcome() : "400 IncompleteBody";
                    wire.drain();
                    assertThat(outcome).isIn("400 IncompleteBody", "503 SlowDown");
                    return !outcome.equals("503 SlowDown");
                }
            });
        }
        assertSlotIsFree();
        assertThat(s3.paths("sales/")).isEmpty();
    }

    /** The endpoint cannot tell this client from one that has left. */
    @ParameterizedTest
    @EnumSource(names = {"PLAIN", "NATIVE_TLS_13"})
    void aGetDoesNotKeepItsSlotUntilMissingBytesArrive(Transport chosen) throws Exception {
        serve(chosen, Duration.ofMillis(10), 100_000);
        s3.write("sales/a", "1");
        s3.isArriving = true;

        try (Call.Wire wire = sendAndHalfClose(s3.call("GET", "/sales/a").text())) {
            assertThat(wire.read(true).body()).contains("ServiceUnavailable", "does not have the bytes yet");
            assertThat(wire.drain()).isZero();
        }
        assertSlotIsFree();
    }
}
