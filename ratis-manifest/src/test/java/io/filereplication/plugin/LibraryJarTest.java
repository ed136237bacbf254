package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.testing.FreePorts;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.PathMatcher;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.regex.Pattern;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The library's jar has the server side of the control socket, at no cost for a program that does not use it. */
@Tag("slow")
class LibraryJarTest {
    private static final Path CLASSES = Path.of("target", "classes");
    private static final String OF_THE_SOCKET = "io.filereplication.node.";

    private final List<PathMatcher> excluded = Pattern.compile("<exclude>(io/filereplication/[^<]+)</exclude>")
            .matcher(Files.readString(Path.of("pom.xml")))
            .results()
            .map(found -> FileSystems.getDefault().getPathMatcher("glob:" + found.group(1)))
            .toList();

    LibraryJarTest() throws IOException {}

    private boolean isExcluded(String className) {
        return excluded.stream().anyMatch(each -> each.matches(Path.of(className.replace('.', '/') + ".class")));
    }

    /** {@code EmbeddersDependenciesTest} checks the libraries that Maven gives to a program. */
    @Test
    void theControlSocketNeedsOnlyTheJarAndItsFormerDependencies() {
        List<JavaClass> inJar = new ClassFileImporter()
                .importPath(CLASSES.resolve("io/filereplication/node")).stream()
                        .filter(each -> !isExcluded(each.getName()))
                        .toList();

        assertThat(inJar).extracting(JavaClass::getSimpleName).contains("ControlServer", "BackupWriter");
        assertThat(inJar.stream()
                        .flatMap(each -> each.getDirectDependenciesFromSelf().stream())
                        .map(use -> use.getTargetClass().getBaseComponentType())
                        .filter(used -> !used.isPrimitive())
                        .map(JavaClass::getName)
                        .distinct())
                .noneMatch(this::isExcluded)
                .allMatch(name -> name.matches(
                        "(java|jdk\\.net|io\\.filereplication|org\\.apache\\.ratis|org\\.slf4j|org\\.jspecify)\\..*"));
    }

    /** Loads this library anew, without the classes that the jar lacks, and records their names. */
    private final class Jar extends ClassLoader {
        final Set<String> loaded = ConcurrentHashMap.newKeySet();

        Jar() {
            super(LibraryJarTest.class.getClassLoader());
        }

        @Override
        protected synchronized Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
            if (!name.startsWith("io.filereplication.")) {
                return super.loadClass(name, resolve);
            }
            Class<?> known = findLoadedClass(name);
            if (known != null) {
                return known;
            }
            loaded.add(name);
            try (InputStream in = isExcluded(name) ? null : getResourceAsStream(name.replace('.', '/') + ".class")) {
                if (in == null) {
                    throw new ClassNotFoundException(name);
                }
                byte[] code = in.readAllBytes();
                return defineClass(name, code, 0, code.length);
            } catch (IOException e) {
                throw new ClassNotFoundException(name, e);
            }
        }
    }

    /** Puts a file, runs the given step, and returns true if it can then open the control socket. */
    public static final class Program implements Function<Runnable, Boolean> {
        private final Path directory;
        private final RaftPeer self;

        public Program(Path directory, int raftPort, int streamPort) {
            this.directory = directory;
            self = RaftPeer.newBuilder()
                    .setId("jar")
                    .setAddress("127.0.0.1:" + raftPort)
                    .setDataStreamAddress("127.0.0.1:" + streamPort)
                    .build();
        }

        @Override
        public Boolean apply(Runnable beforeSocket) {
            try (FileReplicationNode node = FileReplicationNode.newBuilder()
                    .setPeer(self)
                    .setGroup(RaftGroup.valueOf(RaftGroupId.randomId(), self))
                    .setStorageRoot(directory.resolve("files"))
                    .setRaftDirectory(directory.resolve("raft"))
                    .setSecrets(ClusterSecrets.of("test", new byte[32]))
                    .build()) {
                node.start();
                node.files().put(FilePath.of("a"), Files.writeString(directory.resolve("a"), "a"), Attributes.NONE);
                beforeSocket.run();
                return node.group().openControlSocket(directory);
            } catch (Exception e) {
                throw new AssertionError(e);
            }
        }
    }

    @Test
    @SuppressWarnings("unchecked")
    void noClassOfTheControlSocketIsLoadedBeforeItIsOpened(@TempDir Path directory) throws Exception {
        Jar jar = new Jar();
        var program = (Function<Runnable, Boolean>) jar.loadClass(Program.class.getName())
                .getConstructor(Path.class, int.class, int.class)
                .newInstance(directory, FreePorts.next(), FreePorts.next());

        boolean isOpened =
                program.apply(() -> assertThat(jar.loaded).noneMatch(name -> name.startsWith(OF_THE_SOCKET)));

        assertThat(isOpened).isTrue();
        assertThat(jar.loaded).anyMatch(name -> name.startsWith(OF_THE_SOCKET));
    }
}
