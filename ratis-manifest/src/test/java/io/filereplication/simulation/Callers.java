package io.filereplication.simulation;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.fetch.WriteQuorum;
import io.filereplication.manifest.Manifest;
import io.filereplication.pull.PullerConfig;
import io.filereplication.trash.TrashLimits;
import java.io.IOException;
import java.nio.channels.ReadableByteChannel;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Random;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/**
 * Concurrent callers of the whole API, on three paths and with three contents, so that their calls meet. They come in
 * short bursts. After each burst the faults end, and then every call must end and every change must be published.
 * Continuous calls would hide a lost event.
 */
final class Callers {
    /** The attribute that tells the puts of equal contents apart. */
    static final String CALL = "call";

    private static final List<FilePath> PATHS =
            Stream.of("a", "b", "d/x").map(FilePath::of).toList();
    private static final long SECOND = 1_000_000_000L;
    private static final int BURSTS = 12;
    /** More than a change leaves open, so that it keeps its first files before the commit. */
    private static final int LARGE_CHANGE_FILES = 33;

    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    /** A small disk has this much space besides the files that are there. */
    private static final int MAX_FREE_BYTES = 2 * PrefixDigests.CHUNK_BYTES;

    /** The delay of a loaded burst can last into the next bursts. */
    private static final long MAX_LOG_DELAY = 2 * SECOND;
    /** The longest time between two log entries of a busy writer, which may pause and open a session in between. */
    private static final long MAX_WRITER_GAP = 2 * MAX_LOG_DELAY + SECOND;

    /** A put needs fewer inodes, also with a new directory and its digests. */
    private static final int INODES_OF_A_PUT = 4;

    /** The conditions of a burst. Callers are interrupted and cancel their calls in each. */
    private enum Conditions {
        /** No call may fail, except by a conflict. */
        CALM,
        /** The log is slow. */
        LOADED,
        /** The disks are nearly full. */
        SHORT_OF_SPACE,
        FAULTY
    }

    /** The nodes of one seed. They have the default limits, except for the scans and the trash. */
    record Settings(int nodes, boolean scans, TrashLimits trash) implements Variant {
        static Settings draw(SplittableRandom random) {
            // A trash of two blocks makes the collector end a round every second.
            TrashLimits tiny = new TrashLimits(Duration.ofDays(1), OptionalLong.of(8 << 10));
            return new Settings(
                    random.nextInt(4) == 0 ? 1 : 3,
                    random.nextInt(3) == 0,
                    random.nextInt(3) == 0 ? tiny : TrashLimits.DEFAULT);
        }

        @Override
        public boolean hasCallers() {
            return true;
        }

        @Override
        public int nodes(int drawn) {
            return nodes;
        }

        @Override
        public boolean hasSmallLimits() {
            return false;
        }

        @Override
        public PullerConfig.Builder config(PullerConfig.Builder config) {
            return config.catchUpInterval(scans ? Duration.ofMinutes(1) : Duration.ofDays(100));
        }
    }

    /** A result of {@code lastSwitch} at rest, and the manifest at that time. */
    private record Switched(long number, Map<FilePath, FileEntry> entries) {}

    /** A delete that has followed a put, and the end of the log when it succeeded. */
    private record Deleted(SimulatedNode node, FilePath path, int position) {}

    private final World world;
    private final Kernel kernel;
    private final Faults faults;
    private final Disturbance disturbance;
    private final Ending ending;
    private final List<byte[]> contents = new ArrayList<>();
    private final List<Task> callers = new ArrayList<>();
    /** The callers that were interrupted in this burst, or have cancelled a call. */
    private final Set<Task> disturbed = new HashSet<>();

    /** The nodes that could not open a file after the last burst. */
    private final Set<SimulatedNode> recovering = new HashSet<>();

    private final Map<SimulatedNode, Switched> switches = new HashMap<>();
    private final List<Deleted> deletes = new ArrayList<>();

    private final boolean hasLinks;
    /** True if the disks run short of inodes instead of bytes. */
    private final boolean lacksInodes;

