package io.filereplication.orders;

import io.filereplication.disk.Trees;
import io.filereplication.plugin.EmbeddedMember;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.EnumMap;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.function.BooleanSupplier;
import org.apache.ratis.util.ExitUtils;

/** The program that {@link ForkedSearch} starts. It runs rounds, and prints its counts from time to time. */
final class Search {
    /** The first word of the last line, unless the search itself has failed. */
    static final String END = "END ";

    /** The time in which the last round must end, after the limit of the options. */
    static final Duration GRACE = Duration.ofMinutes(10);

    private static final Duration REPORT_INTERVAL = Duration.ofSeconds(20);
    private static final int ELECTIONS_PER_GROUP_AND_ROUND = 30;

    private final Options options;
    private final Path data;
    private final Tally tally;
    private final Random random;
    private final Executor threads = Executors.newCachedThreadPool();
    private final long startNanos = System.nanoTime();

    private Search(Options options, Path data, Path reports) {
        this.options = options;
        this.data = data;
        this.tally = new Tally(reports);
        this.random = new Random(options.seed());
    }

    /** The arguments are the directories for the servers and for the reports. */
    static void main(String[] arguments) throws InterruptedException {
        ExitUtils.disableSystemExit();
        Options options = Options.withAllFaults(0, 0, 0).withSystemProperties();
        Search search = new Search(options, Path.of(arguments[0]), Path.of(arguments[1]));
        Thread rounds = start("rounds", () -> {
            search.run();
            return null;
        });
        Duration limit = GRACE.plusMinutes(options.minutes());
        while (!rounds.join(REPORT_INTERVAL) && search.elapsed().compareTo(limit) < 0) {
            System.out.println(search.summary());
        }
        if (rounds.isAlive()) {
            System.out.println("The last round does not end; the log has the threads");
            logThreads();
        }
        Runtime.getRuntime().halt(0);
    }

    /** Starts a thread whose failure ends the search, without its last line. */
    static Thread start(String name, Callable<?> task) {
        return Thread.ofPlatform().name(name).start(() -> {
            try {
                var _ = task.call();
            } catch (Throwable e) {
                e.printStackTrace(System.out);
                logThreads();
                Runtime.getRuntime().halt(1);
            }
        });
    }

    static void logThreads() {
        Thread.getAllStackTraces()
                .forEach((thread, frames) -> System.err.println(thread + " " + Arrays.toString(frames)));
    }

    private void run() throws IOException, InterruptedException {
        for (int round = 0; !isOver(); round++) {
            Path directory = data.resolve("round-" + round);
            Map<Node, EmbeddedMember> machines = new EnumMap<>(Node.class);
            for (Node node : Node.SERVERS) {
                machines.put(node, EmbeddedMember.of(node.toString(), directory));
            }
            long goal = elections() + (long) ELECTIONS_PER_GROUP_AND_ROUND * (options.groups() + options.files());
            BooleanSupplier isEnough = () -> elections() >= goal || isOver();
            var transfer = (options.seed() + round) % 2 == 0 ? Cluster.Transfer.RATIS : Cluster.Transfer.SHIPPING;
            System.out.println("Round " + round + " has snapshots from " + transfer);
            new Round(machines, directory, transfer, options, tally, threads, random).runUntil(isEnough);
            Trees.delete(directory);
        }
        System.out.println(END + summary());
    }

    private boolean isOver() {
        return elections() >= options.elections()
                || tally.violations() >= options.violations()
                || elapsed().toMinutes() >= options.minutes();
    }

    private long elections() {
        return tally.total(Tally.Event.ELECTIONS);
    }

    private Duration elapsed() {
        return Duration.ofNanos(System.nanoTime() - startNanos);
    }

    private String summary() {
        Duration processor = ProcessHandle.current().info().totalCpuDuration().orElse(Duration.ZERO);
        return elapsed().toSeconds() + " s, " + processor.toSeconds() + " s of processor time, " + tally + ", timeout "
                + Pace.timeouts(1).toMillis() + " ms";
    }
}
