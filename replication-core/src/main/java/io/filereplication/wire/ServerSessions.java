package io.filereplication.wire;

import io.filereplication.GroupId;
import io.filereplication.Membership;
import io.filereplication.NodeId;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;
import javax.crypto.spec.SecretKeySpec;
import org.jspecify.annotations.Nullable;

/**
 * The table of sessions that peers have opened with this node. Sessions exist in memory only and end with the process.
 *
 * <p>A session is <i>proven</i> after the first valid request of a member. Unproven sessions are few and short-lived.
 * They never evict a proven session, nor an unproven one whose handshake may still be in progress. If the table is
 * full, the hello response says so.
 *
 * <p>A hello without a valid tag stores nothing. A hello opens at most one session while it is remembered, so that a
 * recorded hello is useless to an attacker.
 *
 * <p>Thread-safe; nothing blocks. No MAC is computed while the lock is held.
 */
public final class ServerSessions {
    /** Maximum number of unproven sessions. */
    public static final int MAX_UNPROVEN = 256;
    /** Maximum number of unproven sessions for one claimed node name. */
    public static final int MAX_UNPROVEN_PER_NODE = 16;
    /** Maximum number of proven sessions. A new session evicts the one that was idle longest. */
    public static final int MAX_PROVEN = 1_024;
    /** Maximum number of proven sessions of one node. */
    public static final int MAX_PROVEN_PER_NODE = 8;

    /**
     * Time reserved for a handshake. During this time, no later session evicts the session. Otherwise a few recorded
     * hellos could end a genuine handshake. A second round trip would prevent that too, but would delay every session.
     */
    static final long UNDER_WAY_NANOS = TimeUnit.SECONDS.toNanos(5);

    static final long UNPROVEN_NANOS = TimeUnit.SECONDS.toNanos(30);
    static final long MAX_AGE_NANOS = TimeUnit.HOURS.toNanos(1);
    static final long MAX_REQUESTS = 4_000_000;

    private final Credentials credentials;
    private final Membership members;
    private final LongSupplier nanoTime;
    private final RandomGenerator random;
    private final ClusterSecret decoy;
    private final Map<SessionId, ServerSession> unproven = new LinkedHashMap<>();
    private final Map<SessionId, ServerSession> proven = new LinkedHashMap<>();
    private final HeardHellos heard = new HeardHellos();

    /**
     * Creates the table without sessions.
     *
     * @param members the nodes whose sessions can become proven
     * @param nanoTime a monotonic clock
     * @param random cryptographically strong and thread-safe
     */
    public ServerSessions(Credentials credentials, Membership members, LongSupplier nanoTime, RandomGenerator random) {
        this.credentials = credentials;
        this.members = members;
        this.nanoTime = nanoTime;
        this.random = random;
        byte[] nobodys = new byte[ClusterSecrets.MIN_SECRET_BYTES];
        random.nextBytes(nobodys);
        this.decoy = new ClusterSecret("decoy", nobodys);
    }

    /**
     * Loads the algorithms of a handshake, so that the first one need not wait for them. This takes more than 0.1 s,
     * mostly because Java verifies the signature of Bouncy Castle's jar.
     */
    public static void loadAlgorithms() {
        NodeId nobody = NodeId.of("nobody");
        KeySchedule schedule = new KeySchedule(
                new ClusterSecret("none", new byte[ClusterSecret.MIN_BYTES]),
                new KeySchedule.Ends("", new GroupId(new UUID(0, 0)), nobody, nobody));
        var _ = new Tagger(schedule.helloKey(new byte[0]));
    }

    /**
     * Returns true if the message begins with our magic number. This node must handle such a message, if only with the
     * uniform rejection.
     */
    public static boolean isOurs(ByteBuffer message) {
        return message.remaining() >= Integer.BYTES && message.slice().getInt() == Protocol.MAGIC;
    }

