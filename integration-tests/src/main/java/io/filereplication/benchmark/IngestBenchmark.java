package io.filereplication.benchmark;

import io.filereplication.benchmark.IngestGroup.Kind;
import io.filereplication.benchmark.IngestGroup.Load;
import io.filereplication.benchmark.IngestGroup.Turn;
import io.filereplication.benchmark.IngestSettings.Row;
import io.filereplication.benchmark.IngestSettings.Side;
import io.filereplication.time.Deadline;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.ToDoubleFunction;

/**
 * The benchmarks {@code ingest} and {@code ingest-links}: steady writing through the API of an embedded server, against
 * {@link RatisChain} and a released build. All groups of one size run together, and take short turns.
 */
final class IngestBenchmark {
    /** A larger burst would let much of a small file pass the link in no time. */
    private static final int BURST_KIB = 64;

    private static final Duration SHORT_TURN = Duration.ofSeconds(1);
    private static final int MAX_PACKET_TRIAL_BYTES = 8 << 20;
    private static final List<Load> WARM_UP_LOADS = List.of(
            new Load(256 << 10, 8, false),
            new Load(4 << 10, 1, false),
            new Load(4 << 20, 1, false),
            new Load(1 << 20, 1, true),
            new Load(256 << 10, 1, false));

    private final Workspace workspace;
    private final Report report;
    private final IngestSettings settings;
    private final int voters;
    /** {@link Side#FILE} and {@link Side#STREAM} share a group. */
    private final Map<Side, IngestGroup> groups = new EnumMap<>(Side.class);

    private final List<Side> order;
    /** The processors that the waiting groups used during each turn. */
    private final List<Double> idleCores = new ArrayList<>();

    /** One turn of each side. */
    private record Round(Map<Side, Turn> turns) {
        /** NaN if the side is not selected. */
        double figure(Side side, ToDoubleFunction<Turn> figure) {
            Turn turn = turns.get(side);
            return turn == null ? Double.NaN : figure.applyAsDouble(turn);
        }

        double speedRatio(Side side, Side other) {
            return figure(side, Turn::mbPerSecond) / figure(other, Turn::mbPerSecond);
        }
    }

    private IngestBenchmark(Workspace workspace, Report report, IngestSettings settings, int voters) {
        this.workspace = workspace;
        this.report = report;
        this.settings = settings;
        this.voters = voters;
        order = new ArrayList<>(settings.sides());
    }

    static void run(Workspace workspace, Report report, IngestSettings settings) throws Exception {
        if (settings.hasLinks()) {
            if (!ShapedNetwork.isAvailable(workspace)) {
                return;
            }
            report.add(Result.once("link_mbit", "Mbit/s", "", IngestSettings.LINK_MBIT));
        }
        report.describe("Each group warms up for " + settings.warmUp().toSeconds() + " s, and a turn starts puts for "
                + settings.turn().toSeconds() + " s");
        for (int voters : settings.voters()) {
            new IngestBenchmark(workspace, report, settings, voters).compareSides();
        }
    }

    private void compareSides() throws Exception {
        startGroups();
        for (IngestGroup group : distinctGroups()) {
            warmUp(group);
        }
        for (Row row : settings.rows()) {
            measure(row);
        }
        if (!idleCores.isEmpty()) {
            report.add(Result.of(settings.resultName(voters, "idle_groups_cpu"), "cores", "", idleCores));
        }
        new IngestFaults(report, settings, voters, groups).run();
        for (IngestGroup group : distinctGroups()) {
            group.killAll();
        }
    }

    private void startGroups() throws Exception {
        for (Side side : settings.sides()) {
            IngestGroup group = switch (side) {
                case FILE, STREAM -> groups.containsKey(Side.FILE) ? group(Side.FILE) : start(Kind.PLUGIN);
                case RELEASED -> Workspace.withJar(Workspace.releasedJar().orElseThrow(), () -> start(Kind.PLUGIN));
                case RATIS -> start(Kind.RATIS);
            };
            group.awaitReady();
            groups.put(side, group);
        }
    }

    private IngestGroup start(Kind kind) throws Exception {
        List<String> options = new ArrayList<>(ChildNode.OPTIONS);
        options.add("-XX:+DisableExplicitGC");
        return new IngestGroup(workspace, kind, options, settings.hasLinks() ? newNetwork() : Hosts.LOOPBACK, voters);
    }

    private ShapedNetwork newNetwork() throws Exception {
        ShapedNetwork network = new ShapedNetwork(workspace, BURST_KIB);
        for (int i = 0; i < voters; i++) {
            network.addHost(IngestSettings.LINK_MBIT);
        }
        return network;
    }

    private IngestGroup group(Side side) {
        return Objects.requireNonNull(groups.get(side));
    }

    private List<IngestGroup> distinctGroups() {
        return groups.values().stream().distinct().toList();
    }

