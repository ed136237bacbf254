package example.search;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.filereplication.ChangeRefusedException;
import io.filereplication.StorageException;
import io.filereplication.plugin.FileReplicationConfigKeys;
import io.filereplication.plugin.FileReplicationServer;
import io.filereplication.plugin.ReplicatedGroup;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Executors;
import java.util.logging.Level;
import java.util.logging.Logger;
import org.apache.lucene.analysis.standard.StandardAnalyzer;
import org.apache.lucene.search.BooleanClause;
import org.apache.lucene.search.Query;
import org.apache.lucene.util.IOUtils;
import org.apache.lucene.util.QueryBuilder;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.NetUtils;

/**
 * One member of the service. {@code PUT /ID} indexes its body, {@code GET /WORDS} lists the matching ids, and
 * {@code GET /} is the readiness probe.
 */
public final class SearchServer {
    static final RaftGroupId GROUP = RaftGroupId.valueOf(UUID.nameUUIDFromBytes("search".getBytes(UTF_8)));
    private static final int MAX_HITS = 10_000;
    private static final int MAX_NAME_CHARS = 1_000;
    private static final int MAX_DOCUMENT_BYTES = 16 << 20;
    /** Splits a search into words in the same way as the indexer splits a document. */
    private static final QueryBuilder QUERIES = new QueryBuilder(new StandardAnalyzer());
    /** Lucene would advise the module jdk.incubator.vector, which is optional, and of which Java warns in turn. */
    private static final Logger VECTOR_ADVICE = Logger.getLogger("org.apache.lucene.internal.vectorization");

    private final ReplicatedGroup group;
    private final Path home;
    private final Searcher searcher;
    /** Null until this member gets a document, and after a failure. */
    private Indexer indexer;

    private SearchServer(ReplicatedGroup group, Path home) throws IOException, StorageException {
        this.group = group;
        this.home = home;
        this.searcher = new Searcher(group.files(), home.resolve("views"));
    }

    public static void main(String[] args) throws Exception {
        if (args.length < 5) {
            throw new IllegalArgumentException("Usage: SearchServer ID DIRECTORY HTTP_PORT DATA_PORT ID=HOST:PORT...");
        }
        VECTOR_ADVICE.setLevel(Level.SEVERE);
        RaftPeerId id = RaftPeerId.valueOf(args[0]);
        Path home = Path.of(args[1]);
        // HttpServer disconnects a client that needs more seconds than these to send a request or to get the response.
        System.getProperties().putIfAbsent("sun.net.httpserver.maxReqTime", "60");
        System.getProperties().putIfAbsent("sun.net.httpserver.maxRspTime", "600");
        HttpServer http = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(args[2])), 0);
        List<RaftPeer> peers = Arrays.stream(args, 4, args.length)
                .map(peer -> peer.split("=", 2))
                .map(peer ->
                        RaftPeer.newBuilder().setId(peer[0]).setAddress(peer[1]).build())
                .toList();
        RaftGroup group = RaftGroup.valueOf(GROUP, peers);
        InetSocketAddress address = NetUtils.createSocketAddr(group.getPeer(id).getAddress());

        RaftProperties properties = new RaftProperties();
        GrpcConfigKeys.Server.setHost(properties, address.getHostString());
        GrpcConfigKeys.Server.setPort(properties, address.getPort());
        RaftServerConfigKeys.setStorageDir(
                properties, List.of(home.resolve("raft").toFile()));
        FileReplicationConfigKeys.applyRecommendedExceptSnapshots(properties);
        // Saves processor time while a member is down. Omit this if your state machine acts on notifyFollowerSlowness.
        properties.set(RaftServerConfigKeys.Rpc.SLOWNESS_TIMEOUT_KEY, "100ms");
        FileReplicationServer server = FileReplicationServer.newBuilder()
                .setServerId(id)
                .setGroup(group)
                .setProperties(properties)
                .setStateMachine(new BaseStateMachine()) // your own state machine goes here
                .setFiles(home, Integer.parseInt(args[3]))
                .configurePlugin(plugin -> plugin.tlsFromSecret())
                .build();
        server.start();
        Runtime.getRuntime().addShutdownHook(new Thread(server::close));

        http.createContext("/", new SearchServer(server.group(GROUP), home)::handle);
        http.setExecutor(Executors.newCachedThreadPool()); // so that slow clients cannot occupy all threads
        http.start();
    }

    private void handle(HttpExchange request) throws IOException {
        String name = request.getRequestURI().getPath().substring(1);
        try {
            if (name.isEmpty() && request.getRequestMethod().equals("GET")) {
                boolean isReady = group.fullyCaughtUp(); // false without a quorum, and after this member's removal
                respond(request, isReady ? 200 : 503, List.of(isReady ? "ready" : "not ready"));
                return;
            }
            if (name.isEmpty() || name.length() > MAX_NAME_CHARS) {
                respond(request, 400, List.of("An id or a search must have 1 to " + MAX_NAME_CHARS + " characters"));
                return;
            }
            switch (request.getRequestMethod()) {
                case "PUT" -> put(request, name);
                case "GET" -> {
                    Query query = QUERIES.createBooleanQuery("text", name, BooleanClause.Occur.MUST);
                    respond(request, 200, query == null ? List.of() : searcher.search(query, MAX_HITS));
                }
                default -> respond(request, 405, List.of("Use PUT /ID or GET /WORDS"));
            }
        } catch (CharacterCodingException e) {
            respond(request, 400, List.of("Send the document as UTF-8"));
        } catch (ChangeRefusedException e) {
            respond(request, e.reason() == ChangeRefusedException.Reason.CONFLICT ? 409 : 503, List.of(e.toString()));
        } catch (Exception e) {
            respond(request, 503, List.of(e.toString()));
        }
    }

    private void put(HttpExchange request, String id) throws Exception {
        byte[] body = request.getRequestBody().readNBytes(MAX_DOCUMENT_BYTES + 1);
        if (body.length > MAX_DOCUMENT_BYTES) {
            respond(request, 413, List.of("Send at most " + MAX_DOCUMENT_BYTES + " bytes"));
            return;
        }
        index(id, UTF_8.newDecoder().decode(ByteBuffer.wrap(body)).toString());
        respond(request, 200, List.of("indexed"));
    }

    private synchronized void index(String id, String text) throws Exception {
        try {
            if (indexer == null) {
                indexer = new Indexer(group.files(), home.resolve("writer"));
            }
            indexer.put(id, text);
            indexer.commit();
        } catch (Exception e) {
            IOUtils.closeWhileHandlingException(indexer);
            indexer = null;
            throw e;
        }
    }

    private static void respond(HttpExchange request, int status, List<String> lines) throws IOException {
        try (request) {
            request.getRequestBody().transferTo(OutputStream.nullOutputStream()); // or the client may miss the response
            request.sendResponseHeaders(status, 0);
            for (String line : lines) {
                request.getResponseBody().write((line + "\n").getBytes(UTF_8));
            }
        }
    }
}
