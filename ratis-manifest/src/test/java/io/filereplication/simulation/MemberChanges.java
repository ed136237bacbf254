package io.filereplication.simulation;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileVersion;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.ids.MemberName;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.NodeLog;
import io.filereplication.membership.JoinHandler;
import io.filereplication.plugin.GroupOfIds;
import io.filereplication.status.JoinRequest;
import io.filereplication.status.MemberAnswer;
import io.filereplication.status.NodeStatus;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.apache.ratis.protocol.RaftPeer;
import org.jspecify.annotations.Nullable;

/**
 * The real {@code MemberChange} removes, adds and replaces voters during the {@link Disturbance}, down to one voter and
 * up again. Replacements go through the real {@link JoinHandler}. No change is forced. These rules are checked against
 * the disks:
 *
 * <ul>
 *   <li>After a change, each current file that a member had when the round ended is on half of the voters. The lost
 *       disk of a voter counts.
 *   <li>A removal does not rely on the copies of a voter that runs without its volume.
 *   <li>Each later file is on at least one voter.
 *   <li>A change completes once the faults have ended, even if files are lost.
 *   <li>A member that returns while its replacement waits stays a member.
 * </ul>
 */
final class MemberChanges {
    /** The real code under this workload. */
    static final Variant VARIANT = new Settings();
    /** The real code in the sequence {@link DenierLeaves}. */
    static final Variant DENIER_LEAVES = new DenierLeaves();

    private static final long SECOND = 1_000_000_000L;
    private static final int CHANGES = 6;
    /** More than the queue of the puller takes, together with its allowance for new files. */
    private static final int MANY_FILES = 24;
    /** A bandwidth limit does not delay the first bytes, so a slow transfer needs a file of several chunks. */
    private static final int SLOW_BYTES = 2 << 20;

    private static final Duration TIMEOUT_WITH_FAULTS = Duration.ofSeconds(30);
    private static final Duration TIMEOUT = Duration.ofMinutes(3);
    /** The silence that a replacement requires. */
    private static final Duration GONE = Duration.ofSeconds(3);

    /** A situation that makes the count of the copies hard. It begins just before a change. */
    enum Hindrance {
        NONE,
        /** A voter is behind by more than its queue. */
        OVERFLOW,
        /** The holder of new files cannot read them. */
        READ_ERROR,
        /** A voter is denied new files, and then receives them so slowly that the members may change meanwhile. */
        SLOW_TRANSFER,
        /** Files rot or are deleted by hand, preferably the only copies. */
        DAMAGE,
        /**
         * A voter with new files restarts on an empty root. The operator later deletes that root, and mounts the
         * volume.
         */
        UNMOUNTED
    }

    /** The small limits, and voters without filters. */
    static class Settings implements Variant {
        @Override
        public int nodes(int drawn) {
            return 3;
        }

        /** This workload changes the members and damages files itself. A new node knows only the first secret. */
        @Override
        public int action(int drawn) {
            boolean isReplaced = (drawn >= Disturbance.IN_PLACE && drawn < Disturbance.DELETE)
                    || (drawn >= Disturbance.ROT && drawn < Disturbance.JUMP_CLOCK)
                    || (drawn >= Disturbance.SET_MEMBERS && drawn < Disturbance.PAUSE)
                    || drawn >= Disturbance.ROTATE;
            return isReplaced ? (drawn % 2 == 0 ? Disturbance.MOVE : Disturbance.PUT) : drawn;
        }

        /** The next hindrance, instead of the one that was drawn. */
        Hindrance hindrance(Hindrance drawn) {
            return drawn;
        }

        /** True if the voters always reply, and then stop pulling, at the worst moment. Otherwise they often do. */
        boolean alwaysTakesWorstMoments() {
            return false;
        }

        /** True if each change replaces a voter that is only stopped for a while. */
        boolean onlyReplacesSilentVoters() {
            return false;
        }

        /** False if a replacement checks the silence of the replaced member only at its beginning. */
        boolean noticesReturns() {
            return true;
        }
    }

    /**
     * A fixed sequence without faults, which random ones hardly ever reach: a voter denies a file, fetches it, becomes
     * its only holder, and is then removed.
     */
    static class DenierLeaves extends Settings {
        @Override
        Hindrance hindrance(Hindrance drawn) {
            return Hindrance.NONE;
        }