    private Conditions conditions = Conditions.CALM;
    private long burstStep;
    /** Half of the calls of a burst use this path and this content. */
    private FilePath hotPath = PATHS.get(0);

    private int hotContent;
    private int numbered;

    Callers(World world, Disturbance disturbance, Ending ending) {
        this.world = world;
        this.kernel = world.kernel();
        this.faults = world.faults();
        this.disturbance = disturbance;
        this.ending = ending;
        this.hasLinks = faults.below(4) > 0;
        this.lacksInodes = faults.below(4) == 0;
        int size = 4 + faults.below(3_000);
        contents.add(world.book().newContent(size));
        contents.add(world.book().newContent(faults.below(8) == 0 ? 0 : size));
        contents.add(world.book().newContent(faults.below(3) == 0 ? PrefixDigests.CHUNK_BYTES + size : size + 1));
    }

    /** Returns false if the cluster has not come to rest after a burst. */
    boolean run() {
        faults.end();
        if (!hasLinks) {
            world.nodes().forEach(SimulatedNode::refuseLinks);
        }
        world.nodes().forEach(SimulatedNode::start);
        boolean isAtRest = ending.settle();
        for (int burst = 0; burst < BURSTS && isAtRest; burst++) {
            while (!world.nodes().stream().allMatch(node -> running(node).knowsMembers())) {
                kernel.pause(SECOND); // until then, a node rejects puts
            }
            Following following = hasLinks && faults.below(6) == 0
                    ? new Following(running(any(world.nodes())), any(Reads.PREFIXES))
                    : null;
            burst();
            boolean isCalling;
            do {
                isCalling = isCalling(); // a busy writer pauses between its calls
                isAtRest = ending.settle();
            } while (isAtRest && isCalling);
            if (isAtRest) {
                if (following != null) {
                    following.end();
                }
                world.nodes().forEach(this::requireReadable);
                world.nodes().forEach(this::requireNewSwitch);
                deletes.forEach(this::requirePutCameFirst);
                kernel.pause(
                        faults.below(4) == 0
                                ? 70 * SECOND
                                : faults.between(0, SECOND)); // rounds end, and the trash fills
            }
        }
        if (isAtRest && lacksInodes) {
            putWithoutInodes(any(world.nodes()));
            isAtRest = ending.settle();
        }
        if (isAtRest) {
            repair();
        }
        return isAtRest;
    }

    private void burst() {
        conditions = any(List.of(
                Conditions.CALM, Conditions.CALM, Conditions.LOADED, Conditions.SHORT_OF_SPACE, Conditions.FAULTY));
        kernel.note("burst " + conditions, 0);
        burstStep = kernel.steps();
        hotPath = any(PATHS);
        hotContent = faults.below(contents.size());
        callers.clear();
        disturbed.clear();
        if (world.variant().rotsOften()) {
            world.nodes().forEach(this::rotUnpublished);
        } else if (faults.below(8) == 0) {
            rotUnpublished(any(world.nodes()));
        }
        switch (conditions) {
            case CALM -> {}
            case LOADED -> {
                faults.load();
                running(any(world.nodes())).raft().delay(faults.between(0, MAX_LOG_DELAY), 60 * SECOND);
            }
            case SHORT_OF_SPACE -> {
                hotContent = contents.size() - 1; // the largest
                for (SimulatedNode node : world.nodes()) {
                    if (lacksInodes) {
                        node.leaveFreeInodes(faults.below(INODES_OF_A_PUT));
                    } else {
                        node.leaveFreeBytes(faults.below(MAX_FREE_BYTES));
                    }
                }
            }
            case FAULTY -> faults.begin();
        }

        long spread = any(List.of(1L, SECOND / 100, SECOND));
        SimulatedNode node = any(world.nodes());
        for (int left = 1 + faults.below(5); left > 0; left--) {
            node = faults.below(2) == 0 ? node : any(world.nodes());
            begin(node, faults.between(0, spread));
        }
        if (faults.below(2) == 0) {
            interrupt(any(callers));
        }
        if (conditions == Conditions.CALM && faults.below(4) == 0) {
            kernel.pause(faults.between(0, spread));
            drain(running(node));
        }
        for (int left = conditions == Conditions.FAULTY ? 1 + faults.below(3) : 0; left > 0; left--) {
            kernel.pause(faults.between(0, SECOND / 2));
            disturbance.harmBriefly(any(world.nodes()));
        }
        long until = kernel.now() + (conditions == Conditions.LOADED ? 40 : 10) * SECOND;
        while (disturbance.isActive() || (kernel.now() < until && isCalling())) {
            kernel.pause(SECOND / 2);
            world.checks().everyNode();
        }
    }

