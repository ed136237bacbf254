package io.filereplication.wire;

import java.security.MessageDigest;

/** A secret and its id. Immutable, compared in constant time, never printed. */
final class ClusterSecret {
    static final int MIN_BYTES = 32;

    static final int MAX_KEY_ID_BYTES = 64;

    private final String keyId;
    private final byte[] bytes;

    ClusterSecret(String keyId, byte[] bytes) {
        if (keyId.length() > MAX_KEY_ID_BYTES || !keyId.matches("[a-zA-Z0-9._-]+")) {
            throw new IllegalArgumentException("A key id of " + keyId.length() + " characters is not valid: use 1 to "
                    + MAX_KEY_ID_BYTES + " letters, digits, dots, underscores or hyphens");
        }
        if (bytes.length < MIN_BYTES) {
            throw new IllegalArgumentException(
                    "A secret has " + bytes.length + " bytes, at least " + MIN_BYTES + " are needed");
        }
        this.keyId = keyId;
        this.bytes = bytes.clone();
    }

    String keyId() {
        return keyId;
    }

    byte[] bytes() {
        return bytes.clone();
    }

    boolean isSameAs(ClusterSecret other) {
        return keyId.equals(other.keyId) && MessageDigest.isEqual(bytes, other.bytes);
    }

    @Override
    public String toString() {
        return "secret '" + keyId + "'";
    }
}
