package io.filereplication.groups;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.time.Deadline;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledIfSystemProperty;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs seeds of the campaign. docs/internals/campaigns.md has the command for the long form. */
@Tag("long")
@EnabledOnOs(OS.LINUX)
class GroupCampaignIT {
    private static final Logger LOG = LoggerFactory.getLogger(GroupCampaignIT.class);
    private static final String MINUTES = "groups.minutes";
    private static final int MAX_FAILURES = 3;

    @TempDir
    Path directory;

    /**
     * This seed reuses an id, moves the new group to the old log, and closes its first server on an interrupted thread.
     * That server later deletes alone.
     */
    @Test
    @DisabledIfSystemProperty(named = MINUTES, matches = ".+")
    void theRulesHoldInTheSeedOfEachBuild() throws Exception {
        run(9105, GroupPlan.of(9105, 10));
    }

    /** Begins new seeds until the time is over, or several have failed. */
    @Test
    @EnabledIfSystemProperty(named = MINUTES, matches = ".+")
    void theRulesHoldInManySeeds() throws Exception {
        Deadline end = new Deadline(System::nanoTime, Duration.ofMinutes(Long.getLong(MINUTES, 0)));
        long seed = Long.getLong("groups.first", System.currentTimeMillis() / 1000);
        int kills = Integer.getInteger("groups.kills", 0);
        List<Long> failed = new ArrayList<>();
        do {
            try {
                run(
                        seed,
                        kills > 0
                                ? GroupPlan.withKills(seed, kills)
                                : GroupPlan.of(seed, Integer.getInteger("groups.steps", 24)));
            } catch (AssertionError e) {
                LOG.warn("Seed {} failed", seed, e);
                failed.add(seed);
            }
            seed++;
        } while (!end.isOver() && failed.size() < MAX_FAILURES);
        assertThat(failed).as("failed seeds; the test's output has their steps").isEmpty();
    }

    private void run(long seed, List<GroupStep> steps) throws Exception {
        var habits = MultiGroupServer.Habits.of(
                seed, !Boolean.getBoolean("groups.plain"), steps.stream().anyMatch(GroupStep.Kill.class::isInstance));
        Program program =
                new Program(Files.createDirectory(directory.toRealPath().resolve("seed-" + seed)), habits);
        try (GroupChecks rules = new GroupChecks(program)) {
            program.start();
            for (GroupStep step : steps) {
                LOG.info("Seed {}: {}", seed, step);
                take(step, program, rules);
            }
        } finally {
            program.stop();
        }
        LOG.info("Seed {} passed", seed);
    }

    private static void take(GroupStep step, Program program, GroupChecks rules) {
        try {
            switch (step) {
                case GroupStep.Check _ -> rules.check();
                case GroupStep.CheckFiles files -> rules.checkFiles(program.groups.get(files.group()));
                case GroupStep.DeleteFiles delete -> {
                    Program.Group group = program.groups.get(delete.group());
                    MultiGroupServer former = program.servers.get(delete.server());
                    if (delete.isAlone()) {
                        rules.awaitProof(group, former);
                    }
                    program.take(step);
                    rules.checkDeletion(group, former);
                }
                case GroupStep.Kill kill -> new Killer(program, kill).run();
                default -> program.take(step);
            }
            rules.watchMemory();
        } catch (Exception | AssertionError e) {
            throw new AssertionError(step + " failed: " + e.getMessage() + "\n" + rules.describe(), e);
        }
    }
}