    private boolean isCalling() {
        return callers.stream().anyMatch(task -> task.state != Task.State.ENDED);
    }

    /** Damages an earlier version, or the bytes of a failed put. A later put of that content must not count on them. */
    @SuppressWarnings("ReferenceEquality") // The book has one array for each content.
    private void rotUnpublished(SimulatedNode node) {
        FileEntry current = world.log().head().entries().get(hotPath);
        byte[] content = contents.get(hotContent);
        if (content.length > 0 && (current == null || contentOf(current) != content)) {
            int offset = faults.below(content.length);
            // The put of a cancelled call may still wait for the log. It has verified its copies before this damage.
            if (world.nodes().stream()
                    .map(SimulatedNode::life)
                    .noneMatch(life -> life != null && life.files().isPutting())) {
                node.rotUnpublished(hotPath, world.book().digestOfKnown(content), offset);
            }
        }
    }

    /** No inode is free, so the trash must give way. */
    private void putWithoutInodes(SimulatedNode node) {
        Life life = running(node);
        if (node.filesOnlyInTrash() < INODES_OF_A_PUT || !life.knowsMembers()) {
            return;
        }
        conditions = Conditions.SHORT_OF_SPACE;
        node.leaveFreeInodes(0);
        FilePath path = FilePath.of("last");
        Task putting = kernel.spawn(life.process(), "put", () -> life.calls().put(path, contents.get(0)));
        for (int second = 0; second < TIMEOUT.toSeconds() && putting.state != Task.State.ENDED; second++) {
            kernel.pause(SECOND);
        }
        if (!world.log().head().entries().containsKey(path)) {
            world.checks().violated(node, "a put lacks inodes although the trash has " + node.filesOnlyInTrash());
        }
    }

    private void begin(SimulatedNode node, long delayNanos) {
        Life life = running(node);
        callers.add(kernel.spawn(life.process(), "caller", () -> {
            kernel.pause(delayNanos);
            for (int left = 1 + faults.below(3); left > 0; left--) {
                call(life);
            }
        }));
    }

    /** Interrupts the caller at one of its next steps. */
    private void interrupt(Task caller) {
        int[] steps = {faults.below(40)};
        kernel.spawn(kernel.world(), "interrupt", () -> {
            kernel.awaitMoment(() -> kernel.current() == caller && steps[0]-- == 0, 2 * SECOND);
            disturbed.add(caller);
            kernel.interrupt(caller);
        });
    }

    private void drain(Life life) {
        kernel.spawn(
                life.process(),
                "drain",
                () -> life.calls().make("drain", () -> {
                    boolean hasFinished = life.drainAll(TIMEOUT);
                    boolean isWriting = life.raft().hasWrittenWithin(MAX_WRITER_GAP);
                    if (world.counts().fails(Check.DRAIN_FINISHES, !hasFinished)
                            && !world.counts().excuses(Excuse.NODE_KEPT_WRITING, isWriting)) {
                        world.checks().violated(life.node(), "drain waited in vain for the puts of its node");
                    }
                }));
    }

    private static Life running(SimulatedNode node) {
        return Objects.requireNonNull(node.life(), "Each burst begins with all nodes");
    }

    private <T> T any(List<T> list) {
        return list.get(faults.below(list.size()));
    }

    // The calls.

