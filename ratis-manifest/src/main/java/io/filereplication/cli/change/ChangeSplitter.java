package io.filereplication.cli.change;

import io.filereplication.cli.session.Spool;
import io.filereplication.cli.session.proto.Spooled.OperationProto;
import io.filereplication.manifest.Change;
import io.filereplication.node.control.MessageChannel;
import io.filereplication.node.control.proto.ControlProtocol.ChangeProto;
import io.filereplication.node.control.proto.ControlProtocol.CopyProto;
import io.filereplication.node.control.proto.ControlProtocol.KeptProto;
import io.filereplication.node.control.proto.ControlProtocol.PutProto;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Divides any number of operations into changes: one if they fit into a log entry, or else several smaller ones. Not
 * thread-safe.
 *
 * <p>One change is preferred, because readers of a small tree should never see a part of it. A large tree is not
 * rejected, because people expect it to be copied as by {@code cp -r}.
 */
public final class ChangeSplitter implements AutoCloseable {
    /** Limits of each part if one change is not enough. Small parts lose less work when the command is interrupted. */
    private static final int PART_SOURCES = 1_000;

    private static final long PART_SIZE_BYTES = 1L << 30;

    private static final Set<String> LOG_DIRECTORIES = Set.of(
            "_delta_log", "_spark_metadata", "_symlink_format_manifest", "_transactions", "_versions", ".hoodie");
    private static final Set<String> MARKERS = Set.of("_SUCCESS", "_last_checkpoint", "version-hint.text", "CURRENT");

    private final Spool<Ranked> operations;
    private final Weight all = new Weight();

    private ChangeSplitter(Spool<Ranked> operations) {
        this.operations = operations;
    }

    /** Orders the operations so that no marker or log ever names a file that is not registered. */
    public static ChangeSplitter inSafeOrder() {
        return new ChangeSplitter(Spool.sorted(Ranked.CODEC, Comparator.comparing(Ranked::rank)));
    }

    /** Keeps the order in which the operations are added. */
    public static ChangeSplitter inGivenOrder() {
        return new ChangeSplitter(Spool.inOrder(Ranked.CODEC));
    }

    /** The safe order. */
    private enum Rank {
        DATA,
        /** Files that name data. */
        LOG,
        /** Files that name logs, or that say that everything is there. */
        MARKER,
        DELETED_MARKER,
        DELETED_LOG,
        DELETED_DATA
    }

    private record Ranked(Rank rank, ChangeStep operation) {
        static final Spool.Codec<Ranked, OperationProto> CODEC = new Spool.Codec<>(
                ChangeStep.CODEC.parser(),
                ChangeStep.CODEC.toMessage().compose(Ranked::operation),
                ChangeStep.CODEC.toItem().andThen(Ranked::new),
                item -> ChangeStep.CODEC.heapBytes().applyAsLong(item.operation));

        Ranked(ChangeStep operation) {
            this(ChangeSplitter.rank(operation), operation);
        }
    }

    public void add(ChangeStep operation) throws IOException {
        operations.add(new Ranked(operation));
        all.add(operation);
    }

    private static Rank rank(ChangeStep operation) {
        Rank put = rankOfPut(operation.path().value());
        return switch (operation.kind()) {
            case PUT, PUT_FOUND, REPAIR -> put;
            case DELETE_IN_THE_WAY -> Rank.DATA;
            case DELETE ->
                put == Rank.DATA ? Rank.DELETED_DATA : put == Rank.LOG ? Rank.DELETED_LOG : Rank.DELETED_MARKER;
        };
    }

    /** Returns true for a file such as {@code _SUCCESS}, which tells readers that its directory is complete. */
    static boolean isMarker(String path) {
        return rankOfPut(path) == Rank.MARKER;
    }

    /** Knows the names of Hadoop, Spark, Delta Lake, Hudi, Iceberg, Lance, Lucene and RocksDB. */
    private static Rank rankOfPut(String path) {
        List<String> segments = List.of(path.split("/", -1));
        String name = segments.get(segments.size() - 1);
        if (MARKERS.contains(name) || name.startsWith("segments_") || name.endsWith(".metadata.json")) {
            return Rank.MARKER;
        }
        boolean isLog = name.startsWith("_")
                || name.startsWith("MANIFEST")
                || (segments.size() > 1 && segments.get(segments.size() - 2).equals("metadata"))
                || segments.stream().anyMatch(LOG_DIRECTORIES::contains);
        return isLog ? Rank.LOG : Rank.DATA;
    }

    /** The number of operations. */
    public long size() {
        return operations.size();
    }

    boolean isOneChange() {
        return all.fitsIntoOneChange();
    }

    /** Returns the changes in their order. None is empty. */
    Spool.Cursor<List<ChangeStep>> changes() throws IOException {
        Spool.Cursor<Ranked> rest = operations.read();
        return new Spool.Cursor<>() {
            private @Nullable Ranked first = rest.next();

            @Override
            public @Nullable List<ChangeStep> next() throws IOException {
                List<ChangeStep> change = new ArrayList<>();
                Weight weight = new Weight();
                for (; first != null; first = rest.next()) {
                    weight.add(first.operation());
                    if (!change.isEmpty() && !isOneChange() && !weight.fitsIntoAPart()) {
                        break;
                    }
                    change.add(first.operation());
                }
                return change.isEmpty() ? null : change;
            }
        };
    }

    @Override
    public void close() throws IOException {
        operations.close();
    }

    /** The sums that count against the limits of a change. */
    private static final class Weight {
        /** Below the limit of a log entry. */
        private static final long MAX_ENTRY_BYTES = 3_500_000;
        /** Leaves space for the fields of the request itself. */
        private static final long MAX_REQUEST_BYTES = MessageChannel.MAX_MESSAGE_BYTES - 1_000;
        /** Bytes of a put or a delete in a log entry, besides its path and its attributes. */
        private static final long FIXED_BYTES = 100;

        private long steps;
        private long sources;
        private long entryBytes;
        private long requestBytes;
        private long sizeBytes;

        void add(ChangeStep operation) {
            ChangeProto request = operation.request();
            addStep(operation.path().utf8Length());
            for (PutProto put : request.getPutsList()) {
                addAttributes(put.getAttributesMap());
                entryBytes += put.hasEntry()
                        ? put.getEntry().getSerializedSize() - put.getPath().size()
                        : 0;
            }
            for (KeptProto kept : request.getKeptList()) {
                entryBytes += kept.getSerializedSize() - operation.path().utf8Length();
            }
            for (CopyProto copy : request.getCopiedList()) {
                addAttributes(copy.getAttributesMap());
                if (copy.getIsMove()) {
                    addStep(copy.getFrom().size());
                }
            }
            sources += operation.source().isEmpty() ? 0 : 1;
            requestBytes += request.getSerializedSize();
            sizeBytes += operation.sizeBytes();
        }

        private void addStep(int pathBytes) {
            steps++;
            entryBytes += FIXED_BYTES + pathBytes;
        }

        private void addAttributes(Map<String, String> attributes) {
            // UTF-8 needs at most three bytes for each char.
            attributes.forEach((key, value) -> entryBytes += 3L * (key.length() + value.length()) + 8);
        }

        boolean fitsIntoOneChange() {
            return steps <= Change.MAX_OPERATIONS && entryBytes <= MAX_ENTRY_BYTES && requestBytes <= MAX_REQUEST_BYTES;
        }

        boolean fitsIntoAPart() {
            return fitsIntoOneChange() && sources <= PART_SOURCES && sizeBytes <= PART_SIZE_BYTES;
        }
    }
}
