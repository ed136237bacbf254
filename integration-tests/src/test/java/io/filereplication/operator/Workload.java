package io.filereplication.operator;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.TooFewCopiesException;
import io.filereplication.operator.Ledger.Call;
import io.filereplication.operator.Ledger.Change;
import io.filereplication.operator.Ledger.Outcome;
import io.filereplication.operator.Ledger.Read;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.channels.Channels;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;

/**
 * The client of one running node. It makes random calls on a thread of its own, and writes their outcomes into the
 * ledger.
 *
 * <pre>
 *   register/0 … 2     all clients put, delete and read these, mostly with a condition
 *   table/n1a-17       a new file is put, and an old one deleted, in one change or in two
 *   keep/…, hot/…      never deleted, so that no later change hides a loss. A filtered node excludes hot/
 * </pre>
 */
final class Workload {
    static final String HOT = "hot/";
    static final String KEEP = "keep/";

    private static final String TABLE = "table/";
    private static final int REGISTERS = 3;
    private static final int TABLE_FILES = 4;
    private static final int MAX_PENDING = 3;

    private final String id;
    private final NodeProcess node;
    private final Views views;
    private final Shared shared;
    private final Random random;
    private final AtomicInteger pending = new AtomicInteger();
    private final Thread thread;
    private volatile boolean isEnded;

    /** The state that all clients of a cluster share. */
    static final class Shared {
        final Supplier<Ledger> ledger;
        final AtomicInteger acknowledged = new AtomicInteger();
        /** The contents that S3 clients have sent, in both directions. */
        final Map<String, Sha256> contentOfEtag = new ConcurrentHashMap<>();

        final Map<Sha256, String> etagOfContent = new ConcurrentHashMap<>();
        private final AtomicInteger contents = new AtomicInteger();
        private final int slowdown;
        volatile Pace pace = Pace.PAUSED;

        /** {@code slowdown} multiplies the pauses between calls. */
        Shared(Supplier<Ledger> ledger, int slowdown) {
            this.ledger = ledger;
            this.slowdown = slowdown;
        }

        Duration pause(Random random) {
            return Duration.ofMillis(1 + random.nextInt(pace.maxPauseMillis * slowdown));
        }

        /**
         * Keeps the clients busy until they have so many acknowledgements, or {@code givesUp}. Returns the result, for
         * people.
         */
        String write(int changes, Duration timeout, BooleanSupplier givesUp) throws InterruptedException {
            int before = acknowledged.get();
            pace = Pace.BUSY;
            var _ = Polling.until(timeout, () -> givesUp.getAsBoolean() || acknowledged.get() >= before + changes);
            pace = Pace.CALM;
            return acknowledged.get() - before + " acknowledged";
        }
    }

    enum Pace {
        PAUSED(20),
        CALM(400),
        BUSY(100);

        private final int maxPauseMillis;

        Pace(int maxPauseMillis) {
            this.maxPauseMillis = maxPauseMillis;
        }
    }

    Workload(String id, NodeProcess node, Views views, Shared shared, long seed) {
        this.id = id;
        this.node = node;
        this.views = views;
        this.shared = shared;
        this.random = new Random(seed);
        this.thread = new Thread(this::run, "campaign-client-" + id);
        thread.setDaemon(true);
    }

    static boolean isPermanent(FilePath path) {
        return path.startsWith(KEEP) || path.startsWith(HOT) || path.startsWith(S3Client.KEEP);
    }

    /** Starts the calls, and returns the client that makes those to the node's S3 endpoint. */
    S3Client start(int s3Port) {
        S3Client s3 = new S3Client(id, s3Port, this, shared);
        s3.start(random);
        thread.start();
        return s3;
    }

    boolean isEnded() {
        return isEnded;
    }

    void end() {
        isEnded = true;
    }

    /** The calls of a closed node return at once. */
    void awaitEnd() throws InterruptedException {
        thread.join(Duration.ofMinutes(1).toMillis());
    }

    /** The history of the node's manifest, or null. */
    UUID history() {
        return node.history();
    }

    Views views() {
        return views;
    }

    private void run() {
        try {
            while (!isEnded) {
                Polling.pause(shared.pause(random));
                if (!isEnded && shared.pace != Pace.PAUSED && pending.get() < MAX_PENDING) {
                    call();
                }
            }
        } catch (InterruptedException | RuntimeException e) {
            if (!isEnded) {
                shared.ledger.get().violations.add("The client of " + id + " got " + e);
            }
        }
    }

