package io.filereplication.orders;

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
 * @param minutes the search ends after this time, even with too few elections
 */
record Options(long seed, int elections, Set<Fault> faults, int groups, int files, int violations, int minutes) {
    /** The shortest election timeout, unless {@link Pace} stretches it. */
    static final Duration TIMEOUT = Duration.ofMillis(Integer.getInteger("orders.timeout", 250));

    /** The faults in addition to stalled connections, which every search has. */
    enum Fault {
        RESETS,
        TRANSFERS,
        PAUSES,
        SNAPSHOTS,
        MEMBERS,
        RESTARTS
    }

    /** Returns these options, except where a system property sets another value. */
    Options withSystemProperties() {
        String names = System.getProperty("orders.faults");
        return new Options(
                Long.getLong("orders.seed", seed),
                Integer.getInteger("orders.elections", elections),
                names == null ? faults : parse(names),
                Integer.getInteger("orders.groups", groups),
                Integer.getInteger("orders.files", files),
                Integer.getInteger("orders.violations", violations),
                Integer.getInteger("orders.minutes", minutes));
    }

    static Options withAllFaults(long seed, int elections, int minutes) {
        return new Options(seed, elections, EnumSet.allOf(Fault.class), 8, 2, 1, minutes);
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

    List<String> asSystemProperties() {
        return List.of(
                "-Dorders.seed=" + seed,
                "-Dorders.elections=" + elections,
                "-Dorders.faults=" + faults.stream().sorted().map(Fault::name).collect(Collectors.joining(",")),
                "-Dorders.groups=" + groups,
                "-Dorders.files=" + files,
                "-Dorders.violations=" + violations,
                "-Dorders.minutes=" + minutes,
                "-Dorders.timeout=" + TIMEOUT.toMillis());
    }
}
