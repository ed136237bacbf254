package io.filereplication.setup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;

import java.io.File;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.List;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.grpc.GrpcTlsConfig;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.security.TlsConf;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** TLS files that Ratis cannot use are rejected before the server is built. {@code openssl} has made the files. */
class TlsFilesTest {
    private static final String KEY = file("key.pem");
    private static final String CERTIFICATE = file("certificate.pem");

    @TempDir
    Path directory;

    private final List<String> warnings = new ArrayList<>();

    private static String file(String name) {
        return Path.of("src/test/resources/tls", name).toString();
    }

    private void check(String key, String certificate, String trust) {
        Parameters parameters = new Parameters();
        GrpcConfigKeys.TLS.setConf(
                parameters, new GrpcTlsConfig(new File(key), new File(certificate), new File(trust), true));
        TlsFiles.check(parameters, warnings::add);
    }

    @Test
    void filesThatFitAreAccepted() {
        check(KEY, CERTIFICATE, CERTIFICATE);
        TlsFiles.check(new Parameters(), warnings::add);

        assertThat(warnings).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({
        "ENCRYPTED PRIVATE KEY, '', has a password",
        "RSA PRIVATE KEY, 'Proc-Type: 4,ENCRYPTED', has a password",
        "OPENSSH PRIVATE KEY, '', is not in the form PKCS #8"
    })
    void aKeyInAnotherFormIsRejectedWithTheCommandThatConvertsIt(String kind, String header, String reason)
            throws Exception {
        Path key = Files.writeString(
                directory.resolve("my key.pem"),
                "-----BEGIN " + kind + "-----\n" + header + "\nMHcCAQEE\n-----END " + kind + "-----\n");

        assertThatIllegalArgumentException()
                .isThrownBy(() -> check(key.toString(), CERTIFICATE, CERTIFICATE))
                .withMessageContaining("node.tls.key")
                .withMessageContaining(key + " " + reason)
                .withMessageContaining("\"openssl pkcs8 -topk8 -nocrypt -in '" + key + "' -out NEW_FILE\"");
    }

    /** Ratis reads the files of a program's own configuration. */
    @Test
    void aProgramsTraditionalKeyIsRejectedWithTheCommandThatConvertsIt() {
        assertThatIllegalArgumentException()
                .isThrownBy(() -> check(file("ec-key.pem"), CERTIFICATE, CERTIFICATE))
                .withMessageContainingAll("is not in the form PKCS #8", "openssl pkcs8");
    }

    @Test
    void aTraditionalKeyOfAnotherCertificateIsNotBlamedForItsForm() {
        assertThatIllegalArgumentException()
                .isThrownBy(() -> check(CertificateBundle.TRADITIONAL_KEY.toString(), CERTIFICATE, CERTIFICATE))
                .withMessageContaining("does not belong to the certificate");
    }

    /** Returns the chain that a node with these files sends. */
    private Iterable<X509Certificate> chainOfNode(Path key, Path certificate) {
        TlsConf.Builder conf = TlsConf.newBuilder();
        TlsFiles.setKeyPair(conf, key.toFile(), certificate.toFile(), warnings::add);
        return conf.build().getKeyManager().getKeyCertificates().get();
    }

    private List<X509Certificate> certificates(String names) throws Exception {
        try (InputStream in = Files.newInputStream(CertificateBundle.write(directory, names))) {
            return CertificateFactory.getInstance("X.509").generateCertificates(in).stream()
                    .map(X509Certificate.class::cast)
                    .toList();
        }
    }

    @ParameterizedTest
    @CsvSource({
        "own other-intermediate intermediate, own intermediate",
        "own expired-intermediate root intermediate, own intermediate root",
        "own other-intermediate expired-intermediate, own expired-intermediate"
    })
    void amongIssuersOfOneNameANodePrefersOneThatVerifiesAndIsValid(String inFile, String sent) throws Exception {
        Iterable<X509Certificate> chain =
                chainOfNode(CertificateBundle.KEY, CertificateBundle.write(directory, inFile));

        assertThat(chain).containsExactlyElementsOf(certificates(sent));
    }

    @Test
    void aNodeReadsTheFormsThatToolsAndEditorsWrite() throws Exception {
        String pem = Files.readString(CertificateBundle.write(directory, "own root intermediate"));
        String key = Files.readString(CertificateBundle.TRADITIONAL_KEY);
        byte[] pkcs7 = CertificateFactory.getInstance("X.509")
                .generateCertPath(certificates("own"))
                .getEncoded("PKCS7");
        Path file = directory.resolve("certificate");

        for (String text : List.of(
                "\uFEFF" + pem,
                pem.replace("\n", "\r\n"),
                pem.replace("-\n-", "--"),
                pem.replace("-----BEGIN", "subject=CN = a-b\n-----BEGIN") + "the end",
                pem.replace(" CERTIFICATE", " X509 CERTIFICATE"),
                pem.replace(" CERTIFICATE", " TRUSTED CERTIFICATE"),
                key + pem)) {
            assertThat(chainOfNode(CertificateBundle.TRADITIONAL_KEY, Files.writeString(file, text)))
                    .as(text)
                    .containsExactlyElementsOf(certificates("own intermediate root"));
        }
        assertThat(chainOfNode(CertificateBundle.KEY, Files.write(file, pkcs7)))
                .containsExactlyElementsOf(certificates("own"));
        assertThat(warnings).isEmpty();
    }

    @Test
    void aNodeReadsAKeyWhoseLabelNamesTheOtherForm() throws Exception {
        Path certificate = CertificateBundle.write(directory, "own");

        for (String key : List.of(
                Files.readString(CertificateBundle.KEY).replace("PRIVATE", "EC PRIVATE"),
                Files.readString(CertificateBundle.TRADITIONAL_KEY).replace("EC PRIVATE", "PRIVATE"))) {
            assertThat(chainOfNode(Files.writeString(directory.resolve("key"), key), certificate))
                    .hasSize(1);
        }
    }

    @Test
    void aKeyOfAnotherAlgorithmIsNotBlamedForItsForm() {
        String both = file("ed25519-key-and-certificate.pem");

        assertThatIllegalArgumentException()
                .isThrownBy(() -> check(both, both, CERTIFICATE))
                .withMessageContaining("request a certificate for an RSA key");
    }

    @ParameterizedTest
    @CsvSource({"'# '", "'; '"})
    void anAuthorityThatIsCommentedOutIsNotTrusted(String comment) throws Exception {
        String former = Files.readString(CertificateBundle.write(directory, "other-root"))
                .replaceAll("(?m)^", comment);
        Path trust = Files.writeString(directory.resolve("trust"), former + Files.readString(CertificateBundle.ROOT));

        assertThat(TlsFiles.trusted(trust.toFile()).get()).containsExactlyElementsOf(certificates("root"));
    }

    @ParameterizedTest
    @CsvSource({"server-only, client", "client-only, server"})
    void aCertificateWithoutClientOrServerUseIsReported(String name, String missing) throws Exception {
        Path both = CertificateBundle.write(directory, "server-and-client");
        Path oneUse = CertificateBundle.write(directory, name);

        for (Path certificate : List.of(both, oneUse)) {
            check(CertificateBundle.KEY.toString(), certificate.toString(), CERTIFICATE);
            assertThat(chainOfNode(CertificateBundle.KEY, certificate)).hasSize(1);
        }

        assertThat(warnings)
                .hasSize(2)
                .allMatch(line -> line.contains(oneUse + " is not valid for " + missing + " authentication"));
    }

    @Test
    void theKeyOfAnotherCertificateIsRejected() {
        assertThatIllegalArgumentException()
                .isThrownBy(() -> check(file("other-key.pem"), CERTIFICATE, CERTIFICATE))
                .withMessageContaining("does not belong to the certificate " + CERTIFICATE);
    }

    @Test
    void theErrorSaysIfTheCertificateOfTheKeyIsNotTheFirst() throws Exception {
        String bundle = CertificateBundle.write(directory, "intermediate own").toString();

        assertThatIllegalArgumentException()
                .isThrownBy(() -> check(CertificateBundle.KEY.toString(), bundle, CERTIFICATE))
                .withMessageContainingAll(bundle, "as number 2", "must be the first");
    }

    @Test
    void filesOfAnotherKindAreRejectedAndTheirSettingIsNamed() throws Exception {
        String empty = Files.createFile(directory.resolve("empty.pem")).toString();

        assertThatIllegalArgumentException()
                .isThrownBy(() -> check(CERTIFICATE, CERTIFICATE, CERTIFICATE))
                .withMessageContaining("node.tls.key")
                .withMessageContaining("contains no private key");
        assertThatIllegalArgumentException()
                .isThrownBy(() -> check(KEY, KEY, CERTIFICATE))
                .withMessageContaining("node.tls.certificate");
        assertThatIllegalArgumentException()
                .isThrownBy(() -> check(KEY, CERTIFICATE, empty))
                .withMessageContaining("node.tls.trust");
    }

    @Test
    void theDataStreamsFilesAreCheckedToo() {
        Parameters parameters = new Parameters();
        NettyConfigKeys.DataStream.Client.setTlsConf(
                parameters,
                TlsConf.newBuilder()
                        .setTrustCertificates(new TlsConf.CertificatesConf(new File(KEY)))
                        .build());

        assertThatIllegalArgumentException()
                .isThrownBy(() -> TlsFiles.check(parameters, warnings::add))
                .withMessageContaining("node.tls.trust");
    }

    /** Members that trust this certificate itself accept it for ever, so the node must start. */
    @Test
    void anExpiredCertificateIsReported() {
        check(KEY, file("expired-certificate.pem"), CERTIFICATE);

        assertThat(warnings).singleElement().asString().contains("expired-certificate.pem", "2021-01-01", "renew it");
    }
}
