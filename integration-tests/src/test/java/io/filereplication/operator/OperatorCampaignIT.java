package io.filereplication.operator;

import io.filereplication.operator.Campaign.Settings;
import io.filereplication.operator.Campaign.Shape;
import io.filereplication.time.Deadline;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Queue;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledIfSystemProperty;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The two forms of the campaign. docs/internals/campaigns.md has the command for the long one. */
@Tag("long")
class OperatorCampaignIT {
    private static final String MINUTES = "campaign.minutes";
    private static final int ROUNDS = 4;
    private static final int ROUNDS_OF_EACH_BUILD = 3;

    /** The odd seed has a past. The timeouts are long enough for an overloaded machine. */
    @ParameterizedTest
    @ValueSource(longs = {9, 8})
    @DisabledIfSystemProperty(named = MINUTES, matches = ".+")
    void theGroupSurvivesTheSeedsOfEachBuild(long seed) throws Exception {
        run(
                seed,
                new Settings(
                        Shape.NODES,
                        ROUNDS_OF_EACH_BUILD,
                        Duration.ofSeconds(1),
                        Duration.ofMinutes(5),
                        0,
                        List.of(),
                        100));
    }

    /**
     * Begins new seeds until the time or their number is used up, or one has failed. A seed waits much, so several run
     * at once.
     */
    @Test
    @EnabledIfSystemProperty(named = MINUTES, matches = ".+")
    void theGroupSurvivesManySeeds() throws Exception {
        Deadline end = Polling.deadline(Duration.ofMinutes(Long.parseLong(System.getProperty(MINUTES))));
        long first = Long.getLong("campaign.first", System.currentTimeMillis() / 1000);
        long seeds = Long.getLong("campaign.seeds", Long.MAX_VALUE);
        Shape shape =
                Shape.valueOf(System.getProperty("campaign.shape", "nodes").toUpperCase(Locale.ROOT));
        int threads = Integer.getInteger("campaign.threads", shape == Shape.NODES ? 2 : 1);
        String kinds = System.getProperty("campaign.stalls.kinds", "");
        Settings settings = new Settings(
                shape,
                Integer.getInteger("campaign.rounds", ROUNDS),
                // A new JVM is slow, and takes processor time from the others.
                Duration.ofMillis(Long.getLong("campaign.election", shape == Shape.NODES ? 400 : 2_000)),
                Duration.ofSeconds(Long.getLong("campaign.bound", 120)),
                Integer.getInteger("campaign.stalls", 2),
                kinds.isEmpty()
                        ? List.of(Stalls.Kind.values())
                        : Stream.of(kinds.split(",", -1))
                                .map(Stalls.Kind::valueOf)
                                .toList(),
                Integer.getInteger("campaign.stalls.percent", 100));
        AtomicLong begun = new AtomicLong();
        Queue<Throwable> failures = new ConcurrentLinkedQueue<>();
        Callable<Void> worker = () -> {
            for (long i; failures.isEmpty() && !end.isOver() && (i = begun.getAndIncrement()) < seeds; ) {
                try {
                    run(first + i, settings);
                } catch (AssertionError | Exception e) {
                    failures.add(e);
                }
            }
            return null;
        };
        ExecutorService workers = Executors.newFixedThreadPool(threads);
        try {
            var _ = workers.invokeAll(Collections.nCopies(threads, worker));
        } finally {
            workers.shutdown();
        }
        if (!failures.isEmpty()) {
            throw new AssertionError(
                    failures.peek().getMessage(), failures.peek().getCause());
        }
    }

    private static void run(long seed, Settings settings) throws Exception {
        System.out.println(new Campaign(seed, settings).run(Path.of("target", "campaign", "seed-" + seed)));
    }
}
