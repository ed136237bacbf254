package io.filereplication.s3;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.filereplication.tls.PemFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.PrivateKey;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLException;
import org.apache.ratis.thirdparty.io.netty.buffer.ByteBufAllocator;
import org.apache.ratis.thirdparty.io.netty.channel.embedded.EmbeddedChannel;
import org.apache.ratis.thirdparty.io.netty.handler.codec.DecoderException;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.SslContext;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.SslContextBuilder;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.SslHandler;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.SslProvider;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.util.InsecureTrustManagerFactory;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The endpoint's private key and certificate. A renewed pair on the disk applies to new connections. Thread-safe. */
final class TlsPair {
    private static final Logger LOG = LoggerFactory.getLogger(TlsPair.class);

    private record Texts(String key, String certificate) {}

    private record Loaded(Texts texts, SslContext context, Instant expiry) {}

    private final Path keyFile;
    private final Path certificateFile;
    private final InstantSource clock;

    private volatile Loaded inUse;
    /** Says why the pair in use is not that of the files. */
    private volatile @Nullable String rejection;

    /** The result of the previous read. */
    private Texts previous;
    /** True if {@link #previous} was passed to {@link #load}, which is too expensive to repeat at each read. */
    private boolean isTried;

    private List<String> loggedProblems = List.of();

    /** Reads the files for the first time. An expired certificate is accepted, so that the node can start. */
    TlsPair(Path keyFile, Path certificateFile, InstantSource clock) throws IOException, GeneralSecurityException {
        this.keyFile = keyFile;
        this.certificateFile = certificateFile;
        this.clock = clock;
        this.previous = read(keyFile, certificateFile);
        this.inUse = load(previous);
    }

    SSLEngine newEngine(ByteBufAllocator allocator) {
        return inUse.context().newEngine(allocator);
    }

    /** The status page needs no key, so these sentences name no directory. */
    Stream<String> problems() {
        Instant expiry = inUse.expiry();
        String expired = clock.instant().isAfter(expiry)
                ? "The S3 certificate in use expired at " + expiry + ", so clients cannot connect: renew "
                        + certificateFile.getFileName()
                : null;
        return Stream.concat(Stream.ofNullable(rejection), Stream.ofNullable(expired));
    }

    /** Reads the files again. If they are invalid, the old pair stays in use. Blocks; only one thread may call this. */
    void reload() {
        try {
            // Reading a pipe would block the timer, which also revokes keys.
            if (!Files.isRegularFile(keyFile) || !Files.isRegularFile(certificateFile)) {
                throw new IOException("not a regular file");
            }
            renew(read(keyFile, certificateFile));
        } catch (SSLException | GeneralSecurityException | RuntimeException e) {
            reject(Objects.toString(e.getMessage(), e.toString()));
        } catch (IOException e) {
            isTried = false;
            reject("a file is missing, or this user may not read it");
        }
        List<String> problems = problems().toList();
        problems.stream().filter(each -> !loggedProblems.contains(each)).forEach(each -> LOG.warn("{}", each));
        loggedProblems = problems;
    }

    private void reject(String reason) {
        rejection = "The S3 key " + keyFile.getFileName() + " with the certificate " + certificateFile.getFileName()
                + " is rejected (" + reason + "), so the old pair stays in use: correct the files";
    }

    /** Uses new texts when two reads have seen them, because a renewal writes one file after the other. */
    private void renew(Texts texts) throws SSLException, GeneralSecurityException {
        if (texts.equals(inUse.texts())) {
            previous = texts;
            rejection = null;
        } else if (!texts.equals(previous)) {
            previous = texts;
            isTried = false;
        } else if (!isTried) {
            requireUsable(texts.certificate());
            isTried = true;
            inUse = load(texts);
            rejection = null;
            LOG.info("The S3 certificate {} was read again, and expires at {}", certificateFile, inUse.expiry());
        }
    }

