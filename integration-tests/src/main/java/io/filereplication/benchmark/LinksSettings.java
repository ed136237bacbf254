package io.filereplication.benchmark;

import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.stream.Stream;

/**
 * The selection and sizes of {@link LinksBenchmark}, from the system properties {@code links.rows}, {@code links.nodes},
 * {@code links.mbit} and {@code links.mb}.
 *
 * @param nodes the sizes of the groups
 * @param mbit the rate of each link in each direction
 * @param bytes the size of the file, and of the tree
 */
record LinksSettings(Set<Row> rows, List<Integer> nodes, int mbit, long bytes) {
    private static final int MIN_NODES = 3;
    private static final int MAX_NODES = 25;
    private static final int MAX_MBIT = 10_000;
    private static final int MIN_MB = 4;
    private static final int MAX_MB = 2_000;

    enum Row {
        FILE,
        JOIN,
        STREAM,
        COMMITS,
        TREE,
        SLOW,
        KILL,
        SYNCTHING
    }

    /** @throws IllegalArgumentException if a property has a bad value */
    static LinksSettings fromProperties(boolean quick) {
        Set<Row> rows = EnumSet.noneOf(Row.class);
        words("links.rows", "all").forEach(word -> rows.addAll(rows(word)));
        List<Integer> nodes = numbers("links.nodes", quick ? "5" : "3,5,7", MIN_NODES, MAX_NODES);
        int mbit = number("links.mbit", property("links.mbit", "100"), 1, MAX_MBIT);
        int megabytes = number("links.mb", property("links.mb", quick ? "40" : "200"), MIN_MB, MAX_MB);
        return new LinksSettings(rows, nodes, mbit, megabytes * 1_000_000L);
    }

    private static String property(String key, String otherwise) {
        String value = System.getProperty(key, "");
        return value.isEmpty() ? otherwise : value;
    }

    static Stream<String> words(String key, String otherwise) {
        return Stream.of(property(key, otherwise).split(",", -1));
    }

    private static List<Row> rows(String word) {
        List<String> names = Stream.of(Row.values())
                .map(row -> row.name().toLowerCase(Locale.ROOT))
                .toList();
        if (word.equals("all")) {
            return List.of(Row.values());
        }
        if (!names.contains(word)) {
            throw new IllegalArgumentException(
                    "links.rows has '" + word + "'. Use all, or some of " + String.join(",", names));
        }
        return List.of(Row.valueOf(word.toUpperCase(Locale.ROOT)));
    }

    /** The distinct numbers that the property {@code key} lists, or those of {@code otherwise} if it is empty. */
    static List<Integer> numbers(String key, String otherwise, int min, int max) {
        return words(key, otherwise)
                .map(word -> number(key, word, min, max))
                .distinct()
                .toList();
    }

    static int number(String key, String word, int min, int max) {
        int number = word.matches("[0-9]{1,9}") ? Integer.parseInt(word) : -1;
        if (number < min || number > max) {
            throw new IllegalArgumentException(key + " has '" + word + "'. Use a number from " + min + " to " + max);
        }
        return number;
    }
}
