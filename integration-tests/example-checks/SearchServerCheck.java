package example.search;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.plugin.FileReplicationPlugin;
import io.filereplication.wire.ClusterSecrets;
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
import java.security.SecureRandom;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.util.TimeDuration;

/**
 * Sends the mistakes of clients to a search server, and removes a member. .ci/example adds this class to its copy of
 * the example.
 */
public final class SearchServerCheck {
    /** Shorter than the time after which the server disconnects a slow client. */
    private static final Duration TIMEOUT = Duration.ofSeconds(50);

    private final HttpClient client = HttpClient.newHttpClient();
    private final List<Socket> slowClients = new ArrayList<>();
    private final String secret = "k1:" + HexFormat.of().formatHex(new SecureRandom().generateSeed(32));
    private final Set<Integer> ports = new HashSet<>();
    private final Member n1 = new Member("n1");
    private final Member n2 = new Member("n2");

    private SearchServerCheck() throws IOException {}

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
        n1.start();
        n2.start();
        awaitReadiness(n1, "200 ready");
        mistakesOfClientsAreRejected();
        aRemovedMemberIsNotReady();
    }

    private void mistakesOfClientsAreRejected() throws Exception {
        for (int i = 0; i < 20; i++) {
            slowClients.add(new Socket(InetAddress.getLoopbackAddress(), n1.httpPort));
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

    private void aRemovedMemberIsNotReady() throws Exception {
        awaitReadiness(n2, "200 ready");
        try (RaftClient admin = RaftClient.newBuilder()
                .setRaftGroup(RaftGroup.valueOf(SearchServer.GROUP, n1.peer(), n2.peer()))
                .setProperties(new RaftProperties())
                .setParameters(
                        FileReplicationPlugin.tlsParameters(ClusterSecrets.fromFile(n1.home.resolve("secret")), ""))
                .setRetryPolicy(RetryPolicies.retryUpToMaximumCountWithFixedSleep(120, TimeDuration.ONE_SECOND))
                .build()) {
            RaftClientReply reply = admin.admin().setConfiguration(List.of(n1.peer()));
            if (!reply.isSuccess()) {
                throw new AssertionError("n2 was not removed: " + reply);
            }
        }
        awaitReadiness(n2, "503 not ready");
        awaitReadiness(n1, "200 ready");
    }

    private void awaitReadiness(Member member, String expected) throws Exception {
        Instant deadline = Instant.now().plus(Duration.ofMinutes(3));
        String actual;
        while (!(actual = send(member, "GET", "", new byte[0])).equals(expected)) {
            if (Instant.now().isAfter(deadline)) {
                throw new AssertionError("Expected " + expected + " from " + member.id + ", but got " + actual);
            }
            Thread.sleep(200);
        }
    }

    private int freePort() throws IOException {
        try (ServerSocket socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            return ports.add(socket.getLocalPort()) ? socket.getLocalPort() : freePort();
        }
    }

    private void expect(String pattern, String method, String name, byte[] body) throws Exception {
        String actual = send(n1, method, name, body);
        if (!actual.matches(pattern)) {
            throw new AssertionError("Expected " + pattern + ", but got " + actual);
        }
    }

    private String send(Member member, String method, String name, byte[] body) throws Exception {
        HttpRequest request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + member.httpPort + "/" + name))
                .method(method, BodyPublishers.ofByteArray(body))
                .timeout(TIMEOUT)
                .build();
        HttpResponse<String> response = client.send(request, BodyHandlers.ofString());
        return response.statusCode() + " " + response.body().strip();
    }

    /** A server in this process. */
    private final class Member {
        final String id;
        final Path home = Files.createTempDirectory(Path.of("target"), "server");
        final int httpPort = freePort();
        final int dataPort = freePort();
        final String address = "127.0.0.1:" + freePort();

        Member(String id) throws IOException {
            this.id = id;
        }

        RaftPeer peer() {
            return RaftPeer.newBuilder().setId(id).setAddress(address).build();
        }

        void start() throws Exception {
            Path file = Files.writeString(home.resolve("secret"), secret);
            Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
            SearchServer.main(new String[] {
                id, home.toString(), "" + httpPort, "" + dataPort, "n1=" + n1.address, "n2=" + n2.address
            });
        }
    }
}
