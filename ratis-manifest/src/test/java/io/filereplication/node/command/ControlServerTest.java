package io.filereplication.node.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.node.control.ControlSocket;
import io.filereplication.node.control.Sockets;
import io.filereplication.time.ManualScheduler;
import io.filereplication.time.ThreadScheduler;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** One failed connection does not affect the next ones. */
@Timeout(30)
class ControlServerTest {
    @TempDir
    Path directory;

    @Test
    void aConnectionThatNoWorkerHasRoomForIsHungUpOnAndTheNextIsServed() throws Exception {
        Path path = directory.resolve("s");
        ManualScheduler scheduler = new ManualScheduler();
        scheduler.executeWith(task -> new Thread(task).start());
        scheduler.refuseAfter(0); // the first task is the first connection
        try (ControlServer server = ControlServer.listen(
                        path, "test", scheduler, connection -> connection.write(ByteBuffer.wrap(new byte[7])));
                SocketChannel rejected = Sockets.connect(path)) {
            assertThat(rejected.read(ByteBuffer.allocate(10)))
                    .as("%s closes the connection", server)
                    .isEqualTo(-1);

            for (int i = 0; i <= ControlServer.CONNECTIONS; i++) {
                try (SocketChannel served = Sockets.connect(path)) {
                    assertThat(served.read(ByteBuffer.allocate(10))).isEqualTo(7);
                    assertThat(served.read(ByteBuffer.allocate(10))).isEqualTo(-1);
                }
            }
        }
    }

    private static int greeting(Path path) throws Exception {
        try (SocketChannel command = Sockets.connect(path)) {
            return command.read(ByteBuffer.allocate(10));
        }
    }

    private ControlServer listen(Path path) throws Exception {
        return ControlServer.listen(
                path,
                "test",
                new ThreadScheduler("control-test", 3),
                connection -> connection.write(ByteBuffer.wrap(new byte[7])));
    }

    @Test
    void aDeletedSocketIsMadeAgain() throws Exception {
        Path path = Files.createDirectory(directory.resolve("long".repeat(50))).resolve("s");
        try (ControlServer server = listen(path)) {
            for (int i = 0; i < 2; i++) {
                assertThat(greeting(path)).as("%s", server).isEqualTo(7);
                Files.delete(path);
                // The file exists before the server listens.
                Awaitility.await()
                        .atMost(Duration.ofSeconds(60))
                        .ignoreExceptions()
                        .until(() -> greeting(path) == 7);
            }
            assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(path)))
                    .isEqualTo("rw-------");
        }
        assertThat(path).doesNotExist();
    }

    @Test
    void theSocketOfAnotherNodeIsLeftAlone() throws Exception {
        Path path = directory.resolve("s");
        Path moved = directory.resolve("moved");
        ControlServer first = listen(path);
        try (ServerSocketChannel second = ControlSocket.listen(moved)) {
            Files.move(moved, path, StandardCopyOption.REPLACE_EXISTING);

            first.close();

            assertThat(path).as("%s", second).exists();
        }
    }
}
