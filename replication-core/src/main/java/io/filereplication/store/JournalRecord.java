package io.filereplication.store;

import io.filereplication.Attributes;
import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.disk.FileStamp;
import java.io.ByteArrayOutputStream;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * One record of the {@link Journal}. Its format:
 *
 * <pre>
 *   part                1 byte: 1 in the beginning of a journal, 2 for the last record of the beginning, 0 for later changes
 *   time                8 bytes, milliseconds since 1970
 *   log index           8 bytes, the manifest's applied index
 *   given               count (4 bytes), then for each: entry, modification time (8), inode (8)
 *   taken               count (4 bytes), then the paths
 *   deleted             count (4 bytes), then for each: entry, time (8)
 *   notes               count (1 byte), then for each: number (1), length (4), UTF-8
 *
 *   an entry            path, SHA-256 (32), size (8), log index (8), ordinal (4), creation time (8), origin, attributes
 *   a path              length (2), UTF-8
 *   an origin           length (1), UTF-8
 *   attributes          count (1 byte), then for each: key length (1), key, value length (2), value; UTF-8
 * </pre>
 *
 * <p>All numbers are big-endian. A build that adds something raises {@link Journal#VERSION}, and writes it only when its log format is
 * enabled. An older build rejects the journal and changes nothing.
 *
 * @param part the part of the journal that contains the record
 * @param atMillis time of writing. In the beginning of a journal: the time of the last {@link Note#DISTRUST}, or 0
 * @param appliedIndex the manifest's applied index on this node
 * @param given files that got their path, or a new stamp or new attributes
 * @param taken paths that lost their file
 * @param deleted in the beginning of a journal: files that were deleted earlier. Later: kept files that were deleted before they got their
 *     path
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
        BEGINNING,
        END_OF_BEGINNING
    }

    /** Other facts that the journal stores. The order is part of the format. */
    enum Note {
        /** The id of the manifest's history. */
        HISTORY,
        /**
         * The reason why the journal does not match the manifest. Empty if they match. Stored, because otherwise a restart would remove all
         * files of the other history.
         */
        DISTRUST,
        /** The position and the start time of the scrub. */
        SCRUB
    }

    private static final List<Part> PARTS = List.of(Part.values());
    private static final List<Note> NOTES = List.of(Note.values());

    /** Creates the record of a switch. */
    static JournalRecord ofSwitch(long atMillis, long appliedIndex, List<PublishedFile> given, List<FilePath> taken) {
        return new JournalRecord(Part.CHANGE, atMillis, appliedIndex, given, taken, List.of(), Map.of());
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
        out.number(deleted.size(), Integer.BYTES);
        for (DeletedFile file : deleted) {
            out.entry(file.entry());
            out.number(file.at().toEpochMilli(), Long.BYTES);
        }
        out.number(notes.size(), 1);
        notes.forEach((note, text) -> {
            out.number(NOTES.indexOf(note), 1);
            out.text(text, Integer.BYTES);
        });
        return out.toByteArray();
    }

    private static final class Output extends ByteArrayOutputStream {
        private final ByteBuffer number = ByteBuffer.allocate(Long.BYTES);

        void number(long value, int bytes) {
            write(number.putLong(0, value).array(), Long.BYTES - bytes, bytes);
        }

        void text(String text, int lengthBytes) {
            bytes(text.getBytes(StandardCharsets.UTF_8), lengthBytes);
        }

        private void bytes(byte[] bytes, int lengthBytes) {
            number(bytes.length, lengthBytes);
            write(bytes, 0, bytes.length);
        }

        void path(FilePath path) {
            bytes(path.toUtf8(), Short.BYTES);
        }

        void entry(FileEntry entry) {
            path(entry.path());
            byte[] sha256 = entry.sha256().toBytes();
            write(sha256, 0, sha256.length);
            number(entry.sizeBytes(), Long.BYTES);
            number(entry.contentLsn().index(), Long.BYTES);
            number(entry.contentLsn().ordinal(), Integer.BYTES);
            number(entry.createdAt().toEpochMilli(), Long.BYTES);
            text(entry.originNodeId().value(), 1);
            SortedMap<String, String> attributes = entry.attributes().asMap();
            number(attributes.size(), 1);
            attributes.forEach((key, value) -> {
                text(key, 1);
                text(value, Short.BYTES);
            });
        }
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
            FileEntry entry = entry(in, origins);
            long modifiedNanos = in.getLong();
            long inode = in.getLong();
            boolean doubted = inode < 0;
            given.add(new PublishedFile(
                    entry, new FileStamp(entry.sizeBytes(), modifiedNanos, doubted ? ~inode : inode), doubted));
        }
        List<FilePath> taken = new ArrayList<>();
        for (int left = in.getInt(); left > 0; left--) {
            taken.add(path(in));
        }
        List<DeletedFile> deleted = new ArrayList<>();
        for (int left = in.getInt(); left > 0; left--) {
            deleted.add(new DeletedFile(entry(in, origins), Instant.ofEpochMilli(in.getLong())));
        }
        Map<Note, String> notes = new EnumMap<>(Note.class);
        for (int left = in.get(); left > 0; left--) {
            Note note = NOTES.get(in.get());
            notes.put(note, text(in, in.getInt()));
        }
        if (in.hasRemaining()) {
            throw new IllegalArgumentException("The record has " + in.remaining() + " unknown bytes");
        }
        return new JournalRecord(part, atMillis, appliedIndex, given, taken, deleted, notes);
    }

    private static byte[] bytes(ByteBuffer in, int count) {
        if (count < 0 || count > in.remaining()) {
            throw new BufferUnderflowException();
        }
        byte[] bytes = new byte[count];
        in.get(bytes);
        return bytes;
    }

    private static String text(ByteBuffer in, int length) {
        return new String(bytes(in, length), StandardCharsets.UTF_8);
    }

    private static FilePath path(ByteBuffer in) {
        return FilePath.ofUtf8(bytes(in, Short.toUnsignedInt(in.getShort())));
    }

    private static FileEntry entry(ByteBuffer in, Origins origins) {
        FilePath path = path(in);
        Sha256 sha256 = Sha256.read(in);
        long sizeBytes = in.getLong();
        Lsn version = new Lsn(in.getLong(), in.getInt());
        Instant createdAt = Instant.ofEpochMilli(in.getLong());
        NodeId origin = origins.of(text(in, Byte.toUnsignedInt(in.get())));
        int count = in.get();
        Attributes attributes = Attributes.NONE;
        if (count > 0) {
            Map<String, String> map = new TreeMap<>();
            for (int left = count; left > 0; left--) {
                String key = text(in, Byte.toUnsignedInt(in.get()));
                map.put(key, text(in, Short.toUnsignedInt(in.getShort())));
            }
            attributes = Attributes.of(map);
        }
        return new FileEntry(path, sha256, sizeBytes, origin, createdAt, attributes, version, version);
    }

    /** Reuses one object for consecutive files of the same node, to save memory. */
    static final class Origins {
        private NodeId last = NodeId.of("none");

        private final Map<String, NodeId> known = new TreeMap<>();

        NodeId of(String id) {
            if (!last.value().equals(id)) {
                last = known.computeIfAbsent(id, NodeId::of);
            }
            return last;
        }
    }
}