    /** Rejects a certificate that the endpoint could serve, but that clients would not accept. */
    private void requireUsable(String certificate) throws GeneralSecurityException {
        if (certificate.lastIndexOf("-----BEGIN") > certificate.lastIndexOf("-----END")) {
            throw new GeneralSecurityException("the certificate's file is incomplete");
        }
        X509Certificate own = PemFiles.certificates(certificate).get(0);
        if (!PemFiles.isValid(own, clock.instant())) {
            throw new GeneralSecurityException(
                    "the certificate is valid only from " + own.getNotBefore().toInstant() + " to "
                            + own.getNotAfter().toInstant());
        }
    }

    private static Texts read(Path keyFile, Path certificateFile) throws IOException {
        return new Texts(Files.readString(keyFile, ISO_8859_1), Files.readString(certificateFile, ISO_8859_1));
    }

    private Loaded load(Texts texts) throws SSLException, GeneralSecurityException {
        List<X509Certificate> found = PemFiles.certificates(texts.certificate());
        // The other certificates follow the chain, because a client may reach its authority through them.
        List<X509Certificate> sent = Stream.concat(
                        PemFiles.chainOfFirst(found, clock.instant()).stream(), found.stream())
                .distinct()
                .toList();
        try {
            return new Loaded(
                    texts,
                    context(texts.key(), sent),
                    found.get(0).getNotAfter().toInstant());
        } catch (SSLException | GeneralSecurityException e) {
            for (int i = 1; i < found.size(); i++) {
                if (fits(texts.key(), found.get(i))) {
                    throw new GeneralSecurityException(
                            "the key's certificate is number " + (i + 1) + " in its file, but must be the first", e);
                }
            }
            throw e;
        }
    }

    private static boolean fits(String keyText, X509Certificate certificate) {
        try {
            context(keyText, List.of(certificate));
            return true;
        } catch (SSLException | GeneralSecurityException e) {
            return false;
        }
    }

    private static SslContext context(String keyText, List<X509Certificate> chain)
            throws SSLException, GeneralSecurityException {
        PrivateKey key = PemFiles.key(keyText, chain.get(0).getPublicKey());
        // Netty's native TLS cannot use keys such as Ed25519.
        SslProvider provider = List.of("RSA", "EC").contains(key.getAlgorithm()) ? null : SslProvider.JDK;
        // Java's default key store rejects certificates beside the chain, which clients accept.
        SslContext tls = SslContextBuilder.forServer(key, chain)
                .keyStoreType("JKS")
                .sslProvider(provider)
                .build();
        tryHandshake(tls, provider);
        return tls;
    }

    /** Connects to {@code tls} in memory, because only a handshake fails if the key belongs to another certificate. */
    @SuppressWarnings("FutureReturnValueIgnored") // A channel in memory closes at once.
    private static void tryHandshake(SslContext tls, @Nullable SslProvider provider) throws SSLException {
        SslContext trusting = SslContextBuilder.forClient()
                .sslProvider(provider)
                .trustManager(InsecureTrustManagerFactory.INSTANCE)
                .build();
        EmbeddedChannel server = inMemory(tls);
        EmbeddedChannel client = inMemory(trusting);
        try {
            while (!client.outboundMessages().isEmpty()
                    || !server.outboundMessages().isEmpty()) {
                if (client.outboundMessages().isEmpty()) {
                    client.writeInbound(server.<Object>readOutbound());
                } else {
                    server.writeInbound(client.<Object>readOutbound());
                }
            }
        } catch (DecoderException e) {
            throw new SSLException("a handshake fails, so they probably do not belong together", e);
        } finally {
            for (EmbeddedChannel each : List.of(client, server)) {
                each.close();
                each.releaseOutbound();
            }
        }
    }

    private static EmbeddedChannel inMemory(SslContext tls) {
        SslHandler handler = tls.newHandler(ByteBufAllocator.DEFAULT);
        handler.setHandshakeTimeoutMillis(0);
        return new EmbeddedChannel(handler);
    }
}
