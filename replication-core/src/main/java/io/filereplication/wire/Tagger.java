package io.filereplication.wire;

import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/** Computes HMAC-SHA256 tags with one key. Not thread-safe. */
final class Tagger {
    static final String ALGORITHM = "HmacSHA256";

    private final SecretKeySpec key;
    private final Mac mac;

    Tagger(SecretKeySpec key) {
        this.key = key;
        try {
            this.mac = Mac.getInstance(ALGORITHM);
            mac.init(key);
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("This Java has no " + ALGORITHM + ", or rejects the key", e);
        }
    }

    private Tagger(SecretKeySpec key, Mac mac) {
        this.key = key;
        this.mac = mac;
    }

    /** Returns another tagger with this key. No bytes may have been added to this one. */
    Tagger copy() {
        try {
            return new Tagger(key, (Mac) mac.clone());
        } catch (CloneNotSupportedException e) {
            return new Tagger(key);
        }
    }

    /** Adds the bytes of {@code part} between {@code from} and {@code to}. Its position does not move. */
    Tagger update(ByteBuffer part, int from, int to) {
        ByteBuffer view = part.duplicate();
        view.limit(to).position(from);
        mac.update(view);
        return this;
    }

    /** Writes the tag of the added bytes to {@code target}. */
    void finish(ByteBuffer target) {
        target.put(mac.doFinal());
    }

    /**
     * Returns true if the 32 bytes of {@code message} at {@code at} are the tag of the added bytes. Runs in constant
     * time.
     */
    boolean matches(ByteBuffer message, int at) {
        byte[] claimed = new byte[Protocol.TAG_BYTES];
        message.duplicate().position(at).get(claimed);
        return MessageDigest.isEqual(mac.doFinal(), claimed);
    }
}
