package io.filereplication.operator;

import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.cluster.S3Connection;
import io.filereplication.cluster.S3Connection.Reply;
import io.filereplication.operator.Ledger.Call;
import io.filereplication.operator.Ledger.Condition;
import io.filereplication.operator.Ledger.ObjectRead;
import io.filereplication.operator.Ledger.ObjectWrite;
import io.filereplication.operator.Ledger.Outcome;
import io.filereplication.operator.Workload.Pace;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;

/**
 * The S3 client of one running node. It knows only what replies have told it, and never repeats a request. Reads have a
 * thread of their own, so that they go on while a write waits for a quorum.
 *
 * <pre>
 *   objects/register/0 … 2    all clients put, delete, get and list these, mostly with a condition
 *   objects/race/…            the keys of {@link Race}
 *   objects/keep/…            never deleted, so that no later change hides a loss. They also keep the bucket alive
 * </pre>
 */
final class S3Client {
    static final String BUCKET = "objects";
    static final String KEEP = BUCKET + "/keep/";

    private static final String REGISTER = BUCKET + "/register/";
    private static final int REGISTERS = 3;
    private static final Duration TIMEOUT = Duration.ofSeconds(3);
    /** Keeps the S3 requests fewer than the other calls, for the time of the build. */
    private static final int SLOWDOWN = 2;

    private final String id;
    private final int port;
    private final Workload workload;
    private final Workload.Shared shared;
    /** The ETag that this client saw last at each register. */
    private final Map<FilePath, String> seen = new ConcurrentHashMap<>();

    S3Client(String id, int port, Workload workload, Workload.Shared shared) {
        this.id = id;
        this.port = port;
        this.workload = workload;
        this.shared = shared;
    }

    /** The threads end with the workload. */
    void start(Random seeds) {
        repeat("writer", new Random(seeds.nextLong()), this::write);
        repeat("reader", new Random(seeds.nextLong()), this::read);
    }

    private void repeat(String name, Random random, Consumer<Random> call) {
        Runnable calls = () -> {
            try {
                while (!workload.isEnded()) {
                    Polling.pause(shared.pause(random).multipliedBy(SLOWDOWN));
                    if (!workload.isEnded() && shared.pace != Pace.PAUSED) {
                        call.accept(random);
                    }
                }
            } catch (InterruptedException | RuntimeException e) {
                shared.ledger.get().violations.add("The S3 " + name + " of " + id + " got " + e);
            }
        };
        Thread thread = new Thread(calls, "campaign-s3-" + name + "-" + id);
        thread.setDaemon(true);
        thread.start();
    }

    private void write(Random random) {
        FilePath register = FilePath.of(REGISTER + random.nextInt(REGISTERS));
        Optional<String> etag = Optional.ofNullable(seen.get(register));
        var _ = switch (random.nextInt(8)) {
            case 0 -> put(workload.newPath(KEEP), Optional.empty(), TIMEOUT);
            case 1 -> put(register, Optional.empty(), TIMEOUT);
            case 2, 3 ->
                etag.isPresent()
                        ? write(register, Optional.empty(), Optional.of(condition(etag)), TIMEOUT)
                        : put(register, Optional.of(Condition.ABSENT), TIMEOUT);
            default -> put(register, Optional.of(condition(etag)), TIMEOUT);
        };
    }

    private Condition condition(Optional<String> etag) {
        return new Condition(etag.map(this::contentOf));
    }

    /** Puts a new content. Any thread may call this. */
    Call put(FilePath path, Optional<Condition> condition, Duration timeout) {
        return write(path, Optional.of(workload.newContent()), condition, timeout);
    }

