package io.filereplication.simulation;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.fetch.Fetcher;
import io.filereplication.pull.PullerConfig;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.TreeSet;
import java.util.function.BooleanSupplier;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * One large file, or a tree of files, on its way to all members over {@link Links}, and then to a new member whose link
 * is as fast as all others together. The nodes have the default settings, and nothing fails except one member as the
 * plan says. {@link Checks} watches as in every simulation.
 */
final class Spread {
    private static final long SECOND = 1_000_000_000L;
    private static final long POLL_NANOS = SECOND / 200;
    private static final long TIMEOUT_SECONDS = 600;
    private static final int SWITCH_PERMILLE = 100;

    /** The part of a run in which a member fails. */
    enum Phase {
        PUT,
        CATCH_UP
    }

    /**
     * A member that fails. It is not the origin, and it recovers when the others have the file.
     *
     * @param member its number, from 2
     * @param chunk it fails when it has received so many chunks, or when the new member has
     */
    record Failure(RelayFault fault, Phase phase, int member, int chunk) {}

    /**
     * The input of a run.
     *
     * @param voters the first members vote, and the others are listeners
     * @param files the number of files that share {@code sizeBytes}
     * @param waitsForMajority false if the put waits for one copy, so that the members pull a registered file
     */
    record Plan(
            long seed,
            int members,
            int voters,
            int files,
            int sizeBytes,
            long bytesPerSecond,
            boolean waitsForMajority,
            @Nullable Failure failure) {
        boolean fails(NodeId node, RelayFault how) {
            return failure != null && failure.fault() == how && node.equals(NodeId.of("n" + failure.member()));
        }

        /** The time of one copy over one link. */
        double limitSeconds() {
            return (double) sizeBytes / bytesPerSecond;
        }
    }

    /**
     * The result of a run. The times are seconds, and NaN if the run did not get so far.
     *
     * @param everywhere until each member that did not fail has published the file
     * @param catchUp from the moment at which the new member has the log until it has published the file
     * @param originCopies the bytes that the origin has sent until {@code everywhere}, over the size of the file
     */
    record Outcome(double put, double everywhere, double catchUp, double originCopies, List<String> violations) {}

    private final Plan plan;
    private final UnaryOperator<PullerConfig.Builder> settings;
    private final Kernel kernel;
    private final World world;
    private final Links links;
    private final List<SimulatedNode> members;
    private final SimulatedNode origin;
    private final SimulatedNode newcomer;
    private final Map<FilePath, byte[]> tree = new LinkedHashMap<>();
    private @Nullable SimulatedNode failed;
    private double put = Double.NaN;
    private double everywhere = Double.NaN;
    private double catchUp = Double.NaN;
    private double originCopies = Double.NaN;

    private Spread(Plan plan, UnaryOperator<PullerConfig.Builder> settings, CarrierPool pool, Trace trace) {
        SplittableRandom random = new SplittableRandom(plan.seed());
        this.plan = plan;
        this.settings = settings;
        this.kernel = new Kernel(random.nextLong(), SWITCH_PERMILLE, pool, trace);
        long seed = random.nextLong() << 1 | (plan.waitsForMajority() ? 0 : 1);
        this.world = new World(kernel, seed, plan.members() + 1, new Nodes(), Wanted.EVERYTHING);
        this.links = world.network().links();
        this.members = world.nodes().subList(0, plan.members());
        this.origin = members.get(0);
        this.newcomer = world.nodes().get(plan.members());
    }

    /** The nodes have the default limits, and must blame no member for wrong bytes that another member has made. */
    private final class Nodes implements Variant {
        @Override
        public boolean hasSmallLimits() {
            return false;
        }

        @Override
        public PullerConfig.Builder config(PullerConfig.Builder config) {
            return settings.apply(config);
        }

        @Override
        public boolean votes(NodeId member) {
            return Integer.parseInt(member.value().substring(1)) <= plan.voters();
        }

        @Override
        public boolean relays(SimulatedNode node) {
            return !plan.fails(node.id(), RelayFault.OLD_BUILD);
        }

        @Override
        public Fetcher fetcher(Fetcher fetcher, SimulatedNode node) {
            return new ForwardingFetcher(fetcher) {
                @Override
                public void reportMismatch(NodeId peer, FileEntry entry) throws InterruptedException {
                    if (!plan.fails(peer, RelayFault.WRONG_BYTES)) {
                        world.checks().violated(node, peer + " is blamed for wrong bytes that it has not made");
                    }
                    super.reportMismatch(peer, entry);
                }
            };
        }
    }

    static Outcome run(Plan plan, CarrierPool pool, Trace trace) {
        return run(plan, UnaryOperator.identity(), pool, trace);
    }

    /** A run in which {@code settings} changes the defaults of all nodes. */
    static Outcome run(Plan plan, UnaryOperator<PullerConfig.Builder> settings, CarrierPool pool, Trace trace) {
        Spread spread = new Spread(plan, settings, pool, trace);
        try (Rotation rotation = spread.world.rotation()) {
            spread.kernel.run(spread::run);
        }
        return new Outcome(
                spread.put, spread.everywhere, spread.catchUp, spread.originCopies, spread.world.violations());
    }

