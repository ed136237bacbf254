package io.filereplication.node.command;

import java.io.IOException;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.ServerSocketChannel;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Waits for connections to all control sockets of the process on one thread, so that a group needs none of its own. The
 * thread ends with the last socket. Thread-safe.
 */
final class Acceptor {
    private static final Logger LOG = LoggerFactory.getLogger(Acceptor.class);
    private static final long FULL_HEAP_PAUSE_NANOS = 100_000_000;

    /** Null while no thread runs. Guarded by this object. */
    private @Nullable Selector selector;

    /** Calls {@code onConnection} while a connection waits at {@code socket}. It must not wait for a disk or a peer. */
    synchronized void add(ServerSocketChannel socket, Runnable onConnection) throws IOException {
        socket.configureBlocking(false);
        Selector used = selector;
        if (used == null) {
            Selector opened = Selector.open();
            Thread.ofPlatform()
                    .daemon()
                    .name("file-replication-control-acceptor")
                    .start(() -> run(opened));
            selector = opened;
            used = opened;
        }
        try {
            socket.register(used, SelectionKey.OP_ACCEPT, onConnection);
        } finally {
            used.wakeup();
        }
    }

    /** Closes {@code socket}, whose descriptor stays open until the selector has seen that. */
    synchronized void close(ServerSocketChannel socket) throws IOException {
        socket.close();
        if (selector != null) {
            selector.wakeup();
        }
    }

    private void run(Selector own) {
        try (own) {
            boolean isNeeded = true;
            while (isNeeded) {
                try {
                    own.select();
                    own.selectedKeys().forEach(Acceptor::accept);
                    own.selectedKeys().clear();
                    isNeeded = isNeeded(own);
                } catch (OutOfMemoryError e) {
                    // This thread belongs to no node that could report its end, so it waits for the heap.
                    LockSupport.parkNanos(FULL_HEAP_PAUSE_NANOS);
                }
            }
        } catch (IOException e) {
            synchronized (this) {
                selector = null;
            }
            LOG.error("The open control sockets accept no more commands until a restart", e);
        }
    }

    private static void accept(SelectionKey key) {
        try {
            ((Runnable) key.attachment()).run();
        } catch (RuntimeException | OutOfMemoryError e) {
            LOG.error("A connection of a command could not be accepted", e);
        }
    }

    private synchronized boolean isNeeded(Selector own) {
        boolean isNeeded = own.keys().stream().anyMatch(SelectionKey::isValid);
        selector = isNeeded ? own : null;
        return isNeeded;
    }
}
