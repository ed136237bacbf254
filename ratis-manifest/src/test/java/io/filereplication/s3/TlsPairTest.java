package io.filereplication.s3;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.tls.PemFiles;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.Certificate;
import java.security.cert.X509Certificate;
import java.time.Instant;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLSocket;
import org.apache.ratis.thirdparty.io.netty.buffer.ByteBufAllocator;
import org.apache.ratis.thirdparty.io.netty.channel.embedded.EmbeddedChannel;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.SslHandler;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.util.InsecureTrustManagerFactory;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The files of the key and the certificate change while the endpoint runs. */
class TlsPairTest {
    private static final String KEY = "key.pem";
    private static final String VALID = "certificate.pem";
    private static final String EXPIRED = "expired-certificate.pem";
    private static final String RENEWED = "rsa-key-and-certificate.pem";

    @TempDir
    Path directory;

    private Instant now = Instant.parse("2030-01-01T00:00:00Z");

    private static String text(String resource) throws Exception {
        return Files.readString(Path.of("src", "test", "resources", "tls", resource));
    }

    private static X509Certificate certificate(String resource) throws Exception {
        return PemFiles.certificates(text(resource)).get(0);
    }

    private Path writeKey(String text) throws Exception {
        return Files.writeString(directory.resolve("s3-key.pem"), text);
    }

    private Path writeCertificate(String text) throws Exception {
        return Files.writeString(directory.resolve("s3-certificate.pem"), text);
    }

    private TlsPair open() throws Exception {
        return new TlsPair(writeKey(text(KEY)), writeCertificate(text(VALID)), () -> now);
    }

    private static SSLContext trustingClient() throws Exception {
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(null, InsecureTrustManagerFactory.INSTANCE.getTrustManagers(), null);
        return context;
    }

    private static Certificate served(TlsPair pair) throws Exception {
        SSLEngine engine = trustingClient().createSSLEngine();
        engine.setUseClientMode(true);
        EmbeddedChannel server = new EmbeddedChannel(new SslHandler(pair.newEngine(ByteBufAllocator.DEFAULT)));
        EmbeddedChannel client = new EmbeddedChannel(new SslHandler(engine));
        for (int flight = 0; flight < 3; flight++) {
            while (!client.outboundMessages().isEmpty()) {
                server.writeInbound(client.<Object>readOutbound());
            }
            while (!server.outboundMessages().isEmpty()) {
                client.writeInbound(server.<Object>readOutbound());
            }
        }
        Certificate served = engine.getSession().getPeerCertificates()[0];
        client.finishAndReleaseAll();
        server.finishAndReleaseAll();
        return served;
    }

    private void assertRejected(TlsPair pair, String reason) throws Exception {
        for (int i = 0; i < 3; i++) {
            pair.reload();
        }
        assertThat(served(pair)).isEqualTo(certificate(VALID));
        assertThat(pair.problems())
                .singleElement()
                .asString()
                .contains("s3-key.pem", "s3-certificate.pem", reason)
                .doesNotContain(directory.toString());
    }

    @Test
    void aPairIsUsedWhenTwoReadsHaveSeenIt() throws Exception {
        TlsPair pair = open();

        writeKey(text(RENEWED));
        pair.reload();
        writeCertificate(text(RENEWED));
        pair.reload();
        assertThat(served(pair)).isEqualTo(certificate(VALID));
        assertThat(pair.problems()).isEmpty();

        pair.reload();
        assertThat(served(pair)).isEqualTo(certificate(RENEWED));
    }

    @Test
    void invalidFilesLeaveTheOldPairInUseUntilTheyAreCorrected() throws Exception {
        TlsPair pair = open();

        Path key = writeKey(text("other-key.pem"));
        assertRejected(pair, "do not belong together");
        Files.delete(key);
        assertRejected(pair, "missing");
        writeKey(text("other-key.pem"));
        assertRejected(pair, "do not belong together");
        writeKey(text(RENEWED).substring(0, 100));
        assertRejected(pair, "there is no key");
        writeKey(text(RENEWED));
        writeCertificate(text(RENEWED) + text(VALID).substring(0, 100));
        assertRejected(pair, "incomplete");
        writeCertificate("");
        assertRejected(pair, "there is no certificate");
        writeKey(text(KEY));
        writeCertificate(text(EXPIRED));
        assertRejected(pair, "to 2021-01-01");

        writeCertificate(text(VALID));
        pair.reload();
        assertThat(pair.problems()).isEmpty();
    }

    @Test
    void aCertificateIsUsedOnlyOnceItIsValid() throws Exception {
        Instant start = certificate(RENEWED).getNotBefore().toInstant();
        now = start.minusSeconds(1);
        TlsPair pair = open();
        writeKey(text(RENEWED));
        writeCertificate(text(RENEWED));
        assertRejected(pair, "valid only from " + start);

        now = start;
        pair.reload();

        assertThat(served(pair)).isEqualTo(certificate(RENEWED));
        assertThat(pair.problems()).isEmpty();
    }

    @Test
    void aCertificateThatExpiresWhileItIsInUseIsAProblem() throws Exception {
        TlsPair pair = open();
        now = certificate(VALID).getNotAfter().toInstant();
        assertThat(pair.problems()).isEmpty();

        now = now.plusSeconds(1);

        assertThat(pair.problems()).singleElement().asString().contains("expired at 2126-");
    }

    @Test
    void anEndpointStartsWithAnExpiredCertificateAndServesItsRenewal() throws Exception {
        Path key = writeKey(text(KEY));
        Path file = writeCertificate(text(EXPIRED));
        try (Fixture s3 = new Fixture(directory, builder -> builder.setTls(key, file));
                SSLSocket before = connect(s3);
                Call.Wire open = new Call.Wire(before)) {
            s3.now = now;
            assertThat(before.getSession().getPeerCertificates()).containsExactly(certificate(EXPIRED));
            assertThat(s3.endpoint.problem().orElse("")).contains("expired at 2021-01-01");

            writeCertificate(text(VALID));
            WithEndpoint.eventually(() -> s3.endpoint.problem().isEmpty());

            try (SSLSocket after = connect(s3)) {
                assertThat(after.getSession().getPeerCertificates()).containsExactly(certificate(VALID));
            }
            assertThat(open.write(s3.call("GET", "/").text()).read(true).status())
                    .isEqualTo(200);
        }
    }

    private static SSLSocket connect(Fixture s3) throws Exception {
        InetSocketAddress address = s3.endpoint.address();
        SSLSocket socket =
                (SSLSocket) trustingClient().getSocketFactory().createSocket(address.getAddress(), address.getPort());
        socket.setSoTimeout(120_000);
        return socket;
    }
}
