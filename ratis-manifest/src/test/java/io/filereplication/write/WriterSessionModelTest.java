package io.filereplication.write;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.manifest.ApplyOutcome;
import io.filereplication.manifest.Change;
import io.filereplication.manifest.LogEntries;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.Outcome;
import io.filereplication.manifest.Session;
import io.filereplication.manifest.proto.ManifestProtocol.ChangeProto;
import io.filereplication.manifest.proto.ManifestProtocol.ChangesProto;
import io.filereplication.manifest.proto.ManifestProtocol.LogEntryProto;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.function.Supplier;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.com.google.protobuf.InvalidProtocolBufferException;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Explores random schedules of the real writer sessions and the real manifests, around a simulated log.
 *
 * <p>The log is correct: it keeps every committed entry, and every process applies the entries in order, at its own
 * pace. A sent entry may be committed at any later time, twice, or never. The log may also refuse an entry for good
 * while an earlier copy of the entry is still in transit. Processes crash and restart with an older snapshot or none.
 * Some processes continue to run after their replacement has started.
 *
 * <p>The second node's disk holds the bytes of all files. The second node promises to keep bytes for the present round
 * of its manifest. It deletes the bytes after that round, unless they are registered.
 */
class WriterSessionModelTest {
    private static final int SCHEDULES = 2_000;
    /** Enough schedules to show the damage when a rule is missing. For most rules, 20 are enough. */
    private static final int SCHEDULES_WITHOUT_A_RULE = 500;

    private static final int STEPS = 90;
    private static final int SETTLING_ROUNDS = 60;
    private static final GroupId GROUP = GroupId.of("02511d47-d67c-49a3-9011-abb3109a44c1");

    /** A rule of the protocol, and the damage that occurs without the rule. */
    enum Rule {
        /** Apply refuses new content if its round is over. */
        EXPIRED("was registered, and its bytes are deleted"),
        /** An opening names the epoch that it replaces. */
        COMPARE("was replaced, and changed something"),
        /** Apply ignores entries of another epoch. */
        EPOCH("was replaced, and changed something"),
        /** Apply ignores entries that do not have the next sequence. */
        SEQUENCE("took effect twice"),
        /**
         * To withdraw an entry, a writer sends an empty entry with the same sequence and waits until one of the two is
         * applied.
         */
        EMPTY("took effect after it was refused"),
        /** A node publishes and deletes nothing before its own opening is applied. */
        BARRIER("published an older state");

        private final String damage;

        Rule(String damage) {
            this.damage = damage;
        }
    }

    @Test
    void everyCallIsAppliedExactlyOnceOrRejectedInEverySchedule() throws Exception {
        for (long seed = 0; seed < SCHEDULES; seed++) {
            try {
                new World(seed, null, null).run();
            } catch (Violation found) {
                throw new AssertionError("Seed " + seed + ": " + found.getMessage() + stepsOf(seed), found);
            }
        }
    }

    private static String stepsOf(long seed) throws IOException {
        List<String> steps = new ArrayList<>();
        try {
            new World(seed, null, steps).run();
        } catch (Violation again) {
            steps.add(again.getMessage());
        }
        return "\n  " + String.join("\n  ", steps);
    }

    @ParameterizedTest
    @EnumSource(Rule.class)
    void removingAnyRuleCausesAViolationInSomeSchedule(Rule rule) throws Exception {
        Set<String> seen = new HashSet<>();
        for (long seed = 0; seed < SCHEDULES_WITHOUT_A_RULE; seed++) {
            try {
                new World(seed, rule, null).run();
            } catch (Violation found) {
                if (found.getMessage().contains(rule.damage)) {
                    return;
                }
                seen.add(found.getMessage());
            }
        }
        throw new AssertionError("Nothing " + rule.damage + ". What went wrong: " + seen);
    }

    private static final class Violation extends AssertionError {
        private static final long serialVersionUID = 1L;

        Violation(String problem) {
            super(problem);
        }
    }

