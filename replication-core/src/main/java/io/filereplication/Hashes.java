package io.filereplication;

import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.security.Provider;
import java.security.Security;
import javax.crypto.Mac;
import org.jspecify.annotations.Nullable;

/**
 * Creates digests and HMACs. If the JVM chooses Bouncy Castle's provider {@code BC}, they use the JDK's instead, which
 * is several times faster. Every other provider stays, because a rule such as FIPS may require it.
 */
@Internal
public final class Hashes {
    private Hashes() {}

    public static MessageDigest digest(String algorithm) {
        try {
            MessageDigest chosen = MessageDigest.getInstance(algorithm);
            Provider faster = replacement(chosen.getProvider(), "SUN", "MessageDigest", algorithm);
            return faster == null ? chosen : MessageDigest.getInstance(algorithm, faster);
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("This Java has no " + algorithm, e);
        }
    }

    public static Mac mac(String algorithm) {
        try {
            // A Mac that has named its provider no longer tries the next one if that provider rejects the key.
            Provider faster = replacement(Mac.getInstance(algorithm).getProvider(), "SunJCE", "Mac", algorithm);
            return faster == null ? Mac.getInstance(algorithm) : Mac.getInstance(algorithm, faster);
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("This Java has no " + algorithm, e);
        }
    }

    private static @Nullable Provider replacement(Provider chosen, String jdkName, String type, String algorithm) {
        Provider jdk = chosen.getName().equals("BC") ? Security.getProvider(jdkName) : null;
        return jdk != null && jdk.getService(type, algorithm) != null ? jdk : null;
    }
}
