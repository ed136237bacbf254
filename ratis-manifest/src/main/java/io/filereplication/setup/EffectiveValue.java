package io.filereplication.setup;

import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.util.Objects;
import java.util.OptionalLong;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.util.SizeInBytes;
import org.apache.ratis.util.TimeDuration;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads a setting, and logs it unless it has its default: {@code key = value (custom)}. Does not use Ratis's
 * {@code ConfUtils}, which logs each line only once per process, so only the first of several nodes would log its
 * settings.
 *
 * <p>A value that is unreadable or out of range throws an {@link IllegalArgumentException} that names the key and the
 * value.
 */
public final class EffectiveValue {
    private static final Logger LOG = LoggerFactory.getLogger(EffectiveValue.class);

    private EffectiveValue() {}

    public static int number(
            RaftProperties properties, String key, int defaultValue, int min, int max, Consumer<String> log) {
        int value = parsed(properties, key, "a number", () -> properties.getInt(key, defaultValue));
        if (value < min || value > max) {
            throw new IllegalArgumentException(key + " is " + value + ", but must be between " + min + " and " + max);
        }
        return logged(key, value, defaultValue, log);
    }

    public static double share(RaftProperties properties, String key, double defaultValue, Consumer<String> log) {
        double value = parsed(properties, key, "a number such as 0.8", () -> properties.getDouble(key, defaultValue));
        if (!(value > 0 && value <= 1)) {
            throw new IllegalArgumentException(key + " is " + value + ", it must be above 0 and at most 1");
        }
        return logged(key, value, defaultValue, log);
    }

    public static boolean flag(RaftProperties properties, String key, boolean defaultValue, Consumer<String> log) {
        String text = properties.getTrimmed(key);
        if (text != null && !text.equalsIgnoreCase("true") && !text.equalsIgnoreCase("false")) {
            throw invalid(properties, key, "true or false", null);
        }
        return logged(key, properties.getBoolean(key, defaultValue), defaultValue, log);
    }

    public static String label(RaftProperties properties, String key, Consumer<String> log) {
        String text = Objects.requireNonNullElse(properties.getTrimmed(key), "");
        if (!text.matches("[\\w.-]{0,64}")) {
            throw invalid(properties, key, "a name of at most 64 ASCII letters, digits, '.', '_' and '-'", null);
        }
        return logged(key, text, "", log);
    }

    /** Returns any text, which is empty if the key is not set. */
    public static String text(RaftProperties properties, String key, Consumer<String> log) {
        return logged(key, Objects.requireNonNullElse(properties.getTrimmed(key), ""), "", log);
    }

    public static TimeDuration time(
            RaftProperties properties, String key, TimeDuration defaultValue, Consumer<String> log) {
        TimeDuration value = parsed(
                properties,
                key,
                "a duration such as 500ms, 30s, 5min or 7day",
                () -> properties.getTimeDuration(key, defaultValue, defaultValue.getUnit()));
        if (value.isNegative()) {
            throw new IllegalArgumentException(key + " is " + value + ", it must not be negative");
        }
        if (String.valueOf(properties.getTrimmed(key)).matches("0*[1-9]\\d*")) {
            LOG.warn("{} has no unit, so it means {}: add a unit, such as s, min or day", key, value);
        }
        return logged(key, value, defaultValue, log);
    }

    /** Reads a duration from {@code min} to {@code max}, such as {@code 30s}. */
    public static TimeDuration time(
            RaftProperties properties, String key, TimeDuration preset, String min, String max, Consumer<String> log) {
        TimeDuration value = time(properties, key, preset, log);
        long nanos = value.toLong(NANOSECONDS);
        if (nanos < TimeDuration.parse(min, NANOSECONDS) || nanos > TimeDuration.parse(max, NANOSECONDS)) {
            throw new IllegalArgumentException(key + " is " + value + ", but must be between " + min + " and " + max);
        }
        return value;
    }

    /** Reads a size of at least {@code minBytes}. {@code tooSmall} says in the error why a smaller one is rejected. */
    public static SizeInBytes size(
            RaftProperties properties,
            String key,
            SizeInBytes defaultValue,
            long minBytes,
            String tooSmall,
            Consumer<String> log) {
        String text = Objects.requireNonNullElse(properties.getTrimmed(key), defaultValue.getInput());
        SizeInBytes value = parsed(properties, key, "a size such as 500KB or 20MB", () -> parseSize(text));
        if (value.getSize() < minBytes) {
            throw new IllegalArgumentException(
                    key + " is " + value.getSize() + " bytes, " + tooSmall + ": set it to at least " + minBytes);
        }
        return logged(key, value, defaultValue, log);
    }

    /** Reads a size without a default value. */
    public static OptionalLong optionalSize(
            RaftProperties properties, String key, long minBytes, String tooSmall, Consumer<String> log) {

        if (properties.get(key) == null) {
            return OptionalLong.empty();
        }
        SizeInBytes unlimited = SizeInBytes.valueOf(Long.MAX_VALUE);
        return OptionalLong.of(
                size(properties, key, unlimited, minBytes, tooSmall, log).getSize());
    }

    /** Parses a size as Ratis does, and also as {@code fr} prints it: {@code 50GiB}, {@code 1.5 MiB}. */
    public static SizeInBytes parseSize(String text) {
        Matcher size =
                Pattern.compile("(?i)(\\d+)(\\.\\d\\d?)?\\h*([kmgtpe])i?b?").matcher(text.strip());
        if (text.chars().noneMatch(Character::isDigit)) {
            throw new IllegalArgumentException("'" + text + "' has no digits");
        }
        SizeInBytes whole = SizeInBytes.valueOf(size.matches() ? size.group(1) + size.group(3) + "B" : text);
        if (!size.matches() || size.group(2) == null) {
            return whole;
        }
        long unit = SizeInBytes.valueOf("1" + size.group(3)).getSize();
        return SizeInBytes.valueOf(whole.getSize() + (long) (Double.parseDouble(size.group(2)) * unit));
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
        if (!Objects.equals(value, defaultValue)) {
            log.accept(key + " = " + value + " (custom)");
        }
        return value;
    }
}
