package io.filereplication.groups;

import io.filereplication.groups.GroupStep.Role;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeSet;
import java.util.stream.IntStream;

/**
 * Derives steps from a seed. Most actions concern the same group as the one before, because the faults are where the
 * files have had no time to follow. While a server is down, only the groups without that member change.
 */
final class GroupPlan {
    static final int SERVERS = 4;
    private static final int MAX_GROUPS = 4;
    private static final int NONE = -1;
    /** A change has a joint and a final configuration, first in the program's group, and then in the file group. */
    private static final int ENTRIES = 4;
    /** Longer than each election timeout, so that a leader without a quorum steps down. */
    private static final int LONG_OUTAGE_SECONDS = 6;

    private final SplittableRandom random;
    private final List<GroupStep> steps = new ArrayList<>();
    private final List<Planned> groups = new ArrayList<>();
    private int current;
    private int stopped = NONE;

    /** A group, and the past of its id. */
    private static final class Planned {
        Layout layout;
        /** The servers that have had a group of this id. */
        final Set<Integer> visited = new TreeSet<>();
        /** Those of them that have not deleted the files since. */
        final Set<Integer> storing = new TreeSet<>();
        /** The servers that the group has left since it was last created or added again. */
        final Set<Integer> left = new TreeSet<>();
        /** True if a server has deleted the files of the deleted group, which then cannot be added again. */
        boolean isGivenUp;

        Planned(List<Integer> voters) {
            begin(voters);
        }

        void begin(List<Integer> voters) {
            layout = new Layout(voters);
            isGivenUp = false;
            voters.forEach(this::visit);
        }

        void visit(int server) {
            visited.add(server);
            storing.add(server);
            left.remove(server);
        }

        List<Integer> formerMembers() {
            return storing.stream().filter(server -> !layout.livesOn(server)).toList();
        }
    }

    private GroupPlan(long seed) {
        random = new SplittableRandom(seed);
    }

    /** Returns at least {@code length} random steps, followed by the deletion of all groups and their files. */
    static List<GroupStep> of(long seed, int length) {
        GroupPlan plan = new GroupPlan(seed);
        plan.create();
        while (plan.steps.size() < length) {
            plan.addAction();
        }
        plan.addEnding();
        return plan.steps;
    }

    /** Returns {@code kills} changes of one group, each with a kill. Successive kills are at different entries. */
    static List<GroupStep> withKills(long seed, int kills) {
        GroupPlan plan = new GroupPlan(seed);
        plan.create();
        if (plan.random.nextBoolean()) {
            // Gives the log changes that a joining server replays.
            Planned group = plan.groups.get(0);
            plan.steps.add(new GroupStep.Put(0));
            plan.move(group, plan.oneOf(plan.nonMembers(group.layout)));
            plan.check();
        }
        int first = plan.random.nextInt(ENTRIES);
        for (int kill = 0; kill < kills; kill++) {
            plan.addKill((first + kill) % ENTRIES);
        }
        plan.check();
        return plan.steps;
    }

    private void addKill(int position) {
        Planned group = groups.get(current);
        Layout layout = group.layout;
        List<Integer> voters = List.copyOf(layout.voters);
        List<Integer> involved = new ArrayList<>(layout.members());
        List<Integer> others = nonMembers(layout);
        boolean joins = involved.size() == 1 || (!others.isEmpty() && random.nextInt(involved.size()) == 0);
        int changed =
                joins ? newMember(group, others) : oneOf(voters.size() > 1 ? involved : List.copyOf(layout.listeners));
        boolean replays = false;
        if (joins) {
            // A former member returns with its log, or replays the entries from the time of its membership.
            if (group.storing.contains(changed) && random.nextBoolean()) {
                deleteFiles(group, changed);
            }
            replays = !group.storing.contains(changed) && group.visited.size() > 1 && random.nextBoolean();
            join(group, changed, random.nextInt(5) == 0);
            involved.add(changed);
        } else {
            leave(group, changed);
        }
        GroupStep change = steps.remove(steps.size() - 1);
        // Ratis itself may never elect a leader after a kill between one and two voters.
        boolean isInFiles = position >= 2 || voters.size() + layout.voters.size() == 3;
        int entry = 1 + position % 2;
        Role role = random.nextInt(3) == 0 ? Role.LEADER : Role.ANY;
        int server = role == Role.LEADER ? oneOf(voters) : oneOf(involved);
        if (replays && isInFiles) {
            role = Role.REPLAYING;
            server = changed;
            entry += 2 * random.nextInt(2);
        }
        int downSeconds = random.nextBoolean() ? 0 : LONG_OUTAGE_SECONDS;
        steps.add(
                new GroupStep.Kill(current, change, server, role, isInFiles, entry, random.nextBoolean(), downSeconds));
        if (random.nextBoolean()) {
            check();
        }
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
        List<Integer> voters = chooseVoters();
        current = groups.size();
        groups.add(new Planned(voters));
        steps.add(new GroupStep.Create(current, voters));
        if (random.nextBoolean()) {
            steps.add(new GroupStep.Put(current));
        }
    }

