package io.filereplication.simulation;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.disk.Names;
import io.filereplication.manifest.Manifest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * What happens to the cluster while it is disturbed: the applications' work and the world's mischief, drawn from the
 * seed.
 */
final class Disturbance {
    private static final List<FilePath> PATHS =
            Stream.of("a", "b", "c", "d/x", "d/y", "e/f/z").map(FilePath::of).toList();
    /** With a file that must make room for a directory of its name, and the other way round. */
    private static final List<FilePath> PATHS_IN_THE_WAY =
            Stream.of("a", "b", "d", "d/x", "d/y", "e/f/z").map(FilePath::of).toList();

    private static final FilePath LATEST = FilePath.of("latest");

    /** An action: several files change together. */
    static final int CHANGE = 0;
    /** An action: files are put. */
    static final int PUT = 10;
    /** An action: a file is written in place and registered. */
    static final int IN_PLACE = 32;
    /** An action: a file is deleted. */
    static final int DELETE = 38;
    /** An action: a node is killed, or loses its power. */
    static final int CRASH = 43;
    /** An action: a node is closed and started again. */
    static final int RESTART = 52;
    /** An action: a published file rots. */
    static final int ROT = 71;
    /** An action: the clock of a node jumps. */
    static final int JUMP_CLOCK = 81;
    /** An action: the members change, without any precaution. */
    static final int SET_MEMBERS = 85;
    /** An action: a node pulls nothing for a while. */
    static final int PAUSE = 90;
    /** An action: the bandwidth of a node is limited. */
    static final int LIMIT = 94;
    /** An action: a node takes the next step in the rotation of the secret. */
    static final int ROTATE = 97;
    /** An action: a node cannot write its Raft log any more. */
    static final int FAIL_LOG = 100;
    /** An action that only {@link Variant#MOVES} has: registered files are moved, copied or concatenated. */
    static final int MOVE = 107;
    /** An action that only {@link Variant#UPLOADS} has: a file is put in parts, as S3 does it. */
    static final int UPLOAD = 108;

    private static final long SECOND = 1_000_000_000L;
    /** So few, that it happens to one of them more than once. */
    private static final int IN_PLACE_NODES = 2;
    /** About as long as a node needs to remove a deleted file. */
    private static final long LONGEST_CHANGE_OF_MIND = SECOND / 10;

    /** So that there is something for a limit to hold up. */
    private static final int PUTS_TO_LIMIT = 9;
    /** More than there are workers. */
    private static final int LARGE_PUTS_TO_LIMIT = 3;
    /** Of 100 files, so that there are fetches to continue. */
    private static final int LARGE_FILES_TO_RESUME = 35;

    private final World world;
    private final Kernel kernel;
    private final Faults faults;
    private final int actions;
    /** Before this action the log is lost; -1 if it never is. */
    private final int losesLogAt;

    private final boolean inTheWay;
    /** Whether nodes lose their journals all the time, and read slowly what they have to verify. */
    private final boolean forgetful;
    /** Whether there are many files of several chunks. */
    private final boolean large;

    /** The actions that are planned for later. */
    private int planned;

    Disturbance(World world, int actions) {
        this.world = world;
        this.kernel = world.kernel();
        this.faults = world.faults();
        this.actions = actions;
        int kind = faults.below(8);
        this.inTheWay = kind < 2;
        this.forgetful = kind > 3;
        if (faults.below(2) == 0) {
            any(world.nodes()).picky(true);
        }
        this.large = faults.below(6) == 0;
        this.losesLogAt = faults.below(4) == 0 ? faults.below(actions) : -1;
    }

    void run() {
        world.nodes().forEach(node -> node.slowToVerify(forgetful));
        world.nodes().forEach(this::startSoon);
        for (int i = 0; i < actions; i++) {
            long[] pauses = {SECOND / 50, SECOND / 2, SECOND / 2, 5 * SECOND};
            long most = pauses[faults.below(pauses.length)];
            for (long left = faults.between(1_000_000, most); left > 0; left -= SECOND / 2) {
                kernel.pause(Math.min(left, SECOND / 2));
                world.checks().everyNode();
            }
            if (i == losesLogAt) {
                loseLog();
            }
            act();
        }
    }