        @Override
        public int copies(int drawn) {
            return 1;
        }

        /** That index would protect the file too, and hide a wrong denial. */
        @Override
        public boolean reportsCaughtUpIndex() {
            return false;
        }
    }

    private final Settings settings;
    private final World world;
    private final Kernel kernel;
    private final Faults faults;
    private final Disturbance disturbance;
    private final Ending ending;
    /** The nodes that have lost their disks. A new node has the address of each. */
    private final List<SimulatedNode> lost = new ArrayList<>();
    /** The nodes on which the workload has damaged each content. A move takes the damage to another path. */
    private final Map<String, Set<SimulatedNode>> damaged = new TreeMap<>();
    /** The nodes that have ever started without their volumes. */
    private final Set<SimulatedNode> unmounted = new HashSet<>();
    /** The voters that have left without a valid notice. */
    private final Set<NodeId> unnotified = new HashSet<>();

    /** Chooses the next path, so that a hindrance does not replace the few files of the one before. */
    private int putFiles;

    private boolean isOver;

    MemberChanges(Settings settings, World world, Disturbance disturbance, Ending ending) {
        this.settings = settings;
        this.world = world;
        this.kernel = world.kernel();
        this.faults = world.faults();
        this.disturbance = disturbance;
        this.ending = ending;
    }

    void run() {
        for (SimulatedNode node : world.nodes()) {
            node.picky(false);
            node.start();
        }
        if (settings instanceof DenierLeaves) {
            removeDenier();
        } else {
            changeAtRandom();
        }
    }

    /** See {@link DenierLeaves}. */
    private void removeDenier() {
        endFaults();
        SimulatedNode source = voters().get(0);
        Life denier = Objects.requireNonNull(voters().get(1).life());
        Life remaining = Objects.requireNonNull(voters().get(2).life());
        denier.pause();
        remaining.pause();
        put(source, 1);

        source.condition(SimulatedDisk.Condition.UNREADABLE);
        remaining.resume();
        kernel.pause(10 * SECOND);
        remaining.pause();
        source.condition(SimulatedDisk.Condition.HEALTHY);

        denier.resume();
        if (!new Change(source, null).complete()) {
            return;
        }
        remaining.resume();
        if (new Change(denier.node(), null).complete()) {
            endFaults();
            ending.run();
        }
    }

    private void changeAtRandom() {
        List<Task> background = List.of(
                kernel.spawn(kernel.world(), "disturb", this::disturb),
                kernel.spawn(kernel.world(), "watch", this::watch));
        int goal = 1;
        for (int i = 0; i < CHANGES; i++) {
            kernel.pause(faults.between(0, (i == 0 || faults.below(2) == 0 ? 15 : 1) * SECOND));
            int size = voters().size();
            if (size == goal) {
                goal = size == 1 ? 2 + faults.below(4) : 1;
            }
            if (!next(size, goal).complete()) {
                return;
            }
        }
        endFaults();
        mountVolumes();
        isOver = true;
        background.forEach(kernel::join);
        requireOneCopy();
        deleteLostFiles();
        ending.run();
    }

    private Change next(int size, int goal) {
        if (size >= 3 && (faults.below(3) == 0 || settings.onlyReplacesSilentVoters())) {
            return new Change(disturbance.any(voters()), world.addNode());
        }
        return size > goal ? new Change(disturbance.any(voters()), null) : new Change(null, world.addNode());
    }

    private List<SimulatedNode> voters() {
        return world.log().head().members().stream().map(world::node).toList();
    }

    private List<FileEntry> files() {
        return List.copyOf(world.log().head().entries().values());
    }

    private static List<SimulatedNode> holders(FileEntry file, List<SimulatedNode> among) {
        return among.stream()
                .filter(node ->
                        node.hasIntact(file.path(), file.sha256()) || node.hasOnVolume(file.path(), file.sha256()))
                .toList();
    }

    private List<SimulatedNode> votersWithDisks() {
        return voters().stream().filter(voter -> !lost.contains(voter)).toList();
    }

    // The faults.

