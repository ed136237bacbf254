package example.store;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import java.time.Instant;
import java.util.UUID;

/** The files of one hour. Their directory has the hour's end in epoch seconds: {@code points/1767229200/}. */
record Partition(long endSeconds) {
    static final String PREFIX = "points/";

    static Partition of(FileEntry file) {
        return new Partition(Long.parseLong(file.path().value().split("/")[1]));
    }

    static boolean isBatch(FileEntry file) {
        return file.path().value().contains("/batch-");
    }

    FilePath batchPath(String producer, long sequence) {
        return FilePath.of(PREFIX + endSeconds + "/batch-" + producer + "-" + sequence + ".parquet");
    }

    FilePath newMergedPath() {
        return FilePath.of(PREFIX + endSeconds + "/merged-" + UUID.randomUUID() + ".parquet");
    }

    boolean hasEndedBy(Instant time) {
        return endSeconds <= time.getEpochSecond();
    }
}
