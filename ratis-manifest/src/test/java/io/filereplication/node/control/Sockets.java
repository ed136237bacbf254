package io.filereplication.node.control;

import java.io.IOException;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;

/** Connects to a socket at a path of any length, without the protocol of the commands. */
public final class Sockets {
    private Sockets() {}

    public static SocketChannel connect(Path socket) throws IOException, CommandFailure {
        try (ShortPath path = ShortPath.to(socket.toAbsolutePath())) {
            return SocketChannel.open(path.address());
        }
    }
}