    private void disturb() {
        while (!isOver) {
            kernel.pause(faults.between(1, (faults.below(2) == 0 ? 1 : 6) * SECOND));
            if (faults.areOn()) {
                disturbance.act();
            }
        }
    }

    private void watch() {
        while (!isOver) {
            kernel.pause(SECOND);
            world.checks().everyNode();
            for (SimulatedNode node : world.nodes()) {
                Life life = node.life();
                if (life != null) {
                    lost.forEach(member -> life.noticeDisplaced(member.id()));
                }
            }
        }
    }

    /** Waits until each harm has ended, and all nodes run. */
    private void endFaults() {
        faults.end();
        world.nodes().forEach(SimulatedNode::willNotCrash);
        // An ambush of the disturbance ends without harm. An action that has begun plans its end within seconds.
        do {
            kernel.pause(2 * SECOND);
        } while (disturbance.isActive() || !world.nodes().stream().allMatch(MemberChanges::isRunning));
        // A process that stood still may have begun its drain after the planned end.
        world.nodes().stream()
                .map(SimulatedNode::life)
                .filter(life -> life != null && life.isPaused())
                .forEach(Life::resume);
    }

    private static boolean isRunning(SimulatedNode node) {
        Life life = node.life();
        return life != null && life.isOpen() && !node.isBusy();
    }

    private void hinder(@Nullable SimulatedNode leaving) {
        SimulatedNode source = leaving == null ? disturbance.any(votersWithDisks()) : leaving;
        List<SimulatedNode> others =
                votersWithDisks().stream().filter(voter -> voter != source).toList();
        SimulatedNode other = others.isEmpty() ? source : disturbance.any(others);
        switch (settings.hindrance(disturbance.any(List.of(Hindrance.values())))) {
            case OVERFLOW -> {
                fallBehind(other);
                put(source, MANY_FILES);
            }
            case READ_ERROR -> {
                fallBehind(other);
                put(source, 2);
                failReads(source);
            }
            case SLOW_TRANSFER -> {
                others.forEach(this::fallBehind);
                put(source, 1, SLOW_BYTES);
                failReads(source);
                pullSlowly(other);
            }
            case DAMAGE -> {
                fallBehind(other);
                put(source, faults.below(2) == 0 ? 2 : MANY_FILES);
                damage(source);
            }
            case UNMOUNTED -> {
                others.forEach(this::fallBehind);
                put(source, 2);
                unmount(faults.below(3) == 0 ? other : source);
            }
            case NONE -> {}
        }
    }

    private void unmount(SimulatedNode node) {
        unmounted.add(node);
        restart(node, false);
        if (faults.below(3) == 0) {
            disturbance.later(90 * SECOND, () -> restart(node, true));
        }
    }

    private List<SimulatedNode> withoutVolumes() {
        return world.nodes().stream().filter(node -> !node.hasVolume()).toList();
    }

    /** Returns the volumes that are still missing after the faults have ended. */
    private void mountVolumes() {
        if (!withoutVolumes().isEmpty()) {
            withoutVolumes().forEach(node -> restart(node, true));
            endFaults();
        }
    }

    private static void restart(SimulatedNode node, boolean withVolume) {
        node.willHaveVolume(withVolume);
        if (node.isUp()) { // otherwise another fault has planned the start
            node.die();
            node.start();
        }
    }

    /** The node pulls nothing for a while. */
    private void fallBehind(SimulatedNode node) {
        Life life = node.life();
        if (life != null && life.isOpen()) {
            life.pause();
            disturbance.later(30 * SECOND, life::resume);
        }
    }

    private void failReads(SimulatedNode node) {
        node.condition(SimulatedDisk.Condition.UNREADABLE);
        disturbance.later(30 * SECOND, () -> node.condition(SimulatedDisk.Condition.HEALTHY));
    }

    private void pullSlowly(SimulatedNode node) {
        Life life = node.life();
        if (life != null && life.isOpen()) {
            life.limit(OptionalLong.of(50));
            life.resume();
            disturbance.later(120 * SECOND, () -> life.limit(OptionalLong.empty()));
        }
    }

    private void put(SimulatedNode node, int smallFiles) {
        put(node, smallFiles, 4);
    }

