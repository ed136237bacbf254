package io.filereplication.node.control;

import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import org.jspecify.annotations.Nullable;

/**
 * A path to a socket that fits into a socket's address. Java cannot change its working directory, so a long path may
 * need a symbolic {@code link} to its directory, such as {@code /tmp/fr-3k9x0c1m7q2ab}. Each process makes its own
 * link, and deletes it right after the bind or connect. So a node and a command need not share a temporary directory,
 * and a killed node leaves no link.
 */
record ShortPath(UnixDomainSocketAddress address, @Nullable Path link) implements AutoCloseable {
    private static final int MACOS_BYTES = 102;
    private static final int LINUX_BYTES = 106;

    static ShortPath to(Path socket) throws CommandFailure {
        String own = System.getenv().getOrDefault("TMPDIR", System.getProperty("java.io.tmpdir"));
        return to(socket, Path.of("").toAbsolutePath(), List.of(own, "/tmp", "/dev/shm"));
    }

    /** {@code socket} is absolute. The link is made in the first suitable directory of {@code temporary}. */
    static ShortPath to(Path socket, Path working, List<String> temporary) throws CommandFailure {
        Path direct = bytes(socket) > MACOS_BYTES && socket.startsWith(working) ? working.relativize(socket) : socket;
        for (int i = 0; i < temporary.size() && bytes(direct) > MACOS_BYTES; i++) {
            try {
                Path link = Path.of(temporary.get(i), "fr-" + Long.toUnsignedString(new Random().nextLong(), 36));
                Path linked = link.resolve(socket.getFileName());
                if (bytes(linked) <= MACOS_BYTES) {
                    Files.createSymbolicLink(link, socket.getParent());
                    return new ShortPath(UnixDomainSocketAddress.of(linked), link);
                }
            } catch (IOException | InvalidPathException e) {
                // For example, the directory is read-only. The next one may work.
            }
        }
        if (bytes(direct) > LINUX_BYTES) {
            throw ExitCode.USAGE.because("The path of the control socket " + socket + " has more than " + MACOS_BYTES
                    + " bytes, and no link in " + temporary + " can shorten it: run the command in the socket's"
                    + " directory, name a writable directory with TMPDIR, or choose a shorter --socket");
        }
        return new ShortPath(UnixDomainSocketAddress.of(direct), null);
    }

    private static int bytes(Path path) {
        return path.toString().getBytes(StandardCharsets.UTF_8).length;
    }

    @Override
    public void close() throws IOException {
        if (link != null) {
            Files.deleteIfExists(link);
        }
    }
}
