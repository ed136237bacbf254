package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.reflect.Field;
import java.net.URI;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import javax.tools.Diagnostic;
import javax.tools.DiagnosticCollector;
import javax.tools.JavaCompiler;
import javax.tools.JavaFileManager;
import javax.tools.JavaFileObject;
import javax.tools.SimpleJavaFileObject;
import javax.tools.ToolProvider;

/**
 * Compiles the Java snippets of the documents. A snippet that begins with its imports is a whole file. Every other one
 * becomes the body of a method, and gets imports and the variables in {@link #GIVEN}.
 */
final class Snippets {
    private static final String IMPORTS = """
            import io.filereplication.*;
            import io.filereplication.client.InMemoryFileReplication;
            import io.filereplication.failover.sqlite.*;
            import io.filereplication.manifest.*;
            import io.filereplication.plugin.*;
            import io.filereplication.wire.ClusterSecrets;
            import java.io.EOFException;
            import java.io.IOException;
            import java.io.InputStream;
            import java.io.OutputStream;
            import java.nio.*;
            import java.nio.charset.StandardCharsets;
            import java.nio.file.*;
            import java.time.Duration;
            import java.time.Instant;
            import java.time.format.DateTimeParseException;
            import java.util.*;
            import java.util.function.Predicate;
            import org.apache.ratis.RaftConfigKeys;
            import org.apache.ratis.client.*;
            import org.apache.ratis.conf.*;
            import org.apache.ratis.datastream.SupportedDataStreamType;
            import org.apache.ratis.grpc.GrpcConfigKeys;
            import org.apache.ratis.netty.NettyConfigKeys;
            import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
            import org.apache.ratis.protocol.*;
            import org.apache.ratis.retry.RetryPolicies;
            import org.apache.ratis.server.*;
            import org.apache.ratis.server.storage.RaftStorage;
            import org.apache.ratis.statemachine.StateMachine;
            import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
            import org.apache.ratis.util.TimeDuration;
            """;

    /** Variables that a snippet may use. */
    private static final String GIVEN = """
            UUID GROUP;
            RaftPeer n1, n2, n3, n4;
            RaftPeer peer2;
            RaftPeer peer3;
            Path source;
            RaftPeerId id;
            RaftGroup group;
            RaftProperties properties;
            Parameters parameters;
            StateMachine stateMachine;
            FileReplicationNode node;
            FileReplication files;
            SqliteDatabase db;
            FileReplicationPlugin plugin;
            FileReplicationServer server;
            RaftServer raftServer;
            RaftStorage storage;
            Manifest manifest;
            ByteString entry;
            long index;
            long length;
            String cachedEtag;
            ByteString question;
            Throwable cause;
            OutputStream out;
            InputStream in;
            Map<String, String> settings;
            Map<FilePath, Sha256> indexed;
            """;

    private static final JavaCompiler COMPILER = ToolProvider.getSystemJavaCompiler();
    /** All snippets share the open jars. To open them takes longer than to compile a snippet. */
    private static final JavaFileManager FILES = COMPILER.getStandardFileManager(null, null, null);

    private Snippets() {}

    /** Compiles {@code block} into {@code output}. Returns the errors with their lines in the document. */
    static synchronized List<String> complaints(Documents.Block block, Path output) {
        DiagnosticCollector<JavaFileObject> diagnostics = new DiagnosticCollector<>();
        boolean isFile = block.text().startsWith("import ");
        String before =
                isFile ? "" : IMPORTS + "abstract class Snippet {\n" + GIVEN + "void snippet() throws Exception {\n";
        String after = isFile ? "" : "\n}\n}\n";
        List<String> options =
                List.of("-classpath", System.getProperty("java.class.path"), "-proc:none", "-d", output.toString());
        var _ = COMPILER.getTask(
                        null, FILES, diagnostics, options, null, List.of(new Source(before + block.text() + after)))
                .call();
        long linesBefore = before.lines().count();
        List<String> complaints = new ArrayList<>();
        for (Diagnostic<? extends JavaFileObject> found : diagnostics.getDiagnostics()) {
            if (found.getKind() == Diagnostic.Kind.ERROR) {
                long line = block.line() + found.getLineNumber() - linesBefore;
                complaints.add(block.document().getFileName() + ":" + line + " " + found.getMessage(Locale.ROOT));
            }
        }
        return complaints;
    }

    /**
     * Runs a snippet.
     *
     * @param given values of the variables in {@link #GIVEN}
     * @param results names of the variables whose values at the end are returned
     */
    static List<?> run(Documents.Block block, Map<String, Object> given, List<String> results, Path output)
            throws Exception {
        String text = IMPORTS + "public class Snippet implements java.util.concurrent.Callable<List<?>> {\n" + GIVEN
                + "public List<?> call() throws Exception {\n" + block.text()
                + "return List.of(" + String.join(", ", results) + ");\n}\n}\n";
        Documents.Block file = new Documents.Block(block.document(), block.heading(), block.line(), text);
        assertThat(complaints(file, Files.createDirectories(output))).isEmpty();
        try (URLClassLoader loader =
                new URLClassLoader(new URL[] {output.toUri().toURL()}, Snippets.class.getClassLoader())) {
            Callable<?> snippet =
                    (Callable<?>) loader.loadClass("Snippet").getConstructor().newInstance();
            for (Map.Entry<String, Object> variable : given.entrySet()) {
                Field field = snippet.getClass().getDeclaredField(variable.getKey());
                field.setAccessible(true);
                field.set(snippet, variable.getValue());
            }
            return (List<?>) snippet.call();
        }
    }

    private static final class Source extends SimpleJavaFileObject {
        private final String text;

        Source(String text) {
            super(URI.create("string:///Snippet.java"), Kind.SOURCE);
            this.text = text;
        }

        @Override
        public CharSequence getCharContent(boolean ignoreEncodingErrors) {
            return text;
        }
    }
}