    private void call() {
        FilePath register = FilePath.of("register/" + random.nextInt(REGISTERS));
        List<FileEntry> table = node.get(group -> group.files().list(TABLE, null, 2 * TABLE_FILES));
        Optional<FilePath> old = table.size() < TABLE_FILES
                ? Optional.empty()
                : Optional.of(table.get(random.nextInt(table.size())).path());
        var _ = switch (random.nextInt(16)) {
            case 0 -> put(KEEP);
            case 1 -> put(HOT);
            case 2 -> change(List.of(register), List.of(), false);
            case 3, 4, 5 -> change(List.of(register), List.of(), true);
            case 6 -> delete(register);
            case 7, 8 -> old.map(this::delete).orElseGet(() -> put(TABLE));
            case 9 -> put(TABLE);
            case 10 -> change(List.of(newPath(TABLE)), old.stream().toList(), true);
            case 11 -> {
                views.view(shared.ledger.get());
                yield null;
            }
            default -> read(register);
        };
    }

    byte[] newContent() {
        return ("content " + shared.contents.incrementAndGet()).getBytes(StandardCharsets.UTF_8);
    }

    FilePath newPath(String prefix) {
        return FilePath.of(prefix + id + "-" + shared.contents.incrementAndGet());
    }

    /** Puts a new file. Any thread may call this. */
    CompletableFuture<Outcome> put(String prefix) {
        return change(List.of(newPath(prefix)), List.of(), false);
    }

    private CompletableFuture<Outcome> delete(FilePath path) {
        return change(List.of(), List.of(path), true);
    }

    private CompletableFuture<Outcome> change(List<FilePath> puts, List<FilePath> deletes, boolean isConditional) {
        Ledger ledger = shared.ledger.get();
        Map<FilePath, Optional<FileEntry>> expected = new HashMap<>();
        if (isConditional) {
            puts.forEach(path -> expected.put(path, entry(path)));
            deletes.forEach(path -> expected.put(path, entry(path)));
        }
        if (deletes.stream().anyMatch(path -> expected.get(path).isEmpty())) {
            return CompletableFuture.completedFuture(Outcome.REJECTED);
        }
        long begin = ledger.now();
        Map<FilePath, byte[]> contents = new LinkedHashMap<>();
        Map<FilePath, Sha256> digests = new HashMap<>();
        puts.forEach(path -> contents.put(path, newContent()));
        contents.forEach((path, content) -> digests.put(path, Views.digest(content)));
        pending.incrementAndGet();
        return node.call(group -> commit(group.files(), contents, deletes, expected))
                .handle((told, failure) -> {
                    if (failure != null && !isEnded) {
                        ledger.violations.add("The client of " + id + " got " + failure);
                    }
                    // The node of a killed process lives on for a moment, but its clients would hear nothing.
                    Outcome outcome = isEnded || failure != null ? Outcome.UNKNOWN : told;
                    ledger.calls.add(new Call(
                            id, node.history(), new Change(digests, deletes, expected), outcome, begin, ledger.now()));
                    if (outcome == Outcome.DONE) {
                        shared.acknowledged.incrementAndGet();
                    }
                    pending.decrementAndGet();
                    return outcome;
                });
    }

    private Optional<FileEntry> entry(FilePath path) {
        return node.get(group -> Optional.ofNullable(group.files().get(path)));
    }

    /** Runs in the node's process. */
    private static CompletableFuture<Outcome> commit(
            FileReplication files,
            Map<FilePath, byte[]> puts,
            List<FilePath> deletes,
            Map<FilePath, Optional<FileEntry>> expected) {
        try (FileChange change = files.change()) {
            for (Map.Entry<FilePath, byte[]> put : puts.entrySet()) {
                change.put(
                        put.getKey(), Channels.newChannel(new ByteArrayInputStream(put.getValue())), Attributes.NONE);
            }
            deletes.forEach(change::delete);
            expected.forEach((path, entry) -> change.expect(path, entry.orElse(null)));
            return change.commitAsync().handle((entries, failure) -> outcome(failure));
        } catch (IOException | StorageException e) {
            return CompletableFuture.completedFuture(outcome(e));
        }
    }

    private static Outcome outcome(Throwable failure) {
        Throwable cause = failure instanceof CompletionException ? failure.getCause() : failure;
        if (cause instanceof ChangeRefusedException refused) {
            return refused.reason() == ChangeRefusedException.Reason.CONFLICT ? Outcome.CONFLICT : Outcome.REJECTED;
        }
        return cause == null
                ? Outcome.DONE
                : cause instanceof TooFewCopiesException ? Outcome.REJECTED : Outcome.UNKNOWN;
    }

    private CompletableFuture<?> read(FilePath path) {
        Ledger ledger = shared.ledger.get();
        long begin = ledger.now();
        pending.incrementAndGet();
        return node.call(group -> group.files()
                        .awaitCurrent()
                        .thenApply(current -> Optional.ofNullable(group.files().get(path))))
                .whenComplete((found, failure) -> {
                    if (failure == null) {
                        ledger.calls.add(
                                new Call(id, node.history(), new Read(path, found), Outcome.DONE, begin, ledger.now()));
                    }
                    pending.decrementAndGet();
                });
    }
}