    private void run() {
        world.faults().end();
        members.forEach(member -> links.limit(member.id(), plan.bytesPerSecond()));
        links.limit(newcomer.id(), plan.bytesPerSecond() * plan.members());
        if (start() && spread() && catchUp() && plan.failure() != null) {
            new Ending(world, Wanted.EVERYTHING, TIMEOUT_SECONDS).rest();
        }
    }

    private boolean start() {
        world.log()
                .setMembers(
                        new TreeSet<>(members.stream().map(SimulatedNode::id).toList()));
        members.forEach(SimulatedNode::start);
        return await("the start", () -> members.stream().allMatch(this::isCurrent));
    }

    private boolean isCurrent(SimulatedNode node) {
        Life life = node.life();
        return life != null
                && life.apply().isOpen()
                && life.manifest().appliedIndex() == world.log().lastIndex();
    }

    private boolean spread() {
        int[] sizes = sizes();
        for (int i = 0; i < sizes.length; i++) {
            // A disk in memory stores no trailing zeros, so that 50 members fit. Only noise shows a misplaced chunk.
            tree.put(
                    FilePath.of("file-" + i), world.book().newContent(sizes[i], plan.failure() == null ? 0 : sizes[i]));
        }
        Life life = running(origin);
        tree.forEach(origin::place);
        long begun = kernel.now();
        failIfDue(Phase.PUT);
        kernel.spawn(origin.process(), "put", () -> {
            life.calls().registerTree();
            put = secondsSince(begun);
        });
        boolean arrived = await("the file on every healthy member", () -> {
            failIfDue(Phase.PUT);
            return !Double.isNaN(put) && members.stream().allMatch(member -> member == failed || has(member));
        });
        if (!arrived) {
            return false;
        }
        everywhere = secondsSince(begun);
        originCopies = (double) links.sentBytes(origin.id()) / plan.sizeBytes();
        recover();
        return await(
                "the file on the member that has recovered",
                () -> members.stream().allMatch(this::has));
    }

    /**
     * Of 100 files, 60 are tiny, 30 are 16 times as large, 9 are 250 times and one 1,200 times, as in the benchmark's
     * tree.
     */
    private int[] sizes() {
        int[] weights = IntStream.range(0, plan.files())
                .map(number -> number * 37 % 100)
                .map(kind -> kind < 60 ? 1 : kind < 90 ? 16 : kind < 99 ? 250 : 1_200)
                .toArray();
        long all = IntStream.of(weights).sum();
        return IntStream.of(weights)
                .map(weight -> (int) Math.max(Integer.BYTES, (long) weight * plan.sizeBytes() / all))
                .toArray();
    }

    private boolean catchUp() {
        world.log().setMembers(new TreeSet<>(world.ids()));
        kernel.signal(world.log().grew);
        newcomer.start();
        if (!await("the start of the new member", () -> isCurrent(newcomer))) {
            return false;
        }
        long begun = kernel.now();
        boolean arrived = await("the file on the new member", () -> {
            failIfDue(Phase.CATCH_UP);
            return has(newcomer);
        });
        catchUp = arrived ? secondsSince(begun) : Double.NaN;
        recover();
        return arrived;
    }

    private boolean has(SimulatedNode node) {
        return tree.keySet().stream().allMatch(path -> world.checks().shown(node, path) != null);
    }

    private void failIfDue(Phase phase) {
        Failure failure = plan.failure();
        if (failure == null || failure.phase() != phase || failed != null) {
            return;
        }
        SimulatedNode member = members.get(failure.member() - 1);
        SimulatedNode receiver = phase == Phase.PUT ? member : newcomer;
        if (links.receivedBytes(receiver.id()) < (long) failure.chunk() * PrefixDigests.CHUNK_BYTES) {
            return;
        }
        failed = member;
        kernel.trace().comment(member + " fails: " + failure);
        failure.fault().inject(member, plan.bytesPerSecond());
    }

    private void recover() {
        SimulatedNode member = failed;
        if (member == null) {
            return;
        }
        failed = null;
        links.limit(member.id(), plan.bytesPerSecond());
        world.network().mendAll();
        member.process().stop(false);
        member.losesTimeUntil(kernel.now());
        member.full(false);
        member.condition(SimulatedDisk.Condition.HEALTHY);
        member.misreads(false);
        if (member.isUp()) {
            running(member).resume();
        } else {
            member.start();
        }
    }

    private static Life running(SimulatedNode node) {
        Life life = node.life();
        if (life == null) {
            throw new IllegalStateException(node + " is down");
        }
        return life;
    }

    /** Polls until the condition holds. If it does not in time, records a violation and returns false. */
    private boolean await(String what, BooleanSupplier condition) {
        long begun = kernel.now();
        double timeout = TIMEOUT_SECONDS + plan.members() * plan.limitSeconds();
        long checked = begun;
        while (!condition.getAsBoolean()) {
            if (secondsSince(begun) > timeout) {
                List<SimulatedNode> lacking = new ArrayList<>(world.nodes());
                lacking.removeIf(this::has);
                world.checks()
                        .violated(
                                origin,
                                String.format(
                                        Locale.ROOT, "waited %.0f s for %s; %s lack the file", timeout, what, lacking));
                return false;
            }
            kernel.pause(POLL_NANOS);
            if (kernel.now() - checked >= SECOND / 2) {
                checked = kernel.now();
                world.checks().everyNode();
            }
        }
        return true;
    }

    private double secondsSince(long begun) {
        return (kernel.now() - begun) / 1e9;
    }
}
