package io.filereplication.disk;

import io.filereplication.Attributes;
import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import java.io.ByteArrayOutputStream;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.zip.CRC32C;

/**
 * The encoding that the journal, the lists of the trash and the records of removals share. All numbers are big-endian.
 *
 * <pre>
 *   a record            length (4 bytes), CRC32C (4), payload
 *   deleted files       count (4), then for each: entry, time (8)
 *   an entry            path, SHA-256 (32), size (8), log index (8), ordinal (4), creation time (8), origin, attributes
 *   a path              length (2), UTF-8
 *   an origin           length (1), UTF-8
 *   attributes          count (1 byte), then for each: key length (1), key, value length (2), value; UTF-8
 * </pre>
 */
public final class RecordCodec {
    public static final int FRAME_BYTES = 2 * Integer.BYTES;

    private RecordCodec() {}

    public static ByteBuffer frame(byte[] payload) {
        return ByteBuffer.allocate(FRAME_BYTES + payload.length)
                .putInt(payload.length)
                .putInt(crc(ByteBuffer.wrap(payload)))
                .put(payload)
                .flip();
    }

    public static int crc(ByteBuffer bytes) {
        CRC32C crc = new CRC32C();
        crc.update(bytes);
        return (int) crc.getValue();
    }

    /** Reads until {@code target} is full. Returns false if the file ends first. */
    public static boolean fill(Disk.Reader in, ByteBuffer target, long position) throws StorageException {
        long at = position;
        while (target.hasRemaining()) {
            int read = in.read(target, at);
            if (read <= 0) {
                return false;
            }
            at += read;
        }
        return true;
    }

    /** Builds the payload of a record. */
    public static final class Output extends ByteArrayOutputStream {
        private final ByteBuffer number = ByteBuffer.allocate(Long.BYTES);

        public void number(long value, int bytes) {
            write(number.putLong(0, value).array(), Long.BYTES - bytes, bytes);
        }

        public void text(String text, int lengthBytes) {
            bytes(text.getBytes(StandardCharsets.UTF_8), lengthBytes);
        }

        private void bytes(byte[] bytes, int lengthBytes) {
            number(bytes.length, lengthBytes);
            write(bytes, 0, bytes.length);
        }

        public void path(FilePath path) {
            bytes(path.toUtf8(), Short.BYTES);
        }

        public void entry(FileEntry entry) {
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

        public void deleted(List<DeletedFile> files) {
            number(files.size(), Integer.BYTES);
            for (DeletedFile file : files) {
                entry(file.entry());
                number(file.at().toEpochMilli(), Long.BYTES);
            }
        }
    }

    private static byte[] bytes(ByteBuffer in, int count) {
        if (count < 0 || count > in.remaining()) {
            throw new BufferUnderflowException();
        }
        byte[] bytes = new byte[count];
        in.get(bytes);
        return bytes;
    }

    public static String text(ByteBuffer in, int length) {
        return new String(bytes(in, length), StandardCharsets.UTF_8);
    }

    public static FilePath path(ByteBuffer in) {
        return FilePath.ofUtf8(bytes(in, Short.toUnsignedInt(in.getShort())));
    }

    public static FileEntry entry(ByteBuffer in, Origins origins) {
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

    public static List<DeletedFile> deleted(ByteBuffer in, Origins origins) {
        List<DeletedFile> files = new ArrayList<>();
        for (int left = in.getInt(); left > 0; left--) {
            files.add(new DeletedFile(entry(in, origins), Instant.ofEpochMilli(in.getLong())));
        }
        return files;
    }

    /** Reuses one object for consecutive files of the same node, to save memory. */
    public static final class Origins {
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
