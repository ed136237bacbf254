package io.filereplication;

import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.security.Provider;
import java.security.Security;

/**
 * Creates digests. If the JVM chooses Bouncy Castle's provider {@code BC}, they use the JDK's instead, which is several
 * times faster. Every other provider stays, because a rule such as FIPS may require it.
 */
@Internal
public final class Hashes {
    private Hashes() {}

    public static MessageDigest digest(String algorithm) {
        try {
            MessageDigest chosen = MessageDigest.getInstance(algorithm);
            Provider jdk = chosen.getProvider().getName().equals("BC") ? Security.getProvider("SUN") : null;
            boolean isReplaced = jdk != null && jdk.getService("MessageDigest", algorithm) != null;
            return isReplaced ? MessageDigest.getInstance(algorithm, jdk) : chosen;
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("This Java has no " + algorithm, e);
        }
    }
}