    /** Returns the kind that the message claims, or null if this build does not know it. */
    public static @Nullable MessageKind kindOf(ByteBuffer message) {
        if (message.remaining() < Protocol.PREAMBLE_BYTES || !isOurs(message)) {
            return null;
        }
        return MessageKind.of(message.slice().get(5) & 0xff);
    }

    /**
     * Responds to a hello with a new session, or with the information that there is no common version or that the table
     * is full.
     *
     * @throws WireException if the sender must get the uniform rejection; nothing was stored
     */
    public HelloResult handleHello(ByteBuffer message) throws WireException {
        Hello hello = Hello.read(message);
        ClusterSecret named = credentials.secrets().find(hello.keyId());
        // An unknown key id causes the same work, so that the response time does not reveal which ids are accepted.
        ClusterSecret secret = named == null ? decoy : named;
        KeySchedule schedule = new KeySchedule(secret, credentials.asServerOf(hello.client()));
        boolean genuine = hello.isTaggedWith(schedule.helloKey(hello.nonce()));
        if (named == null) {
            throw WireException.forged(ProofFailure.UNKNOWN_KEY, "A hello has an unknown key id");
        }
        if (!genuine) {
            throw WireException.forged(
                    ProofFailure.HELLO_TAG,
                    "The tag of a hello is wrong: the sender may have another secret, cluster name or group,"
                            + " or may expect another node at this address");
        }
        byte[] nonce = new byte[Protocol.NONCE_BYTES];
        random.nextBytes(nonce);
        int version = Math.min(hello.maxVersion(), Protocol.MAX_VERSION);
        if (version < Math.max(hello.minVersion(), Protocol.MIN_VERSION)) {
            return withoutSession(HelloResponse.NO_VERSION, hello, nonce, schedule);
        }
        SessionId id = new SessionId(random.nextLong(), random.nextLong());
        SessionKeys keys = schedule.sessionKeys(version, hello.nonce(), nonce, id);
        byte[] response =
                HelloResponse.write(hello, nonce, id, version, schedule.helloResponseKey(hello.nonce(), nonce));
        ServerSession session = new ServerSession(secret, keys, nanoTime.getAsLong(), hello, response);
        ServerSession stored = store(session);
        return stored == null
                ? withoutSession(HelloResponse.TOO_MANY_SESSIONS, hello, nonce, schedule)
                : result(stored.response, stored == session);
    }

    private static HelloResult withoutSession(int why, Hello hello, byte[] nonce, KeySchedule schedule) {
        SecretKeySpec key = schedule.helloResponseKey(hello.nonce(), nonce);
        return result(HelloResponse.write(hello, nonce, HelloResponse.NO_SESSION, why, key), false);
    }

    private static HelloResult result(byte[] response, boolean opensSession) {
        return new HelloResult(ByteBuffer.wrap(response).asReadOnlyBuffer(), opensSession);
    }

    /**
     * Stores the session and returns it. For a repeated hello whose session is still unproven, returns that session.
     * Returns null if the table is full.
     */
    private synchronized @Nullable ServerSession store(ServerSession session) throws WireException {
        expire();
        ServerSession before = unproven.values().stream()
                .filter(other -> other.client.equals(session.client) && Arrays.equals(other.nonce, session.nonce))
                .findFirst()
                .orElse(null);
        if (before != null) {
            return before;
        }
        if (heard.contains(session.nonce)) {
            throw WireException.forged(ProofFailure.REPEATED_HELLO, "A hello was used again after its session");
        }
        if (!evictForUnproven(session.client)) {
            return null;
        }
        heard.add(session.nonce);
        unproven.put(session.id, session);
        return session;
    }