    /** Deletes if there is no content. */
    private Call write(FilePath path, Optional<byte[]> content, Optional<Condition> condition, Duration timeout) {
        content.ifPresent(bytes -> {
            shared.contentOfEtag.put(S3Connection.etagOf(bytes), Views.digest(bytes));
            shared.etagOfContent.put(Views.digest(bytes), S3Connection.etagOf(bytes));
        });
        Map<String, String> headers = condition
                .map(it -> it.content()
                        .map(old -> Map.of("if-match", '"' + shared.etagOfContent.get(old) + '"'))
                        .orElse(Map.of("if-none-match", "*")))
                .orElse(Map.of());
        Ledger ledger = shared.ledger.get();
        long begin = ledger.now();
        Outcome outcome = send(
                        content.isPresent() ? "PUT" : "DELETE",
                        "/" + path,
                        headers,
                        content.orElse(new byte[0]),
                        timeout)
                .map(S3Client::outcome)
                .orElse(Outcome.UNKNOWN);
        ObjectWrite write = new ObjectWrite(path, content.map(Views::digest), condition);
        Call call = new Call(id, workload.history(), write, outcome, begin, ledger.now());
        ledger.calls.add(call);
        if (outcome == Outcome.DONE) {
            shared.acknowledged.incrementAndGet();
            seen.compute(path, (key, old) -> content.map(S3Connection::etagOf).orElse(null));
        } else if (outcome == Outcome.REJECTED) {
            // The bucket went with a majority of the disks.
            var _ = workload.put(KEEP);
        }
        return call;
    }

    private static Outcome outcome(Reply reply) {
        return switch (reply.head().status()) {
            case 200, 204 -> Outcome.DONE;
            case 412 -> Outcome.CONFLICT;
            case 404 -> reply.all("Code").contains("NoSuchBucket") ? Outcome.REJECTED : Outcome.CONFLICT;
            default -> throw new Violation("A write has the reply " + reply);
        };
    }

    private void read(Random random) {
        boolean isListing = random.nextInt(3) == 0;
        String prefix = isListing ? REGISTER : REGISTER + random.nextInt(REGISTERS);
        String target = isListing ? "/" + BUCKET + "?list-type=2&prefix=register%2F" : "/" + prefix;
        Ledger ledger = shared.ledger.get();
        long begin = ledger.now();
        send("GET", target, Map.of(), new byte[0], TIMEOUT).ifPresent(reply -> {
            Map<FilePath, String> etags = switch (reply.head().status()) {
                case 200 -> isListing ? listed(reply) : Map.of(FilePath.of(prefix), verifiedEtag(reply));
                case 404 -> Map.of();
                default -> throw new Violation("A read has the reply " + reply);
            };
            Map<FilePath, Sha256> found = new HashMap<>();
            etags.forEach((path, etag) -> found.put(path, contentOf(etag)));
            ledger.calls.add(
                    new Call(id, workload.history(), new ObjectRead(prefix, found), Outcome.DONE, begin, ledger.now()));
            seen.keySet().removeIf(path -> path.startsWith(prefix));
            seen.putAll(etags);
        });
    }

    private static Map<FilePath, String> listed(Reply reply) {
        List<String> keys = reply.all("Key");
        List<String> etags = reply.all("ETag");
        Map<FilePath, String> listed = new HashMap<>();
        for (int i = 0; i < keys.size(); i++) {
            listed.put(FilePath.of(BUCKET + "/" + keys.get(i)), etags.get(i).replaceAll("\"|&[^;]+;", ""));
        }
        return listed;
    }

    private static String verifiedEtag(Reply reply) {
        if (!S3Connection.etagOf(reply.body().getBytes(StandardCharsets.ISO_8859_1))
                .equals(reply.head().etag())) {
            throw new Violation("The bytes of an object do not have its ETag: " + reply.head() + " " + reply);
        }
        return reply.head().etag();
    }

    private Sha256 contentOf(String etag) {
        return Optional.ofNullable(shared.contentOfEtag.get(etag))
                .orElseThrow(() -> new Violation("No client has put an object with the ETag " + etag));
    }

    /**
     * Returns nothing if the client learns nothing. The node of a killed process lives on for a moment, but nobody
     * would hear it.
     */
    private Optional<Reply> send(
            String method, String target, Map<String, String> headers, byte[] body, Duration timeout) {
        try (S3Connection connection = new S3Connection(port, timeout)) {
            return Optional.of(connection.call(method, target, headers, body))
                    .filter(reply -> reply.head().status() < 500 && !workload.isEnded());
        } catch (IOException e) {
            return Optional.empty();
        }
    }
}