    /** Puts the files at once, and waits for some seconds at most. */
    private void put(SimulatedNode node, int files, int leastBytes) {
        Life life = node.life();
        List<Task> puts = new ArrayList<>();
        for (int i = 0; i < files && life != null && life.isOpen(); i++) {
            FilePath path = FilePath.of("many/" + putFiles++ % MANY_FILES);
            byte[] content = world.book().newContent(leastBytes + faults.below(1_000));
            puts.add(kernel.spawn(life.process(), "put", () -> life.calls().put(path, content)));
        }
        kernel.awaitMoment(() -> puts.stream().allMatch(put -> put.state == Task.State.ENDED), 10 * SECOND);
    }

    /** Destroys one or all of the files that only this node has. If there is none, destroys another file. */
    private void damage(SimulatedNode node) {
        List<FileEntry> published = files().stream()
                .filter(file -> file.sizeBytes() > 0
                        && world.book().isContent(node.disk().bytes(file.path().value()), file.sha256()))
                .toList();
        if (published.isEmpty() || !isRunning(node)) {
            return;
        }
        List<FileEntry> sole = published.stream()
                .filter(file -> holders(file, voters()).size() == 1)
                .toList();
        List<FileEntry> chosen = sole.isEmpty()
                ? List.of(disturbance.any(published))
                : faults.below(2) == 0 ? sole : List.of(disturbance.any(sole));
        for (FileEntry file : chosen) {
            damagedOn(file.sha256()).add(node);
            if (faults.below(2) == 0) {
                node.takeAway(file.path());
            } else {
                node.rot(file.path(), faults.below((int) file.sizeBytes()));
            }
        }
    }

    private Set<SimulatedNode> damagedOn(Sha256 content) {
        return damaged.computeIfAbsent(content.hex(), first -> new HashSet<>());
    }

    /** The nodes on which a copy was damaged, or was deleted below a mount point. */
    private List<SimulatedNode> destroyedOn(FileEntry file) {
        return world.allNodes().stream()
                .filter(node ->
                        damagedOn(file.sha256()).contains(node) || node.hadOnDeletedRoot(file.path(), file.sha256()))
                .toList();
    }

    // The rules.

    private void requireOneCopy() {
        for (FileEntry file : files()) {
            if (world.counts()
                            .fails(
                                    Check.REMOVAL_LEAVES_A_COPY,
                                    holders(file, voters()).isEmpty())
                    && !world.counts()
                            .excuses(
                                    Excuse.COPY_WAS_DESTROYED,
                                    !destroyedOn(file).isEmpty()
                                            || !holders(file, lost).isEmpty())
                    && !world.counts()
                            .excuses(
                                    Excuse.NOTICE_WAS_MISSED,
                                    world.copies() == 1 && unnotified.contains(file.originNodeId()))) {
                world.checks().violated(world.node(file.originNodeId()), "no voter has its file " + file);
            }
        }
    }

    /** The operator gives up the files that no member has, so that the cluster can come to rest. */
    private void deleteLostFiles() {
        Life life = Objects.requireNonNull(voters().get(0).life());
        kernel.join(kernel.spawn(life.process(), "delete", () -> {
            for (FileEntry file : files()) {
                if (holders(file, voters()).isEmpty()) {
                    life.calls().delete(file.path());
                }
            }
        }));
    }

    /** One change of members. With both nodes, it is a replacement. */
    private final class Change {
        private final @Nullable SimulatedNode leaving;
        private final @Nullable SimulatedNode joining;
        private final Set<NodeId> before = world.log().head().members();

        Change(@Nullable SimulatedNode leaving, @Nullable SimulatedNode joining) {
            this.leaving = leaving;
            this.joining = joining;
        }

        /** Tries the change during the faults, and then without them. Returns false after a violation. */
        boolean complete() {
            requireOneCopy(); // a put of the last leaving voter may have been registered after its removal
            hinder(leaving);
            boolean isReturning = false;
            if (joining != null) {
                joining.start();
                if (leaving != null) {
                    isReturning = silence(leaving);
                }
            }
            for (int i = 0; i < 2 && !isDone(); i++) {
                attempt(TIMEOUT_WITH_FAULTS);
            }
            if (!isDone() && !isReturning) {
                endFaults();
                if (!withoutVolumes().isEmpty()) {
                    attempt(TIMEOUT_WITH_FAULTS); // few changes get far enough during the faults to meet this state
                    mountVolumes();
                }
                if (!isDone()) {
                    attempt(TIMEOUT);
                }
                faults.begin();
                if (world.counts().fails(Check.CHANGE_OF_MEMBERS_COMPLETES, !isDone())) {
                    world.checks()
                            .violated(voters().get(0), this + " does not complete, although the faults have ended");
                    return false;
                }
            }
            SimulatedNode unused = isDone() ? leaving : joining;
            if (unused != null) {
                disturbance.later(faults.below(2) == 0 ? SECOND : 20 * SECOND, () -> world.retire(unused));
            }
            return true;
        }

