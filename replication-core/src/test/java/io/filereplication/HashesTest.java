package io.filereplication;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.URL;
import java.net.URLClassLoader;
import java.security.MessageDigest;
import java.security.Provider;
import java.security.Security;
import org.bouncycastle.jce.provider.BouncyCastleProvider;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Each test makes another provider the first one of the JVM. */
class HashesTest {
    @AfterEach
    void removeProviders() {
        Security.removeProvider("BC");
        Security.removeProvider("BCFIPS");
    }

    /** Loads {@link Sha256} again, because it chooses its provider once. */
    private static String providerOfSha256() throws Exception {
        URL[] classes = {Sha256.class.getProtectionDomain().getCodeSource().getLocation()};
        try (URLClassLoader loader = new URLClassLoader(classes, ClassLoader.getPlatformClassLoader())) {
            Object digest = loader.loadClass(Sha256.class.getName())
                    .getMethod("newDigest")
                    .invoke(null);
            return ((MessageDigest) digest).getProvider().getName();
        }
    }

    @Test
    void theJdkReplacesBouncyCastle() throws Exception {
        Security.insertProviderAt(new BouncyCastleProvider(), 1);

        assertThat(providerOfSha256()).isEqualTo("SUN");
        assertThat(Hashes.digest("MD5").getProvider().getName()).isEqualTo("SUN");
        assertThat(Hashes.digest("RIPEMD160").getProvider().getName())
                .as("the JDK lacks it")
                .isEqualTo("BC");
    }

    @Test
    void anyOtherProviderStays() throws Exception {
        Security.insertProviderAt(new Fips(), 1);

        assertThat(providerOfSha256()).isEqualTo("BCFIPS");
    }

    private static final class Fips extends Provider {
        private static final long serialVersionUID = 1;

        Fips() {
            super("BCFIPS", "1", "Has the name of Bouncy Castle's certified provider");
            put("MessageDigest.SHA-256", "org.bouncycastle.jcajce.provider.digest.SHA256$Digest");
        }
    }
}
