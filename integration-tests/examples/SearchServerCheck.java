package example.search;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/** Sends the mistakes of clients to one search server. .ci/example adds this class to its copy of the example. */
public final class SearchServerCheck {
    /** Shorter than the time after which the server disconnects a slow client. */
    private static final Duration TIMEOUT = Duration.ofSeconds(50);

    private final HttpClient client = HttpClient.newHttpClient();
    private final List<Socket> slowClients = new ArrayList<>();
    private int port;

    private SearchServerCheck() {}

    public static void main(String[] args) {
        try {
            new SearchServerCheck().run();
        } catch (Exception | AssertionError e) {
            e.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }

    private void run() throws Exception {
        start();
        for (int i = 0; i < 20; i++) {
            slowClients.add(new Socket(InetAddress.getLoopbackAddress(), port));
            slowClients.get(i).getOutputStream().write(new byte[] {22, 3, 1}); // the start of a TLS handshake
        }
        expect("200 indexed", "PUT", "first", "An e-mail from the Café".getBytes(UTF_8));
        expect("200 first", "GET", "E-Mail", new byte[0]);
        expect("200 first", "GET", "caf%C3%A9%20from", new byte[0]);
        expect("200 ", "GET", "from%20elsewhere", new byte[0]);
        expect("200 ", "GET", "-", new byte[0]);
        expect("400 .*UTF-8", "PUT", "latin", "Café".getBytes(ISO_8859_1));
        expect("400 .*1000 characters", "PUT", "", new byte[1]);
        expect("400 .*1000 characters", "PUT", "a".repeat(40_000), new byte[1]);
        expect("413 .*", "PUT", "large", new byte[32 << 20]);
    }

    private void start() throws Exception {
        Path home = Files.createTempDirectory(Path.of("target"), "server");
        Path secret = Files.writeString(home.resolve("secret"), UUID.randomUUID() + "-" + UUID.randomUUID());
        Files.setPosixFilePermissions(secret, PosixFilePermissions.fromString("rw-------"));
        String arguments;
        try (ServerSocket http = freePort();
                ServerSocket data = freePort();
                ServerSocket raft = freePort()) {
            port = http.getLocalPort();
            arguments = "n1 %s %d %d n1=127.0.0.1:%d".formatted(home, port, data.getLocalPort(), raft.getLocalPort());
        }
        SearchServer.main(arguments.split(" "));
    }

    private static ServerSocket freePort() throws IOException {
        return new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
    }

    private void expect(String pattern, String method, String name, byte[] body) throws Exception {
        HttpRequest request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + port + "/" + name))
                .method(method, BodyPublishers.ofByteArray(body))
                .timeout(TIMEOUT)
                .build();
        HttpResponse<String> response = client.send(request, BodyHandlers.ofString());
        String actual = response.statusCode() + " " + response.body().strip();
        if (!actual.matches(pattern)) {
            throw new AssertionError("Expected " + pattern + ", but got " + actual);
        }
    }
}
