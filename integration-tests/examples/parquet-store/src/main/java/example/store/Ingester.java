package example.store;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;

/**
 * Stores each batch exactly once, even if its producer repeats it on another node.
 *
 * <p>A producer numbers its batches from 1. Its <i>marker</i> is an empty file whose attributes are the number and the
 * digest of the last stored batch. The name of the batch's file could not reveal a repetition, because a compaction
 * removes that file.
 */
record Ingester(FileReplication files, Database database, Duration partitionLength) {
    /** The batch was not stored, and is not known to be a repetition. */
    static final class NumberUsedException extends Exception {
        NumberUsedException(String message) {
            super(message);
        }
    }

    /** Returns false if the batch was already stored. After any failure, it is safe to repeat the call. */
    boolean ingest(String producer, long sequence, byte[] csv) throws Exception {
        String digest =
                HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(csv));
        FilePath markerPath = FilePath.of("producers/" + producer);
        files.awaitCurrent().get(); // another node may have stored the previous batch
        FileEntry marker = files.get(markerPath);
        Map<String, String> stored =
                marker == null ? Map.of() : marker.attributes().asMap();
        long last = Long.parseLong(stored.getOrDefault("sequence", "0"));
        if (sequence < 1 || sequence > last + 1) {
            throw new IllegalArgumentException(
                    "Send batch %d of %s instead of %d".formatted(last + 1, producer, sequence));
        }
        if (sequence == last && stored.getOrDefault("sha256", digest).equals(digest)) { // 0.7.0 stored no digest
            return false;
        }
        if (sequence <= last) {
            throw new NumberUsedException("%s has already used the number %d. Send new rows as batch %d"
                    .formatted(producer, sequence, last + 1));
        }
        List<Row> rows = Row.parseAll(csv);
        try (Database.Session session = database.open();
                FileChange change = files.change()) {
            session.readRows(rows);
            String endOfRow = "(floor(epoch(time) / %1$d)::BIGINT + 1) * %1$d".formatted(partitionLength.toSeconds());
            for (String end : session.select("SELECT DISTINCT " + endOfRow + " FROM points", StoreServer.TIMEOUT)) {
                FilePath path = new Partition(Long.parseLong(end)).batchPath(producer, sequence);
                session.export("FROM points WHERE " + endOfRow + " = " + end, change, path);
            }
            change.write(
                    markerPath,
                    Attributes.of(Map.of("sequence", Long.toString(sequence), "sha256", digest)),
                    out -> {});
            change.expect(markerPath, marker); // if two nodes have the same batch, only one of them commits it
            change.commit();
            return true;
        }
    }
}
