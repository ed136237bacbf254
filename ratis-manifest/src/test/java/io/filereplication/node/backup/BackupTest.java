package io.filereplication.node.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.node.control.CommandFailure;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class BackupTest {
    private static final String LIST = "{\"format\":1,\"files\":1}\n"
            + "{\"path\":\"report\",\"size_bytes\":777,\"sha256\":\"" + "ab".repeat(32) + "\",\"origin\":\"n1\","
            + "\"created_at\":\"2026-11-22T08:15:30Z\",\"attributes\":{},\"version\":\"5.0\",\"lsn\":\"5.0\"}\n";

    @ParameterizedTest
    @CsvSource({"2026-11, 2026-13", "5.0, 5", "777, null", "report, rÿport"})
    void everyKindOfDamageInTheListIsCalledDamage(String good, String bad, @TempDir Path directory) throws Exception {
        Files.createDirectory(directory.resolve(".filereplication"));
        Path list = Files.writeString(directory.resolve(Backup.LIST), LIST);
        assertThat(Backup.find(directory).files()).hasSize(1);
        Files.writeString(list, LIST.replace(good, bad), StandardCharsets.ISO_8859_1);
        assertThatThrownBy(() -> Backup.find(directory))
                .isInstanceOf(CommandFailure.class)
                .hasMessageContaining("is damaged");
    }
}