    private void call(Life life) {
        Calls calls = life.calls();
        int what = faults.below(125);
        FilePath path = faults.below(2) == 0 ? hotPath : any(PATHS);
        if (world.nodes().size() == 1 && what < 8) {
            largeChange(calls, path); // cheap without peers
        } else if (what < 22) {
            put(calls, path);
        } else if (what < 50) {
            commit(calls, "change", (change, request) -> fill(calls.api(), change, request));
        } else if (what < 56) {
            calls.delete(path);
        } else if (what < 64) {
            recreate(calls);
        } else if (what < 72) {
            overwrite(life, path);
        } else if (what < 76) {
            calls.restore();
        } else if (what < 79) {
            calls.emptyTrash(faults.below(2) == 0 ? "" : path.value());
        } else if (what < 81) {
            largeChange(calls, path);
        } else if (what < 83) {
            rewrite(calls, path);
        } else if (what < 90) {
            commit(
                    calls,
                    "conflict",
                    (change, request) -> add(change, request, path).expect(path, null));
        } else if (what < 94) {
            adopt(life);
        } else if (what < 97) {
            putAndDelete(calls);
        } else {
            calls.make("read", () -> new Reads(life).make(path));
        }
        Thread.interrupted();
    }

    private byte[] content() {
        return faults.below(2) == 0 ? contents.get(hotContent) : any(contents);
    }

    private Attributes attributes() {
        return faults.below(2) == 0 ? Attributes.NONE : Attributes.of(Map.of(CALL, String.valueOf(++numbered)));
    }

    private void put(Calls calls, FilePath path) {
        byte[] content = content();
        Attributes attributes = attributes();
        boolean isPlain = attributes.equals(Attributes.NONE);
        int how = faults.below(8);
        judge(calls, "put", request -> {
            FileReplication files = calls.api();
            ReadableByteChannel source = request.put(path, content, attributes);
            long round = calls.life().manifest().round();
            Runnable onCancel = () -> {
                if (isUnproposed(path, content, attributes, round)) {
                    world.promises().rejected(request);
                }
            };
            if (how == 0) {
                try (FileChange change = files.change()) {
                    if (isPlain) {
                        change.put(path, world.fileWith(content));
                    } else {
                        change.put(path, world.fileWith(content), attributes);
                    }
                    return awaitOrCancel(calls, change.commitAsync(), onCancel);
                }
            }
            return List.of(
                    switch (how) {
                        case 1, 2, 3 ->
                            awaitOrCancel(calls, files.putAsync(path, world.fileWith(content), attributes), onCancel);
                        case 4 ->
                            isPlain
                                    ? files.put(path, world.fileWith(content))
                                    : files.put(path, world.fileWith(content), attributes);
                        default -> files.put(path, source, attributes);
                    });
        });
    }

    /** True if a put that began in {@code round} cannot have been proposed, because no quorum has had its bytes. */
    private boolean isUnproposed(FilePath path, byte[] content, Attributes attributes, long round) {
        Sha256 sha256 = world.book().digestOfKnown(content);
        List<NodeId> holders = world.nodes().stream()
                .filter(node -> node.hasIntact(path, sha256) || node.damagedAt() >= 0)
                .map(SimulatedNode::id)
                .toList();
        return world.log().leader().round() == round
                && !Checks.isQuorum(holders, Set.copyOf(world.ids()), world.copies())
                && IntStream.rangeClosed(1, world.log().lastPosition())
                        .mapToObj(position ->
                                world.log().changeAt(position).entries().get(path))
                        .noneMatch(entry -> entry != null && entry.attributes().equals(attributes));
    }

    /** Deletes a new path without waiting for its put, which may be cancelled at any step. */
    private void putAndDelete(Calls calls) {
        FilePath path = FilePath.of("ordered/" + ++numbered);
        byte[] content = content();
        calls.put("put and delete", request -> {
            var _ = request.put(path, content, Attributes.NONE);
            CompletableFuture<FileEntry> put = calls.api().putAsync(path, world.fileWith(content), Attributes.NONE);
            if (faults.below(2) == 0) {
                kernel.pause(faults.between(0, SECOND / 20));
                put.cancel(true);
            }
            calls.make("delete", () -> {
                calls.await(calls.api().deleteAsync(path));
                deletes.add(new Deleted(calls.node(), path, world.log().lastPosition()));
            });
            return List.of(calls.await(put));
        });
    }

