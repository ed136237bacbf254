package io.filereplication.undo;

import io.filereplication.FileEntry;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.Names;
import io.filereplication.disk.RecordCodec;
import io.filereplication.undo.AppliedChange.Cause;
import io.filereplication.undo.AppliedChange.Removal;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * The numbered files of the {@link RemovalRecords}. Each is a sequence of blocks in the frames of {@link RecordCodec}.
 * The first block of a file has no changes, and repeats the position at which the previous file ends.
 *
 * <pre>
 *   a block     version (1 byte), the position after the block, the mark, changes
 *   a position  history (16), log index (8), the last time at which the node was current (8), time (8)
 *   a change    log index (8), earliest time (8), time (8), count (4), then for each removal: cause (1), entry
 *   the mark    a change with the index -2, the times 0, and no removals
 * </pre>
 *
 * <p>The blocks of release 2.0.0 have no mark, no attributes, and no changes of attributes. That release finds nothing
 * to restore in a mark, and takes a change of attributes for a move, so it can use the records after a rollback.
 *
 * <p>Not thread-safe.
 */
final class RecordFiles {
    private static final int VERSION = 1;
    private static final List<Cause> CAUSES = List.of(Cause.DELETED, Cause.REPLACED, Cause.RELABELED);
    private static final AppliedChange MARK = new AppliedChange(-2, 0, 0, List.of());

    private static final int MIN_BLOCK_BYTES = RecordCodec.FRAME_BYTES + 1 + 5 * Long.BYTES;
    private static final int FIRST_BLOCK_BYTES = MIN_BLOCK_BYTES + 3 * Long.BYTES + Integer.BYTES;
    /** A file has about this part of the records' time and size, because records expire one file at a time. */
    private static final int PARTS = 16;

    private final Disk disk;
    private final Duration time;
    private final long maxBytes;
    private final NavigableMap<Long, Part> parts = new TreeMap<>();
    private @Nullable Position end;

    /**
     * A place in the records. The changes up to {@code index} were applied by {@code millis}, and the later ones were
     * committed after {@code currentMillis}.
     */
    record Position(UUID history, long index, long currentMillis, long millis) {}

    /** A file, of which the first {@code bytes} count. */
    private record Part(Position start, long bytes) {}

    private record Block(Position end, ByteBuffer changes, int bytes) {}

    /** Receives the changes in log order. */
    interface Visitor {
        void accept(AppliedChange change) throws IOException;
    }

    RecordFiles(Disk disk, Duration time, long maxBytes) {
        this.disk = disk;
        this.time = time;
        this.maxBytes = maxBytes;
    }

    /** Finds the files of earlier processes, and skips a torn end. Returns null if there are no records. */
    @Nullable
    Position load() throws StorageException {
        for (long number : numbers()) {
            try (Disk.Reader in = disk.read(nameOf(number))) {
                Block first = in == null ? null : block(in, 0);
                if (in != null && first != null) {
                    parts.put(number, new Part(first.end, in.stamp().sizeBytes()));
                }
            }
        }
        if (parts.isEmpty()) {
            return null;
        }
        try (Disk.Reader in = open(parts.lastKey())) {
            long bytes = 0;
            for (Block block = block(in, 0); block != null; block = block(in, bytes)) {
                bytes += block.bytes;
                end = block.end;
            }
            parts.put(parts.lastKey(), new Part(parts.lastEntry().getValue().start, bytes));
        }
        return end;
    }

    /** The position after the last block, or null if there are no records. */
    @Nullable
    Position end() {
        return end;
    }

    /** Deletes all records, and begins new ones at {@code start} unless that is null. */
    void reset(@Nullable Position start) throws StorageException {
        parts.clear();
        end = null;
        for (long number : numbers()) {
            disk.delete(nameOf(number));
        }
        if (start != null) {
            disk.makeDirectory(Names.REMOVALS);
            append(1, new Part(start, 0), List.of(), start);
        }
    }

