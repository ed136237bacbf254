package io.filereplication.workaround;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The repair of a missing file while Ratis closes the group, which it does without the group's lock. */
final class ConfigurationFileFixTest {
    @TempDir
    Path current;

    private boolean isOpen = true;
    private boolean closesDuringRead;

    /** Stands for the division and its parts. */
    private <T> T ratis(Class<T> type) {
        return type.cast(Proxy.newProxyInstance(
                type.getClassLoader(), new Class<?>[] {type}, (proxy, method, arguments) -> switch (method.getName()) {
                    case "isOpened" -> isOpen;
                    case "getLogEntryIndex" -> 3L;
                    case "getRoot" -> current.toFile();
                    case "getLastAppliedTermIndex" -> lastApplied();
                    case "get" -> failRead();
                    default -> ratis(method.getReturnType());
                }));
    }

    private TermIndex lastApplied() {
        assertThat(isOpen).as("the application's database is open").isTrue();
        return TermIndex.valueOf(1, 5);
    }

    private LogEntryProto failRead() {
        isOpen = !closesDuringRead;
        throw new IllegalStateException("unreadable");
    }

    private boolean restore() throws IOException {
        return ConfigurationFileFix.restore(ratis(RaftServer.Division.class));
    }

    @Test
    void theStateMachineOfAClosedGroupIsNotAsked() throws IOException {
        isOpen = false;

        assertThat(restore()).isFalse();
    }

    @Test
    void aLogThatClosesDuringTheRepairIsNoFailure() throws IOException {
        closesDuringRead = true;

        assertThat(restore()).isFalse();
        assertThat(current).isEmptyDirectory();
    }

    @Test
    void theFailureOfAnOpenLogIsNotHidden() {
        assertThatThrownBy(this::restore).hasMessage("unreadable");
    }
}
