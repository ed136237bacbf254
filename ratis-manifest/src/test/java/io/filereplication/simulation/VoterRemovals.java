package io.filereplication.simulation;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.ids.RaftIds;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Predicate;

/**
 * The real {@code MemberChange} removes a voter while that voter and another member put files with {@code copies(1)}.
 * From the removal on, a remaining voter must have each registered file.
 *
 * <p>The log may be slow, pulls may be paused, and the leaving voter may restart. No notice is lost, because the
 * guarantee does not cover a member that is silent.
 */
final class VoterRemovals {
    /** The real code under this workload. */
    static final Variant VARIANT = new Settings();

    private static final long SECOND = 1_000_000_000L;
    private static final int REMOVALS = 2;
    private static final int MAX_PUTS = 15;
    private static final Duration TIMEOUT = Duration.ofMinutes(3);

    /** Three voters with the default limits. A fourth node is a listener. */
    static class Settings implements Variant {
        @Override
        public boolean hasCallers() {
            return true;
        }

        @Override
        public boolean hasSmallLimits() {
            return false;
        }

        @Override
        public int copies(int drawn) {
            return 1;
        }

        @Override
        public boolean votes(NodeId member) {
            return !member.equals(NodeId.of("n4"));
        }
    }

    private final World world;
    private final Kernel kernel;
    private final Faults faults;
    private final Ending ending;
    private int numbered;

    VoterRemovals(World world, Ending ending) {
        this.world = world;
        this.kernel = world.kernel();
        this.faults = world.faults();
        this.ending = ending;
    }

    void run() {
        faults.end();
        world.nodes().forEach(SimulatedNode::start);
        for (int done = 0; ending.settle(); done++) {
            if (done == REMOVALS) {
                ending.rest();
                return;
            }
            new Removal().run();
            world.setMembers(Set.copyOf(world.ids()));
            kernel.pause(faults.between(0, 120 * SECOND)); // the notices may expire
        }
    }

    private Life anyLife(Predicate<NodeId> among) {
        List<NodeId> ids = world.ids().stream().filter(among).toList();
        return Objects.requireNonNull(
                world.node(ids.get(faults.below(ids.size()))).life());
    }

    private final class Removal extends SimulatedGroup {
        private final SimulatedNode leaving = anyLife(world.variant()::votes).node();
        private final List<Task> writers = new ArrayList<>();
        private boolean restartsLeaving = operator.node() != leaving && faults.below(3) == 0;
        private boolean isRemoved;

        Removal() {
            super(anyLife(id -> true));
        }

        void run() {
            if (faults.below(2) == 0) {
                faults.load();
            }
            if (faults.below(3) == 0) {
                anyLife(id -> true).raft().delay(faults.between(0, 2 * SECOND), 30 * SECOND);
            }
            beginWriting(leaving);
            beginWriting(world.nodes().get(world.nodes().size() - 1));
            kernel.pause(faults.between(0, SECOND / 5));
            kernel.join(kernel.spawn(
                    operator.process(),
                    "remove",
                    () -> operator.calls().make("remove", () -> {
                        change(operator.scheduler()).remove(RaftIds.peerId(leaving.id()), TIMEOUT);
                    })));
            if (world.counts().fails(Check.CHANGE_OF_MEMBERS_COMPLETES, !isRemoved)) {
                world.checks().violated(leaving, "it was not removed, although all members work");
            }
            writers.forEach(kernel::join);
        }

        private void beginWriting(SimulatedNode node) {
            Life life = Objects.requireNonNull(node.life());
            long maxPause = faults.below(2) == 0 ? SECOND / 10 : SECOND;
            writers.add(kernel.spawn(life.process(), "writer", () -> {
                for (int i = 0; i < MAX_PUTS && life.apply().members().contains(leaving.id()); i++) {
                    put(life.calls());
                    kernel.pause(faults.between(0, maxPause));
                }
            }));
        }

        private void put(Calls calls) {
            FilePath path = FilePath.of("single/" + ++numbered);
            byte[] content = world.book().newContent(4 + faults.below(100));
            calls.put("put with one copy", request -> {
                try (FileChange change = calls.api().change()) {
                    List<FileEntry> entries = change.copies(1)
                            .put(path, request.put(path, content, Attributes.NONE), Attributes.NONE)
                            .commit();
                    if (isRemoved) {
                        entries.forEach(this::requireOnRemainingVoter);
                    }
                    return entries;
                }
            });
        }

        private void requireOnRemainingVoter(FileEntry entry) {
            boolean isStranded = world.nodes().stream()
                    .filter(node -> node != leaving && votes(node.id()))
                    .noneMatch(node -> node.hasIntact(entry.path(), entry.sha256()));
            if (world.counts().fails(Check.REMOVAL_LEAVES_A_COPY, isStranded)) {
                world.checks().violated(leaving, "it was removed, and no remaining voter has " + entry);
            }
        }

        @Override
        void committed() {
            isRemoved = true;
            world.log().head().entries().values().forEach(this::requireOnRemainingVoter);
        }

        /** The files have been checked by now, so this is the worst moment for a pause or a restart. */
        @Override
        public Map<NodeId, String> notFollowing(long index) throws InterruptedException {
            if (faults.below(2) == 0) {
                world.nodes().forEach(node -> node.life().pauseFor(5 * SECOND));
            }
            if (restartsLeaving) {
                restartsLeaving = false;
                restartLeaving();
            }
            return super.notFollowing(index);
        }

        /** The new process knows no notice. */
        private void restartLeaving() {
            leaving.die();
            leaving.start();
            while (!leaving.life().knowsMembers()) {
                kernel.pause(SECOND / 10);
            }
            beginWriting(leaving);
            kernel.pause(faults.between(0, SECOND));
        }
    }
}
