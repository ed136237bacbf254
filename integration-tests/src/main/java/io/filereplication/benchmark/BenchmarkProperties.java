package io.filereplication.benchmark;

import java.util.EnumSet;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Reads the system properties that select rows and sizes, and prints each one, so that a run shows its options. Maven
 * passes an unset property as an empty one.
 */
final class BenchmarkProperties {
    /** Some options are read once for each network. */
    private static final Set<String> PRINTED = new HashSet<>();

    private BenchmarkProperties() {}

    static String name(Enum<?> value) {
        return value.name().toLowerCase(Locale.ROOT);
    }

    /** The constants that the property {@code key} lists, or all if it is empty. */
    static <E extends Enum<E>> Set<E> selected(String key, Class<E> type) {
        String value = System.getProperty(key, "");
        List<String> names = Stream.of(type.getEnumConstants())
                .map(BenchmarkProperties::name)
                .toList();
        print(key, value + " (some of " + String.join(",", names) + ")");
        if (value.isEmpty() || value.equals("all")) {
            return EnumSet.allOf(type);
        }
        Set<E> selected = EnumSet.noneOf(type);
        for (String word : value.split(",", -1)) {
            if (!names.contains(word)) {
                throw new IllegalArgumentException(
                        key + " has '" + word + "'. Use all, or some of " + String.join(",", names));
            }
            selected.add(type.getEnumConstants()[names.indexOf(word)]);
        }
        return selected;
    }

    static int number(String key, int otherwise, int max) {
        return number(key, property(key, Integer.toString(otherwise)), 1, max);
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

    static String property(String key, String otherwise) {
        String given = System.getProperty(key, "");
        String value = given.isEmpty() ? otherwise : given;
        print(key, value);
        return value;
    }

    private static void print(String key, String value) {
        String line = "option " + key + "=" + value;
        if (PRINTED.add(line)) {
            System.out.println(line);
        }
    }

    static Stream<String> words(String key, String otherwise) {
        return Stream.of(property(key, otherwise).split(",", -1));
    }
}
