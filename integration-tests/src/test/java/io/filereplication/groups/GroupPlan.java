package io.filereplication.groups;

import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.IntStream;

/**
 * Derives steps from a seed. Most actions concern the same group as the one before, because the faults are where the
 * files have had no time to follow. While a server is down, only the groups without that member change.
 */
final class GroupPlan {
    static final int SERVERS = 4;
    private static final int MAX_GROUPS = 4;
    private static final int NONE = -1;

    private final SplittableRandom random;
    private final List<GroupStep> steps = new ArrayList<>();
    private final List<Layout> groups = new ArrayList<>();
    private int current;
    private int stopped = NONE;

    private GroupPlan(long seed) {
        random = new SplittableRandom(seed);
    }

    /** Returns at least {@code length} random steps, followed by the deletion of all groups and a restart. */
    static List<GroupStep> of(long seed, int length) {
        GroupPlan plan = new GroupPlan(seed);
        plan.create();
        while (plan.steps.size() < length) {
            plan.addAction();
        }
        plan.addEnding();
        return plan.steps;
    }

    private void addAction() {
        if (random.nextInt(5) == 0) {
            current = random.nextInt(groups.size());
        }
        int dice = random.nextInt(100);
        if (dice < 12 && groups.size() < MAX_GROUPS) {
            create();
        } else if (dice < 26) {
            startStopped();
            stopped = random.nextInt(SERVERS);
            steps.add(new GroupStep.Stop(stopped));
        } else if (dice < 36) {
            check();
        } else {
            change(groups.get(current));
        }
    }

    private void create() {
        List<Integer> voters = new ArrayList<>(runningServers());
        int size = random.nextBoolean() ? 1 : 3;
        while (voters.size() > size) {
            voters.remove(random.nextInt(voters.size()));
        }
        current = groups.size();
        groups.add(new Layout(voters));
        steps.add(new GroupStep.Create(current, voters));
        if (random.nextBoolean()) {
            steps.add(new GroupStep.Put(current));
        }
    }

    private void change(Layout group) {
        if (group.members().contains(stopped)) {
            startStopped();
        }
        List<Integer> others = runningServers().stream()
                .filter(server -> !group.livesOn(server))
                .toList();
        int dice = random.nextInt(100);
        if (group.isDeleted) {
            group.isDeleted = false;
            steps.add(new GroupStep.AddAgain(current));
        } else if (dice < 35 && !others.isEmpty()) {
            int from = oneOf(List.copyOf(group.voters));
            join(group, oneOf(others), false);
            leave(group, from);
        } else if (dice < 50 && !others.isEmpty()) {
            join(group, oneOf(others), random.nextBoolean());
        } else if (dice < 70 && group.members().size() > 1) {
            leave(group, oneOf(group.voters.size() > 1 ? group.members() : List.copyOf(group.listeners)));
        } else if (dice < 80) {
            startStopped();
            steps.add(new GroupStep.Put(current));
        } else {
            group.isDeleted = true;
            steps.add(new GroupStep.Delete(current, random.nextBoolean()));
            if (random.nextBoolean()) {
                check();
            }
        }
    }

    private void join(Layout group, int server, boolean asListener) {
        group.add(server, asListener);
        steps.add(new GroupStep.Join(current, server, asListener));
    }

    private void leave(Layout group, int server) {
        group.remove(server);
        steps.add(new GroupStep.Leave(current, server, random.nextInt(3) == 0));
    }

    private void addEnding() {
        check();
        for (int group = 0; group < groups.size(); group++) {
            if (!groups.get(group).isDeleted) {
                steps.add(new GroupStep.Delete(group, false));
            }
        }
        check();
        int restarted = groups.get(current).voters.first();
        steps.addAll(List.of(new GroupStep.Stop(restarted), new GroupStep.Start(restarted), new GroupStep.Check()));
    }

    private void check() {
        startStopped();
        steps.add(new GroupStep.Check());
    }

    private void startStopped() {
        if (stopped != NONE) {
            steps.add(new GroupStep.Start(stopped));
            stopped = NONE;
        }
    }

    private List<Integer> runningServers() {
        return IntStream.range(0, SERVERS)
                .filter(server -> server != stopped)
                .boxed()
                .toList();
    }

    private int oneOf(List<Integer> servers) {
        return servers.get(random.nextInt(servers.size()));
    }
}