    /** Gives each group the same loads for the same time. */
    private void warmUp(IngestGroup group) throws Exception {
        if (group.equals(groups.get(Side.RATIS))) {
            group.setPacketKib(settings.packetsKib().get(0));
        }
        Deadline deadline = new Deadline(System::nanoTime, settings.warmUp());
        for (int i = 0; !deadline.isOver(); i++) {
            boolean isStream = groups.containsKey(Side.STREAM) && i % 2 == 1;
            Turn unused = group.write(WARM_UP_LOADS.get(i % WARM_UP_LOADS.size()), SHORT_TURN, isStream);
        }
    }

    /** Gives each packet size one short turn, except for those that would send the same packets as a smaller one. */
    private int fastestPacketKib(Load load) throws Exception {
        List<Integer> candidates = new ArrayList<>();
        for (int kib : settings.packetsKib().stream().sorted().toList()) {
            candidates.add(kib);
            if ((kib << 10) >= load.fileBytes()) {
                break;
            }
        }
        int fastest = candidates.get(0);
        if (candidates.size() == 1) {
            return fastest;
        }
        Load trial =
                new Load(Math.min(load.fileBytes(), MAX_PACKET_TRIAL_BYTES), load.writers(), load.isOnAllMembers());
        double bestRate = 0;
        for (int kib : candidates) {
            group(Side.RATIS).setPacketKib(kib);
            double rate = group(Side.RATIS).write(trial, SHORT_TURN, false).mbPerSecond();
            if (rate > bestRate) {
                bestRate = rate;
                fastest = kib;
            }
        }
        return fastest;
    }

    private void measure(Row row) throws Exception {
        String name = settings.resultName(voters, row.name());
        if (groups.containsKey(Side.RATIS)) {
            int packetKib = fastestPacketKib(row.load());
            group(Side.RATIS).setPacketKib(packetKib);
            report.add(Result.once(name + "_ratis_packet", "KiB", "", packetKib));
        }
        Runs<Round> rounds = Runs.of(settings.rounds(), settings.rounds(), () -> round(row.load()));
        String ratisGoal = settings.hasLinks() ? ">= 1" : "";
        report.addMeasured(name + "_vs_ratis", "", ratisGoal, rounds, round -> round.speedRatio(Side.FILE, Side.RATIS));
        report.addMeasured(
                name + "_vs_released", "", ">= 0.9", rounds, round -> round.speedRatio(Side.FILE, Side.RELEASED));
        report.addMeasured(name + "_stream_vs_file", "", rounds, round -> round.speedRatio(Side.STREAM, Side.FILE));
        for (Side side : settings.sides()) {
            for (Figure figure : figures(row.load())) {
                String result = name + "_" + BenchmarkProperties.name(side) + "_" + figure.name();
                report.addMeasured(result, figure.unit(), rounds, round -> round.figure(side, figure.value()));
            }
        }
    }

    /** Every second round has the opposite order. */
    private Round round(Load load) throws Exception {
        Collections.reverse(order);
        Map<Side, Turn> turns = new EnumMap<>(Side.class);
        for (Side side : order) {
            IngestGroup group = group(side);
            long idleBefore = cpuNanosExcept(group);
            long startNanos = System.nanoTime();
            turns.put(side, group.write(load, settings.turn(), side == Side.STREAM));
            idleCores.add((double) (cpuNanosExcept(group) - idleBefore) / (System.nanoTime() - startNanos));
            if (!settings.hasLinks()) {
                group.deleteFiles(); // only the turns on loopback write enough to fill a disk
            }
        }
        return new Round(turns);
    }

    private long cpuNanosExcept(IngestGroup active) throws Exception {
        long nanos = 0;
        for (IngestGroup group : distinctGroups()) {
            nanos += group.equals(active) ? 0 : group.cpuNanos();
        }
        return nanos;
    }

    private record Figure(String name, String unit, ToDoubleFunction<Turn> value) {}

    private List<Figure> figures(Load load) {
        List<Figure> figures = new ArrayList<>();
        if (settings.hasLinks()) {
            // If all members write, each receives only the files of the others.
            double receivedShare = load.isOnAllMembers() ? (voters - 1.0) / voters : 1;
            double secondsPerMb = receivedShare * ShapedNetwork.secondsFor(1_000_000, IngestSettings.LINK_MBIT);
            figures.add(new Figure("share", "links", turn -> turn.mbPerSecond() * secondsPerMb));
            if (!load.isOnAllMembers()) {
                figures.add(new Figure("copies", "copies", Turn::copies));
            }
        }
        figures.add(new Figure("rate", "MB/s", Turn::mbPerSecond));
        figures.add(new Figure("p50_ms", "ms", turn -> turn.latency().medianMillis()));
        figures.add(new Figure("max_ms", "ms", turn -> turn.latency().maxMillis()));
        figures.add(new Figure("cpu", "s/GB", Turn::cpuSecondsPerGb));
        figures.add(new Figure("direct_mb", "MB", turn -> turn.directBytes().get(0) / 1e6));
        return figures;
    }
}
