package io.filereplication.operator;

import io.filereplication.operator.Step.Action;
import io.filereplication.operator.Step.Who;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;

/**
 * Draws the steps of a round. Single steps alone would need days to reach a state such as "the only other copy of an
 * entry is on a damaged disk". So the plan also draws short sequences that lead to a kind of state, and leaves their
 * details to chance.
 */
final class Plan {
    private final Random random;
    private final List<Step> steps = new ArrayList<>();

    private Plan(Random random) {
        this.random = random;
    }

    static List<Step> round(Random random) {
        Plan plan = new Plan(random);
        plan.add(Action.WRITE);
        int moves = 1 + random.nextInt(3);
        if (random.nextInt(3) == 0) {
            moves--;
            plan.replaceInHealthyGroup();
        }
        for (; moves > 0; moves--) {
            plan.add(Action.CAST);
            plan.move();
        }
        return List.copyOf(plan.steps);
    }

    /** The rounds of an application repeat four themes. */
    static List<Step> ofApplication(int round, Random random) {
        Plan plan = new Plan(random);
        plan.add(Action.WRITE);
        switch (round % 4) {
            case 1 -> plan.replaceEveryServer();
            case 2 -> plan.stopOldServersTooEarly();
            case 3 -> plan.followRunbook();
            default -> plan.loseQuorum();
        }
        return List.copyOf(plan.steps);
    }

    private void replaceEveryServer() {
        boolean retiresAtTheEnd = random.nextInt(3) == 0;
        for (int i = 0; i < Servers.SIZE; i++) {
            boolean disturbsAddition = random.nextBoolean();
            add(Action.START_SPARE);
            add(Action.ADD);
            killDuringChangeIf(disturbsAddition);
            add(Action.REMOVE, Who.FIRST);
            killDuringChangeIf(!disturbsAddition);
            if (!retiresAtTheEnd) {
                add(Action.RETIRE);
            }
            add(oneOf(Action.WRITE, Action.WRITE_MUCH));
        }
        add(Action.RETIRE);
    }

    private void killDuringChangeIf(boolean kills) {
        if (kills) {
            add(Action.DELAY);
            add(Action.KILL, oneOf(Who.LEADER, Who.APPLICATION_LEADER, Who.NEWEST, Who.ANY));
            maybe(Action.WRITE, Who.NOBODY);
            add(Action.START, Who.ALL);
        }
    }

    /** The application moves to new servers, while the files cannot follow. */
    private void stopOldServersTooEarly() {
        boolean hasLeader = random.nextBoolean();
        if (!hasLeader) {
            add(Action.PAUSE_ELECTIONS);
        }
        // Two would be enough for a bootstrap, and each further JVM slows the others down.
        for (int i = 0; i < 2; i++) {
            add(Action.START_SPARE);
            if (hasLeader) {
                add(Action.PAUSE_PULLING, Who.NEWEST);
            }
            add(Action.ADD);
        }
        for (int i = 0; i < Servers.SIZE; i++) {
            add(Action.REMOVE, Who.FIRST);
        }
        add(Action.STOP_TOO_EARLY);
    }

    private void followRunbook() {
        add(Action.USE_COMMANDS);
        add(Action.ROTATE_SECRET);
        add(oneOf(Action.STOP, Action.KILL), Who.FIRST);
        add(oneOf(Action.LOSE_FILES, Action.LOSE_LOG, Action.LOSE_DISK), Who.FIRST);
        add(Action.WRITE);
    }

    /** Only the files lose their quorum, or the application does too. */
    private void loseQuorum() {
        add(Action.WRITE_MUCH);
        add(Action.KILL, Who.ALL_BUT_FIRST);
        add(oneOf(Action.LOSE_LOG, Action.LOSE_DISK), Who.ALL_BUT_FIRST);
        add(Action.START, Who.ALL);
        add(Action.RECOVER);
    }

    /** These steps demand an outcome, so no other fault may precede them in their round. */
    private void replaceInHealthyGroup() {
        add(Action.CAST);
        add(
                oneOf(Action.LOSE_ONLY_COPY, Action.LOSE_ONLY_COPY, Action.COPY_DIRECTORY, Action.REPLACE_AND_REVIVE),
                oneOf(Who.FIRST, Who.LEADER));
        add(Action.WRITE);
    }

