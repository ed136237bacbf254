package example.store;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import java.time.Duration;
import java.util.Map;

/**
 * Stores each batch exactly once, even if its producer repeats it on another node.
 *
 * <p>A producer numbers its batches from 1. Its <i>marker</i> is an empty file with the last stored number as an
 * attribute. The name of the batch's file could not reveal a repetition, because a compaction removes that file.
 */
record Ingester(FileReplication files, Database database, Duration partitionLength) {
    /** Returns false if the batch was already stored. After any failure, it is safe to repeat the call. */
    boolean ingest(String producer, long sequence, byte[] csv) throws Exception {
        FilePath markerPath = FilePath.of("producers/" + producer);
        files.awaitCurrent().get(); // another node may have stored the previous batch
        FileEntry marker = files.get(markerPath);
        long last =
                marker == null ? 0 : Long.parseLong(marker.attributes().asMap().get("sequence"));
        if (sequence < 1 || sequence > last + 1) {
            throw new IllegalArgumentException(
                    "Send batch %d of %s instead of %d".formatted(last + 1, producer, sequence));
        }
        if (sequence <= last) {
            return false;
        }
        try (Database.Session session = database.open();
                FileChange change = files.change()) {
            session.readCsv(csv);
            String endOfRow = "(floor(epoch(time) / %1$d)::BIGINT + 1) * %1$d".formatted(partitionLength.toSeconds());
            for (String end : session.select("SELECT DISTINCT " + endOfRow + " FROM points")) {
                FilePath path = new Partition(Long.parseLong(end)).batchPath(producer, sequence);
                session.export("FROM points WHERE " + endOfRow + " = " + end, change, path);
            }
            change.write(markerPath, Attributes.of(Map.of("sequence", Long.toString(sequence))), out -> {});
            change.expect(markerPath, marker); // if two nodes have the same batch, only one of them commits it
            change.commit();
            return true;
        }
    }
}
