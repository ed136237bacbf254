package io.filereplication.cluster;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.Signature;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.ECGenParameterSpec;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.grpc.GrpcTlsConfig;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.security.TlsConf;
import org.bouncycastle.asn1.ASN1Encodable;
import org.bouncycastle.asn1.ASN1Encoding;
import org.bouncycastle.asn1.ASN1Integer;
import org.bouncycastle.asn1.DERBitString;
import org.bouncycastle.asn1.DERSequence;
import org.bouncycastle.asn1.DERUTCTime;
import org.bouncycastle.asn1.x500.X500Name;
import org.bouncycastle.asn1.x509.AlgorithmIdentifier;
import org.bouncycastle.asn1.x509.BasicConstraints;
import org.bouncycastle.asn1.x509.Extension;
import org.bouncycastle.asn1.x509.ExtensionsGenerator;
import org.bouncycastle.asn1.x509.GeneralName;
import org.bouncycastle.asn1.x509.GeneralNames;
import org.bouncycastle.asn1.x509.SubjectPublicKeyInfo;
import org.bouncycastle.asn1.x509.TBSCertificate;
import org.bouncycastle.asn1.x509.Time;
import org.bouncycastle.asn1.x509.V3TBSCertificateGenerator;
import org.bouncycastle.asn1.x9.X9ObjectIdentifiers;

/**
 * A private certificate authority with a certificate for each node. Another authority signs certificates whose name
 * begins with {@code stranger}.
 */
public final class TestCertificates {
    static final String STRANGER = "stranger";
    private static final String OURS = "authority";
    private static final String OTHERS = "other-authority";
    private static final char[] PASSWORD = "only for this test".toCharArray();

    private final Map<String, PrivateKey> keys = new HashMap<>();
    private final Map<String, X509Certificate> certificates = new HashMap<>();

    public TestCertificates(String... names) throws GeneralSecurityException, IOException {
        add(OURS, OURS);
        add(OTHERS, OTHERS);
        for (String name : names) {
            add(name, name.startsWith(STRANGER) ? OTHERS : OURS);
        }
    }

    /** The JDK can create certificates only with keytool, which takes a second of processor time for each. */
    private void add(String name, String signer) throws GeneralSecurityException, IOException {
        KeyPairGenerator generator = KeyPairGenerator.getInstance("EC");
        generator.initialize(new ECGenParameterSpec("secp256r1"));
        KeyPair pair = generator.generateKeyPair();
        keys.put(name, pair.getPrivate());

        ExtensionsGenerator extensions = new ExtensionsGenerator();
        if (name.equals(signer)) {
            extensions.addExtension(Extension.basicConstraints, true, new BasicConstraints(true));
        } else {
            GeneralName[] hosts = {
                new GeneralName(GeneralName.iPAddress, "127.0.0.1"),
                new GeneralName(GeneralName.iPAddress, "::1"),
                new GeneralName(GeneralName.dNSName, "localhost")
            };
            extensions.addExtension(Extension.subjectAlternativeName, false, new GeneralNames(hosts));
        }
        AlgorithmIdentifier algorithm = new AlgorithmIdentifier(X9ObjectIdentifiers.ecdsa_with_SHA256);
        V3TBSCertificateGenerator content = new V3TBSCertificateGenerator();
        content.setSerialNumber(new ASN1Integer(keys.size()));
        content.setIssuer(new X500Name("CN=" + signer));
        content.setSubject(new X500Name("CN=" + name));
        content.setStartDate(new Time(new DERUTCTime("200101000000Z")));
        content.setEndDate(new Time(new DERUTCTime("491231235959Z")));
        content.setSubjectPublicKeyInfo(
                SubjectPublicKeyInfo.getInstance(pair.getPublic().getEncoded()));
        content.setExtensions(extensions.generate());
        content.setSignature(algorithm);
        TBSCertificate unsigned = content.generateTBSCertificate();

        Signature signature = Signature.getInstance("SHA256withECDSA");
        signature.initSign(keys.get(signer));
        signature.update(unsigned.getEncoded(ASN1Encoding.DER));
        byte[] encoded = new DERSequence(new ASN1Encodable[] {unsigned, algorithm, new DERBitString(signature.sign())})
                .getEncoded(ASN1Encoding.DER);
        certificates.put(name, (X509Certificate)
                CertificateFactory.getInstance("X.509").generateCertificate(new ByteArrayInputStream(encoded)));
    }

