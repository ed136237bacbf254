package io.filereplication.orders;

import io.filereplication.orders.Tally.Event;
import io.filereplication.testing.Tier;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The extent of a search. Each component has a system property, such as {@code orders.seed}.
 *
 * @param seed fixes the choices of the nemesis, but not the timing of threads
 * @param groups the number of the application's groups that run at once
 * @param files the number of those groups that have a file group beside them
 * @param violations the search ends when it has found so many
 * @param minutes the search ends after this time if it has reached a third of each goal
 */
record Options(long seed, Goals goals, Set<Fault> faults, int groups, int files, int violations, int minutes) {
    /** The shortest election timeout, unless {@link Pace} stretches it. */
    static final Duration TIMEOUT = Duration.ofMillis(Integer.getInteger("orders.timeout", 250));

    /** The search that both tiers run. */
    static final Options SHORT = withAllFaults(1, new Goals(Tier.choose(150, 600), 40, 6), 8);

    /** A machine may be this many times as slow as the options expect, both in its goals and in its minutes. */
    private static final int TOLERANCE = 3;

    /** The faults in addition to stalled connections, which every search has. */
    enum Fault {
        RESETS,
        TRANSFERS,
        PAUSES,
        SNAPSHOTS,
        MEMBERS,
        OUTAGES,
        RESTARTS,
        CRASHES
    }

    /** The search ends when it has seen so many elections, and so many crashes in each kind of group. */
    record Goals(int elections, int applicationCrashes, int fileCrashes) {
        /** Returns the part of the least advanced goal that is reached, between 0 and 1. */
        double share(Tally tally) {
            double ofElections = share(tally.total(Event.ELECTIONS), elections);
            return Math.min(ofElections, Math.min(shareOfApplicationCrashes(tally), shareOfFileCrashes(tally)));
        }

        /** Returns the target whose goal is farthest away. */
        Crashes.Target nextTarget(Tally tally) {
            if (shareOfFileCrashes(tally) < shareOfApplicationCrashes(tally)) {
                return Crashes.Target.FILE_GROUPS;
            }
            return shareOfApplicationCrashes(tally) < 1 ? Crashes.Target.APPLICATION_GROUPS : Crashes.Target.ANY;
        }

        boolean isReached(Crashes.Target target, Tally tally) {
            return switch (target) {
                case ANY -> share(tally) == 1;
                case APPLICATION_GROUPS -> shareOfApplicationCrashes(tally) == 1;
                case FILE_GROUPS -> shareOfFileCrashes(tally) == 1;
            };
        }

        private double shareOfApplicationCrashes(Tally tally) {
            return share(tally.total(Event.CRASHES_IN_APPLICATION_GROUPS), applicationCrashes);
        }

        private double shareOfFileCrashes(Tally tally) {
            return share(tally.total(Event.CRASHES_IN_FILE_GROUPS), fileCrashes);
        }

        private static double share(long reached, int goal) {
            return reached >= goal ? 1 : (double) reached / goal;
        }
    }

    /** Drops the goals that the faults and the groups cannot reach. */
    Options {
        boolean crashes = faults.contains(Fault.CRASHES);
        goals = new Goals(
                goals.elections(),
                crashes ? goals.applicationCrashes() : 0,
                crashes && files > 0 ? goals.fileCrashes() : 0);
    }

    static Options withAllFaults(long seed, Goals goals, int minutes) {
        return new Options(seed, goals, EnumSet.allOf(Fault.class), 8, 2, 1, minutes);
    }

    /** Returns these options, except where a system property sets another value. */
    Options withSystemProperties() {
        String names = System.getProperty("orders.faults");
        return new Options(
                Long.getLong("orders.seed", seed),
                new Goals(
                        Integer.getInteger("orders.elections", goals.elections()),
                        Integer.getInteger("orders.applicationCrashes", goals.applicationCrashes()),
                        Integer.getInteger("orders.fileCrashes", goals.fileCrashes())),
                names == null ? faults : parse(names),
                Integer.getInteger("orders.groups", groups),
                Integer.getInteger("orders.files", files),
                Integer.getInteger("orders.violations", violations),
                Integer.getInteger("orders.minutes", minutes));
    }

    private static Set<Fault> parse(String names) {
        return Stream.of(names.split(","))
                .filter(name -> !name.isEmpty())
                .map(name -> Fault.valueOf(name.toUpperCase(Locale.ROOT)))
                .collect(Collectors.toSet());
    }

    boolean has(Fault fault) {
        return faults.contains(fault);
    }

    boolean isOver(Tally tally, Duration elapsed) {
        if (goals.share(tally) == 1 || tally.violations() >= violations) {
            return true;
        }
        return elapsed.compareTo(isSufficient(tally) ? Duration.ofMinutes(minutes) : maxTime()) >= 0;
    }

    /** Returns true if the search has come far enough to pass. */
    boolean isSufficient(Tally tally) {
        return goals.share(tally) >= 1.0 / TOLERANCE;
    }

    Duration maxTime() {
        return Duration.ofMinutes(minutes).multipliedBy(TOLERANCE);
    }

    List<String> asSystemProperties() {
        return List.of(
                "-Dorders.seed=" + seed,
                "-Dorders.elections=" + goals.elections(),
                "-Dorders.applicationCrashes=" + goals.applicationCrashes(),
                "-Dorders.fileCrashes=" + goals.fileCrashes(),
                "-Dorders.faults=" + faults.stream().sorted().map(Fault::name).collect(Collectors.joining(",")),
                "-Dorders.groups=" + groups,
                "-Dorders.files=" + files,
                "-Dorders.violations=" + violations,
                "-Dorders.minutes=" + minutes,
                "-Dorders.timeout=" + TIMEOUT.toMillis());
    }
}