    /**
     * All members lose their Raft directories. Somebody registers again what is left, and accepts the manifest on each
     * node.
     */
    private void loseLog() {
        if (faults.below(2) == 0) {
            world.awaitRareMoment(any(world.nodes()));
        }
        for (SimulatedNode node : world.nodes()) {
            if (node.isUp()) {
                faults.felt(FaultKind.LOG_LOST, node);
                node.die();
            }
            node.loseLog();
            startSoon(node);
            later(60 * SECOND, () -> inProcess(node, "accept", Calls::acceptManifest));
        }
        world.loseLog();
        SimulatedNode one = any(world.nodes());
        later(20 * SECOND, () -> inProcess(one, "register again", Calls::registerEverything));
    }

    private void inProcess(SimulatedNode node, String name, Consumer<Calls> action) {
        Life life = node.life();
        if (life != null && life.isOpen()) {
            kernel.spawn(node.process(), name, () -> action.accept(life.calls()));
        }
    }

    /** Does one action, which the variant may choose. */
    void act() {
        int what = world.variant().action(faults.below(107));
        SimulatedNode node = any(world.nodes());
        if (what < 10) {
            compact(node);
        } else if (what < 32) {
            put(node);
        } else if (what < 38) {
            registerInPlace(any(world.nodes().subList(0, IN_PLACE_NODES)));
        } else if (what < 43) {
            delete();
        } else if (what == MOVE) {
            inProcess(node, "move", this::move);
        } else if (what == UPLOAD) {
            uploadInParts();
        } else if (what >= 103) {
            inProcess(node, "restore", calls -> {
                if (faults.below(2) == 0) {
                    world.awaitRareMoment(node);
                }
                calls.restore();
            });
        } else if (faults.below(what >= 71 && what < 81 ? 2 : 8) == 0) {
            kernel.spawn(kernel.world(), "ambush", () -> {
                world.awaitRareMoment(node);
                if (faults.areOn()) {
                    harm(what, node);
                }
            });
        } else {
            harm(what, node);
        }
    }

    private void harm(int what, SimulatedNode node) {
        if (what < 52) {
            crash(node);
        } else if (what < 56) {
            closeAndStart(node);
        } else if (what < 61) {
            stopForAWhile(node);
        } else if (what < 67) {
            cut(node);
        } else if (what < 69) {
            fillDisk(node);
        } else if (what < 71) {
            block(node);
        } else if (what < 77) {
            rot(node);
        } else if (what < 81) {
            takeAway(node);
        } else if (what < 85) {
            node.jumpClock(faults.between(-7_200_000, 7_200_000));
        } else if (what < 90) {
            changeMembers();
        } else if (what < 94) {
            pausePulling(node);
        } else if (what < 97) {
            limitBandwidth(node);
        } else if (what < 100) {
            rotateSecret(node);
        } else {
            failLog(node);
        }
    }

    private void block(SimulatedNode node) {
        node.block(any(PATHS));
        later(60 * SECOND, () -> node.block(null));
    }

    /**
     * Where nobody puts: a file that is written in place of one that is on its way here is taken for a foreign one. If
     * there is one already, it is deleted, and registered again while it is being removed, by a process that may die
     * with that on its way.
     */
    private void registerInPlace(SimulatedNode node) {
        Life life = node.life();
        FilePath path = FilePath.of("in-place/" + node.id());
        if (life == null || !life.isOpen() || node.isBusy()) {
            return;
        }
        byte[] content = world.book().newContent(sizeFor(path));
        kernel.spawn(node.process(), "register in place", () -> {
            if (faults.below(2) == 0) {
                world.awaitRareMoment(node);
            }
            if (!world.log().head().entries().containsKey(path)) {
                if (!life.isClosing() && node.place(path, content)) {
                    life.calls().register(path);
                }
            } else if (!node.injured().contains(path)) {
                delete(path);
                kernel.awaitMoment(() -> !world.log().head().entries().containsKey(path), 10 * SECOND);
                kernel.pause(faults.between(0, LONGEST_CHANGE_OF_MIND));
                boolean dies = faults.below(2) == 0;
                if (dies) {
                    later(2 * SECOND, () -> crash(node));
                }
                life.raft().delay(faults.between(0, (dies ? 20 : 5) * SECOND), 5 * SECOND);
                life.calls().register(path);
            }
        });
    }

    private void pausePulling(SimulatedNode node) {
        Life life = node.life();
        if (life == null || !life.isOpen()) {
            return;
        }
        faults.felt(FaultKind.PULLING_PAUSED, node);
        if (faults.below(3) == 0) {
            Duration timeout = Duration.ofNanos(faults.between(0, 5 * SECOND));
            kernel.spawn(node.process(), "drain", () -> life.drain(timeout));
        } else {
            life.pause();
        }
        later(20 * SECOND, life::resume);
    }

