package io.filereplication.setup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;

import java.io.File;
import java.nio.file.Files;
import java.nio.file.Path;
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
        "RSA PRIVATE KEY, '', is not in the form PKCS #8",
        "EC PRIVATE KEY, '', is not in the form PKCS #8"
    })
    void aKeyInAnotherFormIsRejectedWithTheCommandThatConvertsIt(String kind, String header, String reason)
            throws Exception {
        Path key = Files.writeString(
                directory.resolve("key.pem"),
                "-----BEGIN " + kind + "-----\n" + header + "\nMHcCAQEE\n-----END " + kind + "-----\n");

        assertThatIllegalArgumentException()
                .isThrownBy(() -> check(key.toString(), CERTIFICATE, CERTIFICATE))
                .withMessageContaining("node.tls.key")
                .withMessageContaining(key + " " + reason)
                .withMessageContaining("'openssl pkcs8 -topk8 -nocrypt -in " + key + " -out NEW_FILE'");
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
