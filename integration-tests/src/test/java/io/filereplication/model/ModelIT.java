package io.filereplication.model;

import io.filereplication.ChangeRefusedException;
import io.filereplication.CheckCounts;
import io.filereplication.FileNotLocalException;
import io.filereplication.StorageException;
import io.filereplication.TooFewCopiesException;
import io.filereplication.model.Model.Expectation;
import io.filereplication.model.Model.Outcome;
import io.filereplication.model.ModelChecks.Difference;
import io.filereplication.time.Deadline;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledIfSystemProperty;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs the steps of seeds against the model, and shrinks a sequence that fails. docs/internals/campaigns.md has the
 * command for the long form.
 */
@Tag("long")
class ModelIT {
    private static final String MINUTES = "model.minutes";
    private static final int STEPS_OF_EACH_BUILD = 80;
    /** Long enough for an overloaded machine. Only a failing step waits for it. */
    private static final Duration TIMEOUT = Duration.ofSeconds(Long.getLong("model.bound", 60));
    /** Shrinking fails often, so it waits less. Its result must fail again with {@link #TIMEOUT}. */
    private static final Duration SHRINKING_TIMEOUT = Duration.ofSeconds(3);

    private static final Duration MAX_SHRINKING = Duration.ofSeconds(Long.getLong("model.shrinking", 300));
    /**
     * Keeps backups of all files from being empty. S3's markers, which the model lacks, would otherwise decide that.
     */
    private static final ModelStep FIRST = new ModelStep.Put(1, ModelStep.Door.API, "top", Content.A, "", 3);

    @TempDir
    Path directory;

    private final CheckCounts<ModelCheck, ModelExcuse> counts = ModelExcuse.newCounts();

    /** @param steps the numbers of the steps that ran, up to the one that failed */
    private record Failure(List<Integer> steps, String subject, Throwable cause) {}

    @AfterEach
    void printCounts() {
        System.out.println(counts);
    }

    /** This seed has 17 kinds of steps, none with two allowed outcomes, and stops a node only once. */
    @Test
    @DisabledIfSystemProperty(named = MINUTES, matches = ".+")
    void theNodesFollowTheModelInTheSeedOfEachBuild() throws Exception {
        check(1672, IntStream.range(0, STEPS_OF_EACH_BUILD).boxed().toList(), true);
    }

    /** Begins new seeds until the time is over, or one has failed. */
    @Test
    @EnabledIfSystemProperty(named = MINUTES, matches = ".+")
    void theNodesFollowTheModelInManySeeds() throws Exception {
        Deadline end = new Deadline(System::nanoTime, Duration.ofMinutes(Long.getLong(MINUTES, 0)));
        long seed = Long.getLong("model.first", System.currentTimeMillis() / 1000);
        String steps = System.getProperty("model.steps", "");
        List<Integer> numbers = steps.isEmpty()
                ? IntStream.range(0, ModelPlan.STEPS).boxed().toList()
                : Stream.of(steps.split(",", -1)).map(Integer::valueOf).toList();
        do {
            check(seed++, numbers, steps.isEmpty());
        } while (steps.isEmpty() && !end.isOver());
    }

    private void check(long seed, List<Integer> numbers, boolean shrinks) throws Exception {
        List<ModelStep> plan = ModelPlan.of(seed);
        Failure failure = run(plan, numbers, TIMEOUT);
        System.out.println("Seed " + seed + (failure == null ? " passed" : " failed: " + failure.cause()));
        if (failure == null) {
            return;
        }
        Failure shrunk = shrinks ? shrink(plan, failure) : failure;
        throw new AssertionError(
                "Seed " + seed + " fails after these " + shrunk.steps().size() + " steps:\n"
                        + shrunk.steps().stream()
                                .map(number -> "  " + number + ". " + plan.get(number) + "\n")
                                .collect(Collectors.joining())
                        + shrunk.cause().getMessage() + "\nRepeat them with:\n  mvn -B -ntp -q -Dmodel.minutes=1"
                        + " -Dmodel.first=" + seed + " -Dmodel.steps="
                        + shrunk.steps().stream().map(String::valueOf).collect(Collectors.joining(","))
                        + " -Dit.test=ModelIT verify",
                shrunk.cause());
    }

