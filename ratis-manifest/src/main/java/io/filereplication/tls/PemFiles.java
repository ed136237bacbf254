package io.filereplication.tls;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.ByteArrayInputStream;
import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.PKCS8EncodedKeySpec;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.Comparator;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Reads keys and certificates for the nodes and the S3 endpoint, as {@code openssl}, certbot and cert-manager write
 * them. Other blocks and text in a file are ignored.
 */
public final class PemFiles {
    private static final Pattern KEY = Pattern.compile("-BEGIN (?:RSA |EC )?PRIVATE KEY-+([^-]+)-+END");
    /** Skips a certificate that is commented out with {@code #} or {@code ;}. */
    private static final Pattern CERTIFICATE = Pattern.compile("-BEGIN [^-]*CERTIFICATE-+([^-#;]+)-+END");

    private static final int OCTET_STRING = 0x04;
    private static final int SEQUENCE = 0x30;
    private static final byte[] VERSION_0 = {2, 1, 0};

    private PemFiles() {}

    /** Returns at least one certificate, in the order of the file. Each character of {@code text} is one byte. */
    public static List<X509Certificate> certificates(String text) throws GeneralSecurityException {
        CertificateFactory factory = CertificateFactory.getInstance("X.509");
        List<Certificate> found = new ArrayList<>();
        for (Matcher block = CERTIFICATE.matcher(text); block.find(); ) {
            found.add(factory.generateCertificate(
                    new ByteArrayInputStream(Base64.getMimeDecoder().decode(block.group(1)))));
        }
        if (found.isEmpty()) {
            try {
                // Java also reads DER and PKCS #7.
                found.addAll(factory.generateCertificates(new ByteArrayInputStream(text.getBytes(ISO_8859_1))));
            } catch (CertificateException e) {
                // reported below
            }
        }
        if (found.isEmpty()) {
            throw new GeneralSecurityException("there is no certificate");
        }
        return found.stream().map(X509Certificate.class::cast).toList();
    }

    /**
     * Returns the first certificate, followed by its issuers. A renewed authority keeps its name, so an issuer whose
     * key verifies the signature is preferred, and then one that is valid {@code now}.
     */
    public static List<X509Certificate> chainOfFirst(List<X509Certificate> found, Instant now) {
        List<X509Certificate> chain = new ArrayList<>(found.stream().limit(1).toList());
        for (int i = 0; i < chain.size(); i++) {
            X509Certificate issued = chain.get(i);
            found.stream()
                    .filter(each -> each.getSubjectX500Principal().equals(issued.getIssuerX500Principal()))
                    .filter(each -> !chain.contains(each))
                    .max(Comparator.comparing((X509Certificate each) -> hasSigned(each, issued))
                            .thenComparing(each -> isValid(each, now)))
                    .ifPresent(chain::add);
        }
        return chain;
    }

    private static boolean hasSigned(X509Certificate issuer, X509Certificate issued) {
        try {
            issued.verify(issuer.getPublicKey());
            return true;
        } catch (GeneralSecurityException e) {
            return false;
        }
    }

    public static boolean isValid(X509Certificate certificate, Instant now) {
        return !now.isBefore(certificate.getNotBefore().toInstant())
                && !now.isAfter(certificate.getNotAfter().toInstant());
    }

    /** Returns true if {@code text} has a key without a password. */
    public static boolean hasKey(String text) {
        return KEY.matcher(text).find();
    }

    /**
     * Reads PKCS #8, and the older forms of RSA and EC keys. Java needs those wrapped, with the algorithm of the
     * certificate.
     */
    public static PrivateKey key(String text, PublicKey certified) throws GeneralSecurityException {
        Matcher block = KEY.matcher(text);
        if (!block.find()) {
            throw new GeneralSecurityException("there is no key without a password; 'openssl pkey' removes a password");
        }
        byte[] key = Base64.getMimeDecoder().decode(block.group(1));
        if (!isPkcs8(key)) {
            key = der(SEQUENCE, VERSION_0, firstElement(certified.getEncoded()), der(OCTET_STRING, key));
        }
        return KeyFactory.getInstance(certified.getAlgorithm()).generatePrivate(new PKCS8EncodedKeySpec(key));
    }

    /** Only in PKCS #8 does a sequence follow the version. The block's label can be wrong. */
    private static boolean isPkcs8(byte[] key) {
        int afterVersion = key.length < 2 ? key.length : contentStart(key) + VERSION_0.length;
        return afterVersion < key.length && key[afterVersion] == SEQUENCE;
    }

    private static int contentStart(byte[] sequence) {
        return 2 + (sequence[1] < 0 ? sequence[1] & 0x7f : 0);
    }

    /** The first element of a public key names the algorithm, and has fewer than 128 bytes. */
    private static byte[] firstElement(byte[] sequence) {
        int start = contentStart(sequence);
        return Arrays.copyOfRange(sequence, start, start + 2 + (sequence[start + 1] & 0x7f));
    }

    private static byte[] der(int tag, byte[]... parts) {
        int length = Arrays.stream(parts).mapToInt(part -> part.length).sum();
        int lengthBytes = length < 0x80 ? 0 : length < 0x100 ? 1 : 2;
        ByteBuffer out = ByteBuffer.allocate(2 + lengthBytes + length);
        out.put((byte) tag).put((byte) (lengthBytes == 0 ? length : 0x80 | lengthBytes));
        for (int i = lengthBytes - 1; i >= 0; i--) {
            out.put((byte) (length >> (8 * i)));
        }
        Arrays.stream(parts).forEach(out::put);
        return out.array();
    }
}
