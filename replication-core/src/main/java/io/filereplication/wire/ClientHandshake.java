package io.filereplication.wire;

import io.filereplication.NodeId;
import java.nio.ByteBuffer;
import java.util.random.RandomGenerator;
import javax.crypto.spec.SecretKeySpec;

/** The client side of the handshake. Used once, by one thread. */
public final class ClientHandshake {
    private final ClusterSecret secret;
    private final KeySchedule schedule;
    private final Hello hello;

    /**
     * Starts a handshake with {@code server}.
     *
     * @param random must be cryptographically strong, because it makes the session unique
     */
    public ClientHandshake(Credentials credentials, NodeId server, RandomGenerator random) {
        this(credentials, server, random, Protocol.MIN_VERSION, Protocol.MAX_VERSION);
    }

    ClientHandshake(Credentials credentials, NodeId server, RandomGenerator random, int minVersion, int maxVersion) {
        this.secret = credentials.secrets().primary();
        this.schedule = new KeySchedule(secret, credentials.asClientOf(server));
        byte[] nonce = new byte[Protocol.NONCE_BYTES];
        random.nextBytes(nonce);
        SecretKeySpec key = schedule.helloKey(nonce);
        this.hello = Hello.write(minVersion, maxVersion, nonce, secret.keyId(), credentials.self(), key);
    }

    /** The message to send to the server. */
    public ByteBuffer hello() {
        return hello.message();
    }

    /**
     * Verifies the server's {@code response} and returns the session. The client proves to the server that it knows the
     * secret with its first request.
     *
     * @throws WireException of any kind. A response to another hello counts as forged
     */
    public ClientSession complete(ByteBuffer response) throws WireException {
        if (Unproven.is(response)) {
            throw new WireException(WireException.Kind.SESSION_REJECTED, "The peer refused the handshake");
        }
        ByteBuffer message = response.slice();
        HelloResponse said = HelloResponse.read(message);
        if (!HelloResponse.isTaggedWith(schedule.helloResponseKey(hello.nonce(), said.nonce()), hello, message)) {
            throw WireException.forged(
                    ProofFailure.HELLO_ANSWER_TAG, "The tag of the peer's answer to the handshake is wrong");
        }
        if (!said.isConsistent()) {
            throw WireException.malformed(
                    "The peer's answer to the handshake has a session id without a session, or a session without an id");
        }
        if (said.version() == HelloResponse.NO_VERSION) {
            throw new WireException(
                    WireException.Kind.NO_COMMON_VERSION,
                    "No common protocol version: this node has " + hello.minVersion() + " to " + hello.maxVersion()
                            + ", the peer " + said.minVersion() + " to " + said.maxVersion());
        }
        if (said.version() == HelloResponse.TOO_MANY_SESSIONS) {
            throw new WireException(
                    WireException.Kind.TOO_MANY_SESSIONS, "The peer has no room for another session now");
        }
        if (said.version() < hello.minVersion() || said.version() != Math.min(hello.maxVersion(), said.maxVersion())) {
            throw WireException.malformed(
                    "The peer chose version " + said.version() + ", which is not the highest common version");
        }
        SessionKeys keys = schedule.sessionKeys(said.version(), hello.nonce(), said.nonce(), said.sessionId());
        return new ClientSession(secret, keys, said.minVersion());
    }
}
