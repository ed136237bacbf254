package io.filereplication.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The values of settings as people type them. */
class SettingTextTest {
    private static final String KEY = "node.files";

    @TempDir
    Path home;

    private final List<String> warnings = new ArrayList<>();

    private Path path(String key, String text) {
        return SettingText.path(home, key, text, warnings::add);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "true",
                "TRUE ",
                "yes",
                "Yes",
                "on",
                "1",
                "\"true\"",
                "'yes'",
                "\u00a0true\u00a0",
                "\u201cOn\u201d"
            })
    void yesIsYesHoweverItIsTyped(String text) {
        assertThat(SettingText.flag(text)).isTrue();
    }

    @ParameterizedTest
    @ValueSource(strings = {"false", "No", " off", "0", "\"FALSE\""})
    void noIsNoHoweverItIsTyped(String text) {
        assertThat(SettingText.flag(text)).isFalse();
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "maybe", "true # only once", "2"})
    void anythingElseIsNeither(String text) {
        assertThat(SettingText.flag(text)).isNull();
    }

    @Test
    void quotesAndTheHomeDirectoryAreUnderstoodInPaths() throws Exception {
        Path ofUser = Path.of(System.getProperty("user.home"));

        assertThat(path(KEY, "\"/data/my files\"")).isEqualTo(Path.of("/data/my files"));
        assertThat(path(KEY, "'files'\t")).isEqualTo(home.resolve("files"));
        assertThat(path(KEY, "~/files")).isEqualTo(ofUser.resolve("files"));
        assertThat(path(KEY, "\"~\"")).isEqualTo(ofUser);
        assertThat(path(KEY, "a~b/it's")).isEqualTo(home.resolve("a~b/it's"));
        assertThat(path(KEY, "/media/Disk #1/files")).isEqualTo(Path.of("/media/Disk #1/files"));
        assertThat(warnings).isEmpty();
    }

    /** Earlier builds made such directories. Another directory would look like a lost disk. */
    @ParameterizedTest
    @ValueSource(strings = {"\"/data/files\"", "~/files", "'files'", "$HOME/files", "files # on the large disk"})
    void aDirectoryThatAnEarlierBuildHasUsedStaysInUse(String text) throws Exception {
        Path used = Files.createDirectories(home.resolve(text));
        Files.createFile(used.resolve("file"));

        assertThat(path(KEY, text)).isEqualTo(used);
        assertThat(warnings).singleElement().asString().contains(KEY, text, "keeps using it");
    }

    @Test
    void anEmptyDirectoryOfAFailedStartIsNotUsed() throws Exception {
        Files.createDirectories(home.resolve("\"files\""));

        assertThat(path(KEY, "\"files\"")).isEqualTo(home.resolve("files"));
    }

    /** The socket is deleted when the node stops, so only its directory shows where it was. */
    @Test
    void aSocketStaysInTheDirectoryThatAnEarlierBuildHasMade() throws Exception {
        String text = "\"/run/node/control.socket\"";
        Files.createDirectories(home.resolve("\"/run/node"));

        assertThat(path(NodeKeys.SOCKET, text)).isEqualTo(home.resolve(text));
        assertThat(path(NodeKeys.SOCKET, "\"control.socket\"")).isEqualTo(home.resolve("control.socket"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"~ann/files", "$HOME/files", "/data/${USER}", "/data/files # on the large disk"})
    void aPathThatCanMeanSomethingElseIsRejected(String text) {
        assertThatThrownBy(() -> path(KEY, text))
                .isInstanceOf(SettingException.class)
                .hasMessageStartingWith(KEY + " is '" + text + "': ");
    }
}
