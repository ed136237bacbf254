package io.filereplication.operator;

import io.filereplication.FilePath;
import io.filereplication.cluster.Member;
import io.filereplication.operator.Ledger.Call;
import io.filereplication.operator.Ledger.Commit;
import io.filereplication.operator.Ledger.Condition;
import io.filereplication.operator.Ledger.ObjectWrite;
import io.filereplication.operator.Ledger.Sample;
import io.filereplication.operator.Step.Action;
import io.filereplication.operator.Workload.Pace;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.SplittableRandom;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BinaryOperator;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs one seed: bootstraps a group, and then repeats faults, repair and checks. After a failure, the machines'
 * directories stay.
 */
final class Campaign {
    private static final Logger LOG = LoggerFactory.getLogger(Campaign.class);

    private final long seed;
    private final Settings settings;
    private final Random random;
    private final AtomicReference<Ledger> ledgerOfRound = new AtomicReference<>(new Ledger());
    private final Workload.Shared clients;
    private final List<String> diary = new ArrayList<>();
    private final long beginNanos = System.nanoTime();
    private int steps;
    private int calls;
    private int s3Calls;
    private int wonRaces;
    private int views;
    private int strictRounds;

    enum Shape {
        /** See {@link Machines}. */
        NODES(1),
        /** See {@link Servers}. Each new JVM first interprets its code, so a call costs much more processor time. */
        EMBEDDED(8);

        private final int slowdown;

        Shape(int slowdown) {
            this.slowdown = slowdown;
        }
    }

    /**
     * @param bound the group must work again within this time after the faults of a round
     * @param stalls the number of further rounds, each of which has one of the {@code stallKinds}
     * @param stallBoundsPercent stretches the times within which a group must deal with a stall
     */
    record Settings(
            Shape shape,
            int rounds,
            Duration electionTimeout,
            Duration bound,
            int stalls,
            List<Stalls.Kind> stallKinds,
            int stallBoundsPercent) {}

    Campaign(long seed, Settings settings) {
        this.seed = seed;
        this.settings = settings;
        this.clients = new Workload.Shared(ledgerOfRound::get, settings.shape().slowdown);
        // The first numbers of Random are alike for neighbouring seeds.
        this.random = new Random(new SplittableRandom(seed).nextLong());
    }

    /** Returns a summary. */
    String run(Path directory) throws IOException, InterruptedException {
        DiskImage.delete(directory);
        Files.createDirectories(directory);
        try (Cluster cluster = open(directory)) {
            try {
                cluster.bootstrap(random, settings.bound());
                for (int round = 1; round <= settings.rounds(); round++) {
                    note("round " + round);
                    round(cluster, round, Optional.empty());
                }
                List<Stalls.Kind> kinds = new ArrayList<>(settings.stallKinds());
                Collections.shuffle(kinds, random);
                for (int i = 0; i < settings.stalls(); i++) {
                    round(cluster, 0, Optional.of(kinds.get(i % kinds.size())));
                }
            } catch (Violation | RuntimeException | IOException e) {
                String report = report(cluster, e);
                LOG.error("{}", report.lines().findFirst().orElseThrow());
                Files.writeString(directory.resolve("report.txt"), report);
                Files.writeString(directory.resolve("threads.txt"), threads());
                throw new AssertionError(report + "The machines are in " + directory.toAbsolutePath(), e);
            }
        }
        DiskImage.delete(directory);
        return "Seed " + seed + " passed: " + steps + " steps, " + calls + " calls, " + s3Calls + " of them over S3, "
                + wonRaces + " races with a known winner, " + views + " views and backups, " + strictRounds + " of "
                + (settings.rounds() + settings.stalls()) + " rounds with all checks, " + millis() / 1000 + " s";
    }

    private Cluster open(Path directory) throws IOException {
        return switch (settings.shape()) {
            case NODES -> new Machines(directory, settings, seed, clients, this::note);
            case EMBEDDED -> new Servers(directory, settings, seed, clients, this::note);
        };
    }

    /** A round with a {@code stall} has no other step. */
    private void round(Cluster cluster, int round, Optional<Stalls.Kind> stall)
            throws IOException, InterruptedException {
        ledgerOfRound.set(new Ledger());
        Sample first = currentSample(cluster.processes().get(0));
        Promise promise = new Promise(cluster.processes().size());
        Cluster.Round operator = cluster.begin(promise, first.history());
        Optional<ObjectWrite> won = raceToCreate(cluster);
        List<Race> disturbed = new ArrayList<>();
        if (stall.isPresent()) {
            note("step " + ++steps + ": " + stall.get());
            Map<NodeProcess, Member> members = new LinkedHashMap<>();
            cluster.processes().forEach(node -> members.put(node, cluster.machineOf(node)));
            new Stalls(members, clients, settings, random, this::note).run(stall.get());
        }
        for (Step step : stall.isPresent() ? List.<Step>of() : cluster.plan(round, random)) {
            if (disturbed.isEmpty() && (step.action() == Action.KILL || step.action() == Action.PARTITION)) {
                won.ifPresent(put -> disturbed.add(raceToReplace(cluster, put)));
            }
            note("step " + ++steps + ": " + step);
            String result = operator.execute(step);
            if (!result.isEmpty()) {
                note("    " + result);
            }
            requireNoViolations(ledgerOfRound.get());
        }
        note("the faults end; " + promise);
        clients.pace = Pace.PAUSED;
        operator.repair(settings.bound());
        for (Race race : disturbed) {
            note("a disturbed race has the outcomes " + outcomes(race.calls()));
        }
        check(cluster, promise, first);
        if (disturbed.isEmpty() && promise.keepsLog() && won.isPresent()) {
            var _ = decide(raceToReplace(cluster, won.get()));
        }
    }