    /** Only the first registration of the path is the put, because another caller may restore the file. */
    private void requirePutCameFirst(Deleted delete) {
        IntPredicate hasFile = at -> world.log().changeAt(at).entries().containsKey(delete.path());
        OptionalInt put = IntStream.rangeClosed(1, world.log().lastPosition())
                .filter(hasFile)
                .findFirst();
        if (put.isPresent()
                && IntStream.rangeClosed(put.getAsInt(), delete.position()).allMatch(hasFile)) {
            world.checks().violated(delete.node(), "the put of " + delete.path() + " has outlived a later delete");
        }
    }

    /** A busy writer. */
    private void rewrite(Calls calls, FilePath path) {
        for (int i = 0; i < 15; i++) {
            byte[] content = contents.get(i % 2);
            judge(
                    calls,
                    "rewrite",
                    request -> List.of(
                            calls.api().put(path, request.put(path, content, Attributes.NONE), Attributes.NONE)));
            kernel.pause(SECOND / 2);
        }
    }

    /** Deletes files, and then puts some paths again in one change, without waiting in between. */
    private void recreate(Calls calls) {
        List<FileEntry> before =
                PATHS.stream().map(calls.api()::get).filter(Objects::nonNull).toList();
        List<FilePath> paths = somePaths();
        for (FilePath path : somePaths()) {
            calls.make("delete", () -> {
                var _ = calls.api().deleteAsync(path);
            });
        }
        commit(calls, "recreate", (change, request) -> {
            for (FilePath path : paths) {
                byte[] content = before.stream()
                        .filter(entry -> entry.path().equals(path) && faults.below(2) == 0)
                        .map(this::contentOf)
                        .findFirst()
                        .orElseGet(() -> content());
                change.put(path, request.put(path, content, Attributes.NONE), Attributes.NONE);
            }
        });
    }

    private List<FilePath> somePaths() {
        List<FilePath> paths = new ArrayList<>(PATHS);
        Collections.shuffle(paths, new Random(faults.below(1 << 30)));
        return paths.subList(0, any(List.of(1, 2, 2, 3)));
    }

    /** A change that stays open for a while. Its other files are equal in each change, so most do not travel again. */
    private void largeChange(Calls calls, FilePath path) {
        commit(calls, "large change", (change, request) -> {
            add(change, request, path);
            for (int i = 0; i < LARGE_CHANGE_FILES; i++) {
                FilePath other = FilePath.of("tree/" + i);
                change.put(other, request.put(other, contents.get(0), Attributes.NONE), Attributes.NONE);
            }
            kernel.pause(faults.between(0, 3 * SECOND));
        });
    }

    /**
     * Renames a new file over the path, and registers it. Not while the registration may fail, which would leave a
     * damaged node.
     */
    private void overwrite(Life life, FilePath path) {
        boolean mayFail = conditions == Conditions.FAULTY || conditions == Conditions.SHORT_OF_SPACE;
        if (!mayFail && !Objects.requireNonNull(life.switching()).isHeld()) {
            life.node().overwrite(path, content());
            Task registering =
                    kernel.spawn(life.process(), "register", () -> life.calls().register(path));
            while (registering.state != Task.State.ENDED) {
                kernel.pause(SECOND / 50);
            }
        }
    }

    /**
     * Writes a new file in place, finds it among the unregistered ones, and registers it. A task of its own is not
     * interrupted.
     */
    private void adopt(Life life) {
        if (conditions != Conditions.CALM) {
            return;
        }
        Calls calls = life.calls();
        String directory = "in-place/" + ++numbered + "/";
        FilePath path = FilePath.of(directory + "file");
        byte[] content = content();
        kernel.spawn(
                life.process(),
                "adopt",
                () -> calls.make("adopt", () -> {
                    if (!life.node().place(path, content)) {
                        return;
                    }
                    requireUnregistered(calls, directory, List.of(path));
                    if (faults.below(2) == 0) {
                        FileReplication.TreeResult tree =
                                calls.await(calls.api().registerTreeAsync(directory, Attributes.NONE));
                        if (!tree.equals(new FileReplication.TreeResult(1, 0, 0, Map.of()))) {
                            world.checks().violated(life.node(), "a tree of one file has the result " + tree);
                        }
                    } else {
                        calls.put("register", request -> {
                            request.reuse(path, content, Attributes.NONE);
                            try (FileChange change = calls.api().change()) {
                                return change.register(path, Attributes.NONE).commit();
                            }
                        });
                    }
                    requireUnregistered(calls, directory, List.of());
                    calls.delete(path);
                }));
    }

