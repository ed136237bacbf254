package io.filereplication.cli.backup;

import io.filereplication.cli.session.Spool;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.Objects;
import java.util.function.Consumer;
import org.apache.ratis.thirdparty.com.google.protobuf.ListValue;
import org.apache.ratis.thirdparty.com.google.protobuf.util.Values;
import org.jspecify.annotations.Nullable;

/**
 * Groups kept versions into removals. A removal consists of the files that lost their paths together on one node, such as the inputs of
 * a compaction. The trash does not record the change that removed a file, so the time identifies the removal. Not thread-safe.
 */
final class RemovalTimeline implements AutoCloseable {
    /** Nodes of 0.5.0 and older read the clock for each file, so that times which are this close count as one removal. */
    private static final long OLDER_NODE_GAP_MILLIS = 20;

    /**
     * Files that were deleted or replaced together.
     *
     * @param until equal to {@code from}, except on an older node
     * @param lastCreated the creation time of the newest file, by its writer's clock
     */
    record Removal(Instant from, Instant until, long files, Instant lastCreated) {
        /** The options of {@code restore} that select this removal. */
        String bounds() {
            return "--removed-from " + from + " --removed-until " + until;
        }
    }

    /** Summarizes the removals that a restore would undo. */
    record Span(Removal first, Removal last, long files, boolean mayCrossCompaction) {
        /** A merged file is created before its inputs are removed, because it must reach a quorum first. Clocks differ too. */
        private static final Duration CREATION_LEAD = Duration.ofMinutes(5);

        private Span followedBy(Removal next) {
            boolean mayHaveMergedFile = !next.lastCreated.isBefore(first.from.minus(CREATION_LEAD));
            return new Span(first, next, files + next.files, mayCrossCompaction || mayHaveMergedFile);
        }
    }

    private record Item(long removedMillis, long createdMillis, String line) {
        static final Spool.Codec<Item, ListValue> CODEC =
                new Spool.Codec<>(ListValue.parser(), Item::message, Item::of, item -> 100 + 2L * item.line.length());

        static Item of(ListValue message) {
            return new Item(
                    (long) message.getValues(0).getNumberValue(),
                    (long) message.getValues(1).getNumberValue(),
                    message.getValues(2).getStringValue());
        }

        ListValue message() {
            return ListValue.newBuilder()
                    .addValues(Values.of((double) removedMillis))
                    .addValues(Values.of((double) createdMillis))
                    .addValues(Values.of(line))
                    .build();
        }
    }

    private final Spool<Item> items = Spool.sorted(Item.CODEC, Comparator.comparingLong(Item::removedMillis));

    /** Adds a version that will not be printed. */
    void add(KeptVersions.Version version) throws IOException {
        add(version, "");
    }

    /** Adds a version with its line for {@link #print}. */
    void add(KeptVersions.Version version, String line) throws IOException {
        items.add(new Item(
                version.at().toEpochMilli(), version.entry().createdAt().toEpochMilli(), line));
    }

    /** Passes on each removal, the oldest first, and then the lines of its files. {@code listed} is the node's last reply. */
    void print(DoneProto listed, Consumer<Removal> headings, Consumer<String> lines)
            throws CommandFailure, IOException {
        Grouping removals = new Grouping(listed);
        Spool.Cursor<Item> files = items.read();
        removals.forEach(removal -> {
            headings.accept(removal);
            for (long i = 0; i < removal.files; i++) {
                lines.accept(Objects.requireNonNull(files.next()).line);
            }
        });
    }

    /** Returns null if no version was added. {@code listed} is the node's last reply. */
    @Nullable
    Span span(DoneProto listed) throws IOException {
        Grouping removals = new Grouping(listed);
        Span span = null;
        for (Removal next = removals.next(); next != null; next = removals.next()) {
            span = span == null ? new Span(next, next, next.files, false) : span.followedBy(next);
        }
        return span;
    }

    @Override
    public void close() throws IOException {
        items.close();
    }

    private final class Grouping implements Spool.Cursor<Removal> {
        private final Spool.Cursor<Item> sorted = items.read();
        private final long maxGapMillis;
        private @Nullable Item ahead = sorted.next();

        Grouping(DoneProto listed) throws IOException {
            maxGapMillis = listed.containsTotals("one_time_per_removal") ? 0 : OLDER_NODE_GAP_MILLIS;
        }

        @Override
        public @Nullable Removal next() throws IOException {
            if (ahead == null) {
                return null;
            }
            long from = ahead.removedMillis;
            long until = from;
            long created = ahead.createdMillis;
            long files = 0;
            while (ahead != null && ahead.removedMillis - until <= maxGapMillis) {
                until = ahead.removedMillis;
                created = Math.max(created, ahead.createdMillis);
                files++;
                ahead = sorted.next();
            }
            return new Removal(
                    Instant.ofEpochMilli(from), Instant.ofEpochMilli(until), files, Instant.ofEpochMilli(created));
        }
    }
}
