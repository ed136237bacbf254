package io.filereplication.cluster;

import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.File;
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
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;

/**
 * Runs many commands of the command-line jar in one process, because each start of a JVM takes a second of processor
 * time. {@link Commands} sends them from Java. On Linux, the script {@code java}, which {@link #install} writes, sends
 * those of shell scripts.
 *
 * <p>The server prints its port and a password, which keeps other users of the machine out. A request consists of words
 * that end with NUL: their number, the password, the files for input, output and errors, and the arguments. The
 * response is the exit code.
 */
public final class CommandServer {
    /** A server without commands ends, in case that nobody ends it. */
    private static final int IDLE_MILLIS = 1_200_000;

    private static final String PASSWORD = UUID.randomUUID().toString();

    private final Process process;
    private final int port;
    private final String password;

    private CommandServer(Process process, int port, String password) {
        this.process = process;
        this.port = port;
        this.password = password;
    }

    /** Starts a server for {@code jar}. The command of {@code java} is that program with its options. */
    static CommandServer start(ProcessBuilder java, Path jar, Path log) throws IOException {
        java.command().addAll(List.of("-cp", jar + File.pathSeparator + classes(), CommandServer.class.getName()));
        Process process = java.redirectError(log.toFile()).start();
        String line = process.inputReader().readLine();
        if (line == null || !line.matches("\\d+ \\S+")) {
            process.destroyForcibly();
            throw new IOException("The server of commands has not started: " + line + "\n" + Files.readString(log));
        }
        String[] words = line.split(" ", -1);
        return new CommandServer(process, Integer.parseInt(words[0]), words[1]);
    }

    Process process() {
        return process;
    }

    /** Starts a command without input. The caller closes the connection. */
    Socket send(Path out, Path err, List<String> arguments) throws IOException {
        List<String> words = new ArrayList<>(List.of(password, "/dev/null", out.toString(), err.toString()));
        words.addAll(arguments);
        String request = words.size() + "\0" + String.join("\0", words) + "\0";
        Socket connection = new Socket(InetAddress.getLoopbackAddress(), port);
        connection.getOutputStream().write(request.getBytes(StandardCharsets.UTF_8));
        return connection;
    }

    static Future<Integer> exitCode(Socket connection) {
        FutureTask<Integer> code = new FutureTask<>(() -> Integer.valueOf(
                new String(connection.getInputStream().readAllBytes(), StandardCharsets.UTF_8).strip()));
        new Thread(code, "exit-code").start();
        return code;
    }

    private static Path classes() {
        return Path.of(URI.create(CommandServer.class
                .getProtectionDomain()
                .getCodeSource()
                .getLocation()
                .toString()));
    }

    /** Writes the script into {@code directory} and returns its path. */
    public static Path install(Path directory) throws IOException {
        Path script = directory.resolve("java");
        try (InputStream resource = CommandServer.class.getResourceAsStream("java")) {
            Files.copy(resource, script);
        }
        Files.setPosixFilePermissions(script, PosixFilePermissions.fromString("rwx------"));
        Files.writeString(directory.resolve("classes"), classes().toString());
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
            System.out.println(server.getLocalPort() + " " + PASSWORD);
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
            if (!words[0].equals(PASSWORD)) {
                return;
            }
            int code;
            try (InputStream in = new FileInputStream(words[1]);
                    PrintStream out = appendTo(words[2]);
                    PrintStream err = appendTo(words[3])) {
                code = run(in, out, err, Arrays.copyOfRange(words, 4, words.length));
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
