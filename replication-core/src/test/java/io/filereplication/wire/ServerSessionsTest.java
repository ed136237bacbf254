package io.filereplication.wire;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.NodeId;
import io.filereplication.wire.ServerSessions.HeardHellos;
import io.filereplication.wire.WireException.Kind;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ServerSessionsTest {
    private final Wired wired = new Wired();

    @Test
    void theAlgorithmsLoadWithoutCredentials() {
        assertThatCode(ServerSessions::loadAlgorithms).doesNotThrowAnyException();
    }

    /** The number of unproven sessions is limited, and they never replace a proven one. */
    @Test
    void aFloodOfHellosDoesNotEvictAProvenSession() throws WireException {
        ClientSession proven = wired.connect();
        wired.server.open(Wired.request(proven));
        for (int node = 0; node < 40; node++) {
            Credentials claimed = Wired.credentials(NodeId.of("m" + node));
            for (int i = 0; i < 20; i++) {
                wired.server.handleHello(wired.hello(claimed).hello());
                assertThat(wired.server.unproven()).isLessThanOrEqualTo(ServerSessions.MAX_UNPROVEN);
            }
        }
        assertThat(wired.server.unproven()).isEqualTo(ServerSessions.MAX_UNPROVEN);
        assertThat(ProvenSessions.of(wired.server)).isEqualTo(1);
        wired.server.open(Wired.request(proven));
    }

    @Test
    void oneClaimedNodeHasSixteenUnprovenSessionsAtMost() throws WireException {
        ClientHandshake handshake = wired.hello(Wired.credentials(NodeId.of("m1")));
        ClientSession other =
                handshake.complete(wired.server.handleHello(handshake.hello()).response());
        List<ClientSession> sessions = new ArrayList<>();
        for (int i = 0; i < ServerSessions.MAX_UNPROVEN_PER_NODE; i++) {
            sessions.add(wired.connect());
        }
        assertThatThrownBy(wired::connect).is(Wired.ofKind(Kind.TOO_MANY_SESSIONS));
        assertThat(wired.server.handleHello(wired.hello().hello()).opensSession())
                .isFalse();
        wired.pass(6);
        sessions.add(wired.connect());

        assertThat(wired.server.unproven()).isEqualTo(ServerSessions.MAX_UNPROVEN_PER_NODE + 1);
        assertThatThrownBy(() -> wired.server.open(Wired.request(sessions.get(0))))
                .as("the oldest session was replaced")
                .is(Wired.ofKind(Kind.FORGED));
        wired.server.open(Wired.request(sessions.get(ServerSessions.MAX_UNPROVEN_PER_NODE)));
        wired.server.open(Wired.request(other));
    }

    /** Recorded hellos, also those of an earlier process, cannot end a handshake in progress. */
    @Test
    void replayedHellosDoNotEvictAHandshakeInProgress() throws WireException {
        List<ByteBuffer> recorded = new ArrayList<>();
        for (int i = 0; i < 100; i++) {
            recorded.add(wired.hello().hello());
        }
        ClientHandshake handshake = wired.hello();
        ByteBuffer answer = wired.server.handleHello(handshake.hello()).response();
        for (ByteBuffer hello : recorded) {
            wired.server.handleHello(hello);
        }
        assertThat(wired.server.unproven()).isEqualTo(ServerSessions.MAX_UNPROVEN_PER_NODE);
        wired.server.open(Wired.request(handshake.complete(answer)));
        assertThat(ProvenSessions.of(wired.server)).isEqualTo(1);
    }

    /** Each recorded hello works once, so sixteen of them block new sessions for a few seconds at most. */
    @Test
    void aRecordedHelloOpensOneSessionAtMost() throws WireException {
        List<ByteBuffer> recorded = new ArrayList<>();
        for (int i = 0; i < ServerSessions.MAX_UNPROVEN_PER_NODE; i++) {
            recorded.add(wired.hello().hello());
            wired.server.handleHello(recorded.get(i));
        }
        wired.pass(31);
        for (ByteBuffer hello : recorded) {
            assertThatThrownBy(() -> wired.server.handleHello(hello))
                    .is(Wired.ofKind(Kind.FORGED))
                    .isInstanceOfSatisfying(
                            WireException.class,
                            e -> assertThat(e.proofFailure()).isEqualTo(ProofFailure.REPEATED_HELLO));
        }
        assertThat(wired.server.unproven()).isZero();
        wired.server.open(Wired.request(wired.connect()));
    }

    @Test
    void rememberedHellosAreBounded() {
        HeardHellos heard = new HeardHellos();
        for (int i = 0; i <= HeardHellos.MAX_REMEMBERED; i++) {
            heard.add(nonce(i));
        }
        assertThat(heard.contains(nonce(0))).as("the oldest is remembered").isFalse();
        assertThat(heard.contains(nonce(1))).isTrue();
        assertThat(heard.contains(nonce(HeardHellos.MAX_REMEMBERED))).isTrue();
    }

    private static byte[] nonce(long number) {
        return ByteBuffer.allocate(Protocol.NONCE_BYTES).putLong(number).array();
    }

    @Test
    void provenSessionsAreBoundedAndTheLeastRecentlyUsedIsEvicted() throws WireException {
        List<ClientSession> sessions = new ArrayList<>();
        for (int i = 0; i <= ServerSessions.MAX_PROVEN_PER_NODE; i++) {
            wired.pass(1);
            sessions.add(wired.connect());
            wired.server.open(Wired.request(sessions.get(i)));
            wired.server.open(Wired.request(sessions.get(0)));
        }
        assertThat(ProvenSessions.of(wired.server)).isEqualTo(ServerSessions.MAX_PROVEN_PER_NODE);
        assertThatThrownBy(() -> wired.server.open(Wired.request(sessions.get(1))))
                .is(Wired.ofKind(Kind.FORGED));
        wired.server.open(Wired.request(sessions.get(0)));
    }

    /**
     * A stranger who knows the secret can claim any name. Its sessions are few, expire soon, and take no place of a
     * member's session.
     */
    @Test
    void theSessionOfANonMemberStaysUnprovenAndExpires() throws WireException {
        ClientSession members = wired.connect();
        wired.server.open(Wired.request(members));
        ClientHandshake handshake = wired.hello(Wired.credentials(NodeId.of("stranger")));
        ClientSession strangers =
                handshake.complete(wired.server.handleHello(handshake.hello()).response());
        wired.server.open(Wired.request(strangers));
        assertThat(wired.server.open(Wired.request(strangers)).client()).isEqualTo(NodeId.of("stranger"));
        assertThat(List.of(ProvenSessions.of(wired.server), wired.server.unproven()))
                .containsExactly(1, 1);

        wired.pass(31);
        assertThat(List.of(ProvenSessions.of(wired.server), wired.server.unproven()))
                .containsExactly(1, 0);
        assertThatThrownBy(() -> wired.server.open(Wired.request(strangers))).is(Wired.ofKind(Kind.FORGED));
        wired.server.open(Wired.request(members));
    }

    @Test
    void aSessionBecomesProvenWithItsFirstRequestAsAMember() throws WireException {
        NodeId joining = NodeId.of("joining");
        ClientHandshake handshake = wired.hello(Wired.credentials(joining));
        ClientSession session =
                handshake.complete(wired.server.handleHello(handshake.hello()).response());
        wired.server.open(Wired.request(session));
        wired.members.add(joining);
        wired.server.open(Wired.request(session));
        assertThat(wired.server.provenByNode()).containsExactly(Map.entry(joining, 1));
        wired.pass(31);
        wired.server.open(Wired.request(session));
    }

    /**
     * The session of a removed member becomes a short one. While the list of members is empty, sessions stay as they
     * are.
     */
    @Test
    void theSessionOfARemovedMemberBecomesUnprovenAndExpires() throws WireException {
        ClientSession session = wired.connect();
        wired.server.open(Wired.request(session));
        wired.pass(600);
        wired.members.clear();
        wired.server.open(Wired.request(session));
        assertThat(List.of(ProvenSessions.of(wired.server), wired.server.unproven()))
                .containsExactly(1, 0);

        wired.members.add(Wired.SERVER);
        wired.server.open(Wired.request(session));
        assertThat(List.of(ProvenSessions.of(wired.server), wired.server.unproven()))
                .containsExactly(0, 1);
        wired.pass(20);
        wired.server.open(Wired.request(session));
        wired.pass(11);
        assertThatThrownBy(() -> wired.server.open(Wired.request(session))).is(Wired.ofKind(Kind.FORGED));
        assertThat(List.of(ProvenSessions.of(wired.server), wired.server.unproven()))
                .containsExactly(0, 0);
    }

    /** The session of a removed member replaces no unproven session. */
    @Test
    void theSessionOfARemovedMemberEndsImmediatelyAtTheLimitOfUnprovenSessions() throws WireException {
        ClientSession session = wired.connect();
        wired.server.open(Wired.request(session));
        for (int i = 0; i < ServerSessions.MAX_UNPROVEN_PER_NODE; i++) {
            wired.connect();
        }
        wired.members.remove(Wired.CLIENT);
        wired.server.open(Wired.request(session));
        assertThat(List.of(ProvenSessions.of(wired.server), wired.server.unproven()))
                .containsExactly(0, ServerSessions.MAX_UNPROVEN_PER_NODE);
        assertThatThrownBy(() -> wired.server.open(Wired.request(session))).is(Wired.ofKind(Kind.FORGED));
    }

    @Test
    void aSessionDoesNotSurviveAServerRestart() throws WireException {
        ClientSession session = wired.connect();
        wired.server.open(Wired.request(session));
        wired.server = wired.newServer();

        assertThatThrownBy(() -> wired.server.open(Wired.request(session))).is(Wired.ofKind(Kind.FORGED));
        assertThat(ProvenSessions.of(wired.server)).isZero();
    }

    @Test
    void provenAndUnprovenSessionsExpire() throws WireException {
        ClientSession unproven = wired.connect();
        ClientSession proven = wired.connect();
        wired.server.open(Wired.request(proven));
        wired.pass(31);
        assertThatThrownBy(() -> wired.server.open(Wired.request(unproven))).is(Wired.ofKind(Kind.FORGED));
        wired.server.open(Wired.request(proven));
        wired.pass(3_600);
        assertThatThrownBy(() -> wired.server.open(Wired.request(proven))).is(Wired.ofKind(Kind.FORGED));
        assertThat(wired.server.unproven() + ProvenSessions.of(wired.server)).isZero();
    }

    /** Secrets rotate without downtime. The removal of a secret ends its sessions. */
    @Test
    void aSecretRotatesWithoutDowntime(@TempDir Path dir) throws Exception {
        Path file = dir.resolve("secrets");
        String old = "old:" + "ab".repeat(32);
        String fresh = "new:" + "cd".repeat(32);
        write(file, old);
        ClusterSecrets secrets = ClusterSecrets.fromFile(file, wired.now::get);
        Credentials serverSide = new Credentials(secrets, Wired.CLUSTER, Wired.GROUP, Wired.SERVER);
        ServerSessions server = new ServerSessions(serverSide, () -> wired.members, wired.now::get, wired.random);
        ClientSession ofOld = open(server, old);

        write(file, old + "\n" + fresh);
        wired.pass(2);
        ClientSession ofNew = open(server, fresh);
        server.open(Wired.request(ofOld));

        write(file, fresh);
        wired.pass(2);
        assertThatThrownBy(() -> server.open(Wired.request(ofOld))).is(Wired.ofKind(Kind.FORGED));
        assertThatThrownBy(() -> open(server, old)).is(Wired.ofKind(Kind.FORGED));
        server.open(Wired.request(ofNew));
        assertThat(ProvenSessions.of(server)).isEqualTo(1);
    }

    private ClientSession open(ServerSessions server, String secret) throws Exception {
        Credentials credentials =
                new Credentials(ClusterSecrets.ofText(secret, "a test"), Wired.CLUSTER, Wired.GROUP, Wired.CLIENT);
        ClientHandshake handshake = wired.hello(credentials);
        ClientSession session =
                handshake.complete(server.handleHello(handshake.hello()).response());
        server.open(Wired.request(session));
        return session;
    }

    private static void write(Path file, String text) throws Exception {
        Path other = file.resolveSibling("next");
        Files.writeString(other, text);
        Files.setPosixFilePermissions(other, PosixFilePermissions.fromString("rw-------"));
        Files.move(other, file, StandardCopyOption.REPLACE_EXISTING);
    }

    @Test
    void theMessageKindIsReadWithoutAuthentication() {
        assertThat(ServerSessions.kindOf(wired.hello().hello())).isEqualTo(MessageKind.HELLO);
        assertThat(ServerSessions.kindOf(Unproven.message())).isEqualTo(MessageKind.UNPROVEN);
        assertThat(ServerSessions.kindOf(ByteBuffer.allocate(0))).isNull();
        assertThat(ServerSessions.kindOf(ByteBuffer.allocate(100))).isNull();
    }

    @Test
    void aHelloThatIsReplayedAfterARestartGetsANewServerNonce() throws WireException {
        ByteBuffer hello = wired.hello().hello();
        int nonceOffset = 8;

        ByteBuffer first = wired.server.handleHello(hello.duplicate()).response();
        ByteBuffer second = wired.newServer().handleHello(hello.duplicate()).response();

        assertThat(second.slice(nonceOffset, Protocol.NONCE_BYTES))
                .isNotEqualTo(first.slice(nonceOffset, Protocol.NONCE_BYTES));
    }
}