    private void move() {
        switch (random.nextInt(30)) {
            case 0, 1, 2, 3 -> laggingMembersMeetDamage();
            case 4, 5, 6 -> disturbDownload();
            case 7, 8 -> changeMembersWhileOneIsAway();
            case 9, 10 -> shrink();
            case 11, 12 -> readFromSlowMember();
            case 13 -> recover();
            case 14, 15 -> loseAllButOneDisk();
            case 16, 17, 18 -> changeAddresses();
            case 19, 20 -> replaceAtAnotherAddress();
            case 21, 22, 23 -> useListener();
            default -> singleSteps(3 + random.nextInt(5));
        }
    }

    private void singleSteps(int count) {
        for (int i = 0; i < count; i++) {
            Who who = oneOf(Who.ANY, Who.ANY, Who.LEADER, Who.FIRST);
            switch (random.nextInt(12)) {
                case 0 -> add(oneOf(Action.STOP, Action.KILL), oneOf(who, who, Who.ALL));
                case 1, 2 -> {
                    add(oneOf(Action.STOP, Action.KILL, Action.DAMAGE), who);
                    add(start(), Who.ALL);
                }
                case 3 -> add(Action.DAMAGE, who);
                case 4 -> add(start(), Who.ALL);
                case 5, 6 -> changeMembers();
                case 7 -> add(Action.PARTITION, oneOf(who, Who.LEADER, Who.MINORITY));
                case 8 -> add(oneOf(Action.CUT_ONE_LINK, Action.STALL_DOWNLOADS), who);
                case 9 -> add(Action.MEND_NETWORK);
                case 10 -> add(oneOf(Action.BACK_UP, Action.TAKE_IMAGE), who);
                default -> add(Action.IDLE);
            }
            maybe(Action.WRITE, Who.NOBODY);
        }
    }

    private void changeMembers() {
        Action action = oneOf(
                Action.ADD,
                Action.START_SPARE,
                Action.LIST_SPARE,
                Action.REMOVE,
                Action.REMOVE,
                Action.REMOVE_BY_FORCE,
                Action.REMOVE_BY_NAME,
                Action.REPLACE);
        boolean isOfSpare = action == Action.ADD || action == Action.START_SPARE;
        add(action, isOfSpare ? Who.NOBODY : oneOf(Who.LEADER, Who.LEADER, Who.ANY, Who.NEXT));
    }

    /** Afterwards, the group's configuration has the old addresses until its next change. */
    private void changeAddresses() {
        add(Action.CHANGE_ADDRESSES, oneOf(Who.ALL, Who.ALL, Who.ALL_BUT_FIRST, Who.FIRST));
        add(Action.WRITE);
        switch (random.nextInt(3)) {
            case 0 -> changeMembers();
            case 1 -> {
                add(Action.LOSE_DISK, Who.ANY);
                add(Action.START, Who.ALL);
            }
            default -> add(Action.REMOVE_BY_NAME, Who.ANY);
        }
    }

    /** The replacement gets the new list before the others. */
    private void replaceAtAnotherAddress() {
        add(Action.LOSE_MACHINE, Who.FIRST);
        add(Action.START, Who.FIRST);
        add(Action.WRITE);
        maybe(Action.REMOVE_BY_NAME, Who.FIRST);
        singleSteps(random.nextInt(3));
    }

    private void useListener() {
        add(Action.ADD_LISTENER);
        add(Action.WRITE);
        Action action = oneOf(
                Action.CHANGE_ROLE, Action.CHANGE_ROLE, Action.LOSE_DISK, Action.REMOVE, Action.KILL, Action.RECOVER);
        add(action, action == Action.CHANGE_ROLE ? oneOf(Who.LISTENER, Who.FIRST) : Who.LISTENER);
        add(Action.WRITE);
        maybe(Action.START, Who.ALL);
    }

    /** The members that missed changes start beside one that had them, and may have forgotten them. */
    private void laggingMembersMeetDamage() {
        maybe(Action.TAKE_IMAGE, Who.NEXT);
        add(oneOf(Action.STOP, Action.KILL, Action.PARTITION), Who.MINORITY);
        add(Action.WRITE);
        add(oneOf(Action.STOP, Action.KILL), Who.ALL);
        add(Action.MEND_NETWORK);
        add(random.nextInt(6) == 0 ? Action.DAMAGE_RECKLESSLY : Action.DAMAGE, Who.NEXT);
        add(start(), Who.MINORITY);
        add(start(), Who.NEXT);
        add(Action.WRITE);
        maybe(Action.START, Who.ALL);
    }

