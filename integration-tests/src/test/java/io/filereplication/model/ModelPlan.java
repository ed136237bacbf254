package io.filereplication.model;

import static io.filereplication.model.ModelStep.Door.API;
import static io.filereplication.model.ModelStep.Door.COMMAND;
import static io.filereplication.model.ModelStep.Door.PARTS;
import static io.filereplication.model.ModelStep.Door.S3;

import io.filereplication.model.Model.Expectation;
import io.filereplication.model.Model.Outcome;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.function.Supplier;

/**
 * Draws the steps of a seed. Each seed uses few contents, and leaves out some kinds of steps, so that the others meet
 * more often ("swarm testing"). A model follows the steps, so that most of them have an effect.
 */
final class ModelPlan {
    static final int STEPS = 100;
    /** The attempts to find a step of one kind that has an effect. */
    private static final int MAX_DRAWS = 20;
    /** {@code shop/d} is a file at times, and a directory at others. */
    private static final List<String> PATHS = List.of("shop/a", "shop/b", "shop/d", "shop/d/a", "shop-old/a");

    private static final List<String> DIRECTORIES = List.of("shop/", "shop/d/", "shop-old/");

    private final SplittableRandom random;
    private final List<Content> contents;
    private final List<String> labels;
    /** Each kind of step, as often as its weight says. */
    private final List<Supplier<ModelStep>> kinds = new ArrayList<>();

    private ModelPlan(long seed) {
        random = new SplittableRandom(seed);
        Content large = random.nextInt(8) == 0 ? Content.HUGE : Content.LARGE_A;
        contents = List.of(one(Content.A, large), one(Content.B, Content.EMPTY), one(Content.C, Content.LARGE_B));
        labels = one(List.of(""), List.of("", "", "hot", "cold"), List.of("", "hot", "cold"));
    }

    static List<ModelStep> of(long seed) {
        return new ModelPlan(seed).draw();
    }

    private List<ModelStep> draw() {
        add(3, this::put);
        add(3, () -> new ModelStep.Delete(node(), one(API, COMMAND, S3), path()));
        // These are rare, because they are slow, or useless when they follow each other.
        kinds.add(() -> new ModelStep.Stop(node(), flag()));
        kinds.add(() -> new ModelStep.StartAll(node()));
        kinds.add(() -> new ModelStep.StartAll(node()));
        kinds.add(() -> new ModelStep.Collect(node()));
        kinds.add(() -> new ModelStep.Collect(node()));
        kinds.add(() -> new ModelStep.Read(node(), one(COMMAND, S3)));
        kinds.add(() -> new ModelStep.Verify(node()));
        kinds.add(() -> new ModelStep.EmptyTrash(node(), one(API, COMMAND), one("", "shop", path())));
        kinds.add(() -> new ModelStep.Folder(node(), one("PUT", "DELETE")));
        kinds.add(() -> new ModelStep.Abandon(node(), path(), any(contents), flag()));
        kinds.add(() -> new ModelStep.Prune(node(), one("*", "", "shop/"), one(1, 2)));
        add(0, this::put);
        add(0, this::changeAttributes);
        add(0, () -> new ModelStep.Copy(node(), one(API, COMMAND, S3), path(), path(), any(labels)));
        add(0, () -> new ModelStep.Copy(node(), COMMAND, directory(), directory(), ""));
        add(0, () -> new ModelStep.Move(node(), one(API, COMMAND), path(), path()));
        add(0, () -> new ModelStep.Move(node(), COMMAND, directory(), directory()));
        add(0, () -> new ModelStep.Delete(node(), COMMAND, directory()));
        add(0, () -> new ModelStep.Sync(node(), one("shop/", "shop-old/"), tree(), flag(), any(labels), flag()));
        add(0, () -> new ModelStep.Restore(node(), one(API, COMMAND), path(), flag()));
        add(0, () -> new ModelStep.Restore(node(), COMMAND, directory(), flag()));
        add(0, () -> new ModelStep.BackUp(one(1, 1, node()), one("", "shop/", "shop"), one(0, 0, 1, 2)));
        add(0, () -> new ModelStep.RestoreBackup(node(), flag(), flag()));
        add(0, () -> new ModelStep.Damage(node(), path()));
        add(0, () -> new ModelStep.DamageTrash(node(), any(contents)));

        Model model = ModelIT.initialModel();
        List<ModelStep> steps = new ArrayList<>();
        while (steps.size() < STEPS) {
            Supplier<ModelStep> kind = any(kinds);
            boolean mayBeRejected = random.nextInt(4) == 0;
            for (int draw = 0; draw < MAX_DRAWS; draw++) {
                ModelStep step = kind.get();
                Expectation expected = ModelIT.expect(step, model);
                if (expected.outcome() == Outcome.DONE) {
                    expected.effect().run();
                } else if (expected.outcome() == Outcome.SKIPPED || !mayBeRejected) {
                    continue;
                }
                steps.add(step);
                break;
            }
        }
        return steps;
    }

    private void add(int minWeight, Supplier<ModelStep> kind) {
        kinds.addAll(Collections.nCopies(minWeight + one(0, 0, 2, 6), kind));
    }

    private ModelStep put() {
        return random.nextInt(3) == 0
                ? new ModelStep.Put(node(), one(S3, PARTS), path(), any(contents), one("x", "y"), Model.MAJORITY)
                : new ModelStep.Put(
                        node(), one(API, API, COMMAND), path(), any(contents), any(labels), one(1, 2, 2, 3));
    }

    private ModelStep changeAttributes() {
        String path = path();
        return new ModelStep.Copy(node(), one(API, API, S3), path, path, any(labels));
    }

    private Map<String, Content> tree() {
        Map<String, Content> tree = new TreeMap<>();
        for (String name : List.of(one("a", "b"), one("a", "b", "d", "d/a"))) {
            tree.put(name, any(contents));
        }
        return tree;
    }

    private int node() {
        return one(1, 2, 3);
    }

    private String path() {
        return any(PATHS);
    }

    private String directory() {
        return any(DIRECTORIES);
    }

    private boolean flag() {
        return random.nextBoolean();
    }

    @SafeVarargs
    private <T> T one(T... choices) {
        return choices[random.nextInt(choices.length)];
    }

    private <T> T any(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }
}