    /**
     * Evicts the oldest unproven session if a limit is reached and the time for its handshake has passed. Returns true
     * if another session fits.
     */
    private boolean evictForUnproven(NodeId client) {
        long ofClient = unproven.values().stream()
                .filter(session -> session.client.equals(client))
                .count();
        boolean full = ofClient >= MAX_UNPROVEN_PER_NODE;
        if (!full && unproven.size() < MAX_UNPROVEN) {
            return true;
        }
        long now = nanoTime.getAsLong();
        // The map keeps the order of arrival, so the first is the oldest.
        return unproven.values().stream()
                .filter(session -> !full || session.client.equals(client))
                .findFirst()
                .filter(oldest -> now - oldest.unprovenSinceNanos >= UNDER_WAY_NANOS)
                .map(oldest -> unproven.remove(oldest.id))
                .isPresent();
    }

    /**
     * Verifies a request: its tag, its session, and that its counter was not used before. The items are read later.
     *
     * <p>The session of a member becomes proven. The session of any other node stays unproven or becomes unproven
     * again. Such a session continues if the node becomes a member and soon expires otherwise. Ending it at once would
     * make the other requests of a new member fail like those of a stranger.
     *
     * @throws WireException if the sender must get the uniform rejection
     */
    public ProvenRequest open(ByteBuffer message) throws WireException {
        ByteBuffer request = message.slice();
        int bytes = request.limit();
        if (bytes < Protocol.REQUEST_HEADER_BYTES + Protocol.TAG_BYTES || bytes > Protocol.MAX_REQUEST_BYTES) {
            throw WireException.malformed("A request has a wrong length: " + bytes + " bytes");
        }
        FieldReader fields = new FieldReader(request);
        MessageKind claimed = kindOf(request);
        MessageKind kind = claimed != null && claimed.isRequest() ? claimed : MessageKind.REQUEST;
        int version = fields.preamble(kind);
        int count = fields.u16();
        SessionId id = fields.sessionId();
        long counter = fields.i64();
        ServerSession session = find(id);
        int end = bytes - Protocol.TAG_BYTES;
        if (!session.keys.tagger(kind).update(request, 0, end).matches(request, end)) {
            throw WireException.forged(ProofFailure.REQUEST_TAG, "The tag of a request is wrong");
        }
        prove(session, counter, members.members());
        ByteBuffer body = request.slice(Protocol.REQUEST_HEADER_BYTES, end - Protocol.REQUEST_HEADER_BYTES);
        ResponseSealer sealer = new ResponseSealer(session.keys, counter);
        return new ProvenRequest(session.client, version == session.keys.version, kind, count, body, sealer);
    }

    private ServerSession find(SessionId id) throws WireException {
        ServerSession session;
        synchronized (this) {
            session = proven.get(id);
            session = session == null ? unproven.get(id) : session;
            if (session != null && isOver(session)) {
                drop(id);
                session = null;
            }
        }
        if (session == null) {
            throw WireException.forged(ProofFailure.UNKNOWN_SESSION, "A request names a session that does not exist");
        }
        if (!credentials.secrets().accepts(session.secret)) {
            drop(id);
            throw WireException.forged(
                    ProofFailure.WITHDRAWN_SECRET,
                    "The session of a request began with a secret that is no longer accepted");
        }
        return session;
    }

    private synchronized void drop(SessionId id) {
        unproven.remove(id);
        proven.remove(id);
    }

    private synchronized void prove(ServerSession session, long counter, Set<NodeId> now) throws WireException {
        boolean waits = unproven.containsKey(session.id);
        if (!waits && !proven.containsKey(session.id)) {
            throw WireException.forged(ProofFailure.UNKNOWN_SESSION, "The session of a request has just ended");
        }
        if (!session.window.accept(counter)) {
            throw WireException.forged(ProofFailure.REPEATED_COUNTER, "The counter of a request was used before");
        }
        session.usedNanos = nanoTime.getAsLong();
        session.requests++;
        boolean member = now.contains(session.client);
        if (waits && member) {
            unproven.remove(session.id);
            evictForProven(session.client);
            proven.put(session.id, session);
        } else if (!waits && !member && !now.isEmpty()) {
            // The node was removed from the group. An empty set means that the configuration is unknown.
            proven.remove(session.id);
            session.unprovenSinceNanos = session.usedNanos;
            if (evictForUnproven(session.client)) {
                unproven.put(session.id, session);
            }
        }
    }

