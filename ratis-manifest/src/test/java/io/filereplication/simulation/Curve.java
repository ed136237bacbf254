package io.filereplication.simulation;

import java.util.Locale;

/**
 * Prints the times of a {@link Spread} for groups of several sizes, as multiples of the limit.
 * {@code simulation.members} lists the sizes, {@code simulation.mb} is the size of all {@code simulation.files} files
 * together, and {@code simulation.mbit} the rate of each link. Members beyond {@code simulation.voters} are listeners.
 */
final class Curve {
    private static final int MAX_FILES = 10_000;
    private static final int MAX_MBIT = 10_000;
    private static final int MAX_MEMBERS = 100;
    private static final int MAX_MB = 1_000;

    private Curve() {}

    public static void main(String[] arguments) {
        Simulation.prepare();
        long seed = Long.getLong("simulation.first", 1);
        int bytes = number("simulation.mb", System.getProperty("simulation.mb", "200"), 1, MAX_MB) * 1_000_000;
        int files = number("simulation.files", System.getProperty("simulation.files", "1"), 1, MAX_FILES);
        long rate =
                number("simulation.mbit", System.getProperty("simulation.mbit", "100"), 1, MAX_MBIT) * 1_000_000L / 8;
        int voters = number("simulation.voters", System.getProperty("simulation.voters", "100"), 1, MAX_MEMBERS);
        boolean violated = false;
        System.out.println("members   put returns   on every member   origin sends (copies)   new member");
        try (CarrierPool pool = new CarrierPool("curve")) {
            for (String size :
                    System.getProperty("simulation.members", "3,5,10,20,50").split(",", -1)) {
                int members = number("simulation.members", size, 2, MAX_MEMBERS);
                Spread.Plan plan =
                        new Spread.Plan(seed, members, Math.min(voters, members), files, bytes, rate, true, null);
                Spread.Outcome outcome = Spread.run(plan, pool, Trace.silent());
                double limit = plan.limitSeconds();
                System.out.printf(
                        Locale.ROOT,
                        "%7d %13.2f %17.2f %23.2f %12.2f%n",
                        members,
                        outcome.put() / limit,
                        outcome.everywhere() / limit,
                        outcome.originCopies(),
                        outcome.catchUp() / (limit / members));
                outcome.violations().forEach(System.out::println);
                violated |= !outcome.violations().isEmpty();
            }
        }
        System.exit(violated ? 1 : 0);
    }

    private static int number(String key, String word, int min, int max) {
        int number = word.matches("[0-9]{1,9}") ? Integer.parseInt(word) : -1;
        if (number < min || number > max) {
            throw new IllegalArgumentException(key + " has '" + word + "'. Use a number from " + min + " to " + max);
        }
        return number;
    }
}