    /** After a failure, the records are as they were. */
    void append(List<AppliedChange> changes, Position after) throws StorageException {
        append(parts.lastKey(), parts.lastEntry().getValue(), changes, after);
    }

    private void append(long number, Part part, List<AppliedChange> changes, Position after) throws StorageException {
        ByteBuffer block = encode(changes, after);
        long bytes = part.bytes + block.remaining();
        try (Disk.Writer out = disk.write(nameOf(number))) {
            if (out.length() < part.bytes) {
                throw damaged(number);
            }
            if (out.length() > part.bytes) {
                out.truncate(part.bytes);
            }
            out.write(block, part.bytes);
        }
        parts.put(number, new Part(part.start, bytes));
        end = after;
    }

    /** Begins the next file if it is due, and deletes the files that are too old or too many. */
    void expire(long nowMillis) throws StorageException {
        if (end == null) {
            return;
        }
        Part last = parts.lastEntry().getValue();
        boolean isDue = last.bytes > maxBytes / PARTS || isOlder(last, time.dividedBy(PARTS), nowMillis);
        if (isDue && last.bytes > FIRST_BLOCK_BYTES) {
            sync();
            append(parts.lastKey() + 1, new Part(end, 0), List.of(), end);
        }
        while (parts.size() > 1) {
            // The second file starts with the last time of the first.
            Part second = parts.higherEntry(parts.firstKey()).getValue();
            if (!isOlder(second, time, nowMillis)
                    && parts.values().stream().mapToLong(Part::bytes).sum() <= maxBytes) {
                return;
            }
            sync(); // the remaining files must keep the position
            disk.delete(nameOf(parts.firstKey()));
            parts.pollFirstEntry();
        }
    }

    /** A time in the future counts too, or a clock that was once years ahead would keep the records for years. */
    private static boolean isOlder(Part part, Duration age, long nowMillis) {
        return Duration.ofMillis(nowMillis - part.start.millis).abs().compareTo(age) > 0;
    }

    void sync() throws StorageException {
        if (!parts.isEmpty()) {
            for (String name : List.of(nameOf(parts.lastKey()), Names.REMOVALS, Names.OWN)) {
                disk.sync(name);
            }
        }
    }

    /** Opens the present records. The result is independent of this object, so another thread may read it. */
    Reading read() throws StorageException {
        Reading reading = new Reading(new TreeMap<>(parts), end);
        try {
            for (long number : parts.keySet()) {
                reading.readers.put(number, open(number));
            }
            return reading;
        } catch (StorageException e) {
            reading.close();
            throw e;
        }
    }

    /** The records at one moment. */
    static final class Reading implements AutoCloseable {
        private final NavigableMap<Long, Part> parts;
        private final @Nullable Position end;
        private final Map<Long, Disk.Reader> readers = new TreeMap<>();

        private Reading(NavigableMap<Long, Part> parts, @Nullable Position end) {
            this.parts = parts;
            this.end = end;
        }

        Position start() {
            return parts.firstEntry().getValue().start;
        }

        /**
         * Throws if a block is damaged or missing.
         *
         * @return the last time of the records that lack attributes, or {@link Long#MIN_VALUE}
         */
        long forEach(Visitor visitor) throws StorageException, IOException {
            long unmarkedMillis = Long.MIN_VALUE;
            RecordCodec.Origins origins = new RecordCodec.Origins();
            for (Map.Entry<Long, Disk.Reader> file : readers.entrySet()) {
                Map.Entry<Long, Part> next = parts.higherEntry(file.getKey());
                long length = parts.floorEntry(file.getKey()).getValue().bytes;
                Position reached = null;
                for (long offset = 0; offset < length; ) {
                    Block block = block(file.getValue(), offset);
                    if (block == null) {
                        throw damaged(file.getKey());
                    }
                    if (!visit(block, origins, visitor)) {
                        unmarkedMillis = Math.max(unmarkedMillis, block.end.millis);
                    }
                    offset += block.bytes;
                    reached = block.end;
                }
                if (reached == null || !reached.equals(next == null ? end : next.getValue().start)) {
                    throw damaged(file.getKey());
                }
            }
            return unmarkedMillis;
        }

