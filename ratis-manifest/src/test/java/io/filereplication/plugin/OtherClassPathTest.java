package io.filereplication.plugin;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.testing.FreePorts;
import io.filereplication.wire.ClusterSecrets;
import io.filereplication.workaround.PrivateAccess;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Callable;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs one node in a program that has no Micrometer, and a Ratis in which some private methods and a private field have
 * other names.
 */
@Tag("long")
class OtherClassPathTest {
    private static final String GROUP = "b5a1e6e0-0000-4000-8000-000000000001";
    private static final ClassLoader OTHER = new OtherClassPath("io.micrometer.");

    private static List<String> problems;
    private static List<String> log;

    /**
     * Loads this library and Ratis anew. The libraries that Ratis has shaded are shared, because they load native code.
     */
    private static class OtherClassPath extends ClassLoader {
        private final String missing;

        OtherClassPath(String missing) {
            super(OtherClassPathTest.class.getClassLoader());
            this.missing = missing;
        }

        @Override
        protected synchronized Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
            if (name.startsWith(missing)) {
                throw new ClassNotFoundException(name);
            }
            if (!name.matches("(io\\.filereplication|org\\.apache\\.ratis(?!\\.thirdparty))\\..*")) {
                return super.loadClass(name, resolve);
            }
            Class<?> loaded = findLoadedClass(name);
            if (loaded != null) {
                return loaded;
            }
            try (InputStream in = getResourceAsStream(name.replace('.', '/') + ".class")) {
                if (in == null) {
                    throw new ClassNotFoundException(name);
                }
                String code = new String(in.readAllBytes(), ISO_8859_1);
                if (name.startsWith("org.apache.ratis.server.impl.")) {
                    code = code.replace("catchUp", "catchOn")
                            .replace("initialConf", "initialKonf")
                            .replace("shouldTakeSnapshot", "shouldMakeSnapshot")
                            .replace("checkAndUpdateConfiguration", "checkAndChangeConfiguration");
                }
                return defineClass(name, code.getBytes(ISO_8859_1), 0, code.length());
            } catch (IOException e) {
                throw new ClassNotFoundException(name, e);
            }
        }
    }

    /** Puts a file, and returns the problems of the status. */
    public static final class Program implements Callable<List<String>> {
        private final Path directory;
        private final RaftPeer self;
        private final RaftProperties properties = new RaftProperties();

        public Program(Path directory, int raftPort, int streamPort, String untestedVersion) {
            FileReplicationConfigKeys.setUntestedRatisVersion(properties, untestedVersion);
            this.directory = directory;
            self = RaftPeer.newBuilder()
                    .setId("other")
                    .setAddress("127.0.0.1:" + raftPort)
                    .setDataStreamAddress("127.0.0.1:" + streamPort)
                    .build();
        }

        @Override
        public List<String> call() throws Exception {
            try (FileReplicationNode node = FileReplicationNode.newBuilder()
                    .setPeer(self)
                    .setProperties(properties)
                    .setGroup(RaftGroup.valueOf(RaftGroupId.valueOf(UUID.fromString(GROUP)), self))
                    .setStorageRoot(directory.resolve("files"))
                    .setRaftDirectory(directory.resolve("raft"))
                    .setSecrets(ClusterSecrets.of("test", new byte[32]))
                    .build()) {
                node.start();
                node.files().put(FilePath.of("a"), Files.writeString(directory.resolve("a"), "a"), Attributes.NONE);
                assertThat(node.plugin().prometheusMetrics()).contains("file_replication_missing{");
                return node.group().members().here().problems();
            }
        }
    }

    private static List<String> runProgram(ClassLoader loader, Path directory) throws Exception {
        return runProgram(loader, directory, "");
    }

    @SuppressWarnings("unchecked")
    private static List<String> runProgram(ClassLoader loader, Path directory, String untestedVersion)
            throws Exception {
        // Ratis finds its server through the context class loader.
        ClassLoader before = Thread.currentThread().getContextClassLoader();
        Thread.currentThread().setContextClassLoader(loader);
        try {
            return ((Callable<List<String>>) loader.loadClass(Program.class.getName())
                            .getConstructor(Path.class, int.class, int.class, String.class)
                            .newInstance(directory, FreePorts.next(), FreePorts.next(), untestedVersion))
                    .call();
        } finally {
            Thread.currentThread().setContextClassLoader(before);
        }
    }

    @BeforeAll
    static void run(@TempDir Path directory) throws Exception {
        ByteArrayOutputStream written = new ByteArrayOutputStream();
        PrintStream standardError = System.err;
        System.setErr(new PrintStream(written, true, UTF_8));
        try {
            problems = runProgram(OTHER, directory);
        } finally {
            System.setErr(standardError);
            standardError.print(written.toString(UTF_8));
        }
        log = written.toString(UTF_8).lines().toList();
    }

    /** The group has no listener, so the first of these workarounds was never used. */
    @Test
    void eachWorkaroundThatLacksAMemberIsInTheStatusAndOnceInTheLog() {
        assertThat(problems)
                .filteredOn(problem -> problem.startsWith("A workaround for Ratis is off"))
                .satisfiesExactly(
                        first -> assertThat(first)
                                .contains("FollowerInfoImpl.catchUp", "no member can be added", "restart the leader")
                                .contains("Use Ratis 3.3.1"),
                        second -> assertThat(second)
                                .contains("ConfigurationManager.initialConf", "setDataStreamAddresses"),
                        third -> assertThat(third)
                                .contains("StateMachineUpdater.shouldTakeSnapshot", "after each log entry"),
                        fourth -> assertThat(fourth)
                                .contains("LeaderStateImpl.checkAndUpdateConfiguration", "has removed itself"))
                .allSatisfy(problem -> assertThat(log)
                        .filteredOn(line -> line.endsWith(problem + " [workaround_off]"))
                        .singleElement()
                        .asString()
                        .contains("WARN"));
    }

    @Test
    void withoutBouncyCastleTheBuildNamesTheJar(@TempDir Path directory) {
        assertThatIllegalStateException()
                .isThrownBy(() -> runProgram(new OtherClassPath("org.bouncycastle."), directory))
                .withMessageContainingAll("bcprov-jdk18on", "bc-fips");
    }

    @Test
    void withoutAnImplementationOfRatisMetricsTheBuildNamesTheDependency(@TempDir Path directory) {
        ClassLoader loader = new OtherClassPath("org.apache.ratis.metrics.impl.");

        // Java throws another error once the initialization of a class has failed.
        for (int attempt = 0; attempt < 2; attempt++) {
            assertThatIllegalStateException()
                    .isThrownBy(() -> runProgram(loader, directory))
                    .withMessageContaining("org.apache.ratis:ratis-metrics-default");
        }
    }

    @Test
    void anUntestedRatisRunsOnlyIfTheSettingNamesItsVersion(@TempDir Path directory) throws Exception {
        ClassLoader loader = new OtherClassPath("io.micrometer.") {
            @Override
            public InputStream getResourceAsStream(String name) {
                return name.endsWith("/pom.properties")
                        ? new ByteArrayInputStream("version=3.4.0".getBytes(UTF_8))
                        : super.getResourceAsStream(name);
            }
        };

        assertThatIllegalStateException()
                .isThrownBy(() -> runProgram(loader, directory))
                .withMessageEndingWith("set " + FileReplicationConfigKeys.UNTESTED_RATIS_VERSION_KEY + " to 3.4.0");
        assertThat(directory).isEmptyDirectory();

        runProgram(loader, directory, "3.4.0");
        assertThat(directory.resolve("files/a")).hasContent("a");
    }

    @Test
    void ourOwnRatisHasEveryMember() {
        assertThat(PrivateAccess.problems()).isEmpty();
    }

    @Test
    void theLogHasTheWholeIdOfTheGroup() {
        assertThat(log).anyMatch(line -> line.endsWith("other@group-000000000001: the group's id is " + GROUP));
    }

    /** Spring does this with the class of each bean. It resolves every type in a signature, also of private members. */
    @Test
    void aFrameworkCanIntrospectTheClassesWithoutMicrometer() throws Exception {
        for (Class<?> bean : List.of(FileReplicationPlugin.class, FileReplicationNode.class, ReplicatedGroup.class)) {
            Class<?> loaded = OTHER.loadClass(bean.getName());
            assertThat(List.of(
                            loaded.getDeclaredMethods(), loaded.getDeclaredFields(), loaded.getDeclaredConstructors()))
                    .allSatisfy(members -> assertThat(members).isNotEmpty());
        }
    }
}
