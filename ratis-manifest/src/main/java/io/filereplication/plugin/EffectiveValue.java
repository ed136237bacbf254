package io.filereplication.plugin;

import java.util.Objects;
import java.util.OptionalLong;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.util.SizeInBytes;
import org.apache.ratis.util.TimeDuration;
import org.jspecify.annotations.Nullable;

/**
 * Reads a setting and logs the effective value as Ratis does: {@code key = value (default)}. Does not use Ratis's
 * {@code ConfUtils}, which logs each line only once per process, so only the first of several nodes would log its settings.
 *
 * <p>An unreadable value throws an {@link IllegalArgumentException} that names the key and the value.
 */
final class EffectiveValue {
    private EffectiveValue() {}

    static int number(RaftProperties properties, String key, int defaultValue, Consumer<String> log) {
        return logged(
                key,
                parsed(properties, key, "a number", () -> properties.getInt(key, defaultValue)),
                defaultValue,
                log);
    }

    static boolean flag(RaftProperties properties, String key, boolean defaultValue, Consumer<String> log) {
        String text = properties.getTrimmed(key);
        if (text != null && !text.equalsIgnoreCase("true") && !text.equalsIgnoreCase("false")) {
            throw invalid(properties, key, "true or false", null);
        }
        return logged(key, properties.getBoolean(key, defaultValue), defaultValue, log);
    }

    static TimeDuration time(RaftProperties properties, String key, TimeDuration defaultValue, Consumer<String> log) {
        TimeDuration value = parsed(
                properties,
                key,
                "a duration such as 500ms, 30s, 5min or 7day",
                () -> properties.getTimeDuration(key, defaultValue, defaultValue.getUnit()));
        if (value.isNegative()) {
            throw new IllegalArgumentException(key + " is " + value + ", it must not be negative");
        }
        return logged(key, value, defaultValue, log);
    }

    static SizeInBytes size(RaftProperties properties, String key, SizeInBytes defaultValue, Consumer<String> log) {
        return logged(
                key,
                parsed(
                        properties,
                        key,
                        "a size such as 500KB or 20MB",
                        () -> properties.getSizeInBytes(key, defaultValue)),
                defaultValue,
                log);
    }

    /** Reads a limit in bytes per second. An absent value means no limit. */
    static OptionalLong limit(RaftProperties properties, String key, Consumer<String> log) {
        return optionalSize(properties, key, "unlimited", log);
    }

    /** Reads a size without a default value. {@code absent} says in the log what applies without one. */
    static OptionalLong optionalSize(RaftProperties properties, String key, String absent, Consumer<String> log) {
        if (properties.get(key) == null) {
            log.accept(key + " = " + absent + " (default)");
            return OptionalLong.empty();
        }
        SizeInBytes unlimited = SizeInBytes.valueOf(Long.MAX_VALUE);
        return OptionalLong.of(size(properties, key, unlimited, log).getSize());
    }

    private static <T> T parsed(RaftProperties properties, String key, String kind, Supplier<T> read) {
        try {
            return read.get();
        } catch (IllegalArgumentException e) {
            throw invalid(properties, key, kind, e);
        }
    }

    private static IllegalArgumentException invalid(
            RaftProperties properties, String key, String kind, @Nullable Throwable cause) {
        return new IllegalArgumentException(key + " is '" + properties.get(key) + "', which is not " + kind, cause);
    }

    private static <T> T logged(String key, T value, T defaultValue, Consumer<String> log) {
        log.accept(key + " = " + value + (Objects.equals(value, defaultValue) ? " (default)" : " (custom)"));
        return value;
    }
}
