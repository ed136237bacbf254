package io.filereplication.benchmark;

import io.filereplication.benchmark.IngestFaults.Fault;
import io.filereplication.benchmark.IngestGroup.Load;
import io.filereplication.benchmark.IngestGroup.Origin;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The system properties {@code ingest.*} for the rows of one network. */
record IngestSettings(
        Network network,
        List<Row> rows,
        Set<Side> sides,
        List<Integer> voters,
        int rounds,
        Duration turn,
        Duration warmUp,
        List<Integer> packetsKib,
        Set<Fault> faults,
        List<Row> faultRows,
        List<Integer> faultPositions,
        Duration recovery) {
    static final int LINK_MBIT = 100;
    static final int FAR_ROUND_TRIP_MILLIS = 100;

    private static final int MAX_VOTERS = 7;
    /** Far apart, the start and the end of a turn with large files take about a second. */
    private static final int FAR_TURN_FACTOR = 3;

    /** The networks, each with its default rows and the default packet sizes of Ratis's stream in KiB. */
    enum Network {
        LOOPBACK("4k_1w,4k_8w,1m_1w,1m_4w,4m_1w,4m_4w,32m_1w,32m_4w,256m_1w,256m_4w", "256,1024,4096"),
        /** Links of {@link #LINK_MBIT} without a delay. */
        NEAR("4k_1w,256k_1w,256k_8w,1m_1w,1m_4w,4m_1w,32m_1w,1m_all", "32,64,256,1024"),
        /** The same links with {@link #FAR_ROUND_TRIP_MILLIS} between any two members. */
        FAR("far_4k_1w,far_4k_follower,far_4k_8w,far_1m_8w,far_32m_1w", "1024,4096");

        private final String rows;
        private final String packetsKib;

        Network(String rows, String packetsKib) {
            this.rows = rows;
            this.packetsKib = packetsKib;
        }
    }

    /** The ways to write that are compared. */
    enum Side {
        FILE,
        STREAM,
        RELEASED,
        RATIS
    }

    /** A load and its name, such as {@code 256k_8w} for eight writers, or {@code 1m_all} for one on each member. */
    record Row(String name, boolean isFar, Load load) {
        private static final Pattern NAME =
                Pattern.compile("(far_)?([1-9]\\d{0,2})([km])_(?:([1-9]\\d?)w|all|follower)");

        static Row parse(String key, String name) {
            Matcher parts = NAME.matcher(name);
            if (!parts.matches()) {
                throw new IllegalArgumentException(key + " has '" + name
                        + "'. Use none, or names such as 256k_8w, 1m_all, 4k_follower and far_32m_1w");
            }
            int fileBytes = Integer.parseInt(parts.group(2)) << (parts.group(3).equals("k") ? 10 : 20);
            String writers = parts.group(4);
            Load load = writers == null
                    ? new Load(fileBytes, 1, name.endsWith("all") ? Origin.ALL : Origin.FOLLOWER)
                    : new Load(fileBytes, Integer.parseInt(writers));
            return new Row(name, parts.group(1) != null, load);
        }
    }

    static IngestSettings fromProperties(Network network, boolean quick) {
        boolean hasLinks = network != Network.LOOPBACK;
        boolean isFar = network == Network.FAR;
        String quickRows = isFar ? "far_4k_1w" : "1m_1w,1m_all";
        List<Row> rows = rows("ingest.rows", quick ? quickRows : network.rows);
        if (!hasLinks && rows.stream().anyMatch(Row::isFar)) {
            throw new IllegalArgumentException(
                    "ingest.rows has a row with far_, which needs the benchmark ingest-links");
        }
        List<Row> faultRows = rows("ingest.fault.rows", "none");
        if (faultRows.stream()
                .anyMatch(row -> !hasLinks || row.isFar() || row.load().origin() != Origin.LEADER)) {
            throw new IllegalArgumentException(
                    "ingest.fault.rows needs the benchmark ingest-links, and rows without far_ in which only the leader writes");
        }
        return new IngestSettings(
                network,
                rows.stream().filter(row -> row.isFar() == isFar).toList(),
                sides(hasLinks),
                BenchmarkProperties.numbers(
                        "ingest.voters", network == Network.NEAR && !quick ? "3,5" : "3", 3, MAX_VOTERS),
                BenchmarkProperties.number("ingest.rounds", quick ? 1 : 3, 100),
                seconds("ingest.seconds", quick ? 1 : 3),
                seconds("ingest.warmup", quick ? 1 : 60),
                BenchmarkProperties.numbers("ingest.packets", network.packetsKib, 4, 4_096),
                BenchmarkProperties.selected("ingest.faults", Fault.class),
                isFar ? List.of() : faultRows,
                BenchmarkProperties.numbers("ingest.fault.positions", "1,2,3,4,5,6", 1, MAX_VOTERS - 1),
                seconds("ingest.fault.recovery", quick ? 1 : 70));
    }

    private static List<Row> rows(String key, String otherwise) {
        return BenchmarkProperties.words(key, otherwise)
                .filter(name -> !name.equals("none"))
                .distinct()
                .map(name -> Row.parse(key, name))
                .toList();
    }

    private static Set<Side> sides(boolean hasLinks) {
        Set<Side> sides = EnumSet.copyOf(BenchmarkProperties.selected("ingest.sides", Side.class));
        boolean hasJar = Workspace.releasedJar().isPresent();
        if (System.getProperty("ingest.sides", "").isEmpty()) {
            sides.removeIf(side -> (side == Side.STREAM && hasLinks) || (side == Side.RELEASED && !hasJar));
        } else if (sides.contains(Side.RELEASED) && !hasJar) {
            throw new IllegalArgumentException("ingest.sides has 'released'. Name its jar with benchmark.released.jar");
        }
        return sides;
    }

    private static Duration seconds(String key, int otherwise) {
        return Duration.ofSeconds(BenchmarkProperties.number(key, otherwise, 600));
    }

    boolean hasLinks() {
        return network != Network.LOOPBACK;
    }

    /** The time for which a turn of this row starts new puts. */
    Duration turn(Row row) {
        return row.isFar() && row.load().fileBytes() >= 1 << 20 ? turn.multipliedBy(FAR_TURN_FACTOR) : turn;
    }

    /** The start of the names of a row's results, such as {@code ingest_1m_4w} or {@code ingest_5v_1m_4w}. */
    String resultName(int voterCount, String row) {
        return "ingest_" + (hasLinks() || voterCount != 3 ? voterCount + "v_" : "") + row;
    }
}