    /**
     * If a limit is reached, evicts the session that was idle longest: one of this client, or any if only the total
     * limit is reached.
     */
    private void evictForProven(NodeId client) {
        long ofClient =
                proven.values().stream().filter(s -> s.client.equals(client)).count();
        if (ofClient >= MAX_PROVEN_PER_NODE || proven.size() >= MAX_PROVEN) {
            boolean any = ofClient < MAX_PROVEN_PER_NODE;
            proven.values().stream()
                    .filter(s -> any || s.client.equals(client))
                    .min(Comparator.comparingLong(s -> s.usedNanos))
                    .ifPresent(idle -> proven.remove(idle.id));
        }
    }

    private void expire() {
        unproven.values().removeIf(this::isOver);
        proven.values().removeIf(this::isOver);
    }

    private boolean isOver(ServerSession session) {
        long now = nanoTime.getAsLong();
        return session.requests >= MAX_REQUESTS
                || now - session.begunNanos > MAX_AGE_NANOS
                || (now - session.unprovenSinceNanos > UNPROVEN_NANOS && !proven.containsKey(session.id));
    }

    /** Number of proven sessions of each member. The session of a removed member counts until its next request. */
    public synchronized Map<NodeId, Integer> provenByNode() {
        expire();
        Map<NodeId, Integer> counts = new HashMap<>();
        proven.values().forEach(session -> counts.merge(session.client, 1, Integer::sum));
        return counts;
    }

    /** Number of unproven sessions. */
    public synchronized int unproven() {
        expire();
        return unproven.size();
    }

    /**
     * The result of handling an authentic hello.
     *
     * @param response the complete message; read-only
     * @param opensSession true if this call opened a session. Each hello opens at most one session. False for a
     *     repeated hello, and if the table is full or there is no common version. An attacker can replay a recorded
     *     hello and get such a response any number of times.
     */
    public record HelloResult(ByteBuffer response, boolean opensSession) {}

    /** The server's side of a session. Guarded by {@link ServerSessions}, except for the final fields. */
    private static final class ServerSession {
        final SessionId id;
        final NodeId client;
        final ClusterSecret secret;

        final SessionKeys keys;
        final long begunNanos;
        final byte[] nonce;
        final byte[] response;
        final ReplayWindow window = new ReplayWindow();
        /** The time since which this session has not been a proven session of a member. */
        long unprovenSinceNanos;

        long usedNanos;
        long requests;

        ServerSession(ClusterSecret secret, SessionKeys keys, long begunNanos, Hello hello, byte[] response) {
            this.id = keys.id;
            this.client = hello.client();
            this.secret = secret;

            this.keys = keys;
            this.begunNanos = begunNanos;
            this.unprovenSinceNanos = begunNanos;
            this.usedNanos = begunNanos;
            this.nonce = hello.nonce();
            this.response = response;
        }
    }

    /**
     * Remembers recent authentic hellos, so that a replayed hello opens no second session. Stores only the first eight
     * bytes of each random nonce. If two hellos share them by chance, the second client retries with a new nonce.
     *
     * <p>Not thread-safe.
     */
    static final class HeardHellos {
        /** More hellos than a peer sends in a month. Above this number, the oldest are evicted. */
        static final int MAX_REMEMBERED = 16_384;

        private final Set<Long> nonces = new LinkedHashSet<>();

        boolean contains(byte[] nonce) {
            return nonces.contains(ByteBuffer.wrap(nonce).getLong());
        }

        void add(byte[] nonce) {
            if (nonces.size() >= MAX_REMEMBERED) {
                Iterator<Long> oldest = nonces.iterator();
                oldest.next();
                oldest.remove();
            }
            nonces.add(ByteBuffer.wrap(nonce).getLong());
        }
    }
}
