package io.filereplication.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.lang.reflect.Constructor;
import java.lang.reflect.Method;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** Runs the commands of {@code fr} in this JVM. Uses reflection, because only the command-line jar has them. */
public final class Fr {
    private static final ClassLoader COMMANDS = commands();

    private Fr() {}

    public record Said(int code, String out, String err) {}

    /**
     * The library comes from the class path, and the packages of the commands always from the jar, which also has their
     * dependencies.
     */
    private static ClassLoader commands() {
        ClassLoader library = new ClassLoader(Fr.class.getClassLoader()) {
            @Override
            protected Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
                if (name.startsWith("io.filereplication.cli.") || name.startsWith("io.filereplication.node.")) {
                    throw new ClassNotFoundException(name);
                }
                return super.loadClass(name, resolve);
            }
        };
        try (DirectoryStream<Path> jars = Files.newDirectoryStream(Path.of("../ratis-manifest/target"), "*-cli.jar")) {
            return new URLClassLoader(new URL[] {jars.iterator().next().toUri().toURL()}, library);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static Class<?> type(String name) throws ClassNotFoundException {
        return COMMANDS.loadClass("io.filereplication." + name);
    }

    public static Said run(List<String> arguments) throws ReflectiveOperationException {
        Class<?> streams = type("cli.console.Streams");
        Constructor<?> made =
                streams.getDeclaredConstructor(InputStream.class, PrintStream.class, PrintStream.class, boolean.class);
        made.setAccessible(true);
        Method run = type("cli.Main").getDeclaredMethod("run", streams, String[].class);
        run.setAccessible(true);
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        ByteArrayOutputStream err = new ByteArrayOutputStream();
        Object opened = made.newInstance(
                InputStream.nullInputStream(),
                new PrintStream(out, true, UTF_8),
                new PrintStream(err, true, UTF_8),
                false);
        int code = (int) run.invoke(null, opened, arguments.toArray(String[]::new));
        return new Said(code, out.toString(UTF_8), err.toString(UTF_8));
    }
}
