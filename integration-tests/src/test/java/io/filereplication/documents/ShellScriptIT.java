package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

@Tag("long")
@EnabledOnOs(value = OS.LINUX, disabledReason = "needs /proc")
class ShellScriptIT {
    @Test
    void aScriptThatWaitsForADeadNodeEndsWithItsError(@TempDir Path home) throws Exception {
        try (ShellScript script = new ShellScript(home, "/tmp/cluster")) {
            script.add("a node with a wrong option", """
                    mkdir -p /tmp/cluster/n1 && cd /tmp/cluster
                    fr node --dir n1 --no-such-option > n1/log 2>&1 &
                    for attempt in $(seq 120); do sleep 1; done
                    """);

            assertThatThrownBy(() -> script.run("bash")).hasMessageContainingAll("Exit 2", "Unknown option");
        }
    }
}