    private void limitBandwidth(SimulatedNode node) {
        Life life = node.life();
        if (life != null && life.isOpen()) {
            faults.felt(FaultKind.BANDWIDTH_LIMITED, node);
            long[] rates = {20, 50, 100, 1_000};
            life.limit(OptionalLong.of(rates[faults.below(rates.length)]));
            later(60 * SECOND, () -> life.limit(OptionalLong.empty()));
            List<SimulatedNode> others =
                    world.nodes().stream().filter(other -> other != node).toList();
            putBurst(others.isEmpty() ? node : any(others));
        }
    }

    /** Files that do not supersede one another, all at once; sometimes with large ones before the others. */
    private void putBurst(SimulatedNode node) {
        Life life = node.life();
        int large = faults.below(3) == 0 ? LARGE_PUTS_TO_LIMIT : 0;
        for (int i = 0; i < PUTS_TO_LIMIT && life != null && life.isOpen(); i++) {
            FilePath path = FilePath.of("burst/" + i);
            byte[] content =
                    world.book().newContent((i < large ? PrefixDigests.CHUNK_BYTES : 0) + 1 + faults.below(3_000));
            kernel.spawn(node.process(), "put", () -> life.calls().put(path, content));
        }
    }

    private void rotateSecret(SimulatedNode node) {
        if (world.variant().rotatesCarelessly()) {
            world.rotation().skipAhead(node.number());
        } else {
            boolean advanced = world.rotation().advance(node.number());
            for (SimulatedNode other : world.nodes()) {
                advanced = advanced || world.rotation().advance(other.number());
            }
        }
        faults.felt(FaultKind.SECRET_ROTATED, node);
    }

    <T> T any(List<T> list) {
        return list.get(faults.below(list.size()));
    }

    /** Plans the end of a harm. */
    void later(long atMost, Runnable action) {
        planned++;
        kernel.at(
                faults.between(1_000_000, atMost),
                () -> kernel.spawn(kernel.world(), "later", () -> {
                    action.run();
                    planned--;
                }));
    }

    /** True until each harm has ended by itself. */
    boolean isActive() {
        return planned > 0;
    }

    /** Does one harm whose end needs no scan. */
    void harmBriefly(SimulatedNode node) {
        switch (faults.below(10)) {
            case 0, 1 -> crash(node);
            case 2 -> closeAndStart(node);
            case 3 -> stopForAWhile(node);
            case 4 -> cut(node);
            case 5 -> fillDisk(node);
            case 6, 7 -> rot(node);
            case 8 -> takeAway(node);
            default -> pausePulling(node);
        }
    }

    private void put(SimulatedNode node) {
        Life life = node.life();
        int times = faults.below(3) == 0 ? 5 : 1;
        for (int i = 0; i < times; i++) {
            FilePath path = any(inTheWay ? PATHS_IN_THE_WAY : PATHS);
            byte[] content = world.book().newContent(sizeFor(path));
            if (life != null && life.isOpen()) {
                kernel.spawn(node.process(), "put", () -> life.calls().put(path, content));
            }
        }
    }

    /** Some files are replaced by others, together with one that every such change rewrites. */
    private void compact(SimulatedNode node) {
        Life life = node.life();
        List<FilePath> registered = world.log().head().entries().keySet().stream()
                .filter(PATHS::contains)
                .toList();
        Set<FilePath> deletes = new TreeSet<>();
        for (int i = faults.below(3); i > 0 && !registered.isEmpty(); i--) {
            deletes.add(any(registered));
        }
        Map<FilePath, byte[]> puts = new TreeMap<>();
        for (int i = faults.below(3); i >= 0; i--) {
            FilePath path = any(PATHS);
            if (!deletes.contains(path)) {
                puts.put(path, world.book().newContent(1 + size()));
            }
        }
        if (faults.below(2) == 0) {
            puts.put(LATEST, world.book().newContent(1 + faults.below(100)));
        }
        if (life != null && life.isOpen() && !puts.isEmpty()) {
            kernel.spawn(node.process(), "change", () -> life.calls().change(puts, Map.of(), deletes));
        }
    }

