package io.filereplication.cli.session;

import io.filereplication.node.control.CommandFailure;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Iterator;
import java.util.List;
import java.util.PriorityQueue;
import java.util.function.Function;
import java.util.function.ToLongFunction;
import org.apache.ratis.thirdparty.com.google.protobuf.CodedInputStream;
import org.apache.ratis.thirdparty.com.google.protobuf.CodedOutputStream;
import org.apache.ratis.thirdparty.com.google.protobuf.MessageLite;
import org.apache.ratis.thirdparty.com.google.protobuf.Parser;
import org.jspecify.annotations.Nullable;

/**
 * A list that may be larger than the heap. Whenever its items outgrow a limit, they are written to a temporary file as
 * one run. A sorted spool sorts each run, and merges the runs when it is read. The file has no name, so a killed
 * command leaves nothing behind. Not thread-safe.
 */
public final class Spool<T> implements AutoCloseable {
    private static final long MAX_HEAP_BYTES =
            Math.min(64L << 20, Runtime.getRuntime().maxMemory() / 16);
    private static final int BUFFER_BYTES = 16 << 10;

    private final Codec<T, ?> codec;
    private final Comparator<T> order;
    private final long maxHeapBytes;
    private final List<T> inHeap = new ArrayList<>();
    private final List<Run> runs = new ArrayList<>();
    private @Nullable FileChannel file;
    private long heapBytes;
    private long size;

    /**
     * Converts items to messages of {@code spool.proto} and back. Only the items that are written to the file are
     * converted.
     *
     * @param heapBytes estimates the heap that an item occupies
     */
    public record Codec<T, M extends MessageLite>(
            Parser<M> parser, Function<T, M> toMessage, Function<M, T> toItem, ToLongFunction<T> heapBytes) {
        private T read(CodedInputStream in) throws IOException {
            return toItem.apply(parser.parseFrom(in.readBytes()));
        }
    }

    /** A position in a spool. */
    @FunctionalInterface
    public interface Cursor<T> {
        /** Returns the next item, or null at the end. */
        @Nullable
        T next() throws IOException;

        /** Passes the remaining items to {@code sink}. */
        default void forEach(Sink<T> sink) throws CommandFailure, IOException {
            for (T item = next(); item != null; item = next()) {
                sink.accept(item);
            }
        }
    }

    /** Receives the items of a list that may be larger than the heap, one at a time. */
    @FunctionalInterface
    public interface Sink<T> {
        void accept(T item) throws CommandFailure, IOException;
    }

    private record Run(long offset, int items) {}

    /** The next item of the run with this number. */
    private record Head<T>(T item, int run) {}

    Spool(Codec<T, ?> codec, Comparator<T> order, long maxHeapBytes) {
        this.codec = codec;
        this.order = order;
        this.maxHeapBytes = maxHeapBytes;
    }

    /** Returns a spool that keeps the order in which its items were added. */
    public static <T> Spool<T> inOrder(Codec<T, ?> codec) {
        return sorted(codec, Comparator.comparingInt(item -> 0));
    }

    /** Returns a spool that sorts its items. Equal items keep their order. */
    public static <T> Spool<T> sorted(Codec<T, ?> codec, Comparator<T> order) {
        return new Spool<>(codec, order, MAX_HEAP_BYTES);
    }

    public void add(T item) throws IOException {
        inHeap.add(item);
        size++;
        heapBytes += codec.heapBytes.applyAsLong(item);
        if (heapBytes > maxHeapBytes) {
            spill();
        }
    }

    public long size() {
        return size;
    }

    private void spill() throws IOException {
        inHeap.sort(order);
        String directory = System.getenv().getOrDefault("TMPDIR", System.getProperty("java.io.tmpdir"));
        try {
            if (file == null) {
                file = FileChannel.open(
                        Files.createTempFile(Path.of(directory), "fr-", ".list"),
                        StandardOpenOption.READ,
                        StandardOpenOption.WRITE,
                        StandardOpenOption.DELETE_ON_CLOSE);
            }
            runs.add(new Run(file.position(), inHeap.size()));
            CodedOutputStream out = CodedOutputStream.newInstance(Channels.newOutputStream(file), BUFFER_BYTES);
            for (T item : inHeap) {
                out.writeMessageNoTag(codec.toMessage.apply(item));
            }
            out.flush();
        } catch (IOException e) {
            throw new IOException(
                    "A list of this length needs a temporary file, which cannot be written in " + directory + " (" + e
                            + "): name another directory with TMPDIR",
                    e);
        }
        inHeap.clear();
        heapBytes = 0;
    }

    /** Returns a new cursor at the first item. Add no items while it is in use. */
    public Cursor<T> read() throws IOException {
        inHeap.sort(order);
        // A copy, because sorting for another cursor would invalidate the iterator.
        Iterator<T> rest = List.copyOf(inHeap).iterator();
        Cursor<T> last = () -> rest.hasNext() ? rest.next() : null;
        if (file == null) {
            return last;
        }
        List<Cursor<T>> all = new ArrayList<>();
        for (Run run : runs) {
            all.add(new RunCursor(file, run));
        }
        all.add(last);
        return merge(all);
    }

    private Cursor<T> merge(List<Cursor<T>> cursors) throws IOException {
        PriorityQueue<Head<T>> heads = new PriorityQueue<>(
                Comparator.<Head<T>, T>comparing(Head::item, order).thenComparingInt(Head::run));
        for (int run = 0; run < cursors.size(); run++) {
            advance(cursors, run, heads);
        }
        return () -> {
            Head<T> least = heads.poll();
            if (least == null) {
                return null;
            }
            advance(cursors, least.run(), heads);
            return least.item();
        };
    }

    private void advance(List<Cursor<T>> cursors, int run, PriorityQueue<Head<T>> heads) throws IOException {
        T item = cursors.get(run).next();
        if (item != null) {
            heads.add(new Head<>(item, run));
        }
    }

    @Override
    public void close() throws IOException {
        inHeap.clear();
        if (file != null) {
            file.close();
        }
    }

    /** Reads one run. All runs share the file, so each has a position of its own. */
    private final class RunCursor extends InputStream implements Cursor<T> {
        private final FileChannel channel;
        private final CodedInputStream in = CodedInputStream.newInstance(this, BUFFER_BYTES);
        private long position;
        private int left;

        RunCursor(FileChannel channel, Run run) {
            this.channel = channel;
            this.position = run.offset();
            this.left = run.items();
        }

        @Override
        public @Nullable T next() throws IOException {
            if (left == 0) {
                return null;
            }
            left--;
            return codec.read(in);
        }

        @Override
        public int read(byte[] target, int offset, int length) throws IOException {
            int bytes = channel.read(ByteBuffer.wrap(target, offset, length), position);
            position += Math.max(bytes, 0);
            return bytes;
        }

        @Override
        public int read() throws IOException {
            byte[] one = new byte[1];
            return read(one, 0, 1) < 0 ? -1 : Byte.toUnsignedInt(one[0]);
        }
    }
}
