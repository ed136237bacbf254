package io.filereplication.benchmark;

import io.filereplication.benchmark.IngestGroup.Kind;
import io.filereplication.benchmark.IngestGroup.Load;
import io.filereplication.benchmark.IngestGroup.Origin;
import io.filereplication.benchmark.IngestGroup.Turn;
import io.filereplication.benchmark.IngestSettings.Network;
import io.filereplication.benchmark.IngestSettings.Row;
import io.filereplication.benchmark.IngestSettings.Side;
import io.filereplication.time.Deadline;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.TimeoutException;
import java.util.function.ToDoubleFunction;

/**
 * The benchmarks {@code ingest} and {@code ingest-links}: steady writing through the API of an embedded server, against
 * {@link RatisChain} and a released build. All groups of one size and network run together, and take short turns.
 */
final class IngestBenchmark {
    /** A larger burst would let much of a small file pass the link in no time. */
    private static final int BURST_KIB = 64;

    private static final Duration SHORT_TURN = Duration.ofSeconds(1);
    private static final int MAX_PACKET_TRIAL_BYTES = 8 << 20;
    private static final List<Load> WARM_UP_LOADS = List.of(
            new Load(256 << 10, 8),
            new Load(4 << 10, 1),
            new Load(4 << 20, 1),
            new Load(1 << 20, 1, Origin.ALL),
            new Load(256 << 10, 1));

    private final Workspace workspace;
    private final Report report;
    private final IngestSettings settings;
    private final int voters;
    /**
     * {@link Side#FILE} and {@link Side#STREAM} share a group. A side that has failed is missing until the next row.
     */
    private final Map<Side, IngestGroup> groups = new EnumMap<>(Side.class);

    private final List<Side> order;
    /** The processors that the waiting groups used during each turn. */
    private final List<Double> idleCores = new ArrayList<>();

    /** One turn of each side. */
    private record Round(Map<Side, Turn> turns) {
        /** NaN if the side is not selected, or has failed. */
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

    static void run(Workspace workspace, Report report, List<Network> networks, boolean quick) throws Exception {
        IngestSettings common = IngestSettings.fromProperties(networks.get(0), quick);
        if (common.hasLinks()) {
            if (!ShapedNetwork.isAvailable(workspace)) {
                return;
            }
            report.add(Result.once("link_mbit", "Mbit/s", "", IngestSettings.LINK_MBIT));
            report.add(Result.once("far_round_trip_ms", "ms", "", IngestSettings.FAR_ROUND_TRIP_MILLIS));
        }
        report.describe("ingest.warmup is " + common.warmUp().toSeconds() + " s, and ingest.seconds is "
                + common.turn().toSeconds() + " s");
        for (Network network : networks) {
            IngestSettings settings = IngestSettings.fromProperties(network, quick);
            boolean hasRows =
                    !settings.rows().isEmpty() || !settings.faultRows().isEmpty();
            if (hasRows && (network != Network.FAR || Alternatives.isInstalled("gcc"))) {
                for (int voters : settings.voters()) {
                    new IngestBenchmark(workspace, report, settings, voters).compareSides();
                }
            }
        }
    }

    private void compareSides() throws Exception {
        for (Row row : settings.rows()) {
            startMissingGroups();
            measure(row);
        }
        if (!idleCores.isEmpty()) {
            String name = settings.network() == Network.FAR ? "far_idle_groups_cpu" : "idle_groups_cpu";
            report.add(Result.of(settings.resultName(voters, name), "cores", "", idleCores));
        }
        if (!settings.faultRows().isEmpty()) {
            startMissingGroups();
            new IngestFaults(report, settings, voters, groups).run();
        }
        for (IngestGroup group : distinctGroups()) {
            group.killAll();
        }
    }

    private void startMissingGroups() throws Exception {
        List<Side> missing = settings.sides().stream()
                .filter(side -> !groups.containsKey(side))
                .toList();
        for (Side side : missing) {
            IngestGroup group = switch (side) {
                case FILE, STREAM -> groups.containsKey(Side.FILE) ? group(Side.FILE) : start(Kind.PLUGIN);
                case RELEASED -> Workspace.withJar(Workspace.releasedJar().orElseThrow(), () -> start(Kind.PLUGIN));
                case RATIS -> start(Kind.RATIS);
            };
            group.awaitReady();
            groups.put(side, group);
        }
        for (Side side : missing) {
            if (side != Side.STREAM || !missing.contains(Side.FILE)) {
                warmUp(side);
            }
        }
    }

    private IngestGroup start(Kind kind) throws Exception {
        List<String> options = new ArrayList<>(ChildNode.OPTIONS);
        options.add("-XX:+DisableExplicitGC");
        return new IngestGroup(workspace, kind, options, settings.hasLinks() ? newNetwork() : Hosts.LOOPBACK, voters);
    }

    private ShapedNetwork newNetwork() throws Exception {
        ShapedNetwork network = new ShapedNetwork(workspace, BURST_KIB);
        if (settings.network() == Network.FAR) {
            network.addDistantHosts(
                    voters, IngestSettings.LINK_MBIT, Duration.ofMillis(IngestSettings.FAR_ROUND_TRIP_MILLIS));
        } else {
            for (int i = 0; i < voters; i++) {
                network.addHost(IngestSettings.LINK_MBIT);
            }
        }
        return network;
    }

