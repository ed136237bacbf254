package io.filereplication.store;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.disk.FileStamp;
import io.filereplication.disk.RecordCodec;
import io.filereplication.disk.RecordCodec.Origins;
import io.filereplication.disk.RecordCodec.Output;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;

/**
 * One record of the {@link Journal}. Its format:
 *
 * <pre>
 *   part                1 byte: 1 in a journal's checkpoint, 2 for the last record of the checkpoint,
 *                       0 for later changes
 *   time                8 bytes, milliseconds since 1970
 *   log index           8 bytes, the manifest's applied index
 *   given               count (4 bytes), then for each: entry, modification time (8), inode (8)
 *   taken               count (4 bytes), then the paths
 *   deleted             count (4 bytes), then for each: entry, time (8)
 *   notes               count (1 byte), then for each: number (1), length (4), UTF-8
 * </pre>
 *
 * <p>{@link RecordCodec} has the format of entries. A build that adds something raises {@link Journal#VERSION}, and
 * writes it only when its log format is enabled. An older build rejects the journal and changes nothing.
 *
 * @param part the part of the journal that contains the record
 * @param atMillis time of writing. In a journal's checkpoint: the time of the last {@link Note#DISTRUST}, or 0
 * @param appliedIndex the manifest's applied index on this node
 * @param given files that got their path, or a new stamp or new attributes
 * @param taken paths that lost their file
 * @param deleted kept files whose entries were deleted or replaced, encoded by {@link Removed#toJournal}. A switch
 *     lists only the old files that differ from the default of {@link Journal#leaving}
 * @param notes texts that replace earlier ones
 */
record JournalRecord(
        Part part,
        long atMillis,
        long appliedIndex,
        List<PublishedFile> given,
        List<FilePath> taken,
        List<DeletedFile> deleted,
        Map<Note, String> notes) {
    /** The parts of a journal. The order is part of the format. */
    enum Part {
        CHANGE,
        CHECKPOINT,
        END_OF_CHECKPOINT
    }

    /** Other facts that the journal stores. The order is part of the format. */
    enum Note {
        /** The id of the manifest's history. */
        HISTORY,
        /**
         * The reason why the journal does not match the manifest. Empty if they match. Stored, because otherwise a
         * restart would remove all files of the other history.
         */
        DISTRUST,
        /** The position and the start time of the scrub, which periodically hashes all published files. */
        SCRUB
    }

    private static final List<Part> PARTS = List.of(Part.values());
    private static final List<Note> NOTES = List.of(Note.values());

    /** Creates the record of a switch. */
    static JournalRecord ofSwitch(long atMillis, long appliedIndex, List<PublishedFile> given, List<FilePath> taken) {
        return new JournalRecord(Part.CHANGE, atMillis, appliedIndex, given, taken, List.of(), Map.of());
    }

    JournalRecord with(List<Removed> removed) {
        List<DeletedFile> files = removed.stream().map(Removed::toJournal).toList();
        return new JournalRecord(part, atMillis, appliedIndex, given, taken, files, notes);
    }

    byte[] toBytes() {
        Output out = new Output();
        out.number(PARTS.indexOf(part), 1);
        out.number(atMillis, Long.BYTES);
        out.number(appliedIndex, Long.BYTES);
        out.number(given.size(), Integer.BYTES);
        for (PublishedFile file : given) {
            out.entry(file.entry());
            FileStamp stamp = file.stamp();
            out.number(stamp.modifiedNanos(), Long.BYTES);
            out.number(file.isDoubted() ? ~stamp.inode() : stamp.inode(), Long.BYTES);
        }
        out.number(taken.size(), Integer.BYTES);
        taken.forEach(out::path);
        out.deleted(deleted);
        out.number(notes.size(), 1);
        notes.forEach((note, text) -> {
            out.number(NOTES.indexOf(note), 1);
            out.text(text, Integer.BYTES);
        });
        return out.toByteArray();
    }

    /**
     * Parses a record whose checksum was valid.
     *
     * @throws RuntimeException if the content is invalid, for example because another build wrote it
     */
    static JournalRecord parse(ByteBuffer in, Origins origins) {
        Part part = PARTS.get(in.get());
        long atMillis = in.getLong();
        long appliedIndex = in.getLong();
        List<PublishedFile> given = new ArrayList<>();
        for (int left = in.getInt(); left > 0; left--) {
            FileEntry entry = RecordCodec.entry(in, origins);
            long modifiedNanos = in.getLong();
            long inode = in.getLong();
            boolean doubted = inode < 0;
            given.add(new PublishedFile(
                    entry, new FileStamp(entry.sizeBytes(), modifiedNanos, doubted ? ~inode : inode), doubted));
        }
        List<FilePath> taken = new ArrayList<>();
        for (int left = in.getInt(); left > 0; left--) {
            taken.add(RecordCodec.path(in));
        }
        List<DeletedFile> deleted = RecordCodec.deleted(in, origins);
        Map<Note, String> notes = new EnumMap<>(Note.class);
        for (int left = in.get(); left > 0; left--) {
            Note note = NOTES.get(in.get());
            notes.put(note, RecordCodec.text(in, in.getInt()));
        }
        if (in.hasRemaining()) {
            throw new IllegalArgumentException("The record has " + in.remaining() + " unknown bytes");
        }
        return new JournalRecord(part, atMillis, appliedIndex, given, taken, deleted, notes);
    }
}