    private void requireUnregistered(Calls calls, String prefix, List<FilePath> expected) throws StorageException {
        List<FilePath> found = new ArrayList<>();
        calls.api().unregistered(prefix, found::add);
        if (!found.equals(expected)) {
            world.checks().violated(calls.node(), "the unregistered files are " + expected + ", not " + found);
        }
    }

    private FileChange add(FileChange change, Promises.Request request, FilePath path)
            throws IOException, StorageException {
        byte[] content = content();
        Attributes attributes = attributes();
        ReadableByteChannel source = request.put(path, content, attributes);
        switch (faults.below(6)) {
            case 0 -> Calls.write(change, path, source, attributes);
            case 1 ->
                change.put(path, Source.stream(content, sent -> true), Attributes.NONE)
                        .attributes(path, attributes);
            case 2 -> change.write(path, attributes, out -> out.write(content));
            default -> change.put(path, source, attributes);
        }
        return change;
    }

    private void fill(FileReplication files, FileChange change, Promises.Request request)
            throws IOException, StorageException, InterruptedException {
        List<FilePath> targets = somePaths();
        List<FilePath> movable = new ArrayList<>(PATHS);
        movable.removeAll(targets);
        for (FilePath target : targets) {
            FileEntry source = files.get(any(PATHS));
            int what = faults.below(source == null ? 6 : 12);
            if (what < 5) {
                add(change, request, target);
            } else if (what == 5) {
                change.delete(target);
            } else if (what < 8 && movable.remove(source.path())) {
                request.reuse(target, contentOf(source), source.attributes());
                change.move(source, target);
            } else if (what == 8) {
                change.restore(at(target, source), request.restore(target, contentOf(source)));
            } else {
                Attributes attributes = attributes();
                request.reuse(target, contentOf(source), attributes);
                switch (what % 3) {
                    case 0 -> change.copy(source, target, attributes);
                    case 1 -> change.copyInBackground(source, target, attributes);
                    default -> change.concatenate(target, List.of(source), attributes);
                }
            }
            if (faults.below(8) == 0) {
                change.expect(target, files.get(target));
            }
        }
        if (faults.below(8) == 0
                && world.nodes().stream().allMatch(node -> PATHS.stream().allMatch(node::wants))) {
            request.copies(world.nodes().size());
            change.copies(world.nodes().size());
        }
    }

    /** The entry of a backup that had this content at {@code path}. */
    private static FileEntry at(FilePath path, FileEntry source) {
        return new FileEntry(
                path,
                source.sha256(),
                source.sizeBytes(),
                source.originNodeId(),
                Instant.EPOCH.plusSeconds(source.lsn().index()),
                Attributes.NONE,
                source.contentLsn(),
                source.lsn());
    }

    private byte[] contentOf(FileEntry entry) {
        return Objects.requireNonNull(world.book().contentOf(entry.sha256()));
    }

    private interface Filling {
        void fill(FileChange change, Promises.Request request)
                throws IOException, StorageException, InterruptedException;
    }

    private void commit(Calls calls, String name, Filling filling) {
        judge(calls, name, request -> {
            try (FileChange change = calls.api().change()) {
                filling.fill(change, request);
                ByteString attached = ByteString.copyFromUtf8(faults.below(8) == 0 ? "call " + ++numbered : "");
                if (!attached.isEmpty()) {
                    change.attach(attached.toByteArray());
                }
                List<FileEntry> entries = switch (faults.below(20)) {
                    case 0 ->
                        throw new ChangeRefusedException(
                                ChangeRefusedException.Reason.CONFLICT, "The caller drops it", Map.of());
                    case 1, 2 -> awaitOrCancel(calls, calls.api().commitIf(change, () -> faults.below(4) > 0));
                    case 3, 4, 5, 6, 7, 8 -> awaitOrCancel(calls, change.commitAsync());
                    default -> change.commit();
                };
                if (!attached.isEmpty() && !world.wasAttached(attached)) {
                    world.checks().violated(calls.node(), "a change was committed without its attached bytes");
                }
                return entries;
            }
        });
    }