    /** Leaves out ever smaller runs of steps, as long as the rest fails with the same subject. */
    private Failure shrink(List<ModelStep> plan, Failure first) throws Exception {
        Deadline end = new Deadline(System::nanoTime, MAX_SHRINKING);
        Failure best = first;
        for (int length = Integer.highestOneBit(first.steps().size()); length > 0; length /= 2) {
            // The last step has failed, so it stays.
            for (int to = best.steps().size() - 1;
                    to > 0 && !end.isOver();
                    to = Math.min(to - length, best.steps().size() - 1)) {
                List<Integer> fewer = new ArrayList<>(best.steps());
                fewer.subList(Math.max(0, to - length), to).clear();
                Failure failure = run(plan, fewer, SHRINKING_TIMEOUT);
                if (failure != null && failure.subject().equals(first.subject())) {
                    best = failure;
                }
            }
        }
        Failure confirmed = best.equals(first) ? first : run(plan, best.steps(), TIMEOUT);
        return confirmed == null ? first : confirmed;
    }

    /** Runs the steps on new nodes. Returns null if they pass. */
    private @Nullable Failure run(List<ModelStep> plan, List<Integer> numbers, Duration timeout) throws Exception {
        Nodes nodes = new Nodes(Files.createDirectory(directory.resolve("run")), timeout);
        try {
            Model model = initialModel();
            nodes.startAll();
            FIRST.run(nodes, model);
            new ModelChecks(nodes, model).await();
            List<Integer> ran = new ArrayList<>();
            for (int number : numbers) {
                ModelStep step = plan.get(number);
                Expectation expected = expect(step, model);
                if (expected.outcome() != Outcome.SKIPPED) {
                    ran.add(number);
                    System.out.println(number + ". " + step + ", expected: " + expected.outcome());
                    try {
                        run(step, expected, nodes, model);
                    } catch (AssertionError | Exception e) {
                        return new Failure(
                                ran,
                                e instanceof Difference known
                                        ? known.check.name()
                                        : e.getClass().getName(),
                                e);
                    }
                }
            }
            counts.add(nodes.counts);
            return null;
        } finally {
            nodes.close();
        }
    }

    private static void run(ModelStep step, Expectation expected, Nodes nodes, Model model) throws Exception {
        ModelExcuse excuse = expected.excuse();
        boolean isInvalid = expected.outcome() == Outcome.REJECTED
                || (excuse != null && excuse.check == ModelCheck.INVALID_STEP_IS_REJECTED);
        nodes.counts.applied(isInvalid ? ModelCheck.INVALID_STEP_IS_REJECTED : ModelCheck.VALID_STEP_IS_DONE);
        try {
            step.run(nodes, model);
            if (isInvalid && !nodes.counts.excuses(excuse, excuse != null)) {
                throw new Difference(
                        ModelCheck.INVALID_STEP_IS_REJECTED, "the step was done, but the model rejects it");
            }
            expected.effect().run();
        } catch (Nodes.Rejected
                | ChangeRefusedException
                | TooFewCopiesException
                | FileNotLocalException
                | StorageException e) {
            boolean isForFolder = e instanceof Nodes.Rejected
                    && String.valueOf(e.getMessage()).matches("(?s).*/folder/ would become .* is in the source .*");
            if (!isInvalid
                    && !nodes.counts.excuses(excuse, excuse != null)
                    && !nodes.counts.excuses(ModelExcuse.FOLDER_INSIDE_SOURCE, isForFolder)) {
                throw e;
            }
        }
        new ModelChecks(nodes, model).await();
    }

    static Model initialModel() {
        Model model = new Model();
        FIRST.expect(model).effect().run();
        return model;
    }

    static Expectation expect(ModelStep step, Model model) {
        return model.node(step.node()).isRunning ? step.expect(model) : Expectation.SKIPPED;
    }
}
