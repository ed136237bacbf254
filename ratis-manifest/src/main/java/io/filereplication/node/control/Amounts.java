package io.filereplication.node.control;

import io.filereplication.status.NodeStatus;
import java.util.Locale;

/** Formats sizes and durations for people. */
public final class Amounts {
    private static final String PREFIXES = "KMGTPE";
    private static final int STEP = 1024;

    private Amounts() {}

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

    /** Formats a number of files, such as {@code 1 file}. */
    public static String files(long count) {
        return count + (count == 1 ? " file" : " files");
    }

    /** Formats the size of a trash with the age of its oldest file, such as {@code 1.5 MiB (2h 5m)}. */
    public static String trash(NodeStatus.Trash trash) {
        if (trash.files() == 0) {
            return trash.maxBytes() == 0 ? "off" : "empty";
        }
        return size(trash.bytes()) + " (" + millis(trash.oldestAgeMillis()) + ")";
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