    /** Writes the key and certificate of {@code name}, and our authority's certificate, as PEM files. */
    public void writePem(String name, Path directory) throws GeneralSecurityException, IOException {
        pem("PRIVATE KEY", keys.get(name).getEncoded(), directory.resolve("key.pem"));
        pem("CERTIFICATE", certificates.get(name).getEncoded(), directory.resolve("certificate.pem"));
        pem("CERTIFICATE", certificates.get(OURS).getEncoded(), directory.resolve("authority.pem"));
    }

    private static void pem(String kind, byte[] encoded, Path file) throws IOException {
        String body = Base64.getMimeEncoder(64, new byte[] {'\n'}).encodeToString(encoded);
        Files.writeString(file, "-----BEGIN " + kind + "-----\n" + body + "\n-----END " + kind + "-----\n");
    }

    /** Mutual TLS on both ports. The node {@code name} trusts our authority. */
    public Parameters mutualTls(String name) {
        X509Certificate authority = certificates.get(OURS);
        Parameters parameters = new Parameters();
        GrpcConfigKeys.TLS.setConf(
                parameters, new GrpcTlsConfig(keys.get(name), certificates.get(name), List.of(authority), true));
        TlsConf stream = new TlsConf.Builder()
                .setName(name)
                .setPrivateKey(new TlsConf.PrivateKeyConf(keys.get(name)))
                .setKeyCertificates(new TlsConf.CertificatesConf(certificates.get(name)))
                .setTrustCertificates(new TlsConf.CertificatesConf(List.of(authority)))
                .setMutualTls(true)
                .build();
        NettyConfigKeys.DataStream.Server.setTlsConf(parameters, stream);
        NettyConfigKeys.DataStream.Client.setTlsConf(parameters, stream);
        return parameters;
    }

    /**
     * One-way TLS at the data stream port only. The node {@code name} has a certificate as a server, and none as a
     * client.
     */
    Parameters streamTls(String name) {
        Parameters parameters = streamClientWithoutCertificate(true);
        NettyConfigKeys.DataStream.Server.setTlsConf(
                parameters,
                new TlsConf.Builder()
                        .setName(name)
                        .setPrivateKey(new TlsConf.PrivateKeyConf(keys.get(name)))
                        .setKeyCertificates(new TlsConf.CertificatesConf(certificates.get(name)))
                        .build());
        return parameters;
    }

    /** TLS for a data stream client without a certificate. The client trusts our authority, or only the other one. */
    Parameters streamClientWithoutCertificate(boolean acceptsOurs) {
        Parameters parameters = new Parameters();
        X509Certificate accepted = certificates.get(acceptsOurs ? OURS : OTHERS);
        NettyConfigKeys.DataStream.Client.setTlsConf(
                parameters,
                new TlsConf.Builder()
                        .setName("nobody")
                        .setTrustCertificates(new TlsConf.CertificatesConf(List.of(accepted)))
                        .build());
        return parameters;
    }

    /**
     * TLS for a client with the certificate of {@code name}, or without one if the name is empty. The client trusts our
     * authority.
     */
    SSLContext client(String name) throws GeneralSecurityException, IOException {
        KeyStore own = KeyStore.getInstance("PKCS12");
        own.load(null, PASSWORD);
        if (!name.isEmpty()) {
            own.setKeyEntry(name, keys.get(name), PASSWORD, new X509Certificate[] {certificates.get(name)});
        }
        KeyManagerFactory shown = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
        shown.init(own, PASSWORD);
        KeyStore trusted = KeyStore.getInstance("PKCS12");
        trusted.load(null, PASSWORD);
        trusted.setCertificateEntry(OURS, certificates.get(OURS));
        TrustManagerFactory accepted = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        accepted.init(trusted);
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(shown.getKeyManagers(), accepted.getTrustManagers(), null);
        return context;
    }
}
