package io.filereplication.setup;

import io.filereplication.log.Hints;
import io.filereplication.tls.PemFiles;
import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.security.GeneralSecurityException;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.Signature;
import java.security.cert.CertificateParsingException;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.security.TlsConf;
import org.apache.ratis.security.TlsConf.CertificatesConf;
import org.apache.ratis.security.TlsConf.PrivateKeyConf;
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

    // The extended key usages serverAuth, clientAuth and anyExtendedKeyUsage.
    private static final String SERVER_USE = "1.3.6.1.5.5.7.3.1";
    private static final String CLIENT_USE = "1.3.6.1.5.5.7.3.2";
    private static final String ANY_USE = "2.5.29.37.0";

    private static final Map<String, String> SIGNATURES = Map.of("RSA", "SHA256withRSA", "EC", "SHA256withECDSA");

    private TlsFiles() {}

    /**
     * Checks all files in {@code parameters}. {@code warnings} gets a sentence for a certificate that other members may
     * reject.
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

    /**
     * Gives {@code conf} its key and the ordered chain, because Ratis reads fewer forms than {@link PemFiles}. Ratis
     * gets the files themselves if they are not a known pair, and {@link #check} then reports what is wrong.
     */
    public static void setKeyPair(TlsConf.Builder conf, File key, File certificate, Consumer<String> warnings) {
        List<X509Certificate> chain = PemFiles.chainOfFirst(certificates(certificate), Instant.now());
        PrivateKey own = chain.isEmpty() ? null : keyOf(chain.get(0), key);
        if (own == null) {
            conf.setPrivateKey(new PrivateKeyConf(key)).setKeyCertificates(new CertificatesConf(certificate));
        } else {
            conf.setPrivateKey(new PrivateKeyConf(own)).setKeyCertificates(new CertificatesConf(chain));
            warnIfNotValid(certificate, chain.get(0), warnings);
        }
    }

    /** Like {@link #setKeyPair}, for the file of trusted certificates. */
    public static CertificatesConf trusted(File file) {
        List<X509Certificate> found = certificates(file);
        return found.isEmpty() ? new CertificatesConf(file) : new CertificatesConf(found);
    }

    /** Returns none if the file has another form. */
    private static List<X509Certificate> certificates(File file) {
        try {
            return PemFiles.certificates(text(file));
        } catch (GeneralSecurityException | IllegalArgumentException e) {
            return List.of();
        }
    }

    /** Returns the TLS configurations of all ports and clients. */
    public static Stream<TlsConf> configurations(Parameters parameters) {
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
        CertificatesConf certificates = trust == null ? null : trust.getTrustCertificates();
        return certificates == null ? null : certificates.getFile();
    }

    /** Reads certificates in the same way as Ratis. */
    private static void checkCertificates(String what, File file) {
        try {
            SslContextBuilder.forClient().trustManager(file);
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException(
                    what + file + " contains no certificate that begins with '-----BEGIN CERTIFICATE-----':"
                            + " name another file, or convert this one with "
                            + Hints.command(
                                    "openssl", "x509", "-inform", "DER", "-in", file.toString(), "-out", "NEW_FILE"),
                    e);
        }
    }

    private static void checkKeyPair(File key, File certificate, Consumer<String> warnings) {
        checkCertificates(CERTIFICATE, certificate);
        List<X509Certificate> found = certificates(certificate);
        if (!found.isEmpty()) {
            requireKeyOfFirst(found, key, certificate);
        }
        try {
            SslContextBuilder.forServer(certificate, key);
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException(KEY + key + " " + reason(key), e);
        }
        if (found.isEmpty()) {
            // Ratis can read the file, so the form is only unknown here.
            warnings.accept(CERTIFICATE + certificate + " could not be compared with its key");
        } else {
            warnIfNotValid(certificate, found.get(0), warnings);
        }
    }

    private static void requireKeyOfFirst(List<X509Certificate> found, File key, File certificate) {
        if (!SIGNATURES.containsKey(found.get(0).getPublicKey().getAlgorithm()) || !PemFiles.hasKey(text(key))) {
            return;
        }
        int own = found.stream().map(each -> keyOf(each, key) != null).toList().indexOf(true);
        if (own < 0) {
            throw new IllegalArgumentException(KEY + key + " does not belong to the certificate " + certificate
                    + " (node.tls.certificate): name the key with which this certificate was requested");
        }
        if (own > 0) {
            throw new IllegalArgumentException(CERTIFICATE + certificate + " has the key's certificate as number "
                    + (own + 1) + ", but it must be the first: move it to the top");
        }
    }

    /** Only warns, because members accept a certificate that they trust by itself, whatever its dates and uses. */
    private static void warnIfNotValid(File file, X509Certificate certificate, Consumer<String> warnings) {
        if (!PemFiles.isValid(certificate, Instant.now())) {
            warnings.accept(CERTIFICATE + file + " is valid only from "
                    + certificate.getNotBefore().toInstant() + " to "
                    + certificate.getNotAfter().toInstant()
                    + ", so other members refuse it: renew it, and start the node again");
        }
        String consequence = " authentication, so other members refuse it: request one with the usages serverAuth and"
                + " clientAuth, or use node.tls = secret instead";
        if (!allows(certificate, CLIENT_USE)) {
            warnings.accept(CERTIFICATE + file + " is not valid for client" + consequence);
        }
        if (!allows(certificate, SERVER_USE)) {
            warnings.accept(CERTIFICATE + file + " is not valid for server" + consequence);
        }
    }

    private static boolean allows(X509Certificate certificate, String use) {
        try {
            List<String> uses = certificate.getExtendedKeyUsage();
            return uses == null || uses.contains(use) || uses.contains(ANY_USE);
        } catch (CertificateParsingException e) {
            return false;
        }
    }

    /** Returns why the file is not a key that Ratis can read, and how to make one. */
    private static String reason(File key) {
        String text = text(key);
        String convert = ": convert it with "
                + Hints.command("openssl", "pkcs8", "-topk8", "-nocrypt", "-in", key.toString(), "-out", "NEW_FILE")
                + ", and name the new file";
        if (text.contains("ENCRYPTED")) {
            return "has a password, and a node cannot ask for it" + convert;
        }
        if (text.contains("BEGIN PRIVATE KEY")) {
            return "is damaged, or has an algorithm that Ratis cannot read: request a certificate for an RSA key, or"
                    + " for an EC key with the curve P-256 or P-384";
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

    /** Returns the key in {@code file}, or null unless the certificate verifies what that key signs. */
    private static @Nullable PrivateKey keyOf(X509Certificate certificate, File file) {
        PublicKey certified = certificate.getPublicKey();
        String algorithm = SIGNATURES.get(certified.getAlgorithm());
        if (algorithm == null) {
            return null;
        }
        try {
            PrivateKey key = PemFiles.key(text(file), certified);
            Signature signature = Signature.getInstance(algorithm);
            signature.initSign(key);
            byte[] signed = signature.sign();
            signature.initVerify(certified);
            return signature.verify(signed) ? key : null;
        } catch (GeneralSecurityException | IllegalArgumentException e) {
            // The key has another algorithm or another size, or is malformed.
            return null;
        }
    }
}
