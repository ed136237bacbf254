package io.filereplication.testing;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;

/**
 * Free loopback ports for tests and benchmarks. They are below the range for outgoing connections, so that no client
 * socket takes a port before the server listens. Each process owns blocks of ports, so tests can run in several
 * processes.
 */
public final class FreePorts {
    /**
     * Above the fixed ports of the stored clusters and of the distribution's training run. Those use other loopback
     * addresses, but would still collide with a server that listens on all addresses.
     */
    private static final int FIRST = 22_500;

    private static final int BLOCKS = 100;
    private static final int BLOCK = 100;

    /** Sockets on the first port of each block that this process owns. They stay open until the process ends. */
    private static final List<ServerSocket> OWNED = new ArrayList<>();

    private static int next;
    private static int end;

    private FreePorts() {}

    /**
     * Returns a free port, never the same one twice in a process, and never one of another process that uses this
     * class.
     */
    public static synchronized int next() {
        while (true) {
            if (next == end) {
                takeBlock();
            }
            int port = next++;
            ServerSocket free = listen(port);
            if (free != null) {
                close(free);
                return port;
            }
        }
    }

    private static void takeBlock() {
        int start = ThreadLocalRandom.current().nextInt(BLOCKS);
        for (int i = 0; i < BLOCKS; i++) {
            int first = FIRST + (start + i) % BLOCKS * BLOCK;
            ServerSocket owned = listen(first);
            if (owned != null) {
                OWNED.add(owned);
                next = first + 1;
                end = first + BLOCK;
                return;
            }
        }
        throw new IllegalStateException("No free block of loopback ports from " + FIRST);
    }

    private static @Nullable ServerSocket listen(int port) {
        try {
            return new ServerSocket(port, 1, InetAddress.getLoopbackAddress());
        } catch (IOException e) {
            return null;
        }
    }

    private static void close(ServerSocket socket) {
        try {
            socket.close();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
