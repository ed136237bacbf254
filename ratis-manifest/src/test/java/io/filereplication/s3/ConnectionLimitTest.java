package io.filereplication.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.setup.CertificateBundle;
import io.filereplication.tls.PemFiles;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.SocketTimeoutException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManagerFactory;
import org.apache.ratis.thirdparty.io.netty.channel.Channel;
import org.apache.ratis.thirdparty.io.netty.channel.embedded.EmbeddedChannel;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class ConnectionLimitTest extends WithEndpoint {
    /** A body that opens its change before its last byte. */
    private static final String ON_DISK = "1".repeat(S3Exchange.MAX_UNPOLLED_BYTES) + "2";

    private static final Path TLS = Path.of("src", "test", "resources", "tls");

    @Test
    void answersPipelinedRequestsInOrder() throws Exception {
        try (Call.Wire wire = new Call.Wire(s3.endpoint.address())) {
            wire.write(s3.call("PUT", "/sales/a").body("1").text()
                    + s3.call("HEAD", "/sales/b").text()
                    + s3.call("GET", "/sales/a").text());

            assertThat(wire.read(true).status()).isEqualTo(200);
            assertThat(wire.read(false).status()).isEqualTo(404);
            assertThat(wire.read(true).body()).isEqualTo("1");
        }
        assertThat(s3.replies).containsExactly("PutObject 200", "HeadObject 404", "GetObject 200");
    }

    @Test
    @Tag("slow")
    void moreStalledUploadsThanWorkersDelayNobody() throws Exception {
        List<Call.Wire> stalled = new ArrayList<>();
        try {
            for (int i = 0; i < 100; i++) {
                String text = s3.call("PUT", "/sales/" + i).body(ON_DISK).text();
                stalled.add(new Call.Wire(s3.endpoint.address()).write(text.substring(0, text.length() - 1)));
            }
            eventually(() -> s3.openChanges.get() == 100);

            put("/sales/a", "1");
            assertThat(stalled.get(0).write("2").read(true).status()).isEqualTo(200);
        } finally {
            for (Call.Wire wire : stalled) {
                wire.close();
            }
        }
    }

    @Test
    void aNodeThatIsBehindRejectsPutsAtOnceUntilItHasCaughtUp() throws Exception {
        CompletableFuture<Void> caughtUp = new CompletableFuture<>();
        List<Call.Wire> waiting = new ArrayList<>();
        try {
            for (int batch = 0; batch < 2; batch++) {
                s3.now = s3.now.plusSeconds(6);
                put("/sales/a", "1");
                s3.commitDelay = () -> caughtUp;
                for (int i = 0; i < PutThrottle.MAX_PUTS; i++) {
                    String text = s3.call("PUT", "/sales/slow/" + waiting.size())
                            .body("1")
                            .text();
                    waiting.add(new Call.Wire(s3.endpoint.address()).write(text));
                }
                eventually(() -> caughtUp.getNumberOfDependents() == waiting.size());
                s3.commitDelay = () -> CompletableFuture.completedFuture(null);
            }

            eventually(
                    () -> s3.call("PUT", "/sales/b").body("1").send().outcome().equals("503 SlowDown"));
            s3.current = CompletableFuture::new;
            assertThat(send("PUT", "/sales/b").outcome()).isEqualTo("503 SlowDown");
            s3.current = () -> CompletableFuture.completedFuture(null);
            assertThat(send("GET", "/sales/a").status()).isEqualTo(200);
            assertThat(send("DELETE", "/sales/a").status()).isEqualTo(204);

            caughtUp.complete(null);
            for (Call.Wire wire : waiting) {
                assertThat(wire.read(true).status()).isEqualTo(200);
            }
            put("/sales/b", "1");
        } finally {
            for (Call.Wire wire : waiting) {
                wire.close();
            }
        }
    }

    @Test
    void aNodeThatHasLongBeenWithoutAQuorumLetsNoRequestWaitLong() throws Exception {
        CompletableFuture<Void> quorum = new CompletableFuture<>();
        s3.current = () -> quorum;
        try (Call.Wire first = new Call.Wire(s3.endpoint.address())) {
            first.write(s3.call("GET", "/").text());
            eventually(() -> quorum.getNumberOfDependents() > 0);
            s3.now = s3.now.plusSeconds(10);

            assertThat(send("HEAD", "/sales").status()).isEqualTo(503);
            assertThat(send("GET", "/sales").first("Message")).contains("quorum", "removed");

            quorum.complete(null);
            assertThat(first.read(true).status()).isEqualTo(200);
        }
    }

    @Test
    void closesIdleAndSlowConnections() throws Exception {
        restart(builder -> builder.setLimits(Duration.ofMillis(10), 3, 100));
        try (Call.Wire idle = new Call.Wire(s3.endpoint.address())) {
            assertThat(idle.drain()).isZero();
        }
        String text = s3.call("PUT", "/sales/a").body("12").text();
        // On a busy machine, even the head of the request can be late.
        eventually(() -> {
            try (Call.Wire slow = new Call.Wire(s3.endpoint.address())) {
                return slow.write(text.substring(0, text.length() - 1))
                        .read(true)
                        .outcome()
                        .equals("400 RequestTimeout");
            } catch (IOException e) {
                return false;
            }
        });
        assertThat(s3.paths("sales/")).isEmpty();
    }

    @Test
    void aConnectionAboveTheLimitGetsSlowDown() throws Exception {
        restart(builder -> builder.setLimits(Duration.ofMinutes(1), 12, 1));
        try (Call.Wire first = new Call.Wire(s3.endpoint.address())) {
            assertThat(first.write(s3.call("GET", "/").text()).read(true).status())
                    .isEqualTo(200);
            assertThat(send("GET", "/").outcome()).isEqualTo("503 SlowDown");
        }
        eventually(() -> send("GET", "/").status() == 200);
    }

    @Test
    void connectionsWithoutASignatureDisplaceOnlyEachOther() throws Exception {
        restart(builder -> builder.setLimits(Duration.ofMinutes(5), 12, 2));
        String request = s3.call("GET", "/").text();
        try (Call.Wire signed = new Call.Wire(s3.endpoint.address())) {
            assertThat(signed.write(request).read(true).status()).isEqualTo(200);
            try (Call.Wire idle = new Call.Wire(s3.endpoint.address());
                    Call.Wire other = new Call.Wire(s3.endpoint.address())) {
                // The endpoint's threads may see the new connections in any order.
                eventually(() -> {
                    try {
                        return send("GET", "/").status() == 200 && (isClosed(idle) || isClosed(other));
                    } catch (IOException e) {
                        return false;
                    }
                });
            }
            assertThat(signed.write(request).read(true).status()).isEqualTo(200);
        }
    }

    private static boolean isClosed(Call.Wire wire) throws IOException {
        wire.socket.setSoTimeout(10);
        try {
            return wire.drain() == 0;
        } catch (SocketTimeoutException e) {
            return false;
        }
    }

    @Test
    void asManyClientsAsTheLimitCanConnectBeforeAnyOfThemSigns() throws Exception {
        restart(builder -> builder.setLimits(Duration.ofMinutes(5), 12, 20));
        List<Call.Wire> burst = new ArrayList<>();
        try {
            while (burst.size() < 20) {
                burst.add(new Call.Wire(s3.endpoint.address()));
            }
            // The last one first, so that the endpoint has accepted all of them.
            Collections.reverse(burst);
            for (Call.Wire wire : burst) {
                String put = s3.call("PUT", "/sales/a").body("1").text();
                assertThat(wire.write(put).read(true).status()).isEqualTo(200);
            }
        } finally {
            for (Call.Wire wire : burst) {
                wire.close();
            }
        }
    }

    /** A client that opens a burst of connections can be too busy to finish their handshakes within seconds. */
    @Test
    void aTlsHandshakeMayTakeAsLongAsTheHeadOfARequest() throws Exception {
        Connection.Limits limits = Connection.Limits.DEFAULT;
        SSLEngine engine = SSLContext.getDefault().createSSLEngine();
        engine.setUseClientMode(false);
        EmbeddedChannel channel = new EmbeddedChannel();
        channel.freezeTime();
        channel.pipeline().addLast(new Connection(null, channel, limits).new Tls(engine));

        for (int tick = 0; tick <= limits.timeoutTicks(); tick++) {
            assertThat(channel.isOpen()).as("open after %d ticks", tick).isTrue();
            channel.advanceTimeBy(limits.tick().toNanos(), TimeUnit.NANOSECONDS);
            channel.runPendingTasks();
        }

        assertThat(channel.isOpen()).isFalse();
    }

    @ParameterizedTest
    @CsvSource({"0, 2048", "1024, 2048", "1500, 1572", "2048, 1024"})
    void connectionsWithoutASignatureBorrowOnlyFreePlaces(int signedCount, int places) throws Exception {
        ConnectionLimit limit = new ConnectionLimit(Connection.Limits.DEFAULT.connections());
        List<Channel> signed = connect(limit, signedCount);
        for (Channel channel : signed) {
            limit.admit(channel);
        }

        List<Channel> unsigned = connect(limit, places + 10);

        assertThat(signed).allMatch(Channel::isOpen);
        assertThat(unsigned.subList(0, 10)).noneMatch(Channel::isOpen);
        assertThat(unsigned.subList(10, unsigned.size())).allMatch(Channel::isOpen);
    }

    private static List<Channel> connect(ConnectionLimit limit, int count) {
        List<Channel> channels =
                Stream.<Channel>generate(EmbeddedChannel::new).limit(count).toList();
        channels.forEach(limit::add);
        return channels;
    }

    @Test
    void rejectsTooManyHeaders() throws Exception {
        Call.Response response =
                s3.call("GET", "/").send(text -> text.replaceFirst("\r\n", "\r\n" + "a:\r\n".repeat(1_000)));

        assertThat(response.outcome()).isEqualTo("400 RequestHeaderSectionTooLarge");
    }

    @Test
    void rejectsABodyWhoseEndIsAmbiguous() throws Exception {
        put("/sales/a", "old");
        for (String framing : List.of(
                "transfer-encoding:identity",
                "transfer-encoding:gzip, chunked",
                "transfer-encoding:chunked\r\ntransfer-encoding:identity",
                "transfer-encoding:chunked\r\ncontent-length:13",
                "transfer-encoding:identity\r\ncontent-length:13",
                "content-length:3\r\ncontent-length:13",
                "content-length:+13")) {
            Call.Response response = s3.call("PUT", "/sales/a")
                    .form(Call.Form.UNSIGNED)
                    .body("3\r\nnew\r\n0\r\n\r\n")
                    .send(text -> text.replace("content-length:13", framing));

            assertThat(response.status()).as(framing).isBetween(400, 411);
            if (framing.contains("chunked\r\ncontent-length")) {
                assertThat(response.body()).as("our own check").contains("either Content-Length");
            }
            assertThat(response.headers()).as(framing).containsEntry("connection", "close");
        }
        assertThat(send("GET", "/sales/a").body()).isEqualTo("old");
    }

    @Test
    void rejectsWhatIsTooLargeBeforeItsBody() throws Exception {
        UnaryOperator<String> huge = text -> text.replace("content-length:0", "content-length:5368709121");

        assertThat(s3.call("PUT", "/sales/a").send(huge).outcome()).isEqualTo("400 EntityTooLarge");
        assertThat(s3.call("POST", "/sales?delete").send(huge).outcome()).isEqualTo("400 MaxMessageLengthExceeded");
        assertThat(s3.call("GET", "/").body("x".repeat(20_000)).send().outcome())
                .isEqualTo("400 MaxMessageLengthExceeded");
        assertThat(s3.call("PUT", "/sales/a")
                        .send(text -> text.replace("content-length:0\r\n", ""))
                        .status())
                .isEqualTo(411);
        assertThat(s3.call("GET", "/").header("a", "b".repeat(20_000)).send().outcome())
                .isEqualTo("400 RequestHeaderSectionTooLarge");
        assertThat(s3.call("GET", "/").send(text -> "no HTTP\r\n\r\n").outcome())
                .isEqualTo("400 InvalidRequest");
    }

    @ParameterizedTest
    @ValueSource(strings = {"key.pem", "ec-key.pem", "rsa-key-and-certificate.pem", "ed25519-key-and-certificate.pem"})
    void servesHttps(String key) throws Exception {
        Path certificate = TLS.resolve(key.contains("certificate") ? key : "certificate.pem");
        restart(builder -> builder.setTls(TLS.resolve(key), certificate));

        assertServesClientThatTrusts(certificate);
    }

    @ParameterizedTest
    @ValueSource(strings = {"own own intermediate", "own root intermediate", "own intermediate root other-root"})
    void servesAChainWithDuplicatesOrInAnotherOrder(String names) throws Exception {
        Path bundle = CertificateBundle.write(directory, names);
        restart(builder -> builder.setTls(CertificateBundle.KEY, bundle));

        assertServesClientThatTrusts(CertificateBundle.ROOT);
    }

    @Test
    void sendsTheValidIssuerBeforeOthersOfItsName() throws Exception {
        Path bundle = CertificateBundle.write(directory, "own expired-intermediate other-intermediate intermediate");
        Path ordered = CertificateBundle.write(directory, "own intermediate expired-intermediate other-intermediate");
        restart(builder -> builder.setTls(CertificateBundle.KEY, bundle));

        assertThat(assertServesClientThatTrusts(CertificateBundle.ROOT))
                .containsExactlyElementsOf(PemFiles.certificates(Files.readString(ordered)));
    }

    @Test
    void theErrorSaysIfTheCertificateOfTheKeyIsNotTheFirst() throws Exception {
        Path bundle = CertificateBundle.write(directory, "root intermediate own");
        S3Endpoint.Builder builder = S3Endpoint.newBuilder(s3, s3.endpoint.address(), s3.keys);

        assertThatThrownBy(builder.setTls(CertificateBundle.KEY, bundle)::start)
                .hasMessageContaining("certificate is number 3 in its file, but must be the first");
        assertThatThrownBy(builder.setTls(TLS.resolve("key.pem"), bundle)::start)
                .hasMessageContaining("do not belong together");
    }

    /** Returns the certificates that the endpoint has sent. */
    private Certificate[] assertServesClientThatTrusts(Path certificate) throws Exception {
        KeyStore trusted = KeyStore.getInstance("PKCS12");
        trusted.load(null, null);
        trusted.setCertificateEntry(
                "node", PemFiles.certificates(Files.readString(certificate)).get(0));
        TrustManagerFactory trust = TrustManagerFactory.getInstance("PKIX");
        trust.init(trusted);
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(null, trust.getTrustManagers(), null);
        InetSocketAddress address = s3.endpoint.address();

        try (Call.Wire wire =
                new Call.Wire(context.getSocketFactory().createSocket(address.getAddress(), address.getPort()))) {
            assertThat(wire.write(s3.call("GET", "/").text()).read(true).all("Name"))
                    .containsExactly("sales");
            return ((SSLSocket) wire.socket).getSession().getPeerCertificates();
        }
    }

    @Test
    void doesNotStartWithUnsafeOrWrongSettings() throws Exception {
        InetSocketAddress used = s3.endpoint.address();

        assertThatThrownBy(S3Endpoint.newBuilder(s3, new InetSocketAddress(0), s3.keys)::start)
                .hasMessageContaining("node.s3.insecure");
        assertThatThrownBy(S3Endpoint.newBuilder(s3, used, s3.keys)::start).hasMessageContaining("Cannot listen");
        assertThatThrownBy(S3Endpoint.newBuilder(s3, used, directory.resolve("none"))::start)
                .hasMessageContaining("There is no file of S3 keys");
        assertThatThrownBy(S3Endpoint.newBuilder(s3, used, s3.keys).setTls(s3.keys, s3.keys)::start)
                .hasMessageContaining("PEM");
        assertThatThrownBy(S3Endpoint.newBuilder(s3, used, s3.keys)
                        .setTls(TLS.resolve("other-key.pem"), TLS.resolve("certificate.pem"))::start)
                .hasMessageContaining("other-key.pem");
        Files.setPosixFilePermissions(s3.keys, PosixFilePermissions.fromString("rw-r--r--"));
        assertThatThrownBy(S3Endpoint.newBuilder(s3, used, s3.keys)::start).hasMessageContaining("chmod o-rwx");
    }

    @Test
    void aFileOfKeysThatIsHalfWrittenGrantsNothing() throws Exception {
        KeysFile keys = new KeysFile(s3.keys);
        Files.writeString(s3.keys, Fixture.profile("new", ""));
        keys.reload();
        assertThat(keys.get("new")).isNull();

        Files.writeString(s3.keys, Fixture.profile("new", "buckets = stock"));
        keys.reload();
        keys.reload();
        assertThat(keys.get("new").mayRead("sales")).isFalse();
    }

    @Test
    void aRemovedKeyAndAProfileWithAMistakeStopWorking() throws Exception {
        KeysFile keys = new KeysFile(s3.keys);
        for (String wrong : List.of(
                "acess = read",
                "access = readonly",
                "buckets =",
                "buckets = logs-*",
                "buckets = # none",
                "access = read\naccess = write",
                Fixture.SECRET,
                Fixture.profile("new", ""))) {
            Files.writeString(
                    s3.keys,
                    Fixture.profile("before", "") + Fixture.profile("new", wrong) + Fixture.profile("after", ""));
            assertThatThrownBy(() -> new KeysFile(s3.keys))
                    .hasMessageContaining("Line ")
                    .hasMessageNotContaining(Fixture.SECRET);
            keys.reload();
            keys.reload();
            assertThat(List.of("owner", "before", "new", "after"))
                    .filteredOn(id -> keys.get(id) != null)
                    .containsExactly("before", "after");
            assertThat(keys.problem().orElseThrow())
                    .contains("lost its S3 key", "Line ")
                    .doesNotContain(directory.toString());
        }
        Files.writeString(s3.keys, Fixture.profile("new", ""));
        keys.reload();
        keys.reload();

        assertThat(keys.problem()).isEmpty();
        eventually(() -> send("GET", "/").outcome().equals("403 InvalidAccessKeyId"));
    }

    @Test
    void aFileOfKeysThatIsBeingRewrittenAtTheStartLocksNobodyOut() throws Exception {
        Files.writeString(s3.keys, Fixture.profile("new", ""));
        KeysFile keys = new KeysFile(s3.keys);

        Files.writeString(s3.keys, "");
        keys.reload();

        assertThat(keys.get("new")).isNotNull();
    }

    @Test
    void readsQuotesCommentsAndListsOfKeysAsMeant() throws Exception {
        Files.writeString(s3.keys, """
                [a] # quoted
                aws_access_key_id = "a" ; id
                aws_secret_access_key = '0123456789 #abcdef' # secret
                access = write # all
                buckets = *
                [b]
                aws_access_key_id = b
                aws_secret_access_key = 0123456789#abcdef # secret
                buckets = "sales" stock, spare # old
                """);
        eventually(() -> send("GET", "/").status() == 403);

        assertThat(s3.call("PUT", "/sales/a")
                        .key("a", "0123456789 #abcdef")
                        .send()
                        .status())
                .isEqualTo(200);
        assertThat(s3.call("PUT", "/sales/a")
                        .key("b", "0123456789#abcdef")
                        .send()
                        .status())
                .isEqualTo(200);
        assertThat(List.of("stock", "spare", "old"))
                .filteredOn(new KeysFile(s3.keys).get("b")::mayRead)
                .containsExactly("stock", "spare");
        Files.writeString(s3.keys, Fixture.profile("a", "buckets = a*"));
        assertThatThrownBy(() -> new KeysFile(s3.keys)).hasMessageStartingWith("Line 4 ");
    }

    @ParameterizedTest
    @ValueSource(strings = {"removed", "restricted", "other secret"})
    void aRevokedKeyCommitsNoUnfinishedRequest(String how) throws Exception {
        put("/sales/source", "1");
        CompletableFuture<Void> arrival = new CompletableFuture<>();
        s3.absent.put("sales/source", arrival);
        String text = s3.call("PUT", "/sales/a").body(ON_DISK).text();
        try (Call.Wire put = new Call.Wire(s3.endpoint.address()).write(text.substring(0, text.length() - 1));
                Call.Wire copy = new Call.Wire(s3.endpoint.address())
                        .write(s3.call("PUT", "/sales/b")
                                .header("x-amz-copy-source", "sales/source")
                                .text())) {
            eventually(() -> s3.openChanges.get() == 1 && arrival.getNumberOfDependents() > 0);
            Files.writeString(
                    s3.keys,
                    switch (how) {
                        case "removed" -> "";
                        case "restricted" -> Fixture.profile("owner", "access = read");
                        default -> Fixture.profile("owner", "").replace(Fixture.SECRET, Fixture.SECRET + "2");
                    });
            eventually(() -> send("DELETE", "/sales/none").status() == 403);
            arrival.complete(null);

            assertThat(put.write("2").read(true).status()).isEqualTo(403);
            Call.Response copied = copy.read(true);
            assertThat(copied.status() == 200 ? copy.readChunks() : copied.body())
                    .contains("<Error>");
        }
        assertThat(s3.paths("sales/")).containsExactly("sales/source");
    }

    @Test
    @Tag("slow")
    void unfinishedRequestsTakeNothingFromListingsAndDeletes() throws Exception {
        for (int i = 0; i < 100; i++) {
            s3.write("sales/" + i, "");
        }
        String put = s3.call("PUT", "/sales/new")
                .header("if-none-match", "*")
                .body("x".repeat(1 << 20))
                .text();
        String large = s3.call("POST", "/sales?delete")
                .body(" ".repeat(Body.MAX_DOCUMENT_BYTES))
                .text();
        List<Call.Wire> stalled = new ArrayList<>();
        try {
            for (int i = 0; i < 44; i++) {
                String text = i < 40 ? put.substring(0, 2_000) : large.substring(0, large.length() - 1);
                stalled.add(new Call.Wire(s3.endpoint.address()).write(text));
            }
            // The others have filled the memory when puts use the disk, and a delete is rejected.
            eventually(() -> s3.openChanges.get() >= 8 && s3.replies.contains("DeleteObjects 503"));

            assertThat(send("GET", "/sales").all("Key")).hasSize(100);
            String objects = "<Object><Key>none</Key></Object>".repeat(1_000);
            assertThat(s3.call("POST", "/sales?delete")
                            .body("<Delete>" + objects + "</Delete>")
                            .send()
                            .outcome())
                    .isEqualTo("200");
        } finally {
            for (Call.Wire wire : stalled) {
                wire.close();
            }
        }
    }

    @Test
    void aDocumentDisplacesOnlyThoseOfSlowClients() {
        List<String> displaced = new ArrayList<>();
        class Client implements XmlMemoryLimit.Holder {
            private final String name;

            Client(String name) {
                this.name = name;
            }

            @Override
            public boolean isDisplaceable() {
                return !name.equals("working");
            }

            @Override
            public void displace() {
                displaced.add(name);
            }
        }
        XmlMemoryLimit documents = new XmlMemoryLimit(10, () -> s3.now);
        assertThat(documents.tryHold(new Client("working"), 5, false)).isTrue();
        assertThat(documents.tryHold(new Client("large"), 5, false)).isTrue();

        assertThat(documents.tryHold(new Client("equal"), 5, false)).isFalse();
        assertThat(documents.tryHold(new Client("small"), 4, false)).isTrue();
        s3.now = s3.now.plusSeconds(2);
        assertThat(documents.tryHold(new Client("later"), 5, false)).isTrue();
        assertThat(displaced).containsExactly("large", "small");
    }

    @Test
    @Tag("slow")
    void aClientHasTimeToReadWhatTheSocketsHaveBuffered() throws Exception {
        restart(builder -> builder.setLimits(Duration.ofMillis(10), 30, 100));
        int bytes = 24 << 20;
        s3.write("sales/a", "x".repeat(bytes));
        String get = s3.call("GET", "/sales/a").text();
        // On a busy machine, even the head of the request can be late.
        eventually(() -> {
            try (Call.Wire slow = new Call.Wire(s3.endpoint.address()).write(get)) {
                assertThat(slow.read(false).status()).isEqualTo(200);
                for (int timeouts = 0; timeouts < 3; timeouts++) {
                    try (Call.Wire idle = new Call.Wire(s3.endpoint.address())) {
                        assertThat(idle.drain()).isZero();
                    }
                }
                return slow.drain() == bytes;
            } catch (IOException e) {
                return false;
            }
        });
    }
}