        /** Returns true if the block has the mark. */
        private static boolean visit(Block block, RecordCodec.Origins origins, Visitor visitor) throws IOException {
            boolean isMarked = false;
            while (block.changes.hasRemaining()) {
                AppliedChange change = decode(block.changes, origins);
                if (change.equals(MARK)) {
                    isMarked = true;
                } else {
                    visitor.accept(change);
                }
            }
            return isMarked;
        }

        @Override
        public void close() {
            readers.values().forEach(Disk.Reader::close);
        }
    }

    private List<Long> numbers() throws StorageException {
        return disk.list(Names.REMOVALS).stream()
                .filter(name -> name.matches("[1-9][0-9]{0,17}"))
                .map(Long::valueOf)
                .toList();
    }

    private static String nameOf(long number) {
        return Names.REMOVALS + "/" + number;
    }

    private Disk.Reader open(long number) throws StorageException {
        Disk.Reader in = disk.read(nameOf(number));
        if (in == null) {
            throw damaged(number);
        }
        return in;
    }

    private static StorageException damaged(long number) {
        return new StorageException(StorageException.Kind.CHANGED, nameOf(number) + " is damaged or incomplete");
    }

    private static ByteBuffer encode(List<AppliedChange> changes, Position after) {
        RecordCodec.Output out = new RecordCodec.Output();
        out.number(VERSION, 1);
        numbers(out, after.history.getMostSignificantBits(), after.history.getLeastSignificantBits());
        numbers(out, after.index, after.currentMillis, after.millis);
        encode(MARK, out);
        changes.forEach(change -> encode(change, out));
        return RecordCodec.frame(out.toByteArray());
    }

    private static void encode(AppliedChange change, RecordCodec.Output out) {
        numbers(out, change.index(), change.earliestMillis(), change.atMillis());
        out.number(change.removals().size(), Integer.BYTES);
        for (Removal removal : change.removals()) {
            out.number(CAUSES.indexOf(removal.cause()), 1);
            out.entry(removal.entry());
        }
    }

    private static void numbers(RecordCodec.Output out, long... values) {
        for (long value : values) {
            out.number(value, Long.BYTES);
        }
    }

    /** Returns null at the end of the file, and if the block is torn or comes from a newer build. */
    private static @Nullable Block block(Disk.Reader in, long offset) throws StorageException {
        ByteBuffer frame = ByteBuffer.allocate(RecordCodec.FRAME_BYTES);
        long bytes = RecordCodec.fill(in, frame, offset) ? RecordCodec.FRAME_BYTES + (long) frame.getInt(0) : 0;
        if (bytes < MIN_BLOCK_BYTES || offset + bytes > in.stamp().sizeBytes()) {
            return null;
        }
        ByteBuffer payload = ByteBuffer.allocate(frame.getInt(0));
        if (!RecordCodec.fill(in, payload, offset + RecordCodec.FRAME_BYTES)
                || RecordCodec.crc(payload.flip().duplicate()) != frame.getInt(Integer.BYTES)
                || payload.get() != VERSION) {
            return null;
        }
        UUID history = new UUID(payload.getLong(), payload.getLong());
        Position end = new Position(history, payload.getLong(), payload.getLong(), payload.getLong());
        return new Block(end, payload, (int) bytes);
    }

    private static AppliedChange decode(ByteBuffer in, RecordCodec.Origins origins) {
        List<Removal> removals = new ArrayList<>();
        AppliedChange change = new AppliedChange(in.getLong(), in.getLong(), in.getLong(), removals);
        for (int left = in.getInt(); left > 0; left--) {
            Cause cause = CAUSES.get(in.get());
            FileEntry entry = RecordCodec.entry(in, origins);
            removals.add(new Removal(entry, cause));
        }
        return change;
    }
}
