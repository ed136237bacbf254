package io.filereplication.cli;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/** Divides files into changes: one if they fit into a log entry, or else several smaller ones. */
final class Parts {
    /** Limits of one change, below those of a log entry. */
    static final int CHANGE_FILES = 10_000;

    private static final long CHANGE_BYTES = 3_500_000;
    /** Bytes of a file in a log entry, besides its path and its attributes. */
    private static final long FIXED_BYTES = 100;

    /** Limits of each part if one change is not enough. Small parts lose less work when the command is interrupted. */
    private static final int PART_FILES = 1_000;

    private static final long PART_SIZE_BYTES = 1L << 30;

    private Parts() {}

    /** The properties of a file that count against these limits. */
    record Weight(String path, Map<String, String> attributes, long sizeBytes) {
        private long entryBytes() {
            long bytes = FIXED_BYTES + path.getBytes(StandardCharsets.UTF_8).length;
            for (Map.Entry<String, String> attribute : attributes.entrySet()) {
                // UTF-8 needs at most three bytes for each char.
                bytes +=
                        3L * (attribute.getKey().length() + attribute.getValue().length()) + 8;
            }
            return bytes;
        }
    }

    static <T> List<List<T>> of(List<T> files, Function<T, Weight> weight) {
        long all = files.stream()
                .mapToLong(file -> weight.apply(file).entryBytes())
                .sum();
        if (files.size() <= CHANGE_FILES && all <= CHANGE_BYTES) {
            return List.of(files);
        }
        List<List<T>> parts = new ArrayList<>();
        List<T> part = new ArrayList<>();
        long entryBytes = 0;
        long sizeBytes = 0;
        for (T file : files) {
            Weight next = weight.apply(file);
            if (!part.isEmpty()
                    && (part.size() >= PART_FILES
                            || entryBytes + next.entryBytes() > CHANGE_BYTES
                            || sizeBytes + next.sizeBytes() > PART_SIZE_BYTES)) {
                parts.add(part);
                part = new ArrayList<>();
                entryBytes = 0;
                sizeBytes = 0;
            }
            part.add(file);
            entryBytes += next.entryBytes();
            sizeBytes += next.sizeBytes();
        }
        parts.add(part);
        return parts;
    }
}