    /** Gives a registered content another path: by a move, a swap, a move with a copy, a copy, or a concatenation. */
    private void move(Calls calls) {
        List<FileEntry> registered = calls.files().list("", null, Manifest.MAX_PAGE).stream()
                .filter(entry -> PATHS.contains(entry.path()))
                .toList();
        if (registered.isEmpty()) {
            return;
        }
        FileEntry source = any(registered);
        FileEntry other = any(registered);
        List<FilePath> targets = new ArrayList<>(PATHS);
        targets.remove(source.path());
        FilePath target = targets.remove(faults.below(targets.size()));
        int kind = faults.below(8);
        if (kind < 3) {
            calls.change(Map.of(), Map.of(target, source), Set.of());
        } else if (kind == 3 && !other.equals(source)) {
            calls.change(Map.of(), new TreeMap<>(Map.of(other.path(), source, source.path(), other)), Set.of());
        } else if (kind == 4) {
            calls.change(Map.of(any(targets), contentOf(source)), Map.of(target, source), Set.of());
        } else if (kind == 5 && source.sizeBytes() + other.sizeBytes() < 4 * PrefixDigests.CHUNK_BYTES) {
            calls.concatenate(
                    target, List.of(source, other), world.book().concatenate(contentOf(source), contentOf(other)));
        } else {
            calls.put(target, contentOf(source));
        }
    }

    /**
     * Sends the parts to any nodes at once, and some twice or never. The node that ends last completes the upload.
     * There are few directories, so that uploads also replace and delete each other's parts.
     */
    private void uploadInParts() {
        String directory = Names.S3_PARTS + "upload-" + faults.below(8);
        List<FilePath> paths = IntStream.rangeClosed(1, 2 + faults.below(3))
                .mapToObj(number -> FilePath.of(directory + "/0000" + number))
                .toList();
        AtomicInteger running = new AtomicInteger();
        for (FilePath path : paths) {
            int size = faults.below(6) == 0 ? PrefixDigests.CHUNK_BYTES + 1 : 400_000 + faults.below(300_000);
            byte[] content = world.book().newContent(size);
            for (int times = faults.below(12) == 0 ? faults.below(3) : 1; times > 0; times--) {
                inProcess(any(world.nodes()), "part", calls -> {
                    running.incrementAndGet();
                    calls.putPart(path, content);
                    if (running.decrementAndGet() == 0) {
                        completeOrAbort(calls, paths);
                    }
                });
            }
        }
    }

    private void completeOrAbort(Calls calls, List<FilePath> paths) {
        List<FileEntry> parts =
                paths.stream().map(calls.files()::get).filter(Objects::nonNull).toList();
        if (!parts.isEmpty() && faults.below(8) > 0) {
            byte[] content = parts.stream()
                    .map(this::contentOf)
                    .reduce(world.book()::concatenate)
                    .orElseThrow();
            calls.concatenate(any(PATHS), parts, content);
        }
        calls.change(Map.of(), Map.of(), new TreeSet<>(paths));
    }

    private byte[] contentOf(FileEntry entry) {
        return Objects.requireNonNull(world.book().contentOf(entry.sha256()));
    }

    /** Sometimes the one that the file has already: a size says nothing about a content. */
    private int sizeFor(FilePath path) {
        FileEntry known = world.log().head().entries().get(path);
        return known != null && faults.below(5) == 0 ? (int) known.sizeBytes() : size();
    }

    private int size() {
        int percent = Math.max(world.variant().largeFilesPercent(), large ? LARGE_FILES_TO_RESUME : 0);
        int kind = faults.below(100);
        if (kind < 8) {
            return 0;
        }
        if (kind < 95 - percent) {
            // Members relay the larger ones of these while the hold request waits.
            return (kind < 20 ? 140_000 : 1) + faults.below(3_000);
        }
        return (kind < 100 - percent ? 1 : 2) * PrefixDigests.CHUNK_BYTES + faults.below(5_000);
    }

    private void delete() {
        List<FilePath> registered = List.copyOf(world.log().head().entries().keySet());
        if (!registered.isEmpty()) {
            delete(any(registered));
        }
    }

    private void delete(FilePath path) {
        List<SimulatedNode> running =
                world.nodes().stream().filter(SimulatedNode::isUp).toList();
        if (!running.isEmpty()) {
            inProcess(any(running), "delete", calls -> calls.delete(path));
        }
    }

    private void startSoon(SimulatedNode node) {
        later(3 * SECOND, () -> {
            if (!node.isUp()) {
                node.start();
            }
        });
    }