    /** A file that can be put. Its size is its number. */
    private record Content(int number, FilePath path, Sha256 sha256) {
        /** The first two have the same path. The third needs this path to be a directory. */
        private static final List<Content> ALL = List.of(of(1, "a"), of(2, "a"), of(3, "a/b"));

        private static Content of(int number, String path) {
            return new Content(
                    number, FilePath.of(path), Sha256.of(Sha256.newDigest().digest(new byte[number])));
        }

        static Content of(FileEntry entry) {
            return ALL.get((int) entry.sizeBytes() - 1);
        }

        @Override
        public String toString() {
            return "file " + number + " at " + path;
        }
    }

    /** A put or delete that a caller requests. Its log entry contains {@code id} in the application's bytes. */
    private record Call(int id, boolean isPut, Content content, boolean refusedByTheLog) {
        Change inRound(long round) {
            ByteString name = ByteString.copyFromUtf8(Integer.toString(id));
            return isPut
                    ? new Change(
                            round,
                            List.of(),
                            List.of(new Change.Put(
                                    content.path,
                                    content.sha256,
                                    content.number,
                                    Instant.EPOCH,
                                    Attributes.NONE,
                                    null)),
                            name)
                    : new Change(round, List.of(new Change.Delete(content.path, null)), List.of(), name);
        }

        @Override
        public String toString() {
            return (isPut ? "put " + content : "delete " + content.path) + " (call " + id + ")";
        }
    }

    /** A copy of an entry that was sent and is not committed yet. */
    private record Copy(NodeProcess from, ByteString entry, List<Call> calls) {}

    /** The visible state of a manifest at one log index. */
    private record Shown(
            List<FileEntry> files,
            Set<Session> sessions,
            long round,
            @Nullable UUID history) {
        static Shown by(Manifest manifest) {
            return new Shown(
                    manifest.page(null, 10), Set.copyOf(manifest.sessions()), manifest.round(), manifest.history());
        }
    }

    /** A node's disk, and the process that holds the lock on the disk. */
    private static final class Node {
        private final NodeId id;
        private NodeProcess process;
        /** Log index of the last published state. */
        private long published = -1;

        Node(String id) {
            this.id = NodeId.of(id);
        }
    }

    private static final class World {
        private final Random random;
        private final @Nullable Rule without;
        private final @Nullable List<String> steps;

        private final List<ByteString> log = new ArrayList<>();
        private final List<Shown> states = new ArrayList<>();
        private final List<Copy> sent = new ArrayList<>();
        private final Map<Long, byte[]> snapshots = new HashMap<>();
        /** Applies each entry as soon as it is committed. */
        private final Manifest head = new Manifest(GROUP);

        private final Map<Integer, Outcome> outcomes = new HashMap<>();
        private final Set<String> done = new HashSet<>();
        private final Set<String> refused = new HashSet<>();
        /** The files on the second node's disk, each with the round of its last promise. */
        private final Map<Content, Long> held = new HashMap<>();

        private final Node first = new Node("first");
        private final Node second = new Node("second");
        /** All running processes, including replaced ones. */
        private final List<NodeProcess> living = new ArrayList<>();

        private int processes;
        private int calls;
        private boolean settling;

        /** If {@code steps} is not null, it gets a description of each step. */
        World(long seed, @Nullable Rule without, @Nullable List<String> steps) {
            this.random = new Random(seed);
            this.without = without;
            this.steps = steps;
        }

        void check(boolean holds, Supplier<String> problem) {
            if (!holds) {
                throw new Violation(problem.get());
            }
        }

        void tell(Supplier<String> step) {
            if (steps != null) {
                steps.add(step.get());
            }
        }

        void run() throws IOException {
            start(first);
            start(second);
            for (int i = 0; i < STEPS; i++) {
                step(living.get(random.nextInt(living.size())));
            }
            settle();
        }