    private List<Integer> chooseVoters() {
        List<Integer> voters = new ArrayList<>(runningServers());
        int size = random.nextBoolean() ? 1 : 3;
        while (voters.size() > size) {
            voters.remove(/* index */ random.nextInt(voters.size()));
        }
        return voters;
    }

    private void change(Planned group) {
        Layout layout = group.layout;
        if (layout.members().contains(stopped)) {
            startStopped();
        }
        if (layout.isDeleted) {
            changeDeleted(group);
            return;
        }
        List<Integer> others = nonMembers(layout);
        int dice = random.nextInt(100);
        if (dice < 35 && !others.isEmpty()) {
            move(group, newMember(group, others));
        } else if (dice < 47 && !others.isEmpty()) {
            join(group, newMember(group, others), random.nextBoolean());
        } else if (dice < 62 && layout.members().size() > 1) {
            leave(group, oneOf(layout.voters.size() > 1 ? layout.members() : List.copyOf(layout.listeners)));
        } else if (dice < 72 && !group.formerMembers().isEmpty()) {
            deleteFilesOfLiving(group, oneOf(group.formerMembers()));
        } else if (dice < 80) {
            startStopped();
            steps.add(new GroupStep.Put(current));
        } else {
            layout.isDeleted = true;
            group.left.clear();
            steps.add(new GroupStep.Delete(current, random.nextBoolean()));
            if (random.nextBoolean()) {
                check();
            }
        }
    }

    private void changeDeleted(Planned group) {
        int dice = random.nextInt(100);
        if (dice < 45 && !group.isGivenUp) {
            group.layout.isDeleted = false;
            steps.add(new GroupStep.AddAgain(current));
        } else if (dice < 55 && !group.storing.isEmpty()) {
            deleteFiles(group, oneOf(group.formerMembers()));
        } else {
            reuse(group, chooseVoters());
        }
    }

    /** A server that still serves the deleted group would take a new group on a former member for its own. */
    private void reuse(Planned group, List<Integer> voters) {
        voters.stream().filter(group.storing::contains).forEach(server -> deleteFiles(group, server));
        if (voters.stream().anyMatch(group.visited::contains)) {
            check();
        }
        group.begin(voters);
        steps.add(new GroupStep.Reuse(current, voters));
        steps.add(new GroupStep.Put(current));
    }

    /** Prefers a server that has an earlier log of this id. */
    private int newMember(Planned group, List<Integer> others) {
        List<Integer> storing = others.stream().filter(group.storing::contains).toList();
        return oneOf(storing.isEmpty() || random.nextBoolean() ? others : storing);
    }

    private void move(Planned group, int to) {
        int from = oneOf(List.copyOf(group.layout.voters));
        int dice = random.nextInt(4);
        if (dice < 2) {
            startStopped();
        }
        join(group, to, false);
        leave(group, from);
        if (dice == 0) {
            stopped = from;
            steps.addAll(List.of(new GroupStep.Stop(from), new GroupStep.CheckFiles(current)));
        } else if (dice == 1) {
            deleteFiles(group, from);
        }
    }

    private void join(Planned group, int server, boolean asListener) {
        group.layout.add(server, asListener);
        group.visit(server);
        steps.add(new GroupStep.Join(current, server, asListener));
    }

    private void leave(Planned group, int server) {
        group.layout.remove(server);
        group.left.add(server);
        steps.add(new GroupStep.Leave(current, server, random.nextInt(3) == 0));
    }

    /** A server that the living group has left gets its proof without any further step. */
    private void deleteFilesOfLiving(Planned group, int server) {
        if (group.left.contains(server) && random.nextBoolean()) {
            check();
            group.storing.remove(server);
            steps.add(new GroupStep.DeleteFiles(current, server, true));
        } else {
            deleteFiles(group, server);
        }
    }

    private void deleteFiles(Planned group, int server) {
        startStopped();
        group.storing.remove(server);
        group.isGivenUp = group.layout.isDeleted;
        steps.add(new GroupStep.DeleteFiles(groups.indexOf(group), server, false));
    }

    private void addEnding() {
        check();
        for (int group = 0; group < groups.size(); group++) {
            Layout layout = groups.get(group).layout;
            if (!layout.isDeleted) {
                layout.isDeleted = true;
                steps.add(new GroupStep.Delete(group, false));
            }
        }
        check();
        int restarted = groups.get(current).layout.voters.first();
        steps.addAll(List.of(new GroupStep.Stop(restarted), new GroupStep.Start(restarted), new GroupStep.Check()));
        groups.forEach(group -> group.formerMembers().forEach(server -> deleteFiles(group, server)));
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

    private List<Integer> nonMembers(Layout layout) {
        return runningServers().stream()
                .filter(server -> !layout.livesOn(server))
                .toList();
    }

    private int oneOf(List<Integer> servers) {
        return servers.get(random.nextInt(servers.size()));
    }
}
