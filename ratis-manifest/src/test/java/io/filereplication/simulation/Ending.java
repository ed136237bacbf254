package io.filereplication.simulation;

import io.filereplication.FileEntry;
import io.filereplication.pull.Puller;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.TreeSet;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * What follows the disturbance: nothing fails any more, and the cluster has to come to rest; then everybody closes in
 * good order.
 */
final class Ending {
    private static final long SECOND = 1_000_000_000L;
    /** After this no put is on its way any more, so no file is deleted or replaced. */
    private static final long LAST_PUT_SECONDS = 60;
    /** Longer than a scan and two rounds take. */
    private static final long RESTART_AFTER_SECONDS = 200;
    /**
     * A simulation that looks for another violation gives up after this, because a cluster without rest takes long to
     * simulate.
     */
    private static final long OTHER_BUG_TIMEOUT_SECONDS = 60;
    /** Of so many simulations one loses, in the end, every copy of a file. */
    private static final int ONE_LOSES_EVERYTHING = 6;

    /** Of so many simulations one sees deleted files expire. */
    private static final int ONE_WAITS_FOR_A_DAY = 4;
    /** Longer than the clocks have jumped, in all. */
    private static final long DAYS_MILLIS = 10 * 86_400_000L;

    private static final String RESTLESS = "the cluster does not come to rest: ";

    private final World world;
    private final Kernel kernel;
    private final Wanted wanted;
    private final long timeoutSeconds;

    /** An ending in which nothing may take longer than {@code timeoutSeconds}. */
    Ending(World world, Wanted wanted, long timeoutSeconds) {
        this.world = world;
        this.kernel = world.kernel();
        this.wanted = wanted;
        this.timeoutSeconds = timeoutSeconds;
    }

    void run() {
        mendEverything();
        String unrest = await(world.checks()::unserved);
        world.nodes().stream().filter(SimulatedNode::hasFailedLog).forEach(Ending::restart);
        if (unrest == null) {
            unrest = comeToRest();
        }
        if (unrest == null) {
            inspect(true);
        }
        // Callers have no scrub that would find the loss, and a single node gets no denial.
        if (unrest == null
                && !world.variant().hasCallers()
                && world.nodes().size() > 1
                && world.faults().below(ONE_LOSES_EVERYTHING) == 0) {
            unrest = loseEveryCopy();
        }
        if (unrest == null && world.faults().below(ONE_WAITS_FOR_A_DAY) == 0) {
            unrest = waitForADay();
        } else if (unrest == null && world.variant().hasCallers()) {
            losePower(world.nodes().get(world.faults().below(world.nodes().size())));
        }
        close(unrest);
    }

    /**
     * Ends the faults, and waits until each call has ended and each change is published. Returns false after a
     * violation.
     */
    boolean settle() {
        mendEverything();
        String unpublished = await(world.checks()::unpublished);
        if (unpublished == null) {
            inspect(false);
            world.nodes().forEach(SimulatedNode::forgetFullDisk);
        } else {
            world.checks().violated(world.nodes().get(0), "the faults have ended, but " + unpublished);
        }
        return unpublished == null;
    }

    private void inspect(boolean isFinal) {
        world.promises().atRest();
        for (SimulatedNode node : isFinal ? world.nodes() : List.<SimulatedNode>of()) {
            world.promises().requireNoLeak(Objects.requireNonNull(node.life()));
        }
    }

    /** The ending of a cluster in which nothing is left to mend. */
    void rest() {
        close(comeToRest());
    }

    private void close(@Nullable String unrest) {
        if (unrest != null) {
            world.checks().violated(world.nodes().get(0), RESTLESS + unrest);
        }
        for (SimulatedNode node : world.nodes()) {
            Life life = node.life();
            world.checks().requireSeen(node);
            if (life != null && node.close(life)) {
                world.checks().afterClose(life);
            }
        }
    }

    private void mendEverything() {
        world.faults().end();
        world.network().mendAll();
        for (SimulatedNode node : world.nodes()) {
            node.full(false);
            node.block(null);
            node.slowToVerify(false);
            if (node.process().isStopped()) {
                node.process().stop(false);
                node.losesTimeUntil(kernel.now());
            }
            node.willNotCrash();
            Life life = node.life();
            if (life != null && life.isOpen()) {
                life.resume();
                life.limit(OptionalLong.empty());
            }
        }
        if (!world.variant().hasCallers()) { // their members never change, and the event could hide a lost one
            world.log().setMembers(new TreeSet<>(world.ids()));
            kernel.signal(world.log().grew);
        }
    }

    /** Why the cluster has not come to rest in time; null when it has. */
    private @Nullable String comeToRest() {
        return await(world.checks()::unrest);
    }