        private void step(NodeProcess process) throws IOException {
            switch (random.nextInt(32)) {
                case 0 -> crash(process.node);
                case 1 -> takeOver(process.node);
                case 2 -> process.install();
                case 3, 4, 5 -> process.delete();
                case 6, 7, 8 -> process.publish();
                case 9, 10, 11, 12, 13 -> process.send();
                case 14, 15, 16, 17, 18, 19 -> arrive();
                case 20, 21, 22, 23 -> process.begin();
                default -> process.apply(1 + random.nextInt(3));
            }
        }

        /** Commits a random copy. Sometimes the copy stays in transit, and sometimes another copy gets lost. */
        private void arrive() throws IOException {
            if (!sent.isEmpty()) {
                int place = random.nextInt(sent.size());
                commit(random.nextInt(3) == 0 ? sent.get(place) : sent.remove(place));
            }
            if (sent.size() > 8) {
                sent.remove(random.nextInt(sent.size()));
            }
        }

        private void commit(Copy copy) throws IOException {
            Session before = head.session(copy.from.node.id);
            ByteString entry = rewritten(copy.entry, before);
            long index = log.size();
            log.add(entry);
            List<ByteString> names = ((ApplyOutcome.Applied) head.apply(index, entry)).application();
            Session after = head.session(copy.from.node.id);
            boolean hadEffect = !Objects.equals(before, after);
            states.add(Shown.by(head));
            tell(() -> copy.from
                    + (hadEffect ? " has an entry in the log: " : " has an entry without effect: ")
                    + copy.calls);
            if (random.nextInt(16) == 0) {
                ByteArrayOutputStream snapshot = new ByteArrayOutputStream();
                head.writeSnapshot(snapshot);
                snapshots.put(index, snapshot.toByteArray());
            }
            if (!hadEffect) {
                check(names.isEmpty(), () -> "A change took effect in an entry without effect");
                return;
            }
            check(
                    before == null || copy.from.number >= before.process().getLeastSignificantBits(),
                    () -> copy.from + " was replaced, and changed something");
            for (int i = 0; i < copy.calls.size(); i++) {
                outcomes.put(copy.calls.get(i).id, after.outcome(i));
            }
            for (ByteString name : names) {
                check(done.add(name.toStringUtf8()), () -> "Call " + name.toStringUtf8() + " took effect twice");
            }
            checkFiles();
        }

        private void checkFiles() {
            done.forEach(
                    call -> check(!refused.contains(call), () -> "Call " + call + " took effect after it was refused"));
            for (FileEntry file : head.page(null, 10)) {
                check(
                        held.containsKey(Content.of(file)),
                        () -> file.path() + " was registered, and its bytes are deleted");
            }
        }

        /** Changes the entry so that the manifest behaves as if the rule did not exist. */
        private ByteString rewritten(ByteString bytes, @Nullable Session present)
                throws InvalidProtocolBufferException {
            if (without == null || without == Rule.EMPTY || without == Rule.BARRIER) {
                return bytes;
            }
            LogEntryProto.Builder entry = LogEntryProto.parseFrom(bytes).toBuilder();
            if (entry.hasOpen()) {
                if (without == Rule.COMPARE) {
                    entry.getOpenBuilder().setReplacedEpoch(present == null ? Session.NONE : present.epoch());
                }
                return entry.build().toByteString();
            }
            ChangesProto.Builder changes = entry.getChangesBuilder();
            if (without == Rule.EPOCH && present != null) {
                changes.setEpoch(present.epoch());
            } else if (without == Rule.SEQUENCE && present != null) {
                changes.setSequence(present.sequence() + 1);
            } else if (without == Rule.EXPIRED) {
                changes.getChangesBuilderList().forEach((ChangeProto.Builder change) -> change.setRound(head.round()));
            }
            return entry.build().toByteString();
        }

        private void start(Node node) throws IOException {
            NodeProcess process = new NodeProcess(this, node, ++processes);
            long applied = node.process == null ? -1 : node.process.manifest.appliedIndex();
            node.process = process;
            living.add(process);
            List<Long> usable = snapshots.keySet().stream()
                    .filter(index -> index <= applied)
                    .sorted()
                    .toList();
            int chosen = random.nextInt(usable.size() + 1);
            if (chosen < usable.size()) {
                process.load(usable.get(chosen));
            }
            tell(() -> process + " starts at " + process.manifest.appliedIndex());
            process.reload();
        }

