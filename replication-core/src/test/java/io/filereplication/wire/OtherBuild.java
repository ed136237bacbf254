package io.filereplication.wire;

import java.nio.ByteBuffer;

/** A server of a build that has no protocol version in common with this build. */
public final class OtherBuild {
    private OtherBuild() {}

    /** Returns the authentic answer "no common version" to {@code hello}. */
    public static ByteBuffer handleHello(Credentials server, ByteBuffer hello) throws WireException {
        Hello said = Hello.read(hello);
        KeySchedule schedule = new KeySchedule(server.secrets().primary(), server.asServerOf(said.client()));
        byte[] nonce = new byte[Protocol.NONCE_BYTES];
        return ByteBuffer.wrap(HelloResponse.write(
                said,
                nonce,
                new SessionId(0, 0),
                HelloResponse.NO_VERSION,
                schedule.helloResponseKey(said.nonce(), nonce)));
    }
}
