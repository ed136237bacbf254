package io.filereplication.tls;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.ByteArrayInputStream;
import java.io.IOException;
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
import java.util.Base64;
import java.util.Comparator;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.bouncycastle.asn1.ASN1Encodable;
import org.bouncycastle.asn1.ASN1Integer;
import org.bouncycastle.asn1.ASN1SequenceParser;
import org.bouncycastle.asn1.ASN1StreamParser;
import org.bouncycastle.asn1.DEROctetString;
import org.bouncycastle.asn1.DERSequence;
import org.bouncycastle.asn1.x509.AlgorithmIdentifier;
import org.bouncycastle.asn1.x509.SubjectPublicKeyInfo;

/**
 * Reads keys and certificates for the nodes and the S3 endpoint, as {@code openssl}, certbot and cert-manager write
 * them. Other blocks and text in a file are ignored.
 */
public final class PemFiles {
    /** Skips a block that is commented out with {@code #} or {@code ;}. */
    private static final String CONTENT = "-+([^-#;]+)-+END";

    private static final Pattern KEY = Pattern.compile("-BEGIN (?:RSA |EC )?PRIVATE KEY" + CONTENT);
    private static final Pattern CERTIFICATE = Pattern.compile("-BEGIN [^-]*CERTIFICATE" + CONTENT);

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
        byte[] key = asPkcs8(Base64.getMimeDecoder().decode(block.group(1)), certified);
        return KeyFactory.getInstance(certified.getAlgorithm()).generatePrivate(new PKCS8EncodedKeySpec(key));
    }

    /** Parses only the first two fields, because Java reads some numbers that Bouncy Castle rejects. */
    private static byte[] asPkcs8(byte[] key, PublicKey certified) throws GeneralSecurityException {
        try {
            if (!(new ASN1StreamParser(key).readObject() instanceof ASN1SequenceParser fields)
                    || !(fields.readObject() instanceof ASN1Integer)) {
                throw new GeneralSecurityException("the key is malformed");
            }
            // Only in PKCS #8 does a sequence follow the version. The block's label can be wrong.
            if (fields.readObject() instanceof ASN1SequenceParser) {
                return key;
            }
            AlgorithmIdentifier algorithm =
                    SubjectPublicKeyInfo.getInstance(certified.getEncoded()).getAlgorithm();
            ASN1Encodable[] wrapped = {new ASN1Integer(0), algorithm, new DEROctetString(key)};
            return new DERSequence(wrapped).getEncoded();
        } catch (IOException | IllegalArgumentException | IllegalStateException e) {
            throw new GeneralSecurityException("the key is malformed", e);
        }
    }
}