        private void crash(Node node) throws IOException {
            living.remove(node.process);
            start(node);
        }

        /** Starts a new process that takes the disk, while the old process continues to run. */
        private void takeOver(Node node) throws IOException {
            if (node.process.session.isOpen() && living.size() < 4) {
                start(node);
            }
        }

        /** Runs without faults until every call is decided and every process has applied the whole log. */
        private void settle() throws IOException {
            settling = true;
            tell(() -> "No more faults");
            for (int round = 0; round < SETTLING_ROUNDS && !living.stream().allMatch(NodeProcess::isAtRest); round++) {
                for (NodeProcess process : living) {
                    process.apply(Integer.MAX_VALUE);
                    process.publish();
                    process.delete();
                    process.begin();
                    process.send();
                }
                arrive();
            }
            for (NodeProcess process : living) {
                process.apply(Integer.MAX_VALUE);
                check(process.isAtRest(), () -> process + " never comes to rest");
            }
            checkFiles();
        }
    }

    /** One process of a node: its manifest, its writer session and its callers. */
    private static final class NodeProcess {
        private final World world;
        private final Node node;
        private final long number;
        private final Manifest manifest = new Manifest(GROUP);
        private final WriterSession session;
        private final Deque<Call> waiting = new ArrayDeque<>();
        private List<Call> inFlight = List.of();
        private @Nullable ByteString written;

        NodeProcess(World world, Node node, long number) {
            this.world = world;
            this.node = node;
            this.number = number;
            this.session = new WriterSession(node.id, new UUID(1, number));
            manifest.watchSession(node.id, this::reload);
        }

        private boolean hasDisk() {
            return node.process == this;
        }

        boolean isAtRest() {
            boolean isDone = hasDisk()
                    ? session.isOpen() && !session.isBusy() && waiting.isEmpty()
                    : session.isReplaced() && !session.isOpen() && session.toSend() == null;
            return isDone && manifest.appliedIndex() == world.log.size() - 1;
        }

        void apply(int entries) {
            int end = (int) Math.min(world.log.size(), manifest.appliedIndex() + 1L + entries);
            for (int index = (int) manifest.appliedIndex() + 1; index < end; index++) {
                manifest.apply(index, world.log.get(index));
            }
            checkState();
        }

        void install() throws IOException {
            long newest = world.snapshots.keySet().stream()
                    .mapToLong(index -> index)
                    .max()
                    .orElse(-1);
            if (newest > manifest.appliedIndex()) {
                world.tell(() -> this + " installs the snapshot at " + newest);
                load(newest);
            }
        }

        void load(long index) throws IOException {
            manifest.loadSnapshot(new ByteArrayInputStream(Objects.requireNonNull(world.snapshots.get(index))));
            checkState();
        }

        private void checkState() {
            int index = (int) manifest.appliedIndex();
            if (index < 0) {
                return;
            }
            Shown here = Shown.by(manifest);
            world.check(
                    here.equals(world.states.get(index)),
                    () -> this + " shows " + here + " at " + index + ", others show " + world.states.get(index));
        }

        void reload() {
            WriterSession.News news = session.reload(manifest.session(node.id));
            if (news != WriterSession.News.NONE) {
                world.tell(() -> this + " hears at " + manifest.appliedIndex() + ": " + news);
            }
            switch (news) {
                case NONE, REPLACED -> {}
                case LOST -> world.check(false, () -> this + " lost its session");
                case OPENED -> {
                    if (hasDisk() && node == world.second) {
                        // The new process renews all promises of earlier processes.
                        world.held.replaceAll((content, round) -> manifest.round());
                    }
                }
                case DECIDED -> decided();
            }
        }

