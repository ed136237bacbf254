package io.filereplication.node.control;

import java.time.Duration;
import java.util.Locale;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.util.SizeInBytes;
import org.apache.ratis.util.TimeDuration;
import picocli.CommandLine.TypeConversionException;

/** Parses and formats sizes and durations for people. */
public final class Amounts {
    private static final String PREFIXES = "KMGTPE";
    private static final int STEP = 1024;

    private Amounts() {}

    /** Parses a duration such as {@code 500ms}, {@code 30s} or {@code 5min}, with Ratis's units. A number without a unit means seconds. */
    public static Duration duration(String text) {
        try {
            TimeDuration duration = TimeDuration.valueOf(text.strip(), TimeUnit.SECONDS);
            if (!duration.isNegative()) {
                return Duration.ofNanos(duration.toLong(TimeUnit.NANOSECONDS));
            }
        } catch (IllegalArgumentException e) {
            // The error below says what to write.
        }
        throw new TypeConversionException("'" + text + "' is not a duration: write 500ms, 30s, 5m, 2h or 1d");
    }

    /** Parses a size such as {@code 20MB}, with Ratis's units. */
    public static long bytes(String text) {
        try {
            return SizeInBytes.valueOf(text.strip()).getSize();
        } catch (IllegalArgumentException e) {
            throw new TypeConversionException("'" + text + "' is not a size: write 500KB, 20MB or 1GB");
        }
    }

    /** Formats a size, such as {@code 1.5 MiB}. */
    public static String size(long bytes) {
        if (bytes < STEP) {
            return bytes + " B";
        }
        double amount = bytes;
        int prefix = -1;
        while (amount >= STEP && prefix < PREFIXES.length() - 1) {
            amount /= STEP;
            prefix++;
        }
        return String.format(Locale.ROOT, "%.1f %ciB", amount, PREFIXES.charAt(prefix));
    }

    public static String millis(long millis) {
        long seconds = millis / 1000;
        long minutes = seconds / 60;
        long hours = minutes / 60;
        if (hours > 0) {
            return hours + "h " + minutes % 60 + "m";
        }
        return minutes > 0 ? minutes + "m " + seconds % 60 + "s" : seconds + "s";
    }
}
