package io.filereplication.s3;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Files of keys that have mistakes, are missing, or were copied from a web page or a word processor. */
class KeysFileTest {
    private static final String SECRET = "0123456789abcdef";

    @TempDir
    Path directory;

    private final ByteArrayOutputStream log = new ByteArrayOutputStream();
    private final PrintStream standardError = System.err;

    @BeforeEach
    void captureLog() {
        System.setErr(new PrintStream(log, true, UTF_8));
    }

    @AfterEach
    void releaseLog() {
        System.setErr(standardError);
    }

    private Path write(String more) throws Exception {
        String text = "\ufeff[a]\n# a\u00a0comment\naws_access_key_id = a # another\u00a0one\n" + more;
        Path file = Files.writeString(directory.resolve("s3-keys"), text);
        return Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
    }

    private List<String> warnings() {
        return log.toString(UTF_8)
                .lines()
                .filter(line -> line.contains("no-break space"))
                .toList();
    }

    @Test
    void aNoBreakSpaceStaysInTheSecretAndOnlyItsLineIsNamed() throws Exception {
        Path file = write("aws_secret_access_key =\u00a0" + SECRET);

        AccessKey expected = new AccessKey("a", "\u00a0" + SECRET, true, null);
        assertThat(new KeysFile(file).get("a").signingKey("scope")).isEqualTo(expected.signingKey("scope"));
        assertThat(warnings()).singleElement().asString().contains("Line 4 of " + file);
        assertThat(log.toString(UTF_8)).doesNotContain(SECRET);
    }

    private static void reload(KeysFile keys, int millis) {
        for (int passed = 0; passed <= millis; passed += 500) {
            keys.reload();
        }
    }

    @Test
    void aMistypedHeadingCostsOnlyItsOwnKey() throws Exception {
        KeysFile keys = new KeysFile(write("aws_secret_access_key = " + SECRET));

        write("aws_secret_access_key = " + SECRET + "\n"
                + Fixture.profile("b", "").replace("]", "") + Fixture.profile("c", ""));
        reload(keys, 2_000);

        assertThat(List.of("a", "b", "c"))
                .filteredOn(id -> keys.get(id) != null)
                .containsExactly("a", "c");
        assertThat(keys.problem().orElseThrow()).contains("Line 5 of s3-keys");
    }

    @Test
    void aFileThatStaysMissingForFiveSecondsRevokesAllKeys() throws Exception {
        KeysFile keys = new KeysFile(write("aws_secret_access_key = " + SECRET));
        for (int absence = 0; absence < 2; absence++) {
            keys.reload();
            Files.delete(directory.resolve("s3-keys"));
            reload(keys, 4_500);
            assertThat(keys.get("a")).isNotNull();
            write("aws_secret_access_key = " + SECRET);
        }

        keys.reload();
        Files.delete(directory.resolve("s3-keys"));
        reload(keys, 5_000);
        assertThat(keys.get("a")).isNull();
        assertThat(keys.problem().orElseThrow()).contains("revoked", "s3-keys is missing");

        write("aws_secret_access_key = " + SECRET);
        reload(keys, 500);
        assertThat(keys.get("a")).isNotNull();
        assertThat(keys.problem()).isEmpty();
    }

    @Test
    void anotherErrorOfReadingKeepsTheKeysAndIsReported() throws Exception {
        Path file = write("aws_secret_access_key = " + SECRET);
        KeysFile keys = new KeysFile(file);

        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-r--r--"));
        reload(keys, 10_000);

        assertThat(keys.get("a")).isNotNull();
        assertThat(keys.problem().orElseThrow()).contains("old keys stay in use", "chmod");
    }

    @Test
    void aChangedFileGetsOneWarningEvenIfItIsRejected() throws Exception {
        KeysFile keys = new KeysFile(write("aws_secret_access_key = " + SECRET));
        assertThat(warnings()).isEmpty();

        write("aws_secret_access_key = " + SECRET + "\naccess\u202f= read");
        for (int i = 0; i < 4; i++) {
            keys.reload();
        }

        assertThat(keys.problem()).isPresent();
        assertThat(warnings()).singleElement().asString().contains("Line 5 of ");
    }
}
