package io.filereplication.benchmark;

import io.filereplication.benchmark.IngestFaults.Fault;
import io.filereplication.benchmark.IngestGroup.Load;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The system properties {@code ingest.*}, which docs/internals/benchmarks.md explains. */
record IngestSettings(
        boolean hasLinks,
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

    private static final String LINK_ROWS = "4k_1w,256k_1w,256k_8w,1m_1w,1m_4w,4m_1w,32m_1w,1m_all";
    private static final String LOOPBACK_ROWS = "4k_1w,4k_8w,1m_1w,1m_4w,4m_1w,4m_4w,32m_1w,32m_4w,256m_1w,256m_4w";
    private static final int MAX_VOTERS = 7;

    /** The ways to write that are compared. */
    enum Side {
        FILE,
        STREAM,
        RELEASED,
        RATIS
    }

    /** A load and its name, such as {@code 256k_8w} for eight writers, or {@code 1m_all} for one on each member. */
    record Row(String name, Load load) {
        private static final Pattern NAME = Pattern.compile("([1-9]\\d{0,2})([km])_(?:([1-9]\\d?)w|all)");

        static Row parse(String key, String name) {
            Matcher parts = NAME.matcher(name);
            if (!parts.matches()) {
                throw new IllegalArgumentException(
                        key + " has '" + name + "'. Use none, or names such as 256k_8w, 32m_1w and 1m_all");
            }
            int fileBytes = Integer.parseInt(parts.group(1)) << (parts.group(2).equals("k") ? 10 : 20);
            String writers = parts.group(3);
            return new Row(name, new Load(fileBytes, writers == null ? 1 : Integer.parseInt(writers), writers == null));
        }
    }

    static IngestSettings onLoopback(boolean quick) {
        return fromProperties(false, quick);
    }

    static IngestSettings behindLinks(boolean quick) {
        return fromProperties(true, quick);
    }

    private static IngestSettings fromProperties(boolean hasLinks, boolean quick) {
        String allRows = hasLinks ? LINK_ROWS : LOOPBACK_ROWS;
        List<Row> faultRows = rows("ingest.fault.rows", "none");
        if (faultRows.stream().anyMatch(row -> !hasLinks || row.load().isOnAllMembers())) {
            throw new IllegalArgumentException(
                    "ingest.fault.rows needs the benchmark ingest-links, and rows in which only one member writes");
        }
        return new IngestSettings(
                hasLinks,
                rows("ingest.rows", quick ? "1m_1w,1m_all" : allRows),
                sides(hasLinks),
                BenchmarkProperties.numbers("ingest.voters", hasLinks && !quick ? "3,5" : "3", 3, MAX_VOTERS),
                BenchmarkProperties.number("ingest.rounds", quick ? 1 : 3, 100),
                seconds("ingest.seconds", quick ? 1 : 3),
                seconds("ingest.warmup", quick ? 1 : 60),
                BenchmarkProperties.numbers("ingest.packets", hasLinks ? "32,64,256,1024" : "256,1024,4096", 4, 4_096),
                BenchmarkProperties.selected("ingest.faults", Fault.class),
                faultRows,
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

    /** The start of the names of a row's results, such as {@code ingest_1m_4w} or {@code ingest_5v_1m_4w}. */
    String resultName(int voterCount, String row) {
        return "ingest_" + (hasLinks || voterCount != 3 ? voterCount + "v_" : "") + row;
    }
}
