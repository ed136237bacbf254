package io.filereplication.wire;

import java.nio.charset.StandardCharsets;
import org.jspecify.annotations.Nullable;

/**
 * The kinds of messages. Each authenticated kind has its own key, so that the MAC of one kind is never valid for
 * another.
 *
 * <p>The names of the constants are part of the protocol, because the keys are derived from them.
 */
public enum MessageKind {
    HELLO(1, "client to server"),
    HELLO_ANSWER(2, "server to client"),
    REQUEST(3, "client to server"),
    ACKNOWLEDGEMENT(4, "server to client"),
    REFUSAL(5, "server to client"),
    FRAME(6, "server to client"),
    WAIT(7, "server to client"),
    TRAILER(8, "server to client"),
    /** The response to an unauthenticated sender. It has no tag and always has the same bytes. */
    UNPROVEN(9, "server to client"),
    /** A hold request: the server is to store files that are about to be registered. */
    HOLD(10, "client to server"),
    HELD(11, "server to client"),
    /** A snapshot list request: the server is to list the snapshots that it can send. */
    SNAPSHOTS(12, "client to server"),
    OFFERED(13, "server to client"),
    /** The response to a command, which is a {@link #REQUEST} without files. */
    REPLY(14, "server to client");

    private static final MessageKind[] KINDS = values();

    private final int code;
    private final String direction;

    MessageKind(int code, String direction) {
        this.code = code;
        this.direction = direction;
    }

    /** The byte on the wire. */
    int code() {
        return code;
    }

    /** Returns true for the requests of a session. {@link ServerSessions#open} verifies them. */
    public boolean isRequest() {
        return this == REQUEST || this == HOLD || this == SNAPSHOTS;
    }

    /** The label for the key derivation. Different for every kind and direction. */
    byte[] label() {
        String name = "filereplication " + name() + ", " + direction;
        return name.getBytes(StandardCharsets.US_ASCII);
    }

    /** Returns the kind with this code, or null. */
    static @Nullable MessageKind of(int code) {
        return code >= 1 && code <= KINDS.length ? KINDS[code - 1] : null;
    }
}