        private void decided() {
            List<Call> decided = inFlight;
            inFlight = List.of();
            if (session.outcomes().isEmpty()) {
                decided.forEach(this::reject);
                return;
            }
            for (int i = 0; i < decided.size(); i++) {
                Call call = decided.get(i);
                Outcome outcome = Outcome.ofCode(session.outcomes().byteAt(i));
                world.check(
                        outcome == world.outcomes.get(call.id),
                        () -> this + " reports " + outcome + " for " + call + ", the log says " + world.outcomes);
                if (outcome == Outcome.EXPIRED) {
                    waiting.add(call);
                } else if (outcome != Outcome.DONE) {
                    reject(call);
                }
            }
        }

        private void reject(Call call) {
            world.refused.add(Integer.toString(call.id));
            world.checkFiles();
        }

        /** Writes an entry with up to three calls. Some entries also end the round. */
        void begin() {
            if (!session.isOpen() || session.isBusy()) {
                return;
            }
            if (!world.settling) {
                Content content = Content.ALL.get(world.random.nextInt(3));
                waiting.add(
                        new Call(++world.calls, world.random.nextInt(4) > 0, content, world.random.nextInt(8) == 0));
            }
            List<Call> calls = new ArrayList<>();
            List<LogEntries.Encoded> changes = new ArrayList<>();
            while (!waiting.isEmpty() && calls.size() < 3) {
                long round = promise(waiting.element());
                if (round < 0) {
                    break;
                }
                calls.add(waiting.element());
                changes.add(LogEntries.encode(waiting.remove().inRound(round)));
            }
            long ended = world.random.nextInt(4) == 0 && !world.settling ? manifest.round() : 0;
            if (!calls.isEmpty() || ended > 0) {
                session.write(changes, ended, 0);
                inFlight = calls;
                written = session.toSend();
                world.tell(() -> this + " writes " + calls + (ended > 0 ? " and ends round " + ended : ""));
            }
        }

        /**
         * Asks the second node to keep the bytes of {@code call}. Returns the round of its promise, or -1 if the node
         * cannot answer now.
         */
        private long promise(Call call) {
            NodeProcess holder = world.second.process;
            if (!call.isPut) {
                return 0;
            }
            if (!holder.session.isOpen()) {
                return -1;
            }
            world.held.put(call.content, holder.manifest.round());
            return holder.manifest.round();
        }

        void send() throws IOException {
            ByteString entry = session.toSend();
            if (entry == null) {
                return;
            }
            boolean isWritten = entry.equals(written);
            boolean isRefused = isWritten && inFlight.stream().anyMatch(Call::refusedByTheLog);
            if (isRefused && (world.settling || world.random.nextBoolean())) {
                world.tell(() -> this + " hears that the log will never take its entry");
                if (world.without == Rule.EMPTY) {
                    inFlight.forEach(this::reject);
                } else {
                    session.reject();
                }
                return;
            }
            Copy copy = new Copy(this, entry, isWritten ? inFlight : List.of());
            if (world.settling) {
                world.commit(copy);
            } else if (!world.sent.contains(copy)) {
                world.sent.add(copy);
            }
        }

        /** Publishes the present state of the manifest. */
        void publish() {
            if (hasDisk() && (session.isOpen() || world.without == Rule.BARRIER)) {
                world.check(
                        manifest.appliedIndex() >= node.published,
                        () -> this + " published an older state: " + manifest.appliedIndex() + " after "
                                + node.published);
                node.published = manifest.appliedIndex();
            }
        }

        /** Deletes files whose promise has expired, unless they are registered. */
        void delete() {
            boolean mayDelete = session.isOpen() || world.without == Rule.BARRIER;
            if (node != world.second || !hasDisk() || !mayDelete) {
                return;
            }
            Set<Content> registered = new HashSet<>();
            manifest.page(null, 10).forEach(file -> registered.add(Content.of(file)));
            if (world.held
                    .entrySet()
                    .removeIf(kept -> kept.getValue() < manifest.round() && !registered.contains(kept.getKey()))) {
                world.tell(() -> this + " deletes all but " + world.held);
            }
            world.checkFiles();
        }

        @Override
        public String toString() {
            return "Process " + number + " of " + node.id;
        }
    }
}
