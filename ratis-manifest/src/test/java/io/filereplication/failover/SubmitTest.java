package io.filereplication.failover;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.ChangeRefusedException.Reason;
import io.filereplication.StorageException;
import org.junit.jupiter.api.Test;

class SubmitTest extends WritersOnFake {
    private OneWriter<Journal> start(String name, OneWriter.Handler<Journal> handler) throws StorageException {
        Journal.Engine itsEngine = started.isEmpty() ? engine : new Journal.Engine();
        started.add(OneWriter.start(files, "db/", TOKEN, home.resolve(name), itsEngine, handler));
        return started.getLast();
    }

    static String submit(OneWriter<Journal> writer, String command) throws Exception {
        return new String(writer.submit(command.getBytes(UTF_8)), UTF_8);
    }

    @Test
    void theLeaderAppliesItsOwnCommands() throws Exception {
        OneWriter<Journal> writer = start("a", Journal::handle);

        assertThat(submit(writer, "one")).isEqualTo("1");
        assertThatThrownBy(() -> submit(writer, "unknown")).isInstanceOf(OneWriter.UnknownCommandException.class);
        assertRefused(Reason.INVALID, () -> submit(writer, "throw")).withMessageContaining("The row is invalid");
        assertThat(submit(writer, "two")).isEqualTo("2");

        assertThat(published(writer)).containsExactly("one", "two");
        assertThat(writer.address()).isEmpty();
    }
}
