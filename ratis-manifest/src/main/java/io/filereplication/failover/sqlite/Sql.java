package io.filereplication.failover.sqlite;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * One statement for {@link SqliteDatabase#submit}.
 *
 * @param text has a {@code ?} for each parameter
 * @param parameters each is null, a {@code String}, a {@code byte[]}, a {@code Long} or a {@code Double}. The
 *     constructor widens Java's smaller numbers, and turns a {@code Boolean} into 0 or 1. It throws
 *     {@link IllegalArgumentException} for other types, and for a string with half a surrogate pair
 */
public record Sql(String text, List<@Nullable Object> parameters) {
    public Sql {
        requireUnicode(text);
        if (text.indexOf('\0') >= 0) {
            throw new IllegalArgumentException("SQLite would end the statement at its NUL character: use a parameter");
        }
        parameters = parameters.stream().<@Nullable Object>map(Sql::storable).toList();
    }

    /** For a single null parameter, pass {@code (Object) null}. */
    public static Sql of(String text, @Nullable Object... parameters) {
        return new Sql(text, Arrays.asList(parameters));
    }

    private static @Nullable Object storable(@Nullable Object value) {
        if (value == null) {
            return null;
        }
        return switch (value) {
            case Long _, Integer _, Short _, Byte _ -> Long.valueOf(((Number) value).longValue());
            case Double _, Float _ -> Double.valueOf(((Number) value).doubleValue());
            case Boolean flag -> Long.valueOf(flag ? 1 : 0);
            case String string -> requireUnicode(string);
            case byte[] bytes -> bytes.clone();
            default ->
                throw new IllegalArgumentException("SQLite has no type for a "
                        + value.getClass().getName() + ": pass a String, a byte[], a long or a double");
        };
    }

    private static String requireUnicode(String string) {
        if (!UTF_8.newEncoder().canEncode(string)) {
            throw new IllegalArgumentException(
                    "A string has half a surrogate pair, which SQLite would replace: pass it as a byte[]");
        }
        return string;
    }

    /**
     * The result of one statement.
     *
     * @param count the rows that it has inserted, updated or deleted, without those of triggers and foreign keys
     * @param rows of a {@code SELECT} or a {@code RETURNING}. Each value is null, a {@code String}, a {@code byte[]}, a
     *     {@code Long} or a {@code Double}
     */
    public record Result(long count, List<List<@Nullable Object>> rows) {}
}