    private void crash(SimulatedNode node) {
        if (!node.isUp()) {
            return;
        }
        boolean power = faults.below(2) == 0;
        if (faults.below(3) == 0) {
            if (power) {
                node.lostPower();
            }
            node.die();
        } else {
            node.crashSoon(faults.below(40), power);
            kernel.pause(SECOND / 2);
            node.die();
        }
        maybeLoseJournal(node);
        boolean again = faults.below(3) == 0;
        later(faults.below(3) == 0 ? 20 * SECOND : 3 * SECOND, () -> {
            if (!node.isUp()) {
                node.start();
                if (again) {
                    losePowerAtStart(node);
                }
            }
        });
    }

    /** The power fails while the process finishes what the last one began. */
    private void losePowerAtStart(SimulatedNode node) {
        node.crashSoon(faults.below(40), true);
        kernel.pause(SECOND);
        node.die();
        startSoon(node);
    }

    private void maybeLoseJournal(SimulatedNode node) {
        if (!world.variant().hasCallers() && faults.below(forgetful ? 2 : 6) == 0) {
            node.journalWillBeLost();
        }
    }

    private void closeAndStart(SimulatedNode node) {
        Life life = node.life();
        if (life != null && life.isOpen() && !node.isBusy()) {
            faults.felt(FaultKind.RESTART, node);
            node.close(life);
            maybeLoseJournal(node);
            if (faults.below(3) == 0) {
                node.filesWillBeMoved();
            }
            startSoon(node);
        }
    }

    /**
     * Not if another log has failed: the others have to be a majority. The process is started again soon, or when
     * nothing fails any more.
     */
    private void failLog(SimulatedNode node) {
        Life life = node.life();
        if (life != null && life.isOpen() && world.nodes().stream().noneMatch(SimulatedNode::hasFailedLog)) {
            faults.felt(FaultKind.LOG_FAILED, node);
            life.failLog();
            later(60 * SECOND, () -> {
                if (faults.areOn() && node.hasFailedLog()) {
                    closeAndStart(node);
                }
            });
        }
    }

    private void stopForAWhile(SimulatedNode node) {
        SimulatedProcess process = node.process();
        if (node.isUp() && !process.isStopped()) {
            process.stop(true);
            faults.felt(FaultKind.STOPPED_FOR_A_WHILE, node);
            later(20 * SECOND, () -> {
                process.stop(false);
                node.losesTimeUntil(kernel.now());
            });
        }
    }

    private void cut(SimulatedNode one) {
        List<SimulatedNode> others = faults.below(2) == 0 ? world.nodes() : List.of(any(world.nodes()));
        for (SimulatedNode other : others) {
            if (other != one) {
                world.network().cut(one.id(), other.id(), true);
                later(15 * SECOND, () -> world.network().cut(one.id(), other.id(), false));
            }
        }
    }

    private void fillDisk(SimulatedNode node) {
        node.full(true);
        later(15 * SECOND, () -> node.full(false));
    }

    private void rot(SimulatedNode one) {
        spoil(one, (node, entry) -> node.rot(entry.path(), faults.below((int) entry.sizeBytes())));
    }

    private void takeAway(SimulatedNode one) {
        spoil(one, (node, entry) -> node.takeAway(entry.path()));
    }

    private interface Spoil {
        void spoil(SimulatedNode node, FileEntry entry);
    }

    private void spoil(SimulatedNode node, Spoil how) {
        List<FileEntry> candidates = spoilable(node);
        if (!candidates.isEmpty() && node.isUp() && !node.isBusy()) {
            how.spoil(node, any(candidates));
        }
    }

    /** Registered files of {@code node} of which another node has a good copy as well. */
    private List<FileEntry> spoilable(SimulatedNode node) {
        List<FileEntry> candidates = new ArrayList<>();
        for (FileEntry entry : world.log().head().entries().values()) {
            byte[] bytes = node.disk().bytes(entry.path().value());
            boolean whole = bytes != null
                    && bytes.length > 0
                    && world.book().versionsOf(entry.path(), bytes).contains(entry.contentLsn());
            if (whole && world.checks().goodCopies(entry) > 1) {
                candidates.add(entry);
            }
        }
        return candidates;
    }

    private void changeMembers() {
        Set<NodeId> members = new TreeSet<>(world.log().head().members());
        NodeId one = any(world.ids());
        if (members.contains(one) && members.size() > 2) {
            members.remove(one);
        } else {
            members.addAll(world.ids());
        }
        world.log().setMembers(members);
        kernel.signal(world.log().grew);
    }
}