    private IngestGroup group(Side side) {
        return Objects.requireNonNull(groups.get(side));
    }

    private List<IngestGroup> distinctGroups() {
        return groups.values().stream().distinct().toList();
    }

    /** Returns no turn if the side fails or has failed. Its servers are then killed, because they may still be busy. */
    private Optional<Turn> write(Side side, Load load, Duration duration, boolean isStream) throws Exception {
        IngestGroup group = groups.get(side);
        if (group == null) {
            return Optional.empty();
        }
        try {
            return Optional.of(group.write(load, duration, isStream));
        } catch (IOException | TimeoutException e) {
            report.describe("The side " + BenchmarkProperties.name(side) + " failed or timed out with " + load);
            System.err.println(e);
            group.killAll();
            groups.values().removeIf(group::equals);
            return Optional.empty();
        }
    }

    private void setPacketKib(int kib) throws IOException {
        if (groups.containsKey(Side.RATIS)) {
            group(Side.RATIS).setPacketKib(kib);
        }
    }

    /** Gives each group the same loads for the same time. */
    private void warmUp(Side side) throws Exception {
        setPacketKib(settings.packetsKib().get(0));
        Deadline deadline = new Deadline(System::nanoTime, settings.warmUp());
        for (int i = 0; !deadline.isOver() && groups.containsKey(side); i++) {
            boolean isStream = groups.containsKey(Side.STREAM) && i % 2 == 1;
            var _ = write(side, WARM_UP_LOADS.get(i % WARM_UP_LOADS.size()), SHORT_TURN, isStream);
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
        Load trial = new Load(Math.min(load.fileBytes(), MAX_PACKET_TRIAL_BYTES), load.writers(), load.origin());
        double bestRate = 0;
        for (int kib : candidates) {
            setPacketKib(kib);
            double rate = write(Side.RATIS, trial, SHORT_TURN, false)
                    .map(Turn::mbPerSecond)
                    .orElse(0.0);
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
            setPacketKib(packetKib);
            report.add(Result.once(name + "_ratis_packet", "KiB", "", packetKib));
        }
        Runs<Round> rounds = Runs.of(settings.rounds(), settings.rounds(), () -> round(row));
        String ratisGoal = settings.hasLinks() ? ">= 1" : "";
        report.addMeasured(name + "_vs_ratis", "", ratisGoal, rounds, round -> round.speedRatio(Side.FILE, Side.RATIS));
        report.addMeasured(
                name + "_vs_released", "", ">= 0.9", rounds, round -> round.speedRatio(Side.FILE, Side.RELEASED));
        report.addMeasured(name + "_stream_vs_file", "", rounds, round -> round.speedRatio(Side.STREAM, Side.FILE));
        for (Side side : settings.sides()) {
            String prefix = name + "_" + BenchmarkProperties.name(side) + "_";
            if (!groups.containsKey(side)) {
                report.add(Result.once(prefix + "failed", "turns", "", 1));
            }
            for (Figure figure : figures(row.load())) {
                String result = prefix + figure.name();
                report.addMeasured(result, figure.unit(), rounds, round -> round.figure(side, figure.value()));
            }
        }
    }

    /** Every second round has the opposite order. */
    private Round round(Row row) throws Exception {
        Collections.reverse(order);
        Map<Side, Turn> turns = new EnumMap<>(Side.class);
        for (Side side : order) {
            IngestGroup group = groups.get(side);
            if (group == null) {
                continue;
            }
            long idleBefore = cpuNanosExcept(group);
            long startNanos = System.nanoTime();
            write(side, row.load(), settings.turn(row), side == Side.STREAM).ifPresent(turn -> turns.put(side, turn));
            idleCores.add((double) (cpuNanosExcept(group) - idleBefore) / (System.nanoTime() - startNanos));
            if (!settings.hasLinks() && turns.containsKey(side)) {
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
            double receivedShare = load.origin() == Origin.ALL ? (voters - 1.0) / voters : 1;
            double secondsPerMb = receivedShare * ShapedNetwork.secondsFor(1_000_000, IngestSettings.LINK_MBIT);
            figures.add(new Figure("share", "links", turn -> turn.mbPerSecond() * secondsPerMb));
            if (load.origin() != Origin.ALL) {
                figures.add(new Figure("copies", "copies", Turn::copies));
            }
        }
        if (settings.network() == Network.FAR) {
            figures.add(new Figure(
                    "round_trips", "", turn -> turn.latency().medianMillis() / IngestSettings.FAR_ROUND_TRIP_MILLIS));
        }
        figures.add(new Figure("rate", "MB/s", Turn::mbPerSecond));
        figures.add(new Figure("p50_ms", "ms", turn -> turn.latency().medianMillis()));
        figures.add(new Figure("max_ms", "ms", turn -> turn.latency().maxMillis()));
        figures.add(new Figure("cpu", "s/GB", Turn::cpuSecondsPerGb));
        figures.add(new Figure("direct_mb", "MB", turn -> turn.directBytes().get(0) / 1e6));
        return figures;
    }
}
