package io.filereplication.cluster;

import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.lang.reflect.Constructor;
import java.lang.reflect.Method;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Arrays;
import java.util.stream.Stream;

/**
 * Runs many commands of the command-line jar in one process, because each start of a JVM takes a second of processor time. The script
 * {@code java}, which {@link #install} writes, sends the commands. They get the script's input, output, arguments and working directory.
 */
public final class CommandServer {
    /** A server without commands ends, in case that nobody ends it. */
    private static final int IDLE_MILLIS = 1_200_000;

    private CommandServer() {}

    /** Writes the script into {@code directory} and returns its path. */
    public static Path install(Path directory) throws IOException {
        Path script = directory.resolve("java");
        try (InputStream resource = CommandServer.class.getResourceAsStream("java")) {
            Files.copy(resource, script);
        }
        Files.setPosixFilePermissions(script, PosixFilePermissions.fromString("rwx------"));
        String classes = CommandServer.class
                .getProtectionDomain()
                .getCodeSource()
                .getLocation()
                .getPath();
        Files.writeString(directory.resolve("classes"), classes);
        Files.writeString(directory.resolve("real-java"), Jvm.java().toString());
        return script;
    }

    /** Ends the servers that the script in {@code directory} has started. */
    public static void endAll(Path directory) throws IOException {
        try (Stream<Path> files = Files.list(directory)) {
            for (Path pid :
                    files.filter(file -> file.toString().endsWith(".pid")).toList()) {
                ProcessHandle.of(Long.parseLong(Files.readString(pid).strip()))
                        .ifPresent(ProcessHandle::destroyForcibly);
            }
        }
    }

    public static void main(String[] unused) throws IOException {
        System.setProperty("org.slf4j.simpleLogger.defaultLogLevel", "off");
        try (ServerSocket server = new ServerSocket(0, 50, InetAddress.getLoopbackAddress())) {
            server.setSoTimeout(IDLE_MILLIS);
            System.out.println(server.getLocalPort());
            while (true) {
                Socket connection = server.accept();
                new Thread(() -> serve(connection)).start();
            }
        }
    }

    private static void serve(Socket connection) {
        try (connection) {
            InputStream request = new BufferedInputStream(connection.getInputStream());
            String[] words = new String[Integer.parseInt(word(request))];
            for (int i = 0; i < words.length; i++) {
                words[i] = word(request);
            }
            int code;
            try (InputStream in = new FileInputStream(words[0]);
                    PrintStream out = appendTo(words[1]);
                    PrintStream err = appendTo(words[2])) {
                code = run(in, out, err, Arrays.copyOfRange(words, 3, words.length));
            }
            connection.getOutputStream().write((code + "\n").getBytes(StandardCharsets.UTF_8));
        } catch (IOException e) {
            // The script ends with 1, because it gets no exit code.
            throw new UncheckedIOException(e);
        }
    }

    /** The library that these tests are compiled with has no commands: only the command-line jar has them. */
    private static int run(InputStream in, PrintStream out, PrintStream err, String... arguments) {
        try {
            // Found by its name alone, because Streams is in another package in released jars.
            Method run = Arrays.stream(
                            Class.forName("io.filereplication.cli.Main").getDeclaredMethods())
                    .filter(method -> method.getName().equals("run"))
                    .findAny()
                    .orElseThrow(NoSuchMethodException::new);
            Class<?> streams = run.getParameterTypes()[0];
            Constructor<?> made = streams.getDeclaredConstructor(
                    InputStream.class, PrintStream.class, PrintStream.class, boolean.class);
            made.setAccessible(true);
            run.setAccessible(true);
            return (int) run.invoke(null, made.newInstance(in, out, err, false), arguments);
        } catch (ReflectiveOperationException e) {
            throw new LinkageError("The command-line jar has no Main.run with Streams", e);
        }
    }

    /** Several commands may write to one file. */
    private static PrintStream appendTo(String file) throws IOException {
        return new PrintStream(new FileOutputStream(file, true), true, StandardCharsets.UTF_8);
    }

    /** Reads to the next NUL. */
    private static String word(InputStream in) throws IOException {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        for (int next = in.read(); next > 0; next = in.read()) {
            bytes.write(next);
        }
        return bytes.toString(StandardCharsets.UTF_8);
    }
}
