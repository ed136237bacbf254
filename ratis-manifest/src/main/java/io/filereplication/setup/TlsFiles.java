package io.filereplication.setup;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.PublicKey;
import java.security.Signature;
import java.security.cert.CertificateException;
import java.security.cert.CertificateExpiredException;
import java.security.cert.CertificateFactory;
import java.security.cert.CertificateNotYetValidException;
import java.security.cert.X509Certificate;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Base64;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.security.TlsConf;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.SslContextBuilder;
import org.jspecify.annotations.Nullable;

/**
 * Checks the PEM files of TLS configurations. Ratis reads them while it builds the server. There a wrong file fails
 * five times, with a message that names no reason. A key that does not fit its certificate fails at the first
 * connection.
 */
public final class TlsFiles {
    private static final String KEY = "The TLS key (node.tls.key) ";
    private static final String CERTIFICATE = "The TLS certificate (node.tls.certificate) ";
    private static final String TRUST = "The file of trusted certificates (node.tls.trust) ";

    private static final Pattern PKCS8 = Pattern.compile("-----BEGIN PRIVATE KEY-----([^-]+)-----END PRIVATE KEY-----");
    private static final Map<String, String> SIGNATURES = Map.of("RSA", "SHA256withRSA", "EC", "SHA256withECDSA");

    private TlsFiles() {}

    /**
     * Checks all files in {@code parameters}. {@code warnings} gets a sentence for a certificate that is not valid now.
     *
     * @throws IllegalArgumentException if Ratis cannot use a file; the message names the file and the way out
     */
    public static void check(Parameters parameters, Consumer<String> warnings) {
        Set<List<File>> checked = new HashSet<>();
        configurations(parameters).forEach(conf -> {
            File trust = trust(conf);
            if (trust != null && checked.add(List.of(trust))) {
                checkCertificates(TRUST, trust);
            }
            TlsConf.KeyManagerConf own = conf.getKeyManager();
            if (own != null && own.getKeyManager() == null && own.isFileBased()) {
                File key = own.getPrivateKey().getFile();
                File certificate = own.getKeyCertificates().getFile();
                if (checked.add(List.of(key, certificate))) {
                    checkKeyPair(key, certificate, warnings);
                }
            }
        });
    }

    /** Returns the TLS configurations of all ports and clients. */
    static Stream<TlsConf> configurations(Parameters parameters) {
        return Stream.of(
                        GrpcConfigKeys.TLS.conf(parameters),
                        GrpcConfigKeys.Server.tlsConf(parameters),
                        GrpcConfigKeys.Client.tlsConf(parameters),
                        GrpcConfigKeys.Admin.tlsConf(parameters),
                        NettyConfigKeys.DataStream.Server.tlsConf(parameters),
                        NettyConfigKeys.DataStream.Client.tlsConf(parameters))
                .filter(Objects::nonNull);
    }

    private static @Nullable File trust(TlsConf conf) {
        TlsConf.TrustManagerConf trust = conf.getTrustManager();
        TlsConf.CertificatesConf certificates = trust == null ? null : trust.getTrustCertificates();
        return certificates == null ? null : certificates.getFile();
    }

    /** Reads certificates in the same way as Ratis. */
    private static void checkCertificates(String what, File file) {
        try {
            SslContextBuilder.forClient().trustManager(file);
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException(
                    what + file + " contains no certificate that begins with '-----BEGIN CERTIFICATE-----':"
                            + " name another file, or convert this one with 'openssl x509 -inform DER -in " + file
                            + " -out NEW_FILE'",
                    e);
        }
    }

    private static void checkKeyPair(File key, File certificate, Consumer<String> warnings) {
        checkCertificates(CERTIFICATE, certificate);
        try {
            SslContextBuilder.forServer(certificate, key);
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException(KEY + key + " " + reason(key), e);
        }
        try (InputStream in = Files.newInputStream(certificate.toPath())) {
            X509Certificate first =
                    (X509Certificate) CertificateFactory.getInstance("X.509").generateCertificate(in);
            Matcher pem = PKCS8.matcher(text(key));
            if (pem.find() && !isKeyPair(Base64.getMimeDecoder().decode(pem.group(1)), first.getPublicKey())) {
                throw new IllegalArgumentException(KEY + key + " does not belong to the certificate " + certificate
                        + " (node.tls.certificate): name the key with which this certificate was requested");
            }
            warnIfNotValid(certificate, first, warnings);
        } catch (IOException | CertificateException e) {
            // Ratis can read the file, so the form is only unknown here.
            warnings.accept(CERTIFICATE + certificate + " could not be compared with its key: " + e.getMessage());
        }
    }

    /** Only warns, because members accept a certificate that they trust by itself, whatever its dates. */
    private static void warnIfNotValid(File file, X509Certificate certificate, Consumer<String> warnings) {
        try {
            certificate.checkValidity();
        } catch (CertificateExpiredException | CertificateNotYetValidException e) {
            warnings.accept(CERTIFICATE + file + " is valid only from "
                    + certificate.getNotBefore().toInstant() + " to "
                    + certificate.getNotAfter().toInstant()
                    + ", so other members refuse it: renew it, and start the node again");
        }
    }

    /** Returns why the file is not a key that Ratis can read, and how to make one. */
    private static String reason(File key) {
        String text = text(key);
        String convert = ": convert it with 'openssl pkcs8 -topk8 -nocrypt -in " + key
                + " -out NEW_FILE', and name the new file";
        if (text.contains("ENCRYPTED")) {
            return "has a password, and a node cannot ask for it" + convert;
        }
        if (text.contains("PRIVATE KEY-----")) {
            return "is not in the form PKCS #8, which begins with '-----BEGIN PRIVATE KEY-----'" + convert;
        }
        return "contains no private key that begins with '-----BEGIN PRIVATE KEY-----': name another file";
    }

    private static String text(File file) {
        try {
            return Files.readString(file.toPath(), StandardCharsets.ISO_8859_1);
        } catch (IOException e) {
            return "";
        }
    }

    /** Returns false if the certificate's public key does not verify what the private key signs. */
    private static boolean isKeyPair(byte[] pkcs8, PublicKey certified) {
        String algorithm = SIGNATURES.get(certified.getAlgorithm());
        if (algorithm == null) {
            return true;
        }
        try {
            Signature signature = Signature.getInstance(algorithm);
            signature.initSign(
                    KeyFactory.getInstance(certified.getAlgorithm()).generatePrivate(new PKCS8EncodedKeySpec(pkcs8)));
            byte[] signed = signature.sign();
            signature.initVerify(certified);
            return signature.verify(signed);
        } catch (GeneralSecurityException e) {
            // The key has another algorithm or another size.
            return false;
        }
    }
}