    private Optional<ObjectWrite> raceToCreate(Cluster cluster) throws InterruptedException {
        Workload workload = cluster.processes().get(0).workload();
        if (!Polling.until(settings.bound(), () -> {
            var put = workload.put(S3Client.KEEP);
            return Repair.succeeds(put) && put.join() == Ledger.Outcome.DONE;
        })) {
            throw new Violation("The first object of the bucket cannot be put");
        }
        FilePath path = workload.newPath(S3Client.BUCKET + "/race/");
        return decide(new Race(cluster.processes(), path, Condition.ABSENT));
    }

    private static Race raceToReplace(Cluster cluster, ObjectWrite won) {
        return new Race(cluster.processes(), won.path(), new Condition(won.content()));
    }

    private Optional<ObjectWrite> decide(Race race) throws InterruptedException {
        List<Call> puts = race.calls();
        note("a race has the outcomes " + outcomes(puts));
        Optional<ObjectWrite> winner = Race.winner(puts);
        wonRaces += winner.isPresent() ? 1 : 0;
        return winner;
    }

    private static Map<Ledger.Outcome, Long> outcomes(List<Call> calls) {
        return calls.stream().collect(Collectors.groupingBy(Call::outcome, Collectors.counting()));
    }

    private Sample currentSample(NodeProcess node) throws InterruptedException {
        if (!Polling.until(settings.bound(), node::isCurrent)) {
            throw new Violation(node + " does not follow the log");
        }
        return node.lastSample().orElseThrow();
    }

    private void check(Cluster cluster, Promise promise, Sample first) throws InterruptedException {
        Ledger ledger = ledgerOfRound.get();
        // Calls and samples first: every commit that they rely on is in the ledger before them.
        List<Call> ended = List.copyOf(ledger.calls);
        Sample last = currentSample(cluster.processes().get(0));
        List<Sample> samples = List.copyOf(ledger.samples);
        List<Ledger.View> made = List.copyOf(ledger.views);
        requireNoViolations(ledger);
        List<Commit> commits = List.copyOf(ledger.commits);
        if (promise.keepsEachHistory()) {
            for (Sample begin : promise.keepsLog() ? List.of(first) : beginnings(first, samples)) {
                // With one log, a commit of another history is a violation.
                Predicate<UUID> isOwn =
                        history -> promise.keepsLog() || begin.history().equals(history);
                Timeline timeline = new Timeline(begin, select(commits, Commit::history, isOwn));
                ManifestCheck.samples(timeline, select(samples, Sample::history, isOwn));
                ManifestCheck.views(timeline, select(made, Ledger.View::history, isOwn));
                LinearizabilityCheck.calls(timeline, select(ended, Call::history, isOwn));
            }
            strictRounds++;
            calls += ended.size();
            s3Calls += (int) ended.stream()
                    .filter(call ->
                            call.request() instanceof ObjectWrite || call.request() instanceof Ledger.ObjectRead)
                    .count();
            views += made.size();
        }
        if (!promise.keepsLog() && !promise.hadAlarm()) {
            requireNoSilentLoss(cluster, promise, ManifestCheck.lost(ended, last.files()));
        }
    }

    /** The manifest with which each history enters the round. */
    private static Collection<Sample> beginnings(Sample first, List<Sample> samples) {
        Map<UUID, Sample> beginnings = new HashMap<>();
        samples.forEach(sample -> beginnings.merge(
                sample.history(), sample, BinaryOperator.minBy(Comparator.comparingLong(Sample::index))));
        beginnings.put(first.history(), first);
        return beginnings.values();
    }

    private static <T> List<T> select(List<T> all, Function<T, UUID> history, Predicate<UUID> isWanted) {
        return all.stream().filter(item -> isWanted.test(history.apply(item))).toList();
    }

    /** Only a witness can notice a loss: a member that acknowledged the change, and still has its disk. */
    private static void requireNoSilentLoss(Cluster cluster, Promise promise, List<Call> lost) {
        for (Call call : lost) {
            if (cluster.hasItsDisk(call.node(), promise)) {
                throw new Violation("An acknowledged put is lost, and no status said so: " + call);
            }
        }
    }

    private static void requireNoViolations(Ledger ledger) {
        if (!ledger.violations.isEmpty()) {
            throw new Violation(String.join("; ", ledger.violations));
        }
    }

    private void note(String line) {
        if (!diary.isEmpty() && diary.get(diary.size() - 1).endsWith(line)) {
            return;
        }
        LOG.info("seed {}: {}", seed, line);
        diary.add("%6.1f s  %s".formatted(millis() / 1000.0, line));
    }

    private long millis() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - beginNanos);
    }

    private static String threads() {
        StringBuilder text = new StringBuilder();
        Thread.getAllStackTraces().forEach((thread, stack) -> {
            text.append(thread.getName()).append(' ').append(thread.getState()).append('\n');
            List.of(stack).forEach(frame -> text.append("    ").append(frame).append('\n'));
        });
        return text.toString();
    }

    private String report(Cluster cluster, Throwable failure) {
        return "Seed " + seed + " failed after " + steps + " steps: " + failure + "\n\n"
                + String.join("\n", cluster.describe()) + "\n\n"
                + String.join("\n", diary) + "\n\n";
    }
}