        /** The node loses its disk, or is only stopped for a while. Returns true in the second case. */
        private boolean silence(SimulatedNode node) {
            if (faults.below(3) > 0 && !settings.onlyReplacesSilentVoters()) {
                world.retire(node);
                lost.add(node);
                return false;
            }
            node.die();
            disturbance.later(30 * SECOND, () -> {
                if (!node.isUp()) {
                    node.start();
                }
            });
            return true;
        }

        private boolean isDone() {
            return !world.log().head().members().equals(before);
        }

        private void attempt(Duration timeout) {
            List<SimulatedNode> running = voters().stream()
                    .filter(voter -> isRunning(voter) && (joining == null || voter != leaving))
                    .toList();
            if (running.isEmpty()) {
                kernel.pause(5 * SECOND);
                return;
            }
            Life operator = Objects.requireNonNull(disturbance.any(running).life());
            kernel.trace().comment(operator.node() + " begins " + this);
            Attempt attempt = new Attempt(operator, timeout);
            kernel.join(kernel.spawn(operator.process(), "change members", attempt::run));
        }

        @Override
        public String toString() {
            if (leaving == null) {
                return "the addition of " + joining;
            }
            return joining == null ? "the removal of " + leaving : "the replacement of " + leaving + " by " + joining;
        }

        /** One call on one member. */
        private final class Attempt extends SimulatedGroup {
            private final Duration timeout;
            private final boolean takesWorstMoments = faults.below(2) == 0 || settings.alwaysTakesWorstMoments();
            private final Set<NodeId> stopped = new HashSet<>();
            /** The files that a member had when the round ended. */
            private final Set<FileVersion> earlier = new HashSet<>();
            /** The process of the leaving voter that has confirmed the last notice. */
            private @Nullable Life notified;

            private long roundEnd;

            Attempt(Life operator, Duration timeout) {
                super(operator);
                this.timeout = timeout;
            }

            void run() {
                try {
                    // As the members of a real node are those at the end of its log, they include each earlier change.
                    var _ = writeEntry();
                    if (joining == null) {
                        change(operator.scheduler()).remove(RaftIds.peerId(leaving.id()), timeout);
                    } else if (leaving == null) {
                        change(operator.scheduler()).add(peer(joining.id()), timeout);
                    } else {
                        replace();
                    }
                } catch (IOException | InterruptedException e) {
                    kernel.trace().comment(Change.this + " has failed: " + e);
                }
            }

            private void replace() {
                JoinHandler handler = new JoinHandler(
                        new Target(),
                        GONE,
                        new VirtualScheduler(kernel, operator.process(), 1),
                        NodeLog.of(operator.id(), Life.GROUP, operator.scheduler()));
                JoinRequest request = new JoinRequest(peer(joining.id()), new MemberName(leaving.toString()));
                while (!isDone() && handler.handle(request).isWorking()) {
                    kernel.pause(SECOND);
                }
            }

            @Override
            public long endRound() throws IOException, InterruptedException {
                roundEnd = super.endRound();
                earlier.clear();
                for (FileEntry file : world.log().stateAt(roundEnd).entries().values()) {
                    if (!holders(file, votersWithDisks()).isEmpty()) {
                        earlier.add(file.version());
                    }
                }
                return roundEnd;
            }

            @Override
            public CompletableFuture<OptionalLong> announceRemoval(NodeId member) {
                Life addressed = world.node(member).life();
                CompletableFuture<OptionalLong> id = super.announceRemoval(member);
                notified = id.join().isPresent() ? addressed : null;
                return id;
            }