    private <T> T awaitOrCancel(Calls calls, CompletableFuture<T> result)
            throws IOException, StorageException, InterruptedException {
        return awaitOrCancel(calls, result, () -> {});
    }

    private <T> T awaitOrCancel(Calls calls, CompletableFuture<T> result, Runnable onCancel)
            throws IOException, StorageException, InterruptedException {
        if (faults.below(4) == 0) {
            disturbed.add(kernel.current());
            kernel.pause(faults.between(0, faults.below(2) == 0 ? 1_000 : SECOND / 50));
            if (result.cancel(true)) {
                onCancel.run();
            }
        }
        return calls.await(result);
    }

    /**
     * Makes a call that puts files. If its caller supplies the bytes and nothing fails, only a conflict may reject it.
     */
    private void judge(Calls calls, String name, Calls.Put put) {
        calls.put(name, request -> {
            try {
                return put.make(request);
            } catch (IOException | StorageException e) {
                boolean isConflict = e instanceof ChangeRefusedException rejection
                        && rejection.reason() == ChangeRefusedException.Reason.CONFLICT;
                boolean isWanted =
                        world.nodes().stream().allMatch(node -> PATHS.stream().allMatch(node::wants));
                if (conditions == Conditions.CALM
                        && isWanted
                        && !isConflict
                        && request.suppliesAllBytes()
                        && !disturbed.contains(kernel.current())) {
                    world.checks()
                            .violated(
                                    calls.node(),
                                    "a put failed, although only other callers were disturbed" + ": " + e);
                }
                throw e;
            }
        });
    }

    // Reads.

    /** The number has changed if the manifest has, also across a restart. */
    private void requireNewSwitch(SimulatedNode node) {
        Switched now = new Switched(
                running(node).calls().api().lastSwitch(), running(node).apply().entries());
        Switched before = switches.put(node, now);
        if (before != null
                && before.number() == now.number()
                && !before.entries().equals(now.entries())) {
            world.checks().violated(node, "lastSwitch is still " + now.number() + ", although files have changed");
        }
    }

    /**
     * Each published file can be opened at once, unless the burst had faults or the node is still recovering from
     * earlier ones.
     */
    private void requireReadable(SimulatedNode node) {
        Life life = running(node);
        boolean isHealthy = !recovering.remove(node) && conditions != Conditions.FAULTY && node.damagedAt() < burstStep;
        for (FilePath path : PATHS) {
            FileEntry entry = life.manifest().get(path);
            if (node.injured().contains(path)) {
                recovering.add(node);
            } else if (entry != null && node.wants(entry)) {
                try {
                    life.calls().api().open(entry).close();
                } catch (IOException | StorageException e) {
                    recovering.add(node);
                    if (isHealthy
                            && !node.unrecorded().contains(path)) { // a file that was written in place is hashed first
                        world.checks().violated(node, "an intact published file cannot be opened" + ": " + e);
                    }
                }
            }
        }
    }

    /**
     * Nothing has noticed the damage so far, and only a scan deletes the bytes of failed puts. An operator does both.
     */
    private void repair() {
        // No later scan follows, and a scan spares the files of a cancelled put until it has missed three reminders.
        kernel.pause(3 * WriteQuorum.REMINDER_INTERVAL.toNanos());
        for (SimulatedNode node : world.nodes()) {
            Life life = running(node);
            kernel.spawn(
                    life.process(),
                    "repair",
                    () -> life.calls().make("verify", () -> {
                        for (FileEntry entry : life.calls().api().list("", null, Manifest.MAX_PAGE)) {
                            if (node.injured().contains(entry.path())) {
                                var _ = life.calls().api().verify(entry, 0);
                            }
                        }
                        life.puller().runCatchUp();
                    }));
        }
    }
}