    /** Waits until nothing is wrong any more, and returns what still is after {@link #timeoutSeconds}. */
    private @Nullable String await(Supplier<@Nullable String> wrong) {
        world.counts().applied(Check.CLUSTER_COMES_TO_REST);
        String unrest = "";
        for (long second = 0; second < timeoutSeconds && unrest != null; second++) {
            kernel.pause(SECOND);
            world.network().mendAll();
            world.nodes().forEach(node -> {
                node.full(false);
                Life life = node.life();
                if (life != null
                        && life.isOpen()
                        && !world.variant().scans()
                        && world.counts()
                                .excuses(
                                        Excuse.FAILED_DELETE_NEEDS_SCAN,
                                        life.puller().undeleted().isPresent())) {
                    life.puller().runCatchUp(); // as the node's status tells its operator
                }
                if (life != null && life.isOpen() && life.files().distrust() != null) {
                    kernel.spawn(node.process(), "accept", life.calls()::acceptManifest);
                }
            });
            world.checks().everyNode();
            unrest = wrong.get();
            if (unrest != null && isHopeless(second, unrest)) {
                return unrest;
            }
            if (unrest != null && unrest.contains(Checks.LEFT_OVER) && second == RESTART_AFTER_SECONDS) {
                world.nodes().stream()
                        .filter(node -> world.counts().excuses(Excuse.LEFTOVER_NEEDS_RESTART, node.storageFaults() > 0))
                        .forEach(Ending::restart);
            }
        }
        return unrest;
    }

    private boolean isHopeless(long second, String unrest) {
        return !world.variant().hasCallers() && second >= OTHER_BUG_TIMEOUT_SECONDS && wanted.isNot(RESTLESS + unrest);
    }

    private static void restart(SimulatedNode node) {
        Life life = node.life();
        if (life != null) {
            node.close(life);
            node.start();
        }
    }

    /** The trash must keep its files, and the emptied ones must stay gone. */
    private void losePower(SimulatedNode node) {
        node.lostPower();
        node.die();
        node.start();
        var _ = settle();
    }

    /** Deleted files cannot be restored any more, so nothing is kept. */
    private @Nullable String waitForADay() {
        kernel.pause(LAST_PUT_SECONDS * SECOND);
        String unrest = comeToRest();
        if (unrest != null) {
            return unrest;
        }
        world.nodes().forEach(node -> node.jumpClock(DAYS_MILLIS));
        world.checks().dayHasPassed();
        if (!world.variant().scans()) {
            world.nodes()
                    .forEach(node -> node.life().puller().runCatchUp()); // the collector's timer takes up to an hour
        }
        return comeToRest();
    }

    /**
     * Every copy of one file goes bad. Everybody who wants it has to find out, by scrubbing, and to say that nobody has
     * it, unless a good copy turns up after all; and the next put of it has to heal everything.
     */
    private @Nullable String loseEveryCopy() {
        // A late call could register the rotten file again, after the put that is to heal it.
        for (long second = 0; second < timeoutSeconds && isCalling(); second++) {
            kernel.pause(SECOND);
            String unrest = comeToRest();
            if (unrest != null) {
                return unrest;
            }
        }
        List<FileEntry> entries = new ArrayList<>(world.log().head().entries().values());
        entries.removeIf(entry -> entry.sizeBytes() == 0);
        if (entries.isEmpty()) {
            return null;
        }
        FileEntry entry = entries.get(world.faults().below(entries.size()));
        for (SimulatedNode node : world.nodes()) {
            if (node.disk().bytes(entry.path().value()) != null) {
                node.rot(entry.path(), world.faults().below((int) entry.sizeBytes()));
            }
        }
        for (long second = 0; !isSettled(entry); second++) {
            String unrest = "every copy of " + entry + " is bad, and not everybody says that nobody has it";
            if (second == timeoutSeconds || isHopeless(second, unrest)) {
                return unrest;
            }
            kernel.pause(SECOND);
            world.checks().everyNode();
        }
        SimulatedNode any = world.nodes().get(world.faults().below(world.nodes().size()));
        Life life = any.life();
        if (life != null) {
            byte[] content = world.book().newContent((int) entry.sizeBytes());
            kernel.spawn(any.process(), "put", () -> life.calls().put(entry.path(), content));
        }
        return comeToRest();
    }

    private boolean isCalling() {
        return world.nodes().stream().map(SimulatedNode::life).anyMatch(life -> life != null && life.hasCalls());
    }

    private boolean isSettled(FileEntry entry) {
        boolean everybodyKnows = true;
        for (SimulatedNode node : world.nodes()) {
            Life life = node.life();
            Puller puller = life == null ? null : life.puller();
            everybodyKnows &= !node.wants(entry)
                    || (puller != null && puller.unavailable(Integer.MAX_VALUE).contains(entry.version()));
        }
        return everybodyKnows || world.checks().unrest() == null;
    }
}
