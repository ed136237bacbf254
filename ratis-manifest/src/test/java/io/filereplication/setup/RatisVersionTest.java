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
import org.apache.ratis.server.RaftServer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class RatisVersionTest {
    private static final ClassLoader REAL = RatisVersionTest.class.getClassLoader();

    /** The class path of the tests, with another version of one module. */
    private static ClassLoader with(String module, String version) {
        return new ClassLoader(REAL) {
            @Override
            public InputStream getResourceAsStream(String name) {
                return name.endsWith("/" + module + "/pom.properties")
                        ? new ByteArrayInputStream(("version=" + version).getBytes(UTF_8))
                        : super.getResourceAsStream(name);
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
    void theTestedVersionIsTheOneOfThisBuild() {
        assertThat(RaftServer.class.getPackage().getImplementationVersion()).isEqualTo(RatisVersion.TESTED);
        assertThat(RatisVersion.check(REAL)).isEmpty();
        assertThat(RatisVersion.check(with("ratis-server", RatisVersion.TESTED + "-vendor1")))
                .isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"3.2.2", "3.1.10-SNAPSHOT", "2.5.1"})
    void oneOlderModuleIsRejected(String version) {
        assertThatIllegalStateException()
                .isThrownBy(() -> RatisVersion.check(with("ratis-netty", version)))
                .withMessageContainingAll(
                        "needs Apache Ratis 3.3.0", "ratis-netty=" + version, "or a later patch release");
    }

    @ParameterizedTest
    @ValueSource(strings = {"3.3.1", "3.10.0", "4.0.0-SNAPSHOT", "nightly"})
    void aNewerVersionIsOnlyAWarningThatAdvisesNoDowngrade(String version) {
        assertThat(RatisVersion.check(with("ratis-server", version)).orElseThrow())
                .contains("tested only with Apache Ratis 3.3.0", "ratis-server=" + version)
                .containsOnlyOnce("3.3.0");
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
                .hasMessageContaining("needs Apache Ratis 3.3.0, but the class path has an older version");
    }
}
