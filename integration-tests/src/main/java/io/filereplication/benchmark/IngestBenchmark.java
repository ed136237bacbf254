package io.filereplication.benchmark;

import io.filereplication.benchmark.IngestGroup.Load;
import io.filereplication.benchmark.IngestGroup.Turn;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;

/** The benchmark {@code ingest}: steady writing through the API of an embedded server, against {@link RatisChain}. */
final class IngestBenchmark {
    private static final int MIB = 1 << 20;
    private static final int MAX_MIB = 1_024;
    private static final int MAX_WRITERS = 4;

    private final Report report;
    private final boolean quick;
    private final List<Integer> sizesMib;
    private final List<Integer> writerCounts;
    private final IngestGroup plugin;
    private final IngestGroup ratis;
    private boolean isPluginFirst;
    private long peakDirectBytes;

    /** One turn of each way to write. */
    private record Round(Turn file, Turn stream, Turn ratis) {}

    IngestBenchmark(Workspace workspace, Report report, boolean quick) throws Exception {
        this.report = report;
        this.quick = quick;
        sizesMib = LinksSettings.numbers("ingest.mib", quick ? "1,4" : "1,4,32,256", 1, MAX_MIB);
        writerCounts = LinksSettings.numbers("ingest.writers", "1,4", 1, MAX_WRITERS);
        List<String> options = new ArrayList<>(ChildNode.OPTIONS);
        options.add("-XX:+DisableExplicitGC");
        plugin = new IngestGroup(workspace, IngestGroup.Kind.PLUGIN, options);
        ratis = new IngestGroup(workspace, IngestGroup.Kind.RATIS, options);
    }

    void run() throws Exception {
        warmUp();
        for (int mib : sizesMib) {
            for (int writers : writerCounts) {
                measure(mib, writers);
            }
        }
        report.add(Result.once("ingest_peak_direct_mb", "MB", "<= 96", peakDirectBytes / 1e6));
    }

    /** Gives both groups the same number of files and bytes. */
    private void warmUp() throws Exception {
        for (int i = 0; i < (quick ? 1 : 8); i++) {
            Load load = load(i % 2 == 0 ? 1 : 4, MAX_WRITERS);
            for (boolean isStream : List.of(false, true)) {
                put(load, isStream);
                ratis.write(load, false);
            }
        }
    }

    private Load load(int mib, int writers) {
        int turnMib = quick ? 4 : 128;
        return new Load(mib * MIB, Math.max(writers, turnMib / mib), writers);
    }

    private Turn put(Load load, boolean isStream) throws Exception {
        Turn turn = plugin.write(load, isStream);
        peakDirectBytes = Math.max(peakDirectBytes, turn.directBytes().get(0));
        return turn;
    }

    /** Every second round has the opposite order. */
    private Round round(Load load) throws Exception {
        isPluginFirst = !isPluginFirst;
        if (isPluginFirst) {
            return new Round(put(load, false), put(load, true), ratis.write(load, false));
        }
        Turn ofRatis = ratis.write(load, false);
        Turn stream = put(load, true);
        return new Round(put(load, false), stream, ofRatis);
    }

    private void measure(int mib, int writers) throws Exception {
        Runs<Round> rounds =
                Runs.within(Duration.ofMinutes(1), quick ? 1 : 3, quick ? 1 : 4, () -> round(load(mib, writers)));
        String row = "ingest_" + mib + "m_" + writers + "w";
        report.addMeasured(
                row + "_vs_ratis",
                "",
                mib <= 4 ? ">= 1.3" : ">= 1.5",
                rounds,
                round -> round.file().mbPerSecond() / round.ratis().mbPerSecond());
        report.addMeasured(
                row + "_stream_vs_file",
                "",
                ">= 1",
                rounds,
                round -> round.stream().mbPerSecond() / round.file().mbPerSecond());
        addFigures(row + "_file", rounds, Round::file);
        addFigures(row + "_stream", rounds, Round::stream);
        addFigures(row + "_ratis", rounds, Round::ratis);
    }

    private void addFigures(String row, Runs<Round> rounds, Function<Round, Turn> way) {
        report.addMeasured(
                row + "_rate", "MB/s", rounds, round -> way.apply(round).mbPerSecond());
        report.addMeasured(
                row + "_p50_ms", "ms", rounds, round -> way.apply(round).medianMillis());
        report.addMeasured(
                row + "_max_ms", "ms", rounds, round -> way.apply(round).maxMillis());
        report.addMeasured(
                row + "_cpu", "s/GB", rounds, round -> way.apply(round).cpuSecondsPerGb());
        report.addMeasured(
                row + "_direct_mb",
                "MB",
                rounds,
                round -> way.apply(round).directBytes().get(0) / 1e6);
    }
}
