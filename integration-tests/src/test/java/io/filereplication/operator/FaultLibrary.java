package io.filereplication.operator;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * Controls {@code faults.c}, which the campaign's profile or {@link FullDisksIT} has preloaded into this JVM. Closing
 * an instance repairs its disks.
 */
@SuppressWarnings("restricted") // The test loads its own library.
final class FaultLibrary implements AutoCloseable {
    private final List<Path> markers = new ArrayList<>();

    static {
        String library = System.getenv().getOrDefault("LD_PRELOAD", "");
        if (!library.endsWith("faults.so")) {
            throw new IllegalStateException(
                    "LD_PRELOAD is '" + library + "': use the profile campaign on Linux, or set campaign.stalls=0");
        }
        System.load(library);
    }

    /** Blocks each change below {@code directory}. Reads go on, as from the page cache. */
    void hang(Path directory) throws IOException {
        mark(directory, "hangs");
    }

    void makeReadOnly(Path directory) throws IOException {
        mark(directory, "read-only");
    }

    /** Each write and each fsync fails with EIO. Files can still be created, renamed and deleted. */
    void failWrites(Path directory) throws IOException {
        mark(directory, "io-error");
    }

    /** Delays each write and each fsync. */
    void slowDown(Path directory, Duration delay) throws IOException {
        mark(directory, Long.toString(delay.toMillis()));
    }

    private void mark(Path directory, String fault) throws IOException {
        markers.add(Files.createSymbolicLink(Path.of(directory + ".fault"), Path.of(fault)));
    }

    /**
     * Drops all further packets to the sockets of this process that use {@code port} and have been idle for so long.
     * Returns their number.
     */
    static native int forget(int port, int idleMillis);

    /** Undoes {@link #forget}, and returns the number of sockets that were still open. */
    static native int remember(int port);

    @Override
    public void close() throws IOException {
        for (Path marker : markers) {
            Files.delete(marker);
        }
        markers.clear();
    }
}
