package io.filereplication.cli.read;

import io.filereplication.Sha256;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import java.io.IOException;
import java.io.OutputStream;
import java.security.MessageDigest;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/** Writes and hashes the bytes of one file that the node sends. */
final class Reception {
    static final String DAMAGED = "are not the registered ones: run 'fr verify' on this node, or ask another";

    private final OutputStream out;
    private final MessageDigest digest = Sha256.newDigest();
    private long receivedBytes;

    Reception(OutputStream out) {
        this.out = out;
    }

    void take(ByteString data) throws CommandFailure {
        // One copy serves both uses, each of which would otherwise make its own.
        byte[] bytes = data.toByteArray();
        try {
            out.write(bytes);
        } catch (IOException e) {
            throw ExitCode.FAILED.because("The target cannot be written: " + e.getMessage(), e);
        }
        digest.update(bytes);
        receivedBytes += data.size();
    }

    long receivedBytes() {
        return receivedBytes;
    }

    /** Returns true if the received bytes are this content. Call it once. */
    boolean is(Sha256 sha256, long sizeBytes) {
        return receivedBytes == sizeBytes && Sha256.of(digest.digest()).equals(sha256);
    }
}
