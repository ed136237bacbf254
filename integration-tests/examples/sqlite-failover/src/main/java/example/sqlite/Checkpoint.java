package example.sqlite;

import io.filereplication.FollowedViews;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.UUID;

/**
 * The published files: a base, which is a complete database, and the write-ahead logs of the later batches.
 *
 * <pre>
 * 000000000041-5d0c7be2.db
 * 000000000042-91aa03f7.wal
 * 000000000043-0be64c18.wal
 * </pre>
 *
 * The random part tells a file from one that got the same number after the restore of a backup.
 */
record Checkpoint(Path directory, List<String> names) {
    static final String PREFIX = "db/";

    static Checkpoint in(Path directory) {
        return new Checkpoint(
                directory, Arrays.stream(directory.toFile().list()).sorted().toList());
    }

    static Checkpoint of(FollowedViews.Lease lease) {
        List<String> names = lease.view().files().stream()
                .map(file -> file.path().value().substring(PREFIX.length()))
                .toList();
        return new Checkpoint(lease.directory().resolve(PREFIX), names);
    }

    static String name(long number, String suffix) {
        return String.format(Locale.ROOT, "%012d-%.8s%s", number, UUID.randomUUID(), suffix);
    }

    static long number(String name) {
        return name.isEmpty() ? 0 : Long.parseLong(name, 0, 12, 10);
    }

    /** The name is empty before the first write. */
    String last() {
        return names.isEmpty() ? "" : names.getLast();
    }
}
