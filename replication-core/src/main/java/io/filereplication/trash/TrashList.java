package io.filereplication.trash;

import io.filereplication.DeletedFile;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.RecordCodec;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

/**
 * Reads the list of one directory of the {@link Trash}, a few entries at a time. A list is written once and never
 * changed.
 *
 * <p><b>Format:</b> magic (8 bytes), version (4), then records as in the journal, with only {@code deleted} files, in
 * path order.
 *
 * <p>Not thread-safe. No file stays open between calls, so any number of lists can be merged.
 */
final class TrashList {
    /** The kind of failure after which a retry does not help, because the bytes are wrong. */
    static final StorageException.Kind DAMAGED = StorageException.Kind.CHANGED;

    private static final long MAGIC = 0x4652545241534831L;
    private static final int VERSION = 1;
    private static final int HEADER_BYTES = Long.BYTES + Integer.BYTES;
    private static final int FILES_PER_RECORD = 32;

    /** The fields of a journal's record before its deleted files. They are zero here. */
    private static final int UNUSED_BYTES = 1 + 2 * Long.BYTES + 2 * Integer.BYTES;

    private final Disk disk;
    private final String name;
    private final RecordCodec.Origins origins = new RecordCodec.Origins();
    private long position;

    /** Reads from the start if {@code position} is 0, and otherwise from an earlier {@link #position}. */
    TrashList(Disk disk, String name, long position) {
        this.disk = disk;
        this.name = name;
        this.position = position;
    }

    /** The offset of the next entries in the file. */
    long position() {
        return position;
    }

    /** Writes a list of {@code files}, which are in path order, and makes its bytes durable. */
    static void write(Disk disk, String name, List<DeletedFile> files) throws StorageException {
        try (Disk.Writer out = disk.write(name)) {
            out.write(
                    ByteBuffer.allocate(HEADER_BYTES)
                            .putLong(MAGIC)
                            .putInt(VERSION)
                            .flip(),
                    0);
            for (int from = 0; from < files.size(); from += FILES_PER_RECORD) {
                List<DeletedFile> some = files.subList(from, Math.min(files.size(), from + FILES_PER_RECORD));
                RecordCodec.Output record = new RecordCodec.Output();
                record.writeBytes(new byte[UNUSED_BYTES]);
                record.deleted(some);
                record.number(0, 1);
                out.write(RecordCodec.frame(record.toByteArray()), out.length());
            }
            var _ = out.sync();
        }
    }

    /** Returns the next entries. The result is empty at the end, and if the list is gone. */
    List<DeletedFile> next() throws StorageException {
        try (Disk.Reader in = disk.read(name)) {
            return in == null ? List.of() : next(in);
        }
    }

    /** Returns all remaining entries. */
    List<DeletedFile> rest() throws StorageException {
        List<DeletedFile> all = new ArrayList<>();
        try (Disk.Reader in = disk.read(name)) {
            boolean hasMore = in != null;
            while (in != null && hasMore) {
                hasMore = all.addAll(next(in));
            }
        }
        return all;
    }

    private List<DeletedFile> next(Disk.Reader in) throws StorageException {
        if (position == 0) {
            ByteBuffer header = take(in, HEADER_BYTES);
            if (header.getLong() != MAGIC || header.getInt() != VERSION) {
                throw unreadable();
            }
        }
        if (position == in.stamp().sizeBytes()) {
            return List.of();
        }
        ByteBuffer frame = take(in, RecordCodec.FRAME_BYTES);
        ByteBuffer payload = take(in, frame.getInt());
        if (payload.remaining() < UNUSED_BYTES || RecordCodec.crc(payload.duplicate()) != frame.getInt()) {
            throw unreadable();
        }
        return RecordCodec.deleted(payload.position(UNUSED_BYTES), origins);
    }

    private ByteBuffer take(Disk.Reader in, int count) throws StorageException {
        if (count < 0 || count > in.stamp().sizeBytes() - position) {
            throw unreadable();
        }
        ByteBuffer bytes = ByteBuffer.allocate(count);
        if (!fill(in, bytes)) {
            throw unreadable();
        }
        position += count;
        return bytes.flip();
    }

    /** Reads even if the thread is interrupted. The interrupt flag is set again on return. */
    private boolean fill(Disk.Reader in, ByteBuffer bytes) throws StorageException {
        boolean wasInterrupted = false;
        try {
            while (true) {
                try {
                    return RecordCodec.fill(in, bytes.clear(), position);
                } catch (StorageException e) {
                    if (e.kind() != StorageException.Kind.INTERRUPTED || !Thread.interrupted()) {
                        throw e;
                    }
                    wasInterrupted = true;
                }
            }
        } finally {
            if (wasInterrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    private StorageException unreadable() {
        return new StorageException(DAMAGED, name + " is damaged, or comes from a newer build");
    }
}