    /** Something happens just before or while a member downloads a snapshot. */
    private void disturbDownload() {
        add(oneOf(Action.STOP, Action.KILL, Action.PARTITION), Who.FIRST);
        add(Action.WRITE_MUCH);
        add(Action.MEND_NETWORK);
        maybe(Action.STALL_DOWNLOADS, Who.FIRST);
        add(Action.START, Who.FIRST);
        switch (random.nextInt(3)) {
            case 0 -> singleSteps(2);
            case 1 -> changeMembers();
            default -> {
                add(Action.AWAIT_CATCH_UP, Who.FIRST);
                add(Action.RECONFIGURE, Who.LEADER);
                add(Action.WRITE);
            }
        }
        add(Action.MEND_NETWORK);
        add(Action.WRITE);
    }

    private void changeMembersWhileOneIsAway() {
        add(oneOf(Action.LOSE_DISK, Action.LOSE_DISK, Action.KILL, Action.PARTITION), Who.FIRST);
        maybe(Action.START, Who.FIRST);
        changeMembers();
        add(Action.WRITE);
    }

    private void shrink() {
        Who who = oneOf(Who.UNFILTERED, Who.UNFILTERED, Who.LEADER, Who.ANY);
        for (int removals = 1 + random.nextInt(4); removals > 0; removals--) {
            add(Action.REMOVE, who);
        }
        maybe(Action.DAMAGE, Who.ANY);
    }

    private void readFromSlowMember() {
        add(Action.STALL_DOWNLOADS, Who.FIRST);
        add(Action.WRITE);
        add(Action.BACK_UP, Who.FIRST);
        maybe(Action.WRITE, Who.NOBODY);
        add(Action.MEND_NETWORK);
        add(Action.BACK_UP, Who.FIRST);
    }

    /** A second history begins. Then the former members come back, and more happens. */
    private void recover() {
        maybe(Action.STOP, Who.ALL);
        add(Action.RECOVER, Who.NEXT);
        maybe(Action.ADD, Who.NOBODY);
        add(Action.WRITE);
        add(Action.START, Who.ALL);
        add(Action.CAST);
        if (random.nextBoolean()) {
            disturbDownload();
        }
    }

    /** The others must wait for the intact member, which returns sooner or later. Their logs may also diverge. */
    private void loseAllButOneDisk() {
        add(Action.TAKE_IMAGE, Who.ALL);
        add(Action.WRITE_MUCH);
        add(Action.STOP, Who.ALL);
        add(
                oneOf(Action.LOSE_DISK_RECKLESSLY, Action.LOSE_DISK_RECKLESSLY, Action.DAMAGE_RECKLESSLY),
                Who.ALL_BUT_FIRST);
        if (random.nextInt(3) == 0) {
            add(Action.START, Who.NEXT);
            maybe(Action.AWAIT_BOOTSTRAP, Who.NOBODY);
            add(Action.START, Who.FIRST);
            add(Action.WRITE);
            add(Action.START, Who.ALL);
        } else {
            add(Action.START, Who.ALL_BUT_FIRST);
            add(Action.AWAIT_BOOTSTRAP);
            add(Action.WRITE);
            add(Action.STOP, Who.NEXT);
            add(Action.WRITE_MUCH);
            add(Action.START, Who.FIRST);
            add(Action.AWAIT_CATCH_UP, Who.FIRST);
            add(Action.STALL_DOWNLOADS_EXCEPT_FROM_FIRST, Who.NEXT);
            add(Action.START, Who.NEXT);
            add(Action.AWAIT_CATCH_UP, Who.NEXT);
            add(Action.MEND_NETWORK);
        }
        add(Action.WRITE);
    }

    private Action start() {
        return oneOf(Action.START, Action.START, Action.START_WITH_STALE_LIST);
    }

    private void maybe(Action action, Who who) {
        if (random.nextBoolean()) {
            add(action, who);
        }
    }

    private void add(Action action) {
        add(action, Who.NOBODY);
    }

    private void add(Action action, Who who) {
        steps.add(new Step(action, who, random.nextLong()));
    }

    @SafeVarargs
    private <T> T oneOf(T... choices) {
        return choices[random.nextInt(choices.length)];
    }
}
