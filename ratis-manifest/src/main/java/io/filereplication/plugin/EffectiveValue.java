package io.filereplication.plugin;

import io.filereplication.PrefixDigests;
import io.filereplication.fetch.FetchConfig;
import java.time.Duration;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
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
 * <p>A value that is unreadable or out of range throws an {@link IllegalArgumentException} that names the key and the value.
 */
final class EffectiveValue {
    private static final Duration MAX_INTERVAL = Duration.ofDays(3_650);

    private EffectiveValue() {}

    static int number(RaftProperties properties, String key, int defaultValue, int min, int max, Consumer<String> log) {
        int value = parsed(properties, key, "a number", () -> properties.getInt(key, defaultValue));
        if (value < min || value > max) {
            throw new IllegalArgumentException(key + " is " + value + ", allowed are " + min + " to " + max);
        }
        return logged(key, value, defaultValue, log);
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

    /** Reads the time between two runs of a task. */
    static TimeDuration interval(
            RaftProperties properties, String key, TimeDuration defaultValue, Consumer<String> log) {
        TimeDuration value = time(properties, key, defaultValue, log);
        long nanos = value.toLong(TimeUnit.NANOSECONDS);
        if (nanos == 0 || nanos > MAX_INTERVAL.toNanos()) {
            throw new IllegalArgumentException(
                    key + " is " + value + ", it must be above zero and at most " + MAX_INTERVAL.toDays() + " days");
        }
        return value;
    }

    /** Reads a size of at least {@code minBytes}. {@code tooSmall} says in the error why a smaller one is rejected. */
    static SizeInBytes size(
            RaftProperties properties,
            String key,
            SizeInBytes defaultValue,
            long minBytes,
            String tooSmall,
            Consumer<String> log) {
        SizeInBytes value = parsed(
                properties, key, "a size such as 500KB or 20MB", () -> properties.getSizeInBytes(key, defaultValue));
        if (value.getSize() < minBytes) {
            throw new IllegalArgumentException(
                    key + " is " + value.getSize() + " bytes, " + tooSmall + ": set it to at least " + minBytes);
        }
        return logged(key, value, defaultValue, log);
    }

    /** Reads a size without a default value. {@code absent} says in the log what applies without one. */
    static OptionalLong optionalSize(
            RaftProperties properties,
            String key,
            String absent,
            long minBytes,
            String tooSmall,
            Consumer<String> log) {
        if (properties.get(key) == null) {
            log.accept(key + " = " + absent + " (default)");
            return OptionalLong.empty();
        }
        SizeInBytes unlimited = SizeInBytes.valueOf(Long.MAX_VALUE);
        return OptionalLong.of(
                size(properties, key, unlimited, minBytes, tooSmall, log).getSize());
    }

    /** Reads a limit in bytes per second, which lets a chunk through before a fetch fails. An absent value means no limit. */
    static OptionalLong bandwidth(RaftProperties properties, String key, Consumer<String> log) {
        long seconds = FetchConfig.defaults().progressTimeout().toSeconds();
        String tooSmall = "but a limit must let 1 MiB through within " + seconds + " s";
        return optionalSize(properties, key, "unlimited", PrefixDigests.CHUNK_BYTES / seconds + 1, tooSmall, log);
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