            /**
             * A voter may delay its reply until the moment of a favourable status, however short that moment is. It
             * then stops pulling, so that it cannot make a wrong status true before the change is committed.
             */
            @Override
            MemberAnswer<NodeStatus> status(NodeId voter) {
                MemberAnswer<NodeStatus> reply = super.status(voter);
                Life life = reachable(voter);
                if (life == null || life.node() == leaving || !takesWorstMoments) {
                    return reply;
                }
                if (!hasEarlierFiles(life)) {
                    kernel.awaitMoment(() -> hasEarlierFiles(life), 2 * SECOND);
                    reply = statusNow(voter);
                }
                if (hasEarlierFiles(life) && faults.areOn() && stopped.add(voter)) {
                    fallBehind(life.node());
                }
                return reply;
            }

            private boolean hasEarlierFiles(Life life) {
                return life.status().hasEveryFileUpTo(roundEnd);
            }

            @Override
            protected void commit(Set<NodeId> present, Set<NodeId> next) throws IOException {
                if (leaving != null
                        && joining != null
                        && present.contains(leaving.id())
                        && world.counts()
                                .fails(Check.RUNNING_MEMBER_IS_NOT_REPLACED, reachable(leaving.id()) != null)) {
                    world.checks().violated(leaving, "it is replaced, although it has returned");
                }
                super.commit(present, next);
            }

            @Override
            void committed() {
                if (leaving != null && (notified == null || notified != leaving.life())) {
                    unnotified.add(leaving.id());
                }
                files().stream()
                        .filter(file -> earlier.contains(file.version()))
                        .forEach(this::requireNeededCopies);
                requireOneCopy();
            }

            private void requireNeededCopies(FileEntry file) {
                int needed = (voters().size() + 1) / 2;
                boolean isRemoval = joining == null && !lost.contains(leaving);
                List<SimulatedNode> holders = holders(file, voters()).stream()
                        .filter(voter -> !isRemoval || voter.hasOnVolume(file.path(), file.sha256()))
                        .toList();
                List<SimulatedNode> injured = destroyedOn(file);
                long undamaged = voters().stream()
                        .filter(voter -> holders.contains(voter) || injured.contains(voter))
                        .count();
                boolean isGone = !injured.isEmpty()
                        && before.stream()
                                .map(world::node)
                                .noneMatch(node -> !lost.contains(node) && node.hasIntact(file.path(), file.sha256()));
                if (world.counts().fails(Check.EARLIER_FILE_HAS_NEEDED_COPIES, holders.size() < needed)
                        && !world.counts().excuses(Excuse.COPY_WAS_DAMAGED, undamaged >= needed)
                        && !world.counts()
                                .excuses(
                                        Excuse.FILE_WAS_ON_UNMOUNTED_VOLUME,
                                        holders.stream().anyMatch(unmounted::contains))
                        && !world.counts().excuses(Excuse.LAST_COPY_WENT_DURING_CHANGE, isGone)) {
                    world.checks()
                            .violated(
                                    operator.node(),
                                    "after " + Change.this + ", " + file + " must be on " + needed + " of " + voters()
                                            + ", but is on " + holders);
                }
            }

            /** Stands for {@code JoinTarget}. */
            private final class Target implements JoinHandler.Group {
                @Override
                public List<RaftPeer> members() {
                    return Attempt.this.members().all();
                }

                @Override
                public List<RaftPeer> named(MemberName name) {
                    return members().stream()
                            .filter(member -> MemberName.of(member).equals(name))
                            .toList();
                }

                @Override
                public Optional<String> runningAt(RaftPeer member) {
                    return Optional.ofNullable(reachable(RaftIds.nodeId(member)))
                            .map(life -> member.getAddress());
                }

                @Override
                public void prove(JoinRequest request) {}

                @Override
                public List<RaftPeer> addInPlace(
                        RaftPeer requester,
                        List<RaftPeer> replaced,
                        Supplier<Optional<String>> returned,
                        Duration unused,
                        Consumer<String> waiting)
                        throws IOException, InterruptedException {
                    return GroupOfIds.addInPlace(
                            change(operator.scheduler()).whileWaiting(waiting),
                            requester,
                            replaced,
                            settings.noticesReturns() ? returned : Optional::empty,
                            timeout);
                }
            }
        }
    }
}
