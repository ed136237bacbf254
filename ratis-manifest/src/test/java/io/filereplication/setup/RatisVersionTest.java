package io.filereplication.setup;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.plugin.FileReplicationPlugin;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.URL;
import java.util.List;
import org.apache.ratis.server.RaftServer;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class RatisVersionTest {
    private static final ClassLoader REAL = RatisVersionTest.class.getClassLoader();

    /** The class path of the tests, with another version of one module, or without its metadata. */
    private static ClassLoader with(String module, @Nullable String version) {
        return new ClassLoader(REAL) {
            @Override
            public InputStream getResourceAsStream(String name) {
                if (!name.endsWith("/" + module + "/pom.properties")) {
                    return super.getResourceAsStream(name);
                }
                return version == null ? null : new ByteArrayInputStream(("version=" + version).getBytes(UTF_8));
            }
        };
    }

    /**
     * Loads this library anew, beside a Ratis without Maven's metadata and without the classes that 3.3.0 has added.
     */
    private static final class RepackagedOlderRatis extends ClassLoader {
        RepackagedOlderRatis() {
            super(REAL);
        }

        @Override
        public URL getResource(String name) {
            return name.startsWith("META-INF/maven") || name.contains("DataStreamApi$Resolver")
                    ? null
                    : super.getResource(name);
        }

        @Override
        protected Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
            if (name.endsWith("DataStreamApi$Resolver") || name.endsWith("DataStreamInput")) {
                throw new ClassNotFoundException(name);
            }
            Class<?> loaded = findLoadedClass(name);
            if (loaded != null || !name.startsWith("io.filereplication.")) {
                return loaded != null ? loaded : super.loadClass(name, resolve);
            }
            try (InputStream in = REAL.getResourceAsStream(name.replace('.', '/') + ".class")) {
                byte[] code = in.readAllBytes();
                return defineClass(name, code, 0, code.length);
            } catch (IOException e) {
                throw new ClassNotFoundException(name, e);
            }
        }
    }

    @Test
    void theRatisOfThisBuildIsTested() {
        assertThat(RaftServer.class.getPackage().getImplementationVersion()).isIn(RatisVersion.TESTED);
        assertThat(RatisVersion.requireTested(REAL, "")).isEmpty();
    }

    /** An application that names only some modules gets the others in our version. */
    @ParameterizedTest
    @ValueSource(strings = {"3.3.0", "3.3.1"})
    void modulesMayHaveDifferentTestedVersions(String version) {
        RatisVersion.requireNotOlder(with("ratis-common", version));
        assertThat(RatisVersion.requireTested(with("ratis-common", version), ""))
                .isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"3.2.2", "3.1.10-SNAPSHOT", "2.5.1"})
    void oneOlderModuleIsRejected(String version) {
        assertThatIllegalStateException()
                .isThrownBy(() -> RatisVersion.requireNotOlder(with("ratis-netty", version)))
                .withMessageContainingAll("needs Apache Ratis 3.3.0 or 3.3.1", "ratis-netty=" + version, "to 3.3.1");
    }

    @ParameterizedTest
    @ValueSource(strings = {"3.3.2", "3.3.10", "3.3.1-vendor1", "3.3.0+build", "4.0.0-SNAPSHOT", "nightly"})
    void anUntestedVersionIsRejectedUnlessTheSettingNamesAllOfIt(String version) {
        ClassLoader loader = with("ratis-server", version);
        RatisVersion.requireNotOlder(loader);

        for (String other : List.of("", "true", "3.3.1", version.substring(0, 3), version + "1")) {
            assertThatIllegalStateException()
                    .isThrownBy(() -> RatisVersion.requireTested(loader, other))
                    .withMessageContainingAll("ratis-server=" + version, "3.3.0 and 3.3.1")
                    .withMessageEndingWith("set file.replication.untested.ratis.version to " + version);
        }
        assertThat(RatisVersion.requireTested(loader, version).orElseThrow()).contains("accepts " + version);
    }

    @Test
    void aModuleWithoutMetadataCausesAWarning() {
        assertThat(RatisVersion.requireTested(with("ratis-server", null), "").orElseThrow())
                .contains("the version of [ratis-server] is unknown", "META-INF/maven/org.apache.ratis");
    }

    @ParameterizedTest
    @ValueSource(classes = {FileReplicationPlugin.class, FileReplicationNode.class})
    void theBuildersNameTheVersionBeforeTheyNeedAMissingClass(Class<?> entry) {
        assertThatThrownBy(() -> new RepackagedOlderRatis()
                        .loadClass(entry.getName())
                        .getMethod("newBuilder")
                        .invoke(null))
                .cause()
                .isInstanceOf(IllegalStateException.class)
                .hasMessageContaining("needs Apache Ratis 3.3.0 or 3.3.1, but the class path has an older version");
    }
}
