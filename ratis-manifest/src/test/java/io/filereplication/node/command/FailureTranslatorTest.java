package io.filereplication.node.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.ChangeRefusedException;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import java.nio.file.AccessDeniedException;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.junit.jupiter.api.Test;

/** A failure becomes a sentence that is true, and names the way out. */
class FailureTranslatorTest {
    @Test
    void aDeniedFileNamesTheUserWhoNeedsThePermission() {
        assertThat(FailureTranslator.of(new AccessDeniedException("/backups")))
                .hasMessageContaining("The node's user may not use /backups");
    }

    @Test
    void aCommandThatGotNoReplyBeforeItsWorkHasDoneNothing() {
        CommandFailure failure = FailureTranslator.of(new ExecutionException(
                new ChangeRefusedException(ChangeRefusedException.Reason.NOT_SENT, "no reply", Map.of())));

        assertThat(failure.code()).isEqualTo(ExitCode.FAILED);
        assertThat(failure).hasMessageContaining("Nothing was done");
    }
}
