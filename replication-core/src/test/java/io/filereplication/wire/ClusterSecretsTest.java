package io.filereplication.wire;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.NodeId;
import io.filereplication.testing.CapturedLog;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ClusterSecretsTest {
    private static final String HEX = "00ff".repeat(16);
    private static final String RAW = "correct horse battery staple, 33!";

    @TempDir
    Path dir;

    private Path file(String text, String permissions) throws IOException {
        Path file = Files.writeString(dir.resolve("secrets"), text);
        return Files.setPosixFilePermissions(file, PosixFilePermissions.fromString(permissions));
    }

    private static byte[] find(ClusterSecrets secrets, String keyId) {
        return Objects.requireNonNull(secrets.find(keyId)).bytes();
    }

    @Test
    void aSecretHasAtLeast32Bytes() {
        ClusterSecrets.of("k", new byte[32]);
        assertThatThrownBy(() -> ClusterSecrets.of("k", new byte[31]))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("31")
                .hasMessageContaining("32");
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "a b", "a:b", "ä", "a\n"})
    void anInvalidKeyIdIsRejected(String keyId) {
        assertThatThrownBy(() -> ClusterSecrets.of(keyId, new byte[32])).isInstanceOf(IllegalArgumentException.class);
        assertThatThrownBy(() -> ClusterSecrets.of("k".repeat(65), new byte[32]))
                .isInstanceOf(IllegalArgumentException.class);
    }

    @Test
    void theFirstLineIsPrimary() throws IOException {
        String base64 = Base64.getEncoder().encodeToString(Wired.bytes(40, 9));
        ClusterSecrets secrets =
                ClusterSecrets.ofText("# a comment\n\nk2: " + HEX + "\n  k1:" + base64 + "\n", "a test");

        assertThat(secrets.primary().keyId()).isEqualTo("k2");
        assertThat(find(secrets, "k2")).hasSize(32).startsWith(0, 255);
        assertThat(find(secrets, "k1")).isEqualTo(Wired.bytes(40, 9));
        assertThat(secrets.find("k3")).isNull();
    }

    /** A bare secret keeps the mark, because all members of a running cluster have it. */
    @Test
    void aByteOrderMarkBelongsOnlyToABareSecret() throws IOException {
        String mark = "\ufeff";

        assertThat(ClusterSecrets.ofText(mark + "k2:" + HEX, "a test").primary().keyId())
                .isEqualTo("k2");
        assertThat(find(ClusterSecrets.ofText(mark + "# a comment\r\n" + RAW, "a test"), "default"))
                .isEqualTo(RAW.getBytes(StandardCharsets.UTF_8));
        assertThat(find(ClusterSecrets.ofText(mark + RAW + "\n# a: comment", "a test"), "default"))
                .isEqualTo((mark + RAW).getBytes(StandardCharsets.UTF_8));
    }

    @Test
    void aByteOrderMarkThatChangesTheSecretIsAWarningAtEachLoad() throws IOException {
        AtomicLong now = new AtomicLong();
        Path file = file("\ufeff" + RAW + "\r\n", "rw-------");
        try (CapturedLog log = new CapturedLog()) {
            ClusterSecrets secrets = ClusterSecrets.fromFile(file, now::get);
            List<String> texts = List.of(RAW, "\ufeffk2:" + HEX, "\ufeff# a comment\n" + RAW, "\ufeff" + RAW);
            for (int i = 0; i < texts.size(); i++) {
                assertThat(log.warnings()).hasSize(1);
                change(file, texts.get(i), i + 1);
                now.addAndGet(TimeUnit.SECONDS.toNanos(1));
                secrets.look();
            }

            assertThat(log.warnings())
                    .hasSize(2)
                    .allSatisfy(line -> assertThat(line)
                            .contains("byte order mark", file.toString())
                            .doesNotContain(RAW));
        }
    }

    @Test
    void oneLineWithoutAColonIsTheSecretItself() throws IOException {
        ClusterSecrets secrets = ClusterSecrets.ofText(RAW + "\n", "a test");
        assertThat(find(secrets, "default")).isEqualTo(RAW.getBytes(StandardCharsets.UTF_8));
    }

    @Test
    void aBareSecretBesideAnotherIsRejectedWithTheSpellingThatKeepsIt() throws IOException {
        assertThatThrownBy(() -> ClusterSecrets.ofText(RAW + "\nk2:" + HEX, "a test"))
                .hasMessageContainingAll("Line 1", "'default:'", "hexadecimal", "Rotate the secret")
                .hasMessageNotContaining(RAW);

        String rewritten = "default:" + HexFormat.of().formatHex(RAW.getBytes(StandardCharsets.UTF_8));
        assertThat(ClusterSecrets.ofText(rewritten + "\nk2:" + HEX, "a test")
                        .accepts(ClusterSecrets.ofText(RAW + "\n", "a test").primary()))
                .isTrue();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {"", "# nothing\n", "k1:!!!secret!!!", "k1:abcd", "k1:00ff\nhidden-words", "short", "k1:%1\nk1:%1"
            })
    void malformedSecretsAreRejectedWithoutBeingQuoted(String text) {
        assertThatThrownBy(() -> ClusterSecrets.ofText(text.replace("%1", HEX), "a test"))
                .isInstanceOf(IOException.class)
                .satisfies(e -> assertThat(e.toString() + e.getCause())
                        .contains("a test")
                        .doesNotContain("!!!secret")
                        .doesNotContain("hidden")
                        .doesNotContain("00ff"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"rw-------", "r--------", "r--r-----", "rw-rw----"})
    void aFileThatOtherUsersCannotAccessIsAccepted(String permissions) throws IOException {
        Path file = file("k1:" + HEX, permissions);
        assertThat(ClusterSecrets.fromFile(file).primary().keyId()).isEqualTo("k1");
        Path link = Files.createSymbolicLink(dir.resolve("link"), file);
        assertThat(ClusterSecrets.fromFile(link).primary().keyId())
                .as("through a link")
                .isEqualTo("k1");
        Path again = Files.createSymbolicLink(dir.resolve("link-to-a-link"), link.getFileName());
        assertThat(ClusterSecrets.fromFile(again).primary().keyId())
                .as("through two links, as container platforms mount secrets")
                .isEqualTo("k1");
    }

    @ParameterizedTest
    @ValueSource(strings = {"rw----r--", "rw-----w-", "rw------x", "r-----r--", "r--r--r--"})
    void aFileThatOtherUsersCanAccessIsRejected(String permissions) throws IOException {
        Path file = file("k1:" + HEX, permissions);
        assertThatThrownBy(() -> ClusterSecrets.fromFile(file))
                .isInstanceOf(IOException.class)
                .hasMessageContaining("o-rwx");
        Path link = Files.createSymbolicLink(dir.resolve("link"), file);
        assertThatThrownBy(() -> ClusterSecrets.fromFile(link))
                .as("permissions of the link's target")
                .isInstanceOf(IOException.class)
                .hasMessageContaining("o-rwx");
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
        ClusterSecrets.fromFile(link);
    }

    @Test
    void aMissingFileIsRejected() {
        assertThatThrownBy(() -> ClusterSecrets.fromFile(dir.resolve("none"))).isInstanceOf(IOException.class);
    }

    /** A changed file is read again. An invalid or missing file changes nothing. */
    @Test
    void aChangedFileIsReloadedWithinASecond() throws IOException {
        AtomicLong now = new AtomicLong();
        Path file = file("k1:" + HEX, "rw-------");
        ClusterSecrets secrets = ClusterSecrets.fromFile(file, now::get);
        change(file, "k2:" + HEX + "\nk1:" + HEX, 1);
        assertThat(secrets.primary().keyId()).isEqualTo("k1");

        now.addAndGet(TimeUnit.SECONDS.toNanos(1));
        assertThat(secrets.primary().keyId()).isEqualTo("k2");

        change(file, "nonsense", 2);
        now.addAndGet(TimeUnit.SECONDS.toNanos(1));
        assertThat(secrets.primary().keyId()).isEqualTo("k2");

        Files.delete(file);
        now.addAndGet(TimeUnit.SECONDS.toNanos(1));
        assertThat(secrets.primary().keyId()).isEqualTo("k2");

        change(file(" ", "rw-------"), "k3:" + HEX, 3);
        now.addAndGet(TimeUnit.SECONDS.toNanos(1));
        assertThat(secrets.primary().keyId()).isEqualTo("k3");
        assertThat(secrets.find("k2")).isNull();
    }

    @Test
    void anInterruptDoesNotPreventAReload() throws IOException {
        AtomicLong now = new AtomicLong();
        Path file = file("k1:" + HEX, "rw-------");
        ClusterSecrets secrets = ClusterSecrets.fromFile(file, now::get);
        change(file, "k2:" + HEX, 1);
        now.addAndGet(TimeUnit.SECONDS.toNanos(1));

        Thread.currentThread().interrupt();
        assertThat(secrets.primary().keyId()).isEqualTo("k2");
        assertThat(Thread.interrupted()).as("the thread is still interrupted").isTrue();
    }

    /** After an error, the file is read again even if its size and time are unchanged. */
    @Test
    void aFailedReloadIsRetried() throws IOException {
        AtomicLong now = new AtomicLong();
        Path file = file("k1:" + HEX, "rw-------");
        ClusterSecrets secrets = ClusterSecrets.fromFile(file, now::get);
        String good = "k2:" + HEX;
        change(file, good.replace('0', '?'), 1);
        now.addAndGet(TimeUnit.SECONDS.toNanos(1));
        assertThat(secrets.primary().keyId()).isEqualTo("k1");

        change(file, good, 1);
        now.addAndGet(TimeUnit.SECONDS.toNanos(1));
        assertThat(secrets.primary().keyId()).isEqualTo("k2");
    }

    /** Several nodes of one process can share the secrets. Each node watches the file and logs the changes. */
    @Test
    void eachIdleNodeReloadsAChangedFileAndLogsTheResult() throws IOException {
        AtomicLong now = new AtomicLong();
        Path file = file("k1:" + HEX, "rw-------");
        ClusterSecrets given = ClusterSecrets.fromFile(file, now::get);
        List<ClusterSecrets> nodes = List.of(given.forNode(NodeId.of("n1")), given.forNode(NodeId.of("n2")));
        change(file, "k2:" + HEX, 1);
        now.addAndGet(TimeUnit.SECONDS.toNanos(1));

        ByteArrayOutputStream written = new ByteArrayOutputStream();
        PrintStream before = System.err;
        System.setErr(new PrintStream(written, true, StandardCharsets.UTF_8));
        try {
            nodes.forEach(ClusterSecrets::look);
            change(file, "nonsense", 2);
            now.addAndGet(TimeUnit.SECONDS.toNanos(1));
            nodes.forEach(ClusterSecrets::look);
        } finally {
            System.setErr(before);
        }

        assertThat(nodes).extracting(ClusterSecrets::toString).containsOnly("cluster secrets [k2]");
        assertThat(given).hasToString("cluster secrets [k1]");
        assertThat(written.toString(StandardCharsets.UTF_8).lines())
                .satisfiesExactly(
                        line -> assertThat(line).contains(" - n1: the secrets in " + file),
                        line -> assertThat(line).contains(" - n2: the secrets in " + file),
                        line -> assertThat(line)
                                .contains(" - n1: cannot read the changed secrets, so the old secrets stay in use: "),
                        line -> assertThat(line)
                                .contains(" - n2: cannot read the changed secrets, so the old secrets stay in use: "));
    }

    /**
     * The new node must not get the old secrets together with the new state of the file, or the node would never notice
     * the change.
     */
    @Test
    void aNodeCreatedDuringAReloadGetsTheNewSecrets() throws IOException {
        AtomicLong now = new AtomicLong();
        Path file = file("k1:" + HEX, "rw-------");
        ClusterSecrets given = ClusterSecrets.fromFile(file, now::get);
        change(file, "k2:" + HEX, 1);
        now.addAndGet(TimeUnit.SECONDS.toNanos(1));

        List<ClusterSecrets> nodes = new ArrayList<>();
        PrintStream before = System.err;
        System.setErr(new PrintStream(before, true, StandardCharsets.UTF_8) {
            @Override
            public void println(String line) {
                nodes.add(given.forNode(NodeId.of("n1")));
            }
        });
        try {
            given.look();
        } finally {
            System.setErr(before);
        }
        now.addAndGet(TimeUnit.SECONDS.toNanos(1));

        assertThat(nodes).as("the change was logged").isNotEmpty();
        assertThat(nodes).allSatisfy(node -> assertThat(node.primary().keyId()).isEqualTo("k2"));
    }

    private static void change(Path file, String text, int minutes) throws IOException {
        Files.writeString(file, text);
        Files.setLastModifiedTime(file, FileTime.fromMillis(TimeUnit.MINUTES.toMillis(minutes)));
    }

    @Test
    void additionalSecretsAreAcceptedButNotPrimary() {
        ClusterSecrets secrets = ClusterSecrets.of("k1", new byte[32]).accepting("k2", new byte[33]);
        assertThat(secrets.primary().keyId()).isEqualTo("k1");
        assertThat(find(secrets, "k2")).hasSize(33);
        assertThatThrownBy(() -> secrets.accepting("k1", new byte[32])).isInstanceOf(IllegalArgumentException.class);
    }

    /** No text form of an object shows secrets, keys or tags. */
    @Test
    void toStringNeverRevealsASecret() throws Exception {
        Wired wired = new Wired();
        ClientHandshake handshake = wired.hello();
        ClientSession session =
                handshake.complete(wired.server.handleHello(handshake.hello()).response());
        ProvenRequest request = wired.server.open(Wired.request(session));
        ClusterSecrets secrets = ClusterSecrets.of("k1", RAW.getBytes(StandardCharsets.UTF_8));
        List<Object> objects = List.of(
                wired.client,
                secrets,
                secrets.primary(),
                handshake,
                session,
                session.request(List.of(Wired.wanted("a", 1))),
                request,
                request.response(),
                wired.server,
                Wired.keys(10));
        String shown = objects.toString();
        assertThat(shown).doesNotContain(RAW).doesNotContain("0101010101").doesNotContain("1, 1, 1, 1");
        assertThat(wired.client.toString()).contains("k1");
    }
}
